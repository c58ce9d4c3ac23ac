"""Cases of `half_dead.py` with slow syncs: one slow node leaves the in-sync sets, and nothing moves if all are slow."""

import os
import re
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import NamedTuple

import outage_places as places
from half_load import ALL, PARTITIONS, TOPICS, Load, SteadyWriter
from harness import Failure, Node, await_state, command
from harness.half_faults import HalfDeadCluster
from harness.paths import TESTS
from harness.process import WITH_PARENT

LIBRARY_SOURCE = TESTS / "support/harness/slow_sync.c"
DELAY_FILE = "sync_delay"
SLOW_SYNC_US = 300_000
DEADLINE_S = 90
POLL_S = 0.5
# Longer than an exclusion takes.
EXCLUSION_S = 15
# Long enough for each node to test its disk several times.
OBSERVATION_S = 90
BUSY_PROCESSES_PER_CORE = 4


class Placement(NamedTuple):
    leader: int
    in_sync: set[int]


def preload_delays(cluster: HalfDeadCluster) -> None:
    """Lets `delay_syncs` slow down the nodes. Takes effect when they start."""
    library = cluster.folder / "slow_sync.so"
    command(["cc", "-shared", "-fPIC", "-o", library, LIBRARY_SOURCE])

    for node in cluster.nodes:
        (node.folder / DELAY_FILE).write_bytes(bytes(4))
        node.env = {"LD_PRELOAD": str(library), "SYNC_DELAY_FILE": str(node.folder / DELAY_FILE)}


def delay_syncs(nodes: list[Node], delay_us: int) -> None:
    for node in nodes:
        # Truncating the file would crash the node, which has mapped it.
        with (node.folder / DELAY_FILE).open("r+b") as file:
            file.write(delay_us.to_bytes(4, sys.byteorder))


def await_writes(load: Load, what: str) -> None:
    now = time.monotonic()
    load.await_writes(what, now, now + DEADLINE_S)


@contextmanager
def steady_load(cluster: HalfDeadCluster) -> Iterator[Load]:
    """In the end, the cluster must be healthy, and have each record that was acknowledged with `acks=all`."""
    for topic in TOPICS:
        cluster.run("topic", "create", topic, "-p", str(len(PARTITIONS)))
    load = Load(cluster.bootstrap)
    settings = {**load.settings, "enable.idempotence": True}
    load.writers += [SteadyWriter(f"steady-{number}", ALL, [number], settings) for number in PARTITIONS]

    with load:
        await_writes(load, "before the fault")
        cluster.spread_leaders(*TOPICS)
        yield load

        cluster.await_health()
        await_writes(load, "after the fault")
        load.finish(stable_from=0, stable_until=0)


def placements(cluster: HalfDeadCluster) -> list[Placement]:
    partitions = cluster.json("partition", "list")
    found = [Placement(one["leader"], set(one["in_sync"])) for one in partitions if one["topic"] in TOPICS]
    if len(found) != len(TOPICS) * len(PARTITIONS):
        raise Failure(f"partitions are missing in {partitions}")
    return found


def await_in_sync(cluster: HalfDeadCluster, nodes: list[Node]) -> None:
    """Waits until exactly these nodes lead and are in sync."""
    numbers = {node.number for node in nodes}

    def is_reached() -> bool:
        return all(one.in_sync == numbers and one.leader in numbers for one in placements(cluster))

    await_state(f"the in-sync sets {numbers}", is_reached, DEADLINE_S, POLL_S)


def await_problem(observer: Node, slow: Node) -> None:
    def names_directory() -> bool:
        _, problems = places.health(observer)
        return any(one["kind"] == "disk_slow" and str(slow.data) in one["text"] for one in problems)

    await_state(f"the problem disk_slow with {slow.data}", names_directory, DEADLINE_S, POLL_S)


def check_ready(node: Node) -> None:
    for path in ("/readyz", "/readyz?in_sync"):
        try:
            places.get(node, path)
        except OSError as error:
            raise Failure(f"{path} of the slow node: {error}") from None


def refusals(node: Node) -> list[str]:
    """The counters of responses that report too few replicas. Producers retry those without a sign."""
    counters = re.findall(r"^chronik_responses_total\{.*", places.get(node, "/metrics"), re.MULTILINE)
    if not any('error="NONE"' in line for line in counters):
        raise Failure(f"unknown names of errors in {counters}")
    return sorted(line for line in counters if 'error="NOT_ENOUGH_REPLICAS' in line)


def stop_without_refusals(cluster: HalfDeadCluster, load: Load, stopped: Node) -> None:
    remaining = [node for node in cluster.nodes if node is not stopped]
    before = list(map(refusals, remaining))

    cluster.run("cluster", "can-stop", str(stopped.number))
    stopped.stop()
    await_in_sync(cluster, remaining)
    await_writes(load, "after the stop")

    after = list(map(refusals, remaining))
    if after != before:
        raise Failure(f"the stop has caused refusals: {after} after {before}")


def exclude_slow_disk(cluster: HalfDeadCluster) -> str:
    observer, stopped, slow = cluster.nodes
    with steady_load(cluster) as load:
        began = time.monotonic()
        delay_syncs([slow], SLOW_SYNC_US)
        await_problem(observer, slow)
        check_ready(slow)
        await_in_sync(cluster, [observer, stopped])
        excluded_after_s = time.monotonic() - began
        check_ready(slow)
        await_writes(load, "during the exclusion")

        stop_without_refusals(cluster, load, stopped)
        stopped.start()
        await_in_sync(cluster, [observer, stopped])
        check_ready(slow)

        cluster.run("config", "set", "cluster", "slow.disk.exclusion.enable=false")
        await_in_sync(cluster, cluster.nodes)
        await_problem(observer, slow)

        delay_syncs([slow], 0)
    return f"excluded after {excluded_after_s:.0f} s; longest waits: {load.longest_waits()}"


def check_unmoved(cluster: HalfDeadCluster, expected: list[Placement], seconds: float) -> None:
    """An exclusion lasts for at least 10 s, so none fits between two checks."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        found = placements(cluster)
        if found != expected:
            raise Failure(f"the partitions have changed from {expected} to {found}: {places.health(cluster.first)}")
        time.sleep(POLL_S)


def keep_evenly_slow_disks(cluster: HalfDeadCluster) -> str:
    with steady_load(cluster) as load:
        before = placements(cluster)
        delay_syncs(cluster.nodes, SLOW_SYNC_US)
        check_unmoved(cluster, before, OBSERVATION_S)
        await_writes(load, "with slow disks")

        # The nodes do not notice the recovery at the same time.
        delay_syncs(cluster.nodes, 0)
        check_unmoved(cluster, before, EXCLUSION_S)
    return f"longest waits: {load.longest_waits()}"


def keep_with_busy_cores(cluster: HalfDeadCluster) -> str:
    with steady_load(cluster) as load, ExitStack() as processes:
        before = placements(cluster)
        for _ in range(BUSY_PROCESSES_PER_CORE * len(os.sched_getaffinity(0))):
            process = processes.enter_context(subprocess.Popen([*WITH_PARENT, "sh", "-c", "while :; do :; done"]))
            processes.callback(process.kill)

        check_unmoved(cluster, before, OBSERVATION_S)
        await_writes(load, "with busy cores")
    return f"longest waits: {load.longest_waits()}"
