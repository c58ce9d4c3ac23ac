// Types of the API, `/api/v1`. Generated from the Rust types by `UPDATE=1 cargo test-crate chronik-console`; do not edit.
// A value that the cluster did not report is null, never 0. Times are milliseconds since the Unix epoch.

/**
 * The body of a failed request.
 */
export type ApiError = { 
/**
 * What failed and why.
 */
error: string, 
/**
 * The next step.
 */
hint: string | null, 
/**
 * A command that helps.
 */
command: string | null, 
/**
 * Whether the cluster has refused the request, so that each repetition would be another denial in its audit log.
 */
is_denial: boolean, 
/**
 * The reason for each key of a connector that is invalid.
 */
invalid_keys?: { [key in string]: string }, };

/**
 * What a tool could not check, in the order of its lookups.
 */
export type Unchecked = Array<UncheckedItem>;

/**
 * Something that a tool could not check.
 */
export type UncheckedItem = { 
/**
 * The object of "could not check", such as `the sizes`.
 */
what: string, 
/**
 * The kind of the cause.
 */
reason: UncheckedReason, 
/**
 * The missing right, or the failure.
 */
cause: string, };

/**
 * The reason why a lookup has no value.
 */
export type UncheckedReason = "not_permitted" | "unavailable";

/**
 * The first response of the console.
 */
export type Session = { 
/**
 * Empty without a login or without a connection.
 */
cluster_id: string, version: string, 
/**
 * The addresses for `chronik -b`.
 */
bootstrap: string, mode: Mode, login_required: boolean, 
/**
 * Whether users can log in with a password.
 */
accepts_passwords: boolean, 
/**
 * The host of the identity provider at which users can log in.
 */
provider: string | null, user: string | null, 
/**
 * The reason why the login is no longer valid.
 */
expired: ApiError | null, };

/**
 * Whether the console can change the cluster.
 */
export type Mode = "full" | "read-only";

/**
 * The address at which the user continues the login.
 */
export type ProviderAddress = { url: string, };

/**
 * A measured value. Integers are serialized without a fraction.
 */
export type Measure = number;

/**
 * Values at equal intervals, the oldest first. Unknown ones are `None`.
 */
export type Series = { 
/**
 * The time of the last value.
 */
end_ms: number, step_ms: number, values: Array<Measure | null>, };

/**
 * A current value with its history.
 */
export type Figure = { now: Measure | null, series: Series, };

/**
 * The state of the cluster.
 */
export type Overview = { 
/**
 * The reason why values on the pages are missing.
 */
incomplete: string | null, 
/**
 * The most severe ones first.
 */
problems: Array<Problem>, 
/**
 * Otherwise only those of the topics that the user may describe are known.
 */
has_all_problems: boolean, 
/**
 * What the rights of the user, or failed requests, leave out.
 */
unchecked: Unchecked, nodes: number, active_nodes: number, topics: number, 
/**
 * `null` while they are read for the first time.
 */
groups: number | null, 
/**
 * New records per second.
 */
records_in: Figure, 
/**
 * Records per second that groups have read.
 */
records_out: Figure, 
/**
 * Produced bytes per second; `null` outside a node, or without the right to describe the cluster.
 */
bytes_in: Figure | null, 
/**
 * Fetched bytes per second; `null` like `bytes_in`.
 */
bytes_out: Figure | null, 
/**
 * Of the last one to two minutes; `null` outside a node.
 */
produce_p99_ms: Figure | null, 
/**
 * Active brokers that these three figures do not include.
 */
unmeasured_nodes: Array<number>, 
/**
 * Of the fullest disk; `null` if the sizes of the disks are unknown.
 */
disk_used_percent: Figure | null, 
/**
 * The time until the first disk is full, at the rate of the last hour.
 */
disk_full_in_ms: number | null, size_bytes: Figure, };

/**
 * A problem, with the page and the command that show more. Consequences follow their cause.
 */
export type Problem = { severity: Severity, text: string, page: string | null, command: string | null, 
/**
 * As in the metric `chronik_problems`; `null` for hints of the console.
 */
kind: string | null, 
/**
 * Whether the cluster is not healthy because of it.
 */
is_outage: boolean, is_consequence: boolean, since_ms: number | null, 
/**
 * The first of the affected topics.
 */
topics: Array<string>, topic_count: number, remedy: string | null, };

export type Severity = "bad" | "warn";

/**
 * A part of a list.
 */
export type Page<T> = { 
/**
 * The number of rows without filters.
 */
total: number, 
/**
 * The number of rows that match the filters.
 */
matched: number, rows: Array<T>, 
/**
 * The reason why rows or values are missing.
 */
incomplete: string | null, 
/**
 * What the rights of the user, or failed requests, leave out.
 */
unchecked: Unchecked, };

/**
 * A topic in the list.
 */
export type TopicRow = { topic: string, partitions: number, replicas: number, 
/**
 * The in-sync replicas of the partition with the fewest; 0 if one has no leader.
 */
in_sync: number, 
/**
 * On the disks.
 */
size_bytes: number | null, 
/**
 * With the records that only the object store has.
 */
total_bytes: number | null, 
/**
 * New records per second.
 */
records_in: Measure | null, 
/**
 * New records per second; `null` without traffic.
 */
history: Series | null, 
/**
 * The number of groups with committed offsets.
 */
groups: number | null, 
/**
 * The lag of the group with the largest one.
 */
lag: number | null, 
/**
 * The partitions that `lag` does not include.
 */
unknown_partitions: number, lag_group: string | null, behind_ms: number | null, cleanup_policy: string | null, 
/**
 * -1 means unlimited.
 */
retention_ms: number | null, under_replicated: number, offline: number, };

/**
 * A topic with its partitions.
 */
