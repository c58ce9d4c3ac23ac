// Types of the API, `/api/v1`. Generated from its OpenAPI description by `UPDATE=1 cargo test-crate chronik-console`; do not edit.
// A value that the cluster did not report is null, never 0. Times are milliseconds since the Unix epoch.

/** OpenAPI has no generic types, so it repeats this one for each kind of row. */
export type Page<Row> = Omit<Page_TopicRow, "rows"> & { rows: Array<Row> };

/** An entry in the words of the command line. */
export type AclEntry = {
  /** The IP address of the client; `*` is every address. */
  host: string;
  /** The operation, such as `read`. */
  operation: string;
  /** `allow` or `deny`. */
  permission: string;
  /** The user, group or role, such as `User:ann`; `User:*` is every user. */
  principal: string;
  /** The resource, such as `topic:orders*`. */
  resource: string;
};

/** The entries of the cluster. */
export type Acls = Page_AclEntry & {
  /** Whether the cluster checks rights. */
  enabled: boolean;
};

export type ActionOptions = {
  /** Whether a restart includes the tasks that have not failed. */
  all?: boolean;
  /** Only checks the change. */
  dry_run?: boolean;
};

/** The body of a failed request. */
export type ApiError = {
  /** A command that helps. */
  command: string | null;
  /** What failed and why. */
  error: string;
  /** The next step. */
  hint: string | null;
  /** The reason for each key of a connector that is invalid. */
  invalid_keys?: Record<string, string>;
  /** Whether the cluster has refused the request, so that each repetition would be another denial in its audit log. */
  is_denial: boolean;
};

/** The time of the requests of one API. */
export type ApiLatency = {
  /** The name of the API. */
  api: string;
  /** The mean milliseconds of each phase. */
  phases: Record<string, number>;
  /** The number of measured requests. */
  requests: number;
};

/** The parameters with which the browser returns. */
export type Callback = {
  code: string | null;
  error: string | null;
  error_description: string | null;
  state?: string;
};

/** The usage of a node by one client in the last one to two minutes. */
export type ClientUsage = {
  /** The client ID, possibly shortened; `null` for the sum of the clients beyond the first 1,000 of a node. */
  client_id: string | null;
  /** The open connections. */
  connections: number;
  /** Partitions with an error in responses to Produce and Fetch. */
  errors: number;
  /** The mean time until the client fetches again, while more records are available. */
  fetch_pause_ms: number | null;
  /** The mean time of the responses before these pauses. */
  fetch_response_ms: number | null;
  /** The IP address. */
  host: string | null;
  /** The node. */
  node: number;
  /** The user. */
  principal: string | null;
  /** Bytes of requests per second. */
  received_rate: number;
  /** Requests per second. */
  request_rate: number;
  /** Bytes per second that are read from segments instead of memory. */
  segment_rate: number;
  /** Bytes of responses per second. */
  sent_rate: number;
  /** The name and version of the client library. */
  software: string | null;
  /** The share of the time for which quotas delay the client, from 0 to 1. */
  throttled: number;
};

/** The clients of all nodes. */
export type Clients = {
  /** Those with the most bytes first, at most 50. A client has a row for each node. */
  busiest: Array<ClientUsage>;
  /** The open connections of each library and version, the most first. */
  libraries: Array<[string | null, number]>;
  /** The number of rows that are left out. */
  omitted: number;
};

/** How current the connectors of a cluster are. */
export type ConnectClusterState = {
  /** Why the last request has failed. */
  error: string | null;
  hint: string | null;
  name: string;
  /** The time of their states; null before the first response. */
  read_ms: number | null;
};

/** The response to a change of a connector. */
export type ConnectorChange = Done & {
  connector: ConnectorSummary | null;
  /** The keys that change. */
  differences: Array<ConnectorDifference>;
};

/** A connector with its tasks. */
export type ConnectorDescription = ConnectorSummary & {
  /** With masks in the place of secrets; null without the right to see it. */
  config: Record<string, string> | null;
  /** The connector itself, and then its tasks. */
  parts: Array<ConnectorPart>;
  /** The topics that it has used; null if the workers do not track them. */
  topics: Array<string> | null;
  /** What could not be read. */
  unchecked: Unchecked;
};

/** The reasons for the state of a connector. */
export type ConnectorDiagnosis = {
  /** The most urgent ones first. */
  findings: Array<Finding>;
  /** The records that a sink has not committed; null for a source, and if they are unknown. */
  lag: number | null;
  /** A sentence about its state. */
  state: string;
  /** What could not be checked. */
  unchecked: Unchecked;
};

/** A key that changes, with masks in the place of secrets. So both values can look the same. */
export type ConnectorDifference = {
  /** The key. */
  key: string;
  /** Null if it is removed. */
  new: string | null;
  /** Null if it is not set. */
  old: string | null;
};

/** The meaning of a state. */
export type ConnectorHealth = "good" | "idle" | "warn" | "bad";

/** The keys that change. All others keep their values. */
export type ConnectorKeys = {
  /** Null removes a key. */
  config: Record<string, string | null>;
  /** Only checks the change. */
  dry_run?: boolean;
};

/** A position in a partition of Kafka or of the source. Both are the text of JSON, whose numbers a browser would round. */
export type ConnectorOffset = {
  /** The position. */
  offset: string;
  /** The partition. */
  partition: string;
};

/** A connector without its tasks, or one task. */
export type ConnectorPart = {
  /** The innermost error of the trace. */
  cause: string | null;
  /** What that state means. */
  health: ConnectorHealth;
  /** Its own state. */
  state: string;
  /** The number of the task; null for the connector. */
  task: number | null;
  /** Java's stack trace after a failure; null without the right to see it. */
  trace: string | null;
  /** The worker that has it. */
  worker: string | null;
};

/** A connector in a list. */
export type ConnectorSummary = {
  /** Its plugin. */
  class: string | null;
  /** The name of its Connect cluster. */
  cluster: string;
  /** The number of those that have failed. */
  failed_tasks: number;
  /** The consumer group of a sink. */
  group: string | null;
  /** What that state means. */
  health: ConnectorHealth;
  /** Its name. */
  name: string;
  /** The number of those that run. */
  running_tasks: number;
  /** The worst state of the connector and its tasks. Connect can add states. */
  state: string;
  /** The number of its tasks. */
  tasks: number;
  /** `source` or `sink`. */
  type: string;
};

