#!/usr/bin/env python3
"""Consumer groups and queues of Chronik and Apache Kafka, on one node.

    bench/groups.py [--rounds 3] [--seconds 3] [--only PART]… [--system NAME]… [--scale 1] [--dir DIR] [--docs]

    latency      from produce to delivery in a share group, at 1,000 records/s
    throughput   records that 16 members of a share group accept per second
    join         1,000 members join a group with 10,000 partitions: CPU of the broker until the group is stable
    crowd        10,000 members do so: heartbeats of another group on the same coordinator shard
    idle         100,000 groups with the consumer protocol whose member has left: memory and load time
    offsets      the same for groups that have only committed an offset

A run takes about twelve minutes after the build. Run it on an idle machine. CHRONIK_BIN selects another binary, which is not built;
chronik-bench must be in its folder. docs/performance.md explains the measurements; --docs writes their table there.
"""

import argparse
import contextlib
import os
import resource
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field

import load
import report
import rig
from comparison import NAMES

PARTS = ["latency", "throughput", "join", "crowd", "idle", "offsets"]
QUEUE_PARTITIONS, BACKLOG = 8, 400_000
# Several fetches for each member.
BACKLOG_MIN = 24_000
TOPICS, PARTITIONS, MEMBERS, CROWD, GROUPS = 10, 10_000, 1_000, 10_000, 100_000
WARM_UP_RATE = 5_000
# All groups are in one coordinator shard.
ONE_SHARD = {"offsets.topic.num.partitions": "1"}
# A broker has no background work left when it uses less than this part of a core.
AT_REST, REST_FOR_S, REST_TIMEOUT_S = 0.1, 0.5, 120


@dataclass
class Run:
    """The options of a run and its results, by row and system."""

    parts: list[str]
    systems: list[str]
    rounds: int
    seconds: int
    scale: float
    rows: dict[tuple[str, str], dict[str, list[float]]] = field(default_factory=dict)

    def scaled(self, count: int) -> int:
        return max(1, round(count * self.scale))

    def add(self, cluster: load.LoadedCluster, text: str, value: float, target: str = "") -> None:
        self.rows.setdefault((text, target), defaultdict(list))[cluster.system].append(value)
        print(f"{cluster.system}: {text}: {report.number(value)}", file=sys.stderr)

    def turns(self, clusters: list[load.LoadedCluster]) -> Iterator[load.LoadedCluster]:
        """Each system in each round. The order changes with each round."""
        for at in range(self.rounds):
            yield from clusters[:: -1 if at % 2 else 1]

    @contextlib.contextmanager
    def start(self, settings: dict[str, dict[str, str]]) -> Iterator[list[load.LoadedCluster]]:
        """One node of each system, with the settings of that system."""
        with contextlib.ExitStack() as stack:
            yield [stack.enter_context(load.LoadedCluster(system, 1, settings.get(system))) for system in self.systems]

    def table(self) -> str:
        rows = [[text, *(report.cell(values[name]) for name in self.systems), target] for (text, target), values in self.rows.items()]
        return report.table(["", *(NAMES[name] for name in self.systems), "target"], rows)


def generate(cluster: load.LoadedCluster, command: str, *arguments: object) -> str:
    return rig.bench(command, "--bootstrap", cluster.bootstrap, *arguments)


def cpu_seconds(cluster: load.LoadedCluster) -> float:
    return cluster.resources()["cpu"]


def await_rest(cluster: load.LoadedCluster) -> float:
    """Returns the part of a core that the idle broker uses."""
    deadline = time.monotonic() + REST_TIMEOUT_S
    while True:
        before = cpu_seconds(cluster)
        time.sleep(REST_FOR_S)
        used = (cpu_seconds(cluster) - before) / REST_FOR_S
        if used < AT_REST or time.monotonic() > deadline:
            return used


