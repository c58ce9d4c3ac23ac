//! Member of a modern group.

use std::sync::Arc;

use super::Protocol;
use crate::ClientInfo;
use crate::group::{InstanceId, MemberId, client_host, member_name};

/// A member. Each field but the ID has a record of its own.
#[derive(Clone, Debug)]
pub(in crate::group) struct Member<P: Protocol> {
    pub id: MemberId,
    pub metadata: Arc<MemberMetadata<P::Subscription>>,
    pub target: P::Target,
    pub current: Current<P::Assignment>,
}

impl<P: Protocol> Member<P> {
    /// A member that has reported nothing and owns nothing.
    pub fn new(id: MemberId) -> Self {
        let current = Current {
            epoch: 0,
            previous_epoch: -1,
            state: MemberState::Stable,
            assignment: P::Assignment::default(),
        };
        Self { id, metadata: Arc::default(), target: P::Target::default(), current }
    }

    /// The client ID and host, for people.
    pub fn name(&self) -> String {
        self.metadata.name()
    }

    pub fn uses_classic_protocol(&self) -> bool {
        P::classic_session_timeout(&self.metadata.subscription).is_some()
    }

    /// Whether the member has reached its target of this epoch.
    pub fn is_reconciled_to(&self, target_epoch: i32) -> bool {
        self.current.state == MemberState::Stable && self.current.epoch == target_epoch
    }
}

/// What a member has reported in its heartbeats.
#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::group) struct MemberMetadata<S> {
    pub instance: Option<InstanceId>,
    pub rack: Option<Arc<str>>,
    pub client_id: Arc<str>,
    pub client_host: Arc<str>,
    /// The time in which the member must revoke partitions.
    pub rebalance_timeout_ms: i32,
    pub subscription: S,
}

impl<S> MemberMetadata<S> {
    /// The client ID and host, for people.
    pub fn name(&self) -> String {
        member_name(&self.client_id, &self.client_host)
    }

    /// The metadata after a heartbeat, in which `None` and -1 mean that a value is unchanged.
    pub fn updated(
        &self,
        client: &ClientInfo<'_>,
        instance: Option<&str>,
        rack: Option<&str>,
        rebalance_timeout_ms: i32,
        subscription: S,
    ) -> Self {
        Self {
            instance: instance.map(Into::into).or_else(|| self.instance.clone()),
            rack: rack.map(Into::into).or_else(|| self.rack.clone()),
            client_id: client.client_id.into(),
            client_host: client_host(client),
            rebalance_timeout_ms: match rebalance_timeout_ms {
                -1 => self.rebalance_timeout_ms,
                timeout => timeout,
            },
            subscription,
        }
    }
}

/// The epoch of a member and what it owns.
#[derive(Clone, Debug, PartialEq)]
pub(in crate::group) struct Current<A> {
    pub epoch: i32,
    /// The epoch before the last change. The member still has it if the response was lost.
    pub previous_epoch: i32,
    pub state: MemberState,
    pub assignment: A,
}

impl<A> Current<A> {
    /// The state that follows this one.
    pub fn next(&self, epoch: i32, state: MemberState, assignment: A) -> Self {
        Self { epoch, previous_epoch: self.epoch, state, assignment }
    }
}

/// The progress of a member towards its target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::group) enum MemberState {
    /// The member has the target of its epoch.
    #[default]
    Stable,
    /// The member keeps its epoch until it has revoked what it must not own.
    Unrevoked,
    /// Other members still own a part of its target.
    Unreleased,
}
