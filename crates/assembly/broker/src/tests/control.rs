//! Tests of the encodings: golden files, round trips, later fields, and malformed messages.

mod jobs;
mod samples;
mod tables;
mod tier;

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::ops::RangeInclusive;

use chronik_controller::{BrokerHeartbeat, Request, Response};
use chronik_coordinator_runtime::transaction::messages::WrittenMarkers;
use chronik_core::control::*;
use chronik_core::controller::forwarding::{ForwardOutcome, ForwardedRequest};
use chronik_features::registry::messages::{LogPrefix, ReadSchemas, SchemaBatches};
use chronik_features::repair::messages::{ReadIntact, ReplicaState};
use chronik_peer::{Message, VERSIONS};
use chronik_types::{BrokerEpoch, BrokerId, ErrorCode, Offset};
use prost::Message as _;
use samples::Samples;

const REQUESTS: usize = 18;
const ALL_VERSIONS: RangeInclusive<u32> = VERSIONS.min..=VERSIONS.max;

/// A message, and a function that decodes a message of its type to text.
struct Sample {
    name: String,
    message: Message,
    content: String,
    decode: fn(&Message) -> Result<String, DecodeError>,
}

fn sample<T: Protobuf + Debug>(kind: u16, variant: &str, content: &T, version: u32) -> Sample {
    let (kind_name, _) = kind::ALL.iter().find(|(_, number)| *number == kind).unwrap();
    Sample {
        name: format!("{kind_name} {variant}").trim_end().to_owned(),
        message: encode(kind, content, version),
        content: format!("{content:?}"),
        decode: |message| decode_request::<T>(message.kind, message).map(|got| format!("{got:?}")),
    }
}

fn variant(value: &impl Debug) -> String {
    format!("{value:?}").split(['(', ' ']).next().unwrap().to_owned()
}

fn completed(response: Response) -> ForwardOutcome {
    ForwardOutcome::Completed { response, visible_at: Offset(9) }
}

fn throttled(response: Response) -> Response {
    Response::Throttled { response: Box::new(response), throttle_time_ms: 5 }
}

fn schema_samples(version: u32) -> [Sample; 3] {
    let topic_id = chronik_types::TopicId(chronik_types::Uuid([7; 16]));
    let [last_epoch, leader_epoch] = [3, 4].map(chronik_types::LeaderEpoch);
    let after = LogPrefix { topic_id, end: Offset(5), last_epoch };
    let read = ReadSchemas { after, leader_epoch, max_bytes: 1 << 20, waits: true };
    let state = SchemaBatches {
        read: after,
        leader_epoch,
        log_start: Offset(1),
        log_end: Offset(9),
        stable_end: Offset(8),
        is_current: true,
        purged_end: Offset(2),
    };
    [
        sample(kind::READ_SCHEMAS, "", &read, version),
        sample(kind::SCHEMAS, "", &Ok::<_, ErrorCode>(state), version),
        sample(kind::APPEND_SCHEMAS, "", &after, version),
    ]
}

