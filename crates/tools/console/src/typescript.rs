//! Declarations of the API's types for the pages. The test fails if `web/api.d.ts` differs from the Rust types.

use std::{fmt::Write as _, path::Path};

use chronik_admin::{
    acls::{Decision, Entry},
    events::{Event, EventSeverity},
    findings::Finding,
    groups,
    lag::PartitionLag,
    lookup::{Unchecked, UncheckedItem, UncheckedReason},
    measurements, mirrors, placement,
    quorum::MetadataRole,
    quotas::Quota,
    reassignments::Transfer,
    settings::Setting,
    tables, tier,
    transactions::{Transaction, hanging::HangingTransaction},
    users::User,
};
use chronik_connect as connect;
use chronik_env::{Env, env_var};
use ts_rs::{Config, TS};

use crate::{api, failure::ApiError, history, problems, provider_login, session};

const HEADER: &str = "\
// Types of the API, `/api/v1`. Generated from the Rust types by `UPDATE=1 cargo test-crate chronik-console`; do not edit.
// A value that the cluster did not report is null, never 0. Times are milliseconds since the Unix epoch.
";

fn declarations() -> String {
    let config = Config::new().with_large_int("number");
    let mut text = HEADER.to_owned();
    macro_rules! declare {
        ($($kind:ty),* $(,)?) => {
            $(let _ = write!(text, "\n{}export {}\n", <$kind>::docs().unwrap_or_default(), <$kind>::decl(&config));)*
        };
    }
    declare!(
        ApiError,
        Unchecked,
        UncheckedItem,
        UncheckedReason,
        session::Session,
        session::Mode,
        provider_login::ProviderAddress,
        history::Measure,
        history::Series,
        history::Figure,
        api::overview::Overview,
        problems::Problem,
        problems::Severity,
        api::list::Page<api::topics::TopicRow>,
        api::topics::TopicRow,
        api::topics::TopicDetail,
        api::topics::PartitionRow,
        api::topics::GroupLag,
        api::topics::TopicTier,
        tier::Usage,
        api::deleted_topics::DeletedTopics,
        chronik_admin::undo::DeletedTopic,
        chronik_admin::undo::MissingOffsets,
        api::tables::TopicTable,
        api::tables::TableReader,
        tables::TableStatus,
        tables::TableColumn,
        Setting,
        api::records::Records,
        api::records::RecordRow,
        api::records::Header,
        api::records::Content,
        api::records::produce::Produced,
        api::records::load::Loaded,
        api::records::replay::Replayed,
        tables::FirstRows,
        api::Done,
        chronik_admin::transactions::outcomes::TransactionOutcome,
        api::records::coding::Decoding,
        api::records::coding::Formatted,
        api::subjects::SubjectRow,
        api::subjects::SubjectDetail,
        api::subjects::SchemaReference,
        api::subjects::SchemaComparison,
        api::subjects::SchemaLine,
        api::subjects::Incompatibility,
        api::subjects::changes::SchemaCheck,
        api::subjects::changes::RegisteredSchema,
        api::groups::GroupRow,
        api::groups::GroupDetail,
        Finding,
        groups::Description,
        groups::TopicLag,
        groups::MemberLag,
        groups::TopicPartitions,
        groups::MemberTasks,
        groups::Tasks,
        groups::Topology,
        groups::Subtopology,
        groups::Queue,
        groups::QueueCounts,
        groups::QueuePartition,
        groups::AssignedLag,
        PartitionLag,
        api::groups::Moves,
        groups::Move,
        api::transactions::Transactions,
        Transaction,
        HangingTransaction,
        api::mirrors::Mirrors,
        api::mirrors::MirrorRow,
        api::mirrors::MirrorDetail,
        api::mirrors::MirrorFailover,
        api::mirrors::MirrorCutover,
        api::mirrors::topics::MirrorTopicRow,
        api::mirrors::topics::TopicMirror,
        mirrors::Cause,
        api::connectors::Connectors,
        api::connectors::ConnectClusterState,
        api::connectors::TopicConnectors,
        api::connectors::changes::ConnectorChange,
        connect::ConnectorSummary,
        connect::ConnectorHealth,
        connect::ConnectorDescription,
        connect::ConnectorPart,
        connect::ConnectorDiagnosis,
        connect::ConnectorDifference,
        connect::ConnectorOffset,
        connect::Plugin,
        connect::PluginKey,
        api::events::EventOrigin,
        api::nodes::NodeRow,
        api::roles::Roles,
        chronik_admin::roles::Role,
        api::acls::Acls,
        Entry,
        Decision,
        User,
        Quota,
        api::metadata::Quorum,
        api::metadata::QuorumMember,
        MetadataRole,
        api::metadata::MetadataEntry,
        api::nodes::Drain,
        placement::RebalancePlan,
        placement::NodeShare,
        placement::Share,
        Transfer,
        api::clients::Clients,
        measurements::ClientUsage,
        api::latency::LatencyDetail,
        measurements::ApiLatency,
        measurements::DiskTimes,
        measurements::SlowRequest,
        Event,
        EventSeverity,
    );
    text
}

#[test]
fn the_declarations_of_the_pages_are_current() {
    let expected = declarations();
    if env_var("UPDATE").is_some() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/web/api.d.ts");
        let disk = &Env::real().disk;
        disk.write_atomically(Path::new(path), expected.as_bytes()).unwrap();
        return;
    }
    let current = include_str!("../web/api.d.ts");
    assert!(current == expected, "run `UPDATE=1 cargo test-crate chronik-console`");
}
