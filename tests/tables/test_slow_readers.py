"""A long transaction of DuckDB, and downloads that are not read."""

import socket
import time
from contextlib import ExitStack

import pytest
from harness import await_state, expect
from harness.table_readers import DuckDb
from harness.tier import TIMEOUT_S
from tables import TableCluster, objects, request

# The limit with 16 MiB for tables.
DOWNLOADS = 4


@pytest.mark.long
def test_slow_readers(tmp_path, rng):
    with TableCluster(tmp_path / "cluster", settings={"memory.table.bytes": 16 << 20}) as cluster:
        transaction(cluster)
        downloads(cluster, rng)


def transaction(cluster):
    for topic in "first", "second":
        cluster.create(topic)
        cluster.write(topic, objects([{"number": 1}]))
        cluster.sync(topic)
    reader = DuckDb(cluster.connect("duckdb"))
    reader.connection.execute("BEGIN")
    reader.rows("first")
    began_ms = time.time() * 1000

    def has_later_snapshot():
        cluster.write("second", objects([{"number": 2}]))
        return cluster.status("second")["committed_ms"] > began_ms + 6000

    await_state("a snapshot that is later than the transaction", has_later_snapshot, TIMEOUT_S, every_s=0.5)
    expect("the first row in the transaction", reader.rows("second")[0]["number"], 1)


def downloads(cluster, random):
    cluster.create("large", config={"table.enable": "false", "table.partition.by": "none"})
    cluster.write("large", objects({"text": random.randbytes(100_000).hex()} for _ in range(150)))
    cluster.run("topic", "alter", "large", "-c", "table.enable=true")
    cluster.sync("large")
    root, node = cluster.nodes[0].data / "remote", cluster.nodes[0]
    path = f"/iceberg/files/any/{max(root.rglob('*.parquet'), key=lambda file: file.stat().st_size).relative_to(root)}"

    def status():
        return request("GET", f"http://{node.admin_address}{path}")[0]

    with ExitStack() as stack:
        for _ in range(DOWNLOADS):
            connection = stack.enter_context(socket.socket())
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            connection.connect(("127.0.0.1", node.admin_port))
            connection.sendall(f"GET {path} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n".encode())
            connection.recv(1)
        expect("a download beyond the limit", status(), 503)
        await_state("the end of the stalled downloads", lambda: status() == 200, TIMEOUT_S)