/// A sample of each kind of message, request and response. Each has its own values from `g`.
fn all(g: impl Fn() -> Samples, version: u32) -> Vec<Sample> {
    chronik_features::controller_requests::register();

    let mut all = vec![
        sample(kind::ADD_PARTITIONS, "", &samples::add_partitions(&mut g()), version),
        sample(kind::ADDED_PARTITIONS, "", &samples::added_partitions(&mut g()), version),
        sample(kind::WRITE_MARKERS, "", &samples::write_markers(&mut g()), version),
        sample(kind::WRITTEN_MARKERS, "", &WrittenMarkers { results: g().outcomes() }, version),
        sample(kind::APPEND, "", &"__chronik_events".to_owned(), version),
        sample(kind::APPENDED, "", &Err::<(), _>(ErrorCode::NotLeaderOrFollower), version),
        sample(kind::DESCRIBE_LATENCY, "", &(), version),
        sample(kind::LATENCY, "", &samples::latency(&mut g()), version),
        sample(kind::DESCRIBE_UNREAD, "", &samples::read_positions(&mut g()), version),
        sample(kind::UNREAD, "", &samples::unread(&mut g()), version),
        sample(kind::DESCRIBE_CLIENTS, "", &(), version),
        sample(kind::CLIENTS, "", &samples::clients(&mut g()), version),
        sample(kind::DESCRIBE_TRAFFIC, "", &(), version),
        sample(kind::TRAFFIC, "", &samples::traffic(&mut g()), version),
    ];
    let topic_id = chronik_types::TopicId(chronik_types::Uuid([7; 16]));
    let from = Offset(5);
    let end = Offset(9);
    let read = ReadIntact { topic_id, partition: 3, from, end, max_bytes: 1 << 20 };
    let state =
        ReplicaState { purged_end: from, generation: 2, has_uncommitted: true, is_suspect: true };
    let request = Request::TransferLeadership(chronik_controller::TransferLeadership {
        broker_id: BrokerId(1),
        broker_epoch: BrokerEpoch(300),
        topic_id,
        partition: 3,
        leader_epoch: chronik_types::LeaderEpoch(4),
        to: BrokerId(2),
    });
    let request = ForwardedRequest { timeout_ms: 1500, acls: None, request };
    let response = completed(Response::TransferLeadership(Ok(())));
    all.extend([
        sample(kind::READ_INTACT, "", &read, version),
        sample(kind::INTACT, "", &Ok::<_, ErrorCode>(state), version),
        sample(kind::FORWARD, "TransferLeadership", &request, version),
        sample(kind::FORWARDED, "TransferLeadership", &response, version),
    ]);

    all.extend([
        sample(kind::SHARE_STATE, "", &samples::state_requests(&mut g()), version),
        sample(kind::SHARE_STATE_RESULTS, "", &samples::state_outcomes(&mut g()), version),
    ]);
    let target = (chronik_types::TopicId(chronik_types::Uuid([7; 16])), 3_i32);
    all.push(sample(kind::APPEND_DEAD_LETTERS, "", &target, version));
    let report = chronik_features::queues::states::QueueReport {
        topic: "jobs".to_owned(),
        partition: 1,
        waiting: Some(2),
        in_flight: 3,
        retried: 4,
        dead: 5,
        is_window_full: true,
        dead_letter_error: Some("no leader".to_owned()),
    };
    all.push(sample(kind::DESCRIBE_QUEUES, "", &"workers".to_owned(), version));
    all.push(sample(kind::QUEUES, "", &vec![report], version));

    all.extend(schema_samples(version));

    all.extend(mirror_samples(version));

    all.extend(tier::samples(version));

    all.extend(recovery_samples(version));
    all.extend(tables::samples(version));

    let cordoned = BrokerHeartbeat { cordoned: true, ..heartbeat() };
    let request = ForwardedRequest {
        timeout_ms: 1500,
        acls: None,
        request: Request::BrokerHeartbeat(cordoned),
    };
    all.push(sample(kind::FORWARD, "cordoned", &request, version));
    all.extend(role_samples(version));
    all.extend(console_session_samples(version));

    all.extend(tier::undo_samples(version));
    let request = Request::BrokerHeartbeat(BrokerHeartbeat { ignores_case: true, ..heartbeat() });
    let request = ForwardedRequest { timeout_ms: 1500, acls: None, request };
    all.push(sample(kind::FORWARD, "ignores case", &request, version));

    let slow = BrokerHeartbeat { sync_micros: Some(300_000), disk_slow: true, ..heartbeat() };
    let request = ForwardedRequest { request: Request::BrokerHeartbeat(slow), ..request };
    all.push(sample(kind::FORWARD, "slow disk", &request, version));
    all.extend(caller_samples(version));

    all.extend(incomplete_leader_samples(version));
    all.extend(jobs::samples(version));

    let topic_id = chronik_types::TopicId(chronik_types::Uuid([7; 16]));
    let abandoned = vec![chronik_types::TopicPartition { topic_id, partition: 3 }];
    all.push(sample(kind::ABANDONED_UPLOADS, "", &abandoned, version));
    all.push(sample(kind::ABANDONED_UPLOADS_NOTED, "", &(), version));

    let mut latency = samples::latency(&mut g());
    latency.disks.iter_mut().for_each(|disk| disk.needs_journal_volume = true);
    all.push(sample(kind::LATENCY, "saturated disk", &latency, version));
    latency.store_replication_nodes = vec![3];
    all.push(sample(kind::LATENCY, "store replication", &latency, version));

    if version >= 15 {
        let file = chronik_controller::FileSettings {
            min_isr: Some(1),
            offsets_replicas: 2,
            transaction_replicas: 3,
            transaction_min_isr: Some(4),
            share_replicas: 5,
            share_min_isr: Some(6),
        };
        let request = Request::BrokerHeartbeat(BrokerHeartbeat { file: Some(file), ..heartbeat() });
        let request = ForwardedRequest { timeout_ms: 1500, acls: None, request };
        all.push(sample(kind::FORWARD, "file settings", &request, version));

        let snapshot =
            chronik_controller::RegisterBroker { was_running: true, ..registration(BrokerId(3)) };
        let request = ForwardedRequest { request: Request::RegisterBroker(snapshot), ..request };
        all.push(sample(kind::FORWARD, "was running", &request, version));
        all.extend(loss_samples(version));
    }
    for n in 0..REQUESTS {
        let request = samples::request(n, &mut g());
        let name = variant(&request);
        let request = ForwardedRequest { timeout_ms: 1500, acls: Some(7), request };
        all.push(sample(kind::FORWARD, &name, &request, version));
        let response = samples::response(n, &mut g());
        assert_eq!(variant(&response), name);
        all.push(sample(kind::FORWARDED, &name, &completed(response), version));
    }
    for (name, outcome) in [
        ("error", completed(Response::UpdateFeatures(Err(g().error())))),
        ("Throttled", completed(throttled(Response::Bootstrap))),
        ("NotController", ForwardOutcome::NotController),
        ("Unknown", ForwardOutcome::Unknown),
        ("Unsupported", ForwardOutcome::Unsupported),
        ("RightsChanged", ForwardOutcome::RightsChanged),
    ] {
        all.push(sample(kind::FORWARDED, name, &outcome, version));
    }
    all
}

