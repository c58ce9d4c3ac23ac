//! Random contents of every control message.
//!
//! **Invariant:** the values of a seed never change, because the golden files contain them.

use chronik_controller::*;
use chronik_coordinator::share_state as share;
use chronik_coordinator_runtime::transaction::messages::{
    AddPartitions, AddedPartitions, TransactionMarker, WriteMarkers,
};
use chronik_metadata::{
    BrokerList, FeatureRange, InternalEndpoint, Listener, ProducerIdBlock, StorageHealth,
};
use chronik_monitoring::lag::unread::{ReadPosition, Unread};
use chronik_security::acl::{
    Acl, AclFilter, Operation, PatternFilter, PatternType, Permission, ResourceType,
};
use chronik_security::sasl::ScramCredential;
use chronik_types::{
    BrokerEpoch, BrokerId, DirectoryId, ErrorCode, LeaderEpoch, Offset, ProducerId, TopicId,
    TransactionProtocol, Uuid,
};

use crate::{
    ApiLatency, ClientName, ClientReport, DiskTimes, Latency, SlowRequest, TrafficReport, Usage,
};

/// Random values from a seed.
pub(super) struct Samples {
    state: u64,
    /// Whether every list has an element and every option a value.
    is_full: bool,
}

impl Samples {
    pub(super) fn new(seed: u64) -> Self {
        Self { state: seed | 1, is_full: false }
    }

    pub(super) fn full(seed: u64) -> Self {
        Self { is_full: true, ..Self::new(seed) }
    }

    fn next(&mut self) -> u64 {
        self.state = self.state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(99);
        self.state >> 20
    }

    fn flag(&mut self) -> bool {
        self.next() % 2 == 1
    }

    fn int(&mut self) -> i32 {
        self.next() as i32 - 5
    }

    fn small(&mut self) -> i16 {
        self.int() as i16
    }

    fn text(&mut self) -> String {
        format!("t{}", self.next() % 100)
    }

    fn uuid(&mut self) -> Uuid {
        let n = self.next() as u8;
        Uuid([n; 16])
    }

    fn maybe<T>(&mut self, of: impl FnOnce(&mut Self) -> T) -> Option<T> {
        (self.is_full || self.flag()).then(|| of(self))
    }

    fn list<T>(&mut self, mut of: impl FnMut(&mut Self) -> T) -> Vec<T> {
        let len = if self.is_full { 1 } else { self.next() % 4 };
        (0..len).map(|_| of(self)).collect()
    }

    fn broker(&mut self) -> BrokerId {
        BrokerId(self.int())
    }

    fn epoch(&mut self) -> BrokerEpoch {
        BrokerEpoch(self.int().into())
    }

    pub(super) fn error(&mut self) -> ApiError {
        let message = self.maybe(Self::text);
        ApiError { code: ErrorCode::InvalidRequest, message }
    }

    fn result<T>(&mut self, of: impl FnOnce(&mut Self) -> T) -> Result<T, ApiError> {
        if self.is_full || self.flag() { Ok(of(self)) } else { Err(self.error()) }
    }

    fn bytes(&mut self) -> Vec<u8> {
        self.list(|g| g.next() as u8)
    }

    fn scram(&mut self) -> ScramChange {
        ScramChange {
            user: self.text(),
            mechanism: self.int() as i8,
            credential: self.maybe(|g| ScramCredential {
                salt: g.bytes(),
                iterations: g.int(),
                stored_key: g.bytes(),
                server_key: g.bytes(),
            }),
        }
    }

    fn client(&mut self) -> MutatingClient {
        let client_id = self.maybe(|g| g.text().into());
        MutatingClient { user: self.text().into(), client_id, strict: self.flag() }
    }

    fn acl(&mut self) -> Acl {
        Acl {
            resource_type: ResourceType::Topic,
            pattern_type: if self.flag() { PatternType::Literal } else { PatternType::Prefixed },
            resource: self.text().into(),
            principal: self.text().into(),
            host: self.text().into(),
            operation: Operation::Read,
            permission: if self.flag() { Permission::Allow } else { Permission::Deny },
        }
    }

