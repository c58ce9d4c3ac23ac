"""Clients that run in threads while a test changes the cluster. Each repeats a round of work, and fails at a failed write."""

import threading
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import ShareConsumer
from harness import await_state, clients, records
from harness.tier import TIMEOUT_S
from harness.writers import VALUE_BYTES, Writer

PAUSE_S = 0.1
# No writer has a smaller round.
SMALL_ROUND_BYTES = 32 << 10
KEYS = 12


class Load:
    """Calls each function again and again, until the end of the context."""

    def __init__(self, *works):
        self.rounds = dict.fromkeys(works, 0)
        self.stopped = threading.Event()
        self.threads = ThreadPoolExecutor(len(works))

    def __enter__(self):
        self.running = [self.threads.submit(self.repeat, work) for work in self.rounds]
        return self

    def __exit__(self, kind, *_):
        self.stopped.set()
        self.threads.shutdown()
        if kind is None:
            for thread in self.running:
                thread.result()

    def repeat(self, work):
        while not self.stopped.wait(PAUSE_S):
            work()
            self.rounds[work] += 1

    def await_round(self):
        """Waits until each function has made a round that began after this call."""
        before = dict(self.rounds)

        def has_advanced():
            for thread in self.running:
                if thread.done():
                    thread.result()
            return all(self.rounds[work] >= count + 2 for work, count in before.items())

        await_state("a round of each client", has_advanced, 2 * TIMEOUT_S)


class TransactionWriter(Writer):
    """Aborts every third transaction, after its records were acknowledged."""

    def __init__(self, cluster, random, topic):
        super().__init__(cluster, random, "teller")
        self.topic = topic
        self.transactions = 0

    def write_round(self):
        self.transactions += 1
        self.begin()
        self.write(self.topic, 0, SMALL_ROUND_BYTES)
        self.end(commits=self.transactions % 3 != 2)


class KeyWriter:
    """Overwrites a few keys. The index of a pair in `written` is its offset."""

    def __init__(self, cluster, random, topic):
        self.producer = records.producer(cluster, {"reconnect.backoff.max.ms": 200, "retry.backoff.max.ms": 200})
        self.random = random
        self.topic = topic
        self.written = []

    def write_round(self):
        pairs = [
            (b"key%d" % self.random.randrange(KEYS), self.random.randbytes(VALUE_BYTES))
            for _ in range(SMALL_ROUND_BYTES // VALUE_BYTES)
        ]
        records.write(self.producer, self.topic, pairs)
        self.written += pairs


class CommittedReader(clients.Reader):
    """`found` has each offset and value in the order of their arrival."""

    def __init__(self, cluster, topic):
        super().__init__(cluster.bootstrap, [topic], 1)
        self.found = []

    def poll(self):
        self.found += [(message.offset(), message.value()) for message in self.read()]

    def close(self):
        self.consumer.close()


class QueueReader:
    """A member of a share group that reads committed records. After a change of leader, it can get a record again."""

    def __init__(self, cluster, topic):
        config = {"share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed"}
        clients.configure_group(cluster.bootstrap, "workers", config)
        self.consumer = ShareConsumer(
            {
                "bootstrap.servers": cluster.bootstrap,
                "group.id": "workers",
                "fetch.wait.max.ms": 100,
                "reconnect.backoff.max.ms": 200,
                "log_level": 0,
            }
        )
        self.consumer.subscribe([topic])
        self.found = set()

    def poll(self):
        self.found |= {
            (message.offset(), message.value()) for message in self.consumer.poll(0.1) if not message.error()
        }

    def close(self):
        self.consumer.close()