/** The connectors of all Connect clusters. */
export type Connectors = {
  /** Without a configured cluster: the URLs that workers announce in their groups. The console does not call them. */
  announced_workers: Array<string>;
  clusters: Array<ConnectClusterState>;
  connectors: Array<ConnectorSummary>;
  /** The time of this response, by the clock that has set `read_ms`. */
  time_ms: number;
};

/** Bytes of a record: text if they are UTF-8, otherwise Base64. */
export type Content = {
  base64: string | null;
  formatted: Formatted | null;
  /** JSON text, if the content is a whole map or array in MsgPack. */
  msgpack: string | null;
  /** JSON text, if the content is an envelope of Kafka Connect. It can be shortened if the content is. */
  payload: string | null;
  schema: Decoding | null;
  shortened: boolean;
  /** The size of the whole content. */
  size: number;
  text: string | null;
};

export type DecimalMark = "point" | "comma";

/** The answer to a [`Question`]. */
export type Decision = {
  /** Whether the cluster allows the operation. */
  allowed: boolean;
  entry: AclEntry | null;
  /** The memberships that lead to that entry, such as `User:ann`, `Group:devs`, `Role:payments`. */
  path: Array<string>;
  /** The rule that decides. */
  reason: string;
  /** What could reverse the answer. */
  unchecked: Unchecked;
};

/** A key or value that seems to have a schema ID: its JSON, or the reason why it is not decoded. */
export type Decoding = {
  error: string | null;
  format: string | null;
  id: string;
  json: string | null;
  shortened: boolean;
};

/** A deleted topic that a restore can bring back. */
export type DeletedTopic = {
  /** The client that has deleted it. */
  deleted_by: string;
  /** The time of the deletion, in milliseconds since the Unix epoch. */
  deleted_ms: number;
  /** Its ID, which tells deletions of one name apart. */
  id: string;
  /** The offsets that cannot return. */
  missing: Array<MissingOffsets>;
  /** The number of partitions. */
  partitions: number;
  /** The number of saved offsets. Compacted topics and those with transactions have fewer records. */
  records: number;
  /** The time up to which it can certainly be restored. */
  restorable_until_ms: number;
  /** The topics that have its records now. */
  restored_as: Array<string>;
  /** Its name. */
  topic: string;
};

/** The deleted topics that the user may describe, the newest first. */
export type DeletedTopics = {
  /** At most 1,000. */
  rows: Array<DeletedTopic>;
  total: number;
};

/** The milliseconds that the disk of a node needed in the last ten seconds; `null` if nothing was written. */
export type DiskTimes = {
  /** Whether the disk was saturated in the last ten minutes, and wrote most bytes to both the journal and a segment. */
  needs_journal_volume: boolean;
  /** The node. */
  node: number;
  /** The median of the syncs. */
  sync: number | null;
  /** 99 % of the syncs. */
  sync_p99: number | null;
  /** 99 % of the writes. */
  write_p99: number | null;
};

/** The response to a change. */
export type Done = {
  /** Whether the request was only checked. */
  dry_run: boolean;
  /** In the dry run of a deletion or move: what it would affect. */
  effect: string | null;
  /** Ignored fields, and effects that the sender probably does not expect. */
  warnings: Array<string>;
};

/** The effect of draining a node. */
export type Drain = {
  /** The partitions that move. */
  partitions: number;
  /** Those that already are on all other brokers. */
  without_replacement: number;
};

/** A change or fault of the cluster. */
export type Event = {
  /** The objects that it concerns, the most important first: `node/3`, `topic/orders`, `group/billing` or `cluster`. */
  about: Array<string>;
  /** The node that reported it. */
  node: number | null;
  /** The significance. */
  severity: EventSeverity;
  /** A sentence with the cause. */
  text: string;
  /** Milliseconds since the Unix epoch. */
  time_ms: number;
};

/** The origin of the events that a user gets. */
export type EventOrigin = {
  /** Otherwise they are only the changes that the console has observed while the user had it open. */
  is_event_log: boolean;
  unchecked: Unchecked;
};

/** The significance of an event. */
export type EventSeverity = "info" | "warn" | "bad";

/** A current value with its history. */
export type Figure = {
  now: Measure | null;
  series: Series;
};

/** A file, and what all its records get. */
export type File = {
  /** The bytes of the file. */
  base64: string;
  decimal_mark: DecimalMark | null;
  /** Only checks the change. */
  dry_run?: boolean;
  /** The encoding of CSV without a byte order mark; UTF-8 by default. */
  encoding: string | null;
  headers?: Array<NewHeader>;
  input: Input;
  key: string | null;
  /** The field of each JSON object, or the column, that has its key. It replaces `key`. */
  key_field: string | null;
  /** Writes each key in a format of Kafka's serializers, such as `long`. */
  key_format: string | null;
  /** Encodes each key with a schema: `latest`, or an ID. */
  key_schema: string | null;
  /** The Protobuf message of the values; by default the first one. */
  message: string | null;
  partition: number | null;
  /** The columns of CSV that the values do not get. `key_field` can be one of them. */
  skip?: Array<string>;
  /** The same for each value. */
  value_format: string | null;
  /** The same for each value. */
  value_schema: string | null;
};

/** A reason for the state of an object. */
export type Finding = {
  /** A command that helps. */
  command: string | null;
  /** The values from which it is derived. */
  evidence: string | null;
  /** The reason. */
  text: string;
};

/** Rows of the newest files of a table. */
export type FirstRows = {
  /** The columns in which one of these rows has a value. Those of the record's value come first. */
  columns: Array<string>;
  /** For each row, the text in each of these columns. Times are in UTC, and long values are shortened. */
  rows: Array<Array<string | null>>;
};

/** A key or value in the format that the request names: its text, or the reason why it has none. */
export type Formatted = {
  error: string | null;
  format: string;
  text: string | null;
};

