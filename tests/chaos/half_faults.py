"""Faults that leave a node half dead, on three nodes with the default timeouts. `half_dead.py` and `bench/outages.py` use them."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from clusterfaults import CONTROLLER_PORT, DISK_MB, NODES, Node
from confluent_kafka import Producer
from hosts import Host
from outage_rows import OutageCluster
from powercut import SMALL_JOURNAL
from rig import LoopDisk, Workspace, await_state
from runner.broker import REPLICATED

SETTINGS = {
    **REPLICATED,
    **SMALL_JOURNAL,
    "min.insync.replicas": "2",
    "transaction.state.log.num.partitions": "3",
    "console.public": "true",
    "worker.threads": "2",
}


class HalfDeadCluster(OutageCluster):
    """Each node has a filesystem of its own. With `has_second_disk`, it has another one for a second data directory."""

    def __init__(
        self, workspace: Workspace, has_second_disk: bool = False, settings: dict[str, str] | None = None
    ) -> None:
        self.folder, self.nodes, self.second_disks = workspace.dir, [], {}
        for number in NODES:
            node = Node(
                Host(number),
                LoopDisk(self.folder, f"disk{number}", DISK_MB),
                self.folder / f"node{number}",
                SETTINGS | (settings or {}),
                {},
            )
            if has_second_disk:
                self.second_disks[node] = LoopDisk(self.folder, f"second{number}", DISK_MB)
                node.data = f"{node.data},{self.second_disks[node].path}/data"
                # A few megabytes then fill the memory for unflushed records.
                node.overrides["memory.unflushed.bytes"] = str(1 << 20)
            self.nodes.append(node)
        self.first, self.second, self.third = self.nodes

    def await_health(self) -> None:
        self.chronik("cluster", "health", "--nodes", "3", "--wait", "90s")

    def spread_leaders(self, *topics: str) -> None:
        """Afterwards each node leads a partition of each topic."""

        def is_spread(topic: str) -> bool:
            self.chronik("partition", "elect", topic)
            return len(
                {one["leader"] for one in json.loads(self.chronik("partition", "list", topic, "-f", "json"))}
            ) == len(self.nodes)

        self.await_health()
        for topic in topics:
            await_state(f"leaders of {topic} on all nodes", partial(is_spread, topic), 60, 1)

    def kill(self) -> None:
        # A process cannot end while it waits for a frozen filesystem.
        for node in self.nodes:
            node.disk.thaw()
        for disk in self.second_disks.values():
            disk.thaw()
        super().kill()


@dataclass
class Struck:
    """`nodes` are those that the fault concerns. `cluster health` must name one of them in a problem whose kind matches `problem`."""

    nodes: list[Node]
    problem: str
    heal: Callable[[], None]
    # Whether the nodes must stop being ready.
    is_unready: bool = False


def hung_disk(node: Node) -> Struck:
    node.disk.freeze()
    return Struck([node], "disk_stalled", node.disk.thaw, is_unready=True)


def create_logs(cluster: HalfDeadCluster) -> None:
    cluster.chronik("topic", "create", "burst", "-p", "4")
    for partition in "0123":
        cluster.chronik("produce", "burst", "first", "-p", partition)
    cluster.create_event_log("burst")


def failed_second_disk(cluster: HalfDeadCluster) -> Struck:
    """Each operation fails with EIO. The journal is on the other disk, so a burst of records causes a flush."""
    _, node, _ = cluster.leader_and_followers()
    # With the folders of all logs in place, a flush fails at a write. Otherwise it fails at a sync, which ends the process.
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

    return Struck([node], "disk_stalled", heal, is_unready=True)


def deaf_controller(cluster: HalfDeadCluster) -> Struck:
    """The connections that the controller opens to the others keep working."""
    controller = cluster.controller()
    for other in cluster.nodes:
        if other is not controller:
            controller.host.inside(
                "iptables",
                "-A",
                "INPUT",
                "-s",
                other.host.address,
                "-p",
                "tcp",
                "--dport",
                CONTROLLER_PORT,
                "-j",
                "DROP",
            )
    # The other nodes cannot tell this from a node that does not respond.
    return Struck([controller], "network_partition|node_down", controller.host.heal)


def cut_link(one: Node, other: Node) -> Struck:
    one.host.deaf_to([other.host])
    other.host.deaf_to([one.host])

    def heal() -> None:
        one.host.heal()
        other.host.heal()

    return Struck([one, other], "network_partition", heal)


def silent_machine(node: Node) -> Struck:
    """Clients get no packet either."""
    for chain in ("INPUT", "OUTPUT"):
        node.host.inside("iptables", "-A", chain, "-j", "DROP")
    return Struck([node], "node_down", node.host.heal)


@dataclass
class Fault:
    strike: Callable[[HalfDeadCluster], Struck]
    has_second_disk: bool = False
    prepare: Callable[[HalfDeadCluster], None] = lambda _: None


# Each node leads partitions.
FAULTS = {
    "hung-disk": Fault(lambda cluster: hung_disk(cluster.leader_and_followers()[1])),
    "hung-controller-disk": Fault(lambda cluster: hung_disk(cluster.controller())),
    "failed-second-disk": Fault(failed_second_disk, has_second_disk=True, prepare=create_logs),
    "deaf-controller": Fault(deaf_controller),
    "cut-controller-link": Fault(lambda cluster: cut_link(*cluster.leader_and_followers()[:2])),
    "cut-follower-link": Fault(lambda cluster: cut_link(*cluster.leader_and_followers()[1:])),
}
SILENT_MACHINE = Fault(lambda cluster: silent_machine(cluster.leader_and_followers()[1]))
