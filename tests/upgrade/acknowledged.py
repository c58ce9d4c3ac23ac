"""The state that a cluster has acknowledged. Fixtures store it as JSON, so new fields need defaults."""

from dataclasses import dataclass, field


@dataclass
class Acknowledged:
    # The settings of each topic that were changed. The empty name stands for the cluster.
    settings: dict[str, dict[str, str]]
    # For each partition of each topic: the start offset, and the committed records from there on, as `line` returns them.
    start_offsets: dict[str, list[int]] = field(default_factory=dict)
    records: dict[str, list[list[str]]] = field(default_factory=dict)
    # The offset that each group has committed for partition 0 of a topic.
    group_offsets: dict[str, dict[str, int]] = field(default_factory=dict)
    # The type of each group that is not classic, and the start offset of each share group in its only partition.
    group_types: dict[str, str] = field(default_factory=dict)
    queue_starts: dict[str, int] = field(default_factory=dict)
    # The response of the schema registry for some paths, and the highest ID that it has assigned.
    registry_responses: dict[str, dict[str, object]] = field(default_factory=dict)
    highest_schema_id: int = 0
    # The definition of the mirror with the state of each topic, and the topics that it still copies.
    mirror: dict[str, object] = field(default_factory=dict)
    mirrored: list[str] = field(default_factory=list)
    # The ID under which the object store has the catalogs, and the topics that a restore from it brings back whole.
    cluster_id: str = ""
    restorable: list[str] = field(default_factory=list)
    # The records of each deleted topic that `topic restore` brings back.
    deleted_records: dict[str, list[list[str]]] = field(default_factory=dict)
    # For each table: its UUID, and its rows once it has all records, as `table_reader.py` prints them.
    table_ids: dict[str, str] = field(default_factory=dict)
    table_rows: dict[str, list[str]] = field(default_factory=dict)
    # For each table: a key whose rows were erased.
    erased_keys: dict[str, str] = field(default_factory=dict)
    # The property `chronik.format` of the tables.
    table_format: int = 1
    # The data directory of each replica, if the nodes have two.
    placement: list[str] = field(default_factory=list)
    # The names of the applied setup files, oldest first.
    setup_files: list[str] = field(default_factory=list)
    # Transactional IDs.
    open_transactions: list[str] = field(default_factory=list)
    # For each user: the SCRAM mechanism and password, the topics that it may read, and its quotas.
    logins: dict[str, list[str]] = field(default_factory=dict)
    grants: dict[str, list[str]] = field(default_factory=dict)
    quotas: dict[str, dict[str, float]] = field(default_factory=dict)
    # The users whose grants have no effect because of `user block`.
    blocked_users: list[str] = field(default_factory=list)
    # The members of each role. Its rights are in `grants`, under `Role:NAME`.
    roles: dict[str, list[str]] = field(default_factory=dict)
    # The cookie of a console session for some users.
    cookies: dict[str, str] = field(default_factory=dict)
    # A token of the identity provider for some users.
    tokens: dict[str, str] = field(default_factory=dict)
    # The records in the file `audit-backlog` of the first node.
    audit_backlog: list[dict[str, object]] = field(default_factory=list)
    # The name for each topic ID, and the Unix time, when the nodes of a fixture stopped.
    topic_names: dict[str, str] = field(default_factory=dict)
    stopped_s: int = 0
    # The number of sent records, which makes each one unique.
    sent: int = 0

    def add_topic(self, topic: str, partitions: int, settings: dict[str, str]) -> None:
        self.settings[topic] = dict(settings)
        self.start_offsets[topic] = [0] * partitions
        self.records[topic] = [[] for _ in range(partitions)]

    def remove_topic(self, topic: str) -> None:
        del self.settings[topic], self.start_offsets[topic], self.records[topic]

    def writable_topics(self) -> list[str]:
        return [topic for topic in self.records if topic not in self.mirrored and topic not in self.table_rows]

    def readable_topics(self, user: str) -> list[str]:
        if user in self.blocked_users:
            return []

        roles = [f"Role:{role}" for role, members in self.roles.items() if f"User:{user}" in members]
        return sorted(topic for principal in [user, *roles] for topic in self.grants[principal])

    def is_compacted(self, topic: str) -> bool:
        return self.settings[topic].get("cleanup.policy") == "compact"


def line(offset: int, timestamp: int, key: bytes, value: bytes | None, headers: list[tuple[str, bytes]] | None) -> str:
    """A record as text; `-` is the value of a tombstone."""
    words = [offset, timestamp, key.decode(), "-" if value is None else value.decode()]
    return " ".join(map(str, words + [f"{name}={content.decode()}" for name, content in headers or []]))


def offset_of(record: str) -> int:
    return int(record.split()[0])


def compact(records: list[str]) -> list[str]:
    """The records that no compaction may remove."""
    latest = {record.split()[2]: record for record in records}
    return sorted((record for record in latest.values() if record.split()[3] != "-"), key=offset_of)
