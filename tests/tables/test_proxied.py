"""Readers with a password, a token and an identity provider, behind a proxy that ends TLS and has another host and a path prefix."""

import json
import ssl
import urllib.request

from gateway import SCOPE, Gateway, Provider
from harness import expect
from harness.table_readers import READERS
from tables import LoginCluster, check, password, request

TOPIC = "shop.orders"


def test_proxied(tmp_path):
    with (
        Provider(tmp_path) as provider,
        LoginCluster(tmp_path / "cluster", settings=provider.settings) as cluster,
        Gateway(cluster.nodes[0], tmp_path) as gateway,
    ):
        cluster.run("topic", "create", TOPIC, "-p", "1", "-c", "table.enable=true")
        cluster.add_user("ann", "read", TOPIC)
        cluster.run("acl", "grant", "app", "read", f"topic:{TOPIC}", "--yes")

        rows = []
        for login, user, properties in logins(provider):
            # No reader has the new file in its cache.
            rows.append({"login": login})
            cluster.run("produce", TOPIC, json.dumps(rows[-1]))
            cluster.sync(TOPIC)

            with cluster.logged_in(properties):
                printed = {
                    kind.name: cluster.run("table", "connect", kind.name, "--console", gateway.url) for kind in READERS
                }
            chosen = cluster.run("table", "connect", "duckdb", "--console", f"{gateway.url}/", "--login", login)
            expect(f"the settings with --login {login}", chosen, printed["duckdb"])

            # The console needs `Host`, and has no users with the secret of a client.
            gateway.passes_host = login != "provider"
            if gateway.passes_host:
                shown = console_settings(gateway, user, properties["sasl.password"])
                expect(f"the settings in the console with a {login}", {name: shown[name] for name in printed}, printed)

            for kind in READERS:
                gateway.paths.clear()
                check([kind(provider.fill_in(printed[kind.name], user))], TOPIC, rows)
                expect(
                    f"whether {kind.name} gets its files from the proxy",
                    any(".parquet" in path for path in gateway.paths),
                    True,
                )

        cluster.refused("table", "connect", "duckdb", "--console", "localhost:9644", naming="http[s]://HOST")


def logins(provider):
    """The name of each login, its user, and the properties with which a command has it. The user `app` has no password in the cluster."""
    yield (
        "password",
        "ann",
        {"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "ann", "sasl.password": password("ann")},
    )
    yield "token", "app", {"sasl.mechanism": "OAUTHBEARER", "sasl.password": provider.token("app")}
    yield (
        "provider",
        "app",
        {
            "sasl.mechanism": "OAUTHBEARER",
            "sasl.oauthbearer.token.endpoint.url": provider.token_url,
            "sasl.oauthbearer.scope": SCOPE,
            "sasl.oauthbearer.client.id": "app",
            "sasl.oauthbearer.client.secret": password("app"),
        },
    )


def console_settings(gateway, user, secret):
    """Sends the requests of the page."""
    browser = urllib.request.build_opener(
        urllib.request.HTTPSHandler(context=ssl.create_default_context()), urllib.request.HTTPCookieProcessor()
    )
    headers = {"Origin": gateway.origin, "Content-Type": "application/json", "X-Chronik": "1"}
    login = json.dumps({"user": user, "password": secret}).encode()
    expect("the login at the console", request("POST", f"{gateway.url}/api/v1/login", headers, login, browser)[0], 200)

    _, body = request("GET", f"{gateway.url}/api/v1/topics/{TOPIC}/table?origin={gateway.origin}", opener=browser)
    return {one["reader"]: one["settings"] for one in json.loads(body)["readers"]}
