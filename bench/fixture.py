#!/usr/bin/env python3
"""Start and stop time of the broker of the pytest fixture. CHRONIK_BIN selects another program than the release build."""

import os
import statistics
import time

from benchmarks.chronik_stream import Broker
from harness import REPOSITORY

ROUNDS = 21


def summary(seconds: list[float]) -> str:
    return f"{statistics.median(seconds) * 1e3:.0f} ({min(seconds) * 1e3:.0f} to {max(seconds) * 1e3:.0f})"


def measure(name: str, topics: dict[str, int], nodes: int) -> None:
    starts, stops = [], []
    for _ in range(ROUNDS):
        begin = time.perf_counter()
        with Broker(topics=topics, nodes=nodes):
            ready = time.perf_counter()
        stops.append(time.perf_counter() - ready)
        starts.append(ready - begin)
    print(f"| {name} | {summary(starts)} | {summary(stops)} |", flush=True)


def main() -> None:
    os.environ.setdefault("CHRONIK_BIN", str(REPOSITORY / "target/release/chronik"))
    print(f"Median, minimum and maximum of {ROUNDS} rounds.\n\n| cluster | start, ms | stop, ms |\n|---|---|---|")
    topics = {f"topic-{number}": 3 for number in range(10)}
    measure("one node", {}, 1)
    measure("one node, 10 topics with 3 partitions", topics, 1)
    measure("three nodes, the same topics", topics, 3)


if __name__ == "__main__":
    main()
