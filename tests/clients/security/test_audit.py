"""The audit log of Chronik: logins, denials and changes, and its limits."""

import json

import pytest
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from harness import await_state
from .test_tls import certificate, librdkafka

TOPIC = "__chronik_audit"
# Different events of one kind in a minute; the test can touch two of them.
EVENTS_MAX = 500


@pytest.fixture
def events(broker):
    """Returns all events so far."""
    if broker.is_kafka:
        pytest.skip("Kafka writes such events to its log output only")
    client = Consumer({"bootstrap.servers": broker.address("PLAINTEXT"), "group.id": "audit"})
    found = []

    def read():
        if not client.assignment():
            topic = client.list_topics(TOPIC, timeout=20).topics[TOPIC]
            client.assign([TopicPartition(TOPIC, index, OFFSET_BEGINNING) for index in topic.partitions])
        while record := client.poll(0.5):
            if not record.error():
                found.append(json.loads(record.value()))
        return found

    yield read
    client.close()


def plain(broker, user, password):
    return AdminClient({
        "bootstrap.servers": broker.address("PLAIN"), "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
        "sasl.username": user, "sasl.password": password,
    })


def test_logins_denials_and_changes_are_recorded(broker, events):
    alice, bob = plain(broker, "alice", "secret"), plain(broker, "bob", "other")
    alice.create_topics([NewTopic("audited", 1, 1)])["audited"].result(20)
    with pytest.raises(KafkaException):
        bob.delete_topics(["audited"])["audited"].result(20)
    with pytest.raises(KafkaException):
        plain(broker, "alice", "wrong").list_topics(timeout=2)
    librdkafka(broker, "MUTUAL", **certificate("alice.pem")).list_topics(timeout=20)
    expected = [
        ("login", "User:alice", "PLAIN"), ("login", "User:OU=Clients,O=Example,CN=alice", "certificate"), ("change", "User:alice", "create topic audited"),
        ("denied", "User:bob", "Delete Topic:audited"), ("failed_login", "", 'invalid credentials of user "alice"'),
    ]

    def recorded():
        known = {(event["event"], event["principal"], event["action"]) for event in events()}
        return all(event in known for event in expected)

    await_state("the events", recorded, 30)


def test_a_client_cannot_fill_the_audit_log(broker, events):
    alice, bob = plain(broker, "alice", "secret"), plain(broker, "bob", "other")
    names = [f"forbidden-{n}" for n in range(5_000)]
    for result in bob.delete_topics(names).values():
        with pytest.raises(KafkaException):
            result.result(60)
    alice.create_topics([NewTopic("after-denials", 1, 1)])["after-denials"].result(20)
    await_state("the change", lambda: any(event["action"] == "create topic after-denials" for event in events()), 30)
    denied = [event for event in events() if event["event"] == "denied" and "forbidden-" in event["action"]]
    assert 0 < len(denied) <= 2 * EVENTS_MAX
