//! Partition of a mirrored topic: appends of the source's batches, and the protection from other writers.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use chronik_controller::read_only_message;
use chronik_log::AppendPermit;
use chronik_metadata::record::MirrorState;
use chronik_types::{ErrorCode, LeaderEpoch, Offset};

use super::Partition;
use crate::mutations;
use crate::request::error::{RequestError, append_error};

/// Whether the leaders of a topic in this state copy records.
pub(crate) fn is_copying(state: MirrorState) -> bool {
    state == MirrorState::Copying
        || (state == MirrorState::Stopping && mutations::fetch_after_stopping())
}

impl Partition {
    /// The state of the topic; `Promoted` if it has no mirror.
    pub fn mirror_state(&self) -> MirrorState {
        MirrorState::try_from(self.mirror_state.load(Ordering::Acquire)).unwrap_or_default()
    }

    /// Whether the log follows that of another cluster, and has its leader epochs.
    pub fn is_copying(&self) -> bool {
        is_copying(self.mirror_state())
    }

    /// Rejects writes until the promotion, with a code that producers retry.
    pub fn check_writable(&self) -> Result<(), RequestError> {
        if self.mirror_state() == MirrorState::Promoted {
            return Ok(());
        }
        let code = ErrorCode::NotEnoughReplicas;
        let mirror = self.settings().mirror.clone();
        let message = mirror.map(|mirror| read_only_message(&mirror, &self.topic, "its records"));
        Err(RequestError::with_message(
            code,
            message.unwrap_or_else(|| "The cluster is being restored.".to_owned()),
        ))
    }

    /// The leader epoch that clients associate with an offset: while copying, that of its record or the last one.
    pub fn epoch_for_clients(&self, offset: Offset) -> LeaderEpoch {
        if !self.is_copying() {
            return self.leader_epoch();
        }
        self.log.epoch_at(offset)
    }

    /// Appends batches of the source as the leader. Their epochs are below the leader epoch, so the log rejects them
    /// when the cutover has begun this one.
    ///
    /// # Errors
    /// When they do not continue the log, or the copy has ended; nothing is appended then.
    pub fn append_copied(
        &self,
        permit: &mut AppendPermit,
        batches: Bytes,
    ) -> Result<Offset, RequestError> {
        let ended = self.ended.read();
        if *ended || !self.is_leader() || !self.is_copying() {
            return Err(ErrorCode::NotLeaderOrFollower.into());
        }
        let appended = self.log.append_at(permit, batches).map_err(|error| append_error(&error))?;
        let end = appended.last_offset.next();
        if self.is_replicated() {
            self.update_leader(|leader| leader.on_append(end));
        }
        Ok(end)
    }

    /// Advances the log start offset to that of the source, unless the copy or the term has ended.
    pub fn follow_start(&self, start: Offset) {
        let ended = self.ended.read();
        if *ended || !self.is_leader() || !self.is_copying() {
            return;
        }
        if self.is_tiered() {
            self.wanted_start.fetch_max(start.0, Ordering::AcqRel);
        } else {
            // A failure is logged, and the next response repeats the offset.
            let _ = self.delete_before(start);
        }
    }
}
