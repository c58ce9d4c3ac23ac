//! Mutations: bugs that tests and simulations switch on to show that their checks detect them.

chronik_types::define_mutations! {
    /// The response to `acks=all` does not wait for followers.
    acknowledge_before_high_watermark;
    /// A fetch that has waited for records returns them although the right to read was revoked.
    keep_rights_of_waiting_fetches;
    /// A client has the rights of the user that its client ID names.
    trust_client_ids;
    /// A relayed request has the user of its client, but not its groups.
    relay_without_groups;
    /// A user can continue the fetch session of another one.
    share_fetch_sessions;
    /// Transactional batches are accepted in requests without a transactional ID, whose rights are not checked.
    ignore_transactional_flag;
    /// The waits for several quotas are added.
    add_throttle_times;
    /// Each token with an unknown key causes a request to the identity provider.
    refresh_for_each_token;
    /// A broker whose image cannot follow the controller neither requests to be fenced nor sends its clients away.
    lead_with_outdated_image;
    /// A node assumes that a missing data directory had no replica.
    forget_missing_replicas;
    /// A node with one full volume reports itself as full.
    fill_node_with_one_volume;
}
