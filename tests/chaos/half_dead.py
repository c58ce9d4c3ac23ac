#!/usr/bin/env python3
"""Writes continue while a node is half dead: its disk hangs, fails or is slow, or only some of its links work.

    half_dead.py [--only CASE] [--at-once N] [--list] [--keep]

Each case has three nodes with the default timeouts in a private network. `bench/outages.py` measures the interruptions.
"""

import argparse
import os
import re
import subprocess
import sys
import time
import urllib.error
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path

sys.dont_write_bytecode = True

from rig import Failure, SetupError, Workspace, await_state
from runner.suites import PYTHON, install_python

# Until then, a leader that was replaced may acknowledge `acks=1` records that are lost. Earlier writes prove no recovery.
SETTLED_S = 12
# Less than `replica.lag.time.max.ms` and the timeouts of the clients, which must not be what ends the outage.
RESUMED_S = 28
DEADLINE_S = 60
POLL_S = 1
MIB = 1 << 20
FULL_SETTINGS = {"journal.free.bytes.floor": str(4 * MIB)}


def is_ready(node: "Node") -> bool:
    try:
        places.get(node, "/readyz")
    except urllib.error.HTTPError as error:
        if error.code != 503:
            raise
        return False
    return True


def check_reports(cluster: "HalfDeadCluster", struck: "Struck") -> None:
    """A node without a fault is ready and names the problem. A node with a faulty disk, or one that is fenced, is not ready."""
    sound = [node for node in cluster.nodes if node not in struck.nodes]
    named = re.compile(rf"[Nn]odes? (\d(,| and) )*[{''.join(str(node.host.number) for node in struck.nodes)}]\b")

    def names_problem() -> bool:
        code, problems = places.health(sound[0])
        return code == 10 and any(
            re.fullmatch(struck.problem, problem["kind"]) and named.search(problem["text"]) for problem in problems
        )

    def has_true_readiness() -> bool:
        active = (
            AdminClient({"bootstrap.servers": sound[0].bootstrap, "log_level": 0})
            .list_topics(timeout=DEADLINE_S)
            .brokers
        )
        unready = [node for node in struck.nodes if struck.is_unready or node.host.number not in active]
        return all(map(is_ready, sound)) and not any(map(is_ready, unready))

    await_state(f"the problem {struck.problem}", names_problem, DEADLINE_S, POLL_S)
    await_state("/readyz of each node", has_true_readiness, DEADLINE_S, POLL_S)


def survive(cluster: "HalfDeadCluster", fault: "Fault") -> str:
    for topic in TOPICS:
        cluster.chronik("topic", "create", topic, "-p", "3")
    fault.prepare(cluster)
    with Load(cluster.bootstrap) as load:
        load.await_writes("before the fault", time.monotonic(), time.monotonic() + DEADLINE_S)
        cluster.spread_leaders(*TOPICS, "__transaction_state")
        struck, began = fault.strike(cluster), time.monotonic()
        print(f"{time.strftime('%T')} fault at nodes {[node.host.number for node in struck.nodes]}")
        try:
            load.await_writes(f"{RESUMED_S} s after the fault", began + SETTLED_S, began + RESUMED_S)
            check_reports(cluster, struck)
            checked = time.monotonic()
            load.await_writes("while the fault remains", checked, checked + RESUMED_S)
        except Failure as failure:
            observer = next(node for node in cluster.nodes if node not in struck.nodes)
            raise Failure(f"{failure}\n{places.run(observer, 'cluster', 'health').stdout}") from None
        waits = load.longest_waits()
        struck.heal()
        cluster.await_health()
        await_state("/readyz after the fault", lambda: all(map(is_ready, cluster.nodes)), DEADLINE_S, POLL_S)
        load.await_writes("after the fault", time.monotonic(), time.monotonic() + DEADLINE_S)
        load.finish(began + SETTLED_S, checked)
    return f"longest waits: {waits}"


