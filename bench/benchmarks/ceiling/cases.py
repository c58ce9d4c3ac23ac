"""The loads of `bench/ceiling`, and their measurement."""

import sys
import time
from collections import Counter
from dataclasses import dataclass, field
from typing import NamedTuple

from benchmarks import profiler
from benchmarks.ceiling import parts
from benchmarks.ceiling.parts import Part
from benchmarks.compare.loads import Run
from benchmarks.compare.plan import CLOUD, FAST
from benchmarks.limited.cloud_disk import Disk
from benchmarks.limited.cluster import Layout, LimitedCluster, started

TOPIC = "ceiling"
PARTITIONS = 100
WARM_UP_STEP_S = 1
WARM_UP_TIMEOUT_S = 300
# In this time, the node adapts to the values and to the limits of the disk.
LEAD_S = 3
# At 1 GB/s, the records of the warm-up and of this time still fit on the disk.
MEASURED_S = 6
# The disks are in memory, and three nodes must each write more than their limit.
SMALL_MEMORY_BYTES = 1 << 30
HOT_FUNCTIONS = 5
JOURNALED_SHARE_MIN = 0.9
UNWOUND_SHARE_MIN = 0.9
# The outermost functions of a thread of Rust.
THREAD_STARTS = ("thread_start", "start_thread", "lang_start")

SMALL_NODE = Layout(memory_bytes=SMALL_MEMORY_BYTES)
CLUSTER = Layout(nodes=3, disks=3, memory_bytes=SMALL_MEMORY_BYTES)


@dataclass(frozen=True)
class Case:
    text: str
    parts: tuple[Part, ...]
    # The name of the row with the lowest ceiling of the parts.
    summary: str = ""
    layout: Layout = field(default_factory=Layout)
    # A task of the Java client.
    values: str = "random"
    disk: Disk = FAST
    settings: dict[str, str] = field(default_factory=dict)


class Counters(NamedTuple):
    """The sums of all nodes."""

    produced_bytes: float
    flushed_bytes: float
    journal_written_bytes: float
    journal_compression_saved_bytes: float
    journal_records: float

    @classmethod
    def of(cls, nodes: LimitedCluster) -> Counters:
        return cls(*(sum(node.metric(f"chronik_{name}_total") for node in nodes.nodes) for name in cls._fields))

    def since(self, before: Counters) -> Counters:
        return Counters(*(now - earlier for now, earlier in zip(self, before, strict=True)))


class Result(NamedTuple):
    cpu_s_per_gb: dict[Part, float]
    batch_bytes: float
    # Since the start of the nodes.
    saved_bytes: float


JOURNAL_THREADS = (parts.JOURNAL, parts.JOURNAL_WRITES, parts.JOURNAL_FILES)
STREAM_TASKS = (parts.STREAM_SENDS, parts.STREAM_READS, parts.STREAM_APPENDS)
CASES = {
    "volume": Case("random", (*JOURNAL_THREADS, parts.FLUSH, parts.ALL_THREADS), summary="one volume"),
    "json": Case("JSON", JOURNAL_THREADS, layout=SMALL_NODE, values="json"),
    "lz4": Case(
        "JSON, saturated disk",
        (*JOURNAL_THREADS, parts.COMPRESSION, parts.FLUSH),
        summary="one volume that compresses",
        layout=SMALL_NODE,
        values="json",
        disk=CLOUD,
    ),
    "stream": Case("three nodes", STREAM_TASKS, summary="one stream", layout=CLUSTER),
    "stream-secret": Case(
        "three nodes, `cluster.secret`",
        STREAM_TASKS,
        summary="one stream",
        layout=CLUSTER,
        settings={"cluster.secret": "benchmark" * 4},
    ),
}


def measure(case: Case, settings: dict[str, str]) -> Result:
    with started("chronik", case.layout, FAST, case.settings | settings) as nodes:
        nodes.create_topic(TOPIC, PARTITIONS)
        warm_up(nodes, case)
        if case.disk != FAST:
            nodes.use(case.disk)
            Run(nodes, TOPIC, LEAD_S).java(case.values)

        path = nodes.scratch() / "perf.data"
        with profiler.recording(nodes.nodes, path):
            before = Counters.of(nodes)
            cpu_before = nodes.cpu_seconds()
            Run(nodes, TOPIC, MEASURED_S).java(case.values)
            cpu_s = nodes.cpu_seconds() - cpu_before
            after = Counters.of(nodes)

        nodes.use(FAST)
        samples = profiler.read(path)

    counted = after.since(before)
    print_course(samples, counted, cpu_s)
    print_hot_functions(case, samples)
    check(case, samples, counted)
    batch_bytes = counted.produced_bytes * case.layout.nodes / counted.journal_records
    return Result(costs(case, samples, counted), batch_bytes, after.journal_compression_saved_bytes)


