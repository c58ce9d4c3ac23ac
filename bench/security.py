#!/usr/bin/env python3
"""Cost of access control and encryption.

    bench/security.py [--rounds 3] [--only PART]… [--clients 10000] [--seconds 5]

    authorization   a decision with 10,000 access control entries
    tls             throughput of `chronik bench` with and without TLS, compared with Apache Kafka
    reconnects      one of three nodes is killed, and its 10,000 clients with TLS and SCRAM log in at the others

Builds the `dist` binaries and fetches Apache Kafka from Maven Central. Run it on an idle machine.
"""

import argparse
import pathlib
import resource
import secrets
import tempfile

import load
import rig

PARTS = ["authorization", "tls", "reconnects"]
STORES = rig.ROOT / "crates/net/src/tls/tests/stores"
TRUST = {
    "ssl.truststore.location": STORES / "trust.jks", "ssl.truststore.password": "secret", "ssl.endpoint.identification.algorithm": "",
}
CLIENT_TLS = {"security.protocol": "SSL", **TRUST}
# Kafka connects to itself.
SERVER_TLS = {
    "listener.security.protocol.map": "PLAINTEXT:SSL,CONTROLLER:PLAINTEXT",
    "ssl.keystore.location": STORES / "server.jks", "ssl.keystore.password": "secret", **TRUST,
}
SERVER_SCRAM = {
    "listener.security.protocol.map": "PLAINTEXT:SASL_SSL,CONTROLLER:PLAINTEXT", "ssl.keystore.location": STORES / "server.pem",
    "sasl.enabled.mechanisms": "SCRAM-SHA-256", "bootstrap.scram.credentials": "SCRAM-SHA-256=[name=alice,password=secret]",
    "cluster.secret": secrets.token_hex(32),
}


def authorization(table, options):
    for active in (10, 1_000):
        output = rig.bench("authorization", "--active", active)
        for kind in ("name", "prefix", "no entry"):
            table.add(f"decisions for {active:,} users, {kind}", "under 200 ns", "ns", rig.number(output, rf"{kind} +([\d.]+) ns"))


def tls(table, options):
    for system in ("chronik", "kafka"):
        for text, settings, properties in (("without TLS", {}, {}), ("with TLS", SERVER_TLS, CLIENT_TLS)):
            with load.LoadedCluster(system, 1, settings, properties) as cluster:
                cluster.create_topic("load", 4)
                for command in ("produce", "consume"):
                    result = cluster.load(command, "load", options.seconds, "--clients", 4, warm_up=options.seconds if command == "produce" else 0)
                    goal = "at least Kafka's" if (system, text) == ("chronik", "with TLS") else ""
                    table.add(f"{system}, {command} {text}", goal, "records/s", result["records_per_second"])


def reconnects(table, options):
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    with load.LoadedCluster("chronik", 3, SERVER_SCRAM) as cluster:
        killed, *others = cluster.nodes
        output = rig.bench(
            "reconnects", "--bootstrap", killed.address, "--kill", killed.process.pid, "--others", ",".join(node.address for node in others),
            "--clients", options.clients, "--trusted", STORES / "ca.pem", "--user", "alice:secret",
        )
        table.add(f"{options.clients:,} clients log in again after a failover", "under 60 s", "s", rig.number(output, r"connected after ([\d.]+) s"))
        table.add("attempts for each client", "", "", rig.number(output, r"(\d+) attempts") / options.clients)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", action="append", choices=PARTS, help="may be repeated")
    parser.add_argument("--clients", type=int, default=10_000)
    parser.add_argument("--seconds", type=int, default=5, help="of each load")
    options = parser.parse_args()
    parts, table = options.only or PARTS, rig.Table()
    if "tls" in parts:
        load.prepare(pathlib.Path(tempfile.gettempdir()))
    else:
        rig.build()
    try:
        for _ in range(options.rounds):
            for part in parts:
                globals()[part](table, options)
    finally:
        rig.end_all()
        table.print()


if __name__ == "__main__":
    main()
