"""Clients in five languages against three nodes with a cluster secret, an authorizer, and no listener for clients without authentication.

Each client is a program that logs in as alice, writes the number of each of the three partitions of `TOPIC` to that partition, reads them
in the group `TOPIC`, and prints `read VALUE` for each. Its other environment variables are `BOOTSTRAP`, `CA`, `METHOD` (a SASL mechanism
or `certificate`) and `SECRET` (a password, a token, or the file of a key and its certificate).
"""

import os
import re
import secrets
import signal
import subprocess
import sys
import time
from contextlib import closing, contextmanager

import pytest
import suites
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import (
    AclBinding, AclOperation, AclPermissionType, AdminClient, NewTopic, OffsetSpec, ResourcePatternType, ResourceType,
)
from harness import CACHE, Cluster, await_state, paths
from harness.identity_provider import AUDIENCE, ISSUER
from harness.installation import JAVA
from harness.settings import common_settings

from .conftest import MECHANISMS, STORES

pytestmark = pytest.mark.skipif(suites.is_kafka(), reason="Kafka has no cluster.secret")

TIMEOUT_S = 60
CA = STORES / "ca.pem"
CLIENTS = ["franz-go", "java", "kafka-python", "kafkajs", "kcat"]
SASL = ["PLAIN", *MECHANISMS, "OAUTHBEARER"]
# Debian's kcat sends only unsigned tokens, and its old librdkafka repeats a part of the SCRAM nonce, which Kafka rejects too.
NOT_IN_KCAT = [*MECHANISMS, "OAUTHBEARER"]
PARTITIONS = {0, 1, 2}
JAVA_SECURITY = "org.apache.kafka.common.security"
SETTINGS = common_settings(3) | {
    "cluster.secret": secrets.token_hex(32),
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:admin",
    "listener.security.protocol.map": "SASL_SSL:SASL_SSL,SSL:SSL,CONTROLLER:PLAINTEXT",
    "sasl.enabled.mechanisms": ",".join(SASL),
    "listener.name.sasl_ssl.plain.sasl.jaas.config": f'{JAVA_SECURITY}.plain.PlainLoginModule required user_admin="secret" user_alice="secret";',
    "bootstrap.scram.credentials": ",".join(f"{mechanism}=[name=alice,password=secret]" for mechanism in MECHANISMS),
    "sasl.oauthbearer.expected.issuer": ISSUER, "sasl.oauthbearer.expected.audience": AUDIENCE,
    "listener.name.ssl.ssl.client.auth": "required", "ssl.truststore.location": CA, "ssl.keystore.password": "secret",
    "ssl.principal.mapping.rules": "RULE:^.*CN=([a-z]+).*$/$1/",
}


