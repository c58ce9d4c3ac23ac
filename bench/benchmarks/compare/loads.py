"""The loads of `bench/compare`. Records have 1,000 bytes and `acks=all`."""

import sys
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass
from functools import partial
from itertools import pairwise
from statistics import mean

from benchmarks.clients import real_clients
from benchmarks.compare import failover
from benchmarks.figures import Figures, megabytes, percentiles
from benchmarks.limited.cluster import LimitedCluster

LOW_RATE = 1000
KEYED_RATE = 3000
READERS = 6
READ_RECORDS = 1_000_000
TOPICS = 400
BURST_S = 2
DIAGNOSIS_S = 5
SATURATION_WARM_UP_S = 15
SATURATION_S = SATURATION_WARM_UP_S + 25
DISK_POLL_S = 0.05


@dataclass(frozen=True)
class Run:
    nodes: LimitedCluster
    topic: str
    seconds: int

    def java(self, task: str, amount: int = 0, settings: Sequence[str] = ()) -> list[float]:
        return real_clients.in_warm_jvm(
            task, self.topic, self.seconds, amount, f"bootstrap.servers={self.nodes.bootstrap}", *settings
        )

    def bench(self, command: str, *options: object, unmeasured_s: int = 0) -> Figures:
        times = ["--warm-up", f"{unmeasured_s}s", "--for", f"{self.seconds - unmeasured_s}s"]
        result = self.nodes.json("bench", command, self.topic, *times, *options)
        if result["failed"]:
            sys.exit(f"{result['failed']} records of {self.topic} failed")
        return result


@dataclass(frozen=True)
class Load:
    run: Callable[[Run], Figures]
    partitions: int
    # Zero for a fixed amount of work.
    seconds: int = 0
    # An unmeasured run creates the files of the topic, and lets a JVM compile the code that only this load uses.
    rehearsal_s: int = 0
    # Takes the place of the load in the rehearsal.
    rehearse: Callable[[Run], object] | None = None
    # Lasts twice as long on a disk with a limited rate.
    fills_buffers: bool = False
    needs_new_nodes: bool = False
    keeps_topic: bool = False
    # The first minute of its topic is a part of the measurement.
    needs_new_topic: bool = False


def print_course(times_ms: list[float], rate: int, every_s: int) -> None:
    count = rate * every_s
    course = [percentiles(times_ms[first : first + count])["p99_ms"] for first in range(0, len(times_ms), count)]
    print(f"    p99 of each {every_s} s, ms:", *(f"{ms:.1f}" for ms in course), file=sys.stderr)


