"""Three nodes in network namespaces, with a delay between them: `unshare --net python3 delay.py SYSTEM SECONDS` prints the latencies as JSON.

A thread forwards the packets between TUN devices, because not every kernel has netem. Packets of the client are not delayed.
"""

import fcntl
import json
import os
import select
import struct
import subprocess
import sys
import threading
import time
from collections import deque
from typing import Any

import load
import rig
from runner.broker import ChronikNode, KafkaNode, Node
from runner.common import await_state, command
from runner.process import WITH_PARENT

# In each direction.
DELAYS_MS = [0, 1, 10]
# Five is the limit of idempotent producers.
IN_FLIGHT = [1, 5]
NETWORK, CLIENT = "10.78.0", 254
TUNSETIFF, IFF_TUN_WITHOUT_INFO = 0x400454CA, 0x1001
# The last byte of the destination in an IPv4 header.
DESTINATION_AT = 19


class Network:
    """This namespace has the client, and each node has one of its own."""

    def __init__(self) -> None:
        self.delay_s = 0.0
        self.holders = {number: new_namespace() for number in (1, 2, 3)} | {CLIENT: os.getpid()}
        self.devices = {number: self.new_device(number) for number in self.holders}
        threading.Thread(target=self.forward, daemon=True).start()

    def enter(self, number: int) -> list[str]:
        return ["nsenter", f"--net=/proc/{self.holders[number]}/ns/net"]

    def new_device(self, number: int) -> int:
        device, name = os.open("/dev/net/tun", os.O_RDWR), f"host{number}"
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN_WITHOUT_INFO))
        command(["ip", "link", "set", name, "netns", str(self.holders[number])])
        for words in (f"addr add {NETWORK}.{number}/24 dev {name}", f"link set {name} mtu 9000 up", "link set lo up"):
            command([*self.enter(number), "ip", *words.split()])
        return device

    def forward(self) -> None:
        delayed: deque[tuple[float, int, bytes]] = deque()
        while True:
            wait = max(0, delayed[0][0] - time.monotonic()) if delayed else None
            for source in select.select(list(self.devices.values()), [], [], wait)[0]:
                packet = os.read(source, 1 << 16)
                target = self.devices.get(packet[DESTINATION_AT])
                if target is None or packet[0] >> 4 != 4:
                    continue
                if self.devices[CLIENT] in (source, target):
                    os.write(target, packet)
                else:
                    delayed.append((time.monotonic() + self.delay_s, target, packet))
            while delayed and delayed[0][0] <= time.monotonic():
                os.write(*delayed.popleft()[1:])


def new_namespace() -> int:
    """Returns the ID of a process that keeps it."""
    holder = subprocess.Popen([*WITH_PARENT, "unshare", "--net", "sleep", "infinity"], stdout=subprocess.DEVNULL)
    rig.STARTED.append(holder)
    await_state("a network namespace", lambda: os.readlink(f"/proc/{holder.pid}/ns/net") != os.readlink("/proc/self/ns/net"), 10)
    return holder.pid


def node_type(system: str, network: Network) -> type:
    class OnHost(Node):
        def __init__(self, *arguments: Any) -> None:
            super().__init__(*arguments)
            self.host = f"{NETWORK}.{self.number}"
            listener = f"PLAINTEXT://{self.address}"
            self.settings |= {"listeners": f"{listener},CONTROLLER://{self.host}:{self.controller_port}", "advertised.listeners": listener}

        def arguments(self) -> list[Any]:
            return [*network.enter(self.number), *super().arguments()]

    return type("NodeOnHost", (OnHost, ChronikNode if system == "chronik" else KafkaNode), {})


def main(system: str, seconds: str) -> None:
    network, result = Network(), {}
    with load.LoadedCluster(system, 3, node_type=node_type(system, network)) as cluster:

        def p50_ms(in_flight: int, duration: int) -> float:
            options = ["--replication-factor", 3, "--acks", -1, "--in-flight", in_flight, "--seconds", duration, "--warmup", 0]
            return rig.number(rig.bench("produce", "--bootstrap", cluster.nodes[0].address, *options), r"p50 ([\d.,]+)") / 1000

        p50_ms(max(IN_FLIGHT), 3 * int(seconds))
        for delay in DELAYS_MS:
            network.delay_s = delay / 1000
            result[delay] = {in_flight: p50_ms(in_flight, int(seconds)) for in_flight in IN_FLIGHT}
    print(json.dumps(result))


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    finally:
        rig.end_all()
