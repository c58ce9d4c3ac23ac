#!/usr/bin/env python3
"""Benchmark of a cluster of three nodes, compared with the limits of the machine ("floors") in the same run.

    bench/cluster.py [--rounds 5] [--quick] [--only PART]… [--entries N] [--dir DIR]

Builds the `dist` binaries, starts three nodes on free ports of this machine with their data in DIR (default: a temporary
directory), and stops all processes at the end. Each figure is the median of the rounds, with minimum and maximum. Every topic has three
replicas. Topic creation is measured with both values of `metadata.acks`.

PART: `topics` (topic creation), `produce` (acks=all), `failover` (a leader is killed, silent or stopped); only once, not in every round:
`idle` (100,000 partitions without traffic) and `recovery` (restart of the cluster with a long metadata log). `coordinators` (failover of
a coordinator with 100,000 groups or transactional IDs) has a new cluster in each round.
"""

import argparse
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time

import rig
from rig import BENCH, Broker, Table, bench, floors, free_port, number
from runner.cluster import Cluster

MODES = ("leader", "quorum")
EVERY_ROUND = ["topics", "produce", "failover"]
PARTS = [*EVERY_ROUND, "coordinators", "idle", "recovery"]
STABLE_FOR_S = 10
IDLE_SETTLE_S = 5
IDLE_FOR_S = 10
SETTLE_DEADLINE_S = 60
FAILOVER_ATTEMPTS = 10
# The nodes have no background work left when they use less than this share of a core.
AT_REST_PERCENT = 6
AT_REST_FOR_S = 0.5


class MeasuredCluster(Cluster):
    """Three nodes with separate data directories."""

    def __init__(self, directory, overrides=(), program=rig.SERVER):
        self.dir = pathlib.Path(directory)
        controllers = [free_port() for _ in range(3)]
        voters = ",".join(f"{id}@127.0.0.1:{port}" for id, port in enumerate(controllers, 1))
        super().__init__()
        for id, controller in enumerate(controllers, 1):
            node = Broker(self.dir / f"node{id}", program=program)
            node.overrides += [
                f"node.id={id}",
                f"listeners=PLAINTEXT://127.0.0.1:{node.port},CONTROLLER://127.0.0.1:{controller}",
                f"controller.quorum.voters={voters}",
                "controller.listener.names=CONTROLLER",
                "default.replication.factor=3",
                "min.insync.replicas=2",
                # Three nodes share this machine.
                f"worker.threads={max(1, os.cpu_count() // 3)}",
                *overrides,
            ]
            node.dir.mkdir(parents=True)
            self.nodes.append(node)

    @property
    def bootstrap(self):
        return self.nodes[0].address

    def leader(self):
        """The nodes that report to be the active controller, and the terms of all nodes."""
        leads = [self.nodes.index(node) + 1 for node in self.controllers()]
        return leads, {node.metric("chronik_metadata_term") for node in self.nodes}

    def await_controller(self):
        """The ID of the only active controller."""
        return self.nodes.index(self.active_controller()) + 1

    def await_rest(self):
        """Waits until background work has finished: journal files to prepare, topics to delete."""
        deadline = time.monotonic() + SETTLE_DEADLINE_S
        while self.cpu_percent(AT_REST_FOR_S) > AT_REST_PERCENT:
            if time.monotonic() > deadline:
                sys.exit(f"the nodes are still busy after {SETTLE_DEADLINE_S} s; see {self.dir}")

    def cpu_percent(self, seconds):
        """CPU time of all nodes, in percent of a core."""
        begin, spent = time.monotonic(), sum(node.cpu_seconds() for node in self.nodes)
        time.sleep(seconds)
        spent = sum(node.cpu_seconds() for node in self.nodes) - spent
        return 100 * spent / (time.monotonic() - begin)

    def await_in_sync(self, every_s=0.1):
        """Waits until all replicas are in sync."""
        deadline = time.monotonic() + SETTLE_DEADLINE_S
        while self.metric("chronik_under_replicated_partitions "):
            if time.monotonic() > deadline:
                sys.exit(f"replicas are not in sync after {SETTLE_DEADLINE_S} s; see {self.dir}")
            time.sleep(every_s)


