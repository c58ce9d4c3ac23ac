//! Request handlers: one file per request, with its types and its handler.
//!
//! A handler validates the request against the speculative image and adds the resulting records to the
//! [`MetadataUpdate`]. Each item of a request (a topic, a partition, a resource) succeeds or fails as a
//! whole.

pub(crate) mod allocate_producer_ids;
mod alter_client_quotas;
mod alter_configs;
mod alter_console_session;
pub(crate) mod alter_mirror;
mod alter_offline_replicas;
pub(crate) mod alter_partition;
mod alter_partition_reassignments;
mod alter_role;
pub(crate) mod alter_scram_credentials;
pub(crate) mod alter_table;
pub(crate) mod alter_tier;
mod bootstrap;
mod broker_heartbeat;
mod change_acls;
mod create_partitions;
mod create_topics;
mod delete_topics;
mod elect_leaders;
mod register_broker;
mod report_incomplete_leader;
mod transfer_leadership;
mod unregister_broker;
mod update_features;

pub use allocate_producer_ids::{AllocateProducerIds, unassigned_producer_ids};
pub use alter_client_quotas::{AlterClientQuotas, QuotaChanges};
pub(crate) use alter_configs::record as config_record;
pub use alter_configs::{
    AlterConfigs, AlterConfigsResult, ConfigChange, IncrementalAlterConfigs, ResourceName,
};
pub use alter_console_session::{AlterConsoleSession, SessionVersion};
pub use alter_mirror::{
    AlterMirror, CopiedQuota, CopiedTopic, Declaration, ExemptionMarks, LEADER_EPOCH_STEP,
    MirrorChange, PartitionFact, PartitionReport, Refusals, is_of_moved_topic,
};
pub use alter_offline_replicas::AlterOfflineReplicas;
pub use alter_partition::{
    AlterPartition, AlterPartitionData, AlterPartitionResult, PartitionState,
};
pub(crate) use alter_partition_reassignments::handle as reassign_all;
pub use alter_partition_reassignments::{
    AlterPartitionReassignments, ReassignPartition, ReassignResult,
};
pub use alter_role::{AlterRole, RoleAction};
pub use alter_scram_credentials::{AlterScramCredentials, ScramChange};
pub use alter_table::{AlterTable, TableChange};
pub use alter_tier::{
    AlterTier, PointerChange, PointerUpdate, RestoreTopic, RestoredPartitions, TierChange,
    check_empty, restored_shards,
};
pub use bootstrap::Bootstrap;
pub use broker_heartbeat::{BrokerHeartbeat, BrokerHeartbeatReply};
pub use change_acls::{CreateAcls, DeleteAcls};
pub use create_partitions::{CreatePartitions, CreatePartitionsTopic};
pub use create_topics::{
    CreatableTopic, CreateTopicResult, CreateTopics, CreatedTopic, EffectiveConfig,
    ReplicaAssignment,
};
pub use delete_topics::{DeleteTopicResult, DeleteTopics, TopicReference};
pub use elect_leaders::{BestReplica, ElectLeaderResult, ElectLeaders, ElectionType};
pub use register_broker::RegisterBroker;
pub use report_incomplete_leader::ReportIncompleteLeader;
pub use transfer_leadership::TransferLeadership;
pub use update_features::{FeatureUpdate, UpdateFeatures};

use crate::default_min_isr;
use crate::deletions::Author;
use crate::internal_topics::growth;
use crate::metadata_update::MetadataUpdate;
use crate::mutation_quota::MutationQuotas;
use crate::options::Options;
use crate::request::{Context, Request, Response};
use crate::sessions::Sessions;
use crate::topic_configs::TopicConfigs;

/// Configuration keys and their values; `None` is null on the wire.
pub type NamedValues = Vec<(String, Option<String>)>;

/// The dependencies of the handlers, except the image.
pub(crate) struct Handlers<'a> {
    pub(crate) options: &'a Options,
    pub(crate) sessions: &'a mut Sessions,
    pub(crate) topic_configs: &'a mut TopicConfigs,
    pub(crate) mutation_quotas: &'a mut MutationQuotas,
    /// Empty for the request of a node.
    pub(crate) author: Author<'a>,
}

