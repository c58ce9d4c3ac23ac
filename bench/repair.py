#!/usr/bin/env python3
"""Cost of repairs and of the scrubber, with three nodes.

    bench/repair.py [--rounds 3] [--segment-mib 1024] [--replicas 3] [--seconds 10]

Fills one segment, changes a byte of it on the leader, and measures how long a consumer waits at that batch. Then compares the latency of
producers with and without a running scrubber. Builds the `dist` binaries, unless CHRONIK_BIN names a program. Run it on an idle machine.
"""

import argparse
import json
import os
import pathlib
import struct
import tempfile
import time

import rig

RATE = 2_000


def create(folder: pathlib.Path) -> list[rig.Broker]:
    ports = {number: rig.free_port() for number in (1, 2, 3)}
    voters = ",".join(f"{number}@127.0.0.1:{port}" for number, port in ports.items())
    nodes = []
    for number, port in ports.items():
        (folder / str(number)).mkdir()
        node = rig.Broker(folder / str(number))
        node.overrides += [
            f"node.id={number}", f"controller.quorum.voters={voters}", "controller.listener.names=CONTROLLER",
            f"listeners=PLAINTEXT://{node.address},CONTROLLER://127.0.0.1:{port}", "memory.unflushed.bytes=16777216", "memory.cached.bytes=0",
        ]
        nodes.append(node)
    return nodes


def restart(nodes: list[rig.Broker], scrub_interval_ms: int) -> None:
    for node in nodes:
        if node.process:
            node.stop()
    for node in nodes:
        node.overrides.append(f"log.scrub.interval.ms={scrub_interval_ms}")
        node.launch()
    for node in nodes:
        node.await_ready()
    rig.client(nodes[0], "cluster", "health", "--wait", "60s")


def damage_middle(segment: pathlib.Path) -> int:
    """Returns the offset of the damaged batch."""
    with segment.open("r+b") as file:
        while file.tell() < segment.stat().st_size // 2:
            offset, length = struct.unpack(">qi", file.read(12))
            file.seek(length, os.SEEK_CUR)
        file.seek(-1, os.SEEK_CUR)
        file.write(b"\xff")
    return int(offset)


def repair(table: rig.Table, nodes: list[rig.Broker]) -> None:
    leader = nodes[json.loads(rig.client(nodes[0], "partition", "list", "old"))[0]["leader"] - 1]
    repaired = leader.metric("chronik_repaired_records")
    offset = damage_middle(leader.dir / "data/old-0" / f"{0:020}.log")
    begin = time.monotonic()
    rig.client(leader, "--timeout", "60s", "consume", "old", "--from", offset, "-n", 1)
    table.add("a consumer continues after a damaged batch", "within 5 s", "s", time.monotonic() - begin)
    while leader.metric("chronik_repaired_records") == repaired:
        time.sleep(0.1)
    table.add("the segment is repaired and checked", "", "s", time.monotonic() - begin)


def measure(table: rig.Table, nodes: list[rig.Broker], options: argparse.Namespace) -> None:
    restart(nodes, 0)
    rig.client(nodes[0], "topic", "create", "old", "-p", 1, "-r", options.replicas, "-c", f"segment.bytes={options.segment_mib << 20}")
    rig.client(nodes[0], "topic", "create", "new", "-p", 3, "-r", 3)
    while sum(len(list(node.dir.glob("data/old-0/*.log"))) > 1 for node in nodes) < options.replicas:
        rig.client(nodes[0], "bench", "produce", "old", "--for", "1s", "--warm-up", "0s")
    for _ in range(options.rounds):
        repair(table, nodes)
        p99 = []
        for scrub_interval_ms in (1, 0):
            restart(nodes, scrub_interval_ms)
            p99.append(rig.produce_at_rate(nodes[0], "new", options.seconds, RATE)[1])
        table.add("produce p99 with the scrubber, relative to without", "at most 1.5", "×", p99[0] / p99[1])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--segment-mib", type=int, default=1024)
    parser.add_argument("--replicas", type=int, choices=(2, 3), default=3)
    parser.add_argument("--seconds", type=int, default=10, help="of each load")
    options, table = parser.parse_args(), rig.Table()
    rig.build()
    with tempfile.TemporaryDirectory() as folder:
        try:
            measure(table, create(pathlib.Path(folder)), options)
        finally:
            rig.end_all()
            table.print()


if __name__ == "__main__":
    main()
