"""Transactional producers on librdkafka, with its default settings, continue after brokers were killed.

Each producer commits a record and an offset of its own group in a loop. After each fault, all of them must commit again.
`crates/assembly/broker/src/librdkafka.rs` explains why they would not.
"""

import threading
import time
from collections.abc import Callable

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from harness import Failure, Late, await_state, clients
from harness.faults import Environment

TOPIC, PARTITIONS, PRODUCERS = "restarts", 3, 9
CALL_TIMEOUT_S = 10
RECOVERY_TIMEOUT_S = 90
PAUSE_S = 0.05


def test_restarts(environment: Environment) -> None:
    clients.create_topics(environment.broker.bootstrap, [TOPIC], PARTITIONS)
    workers = [Worker(environment.broker.bootstrap, number) for number in range(PRODUCERS)]
    faults = [environment.kill_all_nodes]
    if environment.long:
        faults = environment.random.choices([environment.kill_all_nodes, environment.kill_node], k=30)
    try:
        for worker in workers:
            worker.start()
        await_commits(workers)
        for fault in faults:
            print(f"  {fault()}", end="", flush=True)
            began = time.monotonic()
            await_commits(workers)
            print(f": all producers committed after {time.monotonic() - began:.1f} s", flush=True)
    finally:
        for worker in workers:
            worker.stopping.set()
    for worker in workers:
        worker.join(RECOVERY_TIMEOUT_S)


def await_commits(workers: list[Worker]) -> None:
    """Waits for two commits of each producer, because the first transaction can have begun earlier."""
    goals = {worker: worker.commits + 2 for worker in workers}

    def waiting() -> list[str]:
        return [f"{worker.name} in {worker.step}" for worker, goal in goals.items() if worker.commits < goal]

    try:
        await_state("commits of all producers", lambda: not waiting(), RECOVERY_TIMEOUT_S)
    except Late as late:
        raise Failure(f"{late}: {', '.join(waiting())}") from None


class Worker(threading.Thread):
    def __init__(self, bootstrap: str, number: int) -> None:
        super().__init__(name=f"restarts-{number}", daemon=True)
        self.partition, self.commits, self.step = number % PARTITIONS, 0, "the start"
        self.stopping = threading.Event()
        self.producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": self.name, "log_level": 0})
        consumer = Consumer({"group.id": f"group-of-{self.name}", "log_level": 0})
        self.group = consumer.consumer_group_metadata()
        consumer.close()

    def run(self) -> None:
        self.call(self.producer.init_transactions)
        while not self.stopping.wait(PAUSE_S):
            try:
                self.producer.begin_transaction()
                self.producer.produce(TOPIC, b"record", partition=self.partition)
                self.call(
                    self.producer.send_offsets_to_transaction,
                    [TopicPartition(TOPIC, self.partition, self.commits)],
                    self.group,
                )
                self.call(self.producer.commit_transaction)
                self.commits += 1
            except KafkaException as error:
                if not error.args[0].txn_requires_abort():
                    self.step = f"a fatal error: {error}"
                    return
                self.call(self.producer.abort_transaction)

    def call(self, function: Callable[..., object], *arguments: object) -> None:
        """Repeats a call that timed out."""
        self.step = function.__name__
        while not self.stopping.is_set():
            try:
                function(*arguments, CALL_TIMEOUT_S)
                return
            except KafkaException as error:
                if not error.args[0].retriable():
                    raise
