"""Applications that use a cluster during a procedure: a keyed producer and a consumer group of librdkafka."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from threading import Event

from confluent_kafka import Consumer, Producer
from control_plane import until


class Load:
    def __init__(self, release):
        self.settings = {"bootstrap.servers": release.bootstrap, "log_level": 0, **release.client}
        self.sent = 0
        self.errors = []
        self.received = set()
        self.stopped = Event()

    def work(self):
        producer = Producer(self.settings)
        consumer = Consumer(self.settings | {"group.id": "billing", "auto.offset.reset": "earliest"})
        consumer.subscribe(["orders"])

        while not self.stopped.wait(0.1):
            producer.produce(
                "orders", "x" * 1000, str(self.sent), on_delivery=lambda error, _: error and self.errors.append(error)
            )
            producer.poll(0)
            self.sent += 1
            self.received |= {int(record.key()) for record in consumer.consume(1000, 0) if not record.error()}

        consumer.close()
        producer.flush(10)

    def progresses(self):
        """Waits until all records so far and 20 new ones have arrived, and returns their keys."""
        keys = set(range(self.sent + 20))
        until("the group has received all records", lambda: self.received >= keys)
        assert not self.errors
        return keys


@contextmanager
def in_use(release):
    release.chronik("topic", "create", "orders", "--partitions", "6")
    load = Load(release)
    with ThreadPoolExecutor() as pool:
        worker = pool.submit(load.work)
        try:
            load.progresses()
            yield load
            keys = load.progresses()
        finally:
            load.stopped.set()
            worker.result()

    stored = release.chronik("consume", "orders", "--all", "-f", "%k\\n")
    assert set(map(int, stored.split())) >= keys
    release.chronik("cluster", "health", "--nodes", str(len(release.ready())), "--wait", "60s")
