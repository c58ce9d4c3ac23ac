"""Clusters of Apache Kafka as sources. Applications use a listener without a login, and mirrors one with TLS and SCRAM."""

import re
from contextlib import contextmanager

from confluent_kafka.admin import (
    AclBinding,
    AclOperation,
    AclPermissionType,
    ResourcePatternType,
    ResourceType,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)
from harness import REPOSITORY, Cluster, Failure, KafkaNode, Node, await_state, clients, free_ports, programs
from harness.faults import QUICK_RECOVERY
from harness.settings import common_settings
from kafka3 import KAFKA3, install_kafka3

STORES = REPOSITORY / "crates/drivers/net/src/tls/tests/stores"
USER, PASSWORD = "mirror", "password-of-the-mirror"
AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}
# librdkafka needs a longer heartbeat interval than the other suites have as their default.
HEARTBEATS = {"group.consumer.heartbeat.interval.ms": 2000}
TARGET_SETTINGS = (
    AUTHORIZER
    | HEARTBEATS
    | {"cluster.secret": "the-secret-of-a-cluster-in-a-test-run", "log.retention.check.interval.ms": "1000"}
)
SETTINGS = (
    QUICK_RECOVERY
    | AUTHORIZER
    | HEARTBEATS
    | {
        "broker.session.timeout.ms": "9000",
        "log.retention.ms": "-1",
        "auto.create.topics.enable": "false",
        "log.cleaner.dedupe.buffer.size": 4 << 20,
        "offsets.topic.num.partitions": 2,
        "transaction.state.log.num.partitions": 2,
        "inter.broker.listener.name": "PLAINTEXT",
        "group.consumer.session.timeout.ms": 6000,
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,PROXIED:PLAINTEXT,CONTROLLER:PLAINTEXT,MIRROR:SASL_SSL",
        "sasl.enabled.mechanisms": "SCRAM-SHA-512",
        "ssl.keystore.location": STORES / "server.jks",
        "ssl.keystore.password": "secret",
        "listener.name.mirror.scram-sha-512.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
        # Logins expire several times during a test.
        "listener.name.mirror.scram-sha-512.connections.max.reauth.ms": 15_000,
    }
)
KAFKA3_SETTINGS = {
    "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
    "zookeeper.session.timeout.ms": 6000,
    "transaction.state.log.replication.factor": 1,
    "transaction.state.log.min.isr": 1,
    # From 3.0 on, the protocol version disables the old message formats.
    "inter.broker.protocol.version": "2.8",
}


class Kafka3Node(Node):
    ready_text = "[KafkaServer id=1] started"
    zookeeper: ZooKeeper

    def derived_settings(self):
        return {
            "broker.id": self.number,
            "listeners": self.listener_urls(self.listeners),
            "log.dirs": self.data,
            "zookeeper.connect": f"127.0.0.1:{self.zookeeper.port}",
        }

    def start(self):
        """The session of a killed broker must expire before it can register again."""
        self.zookeeper.await_no_broker()
        return super().start()

    def arguments(self):
        file = self.folder / "server.properties"
        file.write_text("".join(f"{key}={value}\n" for key, value in self.all_settings().items()))
        return programs.java_command("384m", [KAFKA3 / "*"], "kafka.Kafka", [file])


class ZooKeeper(programs.Program):
    ready_text = "binding to port"

    def __init__(self, folder):
        self.port = free_ports(1)[0]
        settings = folder / "zoo.cfg"
        super().__init__(
            folder,
            programs.java_command(
                "128m", [KAFKA3 / "*"], "org.apache.zookeeper.server.ZooKeeperServerMain", [settings]
            ),
        )
        settings.write_text(
            f"dataDir={folder}\nclientPort={self.port}\nclientPortAddress=127.0.0.1\ntickTime=1000\nadmin.enableServer=false\n"
        )
        self.expired = 0

    def await_no_broker(self):
        await_state(
            "the end of the broker's session",
            lambda: self.log().count("Expiring session") > self.expired,
            clients.TIMEOUT_S,
            0.2,
        )
        self.expired = self.log().count("Expiring session")


