//! Scenarios of the differential test: lists of requests.

use crate::session::{Failure, Session};

mod authorization;
mod cluster;
mod configs;
mod consumer_groups;
mod describe;
mod fetch;
mod group_configs;
mod group_types;
mod groups;
mod malformed;
mod metadata;
mod offsets;
mod ordinary;
mod ordinary_groups;
mod positions;
mod produce;
mod quotas;
mod setup;
mod share_fetch;
mod share_groups;
mod streams_groups;
mod topics;
mod transactional_data;
mod transactions;

/// A named list of steps.
pub struct Scenario {
    /// Also the name of the file with recorded responses.
    pub name: &'static str,
    /// Sends the requests.
    pub steps: fn(&mut Session) -> Result<(), Failure>,
}

macro_rules! scenarios {
    ($(#[$doc:meta])* $list:ident: $($module:ident: $($name:ident),+;)+) => {
        $(#[$doc])*
        pub const $list: &[Scenario] = &[$($(
            Scenario { name: concat!(stringify!($module), "-", stringify!($name)), steps: $module::$name },
        )+)+];
    };
}

scenarios! {
    /// The scenarios for brokers that accept every client. The order matters, because they share topics and groups.
    OPEN:
    ordinary: every_api_and_version;
    produce: acks, batches, timestamps, sizes, codecs, idempotence, partitions;
    fetch: positions, limits, sessions, epochs;
    positions: list_offsets, delete_records, leader_epochs;
    metadata: topics, cluster, pages;
    topics: creation, growth, deletion;
    configs: topic_configs, broker_configs, incremental, replacing;
    quotas: client_quotas;
    cluster: elections, reassignments, features, brokers, voters;
    describe: producers, log_dirs, log_dir_moves, quorum, resources;
    groups: joining, membership, static_members, generations, administration;
    offsets: commits, fetches, deletion;
    transactions: producers, partitions, many_partitions, markers, endings, administration;
    transactional_data: records, offsets;
    group_configs: values, changes;
    consumer_groups: joining, epochs, reconciliation, static_members, patterns, offsets;
    share_groups: joining, membership, offsets;
    share_fetch: sessions, acknowledgements, limits, redelivery, isolation, dead_letters;
    streams_groups: joining, topologies, membership;
    group_types: foreign_requests, empty_groups, conversion;
    malformed: frames, headers, bodies;
}

scenarios! {
    /// The scenarios for brokers with users and an authorizer.
    SECURED:
    authorization: entries, rights;
}
