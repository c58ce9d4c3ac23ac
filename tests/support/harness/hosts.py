"""Test hosts: network namespaces with their own addresses on a private bridge.

The test driver must run in a private namespace (`enter_private_network`). All namespaces end with their processes.
"""

import ctypes
import os
import shutil
import subprocess

from .errors import Failure, SetupError
from .installation import command
from .waiting import await_state

CLONE_NEWNET = 0x40000000
NETWORK = "10.77.0"
DRIVER = f"{NETWORK}.254"
BRIDGE = "chaos"


def enter_private_network():
    """Moves this process and its children to a new private network."""
    for tool in ("ip", "tc", "iptables", "nsenter", "unshare"):
        if shutil.which(tool) is None:
            raise SetupError(f"needs `{tool}` (Debian packages iproute2, iptables, util-linux)")
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET):
        raise SetupError(f"cannot make a network namespace: {os.strerror(ctypes.get_errno())}")
    command(["ip", "link", "set", "lo", "up"])
    command(["ip", "link", "add", BRIDGE, "type", "bridge"])
    command(["ip", "addr", "add", f"{DRIVER}/24", "dev", BRIDGE])
    command(["ip", "link", "set", BRIDGE, "up"])


class Host:
    """A namespace that exists as long as its helper process."""

    def __init__(self, number):
        self.number, self.address = number, f"{NETWORK}.{number}"
        self.holder = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", "unshare", "--net", "sleep", "infinity"])
        own = os.readlink("/proc/self/ns/net")
        await_state(f"the namespace of host {number}", lambda: self.namespace() not in (None, own), 10)
        cable = f"cable{number}"
        command(["ip", "link", "add", cable, "type", "veth", "peer", "name", "eth0", "netns", self.holder.pid])
        command(["ip", "link", "set", cable, "master", BRIDGE, "up"])
        self.inside("ip", "addr", "add", f"{self.address}/24", "dev", "eth0")
        self.inside("ip", "link", "set", "eth0", "up")
        self.inside("ip", "link", "set", "lo", "up")

    def namespace(self):
        if self.holder.poll() is not None:
            raise Failure(f"the namespace of host {self.number} could not be made")
        try:
            return os.readlink(f"/proc/{self.holder.pid}/ns/net")
        except OSError:
            return None

    def enter(self):
        """Command prefix that runs a command on this host."""
        return ["nsenter", f"--net=/proc/{self.holder.pid}/ns/net"]

    def inside(self, *arguments):
        return command([*self.enter(), *arguments])

    def count_bytes_to(self, address: str) -> None:
        """Adds the IP packets for this address to `counted_bytes`, until `heal`."""
        self.inside("iptables", "-A", "OUTPUT", "-d", address)

    def counted_bytes(self) -> int:
        # After two lines of headings, each rule begins with its packets and bytes.
        rules = self.inside("iptables", "-L", "OUTPUT", "--verbose", "--exact", "--numeric").splitlines()[2:]
        return sum(int(rule.split()[1]) for rule in rules)

    # Network faults. They do not affect clients, which are on the bridge itself.

    def deaf_to(self, others, probability=1.0):
        """Drops all or a part of the packets from these hosts."""
        for other in others:
            rule = ["iptables", "-A", "INPUT", "-s", other.address]
            if probability < 1:
                rule += ["-m", "statistic", "--mode", "random", "--probability", str(probability)]
            self.inside(*rule, "-j", "DROP")

    def slow(self):
        self.inside("tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", "20mbit", "burst", "32kbit", "latency", "400ms")

    def heal(self):
        self.inside("iptables", "-F")
        # This fails if the host is not slow.
        subprocess.run([*self.enter(), "tc", "qdisc", "del", "dev", "eth0", "root"], capture_output=True)

    def close(self):
        self.holder.kill()
        self.holder.wait()
