"""Cases of `half_dead.py` in which too few replicas can store records. Writes stop, but consumers must still read to the end."""

import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress

import outage_places as places
from confluent_kafka import (
    OFFSET_BEGINNING,
    Consumer,
    KafkaError,
    Message,
    Producer,
    TopicPartition,
)
from confluent_kafka.admin import AdminClient, NewTopic
from harness import Failure, Late, await_state
from harness.disks import fill
from harness.half_faults import HalfDeadCluster
from harness.host_cluster import HostNode

TOPIC = "orders"
DEADLINE_S = 60
READ_TIMEOUT_S = 20
POLL_S = 0.5
PAUSE_S = 0.002


class Writer:
    """A producer with `acks=all`. `ends` has the offset after the last acknowledged record of each partition."""

    def __init__(self, bootstrap: str, partitions: int) -> None:
        self.producer = Producer({"bootstrap.servers": bootstrap, "log_level": 0, "linger.ms": 1})
        self.ends = [0] * partitions

    def on_delivery(self, error: KafkaError | None, message: Message) -> None:
        if error is None:
            self.ends[message.partition()] = max(self.ends[message.partition()], message.offset() + 1)

    def write(self) -> None:
        for partition in range(len(self.ends)):
            # The queue fills while the partitions refuse records.
            with suppress(BufferError):
                self.producer.produce(TOPIC, b"record", partition=partition, on_delivery=self.on_delivery)
        self.producer.poll(0)

    def await_records(self, count: int) -> None:
        wanted = max(self.ends) + count
        await_state(f"{count} more records in each partition", lambda: min(self.ends) >= wanted, DEADLINE_S)

    @contextmanager
    def running(self) -> Iterator[None]:
        stopping = threading.Event()

        def repeat() -> None:
            while not stopping.wait(PAUSE_S):
                self.write()

        thread = threading.Thread(target=repeat)
        thread.start()
        try:
            yield
        finally:
            stopping.set()
            thread.join()
            self.producer.purge()


def read_to_end(cluster: HalfDeadCluster, acknowledged: list[int]) -> str:
    """A new consumer gets all acknowledged records, and then the end of each partition."""
    counts = [0] * len(acknowledged)
    unfinished = set(range(len(acknowledged)))
    settings = {
        "bootstrap.servers": cluster.bootstrap,
        "log_level": 0,
        "group.id": "unused",
        "enable.auto.commit": False,
        "enable.partition.eof": True,
    }

    def is_read() -> bool:
        for message in consumer.consume(10_000, POLL_S):
            partition = message.partition()
            if not message.error():
                counts[partition] += 1
            elif message.error().code() != KafkaError._PARTITION_EOF:
                raise Failure(f"reading partition {partition} failed: {message.error()}")
            elif counts[partition] >= acknowledged[partition]:
                unfinished.discard(partition)
        return not unfinished

    with closing(Consumer(settings)) as consumer:
        consumer.assign([TopicPartition(TOPIC, partition, OFFSET_BEGINNING) for partition in unfinished])
        try:
            await_state("the end of all partitions", is_read, READ_TIMEOUT_S)
        except Late:
            partitions = places.run(cluster.first, "partition", "list", TOPIC).stdout
            raise Failure(
                f"no end of the partitions {sorted(unfinished)}; read {counts}, acknowledged {acknowledged}\n{partitions}"
            ) from None
    return f"read {sum(counts)} records"


def fill_disks(cluster: HalfDeadCluster, *nodes: HostNode) -> None:
    """Returns when the cluster reports the full disks."""
    for node in nodes:
        fill(node.disk, 3 << 20)

    def reports_all() -> bool:
        report = places.run(cluster.first, "cluster", "health").stdout
        return all(f"({node.data}) is full" in report for node in nodes)

    await_state("the report of the full disks", reports_all, DEADLINE_S, POLL_S)


def read_full_disks(cluster: HalfDeadCluster) -> str:
    """Two disks fill at almost the same time. The third node then leads alone, with records that only one other node has stored."""
    partitions = 6
    cluster.run("topic", "create", TOPIC, "-p", str(partitions))
    writer = Writer(cluster.bootstrap, partitions)

    with writer.running():
        writer.await_records(100)
        fill_disks(cluster, cluster.first, cluster.second)
        fill_disks(cluster, cluster.third)

    return read_to_end(cluster, writer.ends)


def read_hung_leader(cluster: HalfDeadCluster, is_second_disk: bool) -> str:
    """The partitions have two replicas, so the replica on the hung disk cannot leave the in-sync set."""
    partitions = 4
    _, leader, follower = cluster.await_leader_and_followers()
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    replicas = [leader.number, follower.number]
    admin.create_topics([NewTopic(TOPIC, partitions, replica_assignment=[replicas] * partitions)])[TOPIC].result(
        DEADLINE_S
    )
    disk = cluster.second_disks[leader] if is_second_disk else leader.disk
    writer = Writer(cluster.bootstrap, partitions)

    def leads_all() -> bool:
        cluster.run("partition", "elect", TOPIC)
        states = admin.list_topics(TOPIC, DEADLINE_S).topics[TOPIC].partitions.values()
        return all(state.leader == leader.number for state in states)

    def reports_stall() -> bool:
        _, problems = places.health(follower)
        return any(problem["kind"] == "disk_stalled" for problem in problems)

    with writer.running():
        writer.await_records(1000)

    # An open log stays readable on a frozen filesystem. After a restart, the leader must first open its logs.
    leader.flush()
    leader.stop()
    leader.start()
    cluster.await_health()
    await_state("the return of the leader", leads_all, DEADLINE_S, POLL_S)
    if not any(disk.path.glob(f"data/{TOPIC}-*")):
        raise Failure(f"{disk.path} has no partition of {TOPIC}")

    disk.freeze()
    with writer.running():
        await_state("the problem disk_stalled", reports_stall, DEADLINE_S, POLL_S)

    summary = read_to_end(cluster, writer.ends)
    disk.thaw()
    cluster.await_health()
    return summary