/** A group with its lag and members. */
export type GroupDescription = {
  /** The name of the assignment strategy. */
  assignor: string;
  /** The age of the oldest unread record. */
  behind_ms: number | null;
  /** Increases with each change of members, subscriptions or topics; `None` for classic groups. */
  epoch: number | null;
  /** The group ID. */
  group: string;
  /** `classic`, `consumer`, `share` or `streams`. */
  kind: string;
  /** The number of unread records; `None` without committed offsets. */
  lag: number | null;
  /** The members. */
  members: Array<GroupMember>;
  /** The partitions with committed offsets. */
  partitions: Array<GroupPartition>;
  /** The state, such as `Stable`. */
  state: string;
  /** The epoch for which the target assignment was computed. */
  target_epoch: number | null;
  /** The topics with committed offsets. */
  topics: Array<GroupTopic>;
  topology: Topology | null;
  /** What is missing. */
  unchecked: Unchecked;
  /** The partitions whose lag is unknown. If there are any, `lag` is a lower bound, or `None` instead of 0. */
  unknown_partitions: number;
};

/** A group with its members and partitions. */
export type GroupDetail = GroupDescription & {
  /** The node that manages the group. */
  coordinator: number | null;
  findings: Array<Finding>;
  lag_growth: Measure | null;
  lag_history: Series;
  queue: Queue | null;
};

/** The lag of a group in a topic. */
export type GroupLag = {
  behind_ms: number | null;
  group: string;
  lag: number | null;
  /** The partitions that `lag` does not include. */
  unknown_partitions: number;
};

/** A member, with the lag in its partitions. */
export type GroupMember = {
  /** The assigned partitions, without those that it must revoke. */
  assignment: Array<TopicPartitions>;
  /** The client ID. */
  client_id: string;
  /** The epoch of its assignment; `None` in classic groups, and -2 while a static member is away. */
  epoch: number | null;
  /** The address of the client. */
  host: string;
  /** The configured ID of a static member. */
  instance_id: string | null;
  /** Whether it uses the classic protocol. */
  is_classic: boolean;
  /** The number of unread records. */
  lag: number | null;
  /** The member ID. */
  member: string;
  /** The number of assigned partitions. */
  partitions: number;
  /** The regular expression of further subscribed topics. */
  pattern: string | null;
  /** The partitions after the rebalance, in consumer and streams groups. */
  target: Array<TopicPartitions> | null;
  tasks: MemberTasks | null;
  /** The subscribed topics, in consumer and share groups. */
  topics: Array<string>;
  /** The partitions that `lag` does not include. */
  unknown_partitions: number;
};

/** The lag in one partition, with its reader. */
export type GroupPartition = PartitionLag & {
  /** The client ID of the member that reads the partition, if there is exactly one. */
  member: string | null;
  /** The number of members that read the partition. Only in a share group it can exceed 1. */
  members: number;
};

/** A group in the list. */
export type GroupRow = {
  behind_ms: number | null;
  group: string;
  history: Series | null;
  /** `classic`, `consumer`, `share` or `streams`. */
  kind: string;
  lag: number | null;
  members: number | null;
  state: string | null;
  topics: number | null;
  /** The partitions whose lag is unknown. If there are any, `lag` is a lower bound, or `null` instead of 0. */
  unknown_partitions: number;
};

/** The lag of a group in one topic. */
export type GroupTopic = {
  /** The age of the oldest unread record. */
  behind_ms: number | null;
  /** The number of unread records. */
  lag: number | null;
  /** The number of partitions with committed offsets. */
  partitions: number;
  /** The topic. */
  topic: string;
  /** The partitions that `lag` does not include. */
  unknown_partitions: number;
};

/** A transaction that is open in a partition. */
export type HangingTransaction = {
  /** The epoch of the last coordinator that wrote a marker of the producer, or -1. */
  coordinator_epoch: number;
  /** The timestamp of the last record of the producer. */
  last_record_ms: number;
  /** The partition index. */
  partition: number;
  /** The producer epoch. */
  producer_epoch: number;
  /** The producer ID. */
  producer_id: number;
  /** The first offset of the transaction, at which consumers with `read_committed` wait. */
  start_offset: number;
  /** The topic. */
  topic: string;
};

/** A header of a record. */
export type Header = {
  key: Content;
  value: Content | null;
};

/** A reason why one schema cannot read the records of another. The path is empty for the whole schema. */
export type Incompatibility = {
  error_type: string;
  path: string;
  reason: string;
};

/** What becomes a record, as in `chronik produce --input`. */
export type Input = "lines" | "csv" | "json" | "jsonl" | "whole";

/** The requests of the last ten minutes. Nodes measure one in 64. */
export type Latency = {
  /** The time of each API. */
  apis: Array<ApiLatency>;
  /** The disk times of each node. */
  disks: Array<DiskTimes>;
  /** The nodes that do not respond. */
  missing: Array<number>;
  /** The slowest requests first, at most 100. */
  slowest: Array<SlowRequest>;
  /** The nodes that have replicated records through the object store in that time. */
  store_replication_nodes: Array<number>;
};

/** The measured requests with their diagnosis. */
export type LatencyDetail = Latency & {
  findings: Array<Finding>;
  /** A summary. */
  state: string;
};

/** The result of a load. */
export type Loaded = Done & {
  /** The first values, shortened. */
  preview: Array<string>;
  records: number;
};

export type Login = {
  password: string;
  user: string;
};

/** A measured value. Integers are serialized without a fraction. */
export type Measure = number;

export type MemberChanges = {
  add?: Array<string>;
  /** Only checks the change. */
  dry_run?: boolean;
  remove?: Array<string>;
};

/** The tasks of a member of a streams group. */
export type MemberTasks = {
  /** The assigned tasks, without those that it must revoke. */
  current: Tasks;
  /** The instance of the application. */
  process_id: string;
  /** The tasks after the rebalance. */
  target: Tasks;
  /** The version of its topology. */
  topology_epoch: number;
};

/** An entry of the metadata log, without secrets. */
export type MetadataEntry = {
  /** For each line, the principal of the client that requested the change, if it is known. */
  authors: Array<string | null>;
  /** One line for each record. */
  changes: Array<string>;
  /** The offset. */
  offset: number;
  /** The time of the request, or else the time at which the node of the console appended it. */
  time: number;
};

/** Role in the metadata quorum. */
export type MetadataRole = "leader" | "voter" | "observer";

