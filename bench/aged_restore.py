#!/usr/bin/env python3
"""The time and memory of a restore, by the age of the backup.

One node backs up a topic and the offsets of groups to a directory. A round stands for an upload interval of 15 minutes: some partitions
get a record, each group commits all partitions, and the node uploads everything. At each age, new nodes restore the backup from a slow store.

Retention and the weekly segments of the groups' log follow the rounds. The delete delay cannot be that short, so expired objects stay in the
store. At a multiple of 7 days, the groups have the most commits that are not compacted.

The exit code is 1 if a restore is refused, or returns wrong offsets.
"""

import argparse
import math
import os
import signal
import struct
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from benchmarks import programs
from benchmarks.aged_restore import slow_bucket
from benchmarks.measured_cluster import MeasuredNode
from benchmarks.report import Table
from harness import Failure, await_state, wire

OFFSET_COMMIT = 8
OFFSET_FETCH = 9
FIND_COORDINATOR = 10
ACKS_ALL = -1
TOPIC = "orders"
GROUPS_TOPIC = "__consumer_offsets"
ROUNDS_PER_DAY = 96
SEGMENT_DAYS = 7
DAY_MS = 86_400_000
TIMEOUT_S = 120
RESTORE_TIMEOUT_S = 900
BATCH = wire.plain([b"v" * 100], int(1000 * time.time()))
# Requests and responses begin their partitions with this array of one topic.
ONE_TOPIC = wire.array([wire.string(TOPIC)])
ACCELERATED = {
    "remote.log.upload.interval.ms": 10,
    "remote.log.catalog.interval.ms": 3000,
    "log.retention.check.interval.ms": 2000,
    "log.cleaner.backoff.ms": 200,
}


class Refused(Exception):
    """The output of a `tier restore` that has failed."""


class Client:
    """Sends one request for all partitions, so that a round costs little."""

    def __init__(self, node: MeasuredNode) -> None:
        self.connection = wire.Connection(node.port, TIMEOUT_S)

    def write(self, partitions: list[int]) -> bool:
        """Whether each partition has accepted a record."""
        batches = [struct.pack(">ii", partition, len(BATCH)) + BATCH for partition in partitions]
        request = struct.pack(">hhi", -1, ACKS_ALL, 1000 * TIMEOUT_S) + ONE_TOPIC + wire.array(batches)
        response = self.connection.ask(wire.PRODUCE, 7, request)
        return not any(partition_fields(response, ">4xh24x"))

    def commit(self, group: str, offsets: list[int]) -> None:
        no_member = struct.pack(">i", -1) + wire.string("")
        default_retention = struct.pack(">q", -1)
        entries = [struct.pack(">iq", partition, offset) + wire.string("") for partition, offset in enumerate(offsets)]
        request = wire.string(group) + no_member + default_retention + ONE_TOPIC + wire.array(entries)

        def is_accepted() -> bool:
            return not any(partition_fields(self.connection.ask(OFFSET_COMMIT, 2, request), ">4xh"))

        await_state(f"a commit of {group}", is_accepted, TIMEOUT_S)

    def committed(self, group: str, partitions: int) -> list[int]:
        request = (
            wire.string(group)
            + ONE_TOPIC
            + wire.array([struct.pack(">i", partition) for partition in range(partitions)])
        )

        def loaded_offsets() -> list[int]:
            response = self.connection.ask(OFFSET_FETCH, 1, request)
            has_errors = any(partition_fields(response, ">14xh"))
            return [] if has_errors else partition_fields(response, ">4xq4x")

        return await_state(f"the offsets of {group}", loaded_offsets, TIMEOUT_S)


