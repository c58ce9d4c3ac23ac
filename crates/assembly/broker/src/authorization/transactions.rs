//! Rights for transactions.

use std::borrow::Cow;

use chronik_protocol::messages::*;
use chronik_security::acl::{Operation, ResourceType};
use chronik_types::{ErrorCode, TopicId};

use super::{
    Authorize, CLUSTER_DENIED, GROUP_DENIED, Restricted, TOPIC_DENIED, unrestricted, whole_requests,
};
use crate::request::context::RequestContext;

const TRANSACTIONAL_ID_DENIED: i16 = ErrorCode::TransactionalIdAuthorizationFailed.code();

unrestricted! {
    AddPartitionsToTxnResponse<'_>, AddOffsetsToTxnResponse, EndTxnResponse, WriteTxnMarkersResponse<'_>,
}

whole_requests! {
    EndTxnRequest<'a>, EndTxnResponse:
        |ctx, request| ctx.allows_transaction(Operation::Write, &request.transactional_id),
        else TransactionalIdAuthorizationFailed;
}

impl RequestContext {
    pub fn allows_transaction(&self, operation: Operation, transactional_id: &str) -> bool {
        self.allows(operation, ResourceType::TransactionalId, transactional_id)
    }
}

/// The first version that only brokers send.
const BETWEEN_BROKERS: i16 = 4;

/// A transaction is changed as a whole: if a topic is denied, the other partitions are not added.
impl<'a> Authorize<'a> for AddPartitionsToTxnRequest<'a> {
    type Denied = ();

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<(), AddPartitionsToTxnResponse<'static>> {
        if ctx.version >= BETWEEN_BROKERS {
            let error_code = CLUSTER_DENIED;
            return match ctx.allows_cluster(Operation::ClusterAction) {
                true => Ok(()),
                false => Err(AddPartitionsToTxnResponse { error_code, ..Default::default() }),
            };
        }
        let may_write = |topic: &str| ctx.allows_topic(Operation::Write, topic);
        let id = &self.v3_and_below_transactional_id;
        let topics = &self.v3_and_below_topics;
        let error = if !ctx.allows_transaction(Operation::Write, id) {
            |_| TRANSACTIONAL_ID_DENIED
        } else if topics.iter().all(|topic| may_write(&topic.name)) {
            return Ok(());
        } else {
            |may_write| {
                if may_write { ErrorCode::OperationNotAttempted.code() } else { TOPIC_DENIED }
            }
        };
        let results = topics.iter().map(|topic| {
            let partition_error_code = error(may_write(&topic.name));
            let results = topic.partitions.iter().map(|&partition_index| {
                AddPartitionsToTxnPartitionResult { partition_index, partition_error_code }
            });
            AddPartitionsToTxnTopicResult {
                name: topic.name.to_string().into(),
                results_by_partition: results.collect(),
            }
        });
        let results_by_topic_v3_and_below = results.collect();
        Err(AddPartitionsToTxnResponse { results_by_topic_v3_and_below, ..Default::default() })
    }
}

impl<'a> Authorize<'a> for AddOffsetsToTxnRequest<'a> {
    type Denied = ();

    fn authorize(&mut self, ctx: &RequestContext) -> Result<(), AddOffsetsToTxnResponse> {
        let error_code = if !ctx.allows_transaction(Operation::Write, &self.transactional_id) {
            TRANSACTIONAL_ID_DENIED
        } else if !ctx.allows_group(Operation::Read, &self.group_id) {
            GROUP_DENIED
        } else {
            return Ok(());
        };
        Err(AddOffsetsToTxnResponse { error_code, ..Default::default() })
    }
}

impl<'a> Authorize<'a> for WriteTxnMarkersRequest<'a> {
    type Denied = ();

    fn authorize(&mut self, ctx: &RequestContext) -> Result<(), WriteTxnMarkersResponse<'static>> {
        if [Operation::Alter, Operation::ClusterAction]
            .iter()
            .any(|right| ctx.allows_cluster(*right))
        {
            return Ok(());
        }
        let markers = self.markers.iter().map(|marker| {
            let topics = marker.topics.iter().map(|topic| {
                let partitions = topic.partition_indexes.iter();
                let partitions = partitions.map(|&partition_index| {
                    WritableTxnMarkerPartitionResult { partition_index, error_code: CLUSTER_DENIED }
                });
                let name = topic.name.to_string().into();
                WritableTxnMarkerTopicResult { name, partitions: partitions.collect() }
            });
            WritableTxnMarkerResult { producer_id: marker.producer_id, topics: topics.collect() }
        });
        Err(WriteTxnMarkersResponse { markers: markers.collect() })
    }
}