def queues(run: Run) -> None:
    # Chronik syncs records and acknowledgements by default. This setting also applies to Kafka's __share_group_state.
    with run.start({"kafka": {"log.flush.interval.messages": "1"}}) as clusters:
        # Latencies come first: some disks stall after large writes.
        if "latency" in run.parts:
            latency(run, clusters)
        if "throughput" in run.parts:
            throughput(run, clusters)


def latency(run: Run, clusters: list[load.LoadedCluster]) -> None:
    for cluster in clusters:
        # Many small requests, so that the JVM compiles their code.
        generate(cluster, "queue", "latency", "--rate", run.scaled(WARM_UP_RATE), "--seconds", 2 * run.seconds)
    rate = run.scaled(1000)
    for cluster in run.turns(clusters):
        output = generate(cluster, "queue", "latency", "--rate", rate, "--seconds", run.seconds)
        run.add(cluster, f"queue: produce to delivery at {rate:,} records/s, p50, ms", rig.number(output, r"p50 (\d+)") / 1000)
        run.add(cluster, "the same, p99, ms", rig.number(output, r"p99 (\d+)") / 1000, "at most Kafka's")


def throughput(run: Run, clusters: list[load.LoadedCluster]) -> None:
    records = max(run.scaled(BACKLOG), BACKLOG_MIN)

    def accept(cluster: load.LoadedCluster, per_fetch: int) -> str:
        return generate(cluster, "queue", "throughput", "backlog", records, "--max-records", per_fetch, "--seconds", run.seconds)

    for cluster in clusters:
        cluster.create_topic("backlog", QUEUE_PARTITIONS, [("flush.messages", records)] if cluster.system == "kafka" else [])
        generate(cluster, "queue", "fill", "backlog", records)
    os.sync()
    for per_fetch in (500, 10):
        for cluster in clusters:
            accept(cluster, per_fetch)
        for cluster in run.turns(clusters):
            before = cpu_seconds(cluster)
            output = accept(cluster, per_fetch)
            cpu_us = (cpu_seconds(cluster) - before) * 1e6 / rig.number(output, r"(\d+) records")
            run.add(cluster, f"queue: accepted records per second, {per_fetch} in each fetch", rig.number(output, r"(\d+)/s"), "at least 2 × Kafka")
            run.add(cluster, f"CPU of the broker per record, {per_fetch} in each fetch, µs", cpu_us)
            run.add(cluster, f"CPU of the load generator, {per_fetch} in each fetch, % of a core", rig.number(output, r"(\d+) %"))