fn mirror_samples(version: u32) -> Vec<Sample> {
    use chronik_controller::{
        AlterMirror, CopiedQuota, CopiedTopic, Declaration, ExemptionMarks, MirrorChange,
        PartitionFact, PartitionReport,
    };
    use chronik_metadata::record::{FinalOffset, Halt, Mirror};
    use chronik_types::{LeaderEpoch, TopicId, TopicPartition, Uuid};
    let id = Uuid([7; 16]);
    let text = str::to_owned;
    let topic = CopiedTopic {
        name: text("t"),
        topic_id: TopicId(id),
        source_id: Uuid([8; 16]),
        partitions: 1,
        replication_factor: 2,
        leader_epoch: 3,
        configs: vec![(text("k"), text("v"))],
        time_ms: 4,
    };
    let tp = TopicPartition { topic_id: TopicId(id), partition: 1 };
    let reports = [
        PartitionFact::SourceEpoch(LeaderEpoch(3)),
        PartitionFact::CaughtUp(4),
        PartitionFact::Halted(Halt { kind: text("stale"), text: text("t") }),
        PartitionFact::Final(FinalOffset { offset: 5, aborted: 6, source_end: 7 }),
    ]
    .map(|fact| PartitionReport { tp, leader_epoch: LeaderEpoch(2), fact });
    let quota =
        CopiedQuota { entity: vec![(text("user"), None)], key: text("k"), value: Some(1.0) };
    let changes = [
        MirrorChange::Define(Box::new(Mirror { version: 1, ..Default::default() })),
        MirrorChange::Delete,
        MirrorChange::CopyTopics(vec![topic]),
        MirrorChange::DeleteTopics(vec![tp.topic_id]),
        MirrorChange::CopyAcls(Vec::new()),
        MirrorChange::CopyQuotas(vec![quota]),
        MirrorChange::Report(reports.into()),
        MirrorChange::Stop { topics: vec![tp.topic_id], is_failover: true },
        MirrorChange::Settle { topics: vec![(tp.topic_id, 1)], shards: vec![(2, LeaderEpoch(3))] },
    ];
    let moves = [
        MirrorChange::Declare(Declaration {
            principals: vec![text("User:a")],
            groups: vec![text("g")],
            has_moved: true,
        }),
        MirrorChange::Exempt(ExemptionMarks {
            acls: Vec::new(),
            members: Vec::new(),
            is_last: true,
        }),
    ];
    let requests = changes.into_iter().chain(moves).map(|change| {
        let name = format!("AlterMirror {}", variant(&change));
        let request = Request::AlterMirror(AlterMirror { name: text("m"), id, change });
        sample(
            kind::FORWARD,
            &name,
            &ForwardedRequest { timeout_ms: 1500, acls: None, request },
            version,
        )
    });
    let response = completed(Response::AlterMirror(Ok(Vec::new())));
    requests.chain([sample(kind::FORWARDED, "AlterMirror", &response, version)]).collect()
}

