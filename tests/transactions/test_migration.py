"""Migration from Kafka to Chronik and back with MirrorMaker, as docs/migrating.md describes it. MirrorMaker is killed on both ways.

Orders are written and billed, first on one cluster and then on the other. No order may be lost or billed twice.
"""

import re
import textwrap
import time

from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic

import applications
from harness import REPOSITORY, Failure, await_state, free_ports, programs
from harness.targets import new_cluster

TOPIC, GROUP, PARTITIONS, RETENTION_MS = "sales", "billing", 3, "86400000"
COPY_TIMEOUT_S = 300
CALL_TIMEOUT_S = 30


def test_migration(environment):
    applications.install_mirror_maker()
    orders = 200_000 if environment.long else 20_000
    with new_cluster("kafka", environment.dir / "kafka") as kafka:
        kafka.start()
        clusters = {"kafka": kafka.bootstrap, "chronik": environment.broker.bootstrap}
        admin = AdminClient({"bootstrap.servers": kafka.bootstrap, "log_level": 0})
        admin.create_topics([NewTopic(TOPIC, PARTITIONS, 1, config={"retention.ms": RETENTION_MS})])[TOPIC].result(CALL_TIMEOUT_S)
        shop = Shop()
        migrate(environment.dir, shop, orders, clusters, "kafka", "chronik")
        admin.delete_topics([TOPIC])[TOPIC].result(CALL_TIMEOUT_S)
        migrate(environment.dir, shop, orders, clusters, "chronik", "kafka")


def migrate(folder, shop, orders, clusters, source, target):
    """Executes the steps of docs/migrating.md."""
    began = time.monotonic()
    shop.write(clusters[source], orders)
    shop.bill(clusters[source])
    file = folder / f"{source}-to-{target}.properties"
    file.write_text(mirror_settings(clusters, source, target))
    mirror = programs.Program(folder / f"{source}-to-{target}", applications.mirror_maker(file))
    copy = Copy(clusters[target])

    def await_copy(what, condition):
        def reached():
            mirror.check_alive()
            copy.read()
            return condition()
        await_state(what, reached, COPY_TIMEOUT_S)

    mirror.launch()
    try:
        await_copy("first copied record", lambda: copy.values)
        mirror.kill()
        copied_before = len(copy.values)
        mirror.launch()
        shop.write(clusters[source], orders)
        shop.bill(clusters[source])
        while (copied := len(copy.values)) < len(shop.orders):
            await_copy(f"more than {copied} copies of {len(shop.orders)} records", lambda: len(copy.values) > copied)
        if sorted(copy.values) != sorted(shop.orders):
            raise Failure(f"{target} has {len(copy.values)} records of {len(shop.orders)} orders, {len(set(copy.values))} are different")
        await_copy("translation of the group's offsets", lambda: copy.committed_offsets() == copy.end_offsets)
    finally:
        mirror.kill()
    copy.check_config()
    shop.write(clusters[target], 100)
    shop.bill(clusters[target])
    print(f"  {source} to {target}: killed MirrorMaker after {copied_before} of {len(shop.orders)} records, "
          f"migrated after {time.monotonic() - began:.1f} s", flush=True)


def mirror_settings(clusters, source, target):
    """The example of the documentation with the addresses of this test. The names are exchanged for the way back."""
    text = textwrap.dedent(re.search(r"```properties\n(.*?)\n *```", (REPOSITORY / "docs/migrating.md").read_text(), re.S)[1])
    names = {"kafka": source, "chronik": target}
    text = re.sub(r"(?<![\w.])(kafka|chronik)\b(?!\.example)", lambda name: names[name[0]], text)
    for name, bootstrap in clusters.items():
        text = re.sub(rf"^{name}\.bootstrap\.servers = .*", f"{name}.bootstrap.servers = {bootstrap}", text, flags=re.M)
    return re.sub(r"^listeners = .*", f"listeners = http://127.0.0.1:{free_ports(1)[0]}", text, flags=re.M)


class Shop:
    """Writes orders, and bills each of them once."""

    def __init__(self):
        self.orders, self.billed = [], []

    def write(self, bootstrap, count):
        # 0 removes the limit of 100,000 records.
        producer = Producer({
            "bootstrap.servers": bootstrap, "enable.idempotence": True, "queue.buffering.max.messages": 0, "log_level": 0,
        })
        for number in range(len(self.orders), len(self.orders) + count):
            self.orders.append(b"%d" % number)
            producer.produce(TOPIC, self.orders[-1], partition=number % PARTITIONS)
        if producer.flush(CALL_TIMEOUT_S):
            raise Failure("the orders were not acknowledged")

    def bill(self, bootstrap):
        """Bills the orders that follow the committed offsets of the group."""
        consumer = Consumer({
            "bootstrap.servers": bootstrap, "group.id": GROUP, "enable.auto.commit": False, "auto.offset.reset": "earliest", "log_level": 0,
        })
        consumer.subscribe([TOPIC])

        def billed():
            self.billed += [message.value() for message in consumer.consume(10_000, 0.1) if not message.error()]
            return len(self.billed) >= len(self.orders)

        await_state("bills for all orders", billed, COPY_TIMEOUT_S)
        if sorted(self.billed) != sorted(self.orders):
            raise Failure(f"{len(self.billed)} bills for {len(self.orders)} orders, {len(set(self.billed))} are different")
        consumer.commit(asynchronous=False)
        consumer.close()


class Copy:
    """The topic and the group on the new cluster."""

    def __init__(self, bootstrap):
        self.values, self.end_offsets = [], {}
        self.admin = AdminClient({"bootstrap.servers": bootstrap, "log_level": 0})
        self.consumer = Consumer({
            "bootstrap.servers": bootstrap, "group.id": "unused", "enable.auto.commit": False, "isolation.level": "read_committed",
            "auto.offset.reset": "earliest", "topic.metadata.refresh.interval.ms": 1000, "log_level": 0,
        })
        self.consumer.assign([TopicPartition(TOPIC, partition, 0) for partition in range(PARTITIONS)])

    def read(self):
        for message in self.consumer.consume(10_000, 0.1):
            # The topic does not exist at first.
            if not message.error():
                self.values.append(message.value())
                self.end_offsets[message.partition()] = message.offset() + 1

    def committed_offsets(self):
        wanted = ConsumerGroupTopicPartitions(GROUP, [TopicPartition(TOPIC, partition) for partition in range(PARTITIONS)])
        found = self.admin.list_consumer_group_offsets([wanted])[GROUP].result(CALL_TIMEOUT_S)
        return {partition.partition: partition.offset for partition in found.topic_partitions}

    def check_config(self):
        resource = ConfigResource(ConfigResource.Type.TOPIC, TOPIC)
        retention = self.admin.describe_configs([resource])[resource].result(CALL_TIMEOUT_S)["retention.ms"].value
        if retention != RETENTION_MS:
            raise Failure(f"the copied topic has retention.ms={retention}")
