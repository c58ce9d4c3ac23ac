//! The kinds of all messages between nodes (`docs/formats/internal.md`).
//!
//! **Invariant:** a number has one meaning, and is never reused.

/// Defines a module of constants for each group, and lists them in its `ALL`.
macro_rules! kinds {
    ($($(#[$group_doc:meta])* $group:ident { $($(#[$doc:meta])* $name:ident = $number:literal,)* })*) => {
        $(
            $(#[$group_doc])*
            pub mod $group {
                $($(#[$doc])* pub const $name: u16 = $number;)*

                /// The name and number of each kind of this module.
                pub const ALL: &[(&str, u16)] = &[$((stringify!($name), $name)),*];
            }
        )*

        #[test]
        fn no_number_occurs_twice() {
            let mut names = std::collections::BTreeMap::new();
            for (name, number) in [$($group::ALL),*].concat() {
                assert_eq!(names.insert(number, name), None, "{name} reuses {number:#06x}");
            }
        }
    };
}

kinds! {
    /// Messages between members of the metadata quorum: `0x01xx`.
    raft {
        /// Asks for the state of the data directory of a node.
        PROBE_REQUEST = 0x0101,
        /// The response to a probe.
        PROBE_RESPONSE = 0x0102,
        /// Requests a vote.
        VOTE_REQUEST = 0x0103,
        /// Requests a pre-vote.
        PRE_VOTE_REQUEST = 0x0104,
        /// The response to a request for a vote or a pre-vote.
        VOTE_RESPONSE = 0x0105,
        /// Asks a voter to take over the leadership.
        TRANSFER_REQUEST = 0x0106,
        /// The response to a transfer.
        TRANSFER_RESPONSE = 0x0107,
        /// Asks the leader to add the sender to the quorum.
        JOIN_REQUEST = 0x0108,
        /// The response to a request to join.
        JOIN_RESPONSE = 0x0109,
        /// Opens a stream of append requests.
        APPEND_STREAM = 0x0110,
        /// Log entries, or a heartbeat.
        APPEND_REQUEST = 0x0111,
        /// The response to an append request.
        APPEND_RESPONSE = 0x0112,
        /// Opens a stream with a snapshot.
        SNAPSHOT_STREAM = 0x0120,
        /// A part of the image of a snapshot.
        SNAPSHOT_CHUNK = 0x0121,
        /// The metadata of a snapshot, after its last chunk.
        SNAPSHOT_END = 0x0122,
        /// The response to a snapshot.
        SNAPSHOT_RESPONSE = 0x0123,
        /// The response to a rejected request.
        ERROR = 0x01FF,
    }

    /// Calls between brokers and controllers: `0x02xx`.
    control {
        /// The response to an unsupported message.
        UNSUPPORTED = 0,
        /// A forwarded request.
        FORWARD = 0x0201,
        /// The outcome of a forwarded request.
        FORWARDED = 0x0202,
        /// A relayed request.
        RELAY = 0x0203,
        /// The response to a relayed request.
        RELAYED = 0x0204,
        /// A message with `AddPartitions`.
        ADD_PARTITIONS = 0x0205,
        /// The response, a `Result<AddedPartitions, ErrorCode>`.
        ADDED_PARTITIONS = 0x0206,
        /// A message with `WriteMarkers`.
        WRITE_MARKERS = 0x0207,
        /// The response, `WrittenMarkers`.
        WRITTEN_MARKERS = 0x0208,
        /// A request for the latency of a node.
        DESCRIBE_LATENCY = 0x0209,
        /// The response, `Latency`.
        LATENCY = 0x020A,
        /// A batch for an internal log. The head is the name of the topic.
        APPEND = 0x020B,
        /// The response, a `Result<(), ErrorCode>`.
        APPENDED = 0x020C,
        /// A request for the clients of a node.
        DESCRIBE_CLIENTS = 0x020D,
        /// The response, a list of `ClientReport`.
        CLIENTS = 0x020E,
        /// A request for the traffic of a node.
        DESCRIBE_TRAFFIC = 0x020F,
        /// The response, `TrafficReport`.
        TRAFFIC = 0x0210,
        /// A request for the health of a node, from protocol version 3 on.
        DESCRIBE_HEALTH = 0x0220,
        /// The response, `NodeReport`.
        HEALTH = 0x0221,
        /// A request for intact batches of a replica, from protocol version 3 on.
        READ_INTACT = 0x0230,
        /// The response, a `Result<ReplicaState, ErrorCode>`. The payload has the batches.
        INTACT = 0x0231,
        /// A list of `ReadPosition`: offsets that groups have committed.
        DESCRIBE_UNREAD = 0x0250,
        /// The response, an optional `Unread` for each position.
        UNREAD = 0x0251,
        /// Calls for the share state shards of a node, from protocol version 5 on.
        SHARE_STATE = 0x0260,
        /// The response, a result for each call.
        SHARE_STATE_RESULTS = 0x0261,
        /// A request for the share partitions that a node leads, from protocol version 5 on.
        DESCRIBE_QUEUES = 0x0264,
        /// The response, the numbers of records by state.
        QUEUES = 0x0265,
        /// The IDs of share groups, from protocol version 14 on.
        FIND_WORKERS = 0x0266,
        /// The response, the topics in which they have workers with receipts.
        WORKERS = 0x0267,
        /// A batch of dead letters for the partition in the head, from protocol version 5 on. The response is
        /// [`APPENDED`].
        APPEND_DEAD_LETTERS = 0x0270,
        /// A request for committed batches of the schema registry, from protocol version 6 on.
        READ_SCHEMAS = 0x0280,
        /// The response, a `Result<SchemaBatches, ErrorCode>`. The payload has the batches.
        SCHEMAS = 0x0281,
        /// A batch for the schema registry, if its log ends at the position in the head, from protocol version 6 on.
        /// The response is [`APPENDED`].
        APPEND_SCHEMAS = 0x0282,
        /// A request for the state of a mirror on a broker, from protocol version 8 on.
        DESCRIBE_MIRROR = 0x0290,
        /// The response. The payload is a `MirrorReport`.
        MIRROR = 0x0291,
        /// A list of partitions without a leader, each with its leader epoch, from protocol version 11 on.
        DESCRIBE_LOG_EXTENTS = 0x02A0,
        /// The response, a `Result<LogExtents, ErrorCode>`.
        LOG_EXTENTS = 0x02A1,
        /// Asks whether the sender has lost its leaderships in the image of the receiver, from protocol version 11 on.
        DESCRIBE_FENCING = 0x02A2,
        /// The response, an optional `NewerImage`.
        FENCING = 0x02A3,
        /// A `ClientRequest` for metadata that a node with an outdated image has received, from protocol version 11 on.
        CLIENT_REQUEST = 0x02A4,
        /// The response. Its payload is the response for the client, or empty.
        CLIENT_RESPONSE = 0x02A5,
        /// A `Detour`: a call for a third node, from protocol version 11 on. The response is that of this node.
        DETOUR = 0x02A6,
        /// The response if the third node has not responded; the head is the reason.
        DETOUR_FAILED = 0x02A7,
        /// A `ReadForTable`: committed batches or the offsets of partitions, from protocol version 11 on.
        READ_FOR_TABLE = 0x02B0,
        /// The response, a `Result<PartitionRead, ErrorCode>` for each partition. The payload has the batches.
        TABLE_RECORDS = 0x02B1,
        /// An `AskWriter`: asks the writer of a table for its state or for a round, from protocol version 11 on.
        ASK_TABLE_WRITER = 0x02B2,
        /// The response, the optional reason why the last round has failed.
        TABLE_WRITER = 0x02B3,
        /// A `RemoteCaller`: opens the stream of a user of an HTTP listener, from protocol version 13 on.
        OPEN_CALLER = 0x02C0,
        /// The response, the optional reason why the node refuses the stream.
        CALLER_OPENED = 0x02C1,
        /// The next bytes of such a stream, as the payload.
        CALLER_BYTES = 0x02C2,
        /// A `RemoteCaller`: opens a stream to the HTTP proxy of the node, from protocol version 13 on.
        OPEN_PROXY_CALLER = 0x02C3,
        /// A list of partitions with tier objects that no pointer has added, from protocol version 14 on.
        ABANDONED_UPLOADS = 0x02D0,
        /// The response, without content.
        ABANDONED_UPLOADS_NOTED = 0x02D1,
    }

    /// Messages between the leader and the followers of a partition: `0x03xx`.
    replication {
        /// Opens a stream.
        OPEN = 0x0300,
        /// The response to [`OPEN`].
        OPENED = 0x0301,
        /// Requests subscriptions.
        SUBSCRIBE = 0x0302,
        /// Responses to [`SUBSCRIBE`].
        SUBSCRIBED = 0x0303,
        /// Records.
        DATA = 0x0304,
        /// Acknowledges durable records.
        ACKS = 0x0305,
        /// High watermarks and log start offsets that changed without new records.
        WATERMARKS = 0x0306,
        /// The follower ends subscriptions.
        UNSUBSCRIBE = 0x0307,
        /// The leader ends subscriptions.
        ENDED = 0x0308,
        /// Grants credit for more records.
        CREDIT = 0x0309,
        /// Pauses the records of subscriptions.
        PAUSE = 0x030A,
        /// Requests credit for the records of throttled replicas.
        THROTTLE_REQUEST = 0x030B,
        /// The response to [`THROTTLE_REQUEST`].
        THROTTLE_GRANT = 0x030C,
        /// Records whose batches are in an object of the store.
        STORED_DATA = 0x030D,
        /// Whether the follower can read objects of the store.
        READS_STORE = 0x030E,
    }
}
