//! OffsetCommit: validates and stores committed offsets.

use chronik_protocol::messages::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitResponse,
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use chronik_types::{ErrorCode, Timestamp};

use super::call::Call;
use super::deadline::Timer;
use super::group_type::Commit;
use super::offsets::CommittedOffset;
use super::state::{Group, Groups};
use super::{Effects, GroupId, GroupShard, owned, record};
use crate::transaction::ProducerIdentity;
use crate::{AppendFailure, CallContext, ClientInfo, Request, RequestId, Response};

/// From this version on, a commit to an unknown group returns GROUP_ID_NOT_FOUND.
const GROUP_ID_NOT_FOUND_FROM: i16 = 9;
/// The same for TxnOffsetCommit.
const TRANSACTIONAL_GROUP_ID_NOT_FOUND_FROM: i16 = 6;

/// An offset commit in a transaction (TxnOffsetCommit), only with partitions that exist.
#[derive(Clone, Copy, Debug)]
pub struct TransactionalOffsetCommit<'r> {
    /// The offsets and the member.
    pub request: &'r OffsetCommitRequest<'r>,
    /// The producer of the transaction. Its coordinator must have verified the transaction.
    pub producer: ProducerIdentity,
}

impl Request<GroupShard> for TransactionalOffsetCommit<'_> {
    type Response = OffsetCommitResponse<'static>;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<Self::Response>,
        client: &ClientInfo<'_>,
    ) -> Effects {
        let producer = self.producer.id;
        let connection = client.connection.number;
        if client.connection.abandons_offsets
            && shard.can_keep_late_offsets(producer, connection, self.request)
        {
            // After this code, these clients abort the transaction and can continue.
            let response = self.request.error_response(ErrorCode::IllegalGeneration, 0);
            return shard.call(ctx, |call, _| call.respond(id, response));
        }

        let group = GroupId::from(&*self.request.group_id);
        shard.transactions.entry(producer).or_default().insert(group);
        let effects = shard.call(ctx, |call, groups| {
            call.effects.transaction = Some(self.producer);
            let group = validate(call, groups, self.request, client.api_version);
            let response = match group {
                Err(code) => self.request.error_response(code, 0),
                Ok(group) => commit(call, group, self.request),
            };
            call.respond(id, response);
        });

        if !effects.records.is_empty() {
            shard.aborted_producers.accept(producer, connection);
        }
        effects
    }

    fn error_response(&self, code: ErrorCode, version: i16) -> Self::Response {
        self.request.error_response(code, version)
    }
}

/// Versions 2 to 9, only with partitions that exist.
impl Request<GroupShard> for OffsetCommitRequest<'_> {
    type Response = OffsetCommitResponse<'static>;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<Self::Response>,
        client: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call, groups| {
            let response = match validate(call, groups, self, client.api_version) {
                Err(code) => self.error_response(code, client.api_version),
                Ok(group) => commit(call, group, self),
            };
            call.respond(id, response);
        })
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> Self::Response {
        let topics = self.topics.iter().map(|topic| OffsetCommitResponseTopic {
            name: owned(&topic.name),
            topic_id: topic.topic_id,
            partitions: topic.partitions.iter().map(|p| partition_response(p, code)).collect(),
        });
        OffsetCommitResponse { topics: topics.collect(), ..OffsetCommitResponse::default() }
    }
}

impl Response for OffsetCommitResponse<'static> {
    fn append_failed(&mut self, failure: AppendFailure) {
        let code = match failure {
            AppendFailure::TooLarge => ErrorCode::InvalidCommitOffsetSize,
            failure => failure.code(),
        };
        let partitions = self.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
        for partition in partitions.filter(|partition| partition.error_code == 0) {
            partition.error_code = code.code();
        }
    }
}

/// The group, if the client is allowed to commit these offsets in it.
fn validate<'g>(
    call: &mut Call<'_>,
    groups: &'g mut Groups,
    request: &OffsetCommitRequest<'_>,
    version: i16,
) -> Result<&'g mut Group, ErrorCode> {
    let is_transactional = call.effects.transaction.is_some();
    if !groups.contains_key(&*request.group_id) {
        if request.generation_id_or_member_epoch >= 0 {
            return Err(match (is_transactional, version) {
                // A member that has moved here joins again after this error.
                (false, _) if call.image.mirrors().next().is_some() => ErrorCode::UnknownMemberId,
                (false, GROUP_ID_NOT_FOUND_FROM..)
                | (true, TRANSACTIONAL_GROUP_ID_NOT_FOUND_FROM..) => ErrorCode::GroupIdNotFound,
                _ => ErrorCode::IllegalGeneration,
            });
        }
        // A simple group: its consumers assign partitions themselves and only commit offsets.
        call.create_group(groups, &request.group_id)?;
    }
    let group = groups.get_mut(&*request.group_id).ok_or(ErrorCode::GroupIdNotFound)?;
    group.membership.validate_commit(call, Commit { request, is_transactional, version })?;
    Ok(group)
}

fn commit(
    call: &mut Call<'_>,
    group: &mut Group,
    request: &OffsetCommitRequest<'_>,
) -> OffsetCommitResponse<'static> {
    let expires_at = (request.retention_time_ms != -1)
        .then(|| Timestamp(call.now.wall.0.saturating_add(request.retention_time_ms)));
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for partition in &topic.partitions {
            let result = committed_offset(call, &topic.name, partition, expires_at).map(|offset| {
                let index = partition.partition_index;
                let record = record::encode_offset(&group.id, &topic.name, index, Some(&offset));
                call.append_offset(group, record);
            });
            let code = result.err().unwrap_or(ErrorCode::None);
            partitions.push(partition_response(partition, code));
        }
        let (name, topic_id) = (owned(&topic.name), topic.topic_id);
        topics.push(OffsetCommitResponseTopic { name, topic_id, partitions });
    }
    if let Some(expires_at) = expires_at {
        let wait = call.expiry_check_delay(expires_at);
        let timer = Timer::Expiry(GroupId::clone(&group.id));
        call.timers.set_earlier(timer, call.now.monotonic.after(wait));
    }
    OffsetCommitResponse { topics, ..OffsetCommitResponse::default() }
}

fn committed_offset(
    call: &Call<'_>,
    topic: &str,
    partition: &OffsetCommitRequestPartition<'_>,
    expires_at: Option<Timestamp>,
) -> Result<CommittedOffset, ErrorCode> {
    let topic = call.image.topic_named(topic).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    super::saved_positions::check_commit(call, topic.id)?;
    let metadata = partition.committed_metadata.as_deref().unwrap_or_default();
    if !is_at_most_utf16(metadata, call.config.offset_metadata_max) {
        return Err(ErrorCode::OffsetMetadataTooLarge);
    }
    Ok(CommittedOffset {
        record: call.next_offset(),
        topic_id: topic.id,
        offset: partition.committed_offset,
        leader_epoch: partition.committed_leader_epoch,
        metadata: metadata.into(),
        committed_at: call.now.wall,
        expires_at,
        is_copied: false,
    })
}

/// Whether a string has at most `max` UTF-16 units. Kafka measures the length in these units.
fn is_at_most_utf16(text: &str, max: usize) -> bool {
    // A string has at least as many UTF-8 bytes as UTF-16 units.
    text.len() <= max || text.encode_utf16().count() <= max
}

fn partition_response(
    partition: &OffsetCommitRequestPartition<'_>,
    code: ErrorCode,
) -> OffsetCommitResponsePartition {
    OffsetCommitResponsePartition {
        partition_index: partition.partition_index,
        error_code: code.code(),
    }
}
