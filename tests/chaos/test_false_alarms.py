"""The case of `false_alarms.py`: three nodes with the default timeouts, under full load, with pauses and stalled disks.

No broker may be fenced, and no write may fail; a node whose disk stalls for 5 s only hands over its partitions.
The exception is the active controller in the longest stall. It also hands over that role, and then sends no heartbeats,
because it cannot store its vote.
At the end, a pause beyond the session timeout shows that the test detects a fenced broker.
"""

import collections
import json
import random
import signal
import subprocess
import time

from harness import OPTIONS, Cluster, Failure, await_state
from harness.process import WITH_PARENT
from harness.settings import REPLICATED
from syncfault import SyncFault

PAUSES_S = (0.5, 1, 1.5, 2, 2)
STALLS_S = (1, 2, 5, 10)
BETWEEN_FAULTS_S = (2, 6)
# Retention limits the size of the data to a few GB.
SETTINGS = REPLICATED | {"min.insync.replicas": 2, "log.retention.check.interval.ms": 2000}
TOPIC = ("load", "-p", 6, "-c", f"retention.bytes={128 << 20}", "-c", f"segment.bytes={64 << 20}")


class StallingCluster(Cluster):
    def __init__(self, folder):
        super().__init__(folder, 3, SETTINGS)
        self.disks = {node: SyncFault(node.folder, "stall", "/", armed=False) for node in self.nodes}
        for node in self.nodes:
            node.env = self.disks[node].env
        # The longest stalls of an active controller: its name in events, and the times in which it may be fenced.
        self.silent_controllers = []

    def command_words(self, arguments):
        words = super().command_words(["-b", self.bootstrap, "-f", "json", "--timeout", "60s", *arguments])
        return [*WITH_PARENT, *map(str, words)]

    def pause(self, node, seconds):
        node.signal(signal.SIGSTOP)
        time.sleep(seconds)
        node.signal(signal.SIGCONT)

    def stall(self, node, seconds):
        if seconds == max(STALLS_S) and node is self.await_controller():
            end = time.time() + seconds
            self.silent_controllers.append((f"node/{node.number}", end - 1, end + 2))
        self.disks[node].arm()
        # A metadata change that waits for the disk must not delay heartbeats.
        with self.begin("config", "set", "topic/load", f"retention.ms={time.time():.0f}") as change:
            time.sleep(seconds)
            self.disks[node].disarm()
            change.communicate()

    def fencings(self):
        lines = [line for line in self.run("events", "-q").splitlines() if "was fenced" in line]
        return [line for line in lines if not self.is_of_silent_controller(json.loads(line))]

    def is_of_silent_controller(self, event):
        seconds = event["time_ms"] / 1000
        return any(name in event["about"] and begin < seconds < end for name, begin, end in self.silent_controllers)


def run(cluster, seconds, choices):
    cluster.run("cluster", "health", "--nodes", 3, "--wait", "60s")
    cluster.run("topic", "create", *TOPIC)
    bench = cluster.command_words(["bench", "produce", "load", "--clients", 4, "--for", f"{seconds}s", "-q"])
    load = subprocess.Popen(bench, stdout=subprocess.PIPE)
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
    print(f"{faults['pause']} pauses, {faults['stall']} stalls of {stalled} syncs: no false alarm")
    print(f"{result['records_per_second']:,.0f} records/s")
    cluster.pause(cluster.nodes[2], 10)
    await_state("the event of the fenced broker", cluster.fencings, 60, every_s=1)


def test_no_false_alarms(tmp_path):
    with StallingCluster(tmp_path) as cluster:
        cluster.start()
        run(cluster, 60 * OPTIONS.minutes, random.Random(OPTIONS.seed))
