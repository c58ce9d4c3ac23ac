"""A broker with one listener for each way to secure it, in the configuration that Kafka and Chronik share."""

import subprocess

import pytest
import suites
from confluent_kafka.admin import AdminClient, ScramCredentialInfo, ScramMechanism, UserScramCredentialUpsertion
from harness import REPOSITORY, KafkaNode, Node
from harness.identity_provider import AUDIENCE, ISSUER, IdentityProvider
from harness.paths import KAFKA_SH

STORES = REPOSITORY / "crates/drivers/net/src/tls/tests/stores"
TOOL_TIMEOUT_S = 60
MECHANISMS = {"SCRAM-SHA-256": ScramMechanism.SCRAM_SHA_256, "SCRAM-SHA-512": ScramMechanism.SCRAM_SHA_512}

SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
PLAIN_USERS = {
    "sasl.enabled.mechanisms": "PLAIN",
    "plain.sasl.jaas.config": 'org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret" user_bob="other";',
}

# The protocol of each listener, and the settings that only it has.
LISTENERS = {
    "PLAINTEXT": ("PLAINTEXT", {}),
    "JKS": ("SSL", {"ssl.keystore.location": STORES / "server.jks", "ssl.keystore.password": "secret"}),
    "PKCS12": ("SSL", {
        "ssl.keystore.location": STORES / "server-openssl.p12", "ssl.keystore.password": "secret", "ssl.keystore.type": "PKCS12",
    }),
    "PEM": ("SSL", {"ssl.keystore.location": STORES / "server.pem", "ssl.keystore.type": "PEM"}),
    "MUTUAL": ("SSL", {
        "ssl.keystore.location": STORES / "server.pem", "ssl.keystore.type": "PEM", "ssl.client.auth": "required",
        "ssl.truststore.location": STORES / "trust.jks", "ssl.truststore.password": "secret",
    }),
    "PLAIN": ("SASL_PLAINTEXT", PLAIN_USERS),
    "REAUTH": ("SASL_PLAINTEXT", PLAIN_USERS | {"connections.max.reauth.ms": 2000}),
    "SCRAM": ("SASL_PLAINTEXT", {
        "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512", "scram-sha-256.sasl.jaas.config": SCRAM, "scram-sha-512.sasl.jaas.config": SCRAM,
    }),
    "SCRAM_TLS": ("SASL_SSL", {
        "sasl.enabled.mechanisms": "SCRAM-SHA-512", "scram-sha-512.sasl.jaas.config": SCRAM,
        "ssl.keystore.location": STORES / "server.pem", "ssl.keystore.type": "PEM",
    }),
    "TOKEN": ("SASL_PLAINTEXT", {
        "sasl.enabled.mechanisms": "OAUTHBEARER",
        "oauthbearer.sasl.jaas.config": "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;",
        "oauthbearer.sasl.server.callback.handler.class": "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
    }),
}


class SecuredBroker:
    """A node with all `LISTENERS`."""

    def __init__(self, directory, provider):
        self.settings = {
            "listener.security.protocol.map": ",".join(f"{name}:{protocol}" for name, (protocol, _) in LISTENERS.items()),
            "offsets.topic.replication.factor": 1,
            "group.initial.rebalance.delay.ms": 0,
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS;User:alice",
        }
        for name, (_, settings) in LISTENERS.items():
            self.settings |= {f"listener.name.{name.lower()}.{key}": value for key, value in settings.items()}
        self.settings |= {
            "sasl.oauthbearer.jwks.endpoint.url": f"{provider.url}/keys",
            "sasl.oauthbearer.expected.issuer": ISSUER, "sasl.oauthbearer.expected.audience": AUDIENCE,
        }
        self.is_kafka = suites.is_kafka()
        if self.is_kafka:
            self.settings |= {
                "listener.security.protocol.map": self.settings["listener.security.protocol.map"] + ",CONTROLLER:PLAINTEXT",
                "inter.broker.listener.name": "PLAINTEXT",
            }
        else:
            self.settings["audit.enable"] = "true"
        self.node = (KafkaNode if self.is_kafka else Node)(directory / "node", settings=self.settings)
        self.node.listeners = list(LISTENERS)

    def address(self, listener):
        return f"localhost:{self.node.port_of(listener)}"


@pytest.fixture(scope="package")
def provider(tmp_path_factory):
    provider = IdentityProvider(tmp_path_factory.mktemp("provider"))
    # Java programs request only these URLs.
    urls = f"{provider.url}/keys,{provider.url}/token"
    with provider, pytest.MonkeyPatch.context() as patch:
        patch.setenv("JAVA_TOOL_OPTIONS", f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={urls}")
        yield provider


@pytest.fixture(scope="package")
def broker(tmp_path_factory, provider):
    broker = SecuredBroker(tmp_path_factory.mktemp("broker"), provider)
    with broker.node:
        broker.node.start()
        yield broker
        broker.node.stop()


@pytest.fixture(scope="package")
def users(broker):
    """The user alice of both SCRAM mechanisms."""
    admin = AdminClient({"bootstrap.servers": broker.address("PLAINTEXT")})
    for mechanism in MECHANISMS.values():
        upsertion = UserScramCredentialUpsertion("alice", ScramCredentialInfo(mechanism, 4096), b"secret")
        for result in admin.alter_user_scram_credentials([upsertion]).values():
            result.result(20)
    return admin


@pytest.fixture
def tool(broker, tmp_path):
    """Runs one of Kafka's tools with client settings. Returns its output and whether it succeeded."""

    def run(kind, listener, settings, *arguments):
        file = tmp_path / "client.properties"
        file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        done = subprocess.run(
            [KAFKA_SH, "tool", kind, "--bootstrap-server", broker.address(listener), "--command-config", file, *arguments],
            capture_output=True, text=True, timeout=TOOL_TIMEOUT_S,
        )
        return done.stdout + done.stderr, done.returncode == 0

    return run