export type TopicDetail = { topic: string, id: string, replicas: number, 
/**
 * The number of offsets. Compacted topics have fewer records. `null` unless all partitions are known.
 */
records: number | null, 
/**
 * On the disks.
 */
size_bytes: number | null, 
/**
 * With the records that only the object store has.
 */
total_bytes: number | null, records_in: Figure, under_replicated: number, offline: number, 
/**
 * Reasons why partitions are impaired.
 */
findings: Array<Finding>, 
/**
 * At most 1,000.
 */
partitions: Array<PartitionRow>, partition_count: number, settings: Array<Setting>, groups: Array<GroupLag>, 
/**
 * Whether `groups` is known to be complete.
 */
has_all_groups: boolean, 
/**
 * Whether `settings` could be read.
 */
has_settings: boolean, unchecked: Unchecked, };

/**
 * A partition of a topic.
 */
export type PartitionRow = { partition: number, leader: number | null, replicas: Array<number>, in_sync: Array<number>, start: number | null, end: number | null, size_bytes: number | null, records_in: Measure | null, };

/**
 * The lag of a group in a topic.
 */
export type GroupLag = { group: string, lag: number | null, 
/**
 * The partitions that `lag` does not include.
 */
unknown_partitions: number, behind_ms: number | null, };

/**
 * The use of the object store by a topic. It is null without a tier, and if the user cannot describe the cluster.
 */
export type TopicTier = { tier: TierUsage | null, unchecked: Unchecked, };

/**
 * The bytes of a topic on the disks of its leaders, in the object store, and waiting for their upload. They are null
 * while a leader is missing.
 */
export type TierUsage = { 
/**
 * `tiered`, or `backup` for a topic that stays complete on disk.
 */
mode: string, 
/**
 * On the disks of the leaders.
 */
local_bytes: number | null, 
/**
 * In the object store.
 */
remote_bytes: number | null, 
/**
 * Not uploaded yet.
 */
pending_bytes: number | null, };

/**
 * The deleted topics that the user may describe, the newest first.
 */
export type DeletedTopics = { 
/**
 * At most 1,000.
 */
rows: Array<DeletedTopic>, total: number, };

/**
 * A deleted topic that a restore can bring back.
 */
export type DeletedTopic = { 
/**
 * Its name.
 */
topic: string, 
/**
 * Its ID, which tells deletions of one name apart.
 */
id: string, 
/**
 * The client that has deleted it.
 */
deleted_by: string, 
/**
 * The time of the deletion, in milliseconds since the Unix epoch.
 */
deleted_ms: number, 
/**
 * The time up to which it can certainly be restored.
 */
restorable_until_ms: number, 
/**
 * The number of partitions.
 */
partitions: number, 
/**
 * The number of saved offsets. Compacted topics and those with transactions have fewer records.
 */
records: number, 
/**
 * The offsets that cannot return.
 */
missing: Array<MissingOffsets>, 
/**
 * The topics that have its records now.
 */
restored_as: Array<string>, };

/**
 * Offsets that were deleted before their upload.
 */
export type MissingOffsets = { 
/**
 * The partition.
 */
partition: number, 
/**
 * The first offset.
 */
first: number, 
/**
 * The last offset; null if the partition had no leader, which can also mean that none is missing.
 */
last: number | null, };

/**
 * The table with the name of a topic. It is null if there is none.
 */
export type TopicTable = { table: TableStatus | null, 
/**
 * The reason why the topic cannot have one.
 */
unavailable: string | null, 
/**
 * Empty without a table, and if the broker has no admin listener.
 */
readers: Array<TableReader>, 
/**
 * Whether the settings of the readers have placeholders for a login.
 */
needs_login: boolean, 
/**
 * A sentence that explains these placeholders.
 */
login_hint: string | null, unchecked: Unchecked, };

/**
 * The settings with which `duckdb`, `pyiceberg`, `spark`, `trino`, `clickhouse` or `polars` finds the tables.
 */
export type TableReader = { reader: string, settings: string, };

/**
 * The state of a table.
 */
export type TableStatus = { 
/**
 * Its name, which is that of its topic.
 */
name: string, 
/**
 * `append`, `latest` or `debezium`; empty until it is created.
 */
mode: string, 
/**
 * `running`, `paused` or `no-topic`.
 */
state: string, 
/**
 * The broker that writes it.
 */
writer: number | null, 
/**
 * The offsets that it lacks; `None` without a topic, or if a leader does not respond.
 */
lag: number | null, 
/**
 * The number of rows.
 */
rows: number, 
/**
 * The rows with an error that were ever written.
 */
error_rows: number, 
/**
 * The offsets that were deleted before it read them.
 */
lost_offsets: number, 
/**
 * How often its topic has lost records that it has.
 */
divergences: number, 
/**
 * The number of its files.
 */
files: number, 
/**
 * Their size.
 */
bytes: number, 
/**
 * The time of the last change of its files, in milliseconds since the Unix epoch.
 */
committed_ms: number | null, 
/**
 * The reason why it does not advance.
 */
cause: string | null, 
/**
 * Its columns, if one table was requested, the user may read it, and the store responds.
 */
columns: Array<TableColumn> | null, };

/**
 * A column at the top level of a table.
 */
export type TableColumn = { 
/**
 * Its name.
 */
name: string, 
/**
 * Its type in Iceberg.
 */
type: string, };

/**
 * The value of a configuration key.
 */
export type Setting = { 
/**
 * The key.
 */
key: string, 
/**
 * `None` if the value is secret.
 */
value: string | null, 
/**
 * The value without any configuration.
 */
default: string | null, 
/**
 * `topic`, `broker`, `group`, `cluster`, `server.properties`, `default` or `other`.
 */
source: string, 
/**
 * Whether it can only be changed in the configuration file.
 */
read_only: boolean, 
/**
 * The meaning; `None` if it was not requested or the broker does not know it.
 */
documentation: string | null, };

/**
 * The result of a search.
 */
export type Records = { rows: Array<RecordRow>, 
/**
 * The number of offsets that are searched.
 */
scanned: number, 
/**
 * The number of offsets in the range.
 */
total: number, 
/**
 * Continues the search; `null` if it is complete.
 */
cursor: string | null, 
/**
 * In the first part of a search: the partitions that are left out, because they did not respond.
 */
unknown_partitions: number, 
/**
 * If the filter has failed for records of this part: their number, the first cause, and the remedy.
 */
filter_failures: string | null, };

