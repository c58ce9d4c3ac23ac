#!/usr/bin/env python3
"""The cost of rights: produce and fetch as a user with 200 groups, beside a super user.

The node has 100,000 entries and 1,000 roles. The user is in all roles, and 2,000 entries cover the measured topics.
Requests are small and wait for no sync, so that the check of each request has a large share of the work.
The two users alternate on one node, and each ratio compares two adjacent runs. Needs OpenSSL.
"""

import argparse
import json
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from benchmarks import programs
from benchmarks.measured_cluster import MeasuredNode
from benchmarks.report import Table
from harness import REPOSITORY, wire

ENTRIES = 100_000
ROLES = 1_000
GROUPS = [f"group-{number}" for number in range(200)]
ENTRIES_PER_REQUEST = 1_000
TIMEOUT_S = 60
EXIT_NOT_AUTHORIZED = 7
PROVIDER = REPOSITORY / "examples/two-teams/provider.py"

# Kafka's numbers.
SASL_HANDSHAKE, CREATE_ACLS, SASL_AUTHENTICATE = 17, 30, 36
TOPIC = 2
LITERAL, PREFIXED = 3, 4
ALL, DESCRIBE = 2, 8
DENY, ALLOW = 2, 3

VALUE = "v" * 100
FETCHES_IN_FLIGHT = 100


@dataclass
class Login:
    name: str
    port: int
    token: str
    flags: list[str]


def run(*command: str | Path) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, timeout=TIMEOUT_S).stdout


def start(node: MeasuredNode) -> None:
    keys = node.folder / "keys.json"
    keys.write_text(run(PROVIDER, node.folder / "key.pem", "create"))

    node.listeners.append("SASL_PLAINTEXT")
    node.settings |= {
        "schema.registry.listener": "",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS;User:super user",
        "sasl.enabled.mechanisms": "OAUTHBEARER",
        "sasl.oauthbearer.jwks.endpoint.url": f"file:{keys}",
        "sasl.oauthbearer.expected.issuer": "example",
        "sasl.oauthbearer.expected.audience": "kafka",
        "sasl.oauthbearer.groups.claim.name": "groups",
    }
    node.start()


def log_in(folder: Path, address: str, user: str, groups: list[str]) -> Login:
    token = run(PROVIDER, folder / "key.pem", "token", user, *groups).strip()
    properties = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=OAUTHBEARER", f"sasl.password={token}"]
    port = int(address.rpartition(":")[2])
    return Login(
        user, port, token, ["-b", address, "--registry", "none", *(f"--property={text}" for text in properties)]
    )


def create_topics_and_roles(node: MeasuredNode, folder: Path) -> None:
    topics = [
        {"name": name, "partitions": 1, "config": {"write.caching": "all"}}
        for name in ["shared.written", "shared.read"]
    ]
    roles = [
        {"name": f"role-{number}", "members": [f"Group:{GROUPS[number % len(GROUPS)]}"]} for number in range(ROLES)
    ]
    setup = folder / "setup.json"
    setup.write_text(json.dumps({"topics": topics, "roles": roles}))

    run(programs.SERVER, "-b", node.address, "--quiet", "apply", setup)
    run(programs.SERVER, "-b", node.address, "--registry", "none", "--quiet", "produce", "shared.read", VALUE)


def entry(permission: int, principal: str, operation: int, pattern: int, topic: str) -> bytes:
    resource = bytes([TOPIC]) + wire.string(topic) + bytes([pattern])
    return resource + wire.string(principal) + wire.string("*") + bytes([operation, permission])


def create_entries(node: MeasuredNode) -> None:
    """Only the last role may read and write the measured topics. The denials are for groups of other users."""
    entries = []
    for number in range(ROLES):
        operation = ALL if number == ROLES - 1 else DESCRIBE
        entries.append(entry(ALLOW, f"Role:role-{number}", operation, PREFIXED, "shared."))
        entries.append(entry(DENY, f"Group:other-{number}", ALL, PREFIXED, "shared."))
    for number in range(ENTRIES - len(entries)):
        pattern = PREFIXED if number % 2 else LITERAL
        entries.append(entry(ALLOW, f"Role:role-{number % ROLES}", ALL, pattern, f"shared.topic-{number}"))

    with wire.Connection(node.port, TIMEOUT_S) as connection:
        for first in range(0, ENTRIES, ENTRIES_PER_REQUEST):
            check_results(connection.ask(CREATE_ACLS, 1, wire.array(entries[first : first + ENTRIES_PER_REQUEST])))


