"""Logins with PLAIN and SCRAM, and their users, with librdkafka, kafka-python and Java."""

import threading

import pytest
from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.admin import (
    AdminClient, ScramCredentialInfo, ScramMechanism, UserScramCredentialDeletion, UserScramCredentialUpsertion,
)
from .conftest import MECHANISMS, STORES
from kafka import KafkaProducer
from harness import await_state

TOPICS = "org.apache.kafka.tools.TopicCommand"
CA = str(STORES / "ca.pem")
LOGINS = [("PLAIN", "PLAIN"), ("SCRAM", "SCRAM-SHA-256"), ("SCRAM", "SCRAM-SHA-512"), ("SCRAM_TLS", "SCRAM-SHA-512")]
pytestmark = pytest.mark.usefixtures("users")


def protocol(listener):
    return "SASL_SSL" if listener == "SCRAM_TLS" else "SASL_PLAINTEXT"


def librdkafka(broker, listener, mechanism, password="secret", user="alice"):
    return {
        "bootstrap.servers": broker.address(listener), "security.protocol": protocol(listener), "sasl.mechanism": mechanism,
        "sasl.username": user, "sasl.password": password, "ssl.ca.location": CA,
    }


def java(listener, mechanism, password="secret"):
    module = "plain.Plain" if mechanism == "PLAIN" else "scram.Scram"
    return {
        "security.protocol": protocol(listener), "sasl.mechanism": mechanism,
        "sasl.jaas.config": f'org.apache.kafka.common.security.{module}LoginModule required username="alice" password="{password}";',
        "ssl.truststore.location": STORES / "trust.jks", "ssl.truststore.password": "secret",
    }


@pytest.mark.parametrize("listener,mechanism", LOGINS)
def test_valid_logins_are_accepted(broker, tool, listener, mechanism):
    assert AdminClient(librdkafka(broker, listener, mechanism)).list_topics(timeout=20).brokers
    settings = {"security_protocol": protocol(listener), "sasl_mechanism": mechanism, "ssl_cafile": CA}
    producer = KafkaProducer(
        bootstrap_servers=broker.address(listener), sasl_plain_username="alice", sasl_plain_password="secret", **settings,
    )
    producer.send(f"login-{mechanism}", b"value").get(30)
    producer.close()
    output, succeeded = tool(TOPICS, listener, java(listener, mechanism), "--list")
    assert succeeded and f"login-{mechanism}" in output, output


def await_rejection(client, errors):
    """Waits until `error_cb` has received the failed login."""
    await_state("the rejection of the login", lambda: client.poll(0.1) or "_AUTHENTICATION" in errors, 20)


@pytest.mark.parametrize("listener,mechanism", LOGINS)
def test_wrong_passwords_and_unknown_users_are_rejected(broker, tool, listener, mechanism):
    for user, password in [("alice", "wrong"), ("nosuchuser", "secret")]:
        errors = []
        client = AdminClient(librdkafka(broker, listener, mechanism, password, user) | {"error_cb": lambda error: errors.append(error.name())})
        with pytest.raises(KafkaException):
            client.list_topics(timeout=1)
        await_rejection(client, errors)
    output, succeeded = tool(TOPICS, listener, java(listener, mechanism, "wrong"), "--list")
    assert not succeeded and "SaslAuthenticationException" in output, output


def test_clients_authenticate_again_before_their_session_ends(broker):
    """librdkafka ignores the end of sessions below 15 minutes on old versions, so its connection may be replaced; no record is lost."""
    settings = librdkafka(broker, "REAUTH", "PLAIN")
    producer, delivered = Producer(settings), []
    for n in range(12):
        producer.produce("sessions", str(n), on_delivery=lambda error, record: delivered.append(error or record.value()))
        producer.flush(20)
        threading.Event().wait(0.5)
    assert delivered == [str(n).encode() for n in range(12)]


def test_deleted_users_are_disconnected(broker, users):
    upsertion = UserScramCredentialUpsertion("carol", ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 8192), b"secret")
    users.alter_user_scram_credentials([upsertion])["carol"].result(20)
    described = users.describe_user_scram_credentials(["carol"])["carol"].result(20)
    assert [(info.mechanism, info.iterations) for info in described.scram_credential_infos] == [(ScramMechanism.SCRAM_SHA_256, 8192)]
    errors = []
    settings = librdkafka(broker, "SCRAM", "SCRAM-SHA-256", user="carol")
    consumer = Consumer(settings | {"group.id": "carol", "error_cb": lambda error: errors.append(error.name())})
    assert consumer.list_topics(timeout=20).brokers
    users.alter_user_scram_credentials([UserScramCredentialDeletion("carol", ScramMechanism.SCRAM_SHA_256)])["carol"].result(20)
    if not broker.is_kafka:  # Kafka keeps the connections of deleted users.
        with pytest.raises(KafkaException):
            for _ in range(10):
                consumer.list_topics(timeout=2)
        await_rejection(consumer, errors)
    consumer.close()