/**
 * A record.
 */
export type RecordRow = { partition: number, offset: number, timestamp: number, key: Content | null, value: Content | null, 
/**
 * At most 100, unless the whole record is requested.
 */
headers: Array<Header>, 
/**
 * The bytes of key, value and headers.
 */
size: number, 
/**
 * `null` for a record without a transaction.
 */
transaction: TransactionOutcome | null, };

/**
 * A header of a record.
 */
export type Header = { key: Content, value: Content | null, };

/**
 * Bytes of a record: text if they are UTF-8, otherwise Base64.
 */
export type Content = { text: string | null, base64: string | null, 
/**
 * JSON text, if the content is a whole map or array in MsgPack.
 */
msgpack: string | null, schema: Decoding | null, 
/**
 * With `key_format` or `value_format`, which replace the schema.
 */
formatted: Formatted | null, 
/**
 * JSON text, if the content is an envelope of Kafka Connect. It can be shortened if the content is.
 */
payload: string | null, 
/**
 * The size of the whole content.
 */
size: number, shortened: boolean, };

/**
 * The position of a new record.
 */
export type Produced = { partition: number, offset: number | null, 
/**
 * More than 1 for a key that needs several tombstones; the position is then that of the first.
 */
records: number, 
/**
 * Whether the request was only checked.
 */
dry_run: boolean, 
/**
 * In the dry run of a deletion or move: what it would affect.
 */
effect: string | null, 
/**
 * Ignored fields, and effects that the sender probably does not expect.
 */
warnings: Array<string>, };

/**
 * The result of a load.
 */
export type Loaded = { records: number, 
/**
 * The first values, shortened.
 */
preview: Array<string>, 
/**
 * Whether the request was only checked.
 */
dry_run: boolean, 
/**
 * In the dry run of a deletion or move: what it would affect.
 */
effect: string | null, 
/**
 * Ignored fields, and effects that the sender probably does not expect.
 */
warnings: Array<string>, };

/**
 * The result of a replay.
 */
export type Replayed = { records: number, 
/**
 * The topics that have got them.
 */
topics: Array<string>, 
/**
 * Whether the request was only checked.
 */
dry_run: boolean, 
/**
 * In the dry run of a deletion or move: what it would affect.
 */
effect: string | null, 
/**
 * Ignored fields, and effects that the sender probably does not expect.
 */
warnings: Array<string>, };

/**
 * Rows of the newest files of a table. There are none if the broker is older than 0.13.0.
 */
export type FirstRows = { 
/**
 * The columns in which one of these rows has a value. Those of the record's value come first.
 */
columns: Array<string>, 
/**
 * For each row, the text in each of these columns. Times are in UTC, and long values are shortened.
 */
rows: Array<Array<string | null>>, };

/**
 * The response to a change.
 */
export type Done = { 
/**
 * Whether the request was only checked.
 */
dry_run: boolean, 
/**
 * In the dry run of a deletion or move: what it would affect.
 */
effect: string | null, 
/**
 * Ignored fields, and effects that the sender probably does not expect.
 */
warnings: Array<string>, };

/**
 * What became of the transaction of a record.
 */
export type TransactionOutcome = "committed" | "aborted" | "pending" | "unknown";

/**
 * A key or value that seems to have a schema ID: its JSON, or the reason why it is not decoded.
 */
export type Decoding = { id: string, format: string | null, json: string | null, shortened: boolean, error: string | null, };

/**
 * A key or value in the format that the request names: its text, or the reason why it has none.
 */
export type Formatted = { format: string, text: string | null, error: string | null, };

/**
 * A subject with its latest version. The other fields are null if all versions are soft-deleted.
 */
export type SubjectRow = { subject: string, version: number | null, id: number | null, format: string | null, };

/**
 * A subject with one of its versions.
 */
export type SubjectDetail = { subject: string, versions: Array<number>, deleted_versions: Array<number>, level: string | null, has_own_level: boolean, unchecked: Unchecked, mode: string | null, version: number, id: number | null, guid: string | null, format: string, text: string, references: Array<SchemaReference>, };

/**
 * A version of another subject that a schema imports under a name.
 */
export type SchemaReference = { name: string, subject: string, version: number, };

/**
 * Two versions. `backward` has the reasons why the new one cannot read the old one, `forward` the opposite.
 */
export type SchemaComparison = { lines: Array<SchemaLine>, backward: Array<Incompatibility>, forward: Array<Incompatibility>, incomplete: string | null, };

/**
 * A line of a comparison, with its numbers in the versions that have it.
 */
export type SchemaLine = { old: number | null, new: number | null, text: string, };

/**
 * A reason why one schema cannot read the records of another. The path is empty for the whole schema.
 */
export type Incompatibility = { path: string, reason: string, error_type: string, };

/**
 * The result of a check. `version` is the version of the subject that already has the schema.
 */
export type SchemaCheck = { is_compatible: boolean, version: number | null, reasons: Array<Incompatibility>, };

/**
 * The ID of a registered schema.
 */
export type RegisteredSchema = { 
/**
 * -1 in a dry run.
 */
id: number, 
/**
 * Whether the request was only checked.
 */
dry_run: boolean, 
/**
 * In the dry run of a deletion or move: what it would affect.
 */
effect: string | null, 
/**
 * Ignored fields, and effects that the sender probably does not expect.
 */
warnings: Array<string>, };

/**
 * A group in the list.
 */
export type GroupRow = { group: string, 
/**
 * `classic`, `consumer`, `share` or `streams`.
 */
kind: string, state: string | null, members: number | null, topics: number | null, lag: number | null, 
/**
 * The partitions whose lag is unknown. If there are any, `lag` is a lower bound, or `null` instead of 0.
 */
unknown_partitions: number, behind_ms: number | null, 
/**
 * The lag; `null` if there was none.
 */
history: Series | null, };

/**
 * A group with its members and partitions.
 */