fn recovery_samples(version: u32) -> [Sample; 15] {
    use chronik_controller::unclean_recovery::LogExtent;
    use chronik_controller::{AlterPartition, BestReplica, ElectLeaders, ElectionType};
    use chronik_types::{LeaderEpoch, TopicId, TopicPartition, Uuid};

    use crate::request::client_relay::ClientRequest;
    use chronik_core::controller::unclean_recovery::logs::LogExtents;
    use chronik_core::node::outdated_image::NewerImage;
    let tp = TopicPartition { topic_id: TopicId(Uuid([7; 16])), partition: 1 };
    let leader_epoch = LeaderEpoch(2);
    let broker_id = BrokerId(3);
    let broker_epoch = BrokerEpoch(4);
    let log = LogExtent {
        start: Offset(5),
        end: Offset(6),
        last_epoch: LeaderEpoch(7),
        epoch_starts: vec![(LeaderEpoch(7), Offset(1))],
        high_watermark: Offset::ZERO,
    };
    let extents = LogExtents { broker_epoch, logs: vec![Some(log), None, Some(LogExtent::EMPTY)] };
    let best = vec![BestReplica { tp, leader_epoch, broker_id, broker_epoch, is_complete: true }];
    let election = ElectLeaders { election: ElectionType::Unclean, partitions: None, best };
    let stalled = BrokerHeartbeat { disk_stalled: true, disk_was_stalled: true, ..heartbeat() };
    let crashed = BrokerHeartbeat { has_crashed: true, ..heartbeat() };
    let alone = AlterPartition {
        broker_id,
        broker_epoch,
        partitions: vec![],
        unconnected: vec![BrokerId(9)],
    };
    let forward = |name, request| {
        let request = ForwardedRequest { timeout_ms: 1500, acls: None, request };
        sample(kind::FORWARD, name, &request, version)
    };
    let text = str::to_owned;
    let client = ClientRequest {
        listener: text("l"),
        address: text("a"),
        user: Some(text("u")),
        groups: Vec::new(),
    };
    let detour = detour::Detour { to: broker_id, kind: 1, head: vec![2], timeout_ms: 4 };
    let newer = NewerImage { end: Offset(8), serves_clients: true };
    let offline = chronik_controller::AlterOfflineReplicas {
        broker_id,
        broker_epoch,
        replicas: vec![(tp, true), (tp, false)],
    };
    let cached = chronik_controller::RegisterBroker {
        cached_topics: vec![tp.topic_id],
        ..registration(broker_id)
    };
    [
        forward("AlterOfflineReplicas", Request::AlterOfflineReplicas(offline)),
        sample(
            kind::FORWARDED,
            "AlterOfflineReplicas",
            &completed(Response::AlterOfflineReplicas(Ok(()))),
            version,
        ),
        forward("RegisterBroker with cached topics", Request::RegisterBroker(cached)),
        forward("ElectLeaders with best replicas", Request::ElectLeaders(election)),
        forward("BrokerHeartbeat with a stalled disk", Request::BrokerHeartbeat(stalled)),
        forward("BrokerHeartbeat after a crash", Request::BrokerHeartbeat(crashed)),
        forward("AlterPartition with unconnected brokers", Request::AlterPartition(alone)),
        sample(kind::DESCRIBE_LOG_EXTENTS, "", &vec![(tp, leader_epoch)], version),
        sample(kind::LOG_EXTENTS, "", &Ok::<_, ErrorCode>(extents), version),
        match version {
            ..15 => sample(kind::DESCRIBE_FENCING, "", &(), version),
            _ => sample(kind::DESCRIBE_FENCING, "with epochs", &vec![(tp, leader_epoch)], version),
        },
        sample(kind::FENCING, "", &Some(newer), version),
        sample(kind::CLIENT_REQUEST, "", &client, version),
        sample(kind::CLIENT_RESPONSE, "", &(), version),
        sample(kind::DETOUR, "", &detour, version),
        sample(kind::DETOUR_FAILED, "", &text("reason"), version),
    ]
}

