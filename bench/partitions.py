#!/usr/bin/env python3
"""Three nodes with a million partitions: memory, failover and restart, while the console and /metrics are read.

    bench/partitions.py [--partitions 1000000] [--per-topic 1000] [--rounds 3]

Every partition has three replicas, and a tenth of the topics have a record in each. A round kills a node that is not the controller and then the
controller; at the end all nodes are killed. Fails if a partition lacks an acknowledged record or does not return.
"""

import argparse
import contextlib
import http.client
import pathlib
import sys
import tempfile
import threading
import time

from benchmarks import programs
from benchmarks.measured_cluster import MeasuredCluster, MeasuredNode
from benchmarks.report import Table

PARTITIONS_PER_REQUEST = 5_000
# The failover is complete when these topics have accepted records; half of them had none.
SAMPLED_TOPICS = 10
IN_SYNC_TIMEOUT_S = 300


def create(cluster: MeasuredCluster, partitions: int, per_topic: int) -> list[str]:
    count, per_request = partitions // per_topic, max(1, PARTITIONS_PER_REQUEST // per_topic)
    options = [
        "--topics",
        count,
        "--partitions",
        per_topic,
        "--per-request",
        per_request,
        "--replication-factor",
        3,
        "--prefix",
        "many",
    ]
    programs.bench("topics", "--bootstrap", cluster.nodes[0].address, *options)
    return [f"many-0-{number}" for number in range(count)]


def write(node: MeasuredNode, topics: list[str], every: int = 1) -> int:
    """Writes a record to each partition, or to some. Returns the lowest of their offsets."""
    return int(
        programs.number(
            programs.bench("each-partition", "--bootstrap", node.address, "--every", every, *topics),
            r"lowest offset (\d+)",
        )
    )


def observe(node: MeasuredNode, paths: list[str], times: dict[str, list[float]]) -> None:
    while True:
        for path in paths:
            begin = time.monotonic()
            # The node can be down.
            with contextlib.suppress(OSError, http.client.HTTPException):
                node.http(path, timeout_s=60)
                times.setdefault(path, []).append(time.monotonic() - begin)
        time.sleep(2)


def note_memory(cluster: MeasuredCluster, peaks: dict[int, float]) -> None:
    for number, node in enumerate(cluster.nodes, 1):
        peaks[number] = max(peaks.get(number, 0), node.rss("VmHWM"))


def fail_over(table: Table, cluster: MeasuredCluster, sample: list[str], is_controller: bool) -> None:
    controller = cluster.await_controller().number
    number = controller if is_controller else controller % 3 + 1
    node, other = cluster.nodes[number - 1], cluster.nodes[number % 3]
    what = "the controller" if is_controller else "not the controller"
    print(
        f"killing node {number}, {what}, with {node.required_metric('chronik_partitions_led'):,.0f} leaderships",
        file=sys.stderr,
    )
    begin = time.monotonic()
    node.kill()
    write(other, sample, every=50)
    table.add(f"failover, {what}", "s", time.monotonic() - begin)
    begin = time.monotonic()
    node.start()
    cluster.await_none_under_replicated(IN_SYNC_TIMEOUT_S)
    table.add("restart until all replicas are in sync", "s", time.monotonic() - begin)


def measure(table: Table, cluster: MeasuredCluster, options: argparse.Namespace) -> None:
    cluster.start()
    begin = time.monotonic()
    topics = create(cluster, options.partitions, options.per_topic)
    written, idle = topics[: len(topics) // 10], topics[len(topics) // 10 :]
    write(cluster.nodes[0], written)
    table.add("creation and first records", "s", time.monotonic() - begin)
    table.add("resident memory of a node after that", "MB", max(node.rss() for node in cluster.nodes))
    times: dict[str, list[float]] = {}
    peaks: dict[int, float] = {}
    console = ["/api/v1/overview", "/api/v1/topics?limit=150"]
    for node, paths in [(cluster.nodes[0], console), *((node, ["/metrics"]) for node in cluster.nodes)]:
        threading.Thread(target=observe, args=(node, paths, times), daemon=True).start()
    for at, is_controller in enumerate([False, True] * options.rounds):
        time.sleep(5)
        note_memory(cluster, peaks)
        half = SAMPLED_TOPICS // 2
        fail_over(table, cluster, written[:half] + idle[at * half :][:half], is_controller)
        # Each failure must move a third of the leaderships.
        begin = time.monotonic()
        cluster.nodes[0].run("--timeout", "60s", "partition", "elect", "--yes")
        table.add("election of the preferred leaders", "s", time.monotonic() - begin)
    note_memory(cluster, peaks)
    cluster.kill()
    begin = time.monotonic()
    cluster.start()
    cluster.await_none_under_replicated(IN_SYNC_TIMEOUT_S)
    table.add("all nodes killed: restart until in sync", "s", time.monotonic() - begin)
    if write(cluster.nodes[0], written) < 1:
        sys.exit("a partition has lost its acknowledged record")
    note_memory(cluster, peaks)
    table.add("peak memory of the node with the console", "MB", peaks.pop(1))
    table.add("peak memory of the other nodes", "MB", max(peaks.values()))
    for path in [*console, "/metrics"]:
        for seconds in times.get(path) or sys.exit(f"{path} has never responded"):
            table.add(f"response of `{path}`", "ms", 1000 * seconds)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--partitions", type=int, default=1_000_000)
    parser.add_argument("--per-topic", type=int, default=1_000)
    parser.add_argument("--rounds", type=int, default=3)
    options, table = parser.parse_args(), Table()
    if not 0 < 10 * options.per_topic <= options.partitions:
        parser.error("at least ten topics are needed")
    programs.build()
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        try:
            with MeasuredCluster(pathlib.Path(folder)) as cluster:
                measure(table, cluster, options)
        finally:
            table.print()


if __name__ == "__main__":
    main()
