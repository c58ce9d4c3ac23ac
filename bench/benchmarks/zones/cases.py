"""The cases of `bench/zones`. Each one gets new nodes, and returns its figures."""

import sys
import time
from collections.abc import Sequence
from typing import NamedTuple

from benchmarks.clients.real_clients import Producer
from benchmarks.figures import RECORD_BYTES, Figures, megabytes, percentiles
from benchmarks.limited.cloud_disk import Disk
from benchmarks.services.load import machine_ticks
from benchmarks.zones.cluster import ZoneCluster

TOPIC = "load"
OTHER_TOPIC = "other"
RECORDS_PER_S = 10_000
OTHER_RECORDS_PER_S = 200
FEW_PARTITIONS = 12
MANY_PARTITIONS = 1000

PRODUCER = [
    # As with keys, all partitions get records all the time.
    "partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner",
    # Java has five requests in flight to a broker. Together they must last for one round through the store.
    "linger.ms=100",
    f"buffer.memory={256 << 20}",
]
# A batch has room for the records of `linger.ms`.
BATCH_BYTES = {FEW_PARTITIONS: 256 << 10, MANY_PARTITIONS: 16 << 10}
# A retry would hide a failed write.
NO_RETRIES = ["enable.idempotence=false", "retries=0"]

# A node measures its traffic in intervals of 5 s, so it can need 10 s until it uses the store.
WARM_UP_S = 11
MEASURED_S = 12
OTHER_S = 7
# A load outlasts its measurements, which also start processes.
MARGIN_S = 2
BEFORE_FAULT_S = 3
FAULT_S = 4
AFTER_FAULT_S = 1
# The faults of `Proxy`, by the names of the option.
FAULTS = {"fails": "503", "hangs": "hanging", "loses": "losing", "alters": "altering"}
SLOW_NODE = 3
SLOW_DISK = Disk(mb_per_s=4)
SLOW_S = 15

# The planned Unix time of a record, and its latency in milliseconds.
Samples = list[tuple[float, float]]


class Observation(NamedTuple):
    """What the kernel and the proxy have counted between two Unix times."""

    begin: float
    end: float
    bytes_between_nodes: int
    # Of the node that has sent the most.
    uploads: int
    reads: int
    busy_percent: float

    def figures(self, samples: Samples) -> Figures:
        seconds = self.end - self.begin
        records = sum(self.begin <= planned + latency_ms / 1000 < self.end for planned, latency_ms in samples)
        latencies_ms = [latency_ms for planned, latency_ms in samples if self.begin <= planned < self.end]
        return percentiles(latencies_ms) | {
            "mb_per_s": megabytes(records) / seconds,
            "bytes_per_byte": self.bytes_between_nodes / (records * RECORD_BYTES),
            "uploads_per_s": self.uploads / seconds,
            "reads_per_s": self.reads / seconds,
            "busy_percent": self.busy_percent,
        }


class Load(Producer):
    """The Java producer of `TOPIC`."""

    def __init__(self, nodes: ZoneCluster, partitions: int, seconds: int, settings: Sequence[str] = ()) -> None:
        all_settings = [*PRODUCER, f"batch.size={BATCH_BYTES[partitions]}", *settings]
        super().__init__("java", nodes.bootstrap, TOPIC, RECORDS_PER_S, seconds, all_settings)
        self.planned_records = RECORDS_PER_S * seconds


class FallibleLoad(Load):
    """Failed records are missing from its samples, and do not end the benchmark."""

    def output(self) -> str:
        samples, errors = self.process.communicate()
        return samples or sys.exit(f"the Java producer has written no record: {errors}")


def few_partitions(nodes: ZoneCluster) -> Figures:
    nodes.create_topic(TOPIC, FEW_PARTITIONS, nodes.mode)
    nodes.create_topic(OTHER_TOPIC, len(nodes.nodes), "direct")

    alone = other_latencies(nodes)

    load = Load(nodes, FEW_PARTITIONS, WARM_UP_S + MEASURED_S + OTHER_S + MARGIN_S)
    observation = observe(nodes)
    # The other topic is replicated directly, so its producer must not run while the bytes are counted.
    beside = other_latencies(nodes)

    figures = observation.figures(load.samples()) | {"memory_mb": nodes.peak_memory_mb()}
    return figures | prefixed("alone", alone) | prefixed("beside", beside)


