//! Broker keys: those of Kafka's `server.properties` in KRaft mode, and keys that Kafka does not have.
//!
//! Names, types, bounds and scopes are those of Kafka 4.4, so that files written for Kafka are valid and
//! tools find the keys that they expect in DescribeConfigs. Bounds are wider where a release has accepted more.
//! A key whose doc starts with "Accepted for compatibility" is validated, has no effect and causes a warning.

mod cluster;
mod coordinators;
mod log;
mod network;
mod own;
mod replication;
mod security;
mod tier;

use crate::types::ConfigKey;

/// All sections of the table.
pub(super) const SECTIONS: &[&[ConfigKey]] = &[
    cluster::CLUSTER,
    network::NETWORK,
    log::LOG,
    replication::REPLICATION,
    coordinators::COORDINATORS,
    security::SECURITY,
    tier::TIER,
    own::OWN,
];

/// One section: `"name": Type = default, check, scope, "doc";` for each key.
macro_rules! broker_table {
    ($table:ident; $($name:literal: $kind:ident = $default:expr, $check:ident $(($($arg:expr),+))?,
        $scope:ident, $doc:literal;)+) => {
        pub(super) const $table: &[ConfigKey] = &[$(ConfigKey {
            name: $name,
            config_type: $crate::types::ConfigType::$kind,
            default: $default,
            check: $crate::types::Check::$check $(($($arg),+))?,
            scope: $crate::types::DynamicScope::$scope,
            synonyms: &[],
            doc: $doc,
        },)+];
    };
}
use broker_table;
