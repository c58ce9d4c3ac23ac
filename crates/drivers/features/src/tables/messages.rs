//! Calls to the leaders of partitions and to the writer of a table, which can be this node.

use std::time::Duration;

use bytes::Bytes;
use chronik_core::control::{self, kind};
use chronik_metadata::record::TablePosition;
use chronik_peer::Message;
use chronik_table::position::next_read;
use chronik_types::{BrokerId, ErrorCode, LeaderEpoch, PartitionId, TopicId};

use super::{Tables, leader};

/// The time limit of a call for records, which can be in the tier.
const READ_TIMEOUT: Duration = Duration::from_secs(30);
/// The time limit of other calls.
const TIMEOUT: Duration = Duration::from_secs(3);

/// A request for the committed batches after some positions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadForTable {
    pub topic_id: TopicId,
    pub is_keyed: bool,
    /// The leader stops at the partition that reaches this size. 0 requests only the offsets, of all partitions.
    pub max_bytes: u32,
    pub partitions: Vec<PartitionRequest>,
}

/// One partition of a [`ReadForTable`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionRequest {
    pub partition: PartitionId,
    /// The leader epoch in the metadata of the sender.
    pub leader_epoch: LeaderEpoch,
    pub position: Option<TablePosition>,
    /// No record from this offset on is wanted.
    pub end: i64,
}

/// The result for a [`PartitionRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionRead {
    /// The first offset of the read.
    pub from: i64,
    /// The number of offsets that were deleted or given up before the table read them.
    pub lost: i64,
    /// Whether the table keeps rows that the log no longer has.
    pub has_diverged: bool,
    /// Whether the batches are those of a check, and add no rows.
    pub is_check: bool,
    /// The position after the batches.
    pub next: TablePosition,
    /// The offset below which this replica has removed tombstones.
    pub purged_end: i64,
    /// The broker of this replica.
    pub replica: i32,
    /// The last stable offset.
    pub stable_end: i64,
    /// The size of the batches in the payload.
    pub bytes: u64,
    /// The size of the later batches on the leader's disk.
    pub waiting_bytes: u64,
}

impl PartitionRead {
    /// Whether the table must change although no record follows.
    pub(super) fn has_event(&self) -> bool {
        self.lost > 0 || self.has_diverged || self.is_check
    }

    /// The offsets after the batches.
    pub(super) fn lag(&self) -> i64 {
        (self.stable_end - next_read(&self.next)).max(0)
    }
}

/// A question to the writer of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AskWriter {
    pub topic_id: TopicId,
    pub starts_round: bool,
    /// Whether it looks for missing files now.
    pub checks_files: bool,
}

pub type Reads = Vec<Result<PartitionRead, ErrorCode>>;

/// The results for the first partitions of the request, and their batches.
pub(super) async fn read(
    tables: &Tables,
    leader: BrokerId,
    request: &ReadForTable,
) -> Result<(Reads, Vec<Bytes>), ErrorCode> {
    let core = &tables.core;
    let timeout = if request.max_bytes > 0 { READ_TIMEOUT } else { TIMEOUT };
    if leader == core.options.node_id {
        return tokio::time::timeout(timeout, leader::read(core, request))
            .await
            .map_err(|_| ErrorCode::RequestTimedOut);
    }
    if leader == BrokerId::NONE {
        return Err(ErrorCode::LeaderNotAvailable);
    }

    let response =
        core.call(leader, (kind::READ_FOR_TABLE, request), None, core.after(timeout)).await;
    let response = response.map_err(|_| ErrorCode::NetworkException)?;
    let reads = control::decode_response(kind::TABLE_RECORDS, &response)
        .map_err(|_| ErrorCode::UnsupportedVersion)?;
    Ok((reads, response.payload.to_vec()))
}

/// The reason why the last round has failed or queries fail, or why the writer does not tell.
pub(super) async fn ask_writer(
    tables: &Tables,
    writer: Option<BrokerId>,
    request: AskWriter,
) -> Option<String> {
    let Some(writer) = writer else { return Some("no broker with a replica is active".to_owned()) };
    let core = &tables.core;
    if writer == core.options.node_id {
        return answer(tables, request);
    }

    let asked = core
        .ask(writer, (kind::ASK_TABLE_WRITER, &request), kind::TABLE_WRITER, core.after(TIMEOUT))
        .await;
    asked.unwrap_or_else(|_| Some(format!("its writer, node {writer}, does not respond")))
}

fn answer(tables: &Tables, request: AskWriter) -> Option<String> {
    let writer = tables.writers.lock().get(&request.topic_id).cloned()?;
    if request.checks_files {
        writer.check_files();
    }
    if request.starts_round {
        writer.wake();
    }

    let damage = || writer.damage().map(|text| text.trim_end_matches('.').to_owned());
    writer.failure().map(|failure| failure.cause).or_else(damage).or_else(|| writer.delay())
}

/// Handles the call of another node; `None` if the message is malformed.
pub(super) async fn handle(tables: &Tables, message: &Message) -> Option<Message> {
    if message.kind == kind::ASK_TABLE_WRITER {
        let cause = answer(tables, control::decode_request(kind::ASK_TABLE_WRITER, message).ok()?);
        return Some(control::encode(kind::TABLE_WRITER, &cause, message.version));
    }

    let request = control::decode_request(kind::READ_FOR_TABLE, message).ok()?;
    let (reads, batches) = tokio::time::timeout(READ_TIMEOUT, leader::read(&tables.core, &request))
        .await
        .unwrap_or_default();
    Some(
        control::encode(kind::TABLE_RECORDS, &reads, message.version)
            .with_payload(vec![batches.concat().into()]),
    )
}

chronik_core::messages! {
    struct ReadForTable { 1 = topic_id, 2 = is_keyed, 3 = max_bytes, 4 = partitions }
    struct PartitionRequest { 1 = partition, 2 = leader_epoch, 3 = position, 4 = end }
    struct PartitionRead {
        1 = from, 2 = lost, 3 = has_diverged, 4 = is_check, 5 = next, 6 = purged_end, 7 = stable_end, 8 = bytes,
        9 = waiting_bytes, 10 = replica,
    }
    struct AskWriter { 1 = topic_id, 2 = starts_round, 3 = checks_files }
}