    fn acl_filter(&mut self) -> AclFilter {
        AclFilter {
            pattern: match self.next() % 3 {
                0 => PatternFilter::Match,
                1 => PatternFilter::Any,
                _ => PatternFilter::Exact(PatternType::Prefixed),
            },
            resource_type: self.maybe(|_| ResourceType::Group),
            host: self.maybe(Self::text),
            permission: self.maybe(|_| Permission::Deny),
            resource: self.maybe(Self::text),
            principal: self.maybe(Self::text),
            operation: self.maybe(|_| Operation::Write),
        }
    }

    fn resource(&mut self) -> ResourceName {
        ResourceName { resource_type: self.int() as i8, name: self.text() }
    }

    fn real(&mut self) -> f64 {
        f64::from(self.small()) / 4.0
    }

    fn protocol(&mut self) -> TransactionProtocol {
        if self.flag() { TransactionProtocol::V1 } else { TransactionProtocol::V2 }
    }

    pub(super) fn outcomes(&mut self) -> Vec<Result<(), ErrorCode>> {
        [vec![Ok(())], self.list(|_| Err(ErrorCode::NotLeaderOrFollower))].concat()
    }
}

pub(super) fn request(kind: usize, g: &mut Samples) -> Request {
    match kind {
        0 => Request::Bootstrap(Bootstrap {
            cluster_id: g.uuid(),
            features: g.list(|g| (g.text(), g.small())),
            users: g.list(Samples::scram),
            unknown_user_key: g.bytes(),
        }),
        1 => Request::CreateTopics(CreateTopics {
            topics: g.list(|g| CreatableTopic {
                name: g.text(),
                topic_id: TopicId(g.uuid()),
                num_partitions: g.int(),
                replication_factor: g.small(),
                assignments: g.list(|g| ReplicaAssignment {
                    partition: g.int(),
                    brokers: g.list(Samples::broker),
                }),
                configs: g.list(|g| (g.text(), g.maybe(Samples::text))),
            }),
            validate_only: g.flag(),
            client: g.maybe(Samples::client),
        }),
        2 => Request::CreatePartitions(CreatePartitions {
            topics: g.list(|g| CreatePartitionsTopic {
                name: g.text(),
                count: g.int(),
                assignments: g.maybe(|g| g.list(|g| g.list(Samples::broker))),
            }),
            validate_only: g.flag(),
            client: g.maybe(Samples::client),
        }),
        3 => Request::DeleteTopics(DeleteTopics {
            topics: g.list(|g| TopicReference {
                name: g.maybe(Samples::text),
                topic_id: TopicId(g.uuid()),
            }),
            client: g.maybe(Samples::client),
            safeguards: Vec::new(),
        }),
        4 => Request::AlterConfigs(AlterConfigs {
            resources: g.list(|g| (g.resource(), g.list(|g| (g.text(), g.maybe(Samples::text))))),
            validate_only: g.flag(),
        }),
        5 => Request::IncrementalAlterConfigs(IncrementalAlterConfigs {
            resources: g.list(|g| {
                let changes = g.list(|g| ConfigChange {
                    name: g.text(),
                    operation: g.int() as i8,
                    value: g.maybe(Samples::text),
                });
                (g.resource(), changes)
            }),
            validate_only: g.flag(),
        }),
        6 => Request::RegisterBroker(RegisterBroker {
            broker_id: g.broker(),
            cluster_id: g.text(),
            incarnation: g.uuid(),
            listeners: g.list(|g| Listener {
                name: g.text(),
                host: g.text(),
                port: g.int() as u16,
                security_protocol: g.small(),
            }),
            internal: g.maybe(|g| InternalEndpoint { host: g.text(), port: g.int() as u16 }),
            rack: g.maybe(Samples::text),
            directories: g.list(|g| DirectoryId(g.uuid())),
            features: g.list(|g| FeatureRange { name: g.text(), min: g.small(), max: g.small() }),
            earlier_incarnations: g.list(Samples::uuid),
            storage: if g.flag() { StorageHealth::Intact } else { StorageHealth::Lossy },
            clean_shutdown: g.flag(),
            cached_topics: Vec::new(),
            was_running: false,
        }),
        7 => Request::BrokerHeartbeat(BrokerHeartbeat {
            broker_id: g.broker(),
            broker_epoch: g.epoch(),
            is_caught_up: g.flag(),
            wants_fence: g.flag(),
            wants_shutdown: g.flag(),
            disk_full: false,
            disk_stalled: false,
            disk_was_stalled: false,
            has_crashed: false,
            cordoned: false,
            ignores_case: false,
            file: None,
            sync_micros: None,
            disk_slow: false,
        }),
        8 => Request::UnregisterBroker(g.broker()),
        9 => Request::AllocateProducerIds(AllocateProducerIds {
            broker_id: g.broker(),
            broker_epoch: g.epoch(),
        }),
        10 => Request::AlterPartition(AlterPartition {
            unconnected: Vec::new(),
            broker_id: g.broker(),
            broker_epoch: g.epoch(),
            partitions: g.list(|g| AlterPartitionData {
                topic_id: TopicId(g.uuid()),
                partition: g.int(),
                leader_epoch: LeaderEpoch(g.int()),
                partition_epoch: g.int(),
                new_isr: g.list(|g| (g.broker(), g.epoch())),
                recovering: g.flag(),
            }),
        }),
        11 => Request::ElectLeaders(ElectLeaders {
            election: if g.flag() { ElectionType::Unclean } else { ElectionType::Preferred },
            partitions: g.maybe(|g| g.list(|g| (g.text(), g.list(Samples::int)))),
            best: Vec::new(),
        }),
        12 => Request::AlterPartitionReassignments(AlterPartitionReassignments {
            partitions: g.list(|g| ReassignPartition {
                topic: g.text(),
                partition: g.int(),
                replicas: g.maybe(|g| g.list(Samples::broker)),
            }),
            allow_replication_factor_change: g.flag(),
        }),
        13 => Request::AlterScramCredentials(AlterScramCredentials {
            changes: g.list(Samples::scram),
            unknown_user_key: g.bytes(),
        }),
        14 => Request::CreateAcls(CreateAcls { acls: g.list(Samples::acl) }),
        15 => Request::DeleteAcls(DeleteAcls { filters: g.list(Samples::acl_filter) }),
        16 => Request::AlterClientQuotas(AlterClientQuotas {
            entities: g.list(|g| QuotaChanges {
                entity: g.list(|g| (g.text(), g.maybe(Samples::text))),
                quotas: g.list(|g| (g.text(), g.maybe(|g| f64::from(g.int())))),
            }),
            validate_only: g.flag(),
        }),
        _ => Request::UpdateFeatures(UpdateFeatures {
            updates: g.list(|g| FeatureUpdate {
                name: g.text(),
                level: g.small(),
                upgrade_type: g.int() as i8,
            }),
            validate_only: g.flag(),
        }),
    }
}