#[test]
fn every_message_matches_the_golden_file_of_each_version() {
    for version in ALL_VERSIONS {
        // Several seeds, so that each flag is set in one of them.
        for seed in [1, 1 << 20, 1 << 40, 1 << 50] {
            for Sample { name, message, .. } in all(|| Samples::full(seed), version) {
                let file = format!("messages/control-{version}");
                chronik_golden::check(&file, &format!("{name} {seed:x}"), &message.head);
            }
        }
    }
}

#[test]
fn every_kind_has_a_sample() {
    let samples = all(|| Samples::new(1), VERSIONS.max);
    let names: BTreeSet<_> = samples.iter().map(|sample| &sample.name).collect();
    assert_eq!(names.len(), samples.len());
    // These have no content, or their own protobuf messages.
    let others = [
        kind::UNSUPPORTED,
        kind::RELAY,
        kind::RELAYED,
        kind::DESCRIBE_HEALTH,
        kind::HEALTH,
        kind::DESCRIBE_MIRROR,
        kind::MIRROR,
    ];
    for (name, kind) in kind::ALL.iter().filter(|(_, kind)| !others.contains(kind)) {
        assert!(samples.iter().any(|sample| sample.message.kind == *kind), "{name}");
    }
}

/// The heartbeat of a later version, as prost derives it.
#[derive(Clone, PartialEq, prost::Message)]
struct LaterHeartbeat {
    #[prost(sint32, tag = "1")]
    broker_id: i32,
    #[prost(sint64, tag = "2")]
    broker_epoch: i64,
    #[prost(bool, tag = "3")]
    is_caught_up: bool,
    #[prost(string, tag = "15")]
    later: String,
}

#[derive(Clone, PartialEq, prost::Message)]
struct LaterHead {
    #[prost(message, required, tag = "1")]
    content: LaterHeartbeat,
}

fn registration(broker_id: BrokerId) -> chronik_controller::RegisterBroker {
    chronik_controller::RegisterBroker {
        broker_id,
        cluster_id: "c".to_owned(),
        incarnation: chronik_types::Uuid([8; 16]),
        listeners: vec![],
        internal: None,
        rack: None,
        directories: vec![],
        features: vec![],
        earlier_incarnations: vec![],
        storage: chronik_metadata::StorageHealth::Intact,
        clean_shutdown: false,
        cached_topics: vec![],
        was_running: false,
    }
}

fn heartbeat() -> BrokerHeartbeat {
    BrokerHeartbeat::new(BrokerId(-3), BrokerEpoch(300))
}

#[test]
fn a_later_field_is_invisible_until_it_is_set_and_then_only_a_response_decodes() {
    let later = |text: &str| {
        let later = text.to_owned();
        let content =
            LaterHeartbeat { broker_id: -3, broker_epoch: 300, is_caught_up: true, later };
        Message::new(kind::FORWARD, LaterHead { content }.encode_to_vec())
    };
    assert_eq!(later(""), encode(kind::FORWARD, &heartbeat(), VERSIONS.max));
    assert!(decode_request::<BrokerHeartbeat>(kind::FORWARD, &later("")).is_ok());
    let set = later(&"x".repeat(200));
    assert!(decode_request::<BrokerHeartbeat>(kind::FORWARD, &set).is_err());
    let response: BrokerHeartbeat = decode_response(kind::FORWARD, &set).unwrap();
    assert_eq!(format!("{response:?}"), format!("{:?}", heartbeat()));
}