def many_partitions(nodes: ZoneCluster) -> Figures:
    nodes.create_topic(TOPIC, MANY_PARTITIONS, nodes.mode)
    load = Load(nodes, MANY_PARTITIONS, WARM_UP_S + MEASURED_S + MARGIN_S)
    observation = observe(nodes)
    return observation.figures(load.samples()) | {"memory_mb": nodes.peak_memory_mb()}


def faults(nodes: ZoneCluster, names: Sequence[str]) -> Figures:
    nodes.create_topic(TOPIC, FEW_PARTITIONS, nodes.mode)

    figures: Figures = {}
    for name in names:
        if nodes.mode == "store":
            write_until_store_is_used(nodes)
        figures |= prefixed(name, fault(nodes, FAULTS[name]))
    return figures


def slow_follower(nodes: ZoneCluster) -> Figures:
    """With `acks=1`, the producer does not wait for the follower, so the backlog of the leaders grows."""
    nodes.create_topic(TOPIC, FEW_PARTITIONS, nodes.mode)
    for partition in range(FEW_PARTITIONS):
        leaders = "1,2" if partition % 2 else "2,1"
        nodes.run("partition", "move", f"{TOPIC}:{partition}", "--to", f"{leaders},{SLOW_NODE}", "-y")
    nodes.run("partition", "elect", TOPIC, "-y")
    nodes.await_output(
        "no leader on the slow node",
        ["partition", "list", TOPIC],
        lambda partitions: all(partition["leader"] != SLOW_NODE for partition in partitions),
    )

    load = Load(nodes, FEW_PARTITIONS, WARM_UP_S + SLOW_S, ["acks=1"])
    time.sleep(WARM_UP_S)
    nodes.volumes[SLOW_NODE].behave_like(SLOW_DISK)
    load.samples()
    nodes.volumes[SLOW_NODE].behave_like(Disk())
    return {"memory_mb": nodes.peak_memory_mb()}


def other_latencies(nodes: ZoneCluster) -> Figures:
    producer = Producer("librdkafka", nodes.bootstrap, OTHER_TOPIC, OTHER_RECORDS_PER_S, OTHER_S, ["linger.ms=0"])
    # In its first second, the producer connects to the leaders.
    return percentiles([latency_ms for _, latency_ms in producer.samples()[OTHER_RECORDS_PER_S:]])


def observe(nodes: ZoneCluster) -> Observation:
    """Waits for the warm-up of a load that has just begun, and then counts."""
    time.sleep(WARM_UP_S)
    bytes_before = nodes.bytes_between_nodes()
    requests_before = nodes.store_requests()
    idle_before, total_before = machine_ticks()
    begin = time.time()

    time.sleep(MEASURED_S)
    bytes_after = nodes.bytes_between_nodes()
    requests = nodes.store_requests() - requests_before
    idle, total = machine_ticks()
    return Observation(
        begin,
        end=time.time(),
        bytes_between_nodes=bytes_after - bytes_before,
        uploads=max(requests["put", node.host] for node in nodes.nodes),
        reads=max(requests["get", node.host] for node in nodes.nodes),
        busy_percent=100 - 100 * (idle - idle_before) / (total - total_before),
    )


def write_until_store_is_used(nodes: ZoneCluster) -> None:
    """A node needs traffic before it begins to use the store, and a passed probe after a fault."""
    with nodes.begin("bench", "produce", TOPIC, "--rate", RECORDS_PER_S, "--for", f"{nodes.timeout_s}s", "-y") as load:
        try:
            nodes.await_store_in_use()
        finally:
            load.kill()


def fault(nodes: ZoneCluster, kind: str) -> Figures:
    changes_before = nodes.metric("chronik_isr_changes_total")
    load = FallibleLoad(nodes, FEW_PARTITIONS, BEFORE_FAULT_S + FAULT_S + AFTER_FAULT_S, NO_RETRIES)
    time.sleep(BEFORE_FAULT_S)

    begin = time.time()
    with nodes.proxy.failing(kind):
        time.sleep(FAULT_S)
    if nodes.mode == "store" and not nodes.proxy.affected:
        sys.exit(f"no node has used the store during the fault {kind}, so the figures would show nothing")

    samples = load.samples()
    return {
        "failed": load.planned_records - len(samples),
        "in_sync_changes": nodes.metric("chronik_isr_changes_total") - changes_before,
        # The records in flight at the beginning of the fault count, too.
        "longest_ms": max(latency_ms for planned, latency_ms in samples if planned + latency_ms / 1000 > begin),
    }


def prefixed(prefix: str, figures: Figures) -> Figures:
    return {f"{prefix}_{key}": value for key, value in figures.items()}