pub(super) fn response(kind: usize, g: &mut Samples) -> Response {
    match kind {
        0 => Response::Bootstrap,
        1 => Response::CreateTopics(g.result(|g| {
            g.list(|g| CreateTopicResult { name: g.text(), result: g.result(created) })
        })),
        2 => Response::CreatePartitions(g.list(|g| (g.text(), g.result(|_| ())))),
        3 => Response::DeleteTopics(g.result(|g| {
            g.list(|g| DeleteTopicResult {
                name: g.maybe(Samples::text),
                topic_id: TopicId(g.uuid()),
                result: g.result(|_| ()),
            })
        })),
        4 => Response::AlterConfigs(config_results(g)),
        5 => Response::IncrementalAlterConfigs(config_results(g)),
        6 => Response::RegisterBroker(g.result(Samples::epoch)),
        7 => Response::BrokerHeartbeat(g.result(|g| BrokerHeartbeatReply {
            is_caught_up: g.flag(),
            is_fenced: g.flag(),
            should_shut_down: g.flag(),
        })),
        8 => Response::UnregisterBroker(g.result(|_| ())),
        9 => Response::AllocateProducerIds(
            g.result(|g| ProducerIdBlock { first: ProducerId(g.int().into()), len: g.int() }),
        ),
        10 => Response::AlterPartition(g.result(|g| {
            g.list(|g| AlterPartitionResult {
                topic_id: TopicId(g.uuid()),
                partition: g.int(),
                result: g.result(|g| PartitionState {
                    leader: g.broker(),
                    leader_epoch: LeaderEpoch(g.int()),
                    isr: g.list(Samples::broker).into_iter().collect::<BrokerList>(),
                    recovering: g.flag(),
                    partition_epoch: g.int(),
                }),
            })
        })),
        11 => Response::ElectLeaders(g.list(|g| ElectLeaderResult {
            topic: g.text(),
            partition: g.int(),
            result: g.result(|_| ()),
        })),
        12 => Response::AlterPartitionReassignments(g.list(|g| ReassignResult {
            topic: g.text(),
            partition: g.int(),
            result: g.result(|_| ()),
        })),
        13 => Response::AlterScramCredentials(g.list(|g| (g.text(), g.result(|_| ())))),
        14 => Response::CreateAcls(g.list(|g| g.result(|_| ()))),
        15 => Response::DeleteAcls(g.list(|g| g.list(Samples::acl))),
        16 => Response::AlterClientQuotas(g.list(|g| g.result(|_| ()))),
        _ => Response::UpdateFeatures(g.result(|_| ())),
    }
}

