//! Requests in the audit log and the event log. Those that pass the controller are described here, and the others by
//! their handlers. `crates/programs/server/tests/audit/requests.txt` classifies all APIs and routes.

use std::net::IpAddr;

use chronik_controller::{
    AlterMirror, AlterRole, AlterTable, AlterTier, ApiError, Declaration, ElectionType,
    MirrorChange, Request, ResourceName, Response, RoleAction, ScramChange, TableChange,
    TierChange, TopicReference,
};
use chronik_core::audit::{Change, Kind, Outcome};
use chronik_core::controller::ControllerError;
use chronik_metadata::MetadataImage;
use chronik_security::Principal;
use chronik_security::acl::Acl;
use chronik_types::{ErrorCode, TopicId, Uuid};

use crate::Node;
use crate::request::context::RequestContext;

/// A change whose handler waits for the outcome. A shutdown cancels that handler, but not the change. So if this is
/// dropped before [`Self::settle`], the change is recorded with an unknown outcome.
pub(crate) struct PendingChange<'a> {
    ctx: &'a RequestContext,
    change: Option<&'a Change>,
}

impl PendingChange<'_> {
    /// Leaves the record to the handler, which now knows the outcome.
    pub fn settle(mut self) {
        self.change = None;
    }
}

impl Drop for PendingChange<'_> {
    fn drop(&mut self) {
        if let Some(change) = self.change {
            self.ctx.record_change(change, Outcome::Unknown);
        }
    }
}

impl RequestContext {
    /// Adds a denial of this client.
    pub fn audit(&self, kind: Kind, action: &str) {
        self.broker.audit(kind, self.principal().as_str(), self.connection.peer.ip(), action);
    }

    /// Adds a change that this client has requested.
    pub fn record_change(&self, change: &Change, outcome: Outcome) {
        let address = self.connection.peer.ip();
        self.broker.audit_change(self.principal().as_str(), address, change, outcome);
    }

    /// Adds a change whose objects have these error codes. After a partial success, it names those without an error.
    pub fn record_results(
        &self,
        change: &Change,
        results: impl IntoIterator<Item = (String, i16)>,
    ) {
        let results = Vec::from_iter(results);
        let outcome = Outcome::of(results.iter().map(|(_, code)| *code));
        let accepted = results.iter().filter(|(_, code)| *code == ErrorCode::None.code());
        match outcome {
            Outcome::Partial => {
                let limited = change.clone().limited_to(accepted.map(|(object, _)| object));
                self.record_change(&limited, outcome);
            }
            _ => self.record_change(change, outcome),
        }
    }

    /// Begins the wait for the outcome of a change.
    pub fn begin_change<'a>(&'a self, change: &'a Change) -> PendingChange<'a> {
        PendingChange { ctx: self, change: Some(change) }
    }

    /// Adds a change that was sent to the controller.
    pub(super) fn record_response(
        &self,
        change: Change,
        response: &Result<Response, ControllerError>,
    ) {
        let outcome = response.as_ref().map_or(Outcome::Unknown, outcome_of);
        let change = match response {
            // The filters of the request do not show which rights have ended.
            Ok(Response::DeleteAcls(deleted)) if outcome == Outcome::Done => {
                Change::new("delete acl", deleted.iter().flatten().map(entry))
            }
            Ok(response) if outcome == Outcome::Partial => match accepted(&change, response) {
                Some(objects) => change.limited_to(objects),
                None => change,
            },
            _ => change,
        };
        self.record_change(&change, outcome);
    }
}

impl Node {
    /// Adds a change of the log level to the audit log and the event log.
    pub fn audit_log_level(&self, user: &Principal, address: IpAddr, level: &str) {
        let change =
            Change::new("set log level", [level]).about("node", self.broker.options.node_id);
        self.broker.audit_change(user.as_str(), address, &change, Outcome::Done);
    }
}