class SecuredCluster(Cluster):
    """Each node has another format of key store."""

    def __init__(self, folder, provider):
        super().__init__(folder, 3, SETTINGS | {"sasl.oauthbearer.jwks.endpoint.url": f"{provider.url}/keys"})
        self.provider = provider
        for node, store in zip(self.nodes, ["server.pem", "server-keytool.p12", "server.jks"]):
            node.listeners = ["SASL_SSL", "SSL"]
            node.settings["ssl.keystore.location"] = STORES / store

    def start(self):
        super().start()
        self.admin = AdminClient(self.librdkafka("PLAIN", "admin"))

    def address(self, listener):
        return ",".join(node.address_of(listener) for node in self.nodes)

    def connection(self, method):
        protocol = "SSL" if method == "certificate" else "SASL_SSL"
        return {"bootstrap.servers": self.address(protocol), "security.protocol": protocol}

    def librdkafka(self, method, user, secret="secret"):
        settings = self.connection(method) | {"ssl.ca.location": str(CA)}
        if method == "certificate":
            return settings | {"ssl.certificate.location": secret, "ssl.key.location": secret}
        return settings | {"sasl.mechanism": method, "sasl.username": user, "sasl.password": secret}

    def java(self, method, user, secret="secret"):
        settings = self.connection(method) | {"ssl.truststore.type": "PEM", "ssl.truststore.location": CA}
        if method == "certificate":
            return settings | {"ssl.keystore.type": "PEM", "ssl.keystore.location": secret}
        module = "plain.PlainLoginModule" if method == "PLAIN" else "scram.ScramLoginModule"
        login = f'{module} required username="{user}" password="{secret}"'
        if method == "OAUTHBEARER":
            login = f'oauthbearer.OAuthBearerLoginModule required clientId="{user}" clientSecret="any"'
            settings |= {"sasl.login.callback.handler.class": f"{JAVA_SECURITY}.oauthbearer.OAuthBearerLoginCallbackHandler",
                         "sasl.oauthbearer.token.endpoint.url": f"{self.provider.url}/token"}
        return settings | {"sasl.mechanism": method, "sasl.jaas.config": f"{JAVA_SECURITY}.{login};"}

    def new_topic(self, replicas=3):
        """Returns the name of a topic with one leader on each node, as soon as all leaders serve it."""
        name = f"secured-{secrets.token_hex(6)}"
        assignment = [[(partition + n) % 3 + 1 for n in range(replicas)] for partition in PARTITIONS]
        self.admin.create_topics([NewTopic(name, len(PARTITIONS), replica_assignment=assignment)])[name].result(TIMEOUT_S)

        def served():
            self.admin.list_topics(timeout=TIMEOUT_S)  # Otherwise librdkafka remembers that a node did not know the topic yet.
            ends = self.admin.list_offsets({TopicPartition(name, partition): OffsetSpec.latest() for partition in PARTITIONS}, request_timeout=5)
            return not any([end.exception() for end in ends.values()])

        await_state(f"the leaders of {name}", served, TIMEOUT_S)
        return name

    def await_metadata(self):
        """Nodes apply metadata in order: a node that serves a new topic has all earlier users and rights."""
        self.new_topic(replicas=1)

    def failed_logins(self):
        return self.metric('chronik_connections_closed_total{reason="login"}')

    def allow(self, user, kind, operation):
        entry = AclBinding(kind, "secured-", ResourcePatternType.PREFIXED, f"User:{user}", "*", operation, AclPermissionType.ALLOW)
        self.admin.create_acls([entry])[entry].result(TIMEOUT_S)


@pytest.fixture(scope="module")
def broker(tmp_path_factory, provider):
    """Replaces the single node, also in the fixture `tool`."""
    with SecuredCluster(tmp_path_factory.mktemp("cluster"), provider) as cluster:
        cluster.start()
        for kind in ResourceType.TOPIC, ResourceType.GROUP:
            cluster.allow("alice", kind, AclOperation.ALL)
        cluster.await_metadata()
        yield cluster
        del cluster.admin
        cluster.stop()


@contextmanager
def round_trip(cluster, client, method, secret, output):
    """The process of a client. Its output is also part of the report of a failed test."""
    arguments = {
        "franz-go": [CACHE / "go/roundtrip"],
        "java": [*JAVA, "chronik.RoundTrip", *(word for pair in cluster.java(method, "alice", secret).items() for word in pair)],
        "kafka-python": [sys.executable, paths.CLIENTS / "python/round_trip.py"],
        "kafkajs": ["node", paths.CLIENTS / "node/round_trip.js"],
        "kcat": ["sh", paths.CLIENTS / "kcat/round_trip.sh", *(f"-X{key}={value}" for key, value in cluster.librdkafka(method, "alice", secret).items())],
    }[client]
    env = {**os.environ, "BOOTSTRAP": cluster.connection(method)["bootstrap.servers"], "CA": CA, "METHOD": method, "SECRET": secret,
           "TOPIC": cluster.new_topic()}
    with output.open("w") as file, subprocess.Popen(arguments, env=env, stdout=file, stderr=file, process_group=0) as process:
        try:
            yield process
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
            print(output.read_text())


def member(settings, topic):
    consumer = Consumer(settings | {"group.id": topic, "auto.offset.reset": "earliest", "enable.auto.commit": False})
    consumer.subscribe([topic])
    return closing(consumer)