def warm_up(nodes: LimitedCluster, case: Case) -> None:
    """Fills the memory of each node, so that the kernel must reclaim a page for each page that a flush writes."""
    deadline = time.monotonic() + WARM_UP_TIMEOUT_S
    while Counters.of(nodes).flushed_bytes < case.layout.memory_bytes * case.layout.nodes:
        if time.monotonic() > deadline:
            sys.exit(f"{case.text}: the warm-up has not filled the memory in {WARM_UP_TIMEOUT_S} s")
        Run(nodes, TOPIC, WARM_UP_STEP_S).java(case.values)


def print_course(samples: list[profiler.Sample], counted: Counters, cpu_s: float) -> None:
    amounts = (f"{name} {value:,.0f}" for name, value in counted._asdict().items())
    print(f"    in {MEASURED_S} s:", ", ".join(amounts), file=sys.stderr)

    threads = Counter(sample.thread + (" in a flush" if parts.is_flush(sample) else "") for sample in samples)
    times = (f"{thread} {count * profiler.SAMPLE_PERIOD_S:.2f}" for thread, count in threads.most_common())
    sampled_s = len(samples) * profiler.SAMPLE_PERIOD_S
    print(f"    CPU s: {cpu_s:.2f} in /proc, {sampled_s:.2f} in samples:", ", ".join(times), file=sys.stderr)


def print_hot_functions(case: Case, samples: list[profiler.Sample]) -> None:
    for part in case.parts:
        innermost = Counter(sample.functions[0] for sample in samples if sample.functions and part.contains(sample))
        shares = [f"{name} {count / innermost.total():.0%}" for name, count in innermost.most_common(HOT_FUNCTIONS)]
        if shares:
            print(f"    {part.text}, {innermost.total()} samples:", ", ".join(shares), file=sys.stderr)


def check(case: Case, samples: list[profiler.Sample], counted: Counters) -> None:
    """Ends the program if the figures would not describe the case."""
    journaled = counted.journal_written_bytes + counted.journal_compression_saved_bytes
    if journaled < JOURNALED_SHARE_MIN * counted.produced_bytes * case.layout.nodes:
        sys.exit(f"{case.text}: many batches have bypassed the journal")
    if not counted.flushed_bytes:
        sys.exit(f"{case.text}: the nodes have flushed nothing in the measured time")
    if parts.COMPRESSION in case.parts and not counted.journal_compression_saved_bytes:
        sys.exit(f"{case.text}: the journal has compressed nothing; the cores may be too busy to saturate the disk")

    # A stack without its outer functions would be missing from its part.
    unwound = sum(any(map(sample.is_in, THREAD_STARTS)) for sample in samples)
    print(f"    complete stacks: {unwound} of {len(samples)}", file=sys.stderr)
    if unwound < UNWOUND_SHARE_MIN * len(samples):
        sys.exit(f"{case.text}: too many stacks are incomplete; use a program with symbols")


def costs(case: Case, samples: list[profiler.Sample], counted: Counters) -> dict[Part, float]:
    """The CPU seconds of each part for a GB that passes through it."""
    # Each node follows all partitions of the other nodes.
    received_bytes = counted.produced_bytes * (case.layout.nodes - 1)
    handled_bytes = {parts.FLUSH: counted.flushed_bytes} | dict.fromkeys(STREAM_TASKS, received_bytes)

    found = {}
    for part in case.parts:
        cpu_s = sum(map(part.contains, samples)) * profiler.SAMPLE_PERIOD_S
        if cpu_s:
            found[part] = cpu_s * 1e9 / handled_bytes.get(part, counted.produced_bytes)
        elif not part.is_optional:
            sys.exit(f"{case.text}: the part '{part.text}' has no samples; compare parts.py with the program")
    return found
