//! AllocateProducerIds: assigns a block of producer IDs to a broker. IDs that the broker does not
//! use are lost.

use chronik_metadata::ProducerIdBlock;
use chronik_metadata::record::{Change, ProducerIds};
use chronik_types::{BrokerEpoch, BrokerId, ErrorCode};

use crate::broker_lifecycle::check_epoch;
use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;

/// Request of a broker for a block of producer IDs.
#[derive(Clone, Copy, Debug)]
pub struct AllocateProducerIds {
    /// The broker.
    pub broker_id: BrokerId,
    /// The epoch of its registration.
    pub broker_epoch: BrokerEpoch,
}

/// The number of IDs in a block, as in Kafka.
const BLOCK_LEN: i32 = 1000;

pub(super) fn handle(
    update: &mut MetadataUpdate,
    request: AllocateProducerIds,
) -> Result<ProducerIdBlock, ApiError> {
    check_epoch(update.image(), request.broker_id, request.broker_epoch)?;
    let first = update.image().next_producer_id();
    let next_producer_id = first.0.checked_add(BLOCK_LEN.into()).ok_or_else(|| {
        let message = "Exhausted all producerIds as the next block's end producerId has exceeded \
                       the int64 type limit";
        ApiError::new(ErrorCode::UnknownServerError, message)
    })?;
    update.push(Change::ProducerIds(ProducerIds {
        broker_id: request.broker_id.0,
        broker_epoch: request.broker_epoch.0,
        next_producer_id,
    }));
    Ok(ProducerIdBlock { first, len: BLOCK_LEN })
}
