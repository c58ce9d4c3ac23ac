"""The cases of `half_dead.py`."""

import os
import re
import time
import urllib.error
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

import outage_places as places
import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient
from half_load import TOPICS, Load, committing_groups
from half_reads import fill_disks, read_full_disks, read_hung_leader
from half_slow_disks import exclude_slow_disk, keep_evenly_slow_disks, keep_with_busy_cores, preload_delays
from harness import Failure, Node, await_state
from harness.disks import Workspace
from harness.half_faults import FAULTS, Fault, HalfDeadCluster, Struck

# Until then, a leader that was replaced may acknowledge `acks=1` records that are lost. Earlier writes prove no recovery.
SETTLED_S = 12
# Less than `replica.lag.time.max.ms` and the timeouts of the clients, which must not be what ends the outage.
RESUMED_S = 28
DEADLINE_S = 60
POLL_S = 1
MIB = 1 << 20
FULL_SETTINGS = {"journal.free.bytes.floor": str(4 * MIB)}


def is_ready(node: Node) -> bool:
    try:
        places.get(node, "/readyz")
    except urllib.error.HTTPError as error:
        if error.code != 503:
            raise
        return False
    return True


def check_reports(cluster: HalfDeadCluster, struck: Struck) -> None:
    """A node without a fault is ready and names the problem. A node with a hung disk, or one that is fenced, is not ready."""
    sound = [node for node in cluster.nodes if node not in struck.nodes]
    named = re.compile(rf"[Nn]odes? (\d(,| and) )*[{''.join(str(node.number) for node in struck.nodes)}]\b")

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
        unready = [node for node in struck.nodes if struck.is_unready or node.number not in active]
        return all(map(is_ready, sound)) and not any(map(is_ready, unready))

    await_state(f"the problem {struck.problem}", names_problem, DEADLINE_S, POLL_S)
    await_state("/readyz of each node", has_true_readiness, DEADLINE_S, POLL_S)


def survive(cluster: HalfDeadCluster, fault: Fault) -> str:
    for topic in TOPICS:
        cluster.run("topic", "create", topic, "-p", "3")
    fault.prepare(cluster)
    with Load(cluster.bootstrap) as load:
        load.await_writes("before the fault", time.monotonic(), time.monotonic() + DEADLINE_S)
        cluster.spread_leaders(*TOPICS, "__transaction_state")
        struck, began = fault.strike(cluster), time.monotonic()
        print(f"{time.strftime('%T')} fault at nodes {[node.number for node in struck.nodes]}")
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


def free_full_disks(cluster: HalfDeadCluster) -> str:
    """The documented remedy works while all disks are full."""
    cluster.run("topic", "create", "large", "-p", "1")
    cluster.run("topic", "create", "kept", "-p", "3")
    cluster.run("produce", "kept", "before", "-p", "0")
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
        cluster.run("topic", "delete", "large", "--yes")
    deleted = time.monotonic()
    cluster.await_health()
    for partition in "012":
        cluster.run("produce", "kept", "after", "-p", partition)
    found = sorted(cluster.run("consume", "kept", "-g", "readers", "--from", "start", "-n", "4", "-q").split())
    if found != ["after"] * 3 + ["before"]:
        raise Failure(f"the other topic has the records {found}")
    return f"writes after {time.monotonic() - deleted:.0f} s"


@dataclass
class Case:
    """`run` gets a healthy cluster, and returns a summary."""

    run: Callable[[HalfDeadCluster], str]
    has_second_disk: bool = False
    settings: dict[str, str] | None = None
    before_start: Callable[[HalfDeadCluster], None] = lambda _: None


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


@pytest.mark.parametrize("name", cases())
def test_half_dead(name: str, private_network: None) -> None:
    case = cases()[name]
    with Workspace(name) as workspace, HalfDeadCluster(workspace.dir, case.has_second_disk, case.settings) as cluster:
        case.before_start(cluster)
        cluster.start()
        cluster.await_health()
        print(case.run(cluster))
