//! Appends of a broker's own records at the leader of their partition, which can be another node.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use chronik_log::AppendOrigin;
use chronik_peer::Message;
use chronik_protocol::batch::BatchHeader;
use chronik_protocol::validate::{BatchRules, ValidBatch, validate_batch};
use chronik_types::{BrokerId, ErrorCode, Timestamp};

use crate::Core;
use crate::control::{self, Protobuf, kind};
use crate::error::RequestError;
use crate::partition::Partition;

/// The time limit of a call. It exceeds those of the leader.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// The partition of an append, and the checks of its log.
pub type Target = Result<(Arc<Partition>, AppendOrigin), ErrorCode>;

/// The state of a batch at which its append succeeds.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Confirmation {
    /// It is in the log of the leader, so a change of the leader can lose it.
    Appended,
    /// It is replicated. It is appended only after the earlier records are, so that the attempts during an outage
    /// of followers add at most one duplicate.
    ReplicatedInTurn,
    /// It is checked and replicated like that of a client with `acks=all`.
    Replicated,
}

/// One kind of such appends. The content `C` of its message names the partition.
pub struct LeaderAppend<C> {
    pub kind: u16,
    /// The wait of the leader for append capacity and for replication.
    pub timeout: Duration,
    pub confirmation: fn(&C) -> Confirmation,
    /// Runs on the leader, and refuses partitions that are not meant for these records.
    pub target: fn(&Core, &C) -> Target,
}

impl<C: Protobuf + Sync> LeaderAppend<C> {
    /// Appends one batch. After an error, it may have been appended.
    pub async fn send(
        &self,
        core: &Core,
        leader: Option<BrokerId>,
        content: &C,
        batch: Bytes,
    ) -> Result<(), ErrorCode> {
        let leader = leader
            .filter(|leader| *leader != BrokerId::NONE)
            .ok_or(ErrorCode::LeaderNotAvailable)?;
        if leader == core.options.node_id {
            return self.append(core, content, batch).await;
        }
        let response =
            core.call(leader, (self.kind, content), Some(batch), core.after(CALL_TIMEOUT)).await;
        let response = response.map_err(|_| ErrorCode::NetworkException)?;
        control::decode_response(kind::APPENDED, &response)
            .unwrap_or(Err(ErrorCode::UnknownServerError))
    }

    /// Handles the batch of another node; `None` if the message is malformed.
    pub async fn handle(&self, core: &Core, message: &Message) -> Option<Message> {
        let content = control::decode_request(self.kind, message).ok()?;
        let [batch] = message.payload.as_slice() else { return None };
        let appended = self.append(core, &content, batch.clone()).await;
        Some(control::encode(kind::APPENDED, &appended, message.version))
    }

    async fn append(&self, core: &Core, content: &C, batch: Bytes) -> Result<(), ErrorCode> {
        if !core.is_registered(&core.image()) {
            // On a new disk, the batch would be the first one of a log that differs from all others.
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let (partition, origin) = (self.target)(core, content)?;
        let settings = partition.settings();
        let confirmation = (self.confirmation)(content);

        let batch = BytesMut::from(batch);
        let valid = if confirmation != Confirmation::Replicated {
            let header = BatchHeader::of(&batch).map_err(|_| ErrorCode::CorruptMessage)?;
            let max_timestamp = Timestamp(header.max_timestamp);
            ValidBatch { batch, header, max_timestamp, offset_of_max_timestamp_delta: 0 }
        } else if partition.is_under_min_isr() {
            return Err(ErrorCode::NotEnoughReplicas);
        } else {
            // The time of the records is that of another node, whose clock can differ.
            let rules = settings.rules(core.env.clock.wall(), i16::MAX);
            let rules = BatchRules { before_max_ms: i64::MAX, after_max_ms: i64::MAX, ..rules };
            // The topic can require compression.
            let valid = chronik_env::blocking(move || validate_batch(batch, &rules)).await;
            valid.map_err(|invalid| invalid.error)?
        };

        let bytes = valid.batch.len();
        let records = valid.header.record_count.unsigned_abs();
        let deadline = core.after(self.timeout);
        if confirmation == Confirmation::ReplicatedInTurn {
            core.until_replicated(&partition, partition.log.end(), deadline).await?;
        }

        let mut permit = core
            .admit_client(&partition, bytes, deadline)
            .await
            .map_err(|error| RequestError::from(error).code)?;
        let appended = partition.append(&mut permit, valid, origin).map_err(|error| error.code)?;
        drop(permit);
        if !settings.internal && !settings.config.schema_registry_managed {
            core.metrics.traffic.produced(&partition, bytes as u64, records.into());
        }

        let replicated = core.until_replicated(&partition, appended.last_offset.next(), deadline);
        match confirmation {
            Confirmation::Appended => Ok(()),
            Confirmation::ReplicatedInTurn | Confirmation::Replicated => replicated.await,
        }
    }
}
