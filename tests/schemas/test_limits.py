"""Requests beyond the limits get an error, while the node has little memory."""

import json
import resource
import socket
from concurrent.futures import ThreadPoolExecutor

from harness import OPTIONS, await_state
from registry_cluster import TIMEOUT_S, fixed, versions

DEPTH = 100_000
# The memory that the node can add to that after its start. The limit counts reserved addresses, not only used ones.
MEMORY_BYTES = 1 << 30
RESIDENT_BYTES = 400 << 20


def test_large_and_deep_requests_are_refused(single):
    [node], registry = single.nodes, single.registry()
    registry.register("first", fixed("first"))
    resource.prlimit(node.pid, resource.RLIMIT_DATA, (node.memory("VmData") + MEMORY_BYTES,) * 2)
    deep = [
        ("AVRO", '{"type":"array","items":' * DEPTH + '"int"' + "}" * DEPTH),
        ("AVRO", "[" * 10 * DEPTH),
        ("JSON", '{"not":' * DEPTH + "{}" + "}" * DEPTH),
        ("PROTOBUF", 'syntax="proto3";' + "message A{" * DEPTH + "}" * DEPTH),
        ("PROTOBUF", "option (a)=" + "{a:" * DEPTH + "1" + "}" * DEPTH + ";"),
    ]
    for kind, text in deep:
        assert registry.code("POST", versions("deep"), {"schemaType": kind, "schema": text}) in (42201, 42209), text[
            :40
        ]
    for body in (b"[" * 10 * DEPTH, b'{"schema":"\\"int\\"","metadata":' + b'{"tags":' * DEPTH, b"\xff\xfe{"):
        assert registry.code("POST", versions("deep"), body) == 400
    # The first is larger than a record, the second than a request.
    for length in (2 << 20, 5 << 20):
        assert (
            registry.code("POST", versions("large"), {"schema": json.dumps({"type": "int", "a": "x" * length})})
            == 42209
        )
    body = b" " * (32 << 20)
    with ThreadPoolExecutor(24) as pool:
        assert set(pool.map(lambda _: single.registry().code("POST", versions("large"), body), range(24))) <= {
            42209,
            503,
        }
    assert registry.ok("GET", "/subjects") == ["first"]
    assert node.memory("VmHWM") < RESIDENT_BYTES


def test_a_schema_causes_no_request_and_reads_no_file(single, tmp_path):
    (tmp_path / "a.json").write_text("{}")
    (tmp_path / "a.proto").write_text('syntax="proto3"; message A {}')
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.setblocking(False)
        targets = [f"http://127.0.0.1:{server.getsockname()[1]}/a.json", f"file://{tmp_path}/a.json"]
        bodies = [
            {"schemaType": "JSON", "schema": json.dumps({"properties": {"a": {"$ref": target}}})} for target in targets
        ]
        bodies.append(
            {
                "schemaType": "PROTOBUF",
                "schema": f'syntax="proto3"; import "{tmp_path}/a.proto"; message B {{ A a = 1; }}',
            }
        )
        for body in bodies:
            assert single.registry().code("POST", versions("foreign"), body) == 42201, body
        try:
            assert not server.accept()
        except BlockingIOError:
            pass


def test_silent_connections_displace_each_other_and_are_closed(single):
    [node] = single.nodes
    # With this limit of open files, a listener holds 64 connections.
    node.prefix = ["prlimit", "--nofile=1024"]
    node.stop()
    node.start()
    registry = single.registry()
    registry.ok("GET", "/subjects")
    silent = [socket.create_connection(("127.0.0.1", node.port_of("registry")), TIMEOUT_S) for _ in range(100)]
    assert silent[0].recv(1) == b""
    await_state("the warning", lambda: "the limit of connections is reached" in node.log(), TIMEOUT_S)
    assert registry.ok("GET", "/subjects") == single.registry().ok("GET", "/subjects") == []
    if OPTIONS.long:
        assert silent[-1].recv(1) == b"" and registry.ok("GET", "/subjects") == []