class Source:
    """The node with the backup. It is stopped during restores."""

    def __init__(self, folder: Path, options: argparse.Namespace) -> None:
        self.store = folder / "store"
        self.active: int = options.active
        self.groups = [f"group-{number}" for number in range(options.groups)]
        # The end offset of each partition, which is also the offset of each group.
        self.ends: list[int] = [0] * options.partitions
        self.rounds = 0
        self.uploads = 0

        backup = {"remote.log.storage.url": f"file://{self.store}", "remote.log.backup.enable": "true"}
        self.node = MeasuredNode(folder, {**backup, **ACCELERATED})

    def create_topics(self, retention_days: int) -> None:
        # A limit in bytes is independent of the speed of the rounds.
        retained_batches = math.ceil(retention_days * ROUNDS_PER_DAY * self.active / len(self.ends))
        retention_bytes = retained_batches * len(BATCH) if retention_days > 0 else -1
        self.node.run(
            "topic",
            "create",
            TOPIC,
            "-p",
            len(self.ends),
            "-c",
            f"retention.bytes={retention_bytes}",
            "--yes",
        )

        # The search for a coordinator creates the topic of the groups, and reading offsets waits for it.
        with wire.Connection(self.node.port) as connection:
            connection.ask(FIND_COORDINATOR, 0, wire.string(self.groups[0]))
        Client(self.node).committed(self.groups[0], len(self.ends))

        self.topic_folder = self.folder_of(TOPIC)
        self.groups_folder = self.folder_of(GROUPS_TOPIC)

    def age_until(self, days: int) -> None:
        client = Client(self.node)
        await_state("the leaders", lambda: end_offsets(self.node) == self.ends, TIMEOUT_S)

        while self.rounds < days * ROUNDS_PER_DAY:
            if self.rounds > 0 and self.rounds % (SEGMENT_DAYS * ROUNDS_PER_DAY) == 0:
                self.run_round_in_new_segments(client)
            else:
                self.run_round(client)

    def stop_after_catalog(self) -> None:
        await_state("the last uploads", lambda: self.node.required_metric("chronik_tier_pending_bytes") == 0, TIMEOUT_S)

        # The second catalog cannot have begun before this call.
        self.await_catalog()
        self.await_catalog()
        self.uploads += int(self.node.metric('chronik_tier_requests_total{type="put",result="ok"}'))
        self.node.stop()

    def cluster_id(self) -> str:
        catalogs = await_state("the first catalog", lambda: next(self.store.glob("*/catalogs"), None), TIMEOUT_S)
        return catalogs.parent.name

    def folder_of(self, topic: str) -> Path:
        topic_id = self.node.json("topic", "describe", topic)["id"]
        return self.store / self.cluster_id() / "data" / topic_id

    def run_round(self, client: Client) -> None:
        partitions = [(self.rounds * self.active + step) % len(self.ends) for step in range(self.active)]
        folders = [self.topic_folder / str(partition) for partition in partitions]
        folders += self.groups_folder.glob("*")
        before = {folder: modified_ns(folder) for folder in folders}

        if not client.write(partitions):
            raise Failure(f"the node has rejected a write in round {self.rounds}")
        for partition in partitions:
            self.ends[partition] += 1

        for group in self.groups:
            client.commit(group, self.ends)

        # Asking the node for its pending bytes would take as long as the uploads.
        await_state(
            "the uploads",
            lambda: all(modified_ns(folder) != before[folder] for folder in folders),
            TIMEOUT_S,
            every_s=0.005,
        )
        self.rounds += 1

    def run_round_in_new_segments(self, client: Client) -> None:
        """Closes the segments of the groups' log, as segment.ms does after a week. Compaction then removes the old commits."""
        self.flush_and_set_segment_ms(1)
        self.run_round(client)
        self.flush_and_set_segment_ms(SEGMENT_DAYS * DAY_MS)

    def flush_and_set_segment_ms(self, segment_ms: int) -> None:
        self.node.flush(TIMEOUT_S)
        self.node.run("topic", "alter", GROUPS_TOPIC, "-c", f"segment.ms={segment_ms}", "--yes")

    def await_catalog(self) -> None:
        def newest_ms() -> int:
            return self.node.json("tier", "status")["newest_catalog_ms"]

        previous_ms = newest_ms()
        await_state("a new catalog", lambda: newest_ms() > previous_ms, TIMEOUT_S, every_s=0.5)


def partition_fields(response: bytes, layout: str) -> list[int]:
    """One field of each partition of the only topic. `layout` is a format of `struct` that skips the other fields."""
    count = struct.unpack_from(">i", response, len(ONE_TOPIC))[0]
    start = len(ONE_TOPIC) + 4
    return [struct.unpack_from(layout, response, start + at * struct.calcsize(layout))[0] for at in range(count)]


def modified_ns(folder: Path) -> int | None:
    return folder.stat().st_mtime_ns if folder.exists() else None


def end_offsets(node: MeasuredNode) -> list[int]:
    return [partition["end"] for partition in node.json("topic", "describe", TOPIC)["partitions"]]


def age(source: Source, days: int) -> None:
    """Continues the backup until it has this age, stops the node, and prints the size and the cost."""
    new_days = days - source.rounds // ROUNDS_PER_DAY
    begin = time.monotonic()
    begin_cpu_s = source.node.cpu_seconds() + time.process_time()
    source.age_until(days)
    elapsed_s = time.monotonic() - begin
    cpu_s = source.node.cpu_seconds() + time.process_time() - begin_cpu_s
    source.stop_after_catalog()

    objects = [len(os.listdir(partition)) for partition in source.store.glob("*/data/*/*")]
    print(f"day {days}: {source.rounds:,} rounds, {source.uploads:,} uploads with catalogs")
    print(f"day {days}: {sum(objects):,} objects in {len(objects)} partitions, up to {max(objects):,} in one")
    print(f"day {days}: aging took {elapsed_s / new_days:.1f} s a day, and {cpu_s / new_days:.1f} s of CPU", flush=True)