export type GroupDetail = { 
/**
 * The node that manages the group.
 */
coordinator: number | null, lag_history: Series, 
/**
 * The change of the lag per second in the last two minutes.
 */
lag_growth: Measure | null, findings: Array<Finding>, 
/**
 * The records of a share group by state; `null` unless a node of Chronik Stream serves the console.
 */
queue: Queue | null, 
/**
 * The group ID.
 */
group: string, 
/**
 * `classic`, `consumer`, `share` or `streams`.
 */
kind: string, 
/**
 * The state, such as `Stable`.
 */
state: string, 
/**
 * The name of the assignment strategy.
 */
assignor: string, 
/**
 * Increases with each change of members, subscriptions or topics; `None` for classic groups.
 */
epoch: number | null, 
/**
 * The epoch for which the target assignment was computed.
 */
target_epoch: number | null, 
/**
 * The number of unread records; `None` without committed offsets.
 */
lag: number | null, 
/**
 * The partitions whose lag is unknown. If there are any, `lag` is a lower bound, or `None` instead of 0.
 */
unknown_partitions: number, 
/**
 * The age of the oldest unread record.
 */
behind_ms: number | null, 
/**
 * The topics with committed offsets.
 */
topics: Array<GroupTopic>, 
/**
 * The members.
 */
members: Array<GroupMember>, 
/**
 * The partitions with committed offsets.
 */
partitions: Array<GroupPartition>, 
/**
 * The topology of a streams group.
 */
topology: Topology | null, 
/**
 * What is missing.
 */
unchecked: Unchecked, };

/**
 * A reason for the state of an object.
 */
export type Finding = { 
/**
 * The reason.
 */
text: string, 
/**
 * The values from which it is derived.
 */
evidence: string | null, 
/**
 * A command that helps.
 */
command: string | null, };

/**
 * A group with its lag and members.
 */
export type Description = { 
/**
 * The group ID.
 */
group: string, 
/**
 * `classic`, `consumer`, `share` or `streams`.
 */
kind: string, 
/**
 * The state, such as `Stable`.
 */
state: string, 
/**
 * The name of the assignment strategy.
 */
assignor: string, 
/**
 * Increases with each change of members, subscriptions or topics; `None` for classic groups.
 */
epoch: number | null, 
/**
 * The epoch for which the target assignment was computed.
 */
target_epoch: number | null, 
/**
 * The number of unread records; `None` without committed offsets.
 */
lag: number | null, 
/**
 * The partitions whose lag is unknown. If there are any, `lag` is a lower bound, or `None` instead of 0.
 */
unknown_partitions: number, 
/**
 * The age of the oldest unread record.
 */
behind_ms: number | null, 
/**
 * The topics with committed offsets.
 */
topics: Array<GroupTopic>, 
/**
 * The members.
 */
members: Array<GroupMember>, 
/**
 * The partitions with committed offsets.
 */
partitions: Array<GroupPartition>, 
/**
 * The topology of a streams group.
 */
topology: Topology | null, 
/**
 * What is missing.
 */
unchecked: Unchecked, };

/**
 * The lag of a group in one topic.
 */
export type GroupTopic = { 
/**
 * The topic.
 */
topic: string, 
/**
 * The number of partitions with committed offsets.
 */
partitions: number, 
/**
 * The number of unread records.
 */
lag: number | null, 
/**
 * The partitions that `lag` does not include.
 */
unknown_partitions: number, 
/**
 * The age of the oldest unread record.
 */
behind_ms: number | null, };

/**
 * A member, with the lag in its partitions.
 */
export type GroupMember = { 
/**
 * The member ID.
 */
member: string, 
/**
 * The client ID.
 */
client_id: string, 
/**
 * The address of the client.
 */
host: string, 
/**
 * The number of assigned partitions.
 */
partitions: number, 
/**
 * The number of unread records.
 */
lag: number | null, 
/**
 * The partitions that `lag` does not include.
 */
unknown_partitions: number, 
/**
 * The configured ID of a static member.
 */
instance_id: string | null, 
/**
 * The epoch of its assignment; `None` in classic groups, and -2 while a static member is away.
 */
epoch: number | null, 
/**
 * Whether it uses the classic protocol.
 */
is_classic: boolean, 
/**
 * The subscribed topics, in consumer and share groups.
 */
topics: Array<string>, 
/**
 * The regular expression of further subscribed topics.
 */
pattern: string | null, 
/**
 * The assigned partitions, without those that it must revoke.
 */
assignment: Array<TopicPartitions>, 
/**
 * The partitions after the rebalance, in consumer and streams groups.
 */
target: Array<TopicPartitions> | null, 
/**
 * The tasks, in a streams group.
 */
tasks: MemberTasks | null, };

/**
 * Partitions of one topic.
 */
export type TopicPartitions = { 
/**
 * The topic.
 */
topic: string, 
/**
 * The partition indexes, in order.
 */
partitions: Array<number>, };

/**
 * The tasks of a member of a streams group.
 */
export type MemberTasks = { 
/**
 * The instance of the application.
 */
process_id: string, 
/**
 * The version of its topology.
 */
topology_epoch: number, 
/**
 * The assigned tasks, without those that it must revoke.
 */
current: Tasks, 
/**
 * The tasks after the rebalance.
 */
target: Tasks, };

/**
 * Tasks with names such as `0_3`: subtopology and partition.
 */
export type Tasks = { 
/**
 * They process records.
 */
active: Array<string>, 
/**
 * They keep a copy of the stores.
 */
standby: Array<string>, 
/**
 * They restore the stores before they become active.
 */
warmup: Array<string>, };

/**
 * The topics of a streams group.
 */
export type Topology = { 
/**
 * The version, which the application defines.
 */
epoch: number, 
/**
 * The parts.
 */
subtopologies: Array<Subtopology>, };

/**
 * A part of a topology, with one task for each partition of its sources.
 */
export type Subtopology = { 
/**
 * The ID.
 */
subtopology: string, 
/**
 * The topics of users that it reads.
 */
source_topics: Array<string>, 
/**
 * The internal topics that it reads.
 */
repartition_source_topics: Array<string>, 
/**
 * The internal topics that it writes for other subtopologies.
 */
repartition_sink_topics: Array<string>, 
/**
 * The internal topics with the contents of its stores.
 */
changelog_topics: Array<string>, };