def rates(output: list[float]) -> Figures:
    """From the number of all records, and the acknowledged records of each second. The first third fills the buffers."""
    course = [megabytes(records) for records in output[1:]]
    print("    MB in each second:", *(f"{mb:.0f}" for mb in course), file=sys.stderr)
    return {
        "mb_per_s": mean(course[len(course) // 3 :]),
        "burst_mb_per_s": mean(course[:BURST_S]),
        "records": output[0],
    }


def latency(run: Run) -> Figures:
    producer = real_clients.Producer(
        "librdkafka", run.nodes.bootstrap, run.topic, LOW_RATE, run.seconds, ["linger.ms=0"]
    )
    # In the first second, the client connects and the broker adapts to the disk.
    return percentiles([ms for _, ms in producer.samples()[LOW_RATE:]])


def end_to_end(rate: int, run: Run) -> Figures:
    return percentiles(run.java("end-to-end", rate, ["linger.ms=0"])[rate:])


def keyed(run: Run) -> Figures:
    times_ms = run.java("keyed", KEYED_RATE)
    print_course(times_ms, KEYED_RATE, DIAGNOSIS_S)

    # The file system writes the metadata of the new files within the first 30 s.
    later = percentiles(times_ms[len(times_ms) * 2 // 5 :])
    measured = times_ms[KEYED_RATE:]
    return percentiles(measured) | {"later_p99_ms": later["p99_ms"], "max_ms": max(measured), "records": len(times_ms)}


def java(values: str, run: Run) -> Figures:
    return rates(run.java(values))


def saturation(producers: int, run: Run) -> Figures:
    """Producers with keys at full rate. The rate and `steady_bytes_per_byte` are those after the warm-up."""
    run.java("await-partitions")
    written_at = {}
    with ThreadPoolExecutor(1) as pool:
        load = pool.submit(run.java, "random-keys", producers)
        while wait([load], DISK_POLL_S).not_done:
            written_at[time.time()] = sum(run.nodes.bytes_by_disk())
    begin, records, *counts = load.result()

    # The bytes that the disks had written at the start of each second.
    nearest = [min(written_at, key=lambda at: abs(at - begin - second)) for second in range(run.seconds + 1)]
    written_mb = [written_at[at] / 1e6 for at in nearest]
    course = [megabytes(count) for count in counts]
    print("    MB in each second:", *(f"{mb:.0f}" for mb in course), file=sys.stderr)
    print("    MB written to disks:", *(f"{end - start:.0f}" for start, end in pairwise(written_mb)), file=sys.stderr)

    measured = course[SATURATION_WARM_UP_S:]
    return {
        "mb_per_s": mean(measured),
        "steady_bytes_per_byte": (written_mb[-1] - written_mb[SATURATION_WARM_UP_S]) / sum(measured),
        "records": records,
    }


def java_with_tls(run: Run) -> Figures:
    return rates(run.java("random", settings=run.nodes.tls_settings))


def librdkafka(settings: list[str], run: Run) -> Figures:
    producer = real_clients.Producer("librdkafka", run.nodes.bootstrap, run.topic, 0, run.seconds, settings)
    return rates([float(word) for word in producer.output().split()])


def large_batches(unmeasured_s: int, run: Run) -> Figures:
    result = run.bench("produce", "--clients", 4, unmeasured_s=unmeasured_s)
    # The costs would include the records of the unmeasured time, whose number is unknown.
    return {"mb_per_s": megabytes(result["records_per_second"]), "records": 0 if unmeasured_s else result["records"]}


def write_for_readers(run: Run) -> None:
    run.java("fill", READ_RECORDS, ["batch.size=262144"])
    run.java("read", 1)


def write_for_tls_readers(run: Run) -> None:
    write_for_readers(run)
    # A JVM encrypts slowly until it has optimized that code.
    run.java("read", READERS // 2, run.nodes.tls_settings)


def readers_with_tls(run: Run) -> Figures:
    return readers(run, run.nodes.tls_settings)


def readers(run: Run, settings: Sequence[str] = ()) -> Figures:
    records, seconds = run.java("read", READERS, settings)
    return {"mb_per_s": megabytes(records) / seconds, "records": records}


def operations(task: str, amount: int, run: Run) -> Figures:
    count, seconds = run.java(task, amount)
    return {"per_s": count / seconds}


def kill(is_controller: bool, run: Run) -> Figures:
    return failover.measure(run.nodes, is_controller)


# As with keys, each record goes to another partition.
SPREAD = ["enable.idempotence=true", "sticky.partitioning.linger.ms=0"]
# In the order of a session. Latencies follow the rates, which warm Kafka's JVM further.
# Many partitions come last and stay, because Kafka takes long to delete them.
LOADS = {
    "large": Load(partial(large_batches, 0), 6, 4),
    "sustained": Load(partial(large_batches, 2), 6, 8),
    "librdkafka-6": Load(partial(librdkafka, []), 6, 4, fills_buffers=True),
    "java-1": Load(partial(java, "random"), 1, 4),
    "java-24": Load(partial(java, "random"), 24, 6, fills_buffers=True),
    "java-json": Load(partial(java, "json"), 24, 6, fills_buffers=True),
    "commits": Load(partial(operations, "commits", 4), 1, 3, rehearsal_s=6),
    "transactions": Load(partial(operations, "transactions", 4), 2, 3, rehearsal_s=8),
    "end-to-end": Load(partial(end_to_end, LOW_RATE), 1, 4, rehearsal_s=6, rehearse=partial(end_to_end, 5 * LOW_RATE)),
    "latency": Load(latency, 1, 4),
    "readers": Load(readers, 6, rehearsal_s=1, rehearse=write_for_readers),
    # A JVM encrypts slowly until it has optimized that code.
    "tls": Load(java_with_tls, 24, 4, rehearsal_s=12),
    "readers-tls": Load(readers_with_tls, 6, rehearsal_s=1, rehearse=write_for_tls_readers),
    # Contains Chronik's flushes, and the writes of the kernel for Kafka.
    "java-keyed": Load(keyed, 600, 90, rehearsal_s=4, needs_new_topic=True),
    "librdkafka-2000": Load(partial(librdkafka, SPREAD), 2000, 5, rehearsal_s=10, fills_buffers=True, keeps_topic=True),
    "topics": Load(partial(operations, "topics", TOPICS), 1, rehearsal_s=1, keeps_topic=True),
    "keys-1-12": Load(partial(saturation, 1), 12, SATURATION_S, needs_new_nodes=True),
    "keys-8-12": Load(partial(saturation, 8), 12, SATURATION_S, needs_new_nodes=True),
    "keys-8-100": Load(partial(saturation, 8), 100, SATURATION_S, needs_new_nodes=True),
    "kill-leader": Load(partial(kill, False), 1, keeps_topic=True),
    "kill-controller": Load(partial(kill, True), 1, keeps_topic=True),
}
