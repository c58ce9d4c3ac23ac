"""Disaster recovery between two clusters of Chronik: the source is destroyed under load."""

import threading

import sources
from commands import TIMEOUT_S, Commands
from confluent_kafka import KafkaException
from harness import Failure, await_state, clients, records
from harness.faults import QUICK_RECOVERY
from harness.targets import new_cluster

TOPICS, GROUP = ["plain", "transactions"], "billing"


def test_failover(environment):
    target, commands = environment.broker, Commands(environment.broker)
    kind = "cluster" if environment.long else "chronik"
    with new_cluster(kind, environment.dir / "source", QUICK_RECOVERY | sources.TARGET_SETTINGS) as source:
        source.start()
        clients.create_topics(source.bootstrap, [*TOPICS, "open"], 1)
        hanging = records.producer(source, {"transactional.id": "hanging", "transaction.timeout.ms": 900_000})
        hanging.begin_transaction()
        records.write(hanging, "open", [(None, b"open")])
        commands.mirror("create", "--from", source.bootstrap)
        records.await_copy(source, target, ["open"])
        load = Load(source)
        load.start()
        try:
            await_state("copied records", lambda: min(records.ends(target, TOPICS).values()) > 0, TIMEOUT_S, 0.2)
            # The copy falls behind, so that the group is ahead of it.
            commands.mirror("alter", "--max-rate", "10KB")
            records.await_commit(source, GROUP, "plain", ahead := 10**9)
            await_state("the copied offset", lambda: records.committed(target, GROUP, "plain") == ahead, TIMEOUT_S, 0.2)
            source.kill()
        finally:
            load.stopping.set()
        commands.mirror("failover", "--yes")
        # Only for the comparison.
        source.start()
        for topic in TOPICS:
            copy, original = (
                records.read(cluster, topic, isolation="read_uncommitted") for cluster in (target, source)
            )
            if not copy or copy != original[: len(copy)]:
                raise Failure(
                    f"the {len(copy)} records of {topic} are not a prefix of the {len(original)} of the source"
                )
    check_usable(target)


def check_usable(target):
    topics = [*TOPICS, "open"]
    ends = records.ends(target, topics)
    if (stable := records.ends(target, topics, isolation="read_committed")) != ends:
        raise Failure(f"a transaction hangs: the last stable offsets are {stable}, and the ends {ends}")
    if records.read(target, "open") or any(
        value.startswith(b"aborted") for _, _, value in records.read(target, "transactions")
    ):
        raise Failure("records of an aborted transaction are visible")
    if (offset := records.committed(target, GROUP, "plain")) != ends["plain", 0]:
        raise Failure(f"the group has the offset {offset}, but new records begin at {ends['plain', 0]}")
    for topic in topics:
        records.write(records.producer(target), topic, [(None, b"new")])
        if records.read(target, topic)[-1] != (ends[topic, 0], None, b"new"):
            raise Failure(f"a new record of {topic} was not stored")


class Load(threading.Thread):
    """Writes records, and commits and aborts transactions, until the source fails."""

    def __init__(self, source):
        super().__init__(daemon=True)
        self.stopping = threading.Event()
        self.writer, self.teller = records.producer(source), records.producer(source, {"transactional.id": "teller"})

    def run(self):
        number = 0
        while not self.stopping.wait(0.01):
            number += 1
            outcome, end = (
                (b"committed", self.teller.commit_transaction)
                if number % 3
                else (b"aborted", self.teller.abort_transaction)
            )
            try:
                self.teller.begin_transaction()
                for _ in range(10):
                    self.writer.produce("plain", b"%0100d" % number)
                    self.teller.produce("transactions", b"%s %d" % (outcome, number))
                self.teller.flush(TIMEOUT_S)
                end(TIMEOUT_S)
            except KafkaException:
                return
