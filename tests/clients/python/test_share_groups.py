"""Share groups (KIP-932) in librdkafka, which cannot renew locks: acknowledgements, delivery counts and dead letters."""

import pytest
from adapters import Confluent
from adapters.base import CALL_TIMEOUT_S, Record
from adapters.waiting import WAIT_S, await_partitions
from confluent_kafka import AcknowledgeType, ShareConsumer
from harness import await_state

ACCEPT, RELEASE, REJECT = AcknowledgeType.ACCEPT, AcknowledgeType.RELEASE, AcknowledgeType.REJECT


@pytest.fixture
def client(clients):
    return clients[Confluent.name]


@pytest.fixture
def join(client, topic, name):
    """Adds a member to a group that reads a new topic from its start. Both have the name of the test."""
    topic()
    client.configure_group(name, {"share.auto.offset.reset": "earliest"})

    def member(mode="explicit"):
        consumer = ShareConsumer(
            {
                "bootstrap.servers": client.bootstrap,
                "group.id": name,
                "share.acknowledgement.mode": mode,
                "fetch.wait.max.ms": 50,
            }
        )
        consumer.subscribe([name])
        return consumer

    return member


def send(client, topic, value):
    client.send(topic, [Record(key=b"key", value=value)])


def receive(member):
    """The only record of the next poll that returns any."""
    received = []
    await_state("a record", lambda: received.extend(member.poll(0.2)) or received, CALL_TIMEOUT_S)
    (message,) = received
    assert message.error() is None
    return message


def expect(member, value, delivery_count, answer):
    message = receive(member)
    assert (message.value(), message.delivery_count()) == (value, delivery_count)
    member.acknowledge(message, answer)
    assert list(member.commit_sync(CALL_TIMEOUT_S).values()) == [None]


def test_two_members_hold_different_records_of_one_partition(client, join, name):
    with join() as first, join("implicit") as second:
        send(client, name, b"first")
        assert receive(first).value() == b"first"
        send(client, name, b"second")
        assert receive(second).value() == b"second"
    # The end of a member releases the records that it has not acknowledged.
    with join("implicit") as member:
        received = set()
        await_state(
            "the second delivery",
            lambda: (
                received.update((one.value(), one.delivery_count()) for one in member.poll(0.2))
                or (b"first", 2) in received
            ),
            WAIT_S,
        )


def test_only_released_records_return(client, join, name):
    with join() as member:
        for value, answers in (
            (b"accepted", [ACCEPT]),
            (b"released", [RELEASE, RELEASE, ACCEPT]),
            (b"rejected", [REJECT]),
        ):
            send(client, name, value)
            for count, answer in enumerate(answers, 1):
                expect(member, value, count, answer)
    send(client, name, b"last")
    with join() as member:
        expect(member, b"last", 1, ACCEPT)


def test_dead_letters_have_only_headers_by_default(client, join, name):
    letters = f"dlq.{name}"
    client.create_topic(letters, config={"errors.deadletterqueue.group.enable": "true"})
    await_partitions(client, letters, 1)
    client.configure_group(name, {"errors.deadletterqueue.topic.name": letters, "share.delivery.count.limit": "2"})
    with join() as member:
        for offset, answers in enumerate([[REJECT], [RELEASE, RELEASE]]):
            send(client, name, b"value")
            for count, answer in enumerate(answers, 1):
                expect(member, b"value", count, answer)
            (letter,) = client.read(letters, 1, offset=offset)
            headers = {key.removeprefix("__dlq.errors."): value.decode() for key, value in letter.headers}
            assert headers.pop("message")
            assert headers == {
                "topic": name,
                "partition": "0",
                "offset": str(offset),
                "group": name,
                "delivery.count": str(len(answers)),
            }
            assert (letter.key, letter.value) == (None, None)
