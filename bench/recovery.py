#!/usr/bin/env python3
"""Latency of producers while a node of three recovers, with default settings.

    bench/recovery.py [--rounds 3] [--only refill|rejoin] [--gb 2] [--partitions 30000]

`refill`: the node starts with an empty disk. `rejoin`: it restarts with many partitions that have records. The producers write to another topic
with three replicas. Their p99 from the start of the node until it is in sync is compared with the p99 before its failure.
"""

import argparse
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time

import load
import partitions
import rig
from cluster import MeasuredCluster

RATE = 1_000
QUIET_S = 4


def recover(table: rig.Table, cluster: MeasuredCluster, part: str, seconds: int) -> None:
    controller = cluster.await_controller()
    survivor, node = cluster.nodes[controller - 1], cluster.nodes[controller % 3]
    rig.await_quiet_disk(cluster.dir)
    quiet = rig.produce_at_rate(survivor, "live", QUIET_S, RATE)[1]
    node.kill()
    if part == "refill":
        shutil.rmtree(node.dir / "data")
    rig.await_quiet_disk(cluster.dir)
    samples = cluster.dir / "samples.csv"
    words = ["-b", survivor.address, "bench", "produce", "live", "--rate", RATE, "--for", f"{seconds}s", "--warm-up", "0s", "--samples", samples]
    producer = subprocess.Popen([rig.SERVER, *map(str, words)], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    rig.STARTED.append(producer)
    # A node with another disk can register when the session of the old one has expired.
    time.sleep(2)
    begin = time.time()
    node.start()
    cluster.await_in_sync(every_s=0.25)
    end = time.time()
    if producer.poll() is not None or producer.wait():
        sys.exit("the producer failed, or ended before the recovery; raise --seconds")
    latencies = sorted(latency for planned, latency in load.read_samples(samples) if begin <= planned <= end)
    p99 = latencies[len(latencies) * 99 // 100]
    table.add(f"{part}: time until in sync", "", "s", end - begin)
    table.add(f"{part}: p99 before", "", "ms", quiet)
    table.add(f"{part}: p99 meanwhile", "", "ms", p99)
    table.add(f"{part}: their ratio", "at most 3", "×", p99 / quiet)


def measure(table: rig.Table, cluster: MeasuredCluster, part: str, options: argparse.Namespace) -> None:
    cluster.start()
    first = cluster.nodes[0]
    rig.client(first, "topic", "create", "live", "old", "-p", 6)
    if part == "rejoin":
        partitions.write(first, partitions.create(cluster, options.partitions, 100))
    written = 0
    while part == "refill" and written < options.gb * 1e9:
        out = rig.client(first, "bench", "produce", "old", "--for", "1s", "--warm-up", "0s")
        written += json.loads(out)["records"] * load.RECORD_BYTES
    for _ in range(options.rounds):
        recover(table, cluster, part, options.seconds)
    cluster.kill()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", choices=["refill", "rejoin"])
    parser.add_argument("--gb", type=float, default=2)
    parser.add_argument("--partitions", type=int, default=30_000)
    parser.add_argument("--seconds", type=int, default=40, help="of the load, which must outlast the recovery")
    options, table = parser.parse_args(), rig.Table()
    rig.build()
    try:
        for part in [options.only] if options.only else ["rejoin", "refill"]:
            with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
                measure(table, MeasuredCluster(pathlib.Path(folder), ["worker.threads=0"]), part, options)
    finally:
        rig.end_all()
        table.print()


if __name__ == "__main__":
    main()
