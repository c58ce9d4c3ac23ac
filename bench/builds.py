#!/usr/bin/env python3
"""Compares the cost of produce requests between two builds of the broker.

    bench/builds.py [--rounds 5] [--seconds 5] [--dir DIR] OLD NEW

OLD and NEW are binaries of Chronik. They are measured alternately, so that changes in the speed of the machine affect both. Each figure
is the median of the rounds, with minimum and maximum. The load generators are built from this checkout.
"""

import argparse
import json
import pathlib
import shutil
import subprocess
import tempfile

import rig
from rig import Broker, Table, bench, number

# Producers, requests in flight of each.
LOADS = [(1, 1), (64, 1), (8, 16)]
# Records per second.
RATES = [1_000, 50_000]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--dir", help="directory on the disk to measure")
    parser.add_argument("old")
    parser.add_argument("new")
    arguments = parser.parse_args()
    rig.build()
    base = pathlib.Path(tempfile.mkdtemp(prefix="chronik-bench-", dir=arguments.dir))
    table = Table()
    try:
        for at in range(arguments.rounds):
            costs = {name: measure(table, base / f"{name}-{at}", name, program, arguments.seconds) for name, program in [("old", arguments.old), ("new", arguments.new)]}
            for load, old in costs["old"].items():
                table.add(f"{load}: CPU per record, new / old", "at most 1", "×", costs["new"][load] / old)
        table.print()
    finally:
        rig.end_all()
        shutil.rmtree(base, ignore_errors=True)


def measure(table, directory, name, program, seconds):
    """Returns the CPU time per record of each load."""
    directory.mkdir()
    broker = Broker(directory, program=program)
    broker.start()
    costs = {}
    client = [rig.SERVER, "-b", broker.address, "-f", "json"]
    subprocess.run([*client, "topic", "create", "rate", "-y", "-p", "4"], capture_output=True, check=True)
    for rate in RATES:
        before, load = broker.cpu_seconds(), f"{rate:,} records/s"
        options = ["--rate", str(rate), "--for", f"{seconds}s", "--warm-up", "0s"]
        result = json.loads(subprocess.run([*client, "bench", "produce", "rate", *options], capture_output=True, check=True).stdout)
        costs[load] = (broker.cpu_seconds() - before) * 1e6 / result["records"]
        table.add(f"{load}: CPU per record, {name}", "", "µs", costs[load])
        table.add(f"{load}: p99, {name}", "", "ms", result["latency_ms"]["p99"])
    for producers, in_flight in LOADS:
        before = broker.cpu_seconds()
        # Without a warm-up, so that all records and their CPU time are counted.
        out = bench("produce", "--bootstrap", broker.address, "--producers", producers, "--in-flight", in_flight, "--seconds", seconds, "--warmup", 0)
        load = f"{producers} producers, {in_flight} in flight"
        costs[load] = (broker.cpu_seconds() - before) * 1e6 / number(out, r": ([\d,]+) in ")
        table.add(f"{load}: CPU per record, {name}", "", "µs", costs[load])
        table.add(f"{load}: rate, {name}", "", "records/s", number(out, r"([\d.,]+)/s"))
    broker.stop()
    shutil.rmtree(directory)
    return costs


if __name__ == "__main__":
    main()
