"""Clusters with tables, and comparisons of the rows that readers find in them."""

import json
import os
import urllib.error
import urllib.request
from contextlib import contextmanager
from pathlib import Path

from harness import Failure, await_state, clients, command, expect, records
from harness.node import DIRECT
from harness.table_readers import READERS, DuckDb, PyIceberg
from harness.tier import TIMEOUT_S, TierCluster

SETTINGS = {
    # Commits follow the records closely.
    "table.commit.interval.ms": 300,
    # Records have timestamps far in the past and in the future.
    "log.retention.ms": -1,
    "log.message.timestamp.after.max.ms": 2**63 - 1,
}


def password(user):
    return f"secret-of-{user}"


def key_store(folder):
    """A file with a key and a certificate that `SSL_CERT_FILE` has issued. polars accepts no issuer as a server."""
    issuer = Path(os.environ["SSL_CERT_FILE"])
    command(
        [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:P-256",
            "-nodes",
            "-days",
            "1",
            "-subj",
            "/CN=server",
            "-CA",
            issuer,
            "-CAkey",
            issuer.with_name("key.pem"),
            "-keyout",
            "server.pem",
            "-out",
            "server.pem",
            "-addext",
            "subjectAltName=IP:127.0.0.1,DNS:localhost",
            "-addext",
            "basicConstraints=CA:FALSE",
        ],
        cwd=folder,
    )
    return folder / "server.pem"


class TableCluster(TierCluster):
    """Without `storage`, the node uses its folder `remote`."""

    def __init__(self, folder, size=1, storage=None, settings=None, **options):
        super().__init__(folder, size, storage or {}, SETTINGS | (settings or {}), **options)
        self.printed = {}

    def create(self, topic, partitions=1, config=None):
        clients.create_topics(self.bootstrap, [topic], partitions, {"table.enable": "true"} | (config or {}))

    def write(self, topic, messages):
        """Each message has the arguments of `Producer.produce`."""
        producer, errors = records.producer(self, {"message.max.bytes": 2 << 20}), []
        for message in messages:
            producer.produce(topic, on_delivery=lambda error, _: error and errors.append(error), **message)
        if producer.flush(TIMEOUT_S) or errors:
            raise Failure(f"records of {topic} were not acknowledged: {errors[:1]}")

    def sync(self, *topics):
        for topic in topics:
            self.run("table", "sync", topic, "--wait", f"{TIMEOUT_S - 30}s")

    def await_table(self, what, topic, condition=bool):
        """Returns the status of the table when it meets the condition."""

        def matching(status):
            return next((table for table in status if table["name"] == topic and condition(table)), None)

        return self.await_output(what, ["table", "status"], matching)

    def status(self, topic):
        return {table["name"]: table for table in self.report("table", "status")}[topic]

    def await_problem(self, kind):
        await_state(
            f"the problem {kind}", lambda: self.metric(f'chronik_problems{{kind="{kind}"'), TIMEOUT_S, every_s=0.2
        )

    def connect(self, reader, user=None):
        """The printed settings, with the login of the user."""
        printed = self.printed[reader] = self.printed.get(reader) or self.run("table", "connect", reader)
        return printed.replace("USER", user).replace("PASSWORD", password(user)) if user else printed

    def readers(self, user=None):
        return [kind(self.connect(kind.name, user)) for kind in (DuckDb, PyIceberg)]

    def all_readers(self, user=None):
        return [kind(self.connect(kind.name, user)) for kind in READERS]

    def catalog_url(self):
        return f"http://{self.nodes[0].admin_address}/iceberg"

    def load(self, topic):
        """The response of a catalog without logins."""
        status, body = request("GET", f"{self.catalog_url()}/v1/namespaces/topics/tables/{topic}")
        expect(f"the status of a load of {topic}", status, 200)
        return json.loads(body)

    def snapshots(self, topic):
        return self.load(topic)["metadata"]["snapshots"]

    def await_operation(self, topic, operation):
        def has_operation():
            return any(snapshot["summary"]["operation"] == operation for snapshot in self.snapshots(topic))

        await_state(f"a snapshot of {topic} with {operation}", has_operation, TIMEOUT_S, every_s=0.2)


class LoginCluster(TableCluster):
    """One node with logins and rights. Commands run as `user`. With a key store, all listeners have TLS."""

    def __init__(self, folder, storage=None, settings=None):
        super().__init__(
            folder,
            1,
            storage,
            {
                "sasl.enabled.mechanisms": "SCRAM-SHA-512",
                "super.users": "User:admin",
                "bootstrap.scram.credentials": f"SCRAM-SHA-512=[name=admin,password={password('admin')}]",
                "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            }
            | (settings or {}),
        )
        self.user = "admin"
        self.sasl = None

        node = self.nodes[0]
        has_tls = "ssl.keystore.location" in self.settings
        self.protocol = "SASL_SSL" if has_tls else "SASL_PLAINTEXT"
        node.listeners = [self.protocol]
        if has_tls:
            node.settings["admin.listener"] = f"https://{node.admin_address}"

    @contextmanager
    def logged_in(self, sasl):
        """Commands have these properties instead of the login of `user`."""
        self.sasl = sasl
        yield
        self.sasl = None

    def command_words(self, arguments):
        sasl = self.sasl or {
            "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.username": self.user,
            "sasl.password": password(self.user),
        }
        login = {"security.protocol": self.protocol} | sasl
        if self.protocol == "SASL_SSL":
            login["ssl.truststore.location"] = os.environ["SSL_CERT_FILE"]
        return super().command_words([*arguments, *(f"-X{key}={value}" for key, value in login.items())])

    def add_user(self, user, operations, *topics):
        (self.folder / "password").write_text(password(user))
        self.run("user", "create", user, "--password-file", self.folder / "password", "--yes")
        for topic in topics:
            self.run("acl", "grant", user, operations, f"topic:{topic}", "--yes")


def project(found, names):
    return [{name: row[name] for name in names} for row in found]


def consumed(cluster, topic, partitions=1, is_latest=False):
    """The rows that a table must have for the JSON objects that a `read_committed` consumer reads."""
    found = []
    for partition in range(partitions):
        log = records.read(cluster, topic, partition)
        for offset, key, value in sorted({record[1]: record for record in log}.values()) if is_latest else log:
            if value is not None:
                found.append(
                    {"_kafka_partition": partition, "_kafka_offset": offset, "_kafka_key": key, "_kafka_error": None}
                    | json.loads(value)
                )
    return found


def check(readers, topic, expected, where=None):
    """Compares the columns of the first expected row."""
    if not expected:
        raise Failure(f"the test expects no row of {topic}, and would prove nothing")
    for reader in readers:
        found = project(reader.rows(topic, where), expected[0])
        expect(f"the rows of {topic}{f' where {where}' if where else ''} in {reader.name}", found, expected)


def objects(values, key=lambda _: None):
    """Messages with JSON for `TableCluster.write`."""
    return [{"key": key(value), "value": json.dumps(value)} for value in values]


def request(method, url, headers=None, body=None, opener=DIRECT):
    """The status and the body of the response."""
    try:
        response = opener.open(urllib.request.Request(url, body, headers or {}, method=method), timeout=TIMEOUT_S)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        return response.status, response.read()
