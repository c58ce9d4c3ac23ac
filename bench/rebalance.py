#!/usr/bin/env python3
"""Latency of producers during a throttled rebalance.

    bench/rebalance.py [--rounds 5] [--throttle-mb 20] [--seconds 10]

A fourth node joins three. Each round measures without moves, then while the new node copies its share, and cancels the moves.
Builds the `dist` binaries, unless CHRONIK_BIN names a program. Run it on an idle machine.
"""

import argparse
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time

import rig

RATE = 2_000


def node(folder: pathlib.Path, number: int, voters: dict[int, int]) -> rig.Broker:
    """`voters` has the port of each controller."""
    (folder / str(number)).mkdir()
    broker = rig.Broker(folder / str(number))
    addresses = ",".join(f"{voter}@127.0.0.1:{port}" for voter, port in voters.items())
    broker.overrides += [f"node.id={number}", f"controller.quorum.voters={addresses}", "controller.listener.names=CONTROLLER", "worker.threads=1"]
    if number in voters:
        broker.overrides.append(f"listeners=PLAINTEXT://{broker.address},CONTROLLER://127.0.0.1:{voters[number]}")
    else:
        broker.overrides.append("process.roles=broker")
    broker.launch()
    return broker


def is_moving(broker: rig.Broker) -> bool:
    return any(len(partition["replicas"]) > 3 for partition in json.loads(rig.client(broker, "partition", "list", "old")))


def p99_during_moves(broker: rig.Broker, options: argparse.Namespace) -> float:
    command = [broker.program, "-b", broker.address, "cluster", "rebalance", "--yes", "--throttle", f"{options.throttle_mb}MB"]
    rebalance = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    rig.STARTED.append(rebalance)
    while not is_moving(broker):
        if rebalance.poll() is not None:
            sys.exit(f"the rebalance ended with {rebalance.returncode} before the measurement")
        time.sleep(0.1)
    p99: float = rig.produce_at_rate(broker, "new", options.seconds, RATE)[1]
    if not is_moving(broker):
        sys.exit("the moves ended during the measurement")
    rig.client(broker, "cluster", "rebalance", "--cancel", "--yes")
    rebalance.wait()
    return p99


def measure(table: rig.Table, folder: pathlib.Path, options: argparse.Namespace) -> None:
    voters = {number: rig.free_port() for number in (1, 2, 3)}
    nodes = [node(folder, number, voters) for number in voters]
    for broker in nodes:
        broker.await_ready()
    first = nodes[0]
    rig.client(first, "cluster", "health", "--nodes", 3, "--wait", "60s")
    rig.client(first, "topic", "create", "old", "-p", 12, "-r", 3)
    rig.client(first, "topic", "create", "new", "-p", 3, "-r", 3)
    # The new node receives three quarters of these bytes, which takes much longer than a measurement.
    while first.metric("chronik_produced_bytes") * len(nodes) < 5e6 * options.throttle_mb * options.seconds:
        rig.client(first, "bench", "produce", "old", "--for", "1s", "--warm-up", "0s")
    node(folder, 4, voters).await_ready()
    for _ in range(options.rounds):
        rig.client(first, "cluster", "health", "--nodes", 4, "--wait", "60s")
        os.sync()
        without = rig.produce_at_rate(first, "new", options.seconds, RATE)[1]
        table.add("produce p99 without moves", "", "ms", without)
        table.add("produce p99 during a rebalance, relative to without", "at most 1.5", "×", p99_during_moves(first, options) / without)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--throttle-mb", type=int, default=20)
    parser.add_argument("--seconds", type=int, default=10, help="of each load")
    options, table = parser.parse_args(), rig.Table()
    rig.build()
    with tempfile.TemporaryDirectory() as folder:
        try:
            measure(table, pathlib.Path(folder), options)
        finally:
            rig.end_all()
            table.print()


if __name__ == "__main__":
    main()