def topics(table, cluster, floor, quick):
    count = 1 if quick else 4
    for mode in MODES:
        bench("config", "--bootstrap", cluster.bootstrap, "metadata.acks", mode)

        def create(topics, per_request, clients, through=None):
            cluster.await_rest()
            target = [through.address, "--forwarded"] if through else [cluster.bootstrap]
            return bench(
                "topics", "--bootstrap", *target, "--topics", topics, "--per-request", per_request, "--clients", clients,
                "--replication-factor", 3, "--prefix", f"bench-{mode}", "--delete",
            )

        # Warm-up.
        create(200, 100, 1)
        out = create(count * 1000, 100, 1)
        table.add(f"100 topics in one request, one client, {mode}", "20,000 topics/s", "topics/s", number(out, r"([\d.,]+) topics/s"))
        out = create(count * 250, 1, 1)
        p50 = number(out, r"p50 ([\d.,]+)")
        table.add(f"one topic per request, one client: p50, {mode}", "", "µs", p50)
        table.add(f"one topic per request: p99, {mode}", "", "µs", number(out, r"p99 ([\d.,]+)"))
        goal = {"leader": "at most 2.2", "quorum": "at most 3.5"}[mode]
        table.add(f"one topic per request: p50 / (sync + round trip), {mode}", goal, "×", p50 / floor)
        out = create(count * 1000, 1, 10)
        goal = {"leader": "10,000 topics/s", "quorum": "within 20 % of leader"}[mode]
        rate = number(out, r"([\d.,]+) topics/s")
        table.add(f"10 clients, one topic per request, {mode}", goal, "topics/s", rate)
        follower = cluster.nodes[cluster.await_controller() % 3]
        out = create(count * 1000, 1, 10, through=follower)
        table.add(f"the same through a follower / at the leader, {mode}", "at least 0.8", "×", number(out, r"([\d.,]+) topics/s") / rate)


def produce(table, cluster, floor, quick):
    seconds = 2 if quick else 5
    out = bench("produce", "--bootstrap", cluster.bootstrap, "--replication-factor", 3, "--acks", -1, "--seconds", seconds)
    p50 = number(out, r"p50 ([\d.,]+)")
    table.add("acks=all, 3 replicas, 1 KiB, one at a time: p50", "", "µs", p50)
    table.add("acks=all: p50 / (sync + round trip)", "at most 4", "×", p50 / floor)
    out = bench("produce", "--bootstrap", cluster.bootstrap, "--replication-factor", 3, "--acks", -1, "--seconds", seconds, "--producers", 64)
    table.add("acks=all, 3 replicas, 64 producers", "", "requests/s", number(out, r"([\d.,]+)/s"))


def failover(table, cluster):
    for how, end, goals in [
        ("killed", Broker.kill, ("under 100 ms", "under 2 s")),
        ("silent", Broker.pause, ("under 3.5 s", "under 3.5 s")),
        ("stopped", Broker.stop, ("under 200 ms", "under 200 ms")),
    ]:
        for what, is_controller in [("the controller too", True), ("not the controller", False)]:
            after, before = end_a_leader(cluster, end, is_controller)
            table.add(f"leader, {what}, {how}: interruption of writes", goals[is_controller], "ms", after)
            table.add(f"longest interruption before that, {how}", "", "ms", before)


def end_a_leader(cluster, end, is_controller):
    """Stops the leader of a partition. Returns the longest interruption of writes after and before that."""
    for _ in range(FAILOVER_ATTEMPTS):
        cluster.await_in_sync()
        controller = cluster.await_controller()
        leader = controller if is_controller else next(id for id in (1, 2, 3) if id != controller)
        command = [str(BENCH), "failover", "--bootstrap", cluster.bootstrap, "--leader", str(leader), "--seconds", "8"]
        writer = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        rig.STARTED.append(writer)
        found = int(number(writer.stdout.readline(), r"leader (\d+)"))
        time.sleep(2)
        if found == leader and cluster.leader()[0] == [controller]:
            break
        # A leadership has moved in the meantime.
        writer.kill()
        writer.wait()
    else:
        sys.exit(f"the leaderships are not stable; see {cluster.dir}")
    node = cluster.nodes[leader - 1]
    end(node)
    out = writer.communicate()[0]
    node.kill()
    node.start()
    return number(out, r"longest interruption ([\d.]+) ms"), number(out, r"([\d.]+) ms before")


