//! Mutations: bugs that tests and simulations switch on to show that their checks detect them.

chronik_types::define_mutations! {
    /// The controller becomes active before the first entry of its term is applied.
    activate_early;
    /// A broker serves followers of partitions that an earlier incarnation led.
    lead_unregistered;
    /// A leader ignores the replicas that it has proposed while the partition was idle.
    forget_idle_additions;
    /// A node can send requests of another broker to the controller.
    act_for_other_brokers;
    /// `__share_group_state` is compacted.
    compact_share_state;
    /// The leader of a partition that a mirror copies begins its own epoch in the log.
    begin_epoch_while_copying;
    /// A follower whose last epoch is above the last one of its leader is reset.
    reset_follower_with_later_epoch;
    /// The local retention applies to a topic that a mirror copies.
    retain_while_copying;
    /// Clients see the local start of a tiered partition as its log start offset.
    report_local_start;
    /// An error of the store reaches consumers as OFFSET_OUT_OF_RANGE.
    store_error_as_out_of_range;
    /// A broker whose image cannot follow the controller neither requests to be fenced nor sends its clients away.
    lead_with_outdated_image;
    /// A follower that its leader cannot reach stays in sync for `replica.lag.time.max.ms`.
    wait_for_unreachable_followers;
    /// Calls between two brokers fail for as long as their link does.
    take_no_detours;
    /// A leader acknowledges records alone while another replica is excluded for its slow disk.
    acknowledge_alone_during_exclusion;
}
