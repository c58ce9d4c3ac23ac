//! The events of requests for the audit log.

use chronik_controller::{
    AlterMirror, AlterTable, AlterTier, MirrorChange, Request, TableChange, TierChange,
    TopicReference,
};
use chronik_core::audit::Kind;
use chronik_security::acl::Acl;

use crate::request::context::RequestContext;

impl RequestContext {
    /// Adds an event of this client.
    pub fn audit(&self, kind: Kind, action: &str) {
        self.broker.audit(kind, self.principal().as_str(), self.connection.peer.ip(), action);
    }
}

/// What a change concerns, without values, which can be secret.
pub(crate) fn describe(change: &Request) -> Option<String> {
    fn names<T: ToString>(names: impl IntoIterator<Item = T>) -> String {
        names.into_iter().map(|name| name.to_string()).collect::<Vec<_>>().join(",")
    }
    let reference = |topic: &TopicReference| match &topic.name {
        Some(name) => name.clone(),
        None => topic.topic_id.to_string(),
    };
    let entry = |acl: &Acl| {
        format!(
            "{:?} {} {:?} {:?}:{} ({:?}) from {}",
            acl.permission,
            acl.principal,
            acl.operation,
            acl.resource_type,
            acl.resource,
            acl.pattern_type,
            acl.host
        )
    };

    Some(match change {
        Request::CreateTopics(change) if !change.validate_only => {
            format!("create topic {}", names(change.topics.iter().map(|topic| &topic.name)))
        }
        Request::CreatePartitions(change) if !change.validate_only => {
            format!("add partitions {}", names(change.topics.iter().map(|topic| &topic.name)))
        }
        Request::DeleteTopics(change) => {
            format!("delete topic {}", names(change.topics.iter().map(reference)))
        }
        Request::AlterConfigs(change) if !change.validate_only => {
            format!(
                "alter config {}",
                names(change.resources.iter().map(|(resource, _)| &resource.name))
            )
        }
        Request::IncrementalAlterConfigs(change) if !change.validate_only => {
            let keys = |changes: &[chronik_controller::ConfigChange]| {
                names(changes.iter().map(|change| &change.name))
            };
            let resources = change.resources.iter();
            let resources =
                resources.map(|(resource, changes)| format!("{} {}", resource.name, keys(changes)));
            format!("alter config {}", names(resources))
        }
        Request::UnregisterBroker(broker) => format!("unregister broker {broker}"),
        Request::ElectLeaders(_) => "elect leaders".to_owned(),
        Request::AlterPartitionReassignments(_) => "move replicas".to_owned(),
        Request::UpdateFeatures(change) if !change.validate_only => "update features".to_owned(),
        Request::AlterScramCredentials(change) => {
            format!("alter user {}", names(change.changes.iter().map(|change| &change.user)))
        }
        Request::CreateAcls(change) => format!("add acl {}", names(change.acls.iter().map(entry))),
        Request::DeleteAcls(change) => {
            format!(
                "delete acl {}",
                names(change.filters.iter().map(|filter| format!("{filter:?}")))
            )
        }
        Request::AlterMirror(AlterMirror { name, change, .. }) => match change {
            MirrorChange::Define(new) if new.version == 0 => format!("create mirror {name}"),
            MirrorChange::Delete => format!("delete mirror {name}"),
            MirrorChange::DeleteTopics(topics) => {
                format!("delete topic {} of mirror {name}", names(topics))
            }
            MirrorChange::Stop { is_failover: true, .. } => format!("fail over mirror {name}"),
            MirrorChange::Stop { .. } => format!("promote mirror {name}"),
            _ => format!("alter mirror {name}"),
        },
        Request::AlterTable(AlterTable { change: TableChange::Drop { name, .. }, .. }) => {
            format!("drop table {name}")
        }
        Request::AlterTier(AlterTier { change: TierChange::Claim(_), .. }) => {
            "claim object store".to_owned()
        }
        Request::AlterTier(AlterTier { change: TierChange::BeginRestore(restore), .. }) => {
            format!("restore cluster {}", chronik_types::Uuid::from(restore.cluster_id))
        }
        _ => return None,
    })
}
