"""Clusters with an object store, and the command line as an operator uses it."""

import json
import subprocess
import time

import clients
import records
from runner.broker import Broker, RegistryNode
from runner.cluster import metric
from runner.common import Failure, Late, await_state
from runner.process import chronik_command
from suite import SETTINGS

TIMEOUT_S = 90
MIB = 1 << 20
QUICK = {
    "remote.log.upload.interval.ms": 1000,
    "remote.log.local.delete.delay.ms": 1000,
    "remote.log.catalog.interval.ms": 1000,
    "log.retention.check.interval.ms": 500,
    "journal.file.bytes": 16 * MIB,
    "auto.create.topics.enable": "false",
    "offsets.topic.num.partitions": 2,
    "transaction.state.log.num.partitions": 2,
    "share.coordinator.state.topic.num.partitions": 2,
    "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
}
SMALL_DISK = {"segment.bytes": str(MIB), "local.retention.bytes": str(MIB)}
TIERED = {"remote.storage.enable": "true", **SMALL_DISK}


def expect(what, actual, expected):
    if actual == expected:
        return
    if isinstance(actual, list) and isinstance(expected, list):
        at = next(
            (n for n, pair in enumerate(zip(actual, expected)) if pair[0] != pair[1]), min(len(actual), len(expected))
        )
        what, actual, expected = (
            f"{what}, item {at} of {len(actual)} (expected {len(expected)})",
            actual[at : at + 2],
            expected[at : at + 2],
        )
    raise Failure(f"{what}: {actual!r:.600} instead of {expected!r:.600}")


class Node(RegistryNode):
    """Each node has its own rack, so that a consumer can choose a replica."""

    def join(self, nodes):
        super().join(nodes)
        self.settings["broker.rack"] = f"rack{self.number}"

    def metric(self, series):
        return metric(self, series)


class OperatedCluster(Broker):
    """A cluster with the command line. The `url` of its first node is the schema registry."""

    timeout_s = TIMEOUT_S

    @property
    def id(self):
        return clients.admin(self.bootstrap).list_topics(timeout=self.timeout_s).cluster_id

    def begin(self, *arguments):
        variables = {"HOME": self.dir, "CHRONIK_BOOTSTRAP": self.bootstrap, "CHRONIK_REGISTRY": self.nodes[0].url}
        return subprocess.Popen(
            [chronik_command("", {})[0], *map(str, arguments)],
            env=variables,
            text=True,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )

    def attempt(self, *arguments):
        with self.begin(*arguments) as command:
            try:
                output = command.communicate(timeout=self.timeout_s)
            finally:
                command.kill()
        done = subprocess.CompletedProcess(arguments, command.returncode, *output)
        with (self.dir / "commands.log").open("a") as log:
            log.write(
                f"{time.strftime('%T')} $ chronik {' '.join(map(str, arguments))}\n{done.stdout}{done.stderr}? {done.returncode}\n"
            )
        return done

    def run(self, *arguments):
        if (done := self.attempt(*arguments)).returncode:
            raise Failure(f"`chronik {' '.join(map(str, arguments))}` failed:\n{done.stdout}{done.stderr}")
        return done.stdout

    def json(self, *arguments):
        return json.loads(self.run(*arguments, "-f", "json"))

    def refused(self, *arguments, naming):
        """The command must fail, and its output must contain the text `naming`."""
        done = self.attempt(*arguments)
        if not done.returncode or naming.lower() not in (done.stdout + done.stderr).lower():
            raise Failure(
                f"`chronik {' '.join(arguments)}` must fail and name {naming!r}; exit code {done.returncode}:\n{done.stdout}{done.stderr}"
            )

    def await_output(self, what, arguments, condition):
        """Returns the first true value of `condition` for the JSON of a command."""
        done = None

        def reached():
            nonlocal done
            done = self.attempt(*arguments, "-f", "json")
            return done.stdout.startswith(("{", "[")) and condition(json.loads(done.stdout))

        try:
            return await_state(what, reached, self.timeout_s, every_s=0.3)
        except Late as late:
            raise Failure(f"{late}:\n{' '.join(done.stdout.split()):.4000}{done.stderr}") from None


class TierCluster(OperatedCluster):
    """Nodes in `folder`, with `proxy` as their endpoint."""

    def __init__(self, folder, replicas, proxy, settings=None, node_type=Node):
        super().__init__(node_type, replicas, SETTINGS | QUICK | proxy.settings | (settings or {}), folder)

    def __enter__(self):
        self.start()
        return self

    def restart(self, settings=None):
        """Kills all nodes, which also empties their caches, and starts them with changed settings."""
        self.kill()
        for node in self.nodes:
            node.settings |= settings or {}
        self.start_nodes(self.nodes)

    def await_status(self, what, condition):
        return self.await_output(what, ["tier", "status"], condition)

    def await_cause(self, kind, problem, naming=""):
        """The status must explain the cause, and the list of problems must have an entry."""

        def has_cause(status):
            return any(
                cause["kind"] == kind and naming.lower() in cause["text"].lower() and cause["remedy"]
                for cause in status["causes"]
            )

        self.await_status(f"the cause {kind} with {naming!r}", has_cause)
        await_state(
            f"the problem {problem}",
            lambda: self.nodes[0].metric(f'chronik_problems{{kind="{problem}"'),
            TIMEOUT_S,
            every_s=0.3,
        )

    def partitions(self, topic):
        return self.await_status(f"the status of {topic}", lambda status: partitions(status, topic))

    def await_tiered(self, ends):
        """Waits until the store has all records up to the ends, by topic and partition, and the leaders' disks only a small part."""

        def is_tiered(status):
            found = {(topic, one["index"]): one for topic, _ in ends for one in partitions(status, topic)}
            return not status["causes"] and all(
                key in found
                and found[key]["tier_end"] >= end
                and found[key]["local_start"] > 0
                and found[key]["local_bytes"] < 3 * MIB
                for key, end in ends.items()
            )

        for node in self.nodes:
            records.flush(node)
        self.await_status("the upload and the local retention", is_tiered)

    def await_catalog(self):
        """Waits for a catalog with everything that the metadata has now. The second one cannot have begun before this call."""
        for _ in range(2):
            newest = self.await_status("the status", lambda status: status)["newest_catalog_ms"] or 0
            self.await_status(
                "a new catalog", lambda status, newest=newest: (status["newest_catalog_ms"] or 0) > newest
            )


def partitions(status, topic):
    return [partition for one in status["topics"] if one["name"] == topic for partition in one["partitions"]]
