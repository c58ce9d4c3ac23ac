"""The `chronik` command line on secured listeners, with the properties of Kafka's clients."""

import pytest

from .conftest import STORES

JKS = {"ssl.truststore.location": STORES / "trust.jks", "ssl.truststore.password": "secret"}
PEM = {"ssl.truststore.location": STORES / "ca.pem"}
ALICE = {"sasl.username": "alice", "sasl.password": "secret"}
PLAIN_LOGIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="secret";'


def chronik(broker, listener, properties, *arguments):
    options = [word for key, value in properties.items() for word in ("-X", f"{key}={value}")]
    return broker.node.attempt(*arguments, "-b", broker.address(listener), *options)


@pytest.mark.parametrize("listener, properties", [
    ("JKS", {"security.protocol": "SSL", **JKS}),
    ("PEM", {"security.protocol": "SSL", **PEM}),
    ("PLAIN", {"security.protocol": "SASL_PLAINTEXT", "sasl.jaas.config": PLAIN_LOGIN}),
    ("SCRAM_TLS", {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512", **PEM, **ALICE}),
])
def test_records_pass_through_secured_listeners(broker, users, listener, properties):
    topic = f"command-line-{listener.lower()}"
    created = chronik(broker, "PLAINTEXT", {}, "topic", "create", topic)
    assert created.returncode == 0, created.stderr
    produced = chronik(broker, listener, properties, "produce", topic, "hello")
    assert produced.returncode == 0, produced.stderr
    consumed = chronik(broker, listener, properties, "consume", topic, "--all")
    assert (consumed.returncode, consumed.stdout) == (0, "hello\n"), consumed.stderr


def test_the_user_of_a_client_certificate_has_its_own_rights(broker):
    certificate = {"security.protocol": "SSL", **PEM, "ssl.keystore.location": STORES / "alice.pem"}
    assert chronik(broker, "MUTUAL", certificate, "topic", "list").returncode == 0
    produced = chronik(broker, "MUTUAL", certificate, "produce", "any", "hello")
    assert (produced.returncode, "not authorized" in produced.stderr) == (7, True), produced.stderr


@pytest.mark.parametrize("listener, properties, exit_code, message", [
    ("PLAIN", {"security.protocol": "SASL_PLAINTEXT", **ALICE, "sasl.password": "wrong"}, 7, "the login failed"),
    ("SCRAM", {"security.protocol": "SASL_PLAINTEXT", **ALICE}, 7, "does not support PLAIN, but SCRAM-SHA-"),
    ("PEM", {"security.protocol": "SSL", "ssl.truststore.location": STORES / "other-ca.pem"}, 6, "the TLS handshake failed"),
    ("PEM", {"security.protocol": "SSL", "ssl.truststore.location": "missing.pem"}, 3, "missing.pem"),
])
def test_errors_name_the_cause(broker, listener, properties, exit_code, message):
    result = chronik(broker, listener, properties, "topic", "list")
    assert result.returncode == exit_code, result.stderr
    assert message in result.stderr