fn created(g: &mut Samples) -> CreatedTopic {
    let (topic_id, num_partitions) = (TopicId(g.uuid()), g.int());
    let replication_factor = g.small();
    let configs = g.list(|g| EffectiveConfig {
        name: "retention.ms".into(),
        value: g.maybe(Samples::text).map(Into::into),
        source: g.int() as i8,
        is_sensitive: g.flag(),
    });
    CreatedTopic { topic_id, num_partitions, replication_factor, configs: configs.into() }
}

fn config_results(g: &mut Samples) -> Vec<AlterConfigsResult> {
    g.list(|g| AlterConfigsResult { resource: g.resource(), result: g.result(|_| ()) })
}

pub(super) fn add_partitions(g: &mut Samples) -> AddPartitions {
    AddPartitions {
        transactional_id: g.text(),
        producer_id: ProducerId(g.int().into()),
        producer_epoch: g.small(),
        protocol: g.protocol(),
        partitions: g.list(|g| (TopicId(g.uuid()), g.int())),
    }
}

pub(super) fn added_partitions(g: &mut Samples) -> Result<AddedPartitions, ErrorCode> {
    Ok(AddedPartitions { coordinator_epoch: g.int(), results: g.outcomes() })
}

pub(super) fn write_markers(g: &mut Samples) -> WriteMarkers {
    let markers = g.list(|g| TransactionMarker {
        topic_id: TopicId(g.uuid()),
        partition: g.int(),
        leader_epoch: LeaderEpoch(g.int()),
        producer_id: ProducerId(g.int().into()),
        producer_epoch: g.small(),
        is_commit: g.flag(),
        protocol: g.protocol(),
        coordinator_epoch: g.int(),
        prepare_offset: g.maybe(|g| Offset(g.int().into())),
    });
    WriteMarkers { markers, timeout_ms: g.next() }
}

fn state_epoch(g: &mut Samples) -> share::StateEpoch {
    share::StateEpoch { group_epoch: g.int(), created: chronik_types::Timestamp(g.int().into()) }
}

fn state_change(g: &mut Samples) -> share::StateChange {
    use share::StoredDelivery::{Acknowledged, Archived, Archiving, Available};
    let ranges = [Available, Archiving, Acknowledged, Archived].map(|state| share::StoredRange {
        first: Offset(g.int().into()),
        last: Offset(g.int().into()),
        state,
        delivery_count: g.small(),
        delay_end: None,
    });
    share::StateChange { start: g.maybe(|g| Offset(g.int().into())), ranges: ranges.into() }
}