impl Handlers<'_> {
    /// Calls the handler of the request.
    pub(crate) fn handle(
        self,
        update: &mut MetadataUpdate,
        context: &Context,
        request: Request,
    ) -> Response {
        let Self { options, sessions, topic_configs, mutation_quotas, author } = self;
        let Context { now, seed } = *context;
        match request {
            Request::Bootstrap(request) => {
                bootstrap::handle(options, update, &request);
                Response::Bootstrap
            }
            Request::CreateTopics(request) => {
                let expected = &sessions.expected_brokers;
                if let Err(error) = expected.check(options, update.image(), now, &request.topics) {
                    return Response::CreateTopics(Err(error));
                }

                let mut quota = mutation_quotas.of(update.image(), request.client.as_ref(), now);
                let results = create_topics::handle(
                    options,
                    topic_configs,
                    &mut quota,
                    update,
                    seed,
                    &request,
                );
                quota.throttle(Response::CreateTopics(results))
            }
            Request::CreatePartitions(request) => {
                let mut quota = mutation_quotas.of(update.image(), request.client.as_ref(), now);
                let results =
                    create_partitions::handle(options, &mut quota, update, seed, &request);
                quota.throttle(Response::CreatePartitions(results))
            }
            Request::DeleteTopics(request) => {
                let mut quota = mutation_quotas.of(update.image(), request.client.as_ref(), now);
                let results = delete_topics::handle(options, &mut quota, update, &request, author);
                quota.throttle(Response::DeleteTopics(results))
            }
            Request::AlterConfigs(request) => {
                let results = alter_configs::handle(options, update, &request);
                default_min_isr::follow_files(options, &sessions.files, update);
                Response::AlterConfigs(results)
            }
            Request::IncrementalAlterConfigs(request) => {
                let results = alter_configs::handle_incremental(options, update, &request);
                default_min_isr::follow_files(options, &sessions.files, update);
                Response::IncrementalAlterConfigs(results)
            }
            Request::RegisterBroker(request) => Response::RegisterBroker(register_broker::handle(
                options, sessions, update, now, request,
            )),
            Request::BrokerHeartbeat(request) => Response::BrokerHeartbeat(
                broker_heartbeat::handle(options, sessions, update, now, request),
            ),
            Request::UnregisterBroker(id) => {
                Response::UnregisterBroker(unregister_broker::handle(options, sessions, update, id))
            }
            Request::AllocateProducerIds(request) => {
                Response::AllocateProducerIds(allocate_producer_ids::handle(update, seed, request))
            }
            Request::AlterPartition(request) => {
                Response::AlterPartition(alter_partition::handle(options, update, request))
            }
            Request::AlterOfflineReplicas(request) => Response::AlterOfflineReplicas(
                alter_offline_replicas::handle(options, sessions, update, context.now, &request),
            ),
            Request::TransferLeadership(request) => {
                Response::TransferLeadership(transfer_leadership::handle(options, update, &request))
            }
            Request::ReportIncompleteLeader(request) => Response::ReportIncompleteLeader(
                report_incomplete_leader::handle(options, update, &request),
            ),
            Request::ElectLeaders(request) => {
                Response::ElectLeaders(elect_leaders::handle(options, update, request))
            }
            Request::AlterPartitionReassignments(request) => {
                // An internal topic that has just reached its target must be noted, before the request shrinks it.
                growth::add_replicas(options, &sessions.files, update);
                let results = alter_partition_reassignments::handle(options, update, &request);
                Response::AlterPartitionReassignments(results)
            }
            Request::UpdateFeatures(request) => {
                Response::UpdateFeatures(update_features::handle(options, update, &request))
            }
            Request::AlterScramCredentials(request) => {
                Response::AlterScramCredentials(alter_scram_credentials::handle(update, &request))
            }
            Request::AlterClientQuotas(request) => {
                Response::AlterClientQuotas(alter_client_quotas::handle(update, &request))
            }
            Request::AlterMirror(request) => {
                let mut quota = mutation_quotas.of(update.image(), None, now);
                let topics =
                    alter_mirror::TopicCreation { options, topic_configs, quota: &mut quota, seed };
                Response::AlterMirror(alter_mirror::handle(topics, update, request))
            }
            Request::AlterConsoleSession(request) => {
                Response::AlterConsoleSession(alter_console_session::handle(update, request))
            }
            Request::AlterTable(request) => {
                Response::AlterTable(alter_table::handle(update, request))
            }
            Request::AlterTier(request) => {
                let mut quota = mutation_quotas.of(update.image(), None, now);
                let topics =
                    alter_mirror::TopicCreation { options, topic_configs, quota: &mut quota, seed };
                Response::AlterTier(alter_tier::handle(topics, update, request, author))
            }
            Request::AlterRole(request) => {
                Response::AlterRole(alter_role::handle(update, &request))
            }
            Request::CreateAcls(request) => {
                Response::CreateAcls(change_acls::create(update, &request))
            }
            Request::DeleteAcls(request) => {
                Response::DeleteAcls(change_acls::delete(update, &request))
            }
        }
    }
}