/** The reason why a copy has stopped or a promotion waits. Its texts can come from the source. */
export type MirrorCause = {
  /** Such as `source_unreachable` or `lag`. */
  kind: string;
  /** The partition, unless the cause concerns the whole topic. */
  partition: number | null;
  /** What to do. */
  remedy: string;
  /** A sentence with the details. */
  text: string;
  /** The topic, unless the cause concerns the whole mirror. */
  topic: string | null;
};

/** The current obstacles to a promotion. Only the promotion itself watches for writes and compares records. */
export type MirrorCutover = {
  obstacles: Array<MirrorCause>;
};

/** A mirror with its causes and settings, without its credentials. */
export type MirrorDetail = {
  causes: Array<MirrorCause>;
  copied_acls: number;
  copied_quotas: number;
  copies_acls: boolean;
  exclude: Array<string>;
  failover: MirrorFailover | null;
  include: Array<string>;
  max_bytes_per_second: number | null;
  mechanism: string | null;
  /** The groups whose offsets no longer follow the source. */
  moved_groups: Array<string>;
  /** The users, groups of users and roles whose rights no longer follow the source. */
  moved_users: Array<string>;
  /** What the copy leaves out without a fault. */
  notices: Array<MirrorCause>;
  source_cluster_id: string;
  summary: MirrorRow;
  uses_tls: boolean;
};

/** The losses of the topics that failed over. `lost_records` is the last known lag, which `unknown_partitions` lack. */
export type MirrorFailover = {
  aborted_transactions: number;
  lost_records: number | null;
  lowered_offsets: number;
  topics: number;
  unknown_partitions: number;
};

/** A mirror. Its state is `copying`, `paused`, `stopping` or `promoted`; `fault` is the first cause that needs an operator. */
export type MirrorRow = {
  bootstrap: Array<string>;
  bytes_per_second: number;
  copied_percent: number | null;
  fault: string | null;
  lag: number | null;
  lag_ms: number | null;
  mirror: string;
  promoted_topics: number;
  remaining_ms: number | null;
  state: string;
  topics: number;
};

/** A topic whose state is `copying`, `stopping` or `promoted`. After a failover, its lag is what it has lost. */
export type MirrorTopicRow = {
  aborted_transactions: number;
  copied_percent: number | null;
  fault: string | null;
  is_failover: boolean;
  lag: number | null;
  lag_ms: number | null;
  lowered_offsets: number;
  partitions: number;
  state: string;
  topic: string;
};

/** The mirrors of the cluster, ordered by name. */
export type Mirrors = {
  rows: Array<MirrorRow>;
  /** The reason why the cluster cannot have any. */
  unavailable: string | null;
};

/** Offsets that were deleted before their upload. */
export type MissingOffsets = {
  /** The first offset. */
  first: number;
  /** The last offset; null if the partition had no leader, which can also mean that none is missing. */
  last: number | null;
  /** The partition. */
  partition: number;
};

/** Whether the console can change the cluster. */
export type Mode = "full" | "read-only";

/** A change of a committed offset. */
export type Move = {
  /** Records that are skipped; negative if they are read again. */
  difference: number | null;
  /** The new offset. */
  new: number;
  /** The committed offset. */
  old: number | null;
  /** The partition index. */
  partition: number;
  /** The topic. */
  topic: string;
};

/** The effect of a change of offsets. */
export type Moves = Done & {
  moves: Array<Move>;
};

/** New entries in the words of the command line. */
export type NewAcls = {
  deny?: boolean;
  /** Only checks the change. */
  dry_run?: boolean;
  host: string | null;
  operations: Array<string>;
  resource: string;
  /** A user, `Group:NAME` or `Role:NAME`. */
  user: string;
};

/** A new connector. */
export type NewConnector = {
  /** Only checks the change. */
  dry_run?: boolean;
  /** The text of its file: JSON with or without `config` around the keys, or Java's properties. */
  file: string;
  /** Replaces the name in the file. */
  name: string | null;
};

export type NewHeader = {
  key: string;
  value: string | null;
};

export type NewLevel = {
  /** Only checks the change. */
  dry_run?: boolean;
  /** Such as `BACKWARD`; null for the level of the registry. */
  level: string | null;
};

export type NewRebalance = {
  /** Only checks the change. */
  dry_run?: boolean;
  /** The limit of the replication traffic of each broker per second, such as `50MB`; 100 MB by default. */
  throttle: string | null;
};

export type NewRecord = {
  copy_of: Original | null;
  /** Places the key by the partitioner that the stored keys show, and not by that of Java. A tombstone always does so. */
  detect_partitioner?: boolean;
  /** Only checks the change. */
  dry_run?: boolean;
  headers?: Array<NewHeader>;
  key: string | null;
  /** Writes `key` in a format of Kafka's serializers, such as `long`. */
  key_format: string | null;
  /** Encodes the JSON in `key` with a schema: `latest`, or an ID. */
  key_schema: string | null;
  /** The Protobuf message of the value; by default the first one. */
  message: string | null;
  partition: number | null;
  /** `null` deletes the key from a compacted topic. */
  value: string | null;
  /** The same for `value`. */
  value_format: string | null;
  /** The same for `value`. */
  value_schema: string | null;
};

export type NewRole = {
  /** Only checks the change. */
  dry_run?: boolean;
  /** Users and groups, such as `User:ann` and `Group:devs`. */
  members?: Array<string>;
  name: string;
};

export type NewSchema = {
  /** Only checks the change. */
  dry_run?: boolean;
  /** `AVRO`, `PROTOBUF` or `JSON`. */
  format: string;
  references?: Array<SchemaReference>;
  text: string;
};

export type NewTopic = {
  config?: Record<string, string>;
  /** Only checks the change. */
  dry_run?: boolean;
  partitions: number | null;
  replicas: number | null;
  topic: string;
};

export type NewUser = {
  /** Only checks the change. */
  dry_run?: boolean;
  password: string;
  user: string;
};

export type NewVoter = {
  /** Only checks the change. */
  dry_run?: boolean;
  /** Such as `CONTROLLER://kafka-4:9093`. */
  endpoint: string;
};

