"""The table of outages. A row causes its outage, yields what all tools must say about it, and then ends it."""

import os
import shutil
import signal
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

from clusterfaults import SETTINGS
from harness import Node, command
from harness.host_cluster import HostCluster
from harness.settings import NODE_SECRET
from syncfault import SyncFault

FLOOR_BYTES = 256 << 20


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


class OutageCluster(HostCluster):
    """Three nodes. Only node 3 has a filesystem of its own, and a disk that can stall."""

    def __init__(self, folder: Path, settings: dict[str, str], program: Path | None) -> None:
        common = {"console.public": "true", "journal.free.bytes.floor": str(FLOOR_BYTES)}
        super().__init__(folder, SETTINGS | common | settings, with_disk=[3], program=program)
        self.stall = SyncFault(folder, "stall", ".journal", armed=False)
        self.third.env = self.stall.env


Steps = Iterator[Outage]


@dataclass
class Row:
    steps: Callable[[OutageCluster], Steps]
    settings: dict[str, str] = field(default_factory=dict)
    starts_with_previous_release: bool = False


def dead_node(cluster: OutageCluster) -> Steps:
    cluster.third.kill()
    yield Outage(cluster.first, "Node 3 does not respond.", "node_down", "ChronikNodeDown")
    cluster.third.start()


def paused_node(cluster: OutageCluster) -> Steps:
    leader, follower, _ = cluster.await_leader_and_followers()
    leader.signal(signal.SIGSTOP)
    yield Outage(follower, f"Node {leader.number} does not respond.", "node_down", "ChronikNodeDown")
    leader.signal(signal.SIGCONT)


def lost_quorum(cluster: OutageCluster, survivor: Node) -> Steps:
    lost = [node for node in cluster.nodes if node is not survivor]
    for node in lost:
        node.kill()
    cause = f"Nodes {lost[0].number} and {lost[1].number} do not respond."
    yield Outage(survivor, cause, "no_quorum", "ChronikNoActiveController", has_event_log=False)
    cluster.start(*lost)


def one_way_partition(cluster: OutageCluster) -> Steps:
    _, one, other = cluster.await_leader_and_followers()
    one.machine.deaf_to([other.machine])
    cause = f"The network fails between nodes {one.number} and {other.number}, although the nodes run."
    yield Outage(one, cause, "network_partition", "ChronikNetworkPartition", has_event_log=False)
    one.machine.heal()


def without_third(cluster: OutageCluster, replicas: str, kind: str, alert: str) -> Steps:
    cluster.run("topic", "create", "narrow", "-p", "1", "-r", str(len(replicas.split(","))))
    cluster.run("partition", "move", "narrow:0", "--to", replicas, "--yes")
    cluster.third.kill()
    yield Outage(cluster.first, "Node 3 does not respond.", kind, alert, topic="narrow")
    cluster.third.start()


def filled_disk(cluster: OutageCluster, free_bytes: int, state: str, kind: str, alert: str) -> Steps:
    disk = cluster.third.disk.path
    space = os.statvfs(disk)
    command(["fallocate", "--length", space.f_bavail * space.f_frsize - free_bytes, disk / "filler"])
    yield Outage(
        cluster.first, f"The disk of node 3 ({disk}/data) {state}", kind, alert, is_healthy=free_bytes > FLOOR_BYTES
    )
    (disk / "filler").unlink()


def stalled_disk(cluster: OutageCluster) -> Steps:
    cluster.stall.arm()
    # Each node writes a change of the metadata to its journal.
    cluster.first.attempt("--timeout", "1s", "topic", "create", "new")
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
    cluster.run("topic", "create", "single", "-p", "1", "-r", "1")
    cluster.run("partition", "move", "single:0", "--to", "3", "--yes")
    cluster.run("produce", "single", "lost")
    cluster.third.flush()
    segment = cluster.third.disk.path / "data/single-0" / f"{0:020}.log"
    with segment.open("r+b") as file:
        file.seek(-2, os.SEEK_END)
        file.write(b"!")
    cluster.first.attempt("partition", "verify", "single")
    cause = f"The log of single-0 on node 3 is damaged (offset 0 in {segment}): no replica has an intact copy."
    yield Outage(cluster.first, cause, "lost_records", "ChronikLostRecords", topic="single")
    cluster.run("partition", "repair", "single:0", "--skip", "--yes")


