#!/usr/bin/env python3
"""The memory of a node while topics with distinct names are created, written and deleted.

    bench/topic_churn.py [--topics 450000] [--per-request 100] [--nodes 1] [--program PATH] [--override KEY=VALUE]

Every topic has one partition with a replica on each node, and gets one record. Bounded buffers fill at first, so the growth is that of the
second half: the slope of a line through the resident memory after each deletion. Fails if a node rejects a request.
"""

import argparse
import pathlib
import statistics
import struct
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager

from benchmarks import programs
from benchmarks.measured_cluster import MeasuredCluster, MeasuredNode
from benchmarks.report import Table
from harness import wire

DELETE_TOPICS = 20
NOT_LEADER_OR_FOLLOWER = 6
ACKS_ALL = -1
TIMEOUT_S = 60
RETRY_BACKOFF_S = 0.005
PRINTED_STEPS = 20


def check(action: str, topics: list[str], errors: list[int]) -> None:
    if failed := sorted(set(errors) - {wire.NO_ERROR}):
        sys.exit(f"cannot {action} the topics {topics[0]} to {topics[-1]}: error codes {failed}")


def errors_by_topic(results: bytes, layout: str) -> dict[str, int]:
    """Decodes an array in which each name is followed by `layout`, a format of `struct` that skips all but the error code."""
    errors, at = {}, 4
    for _ in range(struct.unpack_from(">i", results)[0]):
        end = at + 2 + struct.unpack_from(">h", results, at)[0]
        errors[results[at + 2 : end].decode()] = struct.unpack_from(layout, results, end)[0]
        at = end + struct.calcsize(layout)
    return errors


def create(connection: wire.Connection, topics: list[str], nodes: int) -> None:
    """The nodes lead the topics in turn."""
    entries = []
    for at, topic in enumerate(topics):
        replicas = wire.array([struct.pack(">i", (at + step) % nodes + 1) for step in range(nodes)])
        assignments = wire.array([struct.pack(">i", 0) + replicas])
        entries.append(wire.string(topic) + struct.pack(">ih", -1, -1) + assignments + wire.array([]))
    response = connection.ask(wire.CREATE_TOPICS, 2, wire.array(entries) + struct.pack(">i?", 1000 * TIMEOUT_S, False))
    check("create", topics, wire.created(response))


def write(leader: wire.Connection, topics: list[str]) -> None:
    batch = wire.plain([b"v" * 100], int(1000 * time.time()))
    partitions = wire.array([struct.pack(">ii", 0, len(batch)) + batch])
    deadline = time.monotonic() + TIMEOUT_S
    while topics:
        request = struct.pack(">hhi", -1, ACKS_ALL, 1000 * TIMEOUT_S) + wire.array(
            [wire.string(topic) + partitions for topic in topics]
        )
        errors = errors_by_topic(leader.ask(wire.PRODUCE, 7, request), ">8xh24x")
        # The leader can learn of a topic after the node that has created it.
        retried = [wire.UNKNOWN_TOPIC, NOT_LEADER_OR_FOLLOWER] if time.monotonic() < deadline else []
        check("write to", topics, [error for error in errors.values() if error not in retried])
        if topics := [topic for topic in topics if errors[topic]]:
            time.sleep(RETRY_BACKOFF_S)


def delete(connection: wire.Connection, topics: list[str]) -> None:
    request = wire.array([wire.string(topic) for topic in topics]) + struct.pack(">i", 1000 * TIMEOUT_S)
    results = connection.ask(DELETE_TOPICS, 3, request)[4:]
    check("delete", topics, list(errors_by_topic(results, ">h").values()))


@contextmanager
def started(folder: pathlib.Path, options: argparse.Namespace) -> Iterator[list[MeasuredNode]]:
    settings = dict(setting.split("=", 1) for setting in options.override)
    if options.nodes == 1:
        with MeasuredNode(folder, {"node.id": 1} | settings) as node:
            node.start()
            yield [node]
    else:
        with MeasuredCluster(folder, settings) as cluster:
            cluster.start()
            yield cluster.nodes


def measure(table: Table, nodes: list[MeasuredNode], total: int, per_request: int) -> None:
    connections = [wire.Connection(node.port, 2 * TIMEOUT_S) for node in nodes]
    resident_mb: dict[int, list[float]] = {}
    print("| deleted topics | seconds | resident memory of each node, MB |\n|---|---|---|")
    begin = time.monotonic()
    for first in range(0, total, per_request):
        done = min(first + per_request, total)
        topics = [f"churn-{number:09}" for number in range(first, done)]
        create(connections[0], topics, len(nodes))
        for at, leader in enumerate(connections):
            write(leader, topics[at :: len(nodes)])
        delete(connections[0], topics)

        resident_mb[done] = [node.rss() for node in nodes]
        if done * PRINTED_STEPS // total > first * PRINTED_STEPS // total:
            shown = ", ".join(f"{value:.1f}" for value in resident_mb[done])
            print(f"| {done:,} | {time.monotonic() - begin:.0f} | {shown} |", flush=True)

    second_half = [done for done in resident_mb if 2 * done >= total]
    for at, node in enumerate(nodes):
        line = statistics.linear_regression(second_half, [resident_mb[done][at] for done in second_half])
        table.add("growth of a node per topic in the second half", "bytes", line.slope * 2**20)
        table.add("peak memory of a node", "MB", node.rss("VmHWM"))
        table.add("CPU time of a node", "s", node.cpu_seconds())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--topics", type=int, default=450_000)
    parser.add_argument("--per-request", type=int, default=100)
    parser.add_argument("--nodes", type=int, choices=[1, 3], default=1)
    parser.add_argument(
        "--program", type=pathlib.Path, default=programs.SERVER, help="default: CHRONIK_BIN, or a release build"
    )
    parser.add_argument("--override", action="append", default=[], metavar="KEY=VALUE", help="a setting of all nodes")
    options, table = parser.parse_args(), Table()
    if not 0 < 2 * options.per_request <= options.topics:
        parser.error("--per-request must be between 1 and half of --topics")
    if any("=" not in setting for setting in options.override):
        parser.error("--override takes KEY=VALUE")
    programs.SERVER = options.program.absolute()
    programs.build(with_bench=False)
    with (
        tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder,
        started(pathlib.Path(folder), options) as nodes,
    ):
        measure(table, nodes, options.topics, options.per_request)
    table.print()


if __name__ == "__main__":
    main()