def write_and_poll(producer, consumer, topic, value):
    """The values or error codes that the consumer receives until it has heard from each partition."""
    errors, received = [], {}
    for partition in PARTITIONS:
        producer.produce(topic, value, partition=partition, on_delivery=lambda error, _: errors.append(error))
    producer.flush(TIMEOUT_S)
    assert errors == [None] * len(PARTITIONS)
    while not received.keys() >= PARTITIONS:
        record = consumer.poll(TIMEOUT_S)
        assert record is not None, received
        received.setdefault(record.partition(), set()).add(record.error().code() if record.error() else record.value())
    return set().union(*received.values())


def values_read(output):
    return {int(value) for value in re.findall(r"^read (\d+)$", output.read_text(), re.MULTILINE)}


@pytest.mark.parametrize("client, method", [
    (client, method) for client in CLIENTS for method in [*SASL, "certificate"] if client != "kcat" or method not in NOT_IN_KCAT
])
def test_client_produces_and_consumes(broker, provider, tmp_path, client, method):
    secret = {"OAUTHBEARER": provider.token("alice"), "certificate": STORES / "alice.pem"}.get(method, "secret")
    output = tmp_path / "output"
    with round_trip(broker, client, method, secret, output) as process:
        assert process.wait(TIMEOUT_S) == 0
    assert values_read(output) == PARTITIONS


@pytest.mark.parametrize("method", NOT_IN_KCAT)
def test_current_librdkafka_produces_and_consumes(broker, provider, method):
    topic, settings = broker.new_topic(), broker.librdkafka(method, "alice")
    if method == "OAUTHBEARER":
        settings["oauth_cb"] = lambda _: (provider.token("alice"), time.time() + 600)
    with member(settings, topic) as consumer:
        assert write_and_poll(Producer(settings), consumer, topic, b"value") == {b"value"}


def assert_rejected(cluster, client, method, secret, output, reason):
    """Does not wait for the exit, because some clients retry without end."""
    with round_trip(cluster, client, method, secret, output):
        await_state(f"the error '{reason}'", lambda: re.search(reason, output.read_text(), re.IGNORECASE), TIMEOUT_S)


@pytest.mark.parametrize("client", CLIENTS)
def test_wrong_password_is_rejected(broker, tmp_path, client):
    # kafka-python discards a response that arrives together with the end of the connection.
    reason = "invalid user name or password" + ("|socket disconnected" if client == "kafka-python" else "")
    before = broker.failed_logins()
    assert_rejected(broker, client, "PLAIN" if client == "kcat" else "SCRAM-SHA-512", "wrong", tmp_path / "output", reason)
    await_state("a failed login in the metrics", lambda: broker.failed_logins() > before, TIMEOUT_S)


@pytest.mark.parametrize("client", CLIENTS)
def test_expired_certificate_is_rejected(broker, tmp_path, client):
    assert_rejected(broker, client, "certificate", STORES / "expired.pem", tmp_path / "output", "certificate.expired|expired certificate")


def test_user_created_with_the_tools_reads_until_the_right_is_revoked(broker, tool):
    topic, producer = broker.new_topic(), Producer(broker.librdkafka("PLAIN", "admin") | {"enable.idempotence": True})

    def change(kind, *arguments):
        output, succeeded = tool(kind, "SASL_SSL", broker.java("PLAIN", "admin"), *arguments)
        assert succeeded, output
        broker.await_metadata()

    def change_right(action):
        change("org.apache.kafka.tools.AclCommand", action, "--force", "--allow-principal", "User:bob", "--operation", "Read", "--topic", topic)

    # Bob can always see the topic, so only the check of his fetches can stop him.
    broker.allow("bob", ResourceType.TOPIC, AclOperation.DESCRIBE)
    broker.allow("bob", ResourceType.GROUP, AclOperation.READ)
    change("org.apache.kafka.tools.ConfigCommand", "--alter", "--entity-type", "users", "--entity-name", "bob",
           "--add-config", "SCRAM-SHA-512=[password=other]")
    change_right("--add")
    with member(broker.librdkafka("SCRAM-SHA-512", "bob", "other"), topic) as consumer:
        assert write_and_poll(producer, consumer, topic, b"before") == {b"before"}
        change_right("--remove")
        assert write_and_poll(producer, consumer, topic, b"after") == {KafkaError.TOPIC_AUTHORIZATION_FAILED}
