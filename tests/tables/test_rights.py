"""TLS, logins and rights. The readers have the printed settings, a login, and the certificate of the node."""

import json
import os
import ssl
import urllib.request
from pathlib import Path
from urllib.parse import urlencode

import duckdb
from harness import Failure, await_state, expect
from harness.object_store import ACCESS_KEY, BUCKET, SECRET_KEY, Proxy, Store
from harness.table_readers import DuckDb, PyIceberg
from harness.tier import TIMEOUT_S
from pyiceberg.exceptions import ForbiddenError
from tables import LoginCluster, check, password, request

TABLES = "/v1/namespaces/topics/tables"


class Session:
    """Requests of one user to the catalog."""

    def __init__(self, cluster, user):
        self.url, self.headers = f"https://{cluster.nodes[0].admin_address}/iceberg", {}
        self.opener = urllib.request.build_opener(urllib.request.HTTPSHandler(context=ssl.create_default_context()))
        if user:
            self.headers = {
                "Authorization": f"Bearer {json.loads(self.login(user, password(user))[1])['access_token']}"
            }

    def login(self, user, secret):
        form = {"grant_type": "client_credentials", "client_id": user, "client_secret": secret}
        return self.call("POST", "/v1/oauth/tokens", urlencode(form).encode())

    def call(self, method, path, body=None):
        return request(method, self.url + path, self.headers, body, self.opener)

    def names(self):
        return [table["name"] for table in json.loads(self.call("GET", TABLES)[1])["identifiers"]]

    def file(self, name, token, method="GET"):
        headers = self.headers | ({"x-amz-security-token": token} if token else {})
        return request(
            method, f"{self.url}/files/{BUCKET}/{name}", headers, b"x" if method == "PUT" else None, self.opener
        )


def test_rights(tmp_path):
    certificate = Path(os.environ["SSL_CERT_FILE"])
    (tmp_path / "node.pem").write_text(certificate.with_name("key.pem").read_text() + certificate.read_text())
    settings = {"ssl.keystore.location": tmp_path / "node.pem", "remote.log.backup.enable": "true"}
    with (
        Store(tmp_path / "minio") as store,
        Proxy(store) as proxy,
        LoginCluster(tmp_path / "cluster", proxy.settings, settings) as cluster,
    ):
        for topic in "orders", "salaries":
            cluster.run("topic", "create", topic, "-c", "table.enable=true")
            cluster.run("produce", topic, json.dumps({"source": topic}))
        cluster.add_user("ann", "read", "orders")
        cluster.add_user("bob", "describe", "orders")
        cluster.sync("orders", "salaries")
        backup = await_state(
            "a backup", lambda: [name for name in store.names() if "/catalogs/" in name], TIMEOUT_S, every_s=0.2
        )

        readers, ann = cluster.readers("ann"), Session(cluster, "ann")
        check(readers, "orders", [{"source": "orders"}])
        check(cluster.readers("admin"), "salaries", [{"source": "salaries"}])
        check_no_rows(readers, "salaries")
        check_no_rows(cluster.readers("bob"), "orders")
        check_catalog(cluster, ann)

        loaded = ann.call("GET", f"{TABLES}/orders")[1].decode()
        expect("keys of the store in a response", [key for key in (ACCESS_KEY, SECRET_KEY) if key in loaded], [])
        token, own = json.loads(loaded)["config"]["s3.session-token"], store.names("tables/orders/")
        check_files(cluster, store, ann, token, backup)
        check_writes(cluster, store, ann, token)

        cluster.run("acl", "revoke", "ann", "read", "--on", "topic:orders", "--yes")
        await_state("the end of the right", lambda: ann.call("GET", f"{TABLES}/orders")[0] == 403, TIMEOUT_S)
        expect("the files after the end of the right", {ann.file(name, token)[0] for name in own}, {403})
        check_no_rows(readers, "orders")
        check_levels(cluster, ann)


