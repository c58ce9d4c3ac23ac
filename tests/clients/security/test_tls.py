"""TLS: every format of key stores, and client certificates, with librdkafka, kafka-python and Java."""

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient
from .conftest import STORES
from kafka import KafkaConsumer, KafkaProducer
from kafka.errors import KafkaError

ENCRYPTED = ["JKS", "PKCS12", "PEM"]
CA = str(STORES / "ca.pem")
TOPICS = "org.apache.kafka.tools.TopicCommand"
JAVA = {"security.protocol": "SSL", "ssl.truststore.location": STORES / "trust.jks", "ssl.truststore.password": "secret",
        "default.api.timeout.ms": 8000, "request.timeout.ms": 4000}


def librdkafka(broker, listener, **settings):
    settings = {key.replace("_", "."): value for key, value in settings.items()}
    return AdminClient({"bootstrap.servers": broker.address(listener), "security.protocol": "SSL", "ssl.ca.location": CA, **settings})


def certificate(name):
    return {"ssl_certificate_location": str(STORES / name), "ssl_key_location": str(STORES / name)}


@pytest.mark.parametrize("listener", ENCRYPTED)
def test_librdkafka_connects_with_tls(broker, listener):
    assert librdkafka(broker, listener).list_topics(timeout=20).brokers


@pytest.mark.parametrize("listener", ENCRYPTED)
def test_kafka_python_produces_and_consumes_with_tls(broker, listener):
    settings = {"bootstrap_servers": broker.address(listener), "security_protocol": "SSL", "ssl_cafile": CA}
    topic, values = f"tls-{listener}", [bytes([i]) * 50_000 for i in range(40)]
    producer = KafkaProducer(**settings)
    for value in values:
        producer.send(topic, value)
    producer.flush(30)
    producer.close()
    consumer = KafkaConsumer(topic, auto_offset_reset="earliest", consumer_timeout_ms=20_000, **settings)
    received = [record.value for _, record in zip(values, consumer)]
    consumer.close()
    assert received == values


@pytest.mark.parametrize("listener", ENCRYPTED)
def test_java_connects_with_tls(tool, listener):
    output, succeeded = tool(TOPICS, listener, JAVA, "--list")
    assert succeeded, output


def test_valid_client_certificate_is_accepted(broker, tool):
    assert librdkafka(broker, "MUTUAL", **certificate("alice.pem")).list_topics(timeout=20).brokers
    store = {"ssl.keystore.type": "PEM", "ssl.keystore.location": STORES / "alice.pem"}
    output, succeeded = tool(TOPICS, "MUTUAL", JAVA | store, "--list")
    assert succeeded, output


@pytest.mark.parametrize("name", ["expired.pem", "self-signed.pem", None])
def test_invalid_or_missing_client_certificate_is_rejected(broker, tool, name):
    with pytest.raises(KafkaException):
        librdkafka(broker, "MUTUAL", **(certificate(name) if name else {})).list_topics(timeout=3)
    store = {"ssl.keystore.type": "PEM", "ssl.keystore.location": STORES / name} if name else {}
    output, succeeded = tool(TOPICS, "MUTUAL", JAVA | store, "--list")
    assert not succeeded and "SslAuthenticationException" in output, output


def test_client_without_tls_is_rejected(broker):
    with pytest.raises(KafkaError):
        KafkaProducer(bootstrap_servers=broker.address("JKS"), bootstrap_timeout_ms=3000)