/**
 * The records of a share group, by their state.
 */
export type Queue = { 
/**
 * The sums of the known values of all partitions; `None` instead of a lower bound of 0.
 */
total: QueueCounts, 
/**
 * The fields of `total` that are lower bounds, because a partition does not know its value.
 */
lower_bounds: Array<string>, 
/**
 * The partitions with start offsets.
 */
partitions: Array<QueuePartition>, };

/**
 * Numbers of records. A leader knows them while members read the partition, and for a minute afterwards.
 */
export type QueueCounts = { 
/**
 * They wait for a member.
 */
waiting: number | null, 
/**
 * Members have locked them.
 */
in_flight: number | null, 
/**
 * The part of the waiting and locked ones for which an attempt has failed.
 */
retried: number | null, 
/**
 * They were rejected or ran out of attempts since the leader has known the numbers.
 */
dead: number | null, };

/**
 * The records of a share group in one partition.
 */
export type QueuePartition = { 
/**
 * The topic.
 */
topic: string, 
/**
 * The partition index.
 */
partition: number, 
/**
 * The records.
 */
records: QueueCounts, 
/**
 * Whether `share.partition.max.record.locks` prevents the delivery of new records.
 */
is_window_full: boolean, 
/**
 * The reason why the last dead letter was not written.
 */
dead_letter_error: string | null, };

/**
 * The lag in one partition, with its reader.
 */
export type GroupPartition = { 
/**
 * The client ID of the member that reads the partition, if there is exactly one.
 */
member: string | null, 
/**
 * The number of members that read the partition. Only in a share group it can exceed 1.
 */
members: number, 
/**
 * The topic.
 */
topic: string, 
/**
 * The partition index.
 */
partition: number, 
/**
 * The offset of the next record; the start offset of a share group.
 */
committed: number, 
/**
 * The offset after the last record; `None` if the partition has no leader or does not exist.
 */
end: number | null, 
/**
 * The number of offsets after the committed one, without those of deleted records and those that a share group has completed.
 */
lag: number | null, 
/**
 * The age of the first unread record.
 */
behind_ms: number | null, };

/**
 * The lag of a group in one partition.
 */
export type PartitionLag = { 
/**
 * The topic.
 */
topic: string, 
/**
 * The partition index.
 */
partition: number, 
/**
 * The offset of the next record; the start offset of a share group.
 */
committed: number, 
/**
 * The offset after the last record; `None` if the partition has no leader or does not exist.
 */
end: number | null, 
/**
 * The number of offsets after the committed one, without those of deleted records and those that a share group has completed.
 */
lag: number | null, 
/**
 * The age of the first unread record.
 */
behind_ms: number | null, };

/**
 * The effect of a change of offsets.
 */
export type Moves = { moves: Array<Move>, 
/**
 * Whether the request was only checked.
 */
dry_run: boolean, 
/**
 * In the dry run of a deletion or move: what it would affect.
 */
effect: string | null, 
/**
 * Ignored fields, and effects that the sender probably does not expect.
 */
warnings: Array<string>, };

/**
 * A change of a committed offset.
 */
export type Move = { 
/**
 * The topic.
 */
topic: string, 
/**
 * The partition index.
 */
partition: number, 
/**
 * The committed offset.
 */
old: number | null, 
/**
 * The new offset.
 */
new: number, 
/**
 * Records that are skipped; negative if they are read again.
 */
difference: number | null, };

/**
 * The transactions for which consumers with `read_committed` wait.
 */
export type Transactions = { 
/**
 * The oldest first.
 */
open: Array<Transaction>, open_count: number, 
/**
 * Open in a partition and without a record for `idle_ms`, but unknown to their coordinator.
 */
hanging: Array<HangingTransaction>, hanging_count: number, idle_ms: number, 
/**
 * The reason why hanging transactions can be missing.
 */
incomplete: string | null, unchecked: Unchecked, 
/**
 * The time of the response.
 */
time_ms: number, };

/**
 * A transactional ID with its current or last transaction.
 */
export type Transaction = { 
/**
 * The `transactional.id` of the producer.
 */
transactional_id: string, 
/**
 * Such as `Ongoing`, `PrepareCommit` or `CompleteAbort`.
 */
state: string, 
/**
 * The broker that decides the transaction.
 */
coordinator: number, 
/**
 * The producer ID.
 */
producer_id: number, 
/**
 * The producer epoch.
 */
producer_epoch: number, 
/**
 * The start of the transaction; `None` if none is open.
 */
start_ms: number | null, 
/**
 * The time after the start at which the coordinator aborts it.
 */
timeout_ms: number, 
/**
 * The partitions without a marker, such as `orders-0`.
 */
partitions: Array<string>, };

/**
 * A transaction that is open in a partition.
 */
export type HangingTransaction = { 
/**
 * The topic.
 */
topic: string, 
/**
 * The partition index.
 */
partition: number, 
/**
 * The first offset of the transaction, at which consumers with `read_committed` wait.
 */
start_offset: number, 
/**
 * The producer ID.
 */
producer_id: number, 
/**
 * The producer epoch.
 */
producer_epoch: number, 
/**
 * The epoch of the last coordinator that wrote a marker of the producer, or -1.
 */
coordinator_epoch: number, 
/**
 * The timestamp of the last record of the producer.
 */
last_record_ms: number, };

/**
 * The mirrors of the cluster, ordered by name.
 */
export type Mirrors = { rows: Array<MirrorRow>, 
/**
 * The reason why the cluster cannot have any.
 */
unavailable: string | null, };

/**
 * A mirror. Its state is `copying`, `paused`, `stopping` or `promoted`; `fault` is the first cause that needs an operator.
 */
export type MirrorRow = { mirror: string, bootstrap: Array<string>, state: string, fault: string | null, topics: number, promoted_topics: number, lag: number | null, lag_ms: number | null, copied_percent: number | null, bytes_per_second: number, remaining_ms: number | null, };