/// The change that a request asks for; `None` if it only validates, or if no client sends it. The match has no
/// wildcard, so that a new request does not compile without its text.
///
/// The active controller writes the events of topics, settings, nodes and mirrors, with their users.
pub(crate) fn describe(request: &Request, image: &MetadataImage) -> Option<Change> {
    Some(match request {
        _ if request.is_validate_only() => return None,
        Request::CreateTopics(change) => {
            Change::new("create topic", change.topics.iter().map(|topic| &topic.name))
                .without_event()
        }
        Request::CreatePartitions(change) => {
            Change::new("add partitions", change.topics.iter().map(|topic| &topic.name))
                .without_event()
        }
        Request::DeleteTopics(change) => describe_deletion(&change.topics, image).without_event(),
        Request::AlterConfigs(change) => {
            let resources = change.resources.iter().map(|(resource, _)| typed_name(resource));
            let replaced = resources.map(|name| format!("{name} (all keys)"));
            Change::new("alter config of", replaced).without_event()
        }
        Request::IncrementalAlterConfigs(change) => {
            let with_keys = change.resources.iter().map(|(resource, changes)| {
                let keys = list(changes.iter().map(|change| &change.name));
                format!("{} {keys}", typed_name(resource))
            });
            Change::new("alter config of", with_keys).without_event()
        }
        Request::UnregisterBroker(broker) => {
            Change::new("unregister broker", [broker]).without_event()
        }
        Request::ElectLeaders(change) => {
            let verb = match change.election {
                ElectionType::Preferred => "elect leaders of",
                ElectionType::Unclean | ElectionType::Recovery => "elect leaders uncleanly of",
                ElectionType::AcceptLoss => "accept the loss of records in",
            };
            match &change.partitions {
                Some(topics) => Change::new(verb, topics.iter().map(|(name, _)| name)),
                None => Change::new(verb, ["all topics"]),
            }
        }
        Request::AlterPartitionReassignments(change) => {
            let moves = change.partitions.iter().map(|one| match &one.replicas {
                Some(nodes) => format!("{}-{} to [{}]", one.topic, one.partition, list(nodes)),
                None => format!("{}-{} back", one.topic, one.partition),
            });
            Change::new("move replicas", moves)
        }
        Request::UpdateFeatures(change) => {
            let levels = change.updates.iter().map(|one| format!("{}={}", one.name, one.level));
            Change::new("update features", levels)
        }
        Request::AlterScramCredentials(change) => describe_users(&change.changes),
        Request::CreateAcls(change) => Change::new("add acl", change.acls.iter().map(entry)),
        Request::DeleteAcls(change) => {
            Change::new("delete acl", change.filters.iter().map(|filter| format!("{filter:?}")))
        }
        Request::AlterClientQuotas(change) => {
            let quotas = change.entities.iter().map(|one| {
                let keys = list(one.quotas.iter().map(|(key, _)| key));
                format!("{} {keys}", quota_entity(&one.entity))
            });
            Change::new("alter quota", quotas)
        }
        Request::AlterRole(change) => describe_role(change),
        Request::AlterMirror(change) => describe_mirror(change, image).without_event(),
        Request::AlterTable(AlterTable { change: TableChange::Drop { name, .. }, .. }) => {
            Change::new("drop table", [name]).about("topic", name)
        }
        Request::AlterTier(AlterTier { change: TierChange::Claim(_), .. }) => {
            Change::new("claim", ["object store"])
        }
        Request::AlterTier(AlterTier { change: TierChange::BeginRestore(restore), .. }) => {
            Change::new("restore cluster", [Uuid::from(restore.cluster_id)])
        }
        Request::AlterTier(AlterTier { change: TierChange::CloseReplaced(id), .. }) => {
            let name = topic_name(image, *id);
            Change::new("suspend writes for the restore of topic", [&name]).about("topic", &name)
        }
        Request::AlterTier(AlterTier { change: TierChange::RestoreTopic(request), .. }) => {
            let name = &request.name;
            let source = format!(
                "{} ({})",
                request.restore.source_name,
                TopicId::from(request.restore.source_id)
            );
            Change::new("restore topic", [format!("{source} as {name}")]).about("topic", name)
        }
        Request::AllocateProducerIds(_)
        | Request::AlterConsoleSession(_)
        | Request::AlterOfflineReplicas(_)
        | Request::AlterPartition(_)
        | Request::AlterTable(_)
        | Request::AlterTier(_)
        | Request::Bootstrap(_)
        | Request::BrokerHeartbeat(_)
        | Request::RegisterBroker(_)
        | Request::ReportIncompleteLeader(_)
        | Request::TransferLeadership(_) => return None,
    })
}

