"""The table of outages. A row causes its outage, yields what all tools must say about it, and then ends it."""

import os
import signal
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace

from clusterfaults import DISK_MB, NODES, SETTINGS, NamespaceCluster, Node
from hosts import Host
from powercut import SMALL_JOURNAL
from rig import LoopDisk, Workspace, await_state, command
from syncfault import SyncFault

FLOOR_BYTES = 256 << 20
TLS_PORT = 9094


@dataclass
class Outage:
    """All places must show the sentence `cause`. `kind` and `alert` belong to its problem, or to one with the same cause."""

    observer: Node
    cause: str
    kind: str
    alert: str
    topic: str | None = None
    is_healthy: bool = False
    # Whether the problem with the sentence is itself a consequence.
    is_consequence: bool = False
    # Otherwise the event is readable only after the outage.
    has_event_log: bool = True


class OutageNode(Node):
    """A node that can run another program, and have a listener with TLS."""

    program: Path | None = None
    key_store: Path | None = None

    def arguments(self) -> list:
        arguments = super().arguments()
        if self.program:
            arguments[len(self.host.enter())] = self.program
        if self.key_store:
            keys = {"listeners": f",SSL://{self.host.address}:{TLS_PORT}", "listener.security.protocol.map": ",SSL:SSL"}
            for key, more in keys.items():
                arguments[arguments.index(f"{key}={self.overrides[key]}")] += more
            arguments += [
                "--override",
                "ssl.keystore.type=PEM",
                "--override",
                f"ssl.keystore.location={self.key_store}",
            ]
        return arguments


class OutageCluster(NamespaceCluster):
    """Three nodes. Only node 3 has a filesystem of its own, and a disk that can stall."""

    def __init__(self, workspace: Workspace, settings: dict[str, str]) -> None:
        self.folder, self.nodes = workspace.dir, []
        self.stall = SyncFault(self.folder, "stall", ".journal", armed=False)
        for number in NODES:
            name = f"disk{number}"
            disk = LoopDisk(self.folder, name, DISK_MB) if number == 3 else SimpleNamespace(path=self.folder / name)
            overrides = {
                **SETTINGS,
                **SMALL_JOURNAL,
                "console.public": "true",
                "journal.free.bytes.floor": str(FLOOR_BYTES),
                **settings,
            }
            self.nodes.append(
                OutageNode(
                    Host(number), disk, self.folder / f"node{number}", overrides, self.stall.env if number == 3 else {}
                )
            )
        self.first, self.second, self.third = self.nodes

    def chronik(self, *arguments: str) -> str:
        return command(cli(), "-b", self.first.bootstrap, "--timeout", "60s", *arguments)

    def create_event_log(self, topic: str) -> None:
        """A rebalance is the first event. The topic must have a record."""
        self.chronik("consume", topic, "-g", "billing", "--from", "start", "-n", "1")
        await_state(
            "the event log",
            lambda: "group/billing" in command(cli(), "-b", self.first.bootstrap, "events", check=False),
            60,
            0.3,
        )

    def leader_and_followers(self) -> tuple[Node, Node, Node]:
        leader = self.controller()
        one, other = (node for node in self.nodes if node is not leader)
        return leader, one, other


def cli() -> Path:
    return Path(
        os.environ.get("CHRONIK_BIN", Path(__file__).resolve().parents[2] / "target/release/chronik-server")
    ).with_name("chronik")


Steps = Iterator[Outage]


@dataclass
class Row:
    steps: Callable[[OutageCluster], Steps]
    settings: dict[str, str] = field(default_factory=dict)
    # Runs before the nodes start.
    prepare: Callable[[OutageCluster], None] = lambda _: None
    only_full: bool = False


def dead_node(cluster: OutageCluster) -> Steps:
    cluster.third.kill()
    yield Outage(cluster.first, "Node 3 does not respond.", "node_down", "ChronikNodeDown")
    cluster.third.start()


def paused_node(cluster: OutageCluster) -> Steps:
    leader, follower, _ = cluster.leader_and_followers()
    leader.signal(signal.SIGSTOP)
    yield Outage(follower, f"Node {leader.host.number} does not respond.", "node_down", "ChronikNodeDown")
    leader.signal(signal.SIGCONT)


