"""Continuous writes, transactions and admin requests, and an open console."""

import functools
import itertools
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Self

import admin
import console
import mirror
import tier
from acknowledged import Acknowledged
from harness import await_state
from harness.paths import program_under_test
from kafka import errors
from release_cluster import POLL_S, TIMEOUT_S, ReleaseCluster
from writer import COMPACTED, TransactionWriter, Writer

PAUSE_S = 0.1
CONSOLE_USER = "admin"
# A new segment after about 1,000 records of the load.
SEGMENTS = {"segment.ms": "1000000"}
TOPICS = {"records": SEGMENTS, "transactions": SEGMENTS, "compacted": {**COMPACTED, **SEGMENTS}}
# A round has five admin requests, so three rounds send each of them to each of three nodes. One round can have begun already.
ROUNDS = 4
# The responses while the active controller changes, and while a stopping broker cannot get new replicas (as in Kafka).
TEMPORARY = (errors.NotControllerError, errors.RequestTimedOutError, errors.InvalidReplicationFactorError)
# The responses to the repetition of a request that had succeeded.
DONE_BEFORE = (errors.TopicAlreadyExistsError, errors.UnknownTopicOrPartitionError)


class Load:
    """Runs inside its context. `state` is complete afterwards."""

    def __init__(self, cluster: ReleaseCluster, source: ReleaseCluster, state: Acknowledged) -> None:
        self.cluster, self.state = cluster, state
        # Whether a node ran that release when the current round of admin requests began.
        self.has_previous_release = True
        self.next_node = itertools.cycle(cluster.brokers)
        for topic, settings in TOPICS.items():
            self.await_accepted(admin.create_topic, topic, 3, settings)
            state.add_topic(topic, 3, settings)
        self.writer, self.source_writer = Writer(cluster, state), Writer(source, state)
        self.transactions = TransactionWriter(cluster, state, "load")
        console.log_in(cluster.brokers[0], state, CONSOLE_USER)
        self.balancer = itertools.cycle(cluster.brokers)
        self.rounds = dict.fromkeys([self.write, self.transact, self.administer, self.browse], 0)
        self.stopped = threading.Event()
        self.threads = ThreadPoolExecutor(len(self.rounds))

    def __enter__(self) -> Self:
        self.running = [self.threads.submit(self.repeat, work) for work in self.rounds]
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        self.stopped.set()
        self.threads.shutdown()
        if kind is None:
            for thread in self.running:
                thread.result()

    def repeat(self, work: Callable[[int], None]) -> None:
        while not self.stopped.wait(PAUSE_S):
            work(self.rounds[work])
            self.rounds[work] += 1

    def await_rounds(self) -> None:
        """Waits until each kind of work has succeeded some more times."""
        before = dict(self.rounds)

        def advanced() -> bool:
            for thread in self.running:
                if thread.done():
                    thread.result()
            return all(self.rounds[work] >= count + ROUNDS for work, count in before.items())

        await_state("progress of the load", advanced, 2 * TIMEOUT_S, POLL_S)

    def write(self, number: int) -> None:
        self.writer.send("compacted", 1, tombstones=number % 50 == 0)
        self.writer.send(tier.TOPIC, 1)
        self.writer.write("records", 5)
        self.source_writer.write(mirror.COPIED, 1)

    def transact(self, number: int) -> None:
        (self.transactions.abort if number % 3 == 1 else self.transactions.commit)("transactions", 2)

    def administer(self, number: int) -> None:
        topic, previous = f"admin-{number}", f"admin-{number - 1}"
        self.has_previous_release = any(node.program != program_under_test() for node in self.cluster.nodes)
        self.await_accepted(admin.create_topic, topic, 1, {})
        self.await_accepted(admin.configure, topic, "retention.bytes", str(number))
        self.await_accepted(admin.grant, "alice", topic)
        self.state.add_topic(topic, 1, {"retention.bytes": str(number)})
        self.state.grants["alice"] = [topic]
        if number:
            self.await_accepted(admin.revoke, "alice", previous)
            self.await_accepted(admin.delete_topic, previous)
            self.state.remove_topic(previous)

    def browse(self, _: int) -> None:
        """One session stays valid on all nodes, whichever program they run."""

        def is_loaded() -> bool:
            return console.browse(next(self.balancer), self.state, CONSOLE_USER)

        await_state("the pages of the console", is_loaded, TIMEOUT_S, POLL_S)

    def may_be_outdated(self, send: Callable[..., None], refusal: admin.Refused) -> bool:
        """While it hands over, a controller of 0.13.0 does not know the topics that its successor has created."""
        is_unknown_topic = send is admin.configure and refusal.error is errors.UnknownTopicOrPartitionError
        return is_unknown_topic and self.has_previous_release

    def await_accepted(self, send: Callable[..., None], *arguments: object) -> None:
        """Sends a request to the next node, and repeats it on the others if that node or the controller is restarting."""

        def accepted(attempts: itertools.count) -> bool:
            repeated = next(attempts) > 0
            try:
                send(next(self.next_node), *arguments)
            except ConnectionError:
                return False
            except admin.Refused as refusal:
                if refusal.error in TEMPORARY or self.may_be_outdated(send, refusal):
                    return False
                if not (repeated and refusal.error in DONE_BEFORE):
                    raise
            return True

        await_state(f"{send.__name__}{arguments}", functools.partial(accepted, itertools.count()), TIMEOUT_S, POLL_S)