/**
 * A mirror with its causes and settings, without its credentials.
 */
export type MirrorDetail = { summary: MirrorRow, causes: Array<MirrorCause>, 
/**
 * What the copy leaves out without a fault.
 */
notices: Array<MirrorCause>, failover: MirrorFailover | null, source_cluster_id: string, uses_tls: boolean, mechanism: string | null, include: Array<string>, exclude: Array<string>, max_bytes_per_second: number | null, copies_acls: boolean, copied_acls: number, copied_quotas: number, 
/**
 * The users, groups of users and roles whose rights no longer follow the source.
 */
moved_users: Array<string>, 
/**
 * The groups whose offsets no longer follow the source.
 */
moved_groups: Array<string>, };

/**
 * The losses of the topics that failed over. `lost_records` is the last known lag, which `unknown_partitions` lack.
 */
export type MirrorFailover = { topics: number, lost_records: number | null, unknown_partitions: number, aborted_transactions: number, lowered_offsets: number, };

/**
 * The current obstacles to a promotion. Only the promotion itself watches for writes and compares records.
 */
export type MirrorCutover = { obstacles: Array<MirrorCause>, };

/**
 * A topic whose state is `copying`, `stopping` or `promoted`. After a failover, its lag is what it has lost.
 */
export type MirrorTopicRow = { topic: string, state: string, fault: string | null, partitions: number, lag: number | null, lag_ms: number | null, copied_percent: number | null, is_failover: boolean, aborted_transactions: number, lowered_offsets: number, };

/**
 * The mirror that makes a topic read-only. It is null after the promotion, and if the user cannot list mirrors.
 */
export type TopicMirror = { mirror: string | null, unchecked: Unchecked, };

/**
 * The reason why a copy has stopped or a promotion waits. Its texts can come from the source.
 */
export type MirrorCause = { 
/**
 * Such as `source_unreachable` or `lag`.
 */
kind: string, 
/**
 * The topic, unless the cause concerns the whole mirror.
 */
topic: string | null, 
/**
 * The partition, unless the cause concerns the whole topic.
 */
partition: number | null, 
/**
 * A sentence with the details.
 */
text: string, 
/**
 * What to do.
 */
remedy: string, };

/**
 * The connectors of all Connect clusters.
 */
export type Connectors = { 
/**
 * The time of this response, by the clock that has set `read_ms`.
 */
time_ms: number, clusters: Array<ConnectClusterState>, connectors: Array<ConnectorSummary>, 
/**
 * Without a configured cluster: the URLs that workers announce in their groups. The console does not call them.
 */
announced_workers: Array<string>, };

/**
 * How current the connectors of a cluster are.
 */
export type ConnectClusterState = { name: string, 
/**
 * The time of their states; null before the first response.
 */
read_ms: number | null, 
/**
 * Why the last request has failed.
 */
error: string | null, hint: string | null, };

/**
 * The connectors that write or read a topic.
 */
export type TopicConnectors = { connectors: Array<ConnectorSummary>, unchecked: Unchecked, };

/**
 * The response to a change of a connector.
 */
export type ConnectorChange = { 
/**
 * The keys that change.
 */
differences: Array<ConnectorDifference>, 
/**
 * The state a few seconds after the change; null in a dry run, and if no worker has sent it.
 */
connector: ConnectorSummary | null, 
/**
 * Whether the request was only checked.
 */
dry_run: boolean, 
/**
 * In the dry run of a deletion or move: what it would affect.
 */
effect: string | null, 
/**
 * Ignored fields, and effects that the sender probably does not expect.
 */
warnings: Array<string>, };

/**
 * A connector in a list.
 */
export type ConnectorSummary = { 
/**
 * The name of its Connect cluster.
 */
cluster: string, 
/**
 * Its name.
 */
name: string, 
/**
 * `source` or `sink`.
 */
type: string, 
/**
 * Its plugin.
 */
class: string | null, 
/**
 * The worst state of the connector and its tasks. Connect can add states.
 */
state: string, 
/**
 * What that state means.
 */
health: ConnectorHealth, 
/**
 * The number of its tasks.
 */
tasks: number, 
/**
 * The number of those that run.
 */
running_tasks: number, 
/**
 * The number of those that have failed.
 */
failed_tasks: number, 
/**
 * The consumer group of a sink.
 */
group: string | null, };

/**
 * The meaning of a state.
 */
export type ConnectorHealth = "good" | "idle" | "warn" | "bad";

/**
 * A connector with its tasks.
 */
export type ConnectorDescription = { 
/**
 * The connector itself, and then its tasks.
 */
parts: Array<ConnectorPart>, 
/**
 * With masks in the place of secrets; null without the right to see it.
 */
config: { [key in string]: string } | null, 
/**
 * The topics that it has used; null if the workers do not track them.
 */
topics: Array<string> | null, 
/**
 * What could not be read.
 */
unchecked: Unchecked, 
/**
 * The name of its Connect cluster.
 */
cluster: string, 
/**
 * Its name.
 */
name: string, 
/**
 * `source` or `sink`.
 */
type: string, 
/**
 * Its plugin.
 */
class: string | null, 
/**
 * The worst state of the connector and its tasks. Connect can add states.
 */
state: string, 
/**
 * What that state means.
 */
health: ConnectorHealth, 
/**
 * The number of its tasks.
 */
tasks: number, 
/**
 * The number of those that run.
 */
running_tasks: number, 
/**
 * The number of those that have failed.
 */
failed_tasks: number, 
/**
 * The consumer group of a sink.
 */
group: string | null, };

/**
 * A connector without its tasks, or one task.
 */
export type ConnectorPart = { 
/**
 * The number of the task; null for the connector.
 */
task: number | null, 
/**
 * Its own state.
 */
state: string, 
/**
 * What that state means.
 */
health: ConnectorHealth, 
/**
 * The worker that has it.
 */
worker: string | null, 
/**
 * The innermost error of the trace.
 */
cause: string | null, 
/**
 * Java's stack trace after a failure; null without the right to see it.
 */
trace: string | null, };