def lost_quorum(cluster: OutageCluster, survivor: Node) -> Steps:
    lost = [node for node in cluster.nodes if node is not survivor]
    for node in lost:
        node.kill()
    cause = f"Nodes {lost[0].host.number} and {lost[1].host.number} do not respond."
    yield Outage(survivor, cause, "no_quorum", "ChronikNoActiveController", has_event_log=False)
    cluster.start_nodes(lost)


def one_way_partition(cluster: OutageCluster) -> Steps:
    _, one, other = cluster.leader_and_followers()
    one.host.deaf_to([other.host])
    cause = f"The network fails between nodes {one.host.number} and {other.host.number}, although the nodes run."
    yield Outage(one, cause, "network_partition", "ChronikNetworkPartition", has_event_log=False)
    one.host.heal()


def without_third(cluster: OutageCluster, replicas: str, kind: str, alert: str) -> Steps:
    cluster.chronik("topic", "create", "narrow", "-p", "1", "-r", str(len(replicas.split(","))))
    cluster.chronik("partition", "move", "narrow:0", "--to", replicas, "--yes")
    cluster.third.kill()
    yield Outage(cluster.first, "Node 3 does not respond.", kind, alert, topic="narrow")
    cluster.third.start()


def filled_disk(cluster: OutageCluster, free_bytes: int, state: str, kind: str, alert: str) -> Steps:
    disk = cluster.third.disk.path
    space = os.statvfs(disk)
    command("fallocate", "--length", space.f_bavail * space.f_frsize - free_bytes, disk / "filler")
    yield Outage(
        cluster.first, f"The disk of node 3 ({disk}/data) {state}", kind, alert, is_healthy=free_bytes > FLOOR_BYTES
    )
    (disk / "filler").unlink()


def stalled_disk(cluster: OutageCluster) -> Steps:
    cluster.stall.arm()
    # Each node writes a change of the metadata to its journal.
    command(cli(), "-b", cluster.first.bootstrap, "--timeout", "1s", "topic", "create", "new", check=False)
    yield Outage(
        cluster.first,
        "The disk of node 3 does not complete writes.",
        "disk_stalled",
        "ChronikFlushStalled",
        has_event_log=False,
    )
    cluster.stall.disarm()


def damaged_log(cluster: OutageCluster) -> Steps:
    """The only replica is damaged, because any other would repair it at once."""
    cluster.chronik("topic", "create", "single", "-p", "1", "-r", "1")
    cluster.chronik("partition", "move", "single:0", "--to", "3", "--yes")
    cluster.chronik("produce", "single", "lost")
    cluster.third.flush()
    segment = cluster.third.disk.path / "data/single-0" / f"{0:020}.log"
    with segment.open("r+b") as file:
        file.seek(-2, os.SEEK_END)
        file.write(b"!")
    command(cli(), "-b", cluster.first.bootstrap, "partition", "verify", "single", check=False)
    cause = f"The log of single-0 on node 3 is damaged (offset 0 in {segment}): no replica has an intact copy."
    yield Outage(cluster.first, cause, "lost_records", "ChronikLostRecords", topic="single")
    cluster.chronik("partition", "repair", "single:0", "--skip", "--yes")


def hanging_transaction(cluster: OutageCluster) -> Steps:
    """A coordinator aborts each transaction in time, so the only coordinator must fail."""
    from confluent_kafka import Producer

    producer = Producer(
        {
            "bootstrap.servers": cluster.first.bootstrap,
            "transactional.id": "late",
            "transaction.timeout.ms": 3000,
            "log_level": 0,
        }
    )
    producer.init_transactions(60)
    cluster.chronik("partition", "move", "__transaction_state:0", "--to", "3", "--yes")
    cluster.chronik("partition", "move", "orders:0", "--to", "1,2", "--yes")
    leader = producer.list_topics("orders", 60).topics["orders"].partitions[0].leader
    producer.begin_transaction()
    producer.produce("orders", b"open", partition=0)
    producer.flush(60)
    cluster.third.kill()
    cause = f"A hanging transaction stops read_committed consumers in 1 partition of node {leader}."
    yield Outage(
        cluster.first, cause, "hanging_transaction", "ChronikLateTransactions", topic="orders", is_consequence=True
    )
    cluster.third.start()