def check_levels(cluster, ann):
    """ClickHouse asks for a topic with a dot in a namespace with two levels. The rights are those of the whole name."""
    cluster.run("topic", "create", "shop.sales", "-c", "table.enable=true")
    cluster.sync("shop.sales")

    for operation, topic, status in (
        ("read", "sales", 404),
        ("describe", "shop.sales", 403),
        ("read", "shop.sales", 200),
    ):
        cluster.run("acl", "grant", "ann", operation, f"topic:{topic}", "--yes")
        expect(
            f"a load with {operation} on {topic}",
            ann.call("GET", "/v1/namespaces/topics%1Fshop/tables/sales")[0],
            status,
        )


def check_no_rows(readers, topic):
    for reader in readers:
        try:
            found = reader.rows(topic)
        except (duckdb.Error, ForbiddenError) as error:
            if not any(text in str(error) for text in ("403", "Forbidden", "does not exist")):
                raise
        else:
            raise Failure(f"{reader.name} has read {topic} without the right: {found}")


def check_catalog(cluster, ann):
    bob, anonymous = Session(cluster, "bob"), Session(cluster, None)
    expect(
        "the listed tables",
        [ann.names(), bob.names(), Session(cluster, "admin").names()],
        [["orders"], ["orders"], ["orders", "salaries"]],
    )
    for session, topic in (ann, "salaries"), (ann, "SALARIES"), (ann, "absent"), (bob, "orders"), (bob, "ORDERS"):
        expect(f"a load of {topic} without the right", session.call("GET", f"{TABLES}/{topic}")[0], 403)
    for path in "/v1/config", TABLES, f"{TABLES}/orders":
        expect(f"{path} without a login", anonymous.call("GET", path)[0], 401)
    expect("a wrong password", anonymous.login("ann", password("bob"))[0], 401)
    for kind in DuckDb, PyIceberg:
        expect(f"a password in the settings of {kind.name}", password("admin") in cluster.connect(kind.name), False)
    cluster.user = "bob"
    expect("the columns for a user who may not read", cluster.json("table", "status", "orders")[0]["columns"], None)
    for command in "sync", "verify":
        cluster.refused("table", command, "orders", naming="authoriz")
    cluster.refused("table", "give-up", "orders", "--dry-run", naming="authoriz")
    cluster.user = "admin"


def check_files(cluster, store, ann, token, backup):
    own, foreign = store.names("tables/orders/"), store.names("tables/salaries/")
    for name in own:
        expect(f"the file {name}", ann.file(name, token), (200, store.object("GET", name)))
    folder = own[0].rsplit("/", 1)[0]
    relative = [f"{folder}/{up * 4}{name}" for up in ("../", "%2E%2E%2F") for name in (foreign[0], backup[0])]
    for name in [*foreign, *backup, *relative, "", "?list-type=2", f"{folder}/"]:
        for method in "GET", "HEAD":
            expect(f"{method} of {name!r} with the token of orders", ann.file(name, token, method)[0], 403)
    admin, bob = Session(cluster, "admin"), Session(cluster, "bob")
    # A token is for one table, also if its user may read all.
    other = json.loads(admin.call("GET", f"{TABLES}/salaries")[1])["config"]["s3.session-token"]
    middle = len(token) // 2
    changed = token[:middle] + ("A" if token[middle] != "A" else "B") + token[middle + 1 :]
    for what, wrong in {
        "no": None,
        "a changed": changed,
        "another table's": other,
        "the catalog's": bob.headers["Authorization"][7:],
    }.items():
        expect(f"a file with {what} token", bob.file(own[0], wrong)[0], 403)
    bob.headers = {"Authorization": f"Bearer {token}"}
    expect("the catalog with the token of files", bob.call("GET", f"{TABLES}/orders")[0], 401)


def check_writes(cluster, store, ann, token):
    admin, before = Session(cluster, "admin"), store.names("tables/")
    for method, path in [
        ("POST", "/v1/namespaces"),
        ("DELETE", "/v1/namespaces/topics"),
        ("POST", TABLES),
        ("POST", f"{TABLES}/orders"),
        ("DELETE", f"{TABLES}/orders"),
        ("POST", "/v1/tables/rename"),
        ("POST", "/v1/transactions/commit"),
    ]:
        expect(f"{method} {path}", admin.call(method, path, b"{}")[0], 403)
    for method in "PUT", "POST", "DELETE":
        expect(f"{method} of a file", ann.file(before[0], token, method)[0], 403)
    expect("the files after the writes", store.names("tables/"), before)
