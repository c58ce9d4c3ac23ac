#!/usr/bin/env python3
"""Compares the main loads of three nodes between builds of the broker.

    bench/cluster_builds.py [--rounds 7] [--only topics] OLD… NEW

The clusters of all builds stay up, and each load runs on them in turn. The ratios compare NEW with an old build in the same round.
"""

import argparse
import json
import pathlib
import tempfile
from collections.abc import Callable

import rig
from cluster import MeasuredCluster


def topics(cluster: MeasuredCluster, count: int, per_request: int, clients: int) -> tuple[float, float]:
    options = ["--topics", count, "--per-request", per_request, "--clients", clients, "--replication-factor", 3, "--delete"]
    return count, rig.number(rig.bench("topics", "--bootstrap", cluster.bootstrap, *options), r"([\d.,]+) topics/s")


def requests(cluster: MeasuredCluster, *words: object) -> tuple[float, float]:
    out = rig.bench(*words, "--bootstrap", cluster.bootstrap, "--seconds", 1, "--warmup", 0, "--replication-factor", 3)
    return rig.number(out, r"([\d,]+) in [\d.]+"), rig.number(out, r"([\d.,]+)/s")


def records(cluster: MeasuredCluster, direction: str) -> tuple[float, float]:
    result = json.loads(rig.client(cluster.nodes[0], "bench", direction, "load", "--for", "1s", "--warm-up", "0s"))
    return result["records"], result["records_per_second"]


PRODUCE = ("produce", "--acks", -1, "--producers")
# Each returns the number of operations and their rate. The CPU time of topics includes their deletion.
LOADS: dict[str, Callable[[MeasuredCluster], tuple[float, float]]] = {
    "topics, 100 in a request": lambda cluster: topics(cluster, 10_000, 100, 1),
    "topics, ten clients": lambda cluster: topics(cluster, 4_000, 1, 10),
    "produce, one at a time": lambda cluster: requests(cluster, *PRODUCE, 1),
    "produce, 64 producers": lambda cluster: requests(cluster, *PRODUCE, 64),
    "transactions, 20 producers": lambda cluster: requests(cluster, "transactions", "--producers", 20),
    "batches, produce": lambda cluster: records(cluster, "produce"),
    "batches, consume": lambda cluster: records(cluster, "consume"),
}


def measure(table: rig.Table, clusters: list[tuple[str, MeasuredCluster]], load: str, order: int) -> None:
    results = {}
    for name, cluster in clusters[::order]:
        before = sum(node.cpu_seconds() for node in cluster.nodes)
        count, rate = LOADS[load](cluster)
        cluster.await_rest()
        results[name] = rate, (sum(node.cpu_seconds() for node in cluster.nodes) - before) / count
        table.add(f"{load}: {name}", "", "/s", rate)
    new_rate, new_cpu = results.pop(clusters[-1][0])
    for name, (rate, cpu) in results.items():
        table.add(f"{load}: rate, relative to {name}", "at least 1", "×", new_rate / rate)
        table.add(f"{load}: CPU, relative to {name}", "at most 1", "×", new_cpu / cpu)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--only", default="", choices=sorted({load.split(",")[0] for load in LOADS}))
    parser.add_argument("programs", nargs="+")
    options, table = parser.parse_args(), rig.Table()
    rig.build()
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        clusters = [(program, MeasuredCluster(pathlib.Path(folder, str(at)), program=program)) for at, program in enumerate(options.programs)]
        try:
            for _, cluster in clusters:
                cluster.start()
                rig.client(cluster.nodes[0], "topic", "create", "load", "-p", 6)
                topics(cluster, 1_000, 100, 1)
            for load in (load for load in LOADS if load.startswith(options.only)):
                for at in range(options.rounds):
                    measure(table, clusters, load, -1 if at % 2 else 1)
        finally:
            rig.end_all()
            table.print()


if __name__ == "__main__":
    main()