def write_certificate(cluster: OutageCluster, days_left: int) -> None:
    """Replaces the key store of node 3 by one that has been valid for 100 days."""
    folder = cluster.folder / f"certificate-{days_left}"
    folder.mkdir()
    (folder / "index").touch()
    (folder / "ca.cnf").write_text(
        f"[ca]\ndefault_ca=own\n[own]\ndatabase={folder}/index\nnew_certs_dir={folder}\nrand_serial=yes\nserial={folder}/serial\n"
        "default_md=sha256\npolicy=any\n[any]\ncommonName=supplied\n[leaf]\nbasicConstraints=CA:FALSE\n"
    )
    key, request, certificate = folder / "key", folder / "request", folder / "certificate"
    start, end = (
        time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + days * 86_400)) for days in (-100, days_left + 0.5)
    )
    command(
        "openssl",
        "req",
        "-new",
        "-newkey",
        "rsa:2048",
        "-nodes",
        "-subj",
        "/CN=node3",
        "-addext",
        "subjectAltName=DNS:node3",
        "-keyout",
        key,
        "-out",
        request,
    )
    command(
        "openssl",
        "ca",
        "-batch",
        "-notext",
        "-config",
        folder / "ca.cnf",
        "-selfsign",
        "-keyfile",
        key,
        "-in",
        request,
        "-startdate",
        start,
        "-enddate",
        end,
        "-extfile",
        folder / "ca.cnf",
        "-extensions",
        "leaf",
        "-out",
        certificate,
    )
    (folder / "store").write_text(key.read_text() + certificate.read_text())
    cluster.third.key_store = (folder / "store").replace(cluster.folder / "store.pem")


def expiring_certificate(cluster: OutageCluster) -> Steps:
    write_certificate(cluster, 3)
    cluster.third.kill()
    cluster.third.start()
    cause = "The certificate of listener SSL of node 3 expires in 3 days."
    yield Outage(cluster.first, cause, "certificate_expiring", "ChronikCertificateExpiring", is_healthy=True)
    write_certificate(cluster, 300)


def start_with_previous_release(cluster: OutageCluster) -> None:
    import releases

    for node in cluster.nodes:
        node.program = releases.program(releases.commits()[-1])


def mixed_versions(cluster: OutageCluster) -> Steps:
    def upgrade(node: OutageNode) -> None:
        node.stop()
        node.program = None
        node.start()
        cluster.chronik("cluster", "health", "--wait", "60s")

    upgrade(cluster.first)
    upgrade(cluster.second)
    previous = command(cluster.third.program, "--version").split()[1]
    yield Outage(cluster.first, f"{previous} on node 3", "mixed_versions", "ChronikMixedVersions", is_healthy=True)
    upgrade(cluster.third)


ROWS = {
    "dead-node": Row(dead_node),
    "paused-node": Row(paused_node),
    "lost-quorum-at-leader": Row(lambda cluster: lost_quorum(cluster, cluster.leader_and_followers()[0])),
    "lost-quorum-at-follower": Row(lambda cluster: lost_quorum(cluster, cluster.leader_and_followers()[1])),
    "one-way-partition": Row(one_way_partition),
    "offline-partition": Row(
        lambda cluster: without_third(cluster, "3", "partitions_offline", "ChronikPartitionsOffline")
    ),
    "below-min-isr": Row(lambda cluster: without_third(cluster, "1,3", "below_min_isr", "ChronikWritesRejected")),
    "disk-nearly-full": Row(
        lambda cluster: filled_disk(
            cluster,
            FLOOR_BYTES + (25 << 20),
            "has less than 10 % of its space left.",
            "disk_nearly_full",
            "ChronikDiskNearlyFull",
        )
    ),
    "disk-full": Row(
        lambda cluster: filled_disk(
            cluster, FLOOR_BYTES // 2, "is full, so the node accepts no records.", "disk_full", "ChronikDiskFull"
        )
    ),
    "stalled-disk": Row(stalled_disk),
    "damaged-log": Row(damaged_log),
    "hanging-transaction": Row(
        hanging_transaction,
        {
            "transaction.max.timeout.ms": "3000",
            "transaction.state.log.num.partitions": "1",
            "transaction.state.log.min.isr": "1",
        },
    ),
    "expiring-certificate": Row(expiring_certificate),
    "mixed-versions": Row(mixed_versions, prepare=start_with_previous_release, only_full=True),
}