/** A node. */
export type NodeRow = {
  /** Whether clients can use it. */
  active: boolean;
  /** The address for clients; `null` for nodes without one. */
  address: string | null;
  /** Whether it is known to vote in the metadata quorum. */
  controller: boolean;
  disk_free_bytes: number | null;
  /** The time until the disk is full at the rate of the last hour; `null` if it does not fill up or too few values are known. */
  disk_full_in_ms: number | null;
  disk_total_bytes: number | null;
  /** The number of partitions that it leads. */
  led: number;
  node: number;
  /** The number of replicas. */
  partitions: number;
  rack: string | null;
  /** The size of its replicas. */
  size_bytes: number | null;
  unchecked: Unchecked;
  /** The same; `null` if the quorum could not be checked. */
  voter: boolean | null;
};

/** The share of a node before and after a rebalance. */
export type NodeShare = {
  /** The share afterwards. */
  after: Share;
  /** The share now. */
  before: Share;
  /** The ID. */
  node: number;
  /** The location. */
  rack: string | null;
};

/** A record of the same topic. Its headers replace those of the request. With the same key, the copy has the same partition. */
export type Original = {
  /** With `false`, only a header with the schema of a copied key is kept. */
  headers: boolean | null;
  /** Whether its key replaces that of the request. */
  key: boolean;
  offset: number;
  partition: number;
  /** Whether its value replaces that of the request. */
  value: boolean;
};

/** The state of the cluster. */
export type Overview = {
  active_nodes: number;
  bytes_in: Figure | null;
  bytes_out: Figure | null;
  /** The time until the first disk is full, at the rate of the last hour. */
  disk_full_in_ms: number | null;
  disk_used_percent: Figure | null;
  /** `null` while they are read for the first time. */
  groups: number | null;
  /** Otherwise only those of the topics that the user may describe are known. */
  has_all_problems: boolean;
  /** The reason why values on the pages are missing. */
  incomplete: string | null;
  nodes: number;
  /** The most severe ones first. */
  problems: Array<Problem>;
  produce_p99_ms: Figure | null;
  /** New records per second. */
  records_in: Figure;
  /** Records per second that groups have read. */
  records_out: Figure;
  size_bytes: Figure;
  topics: number;
  /** What the rights of the user, or failed requests, leave out. */
  unchecked: Unchecked;
  /** Active brokers that these three figures do not include. */
  unmeasured_nodes: Array<number>;
};

/** A part of a list. */
export type Page_AccessRole = {
  /** The reason why rows or values are missing. */
  incomplete: string | null;
  /** The number of rows that match the filters. */
  matched: number;
  rows: Array<{
    /** Users and groups, such as `User:ann` and `Group:devs`. */
    members: Array<string>;
    /** The name, without `Role:`. */
    name: string;
  }>;
  /** The number of rows without filters. */
  total: number;
  /** What the rights of the user, or failed requests, leave out. */
  unchecked: Unchecked;
};

/** A part of a list. */
export type Page_AclEntry = {
  /** The reason why rows or values are missing. */
  incomplete: string | null;
  /** The number of rows that match the filters. */
  matched: number;
  rows: Array<{
    /** The IP address of the client; `*` is every address. */
    host: string;
    /** The operation, such as `read`. */
    operation: string;
    /** `allow` or `deny`. */
    permission: string;
    /** The user, group or role, such as `User:ann`; `User:*` is every user. */
    principal: string;
    /** The resource, such as `topic:orders*`. */
    resource: string;
  }>;
  /** The number of rows without filters. */
  total: number;
  /** What the rights of the user, or failed requests, leave out. */
  unchecked: Unchecked;
};

/** A part of a list. */
export type Page_GroupRow = {
  /** The reason why rows or values are missing. */
  incomplete: string | null;
  /** The number of rows that match the filters. */
  matched: number;
  rows: Array<{
    behind_ms: number | null;
    group: string;
    history: Series | null;
    /** `classic`, `consumer`, `share` or `streams`. */
    kind: string;
    lag: number | null;
    members: number | null;
    state: string | null;
    topics: number | null;
    /** The partitions whose lag is unknown. If there are any, `lag` is a lower bound, or `null` instead of 0. */
    unknown_partitions: number;
  }>;
  /** The number of rows without filters. */
  total: number;
  /** What the rights of the user, or failed requests, leave out. */
  unchecked: Unchecked;
};

/** A part of a list. */
export type Page_MirrorTopicRow = {
  /** The reason why rows or values are missing. */
  incomplete: string | null;
  /** The number of rows that match the filters. */
  matched: number;
  rows: Array<{
    aborted_transactions: number;
    copied_percent: number | null;
    fault: string | null;
    is_failover: boolean;
    lag: number | null;
    lag_ms: number | null;
    lowered_offsets: number;
    partitions: number;
    state: string;
    topic: string;
  }>;
  /** The number of rows without filters. */
  total: number;
  /** What the rights of the user, or failed requests, leave out. */
  unchecked: Unchecked;
};

/** A part of a list. */
export type Page_SubjectRow = {
  /** The reason why rows or values are missing. */
  incomplete: string | null;
  /** The number of rows that match the filters. */
  matched: number;
  rows: Array<{
    format: string | null;
    id: number | null;
    subject: string;
    version: number | null;
  }>;
  /** The number of rows without filters. */
  total: number;
  /** What the rights of the user, or failed requests, leave out. */
  unchecked: Unchecked;
};

/** A part of a list. */
export type Page_TopicRow = {
  /** The reason why rows or values are missing. */
  incomplete: string | null;
  /** The number of rows that match the filters. */
  matched: number;
  rows: Array<{
    behind_ms: number | null;
    cleanup_policy: string | null;
    /** The number of groups with committed offsets. */
    groups: number | null;
    history: Series | null;
    /** The in-sync replicas of the partition with the fewest; 0 if one has no leader. */
    in_sync: number;
    /** The lag of the group with the largest one. */
    lag: number | null;
    lag_group: string | null;
    offline: number;
    partitions: number;
    records_in: Measure | null;
    replicas: number;
    /** -1 means unlimited. */
    retention_ms: number | null;
    /** On the disks. */
    size_bytes: number | null;
    topic: string;
    /** With the records that only the object store has. */
    total_bytes: number | null;
    under_replicated: number;
    /** The partitions that `lag` does not include. */
    unknown_partitions: number;
  }>;
  /** The number of rows without filters. */
  total: number;
  /** What the rights of the user, or failed requests, leave out. */
  unchecked: Unchecked;
};

export type PartitionCount = {
  /** Only checks the change. */
  dry_run?: boolean;
  partitions: number;
};