/**
 * The reasons for the state of a connector.
 */
export type ConnectorDiagnosis = { 
/**
 * A sentence about its state.
 */
state: string, 
/**
 * The records that a sink has not committed; null for a source, and if they are unknown.
 */
lag: number | null, 
/**
 * The most urgent ones first.
 */
findings: Array<Finding>, 
/**
 * What could not be checked.
 */
unchecked: Unchecked, };

/**
 * A key that changes, with masks in the place of secrets. So both values can look the same.
 */
export type ConnectorDifference = { 
/**
 * The key.
 */
key: string, 
/**
 * Null if it is not set.
 */
old: string | null, 
/**
 * Null if it is removed.
 */
new: string | null, };

/**
 * A position in a partition of Kafka or of the source. Both are the text of JSON, whose numbers a browser would round.
 */
export type ConnectorOffset = { 
/**
 * The partition.
 */
partition: string, 
/**
 * The position.
 */
offset: string, };

/**
 * A class of connectors.
 */
export type Plugin = { 
/**
 * The value of `connector.class`.
 */
class: string, 
/**
 * `source` or `sink`.
 */
type: string, 
/**
 * The version that the plugin reports.
 */
version: string | null, };

/**
 * A key in the configuration of a plugin.
 */
export type PluginKey = { 
/**
 * The key.
 */
name: string, 
/**
 * Such as `STRING`, `INT` or `PASSWORD`.
 */
type: string, 
/**
 * Whether it has no default.
 */
required: boolean, 
/**
 * The default.
 */
default_value: string | null, 
/**
 * The description of the plugin's authors.
 */
documentation: string | null, };

/**
 * The origin of the events that a user gets.
 */
export type EventOrigin = { 
/**
 * Otherwise they are only the changes that the console has observed while the user had it open.
 */
is_event_log: boolean, unchecked: Unchecked, };

/**
 * A node.
 */
export type NodeRow = { node: number, 
/**
 * The address for clients; `null` for nodes without one.
 */
address: string | null, rack: string | null, 
/**
 * Whether it is known to vote in the metadata quorum.
 */
controller: boolean, 
/**
 * The same; `null` if the quorum could not be checked.
 */
voter: boolean | null, 
/**
 * Whether clients can use it.
 */
active: boolean, 
/**
 * The number of replicas.
 */
partitions: number, 
/**
 * The number of partitions that it leads.
 */
led: number, 
/**
 * The size of its replicas.
 */
size_bytes: number | null, disk_total_bytes: number | null, disk_free_bytes: number | null, 
/**
 * The time until the disk is full at the rate of the last hour; `null` if it does not fill up or too few values are
 * known.
 */
disk_full_in_ms: number | null, unchecked: Unchecked, };

/**
 * The roles of the cluster.
 */
export type Roles = { 
/**
 * Whether the cluster checks rights, and its version has roles.
 */
enabled: boolean, 
/**
 * The number of rows without filters.
 */
total: number, 
/**
 * The number of rows that match the filters.
 */
matched: number, rows: Array<AccessRole>, 
/**
 * The reason why rows or values are missing.
 */
incomplete: string | null, 
/**
 * What the rights of the user, or failed requests, leave out.
 */
unchecked: Unchecked, };

/**
 * A role with its members, as in a setup file.
 */
export type AccessRole = { 
/**
 * The name, without `Role:`.
 */
name: string, 
/**
 * Users and groups, such as `User:ann` and `Group:devs`.
 */
members: Array<string>, };

/**
 * The entries of the cluster.
 */
export type Acls = { 
/**
 * Whether the cluster checks rights.
 */
enabled: boolean, 
/**
 * The number of rows without filters.
 */
total: number, 
/**
 * The number of rows that match the filters.
 */
matched: number, rows: Array<AclEntry>, 
/**
 * The reason why rows or values are missing.
 */
incomplete: string | null, 
/**
 * What the rights of the user, or failed requests, leave out.
 */
unchecked: Unchecked, };

/**
 * An entry in the words of the command line.
 */
export type AclEntry = { 
/**
 * The user, group or role, such as `User:ann`; `User:*` is every user.
 */
principal: string, 
/**
 * `allow` or `deny`.
 */
permission: string, 
/**
 * The operation, such as `read`.
 */
operation: string, 
/**
 * The resource, such as `topic:orders*`.
 */
resource: string, 
/**
 * The IP address of the client; `*` is every address.
 */
host: string, };

/**
 * The answer to a [`Question`].
 */
export type Decision = { 
/**
 * Whether the cluster allows the operation.
 */
allowed: boolean, 
/**
 * The rule that decides.
 */
reason: string, 
/**
 * The entry that decides, if it is one.
 */
entry: AclEntry | null, 
/**
 * The memberships that lead to that entry, such as `User:ann`, `Group:devs`, `Role:payments`.
 */
path: Array<string>, 
/**
 * What could reverse the answer.
 */
unchecked: Unchecked, };

/**
 * A user in the output.
 */
export type User = { 
/**
 * The name.
 */
user: string, 
/**
 * The names of the mechanisms.
 */
mechanisms: Array<string>, };

/**
 * A quota of an entity.
 */
export type Quota = { 
/**
 * The entity, such as `user/alice`.
 */
entity: string, 
/**
 * The key, such as `producer_byte_rate`.
 */
key: string, 
/**
 * The limit of each broker.
 */
value: number, };

/**
 * The metadata quorum.
 */
export type Quorum = { leader: number | null, epoch: number, 
/**
 * The number of committed entries.
 */
high_watermark: number | null, 
/**
 * The voters first.
 */
members: Array<QuorumMember>, };

/**
 * A node that has the metadata log.
 */
export type QuorumMember = { node: number, role: MetadataRole, 
/**
 * The address for clients; `null` for nodes without one.
 */
address: string | null, log_end: number | null, 
/**
 * The number of missing entries.
 */
lag: number | null, 
/**
 * The time since the node had all entries.
 */
lag_ms: number | null, };

/**
 * Role in the metadata quorum.
 */
export type MetadataRole = "leader" | "voter" | "observer";

