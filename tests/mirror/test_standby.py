"""A source that behaves like a hosted one: a login with the IAM of Amazon MSK, no API for quotas, and passing errors."""

import base64
import hashlib
import hmac
import socket
import socketserver
import struct
import threading
import time
from contextlib import suppress
from urllib.parse import parse_qsl, quote, urlsplit

import pytest
import sources
from commands import TIMEOUT_S, Commands
from confluent_kafka import TopicPartition
from harness import Failure, await_state, clients, free_ports, records
from harness.faults import QUICK_RECOVERY
from harness.targets import new_cluster

FETCH, LIST_GROUPS, SASL_HANDSHAKE, API_VERSIONS, SASL_AUTHENTICATE, DESCRIBE_QUOTAS = 1, 16, 17, 18, 36, 48
OFFSET_OUT_OF_RANGE, COORDINATOR_NOT_AVAILABLE, AUTHENTICATION_FAILED = 1, 15, 58
UNKNOWN_SERVER_ERROR = -1
REGION, KEY_ID, SECRET = "eu-west-1", "AKIATEST", "the/secret+key"
GROUP = "billing"


def is_signed(token):
    """Whether a token is a URL for kafka-cluster:Connect with Signature Version 4, as the documentation of AWS describes it."""
    url = urlsplit(base64.urlsafe_b64decode(token + "==").decode())
    query = dict(parse_qsl(url.query))
    signature, _ = query.pop("X-Amz-Signature"), query.pop("User-Agent")
    canonical = "&".join(f"{quote(name, safe='')}={quote(value, safe='')}" for name, value in sorted(query.items()))
    request = f"GET\n/\n{canonical}\nhost:kafka.{REGION}.amazonaws.com\n\nhost\n{hashlib.sha256().hexdigest()}"
    scope, key = f"{query['X-Amz-Date'][:8]}/{REGION}/kafka-cluster/aws4_request", f"AWS4{SECRET}".encode()
    for part in [
        *scope.split("/"),
        f"AWS4-HMAC-SHA256\n{query['X-Amz-Date']}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}",
    ]:
        key = hmac.digest(key, part.encode(), "sha256")
    return (signature, query["Action"], query["X-Amz-Credential"]) == (
        key.hex(),
        "kafka-cluster:Connect",
        f"{KEY_ID}/{scope}",
    )


class Gateway(socketserver.StreamRequestHandler):
    """Handles logins itself, and passes the other requests on. A session lasts two seconds."""

    def handle(self):
        with (
            suppress(OSError, struct.error),
            socket.create_connection(("127.0.0.1", self.server.target)) as broker,
            broker.makefile("rb") as responses,
        ):
            while request := frame(self.rfile):
                api = struct.unpack_from(">h", request)[0]
                if api in (SASL_HANDSHAKE, SASL_AUTHENTICATE):
                    response = request[4:8] + self.log_in(api, request)
                else:
                    broker.sendall(struct.pack(">i", len(request)) + request)
                    response = self.change(api, bytearray(frame(responses)))
                self.wfile.write(struct.pack(">i", len(response)) + response)

    def log_in(self, api, request):
        if api == SASL_HANDSHAKE:
            return struct.pack(">hi", 0, 0)
        is_accepted = is_signed(request.partition(b"auth=Bearer ")[2].rstrip(b"\x01").decode())
        return struct.pack(">hhiq", 0 if is_accepted else AUTHENTICATION_FAILED, -1, 0, 2000)

    def change(self, api, response):
        gateway = self.server
        if api == API_VERSIONS:
            for at in range(7, 7 * response[6], 7):
                if struct.unpack_from(">h", response, at)[0] == DESCRIBE_QUOTAS:
                    struct.pack_into(">h", response, at, 9999)
        elif api == LIST_GROUPS and gateway.fails_groups:
            struct.pack_into(">h", response, 9, COORDINATOR_NOT_AVAILABLE)
        elif api == FETCH and gateway.fails_fetches:
            struct.pack_into(">h", response, 9, UNKNOWN_SERVER_ERROR)
        elif api == FETCH and gateway.refusals and len(response) > 40:
            # The error of the first partition.
            struct.pack_into(">h", response, 37, OFFSET_OUT_OF_RANGE)
            gateway.refusals -= 1
        return response