def check_results(response: bytes) -> None:
    # The results follow the throttle time and their count.
    at = 8
    while at < len(response):
        code, message_bytes = struct.unpack_from(">hh", response, at)
        if code != wire.NO_ERROR:
            sys.exit(f"cannot create an entry: error code {code}")
        at += 4 + max(message_bytes, 0)


def check_denial(login: Login) -> None:
    """A node that checks nothing would have the best result."""
    command = [str(programs.SERVER), *login.flags, "produce", "shared.written", "x"]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=TIMEOUT_S)
    if done.returncode != EXIT_NOT_AUTHORIZED:
        sys.exit(f"expected a denial, but the exit code is {done.returncode}: {done.stderr}")


def bench(login: Login, *load: str) -> float:
    options = ["--clients", "4", "--warm-up", "200ms", "--for", "1s", "--quiet", "-f", "json"]
    result = json.loads(run(programs.SERVER, *login.flags, "bench", *load, *options))
    if result["failed"] or not result["records"]:
        sys.exit(f"{load[0]} as {login.name} has failed: {result}")
    return float(result["records_per_second"])


def produce(login: Login) -> float:
    return bench(login, "produce", "shared.written", "--size", "100", "--in-flight", "10")


def log_in_and_fetch(login: Login) -> float:
    """The topic has one record, and the command opens a connection for each pass."""
    return bench(login, "consume", "shared.read")


def fetch(login: Login) -> float:
    """Requests that record again and again on one connection. With many requests in flight, the node limits the rate."""
    partition = struct.pack(">iqi", 0, 0, 1 << 20)
    topic = wire.string("shared.read") + wire.array([partition])
    body = struct.pack(">iiiib", -1, 0, 1, 1 << 20, 0) + wire.array([topic])
    requests = wire.request(wire.FETCH, 4, 0, body) * FETCHES_IN_FLIGHT

    with wire.Connection(login.port, TIMEOUT_S) as connection:
        connection.ask(SASL_HANDSHAKE, 1, wire.string("OAUTHBEARER"))
        connection.ask(SASL_AUTHENTICATE, 1, wire.frame(f"n,,\1auth=Bearer {login.token}\1\1".encode()))
        # Each response also has its size and its correlation ID.
        response_bytes = 8 + len(connection.ask(wire.FETCH, 4, body))

        records = 0
        begin = time.monotonic()
        while time.monotonic() < begin + 1:
            connection.send(requests)
            responses = connection.read_exactly(response_bytes * FETCHES_IN_FLIGHT)
            if responses.count(VALUE.encode()) != FETCHES_IN_FLIGHT:
                sys.exit(f"a fetch as {login.name} has returned no record")
            records += FETCHES_IN_FLIGHT
        return records / (time.monotonic() - begin)


LOADS: dict[str, Callable[[Login], float]] = {
    "produce": produce,
    "fetch": fetch,
    "login and one fetch": log_in_and_fetch,
}


def compare(super_user: Login, member: Login, rounds: int) -> Table:
    table = Table()
    for load, measure in LOADS.items():
        for number in range(rounds):
            # Each user is first in half of the rounds, so that a drift of the machine favors neither.
            order = [super_user, member] if number % 2 else [member, super_user]
            rates = {login.name: measure(login) for login in order}

            for name, rate in rates.items():
                table.add(f"{load}, {name}", "records/s", rate)
            table.add(f"{load}, member relative to super user", "%", 100 * rates[member.name] / rates[super_user.name])
    return table


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=20, help="each has six runs of about 1 s (default: 20)")
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    programs.build(with_bench=False)

    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as name, MeasuredNode(Path(name)) as node:
        folder = node.folder
        start(node)
        address = node.address_of("SASL_PLAINTEXT")
        create_topics_and_roles(node, folder)
        create_entries(node)
        check_denial(log_in(folder, address, "member", [*GROUPS, "other-0"]))

        super_user = log_in(folder, address, "super user", [])
        member = log_in(folder, address, "member", GROUPS)
        compare(super_user, member, options.rounds).print()


if __name__ == "__main__":
    main()