impl<'a> Authorize<'a> for TxnOffsetCommitRequest<'a> {
    type Denied = Vec<TxnOffsetCommitResponseTopic<'static>>;

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<Self::Denied, TxnOffsetCommitResponse<'static>> {
        let errors = |topics: &[TxnOffsetCommitRequestTopic<'_>], error_code| {
            let topics = topics.iter().map(|topic| {
                let partitions = topic.partitions.iter().map(|partition| {
                    let partition_index = partition.partition_index;
                    TxnOffsetCommitResponsePartition { partition_index, error_code }
                });
                TxnOffsetCommitResponseTopic {
                    name: topic.name.to_string().into(),
                    topic_id: topic.topic_id,
                    partitions: partitions.collect(),
                }
            });
            topics.collect()
        };
        let error_code = if !ctx.allows_transaction(Operation::Write, &self.transactional_id) {
            TRANSACTIONAL_ID_DENIED
        } else if !ctx.allows_group(Operation::Read, &self.group_id) {
            GROUP_DENIED
        } else {
            let denied = ctx.remove_denied(&mut self.topics, |topic| {
                ctx.check_topic(Operation::Read, &topic.name, TopicId(topic.topic_id)).is_ok()
            });
            return Ok(errors(&denied, TOPIC_DENIED));
        };
        let topics = errors(&self.topics, error_code);
        Err(TxnOffsetCommitResponse { topics, ..Default::default() })
    }
}

impl Restricted for TxnOffsetCommitResponse<'_> {
    type Denied = Vec<TxnOffsetCommitResponseTopic<'static>>;

    fn restrict(&mut self, denied: Self::Denied) {
        self.topics.extend(denied);
    }
}

/// Transactions that the client may not describe.
#[derive(Default)]
pub(crate) struct DeniedTransactions {
    /// `None` without an authorizer.
    ctx: Option<RequestContext>,
    states: Vec<DescribeTransactionsTransactionState<'static>>,
}

impl<'a> Authorize<'a> for DescribeTransactionsRequest<'a> {
    type Denied = DeniedTransactions;

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<DeniedTransactions, DescribeTransactionsResponse<'static>> {
        let denied = ctx.remove_denied(&mut self.transactional_ids, |id| {
            ctx.allows_transaction(Operation::Describe, id)
        });
        let states = denied.into_iter().map(|id| DescribeTransactionsTransactionState {
            error_code: TRANSACTIONAL_ID_DENIED,
            transactional_id: Cow::Owned(id.into_owned()),
            ..Default::default()
        });
        let ctx = ctx.is_restricted().then(|| ctx.clone());
        Ok(DeniedTransactions { ctx, states: states.collect() })
    }
}

/// Omits topics that the client may not describe.
impl Restricted for DescribeTransactionsResponse<'_> {
    type Denied = DeniedTransactions;

    fn restrict(&mut self, denied: DeniedTransactions) {
        let Some(ctx) = denied.ctx else { return };
        for state in &mut self.transaction_states {
            state.topics.retain(|topic| ctx.allows_topic(Operation::Describe, &topic.topic));
        }
        self.transaction_states.extend(denied.states);
    }
}

impl<'a> Authorize<'a> for ListTransactionsRequest<'a> {
    type Denied = Option<RequestContext>;

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<Option<RequestContext>, ListTransactionsResponse<'static>> {
        Ok(ctx.is_restricted().then(|| ctx.clone()))
    }
}

/// Omits transactions that the client may not describe.
impl Restricted for ListTransactionsResponse<'_> {
    type Denied = Option<RequestContext>;

    fn restrict(&mut self, ctx: Option<RequestContext>) {
        if let Some(ctx) = ctx {
            let is_visible = |id: &str| ctx.allows_transaction(Operation::Describe, id);
            self.transaction_states.retain(|state| is_visible(&state.transactional_id));
        }
    }
}