#[test]
fn a_request_with_an_unknown_variant_or_a_further_field_does_not_decode() {
    let request = Request::BrokerHeartbeat(heartbeat());
    let decodes_after = |change: fn(&mut Vec<u8>)| {
        let valid = encode(kind::FORWARD, &request, VERSIONS.max);
        let mut head = valid.head.to_vec();
        change(&mut head);
        decode_request::<Request>(kind::FORWARD, &Message { head: head.into(), ..valid }).is_ok()
    };
    // The key and length of the content, then the key of the variant.
    assert!(decodes_after(|head| assert_eq!(head[2], 8 << 3 | 2)));
    assert!(!decodes_after(|head| {
        head.splice(1..3, [head[1] + 1, 0xFA, 0x01]);
    }));
    assert!(!decodes_after(|head| head.extend([2 << 3, 1])));
}

#[test]
fn throttled_responses_are_not_nested() {
    for version in ALL_VERSIONS {
        let nested = completed(throttled(throttled(Response::Bootstrap)));
        let message = encode(kind::FORWARDED, &nested, version);
        assert_eq!(decode_response::<ForwardOutcome>(kind::FORWARDED, &message), Err(DecodeError));
    }
}

#[test]
fn an_error_code_of_a_later_version_is_still_an_error() {
    let decode = |code: i16| {
        let message = encode(kind::APPENDED, &Err::<(), _>(code), VERSIONS.max);
        decode_response::<Result<(), ErrorCode>>(kind::APPENDED, &message)
    };
    assert_eq!(decode(30_000), Ok(Err(ErrorCode::UnknownServerError)));
    assert_eq!(decode(0), Err(DecodeError));
}

proptest::proptest! {
    #[test]
    fn messages_decode_as_they_were_encoded(seed: u64, version in ALL_VERSIONS) {
        for Sample { name, message, content, decode } in all(|| Samples::new(seed), version) {
            assert_eq!(decode(&message), Ok(content), "{name}");
        }
    }

    #[test]
    fn changed_bytes_cause_no_panic(
        seed: u64,
        version in ALL_VERSIONS,
        at: usize,
        with in proptest::collection::vec(proptest::prelude::any::<u8>(), 1..20),
    ) {
        for Sample { message, decode, .. } in all(|| Samples::new(seed), version) {
            let mut head = message.head.to_vec();
            let at = at % head.len().max(1);
            head.splice(at..head.len().min(at + with.len()), with.iter().copied());
            let _ = decode(&Message { head: head.into(), ..message });
        }
    }

    #[test]
    fn a_request_that_is_cut_short_does_not_decode(seed: u64, version in ALL_VERSIONS, at: usize) {
        for Sample { name, message, decode, .. } in all(|| Samples::new(seed), version) {
            if message.kind == kind::FORWARD {
                let head = message.head.slice(..at % message.head.len());
                assert!(decode(&Message { head, ..message }).is_err(), "{name}");
            }
        }
    }
}

fn role_samples(version: u32) -> Vec<Sample> {
    use chronik_controller::{AlterMirror, AlterRole, MirrorChange, RoleAction};
    use chronik_security::acl::RoleEntry;

    use crate::request::client_relay::ClientRequest;

    let forward = |name: &str, request: Request| {
        let request = ForwardedRequest { timeout_ms: 1500, acls: None, request };
        sample(kind::FORWARD, name, &request, version)
    };
    let changes = [RoleAction::Create, RoleAction::Update, RoleAction::Delete].map(|action| {
        let add = vec!["Group:a".to_owned()];
        let remove = vec!["User:b".to_owned()];
        let request = AlterRole { name: "r".to_owned(), action, add, remove };
        forward(&format!("AlterRole {action:?}"), Request::AlterRole(request))
    });

    let member = RoleEntry { role: "r".into(), member: Some("Group:a".into()) };
    let role = RoleEntry { role: "s".into(), member: None };
    let change = MirrorChange::CopyRoles(vec![(member, true), (role, false)]);
    let copy = AlterMirror { name: "m".to_owned(), id: chronik_types::Uuid([7; 16]), change };
    let client = ClientRequest {
        listener: "l".to_owned(),
        address: "a".to_owned(),
        user: Some("u".to_owned()),
        groups: vec!["g".to_owned()],
    };
    let others = [
        sample(kind::FORWARDED, "AlterRole", &completed(Response::AlterRole(Ok(()))), version),
        forward("AlterMirror CopyRoles", Request::AlterMirror(copy)),
        sample(kind::CLIENT_REQUEST, "with groups", &client, version),
    ];
    changes.into_iter().chain(others).collect()
}

