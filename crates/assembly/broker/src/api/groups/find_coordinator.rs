//! FindCoordinator: the broker that coordinates a group, a transactional ID or a share partition.

use std::borrow::Cow;

use chronik_coordinator::share_state::SharePartitionKey;
use chronik_coordinator_runtime::coordinator::ShareCoordinator;
use chronik_core::controller::auto_create;
use chronik_protocol::messages::{Coordinator, FindCoordinatorRequest, FindCoordinatorResponse};
use chronik_types::internal_topics::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE};
use chronik_types::{BrokerId, ErrorCode, TopicId, TopicPartition};

use crate::request::context::RequestContext;

/// Kafka's key types.
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;
const SHARE: i8 = 2;

/// From this version on, a request has several keys.
const BATCH_FROM: i16 = 4;
/// From this version on, a key can be a share partition.
const SHARE_FROM: i16 = 6;

/// Handles FindCoordinator. Creates the internal topic of the coordinators if it does not exist.
pub(crate) async fn handle<'r>(
    ctx: &RequestContext,
    request: FindCoordinatorRequest<'r>,
) -> FindCoordinatorResponse<'r> {
    ctx.await_pending_failover().await;
    if ctx.version >= BATCH_FROM {
        let mut coordinators = Vec::with_capacity(request.coordinator_keys.len());
        for key in request.coordinator_keys {
            coordinators.push(find(ctx, request.key_type, key).await);
        }
        return FindCoordinatorResponse { coordinators, ..Default::default() };
    }
    let found = find(ctx, request.key_type, request.key).await;
    // As in Kafka, the default message of these versions is the name of the error code.
    let name = ErrorCode::from_code(found.error_code).map(ErrorCode::name);
    let message = found.error_message.filter(|message| !message.is_empty());
    FindCoordinatorResponse {
        error_code: found.error_code,
        error_message: message.or(name.map(Cow::Borrowed)),
        node_id: found.node_id,
        host: found.host,
        port: found.port,
        ..Default::default()
    }
}

async fn find<'r>(ctx: &RequestContext, key_type: i8, key: Cow<'r, str>) -> Coordinator<'r> {
    let broker = &ctx.broker;
    let error = |key, code: ErrorCode, message: Option<&'static str>| Coordinator {
        key,
        node_id: BrokerId::NONE.0,
        host: "".into(),
        port: -1,
        error_code: code.code(),
        error_message: Some(message.unwrap_or_default().into()),
    };
    let (topic, partition) = match key_type {
        GROUP => {
            (CONSUMER_OFFSETS, broker.coordinators.groups.partition_of(&broker.coordinators, &key))
        }
        TRANSACTION => (
            TRANSACTION_STATE,
            broker.coordinators.transactions.partition_of(&broker.coordinators, &key),
        ),
        SHARE => {
            let Some(share) = share_partition(&key).filter(|_| ctx.version >= SHARE_FROM) else {
                return error(key, ErrorCode::InvalidRequest, None);
            };
            let count = ShareCoordinator::partition_count(&broker.coordinators);
            (SHARE_GROUP_STATE, count.map(|count| share.state_partition(count)))
        }
        _ => {
            // Older versions return the name of the error code instead.
            let message = (ctx.version >= BATCH_FROM).then_some("Unknown coordinator key type.");
            return error(key, ErrorCode::InvalidRequest, message);
        }
    };
    let Some(partition) = partition else {
        auto_create::create_internal_topic(broker, topic).await;
        return error(key, ErrorCode::CoordinatorNotAvailable, None);
    };
    let leader = {
        let image = broker.image();
        image.topic_named(topic).and_then(|t| image.active_leader(t.partitions.get(partition)?))
    };
    let (searches, connection) = (&broker.coordinator_searches, &ctx.connection);
    if key_type == TRANSACTION
        && searches.is_too_early(connection.id, connection.software(), broker.now())
    {
        return error(key, ErrorCode::CoordinatorNotAvailable, None);
    }
    let endpoint = leader.and_then(|leader| broker.endpoint_of(leader, ctx)).or_else(|| {
        (key_type == GROUP && searches.stands_in(connection.id, broker.now())).then_some(())?;
        broker.endpoint_of(broker.options.node_id, ctx)
    });
    match endpoint {
        Some(node) => Coordinator {
            key,
            node_id: node.id.0,
            host: node.host.into(),
            port: i32::from(node.port),
            error_code: ErrorCode::None.code(),
            error_message: Some("".into()),
        },
        None => {
            if key_type == GROUP {
                crate::librdkafka::wake_if_stuck(&ctx.connection);
            }
            error(key, ErrorCode::CoordinatorNotAvailable, None)
        }
    }
}

/// Parses `group:topic ID:partition`. The group ID can contain colons.
fn share_partition(key: &str) -> Option<SharePartitionKey> {
    let (rest, partition) = key.rsplit_once(':')?;
    let (group, topic_id) = rest.rsplit_once(':').filter(|(group, _)| !group.trim().is_empty())?;
    let tp = TopicPartition {
        topic_id: TopicId(topic_id.parse().ok()?),
        partition: partition.parse().ok()?,
    };
    Some(SharePartitionKey { group: group.into(), tp })
}