/// A topic, a node and a group can have the same name.
fn typed_name(resource: &ResourceName) -> String {
    // Kafka's numbers.
    let kind = match resource.resource_type {
        2 => "topic",
        4 if resource.name.is_empty() => return "cluster".to_owned(),
        4 => "node",
        16 => "client-metrics",
        32 => "group",
        _ => "unknown",
    };
    format!("{kind}/{}", resource.name)
}

fn describe_deletion(topics: &[TopicReference], image: &MetadataImage) -> Change {
    let names = topics
        .iter()
        .map(|one| one.name.clone().unwrap_or_else(|| topic_name(image, one.topic_id)));
    Change::new("delete topic", names)
}

fn describe_users(changes: &[ScramChange]) -> Change {
    let users = changes.iter().map(|one| match one.credential {
        Some(_) => one.user.clone(),
        None => format!("{} (delete password)", one.user),
    });
    Change::new("alter user", users)
}

fn describe_role(change: &AlterRole) -> Change {
    let verb = match change.action {
        RoleAction::Create => "create role",
        RoleAction::Update => "alter role",
        RoleAction::Delete => "delete role",
    };
    if change.add.is_empty() && change.remove.is_empty() {
        return Change::new(verb, [&change.name]);
    }

    let added = change.add.iter().map(|member| format!("add {member}"));
    let removed = change.remove.iter().map(|member| format!("remove {member}"));
    Change::new(&format!("{verb} {}:", change.name), added.chain(removed))
}

fn describe_mirror(request: &AlterMirror, image: &MetadataImage) -> Change {
    let name = &request.name;
    let verb = match &request.change {
        MirrorChange::Define(new) if new.version == 0 => "create mirror",
        MirrorChange::Delete => "delete mirror",
        MirrorChange::DeleteTopics(ids) => {
            let topics =
                ids.iter().map(|id| format!("{} of mirror {name}", topic_name(image, *id)));
            return Change::new("delete topic", topics);
        }
        MirrorChange::Declare(Declaration { principals, groups, has_moved }) => {
            let groups = groups.iter().map(|group| format!("group {group}"));
            let names = list(principals.iter().cloned().chain(groups));
            let verb = match has_moved {
                true => format!("move {names} of mirror"),
                false => format!("let {names} follow mirror"),
            };
            return Change::new(&verb, [name]);
        }
        MirrorChange::Stop { is_failover: true, .. } => "fail over mirror",
        MirrorChange::Stop { .. } => "promote mirror",
        _ => "alter mirror",
    };
    Change::new(verb, [name])
}

/// The name of a topic, because nothing resolves its ID after the deletion.
fn topic_name(image: &MetadataImage, id: TopicId) -> String {
    image.topic(id).map_or_else(|| id.to_string(), |topic| topic.name.to_string())
}

fn list<T: ToString>(names: impl IntoIterator<Item = T>) -> String {
    names.into_iter().map(|name| name.to_string()).collect::<Vec<_>>().join(",")
}

fn entry(acl: &Acl) -> String {
    let Acl { permission, principal, operation, resource_type, resource, pattern_type, host } = acl;
    format!(
        "{permission:?} {principal} {operation:?} {resource_type:?}:{resource} ({pattern_type:?}) from {host}"
    )
}

fn quota_entity(parts: &[(String, Option<String>)]) -> String {
    list(parts.iter().map(|(kind, name)| match name {
        Some(name) => format!("{kind}/{name}"),
        None => format!("default {kind}"),
    }))
}