def coordinators(table, directory, kind):
    """Stops a coordinator with many groups or transactional IDs, all in one partition."""
    cluster = MeasuredCluster(directory, ["offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"])
    cluster.start()
    command = [str(BENCH), "coordinator-failover", "--bootstrap", cluster.bootstrap, kind]
    writer = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
    rig.STARTED.append(writer)
    leader = int(number(writer.stdout.readline(), r"leader (\d+)"))
    time.sleep(2)
    cluster.nodes.pop(leader - 1).stop()
    out = writer.communicate()[0]
    interruption = number(out, r"longest interruption ([\d.]+) ms")
    table.add(f"coordinator of 100,000 {kind} stopped: interruption", "under 1 s", "ms", interruption)
    cluster.stop()


def idle(table, directory):
    """CPU and memory of partitions without traffic."""
    cluster = MeasuredCluster(directory)
    cluster.start()

    def cpu_percent():
        time.sleep(IDLE_SETTLE_S)
        return cluster.cpu_percent(IDLE_FOR_S)

    table.add("CPU of three idle nodes, without a topic", "", "% of a core", cpu_percent())
    begin = time.monotonic()
    bench(
        "topics", "--bootstrap", cluster.bootstrap, "--topics", 1000, "--partitions", 100, "--per-request", 100,
        "--replication-factor", 3,
    )
    table.add("100,000 partitions with three replicas created", "", "s", time.monotonic() - begin)
    table.add("CPU of three idle nodes, with them", "as without", "% of a core", cpu_percent())
    table.add("resident memory of a node with them, the largest", "", "MB", max(node.rss() for node in cluster.nodes))
    cluster.stop()


def recovery(table, directory, entries):
    """Restart of the whole cluster with a long metadata log."""
    cluster = MeasuredCluster(directory)
    cluster.start()
    # One client with one topic per request creates one log entry per topic.
    bench("topics", "--bootstrap", cluster.bootstrap, "--topics", entries, "--per-request", 1, "--replication-factor", 1)
    cluster.kill()
    table.add(f"all three back after kill -9, {entries:,} metadata entries: ready", "under 3 s", "s", cluster.start())
    leads, terms = cluster.leader()
    if len(leads) != 1 or len(terms) != 1:
        sys.exit(f"no single leader after the restart: {leads} in terms {terms}")
    deadline = time.monotonic() + STABLE_FOR_S
    while time.monotonic() < deadline:
        if (now := cluster.leader()) != (leads, terms):
            sys.exit(f"the leader changed: {leads} in {terms}, then {now[0]} in {now[1]}")
        time.sleep(0.2)
    cluster.stop()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--quick", action="store_true", help="short measurements")
    parser.add_argument("--only", choices=PARTS, action="append")
    parser.add_argument("--entries", type=int, default=150_000)
    parser.add_argument("--dir", help="directory on the disk to measure")
    arguments = parser.parse_args()
    rig.build()
    parts = arguments.only or PARTS
    base = pathlib.Path(tempfile.mkdtemp(prefix="chronik-bench-", dir=arguments.dir))
    table = Table()
    failed = True
    try:
        for at in range(arguments.rounds) if set(parts) & set(EVERY_ROUND) else []:
            print(f"round {at + 1} of {arguments.rounds}, load {os.getloadavg()[0]:.1f}", file=sys.stderr)
            cluster = MeasuredCluster(base / str(at))
            table.add("three nodes ready on empty directories", "", "s", cluster.start())
            sync, trip, *replicated = floors(base, 1 if arguments.quick else 3, nodes=3)
            table.add("floor: 4 KiB append + fdatasync", "", "µs", sync)
            table.add("floor: loopback round trip of 1 KiB", "", "µs", trip)
            for mode, bare in zip(MODES, replicated):
                table.add(f"three bare nodes, {mode}: p50 / (sync + round trip)", "", "×", bare / (sync + trip))
            if "topics" in parts:
                topics(table, cluster, sync + trip, arguments.quick)
            if "produce" in parts:
                produce(table, cluster, sync + trip, arguments.quick)
            if "failover" in parts:
                failover(table, cluster)
            cluster.stop()
            shutil.rmtree(base / str(at))
        for at in range(arguments.rounds) if "coordinators" in parts else []:
            for kind in ("groups", "transactions"):
                coordinators(table, base / f"{kind}-{at}", kind)
                shutil.rmtree(base / f"{kind}-{at}")
        if "idle" in parts:
            idle(table, base / "idle")
        if "recovery" in parts:
            recovery(table, base / "recovery", arguments.entries)
        failed = False
    finally:
        rig.end_all()
        if table.rows:
            table.print()
        if failed:
            print(f"kept: {base}", file=sys.stderr)
        else:
            shutil.rmtree(base, ignore_errors=True)


if __name__ == "__main__":
    main()