def frame(stream):
    return stream.read(struct.unpack(">i", stream.read(4))[0])


@pytest.mark.long
def test_standby(environment):
    target, commands, (port,) = environment.broker, Commands(environment.broker), free_ports(1)

    source = new_cluster("chronik", environment.dir / "source", QUICK_RECOVERY | sources.TARGET_SETTINGS)
    (node,) = source.nodes
    node.listeners.append("GATEWAY")
    node.settings |= {
        "advertised.listeners": f"PLAINTEXT://{node.address},GATEWAY://127.0.0.1:{port}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,GATEWAY:PLAINTEXT,CONTROLLER:PLAINTEXT",
    }

    with socketserver.ThreadingTCPServer(("127.0.0.1", port), Gateway) as gateway, source:
        source.start()
        gateway.target = node.port_of("GATEWAY")
        gateway.fails_groups, gateway.refusals, gateway.daemon_threads = False, 0, True
        gateway.fails_fetches = False
        threading.Thread(target=gateway.serve_forever, args=(0.05,), daemon=True).start()
        try:
            check(source, target, gateway, commands)
        finally:
            gateway.shutdown()


def check(source, target, gateway, commands):
    clients.create_topics(source.bootstrap, ["orders"], 1)
    writer = records.producer(source)
    records.write(writer, "orders", [(None, b"first")] * 50)
    login = [
        "security.protocol=SASL_PLAINTEXT",
        "sasl.mechanism=AWS_MSK_IAM",
        f"sasl.aws.region={REGION}",
        f"sasl.username={KEY_ID}",
    ]
    for profile, secret in ("wrong", "another"), ("msk", SECRET):
        settings = [word for setting in [*login, f"sasl.password={secret}"] for word in ("--set", setting)]
        target.run("profile", "set", profile, "-b", f"127.0.0.1:{gateway.server_address[1]}", *settings)
    commands.refused("create", "--from", "wrong", naming="login failed")
    commands.mirror("create", "--from", "msk")
    records.await_copy(source, target, ["orders"])

    gateway.refusals = 2
    records.write(writer, "orders", [(None, b"second")])
    records.await_copy(source, target, ["orders"])
    if gateway.refusals:
        raise Failure("the mirror has not received OFFSET_OUT_OF_RANGE")

    gateway.fails_fetches = True
    commands.await_cause("source_partition", "orders")
    gateway.fails_fetches = False

    # The next transaction adds its offset directly after the commit of the last one.
    application, member = (
        records.producer(source, {"transactional.id": "application"}),
        records.consumer(source, {"group.id": GROUP}),
    )
    for offset in 39, 40:
        application.begin_transaction()
        application.send_offsets_to_transaction(
            [TopicPartition("orders", 0, offset)], member.consumer_group_metadata(), TIMEOUT_S
        )
        if offset == 39:
            application.commit_transaction(TIMEOUT_S)
    await_state("the last committed offset", lambda: records.committed(target, GROUP, "orders") == 39, 50, 0.2)
    application.commit_transaction(TIMEOUT_S)
    member.close()
    commands.mirror("verify", "--from", "msk")

    gateway.fails_groups, began = True, time.monotonic()
    commands.await_cause("group_offsets")
    await_state(
        "the problem",
        lambda: "group_offsets" in target.attempt("cluster", "health").stdout,
        TIMEOUT_S,
        0.5,
    )
    commands.refused("promote", "--dry-run", naming="groups")
    print(f"stale offsets were a problem after {time.monotonic() - began:.0f} s", flush=True)
    gateway.fails_groups = False
    commands.await_success("promote", "--dry-run")
