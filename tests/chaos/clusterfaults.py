"""Fault tests of a cluster with three nodes, each with its own filesystem and network namespace, under load of real clients.

All producers use acks=all: acknowledged records are on the disks of all in-sync replicas and survive faults of one, two or all three
nodes.
"""

import signal
import time

from checker import check
from cycles import Cycles, Plan
from harness.disks import Workspace
from harness.host_cluster import HostCluster
from harness.settings import SHORT_SESSIONS

SESSION_MS = int(SHORT_SESSIONS["broker.session.timeout.ms"])
# A replica that is behind leaves the in-sync set during a fault.
SETTINGS = SHORT_SESSIONS | {"replica.lag.time.max.ms": "4000"}


class ClusterFaults:
    """Executes a fault. Afterwards all nodes run and the network is healthy."""

    HOLD_S = (SESSION_MS + 1500) / 1000

    def __init__(self, only=None):
        self.kinds = only or list(KINDS)
        assert set(self.kinds) <= set(KINDS), f"the kinds are {list(KINDS)}"

    def prepared(self, run):
        pass

    def strike(self, run, number):
        kind = self.kinds[number % len(self.kinds)]
        cluster = run.broker
        run.struck(kind)
        print(f"    {kind}", flush=True)
        KINDS[kind](self, run, cluster, run.random.choice(cluster.nodes))

    def restart(self, run, nodes):
        run.recoveries.append(run.broker.start(*nodes))

    def kill_controller(self, run, cluster, _):
        node = cluster.await_controller()
        node.kill()
        time.sleep(run.random.uniform(0, 1.5))
        self.restart(run, [node])

    def kill_for_longer_than_a_session(self, run, cluster, node):
        node.kill()
        time.sleep(self.HOLD_S)
        self.restart(run, [node])

    def kill_all(self, run, cluster, _):
        for node in cluster.nodes:
            node.kill()
        self.restart(run, cluster.nodes)

    def pause_controller(self, run, cluster, _):
        node = cluster.await_controller()
        node.signal(signal.SIGSTOP)
        time.sleep(self.HOLD_S)
        node.signal(signal.SIGCONT)

    def pause_briefly(self, run, cluster, node):
        node.signal(signal.SIGSTOP)
        time.sleep(run.random.uniform(0.2, 1.5))
        node.signal(signal.SIGCONT)

    def power_cut(self, run, nodes):
        for node in nodes:
            node.disk.cut_power()
        for node in nodes:
            node.kill()
        for node in nodes:
            node.disk.remount()
        self.restart(run, nodes)

    def power_cut_of_one(self, run, cluster, node):
        self.power_cut(run, [node])

    def power_cut_of_two(self, run, cluster, node):
        self.power_cut(run, [other for other in cluster.nodes if other is not node])

    def power_cut_of_all(self, run, cluster, _):
        self.power_cut(run, cluster.nodes)

    def heal_after(self, run, seconds):
        time.sleep(seconds)
        for node in run.broker.nodes:
            node.machine.heal()

    def others(self, cluster, node):
        return [other.machine for other in cluster.nodes if other is not node]

    def cut_off(self, run, cluster, node):
        node.machine.deaf_to(self.others(cluster, node))
        for other in self.others(cluster, node):
            other.deaf_to([node.machine])
        self.heal_after(run, self.HOLD_S)

    def cut_off_controller(self, run, cluster, _):
        self.cut_off(run, cluster, cluster.await_controller())

    def cut_off_one_way(self, run, cluster, node):
        node.machine.deaf_to(self.others(cluster, node))
        self.heal_after(run, self.HOLD_S)

    def lossy_network(self, run, cluster, node):
        node.machine.deaf_to(self.others(cluster, node), probability=0.2)
        self.heal_after(run, self.HOLD_S)

    def slow_network(self, run, cluster, node):
        node.machine.slow()
        self.heal_after(run, self.HOLD_S)

    def rolling_restart(self, run, cluster, _):
        for node in cluster.nodes:
            node.stop()
            self.restart(run, [node])
            cluster.await_in_sync()


KINDS = {
    "kill the controller": ClusterFaults.kill_controller, "power cut of all": ClusterFaults.power_cut_of_all,
    "cut off a node": ClusterFaults.cut_off, "power cut of one": ClusterFaults.power_cut_of_one,
    "pause the controller": ClusterFaults.pause_controller, "power cut of two": ClusterFaults.power_cut_of_two,
    "rolling restart": ClusterFaults.rolling_restart, "cut off one way": ClusterFaults.cut_off_one_way,
    "kill a node for longer than a session": ClusterFaults.kill_for_longer_than_a_session,
    "lossy network": ClusterFaults.lossy_network, "kill all": ClusterFaults.kill_all,
    "cut off the controller": ClusterFaults.cut_off_controller, "slow network": ClusterFaults.slow_network,
    "pause a node briefly": ClusterFaults.pause_briefly,
}


class ClusterCycles(Cycles):
    """Runs fault cycles on a cluster. All producers use acks=all, because only it gives a guarantee here."""

    def make_broker(self, workspace, data):
        return HostCluster(workspace.dir, self.plan.overrides, env=self.plan.env)

    def workers(self):
        workers = super().workers()
        for worker in workers:
            if worker.kind == "producer":
                worker.config["acks"] = "all"
        return workers

    def judge(self, history):
        return check(history, cluster=True)


def run(plan, only=None):
    """Runs the test. The calling process must be in a private network namespace."""
    with Workspace("cluster") as workspace:
        result = ClusterCycles(plan, workspace, None, ClusterFaults(only)).run()
        workspace.keep |= not result.good()
        return result


def plan_of(cycles, seed):
    return Plan("chronik", cycles, seed, dict(SETTINGS), limit_s=60 + 60 * cycles, recovery_timeout_s=60)
