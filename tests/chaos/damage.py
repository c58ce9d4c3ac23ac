"""Random damage to the files of three nodes under load: every record is read correctly, and the replicas become equal.

Each round damages files of all kinds on all nodes, of which one can be stopped. Each record stays intact on one replica; one replica of a
compacted log stays intact as a whole. The next round begins when the cluster has repaired everything.
"""

import contextlib
import random
import subprocess
import time
from collections import Counter
from pathlib import Path

from brokers import FLUSH_TIMEOUT_S
from damaged_files import HOW, KINDS, Damages, Log
from harness import Cluster, Failure, Late, await_state
from harness.disks import SMALL_JOURNAL, Workspace
from harness.host_cluster import FAULT_TESTS, THREE_REPLICAS
from numbered_load import COMPACTED, PARTITIONS, TOPICS, Load

DAMAGES_PER_ROUND = 50
# Each round reads all records, so a long run uses several clusters.
DAMAGES_PER_CLUSTER = 200
REPAIR_TIMEOUT_S = 120
# The time in which only clients and the scrubber find damage. The scrubber has a low priority, so on a busy machine it can take minutes.
VERIFY_AFTER_S = 2
SETTINGS = {
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.replication.factor": "3",
    "transaction.state.log.num.partitions": "1",
    "broker.session.timeout.ms": "9000",
    # Consumers read from the files, and retention, compaction and scrubbing use them all the time. No record is old enough to be deleted.
    "memory.cached.bytes": "0",
    "log.roll.ms": "1500",
    "log.index.interval.bytes": "512",
    "log.retention.check.interval.ms": "1000",
    "log.cleaner.backoff.ms": "500",
    "log.scrub.interval.ms": "10000",
}
LOGS = {f"{topic}-{number}": topic == COMPACTED for topic, number in PARTITIONS} | {"__transaction_state-0": True}


class DamagedCluster(Cluster):
    """Three nodes on the loopback interface."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder, 3, FAULT_TESTS | THREE_REPLICAS | SMALL_JOURNAL | SETTINGS)

    def create_topics(self) -> None:
        from confluent_kafka.admin import AdminClient, NewTopic

        self.admin = AdminClient({"bootstrap.servers": self.bootstrap, "log_level": 0})
        await_state("three brokers", lambda: len(self.admin.list_topics(timeout=30).brokers) == 3, 60, every_s=0.1)
        topics = [
            NewTopic(name, count, 3, config={"cleanup.policy": "compact"} if name == COMPACTED else {})
            for name, count in TOPICS.items()
        ]
        for created in self.admin.create_topics(topics, operation_timeout=60).values():
            created.result(timeout=60)

    def logs(self) -> list[Log]:
        return [Log(name, [node.data / name for node in self.nodes], compacted) for name, compacted in LOGS.items()]

    def flush(self) -> None:
        for node in self.nodes:
            if not node.alive():
                raise Failure(f"a node has exited:\n{node.tail()}")
            try:
                node.flush(FLUSH_TIMEOUT_S)
            except OSError:
                continue  # A log cannot be flushed while its last segment is damaged.

    def verify(self) -> None:
        """Scrubs now. The files show the result."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.attempt("partition", "verify", *TOPICS, "__transaction_state", timeout_s=REPAIR_TIMEOUT_S / 4)

    def out_of_sync(self) -> list[str]:
        topics = self.admin.list_topics(timeout=30).topics.values()
        return [
            f"{t.topic}-{p.id} has the in-sync replicas {p.isrs}"
            for t in topics
            for p in t.partitions.values()
            if len(p.isrs) < 3
        ]


def await_repair(cluster: DamagedCluster, load: Load, damages: Damages) -> None:
    """Waits until no damage is left, and the replicas are equal and in sync."""
    ends = {log.name: log.flushed_end(max) for log in cluster.logs()}
    left: list[str] = []
    began = time.monotonic()

    def is_repaired() -> bool:
        load.check()
        if time.monotonic() > began + VERIFY_AFTER_S:
            cluster.verify()
        cluster.flush()
        left[:] = (
            damages.remaining()
            + [why for log in cluster.logs() for why in log.differences(ends[log.name])]
            + cluster.out_of_sync()
        )
        return not left

    try:
        await_state("the repair", is_repaired, REPAIR_TIMEOUT_S, every_s=0.5)
    except Late as late:
        raise Failure("\n".join([str(late), *left, "after these damages:", *map(str, damages.done)])) from None


def run(
    cluster: DamagedCluster, load: Load, count: int, kinds: list[str], rng: random.Random
) -> Counter[tuple[str, str]]:
    """Returns the number of damages by kind of file and of damage."""

    def has_segments() -> bool:
        load.check()
        cluster.flush()
        return all(log.has_closed_segments() for log in cluster.logs())

    await_state("closed segments of each log", has_segments, 60, every_s=0.5)
    done: Counter[tuple[str, str]] = Counter()
    rounds = 0
    while done.total() < count:
        damages = Damages(cluster.logs(), rng)
        # Some damage is found when a log is opened.
        stopped = rng.choice(cluster.nodes) if rounds % 2 else None
        if stopped and rng.random() < 0.5:
            stopped.kill()
        elif stopped:
            stopped.stop()
        for _ in range(min(DAMAGES_PER_ROUND, count - done.total())):
            damages.add(rng.choice(kinds), rng.choice(HOW))
        if stopped:
            stopped.start()
        done.update((damage.kind, damage.how) for damage in damages.done)
        began = time.monotonic()
        await_repair(cluster, load, damages)
        repaired = time.monotonic()
        load.await_complete_read()
        rounds += 1
        print(
            f"{done.total()} damages; repaired in {repaired - began:.1f} s, read in {time.monotonic() - repaired:.1f} s",
            flush=True,
        )
    records = load.finish()
    await_repair(cluster, load, Damages(cluster.logs(), rng))
    if panics := cluster.panics():
        raise Failure("\n".join(panics))
    rebuilt = cluster.metric("chronik_rebuilt_files_total")
    if not rebuilt and set(kinds) != {".log"}:
        raise Failure("no node reports a rebuilt file")
    print(f"{records} records were read correctly, and the replicas are equal", flush=True)
    return done


def run_cluster(count: int, kinds: list[str], rng: random.Random) -> Counter[tuple[str, str]]:
    with Workspace("damage") as workspace, DamagedCluster(workspace.dir) as cluster:
        cluster.start()
        cluster.create_topics()
        with Load(cluster.bootstrap) as load:
            return run(cluster, load, count, kinds, rng)


def run_clusters(count: int, only: list[str], seed: int) -> None:
    assert set(only) <= set(KINDS), f"the kinds are {list(KINDS)}"
    # Two of five damages are in records.
    kinds = only or [*KINDS, *[".log"] * 4]
    rng = random.Random(seed)

    done: Counter[tuple[str, str]] = Counter()
    while done.total() < count:
        done += run_cluster(min(DAMAGES_PER_CLUSTER, count - done.total()), kinds, rng)
    for kind in dict.fromkeys(kinds):
        print(f"{kind}: " + ", ".join(f"{done[kind, how]} {how}" for how in HOW))
