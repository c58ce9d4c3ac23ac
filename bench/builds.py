#!/usr/bin/env python3
"""Compares the cost of produce requests between two builds of the broker.

    bench/builds.py [--rounds 5] [--seconds 5] [--only LOAD] [--dir DIR] OLD NEW

OLD and NEW are binaries of Chronik. After a warm-up, each load runs on them alternately, so that changes in the speed of the machine affect
both. Each figure is the median of the rounds, with minimum and maximum. The load generators are built from this checkout, unless
CHRONIK_BIN is set.
"""

import argparse
import itertools
import os
import pathlib
import shutil
import tempfile

import rig
from rig import Broker, Table, bench, number

# Producers, requests in flight of each.
LOADS = [(1, 1), (64, 1), (8, 16)]
# Records per second.
RATES = [1_000, 50_000]
# A new node fills new journal files with zeros. After this load, it reuses its files.
WARM_UP_RATE, WARM_UP_S = 50_000, 20


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--only", default="", metavar="LOAD", help="the start of the name of a load, such as 1,000")
    parser.add_argument("--dir", help="directory on the disk to measure")
    parser.add_argument("old")
    parser.add_argument("new")
    arguments = parser.parse_args()
    rig.build()
    base = pathlib.Path(tempfile.mkdtemp(prefix="chronik-bench-", dir=arguments.dir))
    loads = [(f"{rate:,} records/s", at_rate, [rate]) for rate in RATES]
    loads += [(f"{producers} producers, {in_flight} in flight", closed_loop, [producers, in_flight]) for producers, in_flight in LOADS]
    loads = [load for load in loads if load[0].startswith(arguments.only)]
    table = Table()
    try:
        brokers = [(name, start(base / name, getattr(arguments, name))) for name in ("old", "new")]
        rig.await_quiet_disk(base)
        for (load, run, options), _ in itertools.product(loads, range(arguments.rounds)):
            costs = {}
            for name, broker in brokers:
                before = broker.cpu_seconds()
                records, (figure, unit, value) = run(broker, arguments.seconds, *options)
                costs[name] = (broker.cpu_seconds() - before) * 1e6 / records
                table.add(f"{load}: CPU per record, {name}", "", "µs", costs[name])
                table.add(f"{load}: {figure}, {name}", "", unit, value)
            table.add(f"{load}: CPU per record, new / old", "at most 1", "×", costs["new"] / costs["old"])
            brokers.reverse()
        table.print()
    finally:
        rig.end_all()
        shutil.rmtree(base, ignore_errors=True)


def start(directory, program):
    directory.mkdir()
    broker = Broker(directory, program=program)
    broker.start()
    rig.client(broker, "topic", "create", "rate", "-y", "-p", 4)
    at_rate(broker, WARM_UP_S, WARM_UP_RATE)
    return broker


def at_rate(broker, seconds, rate):
    """Returns the number of records and their latency."""
    records, p99 = rig.produce_at_rate(broker, "rate", seconds, rate)
    return records, ("p99", "ms", p99)


def closed_loop(broker, seconds, producers, in_flight):
    """Returns the number of records and their rate."""
    out = bench("produce", "--bootstrap", broker.address, "--producers", producers, "--in-flight", in_flight, "--seconds", seconds, "--warmup", 0)
    return number(out, r": ([\d,]+) in "), ("rate", "records/s", number(out, r"([\d.,]+)/s"))


if __name__ == "__main__":
    main()
