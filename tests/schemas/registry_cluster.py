"""Nodes with a registry, requests to it, and Kafka clients for them."""

import base64
import http.client
import json
import secrets
import ssl
from urllib.parse import quote, urlsplit

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from harness import REPOSITORY, Cluster, await_state
from harness.identity_provider import AUDIENCE, ISSUER
from harness.settings import SHORT_SESSIONS, common_settings

STORES = REPOSITORY / "crates/drivers/net/src/tls/tests/stores"
TIMEOUT_S = 60
ADMIN = "admin:admin-secret"
# A user of PLAIN without rights.
GUEST = "guest:guest-secret"


class Registry:
    """One connection to the registry of a node. `login` is USER:PASSWORD."""

    def __init__(self, url, login=ADMIN, token=None, certificate=None):
        address = urlsplit(url)
        if address.scheme == "https":
            context = ssl.create_default_context(cafile=STORES / "ca.pem")
            if certificate:
                context.load_cert_chain(certificate)
            self.connection = http.client.HTTPSConnection(address.netloc, timeout=TIMEOUT_S, context=context)
        else:
            self.connection = http.client.HTTPConnection(address.netloc, timeout=TIMEOUT_S)
        self.headers = {"Authorization": f"Basic {base64.b64encode(login.encode()).decode()}"} if login else {}
        if token:
            self.headers = {"Authorization": f"Bearer {token}"}

    def call(self, method, path, body=None):
        """The status and the JSON of the response."""
        body = body if body is None or isinstance(body, bytes) else json.dumps(body)
        try:
            self.connection.request(method, path, body, self.headers)
            response = self.connection.getresponse()
            return response.status, json.loads(response.read() or "null")
        except OSError, http.client.HTTPException:
            self.connection.close()
            raise

    def ok(self, method, path, body=None):
        status, content = self.call(method, path, body)
        assert status == 200, f"{method} {path}: {content}"
        return content

    def code(self, method, path, body=None):
        """200, or the error code."""
        status, content = self.call(method, path, body)
        return status if status == 200 else content["error_code"]

    def register(self, subject, schema):
        return self.ok("POST", versions(subject), schema)


def versions(subject):
    return f"/subjects/{quote(subject, safe='')}/versions"


def fixed(name, size=1):
    """The body with a small Avro schema."""
    return {"schema": json.dumps({"type": "fixed", "name": name, "size": size}, separators=(",", ":"))}


def secured(provider):
    """The settings of nodes with TLS, all kinds of logins, rights and the audit log."""
    user, password = ADMIN.split(":")
    plain = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_{}="{}";'.format(*GUEST.split(":"))
    return {
        "listener.security.protocol.map": "PLAINTEXT:SASL_SSL,CONTROLLER:PLAINTEXT",
        "cluster.secret": secrets.token_hex(32),
        "ssl.keystore.location": STORES / "server.pem",
        "ssl.truststore.location": STORES / "ca.pem",
        "listener.name.registry.ssl.client.auth": "requested",
        "ssl.principal.mapping.rules": "RULE:^.*CN=([a-z]+).*$/$1/",
        "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512,PLAIN,OAUTHBEARER",
        "listener.name.plaintext.plain.sasl.jaas.config": plain,
        "bootstrap.scram.credentials": f"SCRAM-SHA-512=[name={user},password={password}]",
        "sasl.oauthbearer.jwks.endpoint.url": f"{provider.url}/keys",
        "sasl.oauthbearer.expected.issuer": ISSUER,
        "sasl.oauthbearer.expected.audience": AUDIENCE,
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": f"User:{user}",
        "audit.enable": "true",
        "min.insync.replicas": 2,
        **SHORT_SESSIONS,
    }


class RegistryCluster(Cluster):
    """Started nodes. All clients are those of the administrator."""

    def __init__(self, folder, size, settings=None):
        settings = {**common_settings(size), "journal.file.bytes": 16 << 20, **(settings or {})}
        super().__init__(folder, size, settings, has_registry=True)
        self.start()
        user, password = ADMIN.split(":")
        self.security = (
            {}
            if self.nodes[0].registry_url.startswith("http:")
            else {
                "security.protocol": "SASL_SSL",
                "ssl.ca.location": str(STORES / "ca.pem"),
                "sasl.mechanism": "SCRAM-SHA-512",
                "sasl.username": user,
                "sasl.password": password,
            }
        )
        self.client = {"bootstrap.servers": self.bootstrap, "enable.metrics.push": False, **self.security}
        self.administrator, self.producer = AdminClient(self.client), Producer(self.client | {"linger.ms": 0})
        self.consumer = Consumer(
            self.client | {"group.id": "unused", "enable.auto.commit": False, "fetch.wait.max.ms": 20}
        )
        await_state(
            "all nodes", lambda: len(self.administrator.list_topics(timeout=TIMEOUT_S).brokers) == size, TIMEOUT_S
        )

    def __exit__(self, *_):
        self.consumer.close()
        del self.administrator, self.producer
        super().__exit__()

    def registry(self, node=0, **login):
        return Registry(self.nodes[node].registry_url, **login)

    def create_topic(self, name, config=None):
        self.administrator.create_topics([NewTopic(name, 1, config=config or {})])[name].result(TIMEOUT_S)

        def is_known():
            topics = self.administrator.list_topics(timeout=TIMEOUT_S).topics
            return name in topics and topics[name].partitions[0].leader > 0

        await_state(f"a leader of {name}", is_known, TIMEOUT_S)

    def produce(self, topic, value, key=None, headers=None):
        """Returns the error, or None."""
        errors = []
        self.producer.produce(topic, value, key, headers=headers, on_delivery=lambda error, _: errors.append(error))
        assert self.producer.flush(TIMEOUT_S) == 0
        return errors[0]

    def read(self, topic, offset, count=1):
        self.consumer.assign([TopicPartition(topic, 0, offset)])
        messages = self.consumer.consume(count, TIMEOUT_S)
        assert len(messages) == count and not any(message.error() for message in messages)
        return messages

    def command_words(self, arguments):
        settings = dict(self.security)
        if settings:
            settings |= {"basic.auth.user.info": ADMIN, "schema.registry.ssl.ca.location": STORES / "ca.pem"}
        options = [word for key, value in settings.items() for word in ("-X", f"{key}={value}")]
        return super().command_words([*arguments, *options])
