"""Logins with OAUTHBEARER: tokens of a local identity provider, with librdkafka and Java, and forged tokens."""

import json
import threading
import time

import pytest
from confluent_kafka import KafkaException, Producer
from confluent_kafka.admin import AdminClient
from harness import await_state

TOPICS = "org.apache.kafka.tools.TopicCommand"


def librdkafka(broker, token):
    """`token` returns a token and its lifetime in seconds."""

    def callback(_):
        text, lifetime_s = token()
        return text, time.time() + lifetime_s

    return {
        "bootstrap.servers": broker.address("TOKEN"), "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER",
        "oauth_cb": callback,
    }


def is_accepted(broker, token):
    """Whether a client can log in with a token."""
    errors = []
    client = AdminClient(librdkafka(broker, lambda: (token, 600)) | {"error_cb": lambda error: errors.append(error.name())})
    result = []

    def ask():
        client.poll(0.05)
        try:
            result.append(bool(client.list_topics(timeout=1).brokers))
        except KafkaException:
            pass
        return result or "_AUTHENTICATION" in errors

    await_state("the result of the login", ask, 20)
    return bool(result)


def test_tokens_of_the_provider_are_accepted(broker, provider, tool):
    assert is_accepted(broker, provider.token("alice"))
    settings = {
        "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER",
        "sasl.login.callback.handler.class": "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
        "sasl.oauthbearer.token.endpoint.url": f"{provider.url}/token",
        "sasl.jaas.config": 'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required clientId="alice" clientSecret="secret";',
    }
    output, succeeded = tool(TOPICS, "TOKEN", settings, "--list")
    assert succeeded, output


def test_forged_and_foreign_tokens_are_rejected(broker, provider):
    key = provider.keys[0]
    public = json.dumps(key.public).encode()
    for name, token in {
        "unsigned": provider.token("alice", header={"alg": "none"}),
        "signed with the public key as a secret": provider.token("alice", header={"alg": "HS256"}, secret=public),
        "for another audience": provider.token("alice", aud="billing"),
        "of another issuer": provider.token("alice", iss="https://other.example"),
        "expired": provider.token("alice", lifetime_s=-60),
        "signed by another key": provider.token("alice", header={"kid": "first"}, key=provider.add_key("other")),
    }.items():
        assert not is_accepted(broker, token), name


def test_a_new_key_is_requested_once_and_unknown_keys_do_not_flood_the_provider(broker, provider):
    if broker.is_kafka:
        pytest.skip("Kafka rejects the first login with a new key")
    before = provider.requests
    new = provider.token("alice", key=provider.add_key("new"))
    # The broker may have requested the keys in the last 10 s.
    await_state("the login with a new key", lambda: is_accepted(broker, new), 30)
    requests = provider.requests
    assert requests <= before + 3
    forged = [provider.token("alice", header={"kid": f"unknown-{n}"}) for n in range(20)]
    threads = [threading.Thread(target=is_accepted, args=(broker, token)) for token in forged]
    begin = time.monotonic()
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert provider.requests - requests <= 1 + (time.monotonic() - begin) / 10
    assert is_accepted(broker, provider.token("alice")), "the previous keys remain valid"


def test_clients_continue_after_the_end_of_their_token(broker, provider):
    lifetime_s = 3
    producer = Producer(librdkafka(broker, lambda: (provider.token("alice", lifetime_s=lifetime_s), lifetime_s)))
    delivered, begin = [], time.monotonic()
    while time.monotonic() - begin < 2 * lifetime_s:
        producer.produce("tokens", b"value", on_delivery=lambda error, record: delivered.append(error))
        producer.flush(20)
        threading.Event().wait(0.3)
    assert delivered and not any(delivered)
