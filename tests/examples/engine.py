"""A substitute for a container engine: the services of a Compose file as containers of `harness.containers`.

Compose itself reads the file. Each container has its own network namespace on a bridge, and its name in /etc/hosts.
"""

import ctypes
import json
import os
import shlex
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from harness import Failure, command
from harness.containers import Container
from harness.paths import TOOLS

COMPOSE = TOOLS / "compose/bin/docker-compose"
CLONE_NEWNET = 0x40000000
SUBNET = "10.77.0"
# Another key would have no effect here, so it fails the test.
KNOWN_KEYS = {
    "command",
    "depends_on",
    "environment",
    "healthcheck",
    "image",
    "networks",
    "ports",
    "profiles",
    "pull_policy",
    # The tests only kill containers, for which an engine does not wait either.
    "stop_grace_period",
    "volumes",
}


def shell(script: str) -> None:
    command(["sh", "-ec", script])


@contextmanager
def network(pid: int | None = None) -> Iterator[None]:
    """Moves this process to the network namespace of `pid`, or to a new one, for the time of the block."""
    with open("/proc/self/ns/net") as previous:
        if pid is None:
            call_libc("unshare", CLONE_NEWNET)
            shell("ip link set lo up")
        else:
            with open(f"/proc/{pid}/ns/net") as other:
                call_libc("setns", other.fileno(), CLONE_NEWNET)

        try:
            yield
        finally:
            call_libc("setns", previous.fileno(), CLONE_NEWNET)


def call_libc(function: str, *arguments: int) -> None:
    if ctypes.CDLL(None, use_errno=True)[function](*arguments) != 0:
        raise Failure(f"{function} failed: {os.strerror(ctypes.get_errno())}")


class Project(ExitStack):
    """Inside the context, this process is in the network of the host. Leaving it removes the containers, but no volumes."""

    def __init__(self, folder: Path, store: Path) -> None:
        super().__init__()
        model = subprocess.check_output([COMPOSE, "--profile", "*", "config", "--format", "json"], cwd=folder)
        self.services = json.loads(model)["services"]
        self.addresses = {name: f"{SUBNET}.{number}" for number, name in enumerate(self.services, 2)}
        self.store = store
        self.containers = {}

    def __enter__(self):
        self.enter_context(network())
        shell(f"""
            ip link add compose address 02:00:00:00:00:01 type bridge
            ip address add {SUBNET}.1/24 dev compose
            ip link set compose up
            echo 1 >/proc/sys/net/ipv4/conf/compose/route_localnet
            iptables -t nat -A POSTROUTING -o compose -s 127.0.0.0/8 -j MASQUERADE
        """)
        return self

    def up(self, names: list[str]) -> None:
        started = [self.start(name) for name in names]
        for container in started:
            with network(container.pid):
                container.healthy()

    def start(self, name: str):
        service = self.services[name]
        if unknown := {key for key, value in service.items() if value} - KNOWN_KEYS:
            raise Failure(f"the test does not implement these keys of {name}: {unknown}")

        for port in service.get("ports", []):
            target = f"{self.addresses[name]}:{port['target']}"
            shell(
                f"iptables -t nat -A OUTPUT -p tcp -d {port['host_ip']} --dport {port['published']} -j DNAT --to {target}"
            )

        # An engine takes HOME from the user of the image.
        variables = {"HOME": "/var/lib/chronik"} | service["environment"]
        hosts = "".join(f"{address} {host}\n" for host, address in self.addresses.items())
        steps = [f"echo '{hosts}127.0.0.1 localhost' >root/etc/hosts", *map(self._mount_command, service["volumes"])]

        with open("/proc/self/ns/net") as host, network():
            shell(f"""
                ip link add eth0 type veth peer name {name} netns /proc/{os.getpid()}/fd/{host.fileno()}
                nsenter --net=/proc/{os.getpid()}/fd/{host.fileno()} ip link set {name} master compose up
                ip address add {self.addresses[name]}/24 dev eth0
                ip link set eth0 up
            """)
            container = Container(self.store, *(service["command"] or []), variables=variables, before="; ".join(steps))

        self.callback(container.remove)
        self.containers[name] = container
        return container

    def _mount_command(self, volume: dict) -> str:
        target = f"root{volume['target']}"
        if volume["type"] == "bind":
            return f"touch {target}; mount --bind -o ro {shlex.quote(volume['source'])} {target}"

        source = shlex.quote(str(self.store / volume["source"]))
        return f"mkdir -p -m 777 {source}; mount --bind {source} {target}"
