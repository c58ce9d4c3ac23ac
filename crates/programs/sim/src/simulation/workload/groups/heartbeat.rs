//! Member of a consumer, share or streams group: sends heartbeats and reconciles its assignment.

use std::collections::BTreeSet;

use chronik_types::ErrorCode;

use super::member::Member;
use super::{commits, requests};
use crate::simulation::history::{NodeId, Protocol, Resource};
use crate::simulation::trace;

const LEAVE: i32 = -1;
const LEAVE_TEMPORARILY: i32 = -2;

#[derive(Default)]
struct Reconciliation {
    assigned: BTreeSet<Resource>,
    /// The time at which the member drops what is no longer assigned.
    revokes_at: Option<u64>,
    /// Whether the coordinator has the subscription and the owned resources, and the member has the
    /// assignment. Then a heartbeat omits them.
    is_reported: bool,
    /// The last revoked resources, with the epoch in which the member had them.
    revoked: Vec<(Resource, i32)>,
    /// The node whose response with a new epoch was lost without the member noticing it.
    missed_epoch_from: Option<NodeId>,
}

/// Runs a process until it leaves or crashes.
pub async fn run(member: &mut Member) {
    let mut state = Reconciliation::default();
    while member.is_running() {
        if state.revokes_at.take_if(|at| *at <= trace::now()).is_some() {
            commits::commit_owned(member).await;
            state.revoke(member);
        }
        if member.identity.protocol == Protocol::Consumer && member.misbehaves(0.02) {
            member.subscribe();
            state.is_reported = false;
        }
        if member.misbehaves(0.005) {
            // As a client whose request to leave was lost.
            member.note("joins again");
            member.reset();
            state = Reconciliation::default();
        }
        state.heartbeat(member).await;
        if member.rng.chance(0.3) {
            commits::commit_owned(member).await;
        }
        commits::commit_moved(member, &mut state.revoked).await;
        member.wait().await;
    }
    member.reset();
    if member.rng.chance(0.25) {
        return member.note("crashes");
    }
    let is_temporary = member.identity.instance.is_some() && member.rng.chance(0.8);
    let epoch = if is_temporary { LEAVE_TEMPORARILY } else { LEAVE };
    member.note(format_args!("leaves with epoch {epoch}"));
    requests::heartbeat(member, epoch, false).await;
}

impl Reconciliation {
    fn revoke(&mut self, member: &Member) {
        let revoked = member.owned().into_iter().filter(|owned| !self.assigned.contains(owned));
        self.revoked = revoked.map(|resource| (resource, member.epoch)).collect();
        member.history().owners.retain(&member.identity.name, &self.assigned);
        member.note(format_args!("has revoked {:?}", self.revoked));
        trace::count("revocations");
        self.is_reported = false;
    }

    async fn heartbeat(&mut self, member: &mut Member) {
        let is_full = !std::mem::take(&mut self.is_reported);
        let epoch = member.epoch;
        let missed_epoch_from = self.missed_epoch_from.take();
        let Some((reply, response)) = requests::heartbeat(member, epoch, is_full).await else {
            return;
        };
        if response.code != ErrorCode::None {
            member.note(format_args!("heartbeat at {}: {}", reply.node, response.code));
        }
        match response.code {
            ErrorCode::None => {}
            // The former process of a static member has crashed, and its session has not expired.
            ErrorCode::UnreleasedInstanceId if epoch == 0 => return,
            // A group without this member can have become a classic group.
            ErrorCode::FencedMemberEpoch
            | ErrorCode::UnknownMemberId
            | ErrorCode::GroupIdNotFound
                if epoch > 0 =>
            {
                trace::count("members_fenced");
                member.reset();
                *self = Self::default();
                return;
            }
            code => return member.fail("a heartbeat", code),
        }
        // A share group needs no list of partitions, because its members do not revoke them.
        let must_list = member.identity.protocol != Protocol::Share;
        if must_list && !is_full && missed_epoch_from == Some(reply.node) {
            return trace::violation(format_args!(
                "{} was accepted in its previous epoch {epoch} without a list of what it owns",
                member.identity.name
            ));
        }
        member.confirm(&reply);
        if must_list && epoch > 0 && response.epoch > epoch && member.misbehaves(0.1) {
            member.note(format_args!("misses epoch {}", response.epoch));
            self.is_reported = true;
            self.missed_epoch_from = Some(reply.node);
            return;
        }
        self.is_reported = response.assignment.is_none();
        member.accept(&reply, response.epoch, &response.assignment.clone().unwrap_or_default());
        let Some(assigned) = response.assignment else { return };
        let must_revoke = member.owned().iter().any(|owned| !assigned.contains(owned));
        self.revokes_at =
            must_revoke.then(|| self.revokes_at.unwrap_or_else(|| member.revocation_end()));
        self.is_reported = assigned == self.assigned;
        self.assigned = assigned;
    }
}