/** The lag of a group in one partition. */
export type PartitionLag = {
  /** The age of the first unread record. */
  behind_ms: number | null;
  /** The offset of the next record; the start offset of a share group. */
  committed: number;
  /** The offset after the last record; `None` if the partition has no leader or does not exist. */
  end: number | null;
  /** The number of offsets after the committed one, without those of deleted records and those that a share group has completed. */
  lag: number | null;
  /** The partition index. */
  partition: number;
  /** The topic. */
  topic: string;
};

/** A partition of a topic. */
export type PartitionRow = {
  end: number | null;
  in_sync: Array<number>;
  leader: number | null;
  partition: number;
  records_in: Measure | null;
  replicas: Array<number>;
  size_bytes: number | null;
  start: number | null;
};

export type Password = {
  /** Only checks the change. */
  dry_run?: boolean;
  password: string;
};

/** A class of connectors. */
export type Plugin = {
  /** The value of `connector.class`. */
  class: string;
  /** `source` or `sink`. */
  type: string;
  /** The version that the plugin reports. */
  version: string | null;
};

/** A key in the configuration of a plugin. */
export type PluginKey = {
  /** The default. */
  default_value: string | null;
  /** The description of the plugin's authors. */
  documentation: string | null;
  /** The key. */
  name: string;
  /** Whether it has no default. */
  required?: boolean;
  /** Such as `STRING`, `INT` or `PASSWORD`. */
  type: string;
};

/** A problem, with the page and the command that show more. Consequences follow their cause. */
export type Problem = {
  command: string | null;
  is_consequence: boolean;
  /** Whether the cluster is not healthy because of it. */
  is_outage: boolean;
  /** As in the metric `chronik_problems`; `null` for hints of the console. */
  kind: string | null;
  page: string | null;
  remedy: string | null;
  severity: Severity;
  since_ms: number | null;
  text: string;
  topic_count: number;
  /** The first of the affected topics. */
  topics: Array<string>;
};

/** The position of a new record. */
export type Produced = Done & {
  offset: number | null;
  partition: number;
  /** More than 1 for a key that needs several tombstones; the position is then that of the first. */
  records: number;
};

/** The address at which the user continues the login. */
export type ProviderAddress = {
  url: string;
};

/** The records of a share group, by their state. */
export type Queue = {
  /** The fields of `total` that are lower bounds, because a partition does not know its value. */
  lower_bounds: Array<string>;
  /** The partitions with start offsets. */
  partitions: Array<QueuePartition>;
  /** The sums of the known values of all partitions; `None` instead of a lower bound of 0. */
  total: QueueCounts;
};

/** Numbers of records. A leader knows them while members read the partition, and for a minute afterwards. */
export type QueueCounts = {
  /** They were rejected or ran out of attempts since the leader has known the numbers. */
  dead: number | null;
  /** Members have locked them. */
  in_flight: number | null;
  /** The part of the waiting and locked ones for which an attempt has failed. */
  retried: number | null;
  /** They wait for a member. */
  waiting: number | null;
};

/** The records of a share group in one partition. */
export type QueuePartition = {
  /** The reason why the last dead letter was not written. */
  dead_letter_error: string | null;
  /** Whether `share.partition.max.record.locks` prevents the delivery of new records. */
  is_window_full: boolean;
  /** The partition index. */
  partition: number;
  /** The records. */
  records: QueueCounts;
  /** The topic. */
  topic: string;
};

/** The metadata quorum. */
export type Quorum = {
  epoch: number;
  /** The number of committed entries. */
  high_watermark: number | null;
  leader: number | null;
  /** The voters first. */
  members: Array<QuorumMember>;
};

/** A node that has the metadata log. */
export type QuorumMember = {
  /** The address for clients; `null` for nodes without one. */
  address: string | null;
  /** The number of missing entries. */
  lag: number | null;
  /** The time since the node had all entries. */
  lag_ms: number | null;
  log_end: number | null;
  node: number;
  role: MetadataRole;
};

/** A quota of an entity. */
export type Quota = {
  /** The entity, such as `user/alice`. */
  entity: string;
  /** The key, such as `producer_byte_rate`. */
  key: string;
  /** The limit of each broker. */
  value: number;
};

/** Changes of the quotas of an entity. */
export type QuotaChanges = {
  /** Only checks the change. */
  dry_run?: boolean;
  entity: string;
  /** New values, such as `10MB`. */
  set?: Record<string, string>;
  /** Keys without a limit. */
  unset?: Array<string>;
};

/** The effect of a rebalance. */
export type RebalancePlan = {
  /** Their size. */
  copied_bytes: number;
  /** The replicas that are copied. */
  copies: number;
  /** The partitions that get another leader. */
  leader_changes: number;
  /** The share of each node. */
  nodes: Array<NodeShare>;
  /** The reason why the rebalance cannot start. */
  obstacle: string | null;
  /** The partitions whose replicas or preferred leader change. */
  partitions: number;
  /** What the plan does not consider. */
  unchecked: Unchecked;
};

/** A record. */
export type RecordRow = {
  /** At most 100, unless the whole record is requested. */
  headers: Array<Header>;
  key: Content | null;
  offset: number;
  partition: number;
  /** The bytes of key, value and headers. */
  size: number;
  timestamp: number;
  transaction: TransactionOutcome | null;
  value: Content | null;
};

/** The result of a search. */
export type Records = {
  /** Continues the search; `null` if it is complete. */
  cursor: string | null;
  /** If the filter has failed for records of this part: their number, the first cause, and the remedy. */
  filter_failures: string | null;
  rows: Array<RecordRow>;
  /** The number of offsets that are searched. */
  scanned: number;
  /** The number of offsets in the range. */
  total: number;
  /** In the first part of a search: the partitions that are left out, because they did not respond. */
  unknown_partitions: number;
};

/** The ID of a registered schema. */
export type RegisteredSchema = Done & {
  /** -1 in a dry run. */
  id: number;
};

/** Exactly one of `topic` and `to_header` names the target. */
export type Replay = {
  /** Only checks the change. */
  dry_run?: boolean;
  /** At most 500. */
  records: Array<ReplayedRecord>;
  /** The header of each record that names its target. */
  to_header: string | null;
  topic: string | null;
};