def restore(node: MeasuredNode, cluster_id: str) -> float:
    """Returns the seconds until partition 0 accepts a record."""
    client = Client(node)
    log = node.folder / "restore.log"
    arguments = [str(programs.SERVER), "-b", node.address, "tier", "restore", cluster_id, "--yes", "--quiet"]

    begin = time.monotonic()
    with log.open("w") as output:
        command = subprocess.Popen(arguments, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
    try:
        await_state("the first write", lambda: command.poll() or client.write([0]), RESTORE_TIMEOUT_S, every_s=0.05)
        elapsed_s = time.monotonic() - begin

        if command.wait(TIMEOUT_S):
            raise Refused(f"after {elapsed_s:.0f} s: {' '.join(log.read_text().split())}")
    finally:
        command.kill()
        command.wait()
    return elapsed_s


def check_offsets(node: MeasuredNode, source: Source) -> None:
    after_first_write = [source.ends[0] + 1, *source.ends[1:]]
    if (ends := end_offsets(node)) != after_first_write:
        raise Failure(f"the end offsets are {ends} instead of {after_first_write}")

    client = Client(node)
    for group in source.groups:
        if (offsets := client.committed(group, len(ends))) != source.ends:
            raise Failure(f"the offsets of {group} are {offsets} instead of {source.ends}")


def measure_restore(table: Table, source: Source, days: int, latency_s: float) -> None:
    with (
        tempfile.TemporaryDirectory() as folder,
        slow_bucket.serving(source.store, latency_s) as bucket,
        MeasuredNode(Path(folder), bucket.settings() | {"auto.create.topics.enable": "false"}) as node,
    ):
        node.start()
        elapsed_s = restore(node, source.cluster_id())
        requests = bucket.requests
        check_offsets(node, source)
        peak_mb = node.rss("VmHWM")

    print(f"day {days}: writable after {elapsed_s:.1f} s, {peak_mb:.0f} MB; all offsets are right", flush=True)
    table.add(f"day {days}: from `tier restore` to the first write", "s", elapsed_s)
    table.add(f"day {days}: peak memory of the node", "MB", peak_mb)
    table.add(f"day {days}: use of the store", "requests", requests)


def measure(table: Table, source: Source, options: argparse.Namespace) -> int:
    """Returns the number of refused restores."""
    refusals = 0
    for days in options.days:
        source.node.start()
        if source.rounds == 0:
            source.create_topics(options.retention_days)
        age(source, days)

        for _ in range(options.runs):
            try:
                measure_restore(table, source, days, options.latency_ms / 1000)
            except Refused as refusal:
                print(f"day {days}: the restore was REFUSED {refusal}", flush=True)
                refusals += 1
    return refusals


def ages(text: str) -> list[int]:
    return sorted({int(days) for days in text.split(",")})


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument(
        "--days", type=ages, default="7,30,365", help="the ages at which to restore (default: %(default)s)"
    )
    parser.add_argument("--runs", type=int, default=3, help="restores at each age (default: %(default)s)")
    parser.add_argument("--partitions", type=int, default=100, help="default: %(default)s")
    parser.add_argument(
        "--active", type=int, default=10, help="partitions that get a record in a round, in turn (default: %(default)s)"
    )
    parser.add_argument("--groups", type=int, default=3, help="default: %(default)s")
    parser.add_argument(
        "--retention-days", type=int, default=7, help="of the topic; -1 means unlimited (default: %(default)s)"
    )
    parser.add_argument(
        "--latency-ms", type=int, default=70, help="of each request of a restore (default: %(default)s)"
    )
    parser.add_argument(
        "--dir", type=Path, default="/dev/shm", help="for the old node and its store (default: %(default)s)"
    )
    options = parser.parse_args()

    if min(*options.days, options.runs, options.groups) < 1:
        parser.error("--days, --runs and --groups must be at least 1")
    if not 0 < options.active <= options.partitions:
        parser.error("--active must be between 1 and --partitions")

    objects = options.days[-1] * ROUNDS_PER_DAY * (options.active + options.groups)
    space = os.statvfs(options.dir)
    if objects > space.f_bavail or 0 < space.f_favail < objects:
        parser.error(f"{options.dir} has no room for {objects:,} files; lower --active, or select another --dir")
    return options


def main() -> None:
    options = parse_options()
    table = Table()
    programs.build(with_bench=False)

    # Files in a tmpfs occupy memory until they are removed.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="chronik-aged-", dir=options.dir.absolute()) as folder:
        source = Source(Path(folder), options)
        try:
            refusals = measure(table, source, options)
        except KeyboardInterrupt:
            sys.exit("interrupted")
        except Failure as failure:
            sys.exit(str(failure))
        finally:
            source.node.kill()

    table.print()
    if refusals:
        sys.exit(f"refused restores: {refusals}")


if __name__ == "__main__":
    main()
