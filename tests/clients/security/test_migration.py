"""Secure configurations of Apache Kafka serve clients. A cluster adds only the key `cluster.secret`, which the error names.

The environment variables are those that the SSL and SASL files in Kafka's `docker/examples` set, with other ports, hosts and paths.
"""

from contextlib import closing

import pytest
import suites
from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient, NewTopic
from harness import Cluster, Node, await_state

from .conftest import STORES

pytestmark = pytest.mark.skipif(suites.is_kafka(), reason="Kafka has no cluster.secret")

TIMEOUT_S = 60
# The numbers of brokers and of separate controllers.
LAYOUTS = {"single": (1, 0), "combined": (3, 0), "isolated": (3, 3)}
USERS = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="secret" user_alice="secret";'
LOGIN = {"sasl.mechanism": "PLAIN", "sasl.username": "alice", "sasl.password": "secret"}
CERTIFICATE = {"ssl.certificate.location": STORES / "alice.pem", "ssl.key.location": STORES / "alice.pem"}


class MigratedNode(Node):
    """Its listeners bind all interfaces, as in a container."""

    options = ()

    def derived_settings(self):
        """All other settings come from the environment or from a file."""
        return {"admin.listener": self.admin_address}

    def arguments(self):
        return [*super().arguments(), *self.options]

    def file(self, name, text):
        (self.folder / name).write_text(text)
        return self.folder / name

    def kafka_settings(self, voters, protocol, security):
        roles = ["broker"] * self.is_broker + ["controller"] * self.is_controller
        listeners = [f"CONTROLLER://:{self.controller_port}"] if self.is_controller else []
        settings = {
            "node.id": self.number, "process.roles": ",".join(roles), "log.dirs": self.data,
            "controller.quorum.voters": voters, "controller.listener.names": "CONTROLLER",
            "group.initial.rebalance.delay.ms": 0, "offsets.topic.replication.factor": 1,
            **{f"{topic}.{key}": 1 for topic in ("transaction.state.log", "share.coordinator.state.topic") for key in ("replication.factor", "min.isr")},
        }
        if self.is_broker:
            external, internal = ("SSL", "SSL-INTERNAL") if protocol == "SSL" else (f"{protocol}_HOST", protocol)
            listeners += [f"{internal}://:{self.port_of('internal')}", f"{external}://:{self.port}"]
            settings |= {
                "advertised.listeners": f"{internal}://127.0.0.1:{self.port_of('internal')},{external}://127.0.0.1:{self.port}",
                "listener.security.protocol.map": f"{external}:{protocol},{internal}:{protocol},CONTROLLER:PLAINTEXT",
                "inter.broker.listener.name": internal, **security,
            }
        return settings | {"listeners": ",".join(listeners)}


def container(settings):
    return {"CLUSTER_ID": "c2l4dGVlbiBieXRlcyBpZA"} | {f"KAFKA_{key.upper().replace('.', '_')}": str(value) for key, value in settings.items()}


def container_with_ssl(node, voters):
    node.env = container(node.kafka_settings(voters, "SSL", {
        "security.protocol": "SSL", "ssl.client.auth": "required", "ssl.endpoint.identification.algorithm": "",
        "ssl.keystore.filename": STORES / "server.jks", "ssl.truststore.filename": STORES / "trust.jks",
        **{f"ssl.{name}.credentials": node.file(name, "secret\n") for name in ("key", "keystore", "truststore")},
    }))


def container_with_sasl(node, voters):
    jaas = node.file("jaas.conf", f"// Users\nKafkaServer {{\n  {USERS}\n}};\n")
    node.env = container(node.kafka_settings(voters, "SASL_PLAINTEXT", {
        "sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN", "opts": f"-Djava.security.auth.login.config={jaas}",
    }))


def file_with_sasl_ssl(node, voters):
    names = ("SASL_SSL", "SASL_SSL_HOST", "CONTROLLER")
    settings = node.kafka_settings(voters, "SASL_SSL", {
        "listener.security.protocol.map": ",".join(f"{name}:SASL_SSL" for name in names),
        "sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN", "sasl.mechanism.controller.protocol": "PLAIN",
        **{f"listener.name.{name.lower()}.plain.sasl.jaas.config": USERS for name in names},
        "ssl.keystore.location": STORES / "server.jks", "ssl.truststore.location": STORES / "trust.jks",
        **{f"ssl.{name}.password": "secret" for name in ("key", "keystore", "truststore")},
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:alice",
    })
    node.options = ["--config", node.file("server.properties", "".join(f"{key}={value}\n" for key, value in settings.items()))]


# The configuration of a node, and the credentials of a client.
PROTOCOLS = {"SSL": (container_with_ssl, CERTIFICATE), "SASL_PLAINTEXT": (container_with_sasl, LOGIN), "SASL_SSL": (file_with_sasl_ssl, LOGIN)}


def add_suggested_secret(cluster):
    broker = cluster.brokers[-1]
    broker.launch()
    assert broker.await_exit(TIMEOUT_S) != 0
    assert "give all nodes the same cluster.secret" in broker.log(), broker.log()
    for node in cluster.nodes:
        node.options = [*node.options, "--override", "cluster.secret=" + "5e" * 32]


def produce_and_consume(client, replicas):
    admin, producer, errors = AdminClient(client), Producer(client), []
    await_state("all brokers", lambda: len(admin.list_topics(timeout=TIMEOUT_S).brokers) == replicas, TIMEOUT_S)
    topic = NewTopic("migrated", 1, replicas, config={"min.insync.replicas": str(replicas)})
    admin.create_topics([topic])["migrated"].result(TIMEOUT_S)
    producer.produce("migrated", b"value", on_delivery=lambda error, _: errors.append(error))
    producer.flush(TIMEOUT_S)
    assert errors == [None]
    with closing(Consumer(client | {"group.id": "migrated", "auto.offset.reset": "earliest", "fetch.wait.max.ms": 10})) as consumer:
        consumer.subscribe(["migrated"])
        record = consumer.poll(TIMEOUT_S)
        assert record is not None and record.value() == b"value"


@pytest.mark.parametrize("protocol, layout", [
    (protocol, layout) for protocol in PROTOCOLS for layout in LAYOUTS if (protocol, layout) != ("SASL_SSL", "isolated")
])
def test_configuration_of_kafka_serves_clients(tmp_path, protocol, layout):
    configure, credentials = PROTOCOLS[protocol]
    brokers, controllers = LAYOUTS[layout]
    with Cluster(tmp_path, brokers, controllers=controllers, node_type=MigratedNode) as cluster:
        voters = ",".join(f"{node.number}@127.0.0.1:{node.controller_port}" for node in cluster.controllers)
        for node in cluster.nodes:
            configure(node, voters)
        if len(cluster.nodes) > 1:
            add_suggested_secret(cluster)
        cluster.start()
        client = {"bootstrap.servers": cluster.brokers[-1].address, "security.protocol": protocol, "ssl.ca.location": STORES / "ca.pem"}
        produce_and_consume(client | credentials, brokers)
