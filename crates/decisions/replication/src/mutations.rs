//! Mutations of this crate: bugs that are switched on to show that tests and simulations detect them.

#[cfg(test)]
pub(crate) use chronik_types::mutations::{enable, is_enabled};

chronik_types::define_mutations! {
    /// A follower appends what it has downloaded without comparing its checksum.
    skip_object_checksum;
    /// The leader counts acknowledgements of earlier subscriptions.
    count_stale_acknowledgements;
    /// The high watermark ignores a replica whose addition to the in-sync set is proposed.
    ignore_proposed_additions;
    /// A proposed removal from the in-sync set takes effect before it is committed.
    remove_before_commit;
    /// A proposal of unknown outcome is treated as refused.
    treat_unknown_outcomes_as_refused;
    /// A proposal that fails with any error is treated as refused.
    treat_every_error_as_refused;
    /// A durable offset beyond the reported log end offset is ignored.
    ignore_unreported_appends;
    /// The high watermark ignores the durable end offset of the leader.
    ignore_leader_durable_end;
    /// The high watermark advances although fewer than `min.insync.replicas` are in sync.
    ignore_min_isr;
    /// A replica joins the in-sync set at the high watermark, even below the start of the leader epoch.
    join_below_epoch_start;
    /// The high watermark ignores in-sync replicas without a subscription.
    ignore_disconnected_members;
    /// A new leader starts with the high watermark at its log start offset.
    reset_high_watermark_on_election;
    /// The leader accepts every follower log as a prefix of its own.
    skip_divergence_check;
    /// A follower acknowledges records that it has appended but not synced.
    acknowledge_before_sync;
    /// A follower adopts a high watermark beyond its own log end offset.
    high_watermark_beyond_end;
    /// A follower truncates to the leader's end of the epoch, even if its own epoch ends earlier.
    truncate_by_leader_epochs_only;
    /// A follower appends data of an earlier subscription.
    accept_stale_data;
    /// A follower subscribes with the log position that it last received, not with the current one.
    subscribe_with_stale_position;
    /// The leader accepts a follower that lacks purged tombstones.
    ignore_purged_end;
    /// Compaction removes tombstones that a subscribed follower has not received.
    purge_before_received;
    /// A follower does not adopt the purged end offset when it is reset.
    forget_purged_at_reset;
    /// A subscription changes its stream before all sent records are acknowledged.
    switch_stream_before_acknowledged;
}
