"""Iceberg tables of all modes: inserts, updates and deletions, and the rows that they must leave."""

import json
import urllib.request
from pathlib import Path
from typing import Any

import admin
from acknowledged import Acknowledged
from harness import CACHE, Failure, await_state, command
from release_cluster import POLL_S, TIMEOUT_S, ReleaseCluster, ReleaseNode
from writer import Writer

APPEND = "table-append"
LATEST = "table-latest"
DEBEZIUM = "table-debezium"
# With this interval, the last records of a fixture are not in its tables yet.
ENABLED = {"table.enable": "true", "table.commit.interval.ms": "3600000"}
TOPICS = {
    APPEND: {**ENABLED, "table.mode": "append"},
    LATEST: {**ENABLED, "table.mode": "latest", "cleanup.policy": "compact"},
    DEBEZIUM: {**ENABLED, "table.mode": "debezium"},
}
# A data file is rewritten when a fifth of its rows are deleted. The first file stays below that, and so keeps its delete file.
FIRST_ROWS = 40
# From format 2 on, a table remembers this event in `chronik.removals`.
TRUNCATION = {"op": "t", "source": {"db": "shop", "table": "orders", "ts_ms": 1, "lsn": 1}}
READER = [CACHE / "tables/python/bin/python", "-I", Path(__file__).with_name("table_reader.py")]
# The layout of `acknowledged.line`. `concat_ws` omits the error unless the row has one.
ROW = """concat_ws(
    ' ', _kafka_offset, epoch_ms(_kafka_timestamp), decode(_kafka_key), amount::BIGINT,
    _kafka_headers[1].key || '=' || decode(_kafka_headers[1].value), _kafka_error
)"""


def create(cluster: ReleaseCluster, state: Acknowledged) -> None:
    node = cluster.nodes[0]
    for topic, settings in TOPICS.items():
        admin.create_topic(node, topic, 1, settings)
        state.add_topic(topic, 1, settings)
        state.table_rows[topic] = []

    writer = Writer(cluster, state)
    writer.send_record(DEBEZIUM, 0, writer.next_number(), b"{}", encode(TRUNCATION).encode())
    for topic in TOPICS:
        change(writer, topic, dict.fromkeys(new_keys(state, FIRST_ROWS), "c"))

    await_state("the tables", lambda: len(node.json("table", "status")) == len(TOPICS), TIMEOUT_S, POLL_S)
    sync(node, state)
    state.table_ids = {topic: metadata(node, topic)["table-uuid"] for topic in TOPICS}
    state.table_format = min(format_of(node, topic) for topic in TOPICS)


def write(cluster: ReleaseCluster, state: Acknowledged) -> None:
    """Inserts a row into each table. Updates and deletes the oldest rows, which are in a file of the release."""
    writer = Writer(cluster, state)
    for topic, rows in state.table_rows.items():
        change(writer, topic, {new_keys(state, 1)[0]: "c", key_of(rows[0]): "u", key_of(rows[1]): "d"})


def new_keys(state: Acknowledged, count: int) -> list[str]:
    return [encode({"id": state.sent + index}) for index in range(count)]


def key_of(row: str) -> str:
    return row.split()[2]


def encode(value: object) -> str:
    """Without spaces, which separate the fields of an acknowledged record."""
    return json.dumps(value, separators=(",", ":"))


def change(writer: Writer, topic: str, operations: dict[str, str]) -> None:
    """Writes a record for each key, and notes the resulting rows. The operations are Debezium's: `c`, `u` and `d`."""
    amounts: dict[str, int] = {}
    for key, operation in operations.items():
        amounts[key] = writer.next_number()
        after = None if operation == "d" else {"amount": amounts[key]}
        value = {"op": operation, "after": after} if topic == DEBEZIUM else after
        writer.send_record(topic, 0, amounts[key], key.encode(), None if value is None else encode(value).encode())
    writer.flush()
    writer.note_delivered()

    rows = [row for row in writer.state.table_rows[topic] if topic == APPEND or key_of(row) not in operations]
    for record in writer.state.records[topic][0][-len(operations) :]:
        offset, timestamp, key, _, header = record.split()
        if operations[key] != "d":
            rows.append(f"{offset} {timestamp} {key} {amounts[key]} {header}")
        elif topic == APPEND:
            rows.append(f"{offset} {timestamp} {key} {header}")
    writer.state.table_rows[topic] = rows


def sync(node: ReleaseNode, state: Acknowledged) -> None:
    for topic in state.table_rows:
        node.run("table", "sync", topic, "--wait", f"{TIMEOUT_S}s")


def read(node: ReleaseNode, topics: list[str]) -> dict[str, list[str]]:
    results = query(node, [f'SELECT {ROW} FROM c.topics."{topic}" ORDER BY _kafka_offset' for topic in topics])
    return dict(zip(topics, results))


def query(node: ReleaseNode, queries: list[str]) -> list[list[Any]]:
    """The first column of each result."""
    printed = node.run("table", "connect", "duckdb")
    statements = printed.replace("USER", "admin").replace("PASSWORD", "password")

    # The reader gets no proxy and no keys from the environment, and must not ask the metadata service of a cloud.
    environment = {"HOME": str(node.folder), "AWS_EC2_METADATA_DISABLED": "true"}
    return json.loads(command([*READER, statements, *queries], env=environment, timeout=2 * TIMEOUT_S))


def metadata(node: ReleaseNode, topic: str) -> dict[str, Any]:
    return load(node, topic)["metadata"]


def format_of(node: ReleaseNode, topic: str) -> int:
    return int(metadata(node, topic)["properties"]["chronik.format"])


def load(node: ReleaseNode, topic: str) -> dict[str, Any]:
    """Iceberg's metadata of a table and its location, from the REST catalog."""
    login = b"grant_type=client_credentials&client_id=admin&client_secret=password"
    catalog = f"http://{node.admin_address}/iceberg/v1"
    with node.session.open(f"{catalog}/oauth/tokens", login, TIMEOUT_S) as response:
        token = json.load(response)["access_token"]

    request = urllib.request.Request(
        f"{catalog}/namespaces/topics/tables/{topic}", headers={"Authorization": f"Bearer {token}"}
    )
    with node.session.open(request, timeout=TIMEOUT_S) as response:
        return json.load(response)


def check_delete_files(node: ReleaseNode) -> None:
    for topic in (LATEST, DEBEZIUM):
        table = metadata(node, topic)
        current = next(
            snapshot for snapshot in table["snapshots"] if snapshot["snapshot-id"] == table["current-snapshot-id"]
        )
        if int(current["summary"]["total-delete-files"]) == 0:
            raise Failure(f"{topic} has no delete file")


def check_format_2_files(store: Path) -> None:
    """The stored tables have the additions of format 2 on which later updates and deletions depend."""
    additions = [
        (LATEST, "*.parquet", "chronik.keys"),
        (DEBEZIUM, "*.parquet", "chronik.keys"),
        (DEBEZIUM, "*.metadata.json", "chronik.removals"),
    ]
    for topic, pattern, key in additions:
        if not any(key.encode() in path.read_bytes() for path in store.glob(f"**/tables/{topic}/**/{pattern}")):
            raise Failure(f"no file of {topic} has {key}")


def check_behind_topics(node: ReleaseNode) -> None:
    for table in node.json("table", "status"):
        if not table["lag"]:
            raise Failure(f"{table['name']} has no records left for the next program to add")