def single_replica(cluster: OutageCluster) -> Steps:
    cluster.run("topic", "create", "single", "-p", "1", "-r", "1")
    cause = "1 topic has only one replica"
    yield Outage(cluster.first, cause, "single_replica", "ChronikSingleReplica", topic="single", is_healthy=True)
    cluster.run("topic", "alter", "single", "-r", "3")


def replaced_disk(cluster: OutageCluster) -> Steps:
    cluster.run("topic", "create", "single", "-p", "1", "-r", "1")
    cluster.run("partition", "move", "single:0", "--to", "3", "--yes")
    cluster.run("produce", "single", "lost")
    cluster.third.kill()
    shutil.rmtree(cluster.third.disk.path / "data")
    cluster.third.start()
    cause = "1 partition may have lost acknowledged records: single-0."
    yield Outage(cluster.first, cause, "data_loss", "ChronikDataLoss", topic="single")
    cluster.run("partition", "accept-loss", "--yes")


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
    cluster.run("partition", "move", "__transaction_state:0", "--to", "3", "--yes")
    cluster.run("partition", "move", "orders:0", "--to", "1,2", "--yes")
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
    subject = ["-subj", "/CN=node3", "-addext", "subjectAltName=DNS:node3"]
    command(["openssl", "req", "-new", "-newkey", "rsa:2048", "-nodes", *subject, "-keyout", key, "-out", request])
    sign = ["openssl", "ca", "-batch", "-notext", "-config", folder / "ca.cnf", "-selfsign", "-keyfile", key]
    fields = ["-startdate", start, "-enddate", end, "-extfile", folder / "ca.cnf", "-extensions", "leaf"]
    command([*sign, "-in", request, *fields, "-out", certificate])
    (folder / "store").write_text(key.read_text() + certificate.read_text())
    (folder / "store").replace(cluster.folder / "store.pem")


def expiring_certificate(cluster: OutageCluster) -> Steps:
    write_certificate(cluster, 3)
    cluster.third.kill()
    cluster.third.listeners.append("SSL")
    cluster.third.settings |= {"ssl.keystore.type": "PEM", "ssl.keystore.location": cluster.folder / "store.pem"}
    cluster.third.start()
    cause = "The certificate of listener SSL of node 3 expires in 3 days."
    yield Outage(cluster.first, cause, "certificate_expiring", "ChronikCertificateExpiring", is_healthy=True)
    write_certificate(cluster, 300)


def mixed_versions(cluster: OutageCluster) -> Steps:
    def upgrade(node: Node) -> None:
        node.stop()
        node.program = None
        node.start()
        cluster.run("cluster", "health", "--wait", "60s")

    upgrade(cluster.first)
    upgrade(cluster.second)
    previous = command([cluster.third.program, "--version"]).split()[1]
    yield Outage(cluster.first, f"{previous} on node 3", "mixed_versions", "ChronikMixedVersions", is_healthy=True)
    upgrade(cluster.third)


ROWS = {
    "dead-node": Row(dead_node),
    "paused-node": Row(paused_node),
    "lost-quorum-at-leader": Row(lambda cluster: lost_quorum(cluster, cluster.await_leader_and_followers()[0])),
    "lost-quorum-at-follower": Row(lambda cluster: lost_quorum(cluster, cluster.await_leader_and_followers()[1])),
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
    "single-replica": Row(single_replica),
    "replaced-disk": Row(replaced_disk),
    "hanging-transaction": Row(
        hanging_transaction,
        {
            "transaction.max.timeout.ms": "3000",
            "transaction.state.log.num.partitions": "1",
            "transaction.state.log.min.isr": "1",
        },
    ),
    "expiring-certificate": Row(expiring_certificate, NODE_SECRET),
    "mixed-versions": Row(mixed_versions, starts_with_previous_release=True),
}