def free_full_disks(cluster: "HalfDeadCluster") -> str:
    """The documented remedy works while all disks are full."""
    cluster.chronik("topic", "create", "large", "-p", "1")
    cluster.chronik("topic", "create", "kept", "-p", "3")
    cluster.chronik("produce", "kept", "before", "-p", "0")
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    for _ in range(16):
        producer.produce("large", os.urandom(MIB // 2))
    if producer.flush(DEADLINE_S):
        raise Failure("the records were not acknowledged")
    for node in cluster.nodes:
        node.flush()
    with committing_groups(cluster.bootstrap, "large"):
        for node in cluster.nodes:
            fill_disks(cluster, node)
        cluster.chronik("topic", "delete", "large", "--yes")
    deleted = time.monotonic()
    cluster.await_health()
    for partition in "012":
        cluster.chronik("produce", "kept", "after", "-p", partition)
    found = sorted(cluster.chronik("consume", "kept", "-g", "readers", "--from", "start", "-n", "4", "-q").split())
    if found != ["after"] * 3 + ["before"]:
        raise Failure(f"the other topic has the records {found}")
    return f"writes after {time.monotonic() - deleted:.0f} s"


@dataclass
class Case:
    """`run` gets a healthy cluster, and returns a summary."""

    run: Callable[["HalfDeadCluster"], str]
    has_second_disk: bool = False
    settings: dict[str, str] | None = None
    before_start: Callable[["HalfDeadCluster"], None] = lambda _: None


def cases() -> dict[str, Case]:
    return {
        **{name: Case(partial(survive, fault=fault), fault.has_second_disk) for name, fault in FAULTS.items()},
        "full-disks": Case(free_full_disks, settings=FULL_SETTINGS),
        "read-full-disks": Case(read_full_disks, settings=FULL_SETTINGS),
        "read-hung-first-disk": Case(partial(read_hung_leader, is_second_disk=False), has_second_disk=True),
        "read-hung-second-disk": Case(partial(read_hung_leader, is_second_disk=True), has_second_disk=True),
        "slow-disk": Case(exclude_slow_disk, before_start=preload_delays),
        "evenly-slow-disks": Case(keep_evenly_slow_disks, before_start=preload_delays),
        "busy-cores": Case(keep_with_busy_cores),
    }


def run_case(name: str, keep: bool) -> str:
    case = cases()[name]
    with Workspace(name, keep) as workspace:
        enter_private_network()
        with HalfDeadCluster(workspace, case.has_second_disk, case.settings) as cluster:
            case.before_start(cluster)
            cluster.start()
            cluster.await_health()
            summary = case.run(cluster)
            if panics := cluster.panics():
                raise Failure(f"panics: {panics}")
            return summary


def run_cases(names: list[str], options: argparse.Namespace) -> int:
    def in_own_process(name: str) -> bool:
        began = time.monotonic()
        done = subprocess.run(
            [sys.executable, "-B", __file__, "--case", name, *["--keep"] * options.keep],
            check=False,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        print(
            f"{'FAILED' if done.returncode else 'passed'}  {name} ({time.monotonic() - began:.0f} s): {done.stdout.strip()}",
            flush=True,
        )
        return done.returncode == 0

    with ThreadPoolExecutor(options.at_once) as pool:
        results = list(pool.map(in_own_process, names))
    print(f"{sum(results)} passed, {results.count(False)} failed")
    return 0 if all(results) else 1


def main() -> int:
    names = list(cases())
    parser = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    parser.add_argument(
        "--only", action="append", metavar="CASE", choices=names, help="only this case; may be repeated"
    )
    parser.add_argument("--at-once", type=int, default=3, metavar="N", help="the number of cases that run side by side")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--keep", action="store_true", help="keep logs and data")
    parser.add_argument("--case", choices=names, help=argparse.SUPPRESS)
    options = parser.parse_args()
    try:
        if options.list or options.case:
            print(run_case(options.case, options.keep) if options.case else "\n".join(names))
            return 0
        return run_cases(options.only or names, options)
    except (Failure, SetupError) as failure:
        print(failure)
        return 1


if __name__ == "__main__":
    if Path(sys.prefix).resolve() != PYTHON.parent.parent.resolve():
        install_python()
        os.execv(PYTHON, [PYTHON, "-B", __file__, *sys.argv[1:]])
    import outage_places as places
    from clusterfaults import Node
    from confluent_kafka import Producer
    from confluent_kafka.admin import AdminClient
    from half_faults import FAULTS, Fault, HalfDeadCluster, Struck
    from half_load import TOPICS, Load, committing_groups
    from half_reads import fill_disks, read_full_disks, read_hung_leader
    from half_slow_disks import exclude_slow_disk, keep_evenly_slow_disks, keep_with_busy_cores, preload_delays
    from hosts import enter_private_network

    sys.exit(main())
