//! The route of new records to a follower: directly, or through the object store.

use chronik_config_keys::CrossRackReplication;

use crate::Core;
use crate::metrics::racks::RackRelation;
use crate::partition::Partition;
use crate::replication::leader::follower_session::FollowerSession;

/// The route of new records to one follower.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Route {
    Direct,
    /// The store could carry them, but it has failed, or there is too little traffic.
    DirectForNow,
    Store,
}

impl Route {
    /// The route for the topics that ask for the store.
    pub fn to_follower(core: &Core, session: &FollowerSession) -> Self {
        if !session.has_store_stream() || rack_relation(core, session) != RackRelation::Other {
            return Self::Direct;
        }
        let is_open = core.replication.store.is_active() && session.reads_store();
        if is_open { Self::Store } else { Self::DirectForNow }
    }

    /// The route for one partition of that follower.
    pub fn of_partition(self, session: &FollowerSession, partition: &Partition) -> Self {
        let asks_for_store =
            || partition.settings().config.cross_rack_replication == CrossRackReplication::Store;
        // Behind the delay of the store, a follower that is not in sync would never reach the high watermark.
        let is_in_sync =
            || partition.read_leader(|leader| leader.is_in_sync(session.follower)) == Some(true);
        if self != Self::Direct && asks_for_store() && is_in_sync() { self } else { Self::Direct }
    }
}

pub(super) fn rack_relation(core: &Core, session: &FollowerSession) -> RackRelation {
    let Some(own) = core.options.rack.as_deref() else { return RackRelation::Unknown };
    let committed = core.committed.borrow();
    let follower = committed.image.broker(session.follower);
    RackRelation::between(own, follower.and_then(|follower| follower.rack.as_deref()))
}