/// The objects that the controller has accepted; `None` if its response does not list them.
fn accepted(change: &Change, response: &Response) -> Option<Vec<String>> {
    fn names<T>(all: &[T], name_if_accepted: impl Fn(&T) -> Option<String>) -> Option<Vec<String>> {
        Some(all.iter().filter_map(name_if_accepted).collect())
    }
    // These responses have one result for each object, in the order of the request.
    let by_position = |results: Vec<bool>| {
        let pairs = change.objects().iter().zip(&results);
        let objects = pairs.filter(|(_, is_ok)| **is_ok).map(|(object, _)| object.clone());
        (results.len() == change.objects().len()).then(|| objects.collect())
    };

    match response {
        Response::Throttled { response, .. } => accepted(change, response),
        Response::CreateTopics(Ok(all)) => {
            names(all, |one| one.result.is_ok().then(|| one.name.clone()))
        }
        Response::DeleteTopics(Ok(all)) => {
            names(all, |one| one.name.clone().filter(|_| one.result.is_ok()))
        }
        Response::CreatePartitions(all) | Response::AlterScramCredentials(all) => {
            names(all, |(name, result)| result.is_ok().then(|| name.clone()))
        }
        Response::AlterConfigs(all) | Response::IncrementalAlterConfigs(all) => {
            names(all, |one| one.result.is_ok().then(|| typed_name(&one.resource)))
        }
        Response::ElectLeaders(all) => {
            names(all, |one| one.result.is_ok().then(|| format!("{}-{}", one.topic, one.partition)))
        }
        Response::AlterPartitionReassignments(all) => {
            by_position(all.iter().map(|one| one.result.is_ok()).collect())
        }
        Response::CreateAcls(all) | Response::AlterClientQuotas(all) => {
            by_position(all.iter().map(Result::is_ok).collect())
        }
        _ => None,
    }
}

fn outcome_of(response: &Response) -> Outcome {
    fn code<T>(result: &Result<T, ApiError>) -> i16 {
        result.as_ref().map_or_else(|error| error.code, |_| ErrorCode::None).code()
    }

    match response {
        Response::Throttled { response, .. } => outcome_of(response),
        Response::CreateTopics(Ok(all)) => Outcome::of(all.iter().map(|one| code(&one.result))),
        Response::DeleteTopics(Ok(all)) => Outcome::of(all.iter().map(|one| code(&one.result))),
        Response::CreateTopics(Err(error)) | Response::DeleteTopics(Err(error)) => {
            Outcome::of([error.code.code()])
        }
        Response::CreatePartitions(all) | Response::AlterScramCredentials(all) => {
            Outcome::of(all.iter().map(|(_, result)| code(result)))
        }
        Response::AlterConfigs(all) | Response::IncrementalAlterConfigs(all) => {
            Outcome::of(all.iter().map(|one| code(&one.result)))
        }
        Response::ElectLeaders(all) => Outcome::of(all.iter().map(|one| code(&one.result))),
        Response::AlterPartitionReassignments(all) => {
            Outcome::of(all.iter().map(|one| code(&one.result)))
        }
        Response::CreateAcls(all) | Response::AlterClientQuotas(all) => {
            Outcome::of(all.iter().map(code))
        }
        Response::DeleteAcls(deleted) if deleted.iter().all(Vec::is_empty) => Outcome::Unchanged,
        Response::DeleteAcls(_) => Outcome::Done,
        Response::AlterMirror(Ok(refusals)) if !refusals.is_empty() => Outcome::Partial,
        Response::AlterMirror(result) => Outcome::of([code(result)]),
        Response::AlterRole(result)
        | Response::AlterTable(result)
        | Response::AlterTier(result)
        | Response::UnregisterBroker(result)
        | Response::UpdateFeatures(result) => Outcome::of([code(result)]),
        // Only nodes send the other requests.
        _ => Outcome::Unknown,
    }
}