/** The result of a replay. */
export type Replayed = Done & {
  records: number;
  /** The topics that have got them. */
  topics: Array<string>;
};

export type ReplayedRecord = {
  offset: number;
  partition: number;
};

/** The roles of the cluster. */
export type Roles = Page_AccessRole & {
  /** Whether the cluster checks rights, and its version has roles. */
  enabled: boolean;
};

/** The result of a check. `version` is the version of the subject that already has the schema. */
export type SchemaCheck = {
  is_compatible: boolean;
  reasons: Array<Incompatibility>;
  version: number | null;
};

/** Two versions. `backward` has the reasons why the new one cannot read the old one, `forward` the opposite. */
export type SchemaComparison = {
  backward: Array<Incompatibility>;
  forward: Array<Incompatibility>;
  incomplete: string | null;
  lines: Array<SchemaLine>;
};

/** A line of a comparison, with its numbers in the versions that have it. */
export type SchemaLine = {
  new: number | null;
  old: number | null;
  text: string;
};

/** A version of another subject that a schema imports under a name. */
export type SchemaReference = {
  name: string;
  subject: string;
  version: number;
};

export type Seek = {
  /** Only checks the change. */
  dry_run?: boolean;
  partition: number | null;
  /** `start`, `end`, an offset, `+N`, `-N` or `@TIME`. */
  to: string;
  topic: string | null;
};

/** Values at equal intervals, the oldest first. Unknown ones are `None`. */
export type Series = {
  /** The time of the last value. */
  end_ms: number;
  step_ms: number;
  values: Array<Measure | null>;
};

/** The first response of the console. */
export type Session = {
  /** Whether users can log in with a password. */
  accepts_passwords: boolean;
  /** The addresses for `chronik -b`. */
  bootstrap: string;
  /** Empty without a login or without a connection. */
  cluster_id: string;
  expired: ApiError | null;
  login_required: boolean;
  mode: Mode;
  /** The host of the identity provider at which users can log in. */
  provider: string | null;
  user: string | null;
  version: string;
};

/** The value of a configuration key. */
export type Setting = {
  /** The value without any configuration. */
  default: string | null;
  /** The meaning; `None` if it was not requested or the broker does not know it. */
  documentation: string | null;
  /** The key. */
  key: string;
  /** Whether it can only be changed in the configuration file. */
  read_only: boolean;
  /** `topic`, `broker`, `group`, `cluster`, `server.properties`, `default` or `other`. */
  source: string;
  /** `None` if the value is secret. */
  value: string | null;
};

/** Changes of settings. */
export type SettingChanges = {
  /** Only checks the change. */
  dry_run?: boolean;
  /** New values. */
  set?: Record<string, string>;
  /** Keys that get their defaults. */
  unset?: Array<string>;
};

export type Severity = "bad" | "warn";

/** The load of a node. */
export type Share = {
  /** The size of the replicas. */
  bytes: number;
  /** The number of partitions that it leads. */
  leaders: number;
  /** The number of replicas. */
  replicas: number;
};

/** A slow request. */
export type SlowRequest = {
  /** The name of the API. */
  api: string;
  /** The client ID, possibly shortened. */
  client_id: string | null;
  /** The node that received it. */
  node: number;
  /** The milliseconds of each phase. */
  phases: Record<string, number>;
  /** The time of the response. */
  time: number;
  /** The first topic of the request. */
  topic: string | null;
};

/** A subject with one of its versions. */
export type SubjectDetail = {
  deleted_versions: Array<number>;
  format: string;
  guid: string | null;
  has_own_level: boolean;
  id: number | null;
  level: string | null;
  mode: string | null;
  references: Array<SchemaReference>;
  subject: string;
  text: string;
  unchecked: Unchecked;
  version: number;
  versions: Array<number>;
};

/** A subject with its latest version. The other fields are null if all versions are soft-deleted. */
export type SubjectRow = {
  format: string | null;
  id: number | null;
  subject: string;
  version: number | null;
};

/** A part of a topology, with one task for each partition of its sources. */
export type Subtopology = {
  /** The internal topics with the contents of its stores. */
  changelog_topics: Array<string>;
  /** The internal topics that it writes for other subtopologies. */
  repartition_sink_topics: Array<string>;
  /** The internal topics that it reads. */
  repartition_source_topics: Array<string>;
  /** The topics of users that it reads. */
  source_topics: Array<string>;
  /** The ID. */
  subtopology: string;
};

/** A column at the top level of a table. */
export type TableColumn = {
  /** Its name. */
  name: string;
  /** Its type in Iceberg. */
  type: string;
};

/** The settings with which `duckdb`, `pyiceberg`, `spark`, `trino`, `clickhouse` or `polars` finds the tables. */
export type TableReader = {
  reader: string;
  settings: string;
};

/** The state of a table. */
export type TableStatus = {
  /** Their size. */
  bytes: number;
  /** The reason why it does not advance. */
  cause: string | null;
  /** Its columns, if one table was requested, the user may read it, and the store responds. */
  columns: Array<TableColumn> | null;
  /** The time of the last change of its files, in milliseconds since the Unix epoch. */
  committed_ms: number | null;
  /** How often its topic has lost records that it has. */
  divergences: number;
  /** The rows with an error that were ever written. */
  error_rows: number;
  /** The number of its files. */
  files: number;
  /** The offsets that it lacks; `None` without a topic, or if a leader does not respond. */
  lag: number | null;
  /** The offsets that were deleted before it read them. */
  lost_offsets: number;
  /** `append`, `latest` or `debezium`; empty until it is created. */
  mode: string;
  /** Its name, which is that of its topic. */
  name: string;
  /** The number of rows. */
  rows: number;
  /** `running`, `paused` or `no-topic`. */
  state: string;
  /** The broker that writes it. */
  writer: number | null;
};

/** Tasks with names such as `0_3`: subtopology and partition. */
export type Tasks = {
  /** They process records. */
  active: Array<string>;
  /** They keep a copy of the stores. */
  standby: Array<string>;
  /** They restore the stores before they become active. */
  warmup: Array<string>;
};

