//! Mutations: bugs that tests and simulations switch on to show that their checks detect them.

chronik_types::define_mutations! {
    /// A cluster is healthy if a node calls itself the leader of the metadata quorum, also without a lease.
    healthy_without_lease;
}