pub(super) fn state_requests(g: &mut Samples) -> Vec<share::StateRequest> {
    let leader_epoch = LeaderEpoch(g.int());
    let epoch_starts = g.list(|g| (LeaderEpoch(g.int()), Offset(g.int().into())));
    let (expected, start) = (g.maybe(state_epoch), g.maybe(|_| Offset::ZERO));
    let new = g.maybe(|g| share::InitialState { group_epoch: g.int(), start });
    let operations = [
        share::Operation::Open(share::Open { leader_epoch, epoch_starts }),
        share::Operation::Write(share::Write {
            leader_epoch,
            epoch: state_epoch(g),
            change: state_change(g),
        }),
        share::Operation::Describe,
        share::Operation::Replace(share::Replace {
            coordinator_epoch: leader_epoch,
            expected,
            new,
        }),
    ];
    let tp = chronik_types::TopicPartition { topic_id: TopicId(g.uuid()), partition: g.int() };
    let key = share::SharePartitionKey { group: g.text().into(), tp };
    operations.map(|operation| share::StateRequest { key: key.clone(), operation }).into()
}

pub(super) fn state_outcomes(g: &mut Samples) -> Vec<Result<share::Outcome, ErrorCode>> {
    let (epoch, share::StateChange { start, ranges }) = (state_epoch(g), state_change(g));
    let summary = g.maybe(|g| share::StateSummary {
        epoch,
        leader_epoch: LeaderEpoch(g.int()),
        start,
        completed: g.int().into(),
    });
    vec![
        Ok(share::Outcome::Done),
        Ok(share::Outcome::Opened(share::StoredState { epoch, start, ranges })),
        Ok(share::Outcome::Described(summary)),
        Err(ErrorCode::FencedStateEpoch),
    ]
}

pub(super) fn latency(g: &mut Samples) -> Latency {
    let phases = |g: &mut Samples| g.list(|g| (g.text(), g.real()));
    Latency {
        apis: g.list(|g| ApiLatency { api: g.text(), requests: g.next(), phases: phases(g) }),
        slowest: g.list(|g| SlowRequest {
            node: g.int(),
            time: g.int().into(),
            api: g.text(),
            client_id: g.maybe(Samples::text),
            topic: g.maybe(Samples::text),
            phases: phases(g),
        }),
        disks: g.list(|g| DiskTimes {
            node: g.int(),
            sync_ms: g.maybe(Samples::real),
            sync_p99_ms: g.maybe(Samples::real),
            write_p99_ms: g.maybe(Samples::real),
            needs_journal_volume: false,
        }),
        store_replication_nodes: Vec::new(),
    }
}

pub(super) fn read_positions(g: &mut Samples) -> Vec<ReadPosition> {
    g.list(|g| ReadPosition {
        topic_id: TopicId(g.uuid()),
        partition: g.int(),
        offset: Offset(g.int().into()),
        needs_time: g.flag(),
    })
}

pub(super) fn unread(g: &mut Samples) -> Vec<Option<Unread>> {
    g.list(|g| {
        g.maybe(|g| Unread {
            end: Offset(g.int().into()),
            time_ms: g.maybe(|g| g.int().into()),
            has_no_records: g.flag(),
            start: Offset::ZERO,
        })
    })
}

pub(super) fn clients(g: &mut Samples) -> Vec<ClientReport> {
    g.list(|g| ClientReport {
        node: g.int(),
        name: g.maybe(|g| ClientName {
            principal: g.text(),
            client_id: g.text(),
            host: g.text(),
            software: g.maybe(Samples::text),
        }),
        connections: g.next(),
        seconds: g.real(),
        usage: Usage {
            requests: g.next(),
            received_bytes: g.next(),
            sent_bytes: g.next(),
            segment_bytes: g.next(),
            errors: g.next(),
            throttled_ms: g.next(),
            late_fetches: g.next(),
            pause_ms: g.real(),
            response_ms: g.real(),
        },
    })
}

pub(super) fn traffic(g: &mut Samples) -> TrafficReport {
    TrafficReport {
        node: g.int(),
        seconds: g.real(),
        produced_bytes: g.next(),
        fetched_bytes: g.next(),
        produce_micros: g.list(|g| (g.next(), g.next())),
    }
}
