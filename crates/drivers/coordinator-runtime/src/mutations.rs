//! Mutations: bugs that tests and simulations switch on to show that their checks detect them.

chronik_types::define_mutations! {
    /// Responses and transaction markers of a coordinator do not wait for the replication of its records.
    release_before_replicated;
    /// A transaction ends without a marker in a partition that has no leader.
    skip_partitions_without_leader;
    /// A transaction marker is reported as written before it is replicated.
    report_markers_before_replicated;
}
