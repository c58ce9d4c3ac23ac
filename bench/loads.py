"""The loads of `bench/compare`, and the nodes and disks on which they run. Records have 1,000 bytes and `acks=all`."""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial

import failover
import real_clients
from cloud_disk import Disk
from load import RECORD_BYTES, LoadedCluster

LOW_RATE = 1000
READERS = 6
# The figures of a client by name, and the number of records that it has written or read.
Result = tuple[dict[str, float], float]


def rate(records_per_second: float) -> dict[str, float]:
    return {"mb_per_s": records_per_second * RECORD_BYTES / 1e6}


def latency(cluster: LoadedCluster, topic: str) -> Result:
    producer = real_clients.Producer("librdkafka", cluster.bootstrap, topic, LOW_RATE, 5, ["linger.ms=0"])
    # The first second is the warm-up.
    times = sorted(ms for _, ms in producer.samples()[LOW_RATE:])
    return {f"p{rank}_ms": times[len(times) * rank // 100] for rank in (50, 99)}, 0


def java(cluster: LoadedCluster, topic: str) -> Result:
    per_second, records = real_clients.java_at_full_rate(cluster.bootstrap, topic, 5)
    return rate(per_second), records


def librdkafka(seconds: int, settings: list[str], cluster: LoadedCluster, topic: str) -> Result:
    producer = real_clients.Producer("librdkafka", cluster.bootstrap, topic, 0, seconds, settings)
    per_second, records = map(float, producer.output().split())
    return rate(per_second), records


def large_batches(unmeasured: int, seconds: int, cluster: LoadedCluster, topic: str) -> Result:
    result = cluster.load("produce", topic, seconds, "--clients", 4, warm_up=unmeasured)
    return rate(result["records_per_second"]), 0 if unmeasured else result["records"]


def readers(cluster: LoadedCluster, topic: str) -> Result:
    with ThreadPoolExecutor(READERS) as pool:
        results = list(pool.map(lambda _: cluster.load("consume", topic, 4), range(READERS)))
    return rate(sum(result["records_per_second"] for result in results)), sum(result["records"] for result in results)


def kill(is_controller: bool, cluster: LoadedCluster, _topic: str) -> Result:
    return failover.measure(cluster, is_controller), 0


def warm_up(cluster: LoadedCluster, topic: str) -> None:
    """Chronik fills its journal files with zeros. Kafka's JVM compiles the code for full batches and for single records."""
    cluster.create_topic(topic, 24)
    real_clients.java_at_full_rate(cluster.bootstrap, topic, 14)
    if cluster.system == "kafka":
        cluster.run("bench", "produce", topic, "--for", "25s", "--warm-up", "0s", "--clients", 4, "--in-flight", 1)


@dataclass(frozen=True)
class Load:
    run: Callable[[LoadedCluster, str], Result]
    partitions: int
    # Uses the topic once before the measurements.
    prepare: Callable[[LoadedCluster, str], Result] | None = None


# As with keys, each record goes to another partition.
SPREAD = ["enable.idempotence=true", "sticky.partitioning.linger.ms=0"]
LOADS = {
    "latency": Load(latency, 1),
    "java-1": Load(java, 1),
    "java-24": Load(java, 24),
    "librdkafka-6": Load(partial(librdkafka, 5, []), 6),
    # The first load of a topic also pays for the files of its partitions.
    "librdkafka-2000": Load(partial(librdkafka, 10, SPREAD), 2000, prepare=partial(librdkafka, 4, SPREAD)),
    "large": Load(partial(large_batches, 0, 4), 6),
    "sustained": Load(partial(large_batches, 10, 6), 6),
    "readers": Load(readers, 6, prepare=partial(large_batches, 0, 3)),
    "kill-leader": Load(partial(kill, False), 1),
    "kill-controller": Load(partial(kill, True), 1),
}


@dataclass(frozen=True)
class Target:
    """A system, with the setting of a topic that decides whether records are on disk before their acknowledgement."""

    system: str
    setting: str


TARGETS = {
    "Chronik": Target("chronik", "write.caching=false"),
    "Kafka, `flush.messages=1`": Target("kafka", "flush.messages=1"),
    "Chronik, `write.caching=all`": Target("chronik", "write.caching=all"),
    "Kafka": Target("kafka", f"flush.messages={(1 << 63) - 1}"),
}


@dataclass(frozen=True)
class Setup:
    """In each round, each system runs these loads on new nodes and disks. Several nodes share one disk."""

    disk: Disk
    loads: tuple[str, ...]
    targets: tuple[str, ...] = ("Chronik", "Kafka")
    nodes: int = 1
    disks: int = 1
    has_warm_up: bool = True


FEW_PARTITIONS = ("latency", "java-1", "java-24", "librdkafka-6")
CLOUD = Disk(sync_delay_ms=2, mb_per_s=125)
# Two cores can saturate two of these.
SMALL = Disk(sync_delay_ms=1, mb_per_s=40)
# Many partitions come last, because Kafka takes long to delete them.
SETUPS = {
    "fast": Setup(Disk(), (*FEW_PARTITIONS, "large", "readers", "librdkafka-2000")),
    "cloud": Setup(CLOUD, (*FEW_PARTITIONS, "librdkafka-2000"), tuple(TARGETS)),
    "replicated": Setup(Disk(), ("java-24",), ("Chronik",), nodes=3),
    "one-disk": Setup(SMALL, ("sustained",), ("Chronik",), has_warm_up=False),
    "two-disks": Setup(SMALL, ("sustained",), ("Chronik",), disks=2, has_warm_up=False),
    "failover": Setup(Disk(), ("kill-leader", "kill-controller"), nodes=3, has_warm_up=False),
}