def large_groups(run: Run) -> None:
    topics, each = [f"topic-{number}" for number in range(TOPICS)], run.scaled(PARTITIONS // TOPICS)
    members, crowd = run.scaled(MEMBERS), run.scaled(CROWD)

    def join(cluster: load.LoadedCluster, count: int, *options: object) -> tuple[float, float, str]:
        """The CPU seconds of the broker and the seconds until the group is stable, and the further output."""
        idle = await_rest(cluster)
        arguments = [rig.BENCH, "large-group", "--bootstrap", cluster.bootstrap, "--members", count, "--partitions", each * TOPICS]
        with subprocess.Popen(list(map(str, [*arguments, *options, *topics])), stdout=subprocess.PIPE, text=True) as generator:
            rig.STARTED.append(generator)
            assert generator.stdout
            generator.stdout.readline()
            before = cpu_seconds(cluster)
            seconds = rig.number(generator.stdout.readline(), r"stable after ([\d.]+) s")
            used, output = cpu_seconds(cluster) - before, generator.stdout.read()
        if generator.returncode:
            sys.exit(f"the members did not leave their group of {cluster.system}")
        return max(0, used - idle * seconds), seconds, output

    with run.start(dict.fromkeys(NAMES, ONE_SHARD)) as clusters:
        for cluster in clusters:
            for topic in topics:
                cluster.create_topic(topic, each)
            for _ in range(2):
                join(cluster, members, "--interval-ms", 100)
        for cluster in run.turns(clusters) if "join" in run.parts else []:
            cpu, seconds, _ = join(cluster, members)
            text = f"{members:,} members join a group with {each * TOPICS:,} partitions: CPU until it is stable, ms"
            run.add(cluster, text, cpu * 1000, "at most half of Kafka's")
            run.add(cluster, "time until it is stable, s", seconds)
        for cluster in run.turns(clusters) if "crowd" in run.parts else []:
            cpu, _, output = join(cluster, crowd, "--interval-ms", 1000, "--bystander")
            run.add(cluster, f"{crowd:,} members join: CPU until the group is stable, ms", cpu * 1000)
            run.add(cluster, "heartbeats of another group meanwhile, p99, ms", rig.number(output, r"p99 (\d+)") / 1000)


def memory_kib(cluster: load.LoadedCluster) -> float:
    """Chronik's resident memory, or the live objects in Kafka's heap, whose size is fixed."""
    if cluster.system == "chronik":
        return cluster.memory_mb() * 1024
    command = ["jcmd", str(cluster.nodes[0].process.pid), "GC.class_histogram"]
    return rig.number(subprocess.run(command, capture_output=True, text=True, check=True).stdout, r"Total +\d+ +(\d+)") / 1024


def restart(cluster: load.LoadedCluster) -> tuple[float, float]:
    """Seconds from the start of the process until it serves its groups, and its memory afterwards."""
    (node,) = cluster.nodes
    node.stop()
    began = time.monotonic()
    node.launch()
    generate(cluster, "idle-groups", "await")
    seconds = time.monotonic() - began
    await_rest(cluster)
    return seconds, memory_kib(cluster)


def idle_groups(run: Run, kind: str, *options: str) -> None:
    count, empty = run.scaled(GROUPS), {}
    with run.start(dict.fromkeys(NAMES, ONE_SHARD)) as clusters:
        for cluster in clusters:
            cluster.create_topic("idle", 1)
            generate(cluster, "idle-groups", "create", "idle", 1, *options)
            empty[cluster.system] = restart(cluster)
            generate(cluster, "idle-groups", "create", "idle", count, *options)
        for cluster in run.turns(clusters):
            (seconds, kib), (empty_seconds, empty_kib) = restart(cluster), empty[cluster.system]
            run.add(cluster, f"{count:,} idle groups {kind}: memory of each, KiB", (kib - empty_kib) / count, "at most 2")
            run.add(cluster, f"load time of the groups {kind}, s", seconds - empty_seconds, "at most 1")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=3, help="of each load on a queue")
    parser.add_argument("--only", action="append", choices=PARTS, help="may be repeated")
    parser.add_argument("--system", action="append", choices=NAMES, help="may be repeated (default: both)")
    parser.add_argument("--scale", type=float, default=1, help="factor for all counts and rates; 0.02 tests this program")
    parser.add_argument("--dir", default=tempfile.gettempdir(), help="directory on the disk to measure")
    parser.add_argument("--docs", action="store_true", help="write the table of docs/performance.md")
    options = parser.parse_args()
    if min(options.rounds, options.seconds, options.scale) <= 0:
        parser.error("--rounds, --seconds and --scale must be above 0")
    run = Run(options.only or PARTS, options.system or list(NAMES), options.rounds, options.seconds, options.scale)
    load.prepare(options.dir)
    # Kafka has an open file for each partition.
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    try:
        if {"latency", "throughput"} & set(run.parts):
            queues(run)
        if {"join", "crowd"} & set(run.parts):
            large_groups(run)
        if "idle" in run.parts:
            idle_groups(run, "with the consumer protocol", "--with-member")
        if "offsets" in run.parts:
            idle_groups(run, "with only an offset")
    finally:
        rig.end_all()
        print(run.table())
    if options.docs:
        report.write_blocks("docs/performance.md", {"groups": run.table()})


if __name__ == "__main__":
    main()
