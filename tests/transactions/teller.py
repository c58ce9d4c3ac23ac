"""Teller on librdkafka: executes the orders of `orders` in transactions. See test_bank.py.

teller.py BOOTSTRAP TRANSACTIONAL_ID classic|consumer
"""

import random
import sys
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

GROUP, ORDERS, ACCOUNTS, PARTITIONS = "tellers", "orders", "accounts", 4
ORDERS_PER_TRANSACTION = 20
# Without a limit, librdkafka can wait forever after the end of a coordinator.
CALL_TIMEOUT_S = 10
RETRY_S = 0.1
ABORTED = 0.1
# The exit code of a teller that another one with its transactional ID has replaced.
FENCED = 3


def main(bootstrap, transactional_id, protocol):
    common = {
        "bootstrap.servers": bootstrap, "reconnect.backoff.max.ms": 200, "log_level": 0,
        # After a new bootstrap, librdkafka 2.16 sends offsets of transactions to a connection that is closed, and waits forever.
        "metadata.recovery.strategy": "none",
    }
    producer = Producer({**common, "transactional.id": transactional_id, "transaction.timeout.ms": 20_000, "linger.ms": 0})
    # With the consumer protocol, a new process cannot take the instance ID of a killed one.
    classic = {
        "group.instance.id": transactional_id, "heartbeat.interval.ms": 1000, "partition.assignment.strategy": "range",
        # Longer than any failover. If the session ends between two polls, librdkafka 2.16 sends heartbeats without its member ID, and is fenced.
        "session.timeout.ms": 30_000,
    }
    consumer = Consumer({
        **common, "group.id": GROUP, "group.protocol": protocol, "isolation.level": "read_committed",
        "auto.offset.reset": "earliest", "enable.auto.commit": False, **(classic if protocol == "classic" else {}),
    })
    until_done(producer.init_transactions)
    consumer.subscribe([ORDERS])
    while True:
        orders = consumer.consume(ORDERS_PER_TRANSACTION, 0.1)
        for message in orders:
            if message.error():
                raise KafkaException(message.error())
        if orders:
            legs = []
            try:
                committed = transfer(producer, consumer, orders, legs)
            except KafkaException as error:
                if error.args[0].fatal():
                    raise
                print(error, file=sys.stderr, flush=True)
                until_done(producer.abort_transaction)
                committed = False
            # An aborted leg without an offset was never written.
            print("commit" if committed else "abort", *(leg for leg in legs if leg), flush=True)
            if not committed:
                rewind(consumer)


def transfer(producer, consumer, orders, legs):
    """Writes two legs for each order, and commits them together with the offsets of the orders."""
    def delivered(order):
        return lambda error, message: None if error else legs.append(f"{order}:{message.partition()}@{message.offset()}")

    producer.begin_transaction()
    for message in orders:
        order, sender, receiver, amount = map(int, message.value().split(b","))
        for account, change in (sender, -amount), (receiver, amount):
            producer.produce(ACCOUNTS, b"%d,%d" % (order, change), b"%d" % account, account % PARTITIONS, delivered(order))
    positions = consumer.position([TopicPartition(ORDERS, p) for p in {message.partition() for message in orders}])
    producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata(), CALL_TIMEOUT_S)
    if random.random() < ABORTED:
        until_done(producer.abort_transaction)
        return False
    until_done(producer.commit_transaction)
    return True


def until_done(call):
    """Repeats a call that timed out."""
    while True:
        try:
            return call(CALL_TIMEOUT_S)
        except KafkaException as error:
            if not error.args[0].retriable():
                raise


def committed_offsets(consumer):
    """The offsets of the group. The call fails while the coordinator changes."""
    while True:
        try:
            return consumer.committed(consumer.assignment(), CALL_TIMEOUT_S)
        except KafkaException as error:
            if error.args[0].fatal():
                raise
            time.sleep(RETRY_S)


def rewind(consumer):
    """Continues at the committed offsets."""
    for partition in committed_offsets(consumer):
        partition.offset = max(partition.offset, 0)
        consumer.seek(partition)


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except KafkaException as error:
        print(error, file=sys.stderr, flush=True)
        # A fenced consumer reports the code _FATAL.
        sys.exit(FENCED if error.args[0].fatal() or error.args[0].code() == KafkaError._FATAL else 1)
