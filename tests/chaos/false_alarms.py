#!/usr/bin/env python3
"""Three nodes with the default timeouts, under full load, while processes are paused and disks stall. No broker may be fenced, and no write
may fail; a node whose disk stalls for 5 s only hands over its partitions. At the end, a pause beyond the session timeout shows that the test detects a fenced broker."""

import argparse
import collections
import json
import random
import signal
import subprocess
import sys
import time

sys.dont_write_bytecode = True

from rig import Failure, Workspace, await_state  # noqa: E402
from runner.broker import REPLICATED, ChronikNode  # noqa: E402
from runner.cluster import Cluster  # noqa: E402
from runner.process import WITH_PARENT, free_ports  # noqa: E402
from syncfault import SyncFault  # noqa: E402

PAUSES_S = (0.5, 1, 1.5, 2, 2)
STALLS_S = (1, 2, 5, 10)
BETWEEN_FAULTS_S = (2, 6)
# Retention limits the size of the data to a few GB.
SETTINGS = REPLICATED | {"min.insync.replicas": 2, "log.retention.check.interval.ms": 2000}
TOPIC = ("load", "-p", 6, "-c", f"retention.bytes={128 << 20}", "-c", f"segment.bytes={64 << 20}")


class StallingCluster(Cluster):
    def __init__(self, folder):
        ports = free_ports(9)
        self.nodes = [ChronikNode(folder / f"node{n}", n, ports[3 * n - 3:3 * n], dict(SETTINGS)) for n in (1, 2, 3)]
        self.disks = {node: SyncFault(node.folder, "stall", "/", armed=False) for node in self.nodes}

    def __enter__(self):
        for node in self.nodes:
            node.env = self.disks[node].env
            node.join(self.nodes)
        self.start()
        return self

    def command(self, *words):
        return [*WITH_PARENT, self.nodes[0].arguments()[0], "-b", self.bootstrap, "-f", "json", "--timeout", "60s", *map(str, words)]

    def run(self, *words):
        return subprocess.run(self.command(*words), stdout=subprocess.PIPE, text=True, check=True).stdout

    def pause(self, node, seconds):
        node.process.send_signal(signal.SIGSTOP)
        time.sleep(seconds)
        node.process.send_signal(signal.SIGCONT)

    def stall(self, node, seconds):
        self.disks[node].arm()
        # A metadata change that waits for the disk must not delay heartbeats.
        change = self.command("config", "set", "topic/load", f"retention.ms={time.time():.0f}")
        with subprocess.Popen(change, stdout=subprocess.DEVNULL):
            time.sleep(seconds)
            self.disks[node].disarm()

    def fencings(self):
        return [line for line in self.run("events", "-q").splitlines() if "was fenced" in line]


def run(cluster, seconds, choices):
    cluster.run("cluster", "health", "--nodes", 3, "--wait", "60s")
    cluster.run("topic", "create", *TOPIC)
    load = subprocess.Popen(cluster.command("bench", "produce", "load", "--clients", 4, "--for", f"{seconds}s", "-q"), stdout=subprocess.PIPE)
    faults = collections.Counter()
    while load.poll() is None:
        time.sleep(choices.uniform(*BETWEEN_FAULTS_S))
        fault, durations = choices.choice([(cluster.pause, PAUSES_S), (cluster.stall, STALLS_S)])
        node, duration = choices.choice(cluster.nodes), choices.choice(durations)
        print(f"{time.time() * 1000:.0f} {fault.__name__} node {node.number} for {duration} s", flush=True)
        fault(node, duration)
        faults[fault.__name__] += 1
    if fencings := cluster.fencings():
        raise Failure("false alarms:\n" + "\n".join(fencings))
    if load.returncode or (result := json.load(load.stdout))["failed"]:
        raise Failure("writes have failed")
    stalled = sum(disk.hits() for disk in cluster.disks.values())
    print(f"{faults['pause']} pauses, {faults['stall']} stalls of {stalled} syncs, {result['records_per_second']:,.0f} records/s: no false alarm")
    cluster.pause(cluster.nodes[2], 10)
    await_state("the event of the fenced broker", cluster.fencings, 60, every_s=1)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=int, default=60)
    parser.add_argument("--seed", type=int, default=time.time_ns() % 10**6)
    options = parser.parse_args()
    print(f"seed {options.seed}")
    with Workspace("false-alarms") as workspace, StallingCluster(workspace.dir) as nodes:
        run(nodes, 60 * options.minutes, random.Random(options.seed))
    print("1 passed, 0 failed")
