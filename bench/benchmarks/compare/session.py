"""The warm-up of new nodes, and the measurement of loads on them."""

import os
import time
from collections.abc import Iterator
from itertools import groupby

from benchmarks.compare.loads import LOADS, Run
from benchmarks.compare.plan import FAST, SETUPS, TARGETS, Step
from benchmarks.disturbances import steal_seconds
from benchmarks.figures import Figures, megabytes
from benchmarks.limited.cluster import Layout, LimitedCluster, started

# A measurement is repeated if the host withholds more of the CPU time. The last attempt counts in any case.
STEAL_PERCENT_MAX = 5
ATTEMPTS = 3
WARM_UP_S = {"chronik": 8, "kafka": 15}
CLIENT_WARM_UP_S = 10
# Chronik has no code to compile.
CHRONIK_REHEARSAL_S = 2


def warm_up_client(steps: list[Step]) -> None:
    """Otherwise the first system would share the cores with the compiler of the client's JVM."""
    names = {step.load for step in steps if SETUPS[step.setup].layout.has_warm_up}
    if not names:
        return

    with started("chronik", Layout(), FAST) as nodes:
        for partitions in (24, 1):
            nodes.create_topic("warm-up", partitions)
            Run(nodes, "warm-up", CLIENT_WARM_UP_S).java("random")
            nodes.delete_topic("warm-up")

        for name, load in LOADS.items():
            if name in names and load.rehearsal_s:
                nodes.create_topic(name, load.partitions)
                rehearsal = Run(nodes, name, load.rehearsal_s)
                if load.rehearse:
                    load.rehearse(rehearsal)
                load.run(rehearsal)


def run(steps: list[Step]) -> Iterator[Figures]:
    """Yields the figures of each step, with those of the nodes."""
    setup = SETUPS[steps[0].setup]
    system = TARGETS[steps[0].target].system
    # Only measurements need the limits of the disk, unless the start of the nodes is a part of the measurement.
    with started(system, steps[0].layout(), FAST if setup.layout.has_warm_up else setup.disk) as nodes:
        at_start = {"ready_s": nodes.ready_s, "idle_mb": nodes.memory_mb()}
        if setup.layout.has_warm_up:
            warm_up(nodes)

        for name, same_load in groupby(steps, lambda step: step.load):
            prepare(nodes, name)
            for step in same_load:
                yield measure_undisturbed(nodes, step) | at_start | {"loaded_mb": nodes.memory_mb()}
            if name != steps[-1].load and not LOADS[name].keeps_topic:
                nodes.delete_topic(name)


def warm_up(nodes: LimitedCluster) -> None:
    """Chronik creates its journal files. Kafka's JVM compiles the code for full batches and for single records."""
    nodes.create_topic("warm-up", 24)
    warming = Run(nodes, "warm-up", WARM_UP_S[nodes.system])
    warming.java("random")
    if nodes.system == "kafka":
        warming.bench("produce", "--clients", 4, "--in-flight", 1)
    nodes.delete_topic("warm-up")


def prepare(nodes: LimitedCluster, name: str) -> None:
    load = LOADS[name]
    nodes.create_topic(name, load.partitions)
    if load.rehearsal_s:
        # Kafka takes seconds to create many partitions. An idempotent producer that begins meanwhile can get stuck.
        Run(nodes, name, 0).java("await-partitions")

        seconds = load.rehearsal_s if nodes.system == "kafka" else CHRONIK_REHEARSAL_S
        rehearse = load.rehearse or load.run
        rehearse(Run(nodes, name, seconds))


def measure_undisturbed(nodes: LimitedCluster, step: Step) -> Figures:
    is_new = LOADS[step.load].needs_new_nodes
    if not is_new:
        nodes.run("topic", "alter", step.load, "-y", "-c", TARGETS[step.target].setting)
        nodes.flush()

    # In a second attempt, the nodes or the topic would not be new.
    attempts = 1 if is_new or LOADS[step.load].needs_new_topic else ATTEMPTS
    for discarded in range(attempts):
        begin = time.monotonic()
        stolen = steal_seconds()
        figures = measure(nodes, step)

        steal = 100 * (steal_seconds() - stolen) / (time.monotonic() - begin) / (os.cpu_count() or 1)
        figures |= {"steal_percent": steal, "discarded": discarded}
        if steal <= STEAL_PERCENT_MAX:
            break
    return figures


def measure(nodes: LimitedCluster, step: Step) -> Figures:
    load = LOADS[step.load]
    disk = SETUPS[step.setup].disk
    must_fill = load.fills_buffers and disk.mb_per_s and TARGETS[step.target].has_buffers
    seconds = 2 * load.seconds if must_fill else load.seconds

    written_before = nodes.written()
    bytes_before = nodes.bytes_by_disk()
    cpu_before = nodes.cpu_seconds()
    nodes.use(disk)
    figures = load.run(Run(nodes, step.load, seconds))

    # Buffered records belong to the costs of their own load. The time of their writes is not measured.
    nodes.use(FAST)
    nodes.flush()
    gigabytes = megabytes(figures.pop("records", 0)) / 1000
    if not gigabytes:
        return figures

    cpu_s = nodes.cpu_seconds() - cpu_before
    operations, written = (now - earlier for now, earlier in zip(nodes.written(), written_before, strict=True))
    figures |= {
        "cpu_s": cpu_s,
        "cpu_s_per_gb": cpu_s / gigabytes,
        "operations_per_gb": operations / gigabytes,
        "bytes_per_byte": written / 1e9 / gigabytes,
    }

    if disk.mb_per_s:
        # A client that is only a little faster than the disk needs minutes to fill the buffers, and the level of full buffers varies.
        figures["acknowledged_mb_per_s"] = figures["mb_per_s"]
        busiest = max(now - earlier for now, earlier in zip(nodes.bytes_by_disk(), bytes_before, strict=True))
        figures["mb_per_s"] = min(figures["mb_per_s"], disk.mb_per_s * gigabytes * 1e9 / busiest)
    return figures
