"""Faults that leave a node half dead, on three nodes with the default timeouts."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from confluent_kafka import Producer

from .disks import LoopDisk
from .host_cluster import DISK_MB, HostCluster, HostNode
from .settings import REPLICATED, Settings
from .waiting import await_state

SETTINGS = {
    **REPLICATED,
    # One transaction coordinator on each node.
    "transaction.state.log.num.partitions": "3",
    # The tests read the console without a login.
    "console.public": "true",
    # The same on each machine.
    "worker.threads": "2",
}


class HalfDeadCluster(HostCluster):
    """With `has_second_disk`, each node has another filesystem for a second data directory."""

    def __init__(self, folder: Path, has_second_disk: bool = False, settings: Settings | None = None) -> None:
        super().__init__(folder, {**SETTINGS, **(settings or {})})
        self.second_disks: dict[HostNode, LoopDisk] = {}

        for node in self.nodes if has_second_disk else []:
            disk = LoopDisk(folder, f"second{node.number}", DISK_MB)
            self.second_disks[node] = disk
            node.settings["log.dirs"] = f"{node.data},{disk.path}/data"
            # A few megabytes then fill the memory for unflushed records.
            node.settings["memory.unflushed.bytes"] = str(1 << 20)

    def __exit__(self, *error: object) -> None:
        # A process cannot end while it waits for a frozen filesystem.
        for node in self.nodes:
            node.disk.thaw()
        for disk in self.second_disks.values():
            disk.thaw()
        super().__exit__(*error)

    def await_health(self) -> None:
        self.run("cluster", "health", "--nodes", len(self.nodes), "--wait", "90s")

    def spread_leaders(self, *topics: str) -> None:
        """Waits until each node leads a partition of each topic."""

        def is_spread(topic: str) -> bool:
            self.run("partition", "elect", topic)
            leaders = {partition["leader"] for partition in self.json("partition", "list", topic)}
            return len(leaders) == len(self.nodes)

        self.await_health()
        for topic in topics:
            await_state(f"leaders of {topic} on all nodes", partial(is_spread, topic), 60, 1)


@dataclass
class Struck:
    """`nodes` are those that the fault concerns. `cluster health` must name one of them in a problem whose kind matches `problem`."""

    nodes: list[HostNode]
    problem: str
    heal: Callable[[], None]
    # Whether the nodes must stop being ready.
    is_unready: bool = False


def hung_disk(node: HostNode) -> Struck:
    node.disk.freeze()
    return Struck([node], "disk_stalled", node.disk.thaw, is_unready=True)


def create_logs(cluster: HalfDeadCluster) -> None:
    cluster.run("topic", "create", "burst", "-p", "4")
    for partition in "0123":
        cluster.run("produce", "burst", "first", "-p", partition)
    cluster.create_event_log("burst")


def failed_second_disk(cluster: HalfDeadCluster) -> Struck:
    """Each operation fails with EIO. A burst of records causes writes at once."""
    _, node, _ = cluster.await_leader_and_followers()
    # The folders of all logs exist before the fault.
    node.flush()
    disk = cluster.second_disks[node]
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "log_level": 0, "acks": 1, "batch.size": 50_000})
    disk.cut_power()
    for number in range(3000):
        producer.produce("burst", bytes(1000), partition=number % 4)

    def heal() -> None:
        producer.purge()
        node.kill()
        disk.remount()
        node.start()

    # The node continues with its primary directory.
    return Struck([node], "directory_offline", heal)


def deaf_controller(cluster: HalfDeadCluster) -> Struck:
    """The connections that the controller opens to the others keep working."""
    controller, *others = cluster.await_leader_and_followers()
    for other in others:
        packets = ["-s", other.host, "-p", "tcp", "--dport", controller.controller_port]
        controller.machine.inside("iptables", "-A", "INPUT", *packets, "-j", "DROP")
    # The other nodes cannot tell this from a node that does not respond.
    return Struck([controller], "network_partition|node_down", controller.machine.heal)


def cut_link(one: HostNode, other: HostNode) -> Struck:
    one.machine.deaf_to([other.machine])
    other.machine.deaf_to([one.machine])

    def heal() -> None:
        one.machine.heal()
        other.machine.heal()

    return Struck([one, other], "network_partition", heal)


def silent_machine(node: HostNode) -> Struck:
    """Clients get no packet either."""
    for chain in ("INPUT", "OUTPUT"):
        node.machine.inside("iptables", "-A", chain, "-j", "DROP")
    return Struck([node], "node_down", node.machine.heal)


@dataclass
class Fault:
    strike: Callable[[HalfDeadCluster], Struck]
    has_second_disk: bool = False
    prepare: Callable[[HalfDeadCluster], None] = lambda _: None


# Each node leads partitions.
FAULTS = {
    "hung-disk": Fault(lambda cluster: hung_disk(cluster.await_leader_and_followers()[1])),
    "hung-controller-disk": Fault(lambda cluster: hung_disk(cluster.await_leader_and_followers()[0])),
    "failed-second-disk": Fault(failed_second_disk, has_second_disk=True, prepare=create_logs),
    "deaf-controller": Fault(deaf_controller),
    "cut-controller-link": Fault(lambda cluster: cut_link(*cluster.await_leader_and_followers()[:2])),
    "cut-follower-link": Fault(lambda cluster: cut_link(*cluster.await_leader_and_followers()[1:])),
}
SILENT_MACHINE = Fault(lambda cluster: silent_machine(cluster.await_leader_and_followers()[1]))