/**
 * An entry of the metadata log, without secrets.
 */
export type MetadataEntry = { 
/**
 * The offset.
 */
offset: number, 
/**
 * The time of the request, or else the time at which the node of the console appended it.
 */
time: number, 
/**
 * One line for each record.
 */
changes: Array<string>, 
/**
 * For each line, the principal of the client that requested the change, if it is known.
 */
authors: Array<string | null>, };

/**
 * The effect of draining a node.
 */
export type Drain = { 
/**
 * The partitions that move.
 */
partitions: number, 
/**
 * Those that already are on all other brokers.
 */
without_replacement: number, };

/**
 * The effect of a rebalance.
 */
export type RebalancePlan = { 
/**
 * The partitions whose replicas or preferred leader change.
 */
partitions: number, 
/**
 * The replicas that are copied.
 */
copies: number, 
/**
 * Their size.
 */
copied_bytes: number, 
/**
 * The partitions that get another leader.
 */
leader_changes: number, 
/**
 * The share of each node.
 */
nodes: Array<NodeShare>, 
/**
 * The reason why the rebalance cannot start.
 */
obstacle: string | null, 
/**
 * What the plan does not consider.
 */
unchecked: Unchecked, };

/**
 * The share of a node before and after a rebalance.
 */
export type NodeShare = { 
/**
 * The ID.
 */
node: number, 
/**
 * The location.
 */
rack: string | null, 
/**
 * The share now.
 */
before: Share, 
/**
 * The share afterwards.
 */
after: Share, };

/**
 * The load of a node.
 */
export type Share = { 
/**
 * The number of replicas.
 */
replicas: number, 
/**
 * The number of partitions that it leads.
 */
leaders: number, 
/**
 * The size of the replicas.
 */
bytes: number, };

/**
 * The progress of moves.
 */
export type Transfer = { 
/**
 * The partitions that move.
 */
partitions: number, 
/**
 * The bytes on their new replicas.
 */
copied_bytes: number, 
/**
 * The bytes that these will have.
 */
total_bytes: number, };

/**
 * The clients of all nodes.
 */
export type Clients = { 
/**
 * Those with the most bytes first, at most 50. A client has a row for each node.
 */
busiest: Array<ClientUsage>, 
/**
 * The number of rows that are left out.
 */
omitted: number, 
/**
 * The open connections of each library and version, the most first.
 */
libraries: Array<[string | null, number]>, };

/**
 * The usage of a node by one client in the last one to two minutes.
 */
export type ClientUsage = { 
/**
 * The node.
 */
node: number, 
/**
 * The client ID, possibly shortened; `null` for the sum of the clients beyond the first 1,000 of a node.
 */
client_id: string | null, 
/**
 * The user.
 */
principal: string | null, 
/**
 * The IP address.
 */
host: string | null, 
/**
 * The name and version of the client library.
 */
software: string | null, 
/**
 * The open connections.
 */
connections: number, 
/**
 * Requests per second.
 */
request_rate: number, 
/**
 * Bytes of requests per second.
 */
received_rate: number, 
/**
 * Bytes of responses per second.
 */
sent_rate: number, 
/**
 * Bytes per second that are read from segments instead of memory.
 */
segment_rate: number, 
/**
 * Partitions with an error in responses to Produce and Fetch.
 */
errors: number, 
/**
 * The share of the time for which quotas delay the client, from 0 to 1.
 */
throttled: number, 
/**
 * The mean time until the client fetches again, while more records are available.
 */
fetch_pause_ms: number | null, 
/**
 * The mean time of the responses before these pauses.
 */
fetch_response_ms: number | null, };

/**
 * The measured requests with their diagnosis.
 */
export type LatencyDetail = { 
/**
 * A summary.
 */
state: string, findings: Array<Finding>, 
/**
 * The time of each API.
 */
apis: Array<ApiLatency>, 
/**
 * The slowest requests first, at most 100.
 */
slowest: Array<SlowRequest>, 
/**
 * The disk times of each node.
 */
disks: Array<DiskTimes>, 
/**
 * The nodes that do not respond.
 */
missing: Array<number>, 
/**
 * The nodes that have replicated records through the object store in that time.
 */
store_replication_nodes: Array<number>, };

/**
 * The time of the requests of one API.
 */
export type ApiLatency = { 
/**
 * The name of the API.
 */
api: string, 
/**
 * The number of measured requests.
 */
requests: number, 
/**
 * The mean milliseconds of each phase.
 */
phases: { [key in string]: number }, };

/**
 * The milliseconds that the disk of a node needed in the last ten seconds; `null` if nothing was written.
 */
export type DiskTimes = { 
/**
 * The node.
 */
node: number, 
/**
 * The median of the syncs.
 */
sync: number | null, 
/**
 * 99 % of the syncs.
 */
sync_p99: number | null, 
/**
 * 99 % of the writes.
 */
write_p99: number | null, 
/**
 * Whether the disk was saturated in the last ten minutes, and wrote most bytes to both the journal and a segment.
 */
needs_journal_volume: boolean, };

/**
 * A slow request.
 */
export type SlowRequest = { 
/**
 * The time of the response.
 */
time: number, 
/**
 * The node that received it.
 */
node: number, 
/**
 * The name of the API.
 */
api: string, 
/**
 * The client ID, possibly shortened.
 */
client_id: string | null, 
/**
 * The first topic of the request.
 */
topic: string | null, 
/**
 * The milliseconds of each phase.
 */
phases: { [key in string]: number }, };

/**
 * A change or fault of the cluster.
 */
export type Event = { 
/**
 * Milliseconds since the Unix epoch.
 */
time_ms: number, 
/**
 * The node that reported it.
 */
node: number | null, 
/**
 * The objects that it concerns, the most important first: `node/3`, `topic/orders`, `group/billing` or `cluster`.
 */
about: Array<string>, 
/**
 * The significance.
 */
severity: EventSeverity, 
/**
 * A sentence with the cause.
 */
text: string, };

/**
 * The significance of an event.
 */
export type EventSeverity = "info" | "warn" | "bad";