/** The bytes of a topic on the disks of its leaders, in the object store, and waiting for their upload. They are null while a leader is missing. */
export type TierUsage = {
  /** On the disks of the leaders. */
  local_bytes: number | null;
  /** `tiered`, or `backup` for a topic that stays complete on disk. */
  mode: string;
  /** Not uploaded yet. */
  pending_bytes: number | null;
  /** In the object store. */
  remote_bytes: number | null;
};

/** The connectors that write or read a topic. */
export type TopicConnectors = {
  connectors: Array<ConnectorSummary>;
  unchecked: Unchecked;
};

/** A topic with its partitions. */
export type TopicDetail = {
  /** Reasons why partitions are impaired. */
  findings: Array<Finding>;
  groups: Array<GroupLag>;
  /** Whether `groups` is known to be complete. */
  has_all_groups: boolean;
  /** Whether `settings` could be read. */
  has_settings: boolean;
  id: string;
  offline: number;
  partition_count: number;
  /** At most 1,000. */
  partitions: Array<PartitionRow>;
  /** The number of offsets. Compacted topics have fewer records. `null` unless all partitions are known. */
  records: number | null;
  records_in: Figure;
  replicas: number;
  settings: Array<Setting>;
  /** On the disks. */
  size_bytes: number | null;
  topic: string;
  /** With the records that only the object store has. */
  total_bytes: number | null;
  unchecked: Unchecked;
  under_replicated: number;
};

/** The mirror that makes a topic read-only. It is null after the promotion, and if the user cannot list mirrors. */
export type TopicMirror = {
  mirror: string | null;
  unchecked: Unchecked;
};

/** Partitions of one topic. */
export type TopicPartitions = {
  /** The partition indexes, in order. */
  partitions: Array<number>;
  /** The topic. */
  topic: string;
};

export type TopicRestore = {
  /** The name of the new topic; by default, the original one. */
  as: string | null;
  /** Take the last catalog up to this time; by default, the state at the deletion. */
  at_ms: number | null;
  /** Settings of the new topic, in place of the old ones. */
  configs?: Record<string, string>;
  /** Only checks the change. */
  dry_run?: boolean;
  /** The ID that the topic had; by default, that of its last deletion. */
  id: string | null;
  /** If the topic was created again, keep its records behind the restored ones. */
  keep_newer?: boolean;
};

/** A topic in the list. */
export type TopicRow = {
  behind_ms: number | null;
  cleanup_policy: string | null;
  /** The number of groups with committed offsets. */
  groups: number | null;
  history: Series | null;
  /** The in-sync replicas of the partition with the fewest; 0 if one has no leader. */
  in_sync: number;
  /** The lag of the group with the largest one. */
  lag: number | null;
  lag_group: string | null;
  offline: number;
  partitions: number;
  records_in: Measure | null;
  replicas: number;
  /** -1 means unlimited. */
  retention_ms: number | null;
  /** On the disks. */
  size_bytes: number | null;
  topic: string;
  /** With the records that only the object store has. */
  total_bytes: number | null;
  under_replicated: number;
  /** The partitions that `lag` does not include. */
  unknown_partitions: number;
};

/** The table with the name of a topic. It is null if there is none. */
export type TopicTable = {
  /** A sentence that explains these placeholders. */
  login_hint: string | null;
  /** Whether the settings of the readers have placeholders for a login. */
  needs_login: boolean;
  /** Empty without a table, and if the broker has no admin listener. */
  readers: Array<TableReader>;
  table: TableStatus | null;
  /** The reason why the topic cannot have one. */
  unavailable: string | null;
  unchecked: Unchecked;
};

/** The use of the object store by a topic. It is null without a tier, and if the user cannot describe the cluster. */
export type TopicTier = {
  tier: TierUsage | null;
  unchecked: Unchecked;
};

/** The topics of a streams group. */
export type Topology = {
  /** The version, which the application defines. */
  epoch: number;
  /** The parts. */
  subtopologies: Array<Subtopology>;
};

/** A transactional ID with its current or last transaction. */
export type Transaction = {
  /** The broker that decides the transaction. */
  coordinator: number;
  /** The partitions without a marker, such as `orders-0`. */
  partitions: Array<string>;
  /** The producer epoch. */
  producer_epoch: number;
  /** The producer ID. */
  producer_id: number;
  /** The start of the transaction; `None` if none is open. */
  start_ms: number | null;
  /** Such as `Ongoing`, `PrepareCommit` or `CompleteAbort`. */
  state: string;
  /** The time after the start at which the coordinator aborts it. */
  timeout_ms: number;
  /** The `transactional.id` of the producer. */
  transactional_id: string;
};

/** What became of the transaction of a record. */
export type TransactionOutcome = "committed" | "aborted" | "pending" | "unknown";

/** The first offset of a hanging transaction. */
export type TransactionStart = {
  /** Only checks the change. */
  dry_run?: boolean;
  partition: number;
  start_offset: number;
  topic: string;
};

/** The transactions for which consumers with `read_committed` wait. */
export type Transactions = {
  /** Open in a partition and without a record for `idle_ms`, but unknown to their coordinator. */
  hanging: Array<HangingTransaction>;
  hanging_count: number;
  idle_ms: number;
  /** The reason why hanging transactions can be missing. */
  incomplete: string | null;
  /** The oldest first. */
  open: Array<Transaction>;
  open_count: number;
  /** The time of the response. */
  time_ms: number;
  unchecked: Unchecked;
};

/** The progress of moves. */
export type Transfer = {
  /** The bytes on their new replicas. */
  copied_bytes: number;
  /** The partitions that move. */
  partitions: number;
  /** The bytes that these will have. */
  total_bytes: number;
};

export type Trim = {
  /** The first offset that remains, by partition. */
  before: Record<string, number>;
  /** Only checks the change. */
  dry_run?: boolean;
};

/** What a tool could not check, in the order of its lookups. */
export type Unchecked = Array<UncheckedItem>;

/** Something that a tool could not check. */
export type UncheckedItem = {
  /** The missing right, or the failure. */
  cause: string;
  /** The kind of the cause. */
  reason: UncheckedReason;
  /** The object of "could not check", such as `the sizes`. */
  what: string;
};

/** The reason why a lookup has no value. */
export type UncheckedReason = "not_permitted" | "unavailable";

/** A user in the output. */
export type User = {
  /** The names of the mechanisms. */
  mechanisms: Array<string>;
  /** The name. */
  user: string;
};