@contextmanager
def running(source):
    """Starts a cluster of Kafka with a listener and a user for the mirror, which must not try to change anything."""
    for node in source.nodes:
        node.listeners.append("MIRROR")

    with source:
        source.start()
        add_user(source, USER)
        allow_reading(source, USER)
        yield source
        check_not_written(source)


def kafka4(environment, nodes=1, proxied=None):
    """`proxied` adds a listener to one node: its port, and the port that it advertises."""
    heap = {"KAFKA_HEAP_OPTS": "-Xmx384m -XX:TieredStopAtLevel=1"}
    source = Cluster(
        environment.dir / "source", nodes, common_settings(nodes) | SETTINGS, node_type=KafkaNode, env=heap
    )

    if proxied:
        (node,) = source.nodes
        node.ports["PROXIED"], advertised_port = proxied
        node.listeners.append("PROXIED")
        direct = node.listener_urls(["PLAINTEXT", "MIRROR"])
        node.settings["advertised.listeners"] = f"{direct},PROXIED://127.0.0.1:{advertised_port}"
    return running(source)


@contextmanager
def kafka3(environment):
    install_kafka3()
    settings = common_settings(1) | SETTINGS | KAFKA3_SETTINGS
    source = Cluster(environment.dir / "source", 1, settings, node_type=Kafka3Node)

    with ZooKeeper(environment.dir / "zookeeper") as zookeeper:
        zookeeper.start()
        source.nodes[0].zookeeper = zookeeper
        with running(source):
            yield source


def add_user(source, user):
    admin = clients.admin(source.bootstrap)
    credential = UserScramCredentialUpsertion(
        user, ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096), PASSWORD.encode()
    )
    admin.alter_user_scram_credentials([credential])[user].result(clients.TIMEOUT_S)


def acl(user, operation, kind, name, permission="ALLOW"):
    return AclBinding(
        ResourceType[kind],
        name,
        ResourcePatternType.LITERAL,
        f"User:{user}",
        "*",
        AclOperation[operation],
        AclPermissionType[permission],
    )


def add_acls(cluster, *entries):
    admin = clients.admin(cluster.bootstrap)
    for created in admin.create_acls(list(entries)).values():
        created.result(clients.TIMEOUT_S)


def allow_reading(source, user):
    """None of these rights can change anything."""
    add_acls(
        source,
        acl(user, "READ", "TOPIC", "*"),
        acl(user, "DESCRIBE_CONFIGS", "TOPIC", "*"),
        acl(user, "DESCRIBE", "GROUP", "*"),
        acl(user, "DESCRIBE_CONFIGS", "GROUP", "*"),
        acl(user, "DESCRIBE", "TRANSACTIONAL_ID", "*"),
        acl(user, "DESCRIBE", "BROKER", "kafka-cluster"),
        acl(user, "DESCRIBE_CONFIGS", "BROKER", "kafka-cluster"),
    )


def check_not_written(source):
    """Kafka logs each request that it denies. Read on a group would be a commit or a join."""
    denied = re.compile(rf"User:{USER} is Denied operation = (?!describe)(?!read .* resource = Topic).*", re.IGNORECASE)
    for node in source.nodes:
        if attempt := denied.search(node.whole_log()):
            raise Failure(f"the mirror tried to change the source: {attempt[0]}")


def login(source, user=USER, password=PASSWORD):
    """Arguments of `chronik profile set`."""
    properties = {
        "security.protocol": "SASL_SSL",
        "ssl.truststore.location": STORES / "ca.pem",
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": user,
        "sasl.password": password,
    }
    addresses = ",".join(node.address_of("MIRROR") for node in source.nodes)
    return ["-b", addresses, *(f"--set={key}={value}" for key, value in properties.items())]