fn incomplete_leader_samples(version: u32) -> [Sample; 3] {
    use chronik_controller::unclean_recovery::LogExtent;
    use chronik_core::controller::unclean_recovery::logs::LogExtents;
    use chronik_types::{LeaderEpoch, TopicId, TopicPartition, Uuid};

    let request = Request::ReportIncompleteLeader(chronik_controller::ReportIncompleteLeader {
        broker_id: BrokerId(1),
        broker_epoch: BrokerEpoch(300),
        tp: TopicPartition { topic_id: TopicId(Uuid([7; 16])), partition: 3 },
        leader_epoch: LeaderEpoch(4),
    });
    let request = ForwardedRequest { timeout_ms: 1500, acls: None, request };
    let response = completed(Response::ReportIncompleteLeader(Ok(())));
    let log = LogExtent { high_watermark: Offset(5), ..LogExtent::EMPTY };
    let extents = LogExtents { broker_epoch: BrokerEpoch(300), logs: vec![Some(log)] };
    [
        sample(kind::LOG_EXTENTS, "high watermark", &Ok::<_, ErrorCode>(extents), version),
        sample(kind::FORWARD, "ReportIncompleteLeader", &request, version),
        sample(kind::FORWARDED, "ReportIncompleteLeader", &response, version),
    ]
}

fn loss_samples(version: u32) -> [Sample; 3] {
    use chronik_controller::{
        AlterTier, ElectLeaders, ElectionType, PointerChange, PointerUpdate, TierChange,
    };
    use chronik_types::{LeaderEpoch, TopicId, TopicPartition, Uuid};

    let forward = |name: &str, request| {
        let request = ForwardedRequest { timeout_ms: 1500, acls: None, request };
        sample(kind::FORWARD, name, &request, version)
    };
    let elect = |election| {
        Request::ElectLeaders(ElectLeaders { election, partitions: None, best: Vec::new() })
    };
    let gap = PointerUpdate {
        tp: TopicPartition { topic_id: TopicId(Uuid([7; 16])), partition: 3 },
        leader_epoch: LeaderEpoch(4),
        change: PointerChange::Gap(Offset(5)),
    };
    let change = TierChange::Pointers(vec![gap]);
    let gap = AlterTier { broker_id: BrokerId(1), broker_epoch: BrokerEpoch(300), change };
    [
        forward("ElectLeaders Recovery", elect(ElectionType::Recovery)),
        forward("ElectLeaders AcceptLoss", elect(ElectionType::AcceptLoss)),
        forward("AlterTier Gap", Request::AlterTier(gap)),
    ]
}

fn caller_samples(version: u32) -> [Sample; 4] {
    let caller = crate::request::callers::RemoteCaller {
        listener: "l".to_owned(),
        address: "a".to_owned(),
        user: Some("u".to_owned()),
        groups: vec!["g".to_owned()],
        scram_mechanism: Some(2),
        expiry_ms: Some(3),
    };
    [
        sample(kind::OPEN_CALLER, "", &caller, version),
        sample(kind::CALLER_OPENED, "", &Some("reason".to_owned()), version),
        sample(kind::CALLER_BYTES, "", &(), version),
        sample(kind::OPEN_PROXY_CALLER, "", &caller, version),
    ]
}

fn console_session_samples(version: u32) -> [Sample; 3] {
    use chronik_controller::{AlterConsoleSession, SessionVersion};
    use chronik_metadata::record::ConsoleSession;

    let forward = |name: &str, change: AlterConsoleSession| {
        let request = Request::AlterConsoleSession(change);
        let request = ForwardedRequest { timeout_ms: 1500, acls: None, request };
        sample(kind::FORWARD, name, &request, version)
    };
    let session = ConsoleSession { id: "a".to_owned(), ..Default::default() };
    let response = completed(Response::AlterConsoleSession(Ok(())));
    [
        forward(
            "AlterConsoleSession Put",
            AlterConsoleSession::Put(SessionVersion { session, now_ms: 1 }),
        ),
        forward("AlterConsoleSession Remove", AlterConsoleSession::Remove("a".to_owned())),
        sample(kind::FORWARDED, "AlterConsoleSession", &response, version),
    ]
}
