//! Requests of the registry: the image and the environment of each decision, rights and audit.

use std::net::IpAddr;
use std::sync::Arc;

use chronik_config_keys::{ConfigMap, TopicConfig};
use chronik_controller::is_managed;
use chronik_core::audit::{self, Kind, Outcome};
use chronik_core::event::{Event, Severity};
use chronik_registry::{
    Change, Decision, Environment, Error, Limits, Operation, Request, Response, Right, code, decide,
};
use chronik_security::Principal;
use chronik_security::acl::{self, Action, CLUSTER, ResourceType};
use chronik_types::internal_topics::SCHEMAS;

use super::reader::Replayed;
use super::{adoption, bytes_max, catch_up, write};
use crate::registry::Registry;

/// Limit of the characters of a subject in an event.
const SUBJECT_CHARS_MAX: usize = 200;

/// The client of a request.
#[derive(Clone)]
pub(super) struct Client {
    pub registry: Arc<Registry>,
    pub principal: Principal,
    pub address: IpAddr,
}

impl Client {
    pub async fn serve(&self, request: Request) -> Result<Response, Error> {
        if let Some(is_dry_run) = request.adoption() {
            return Box::pin(adoption::serve(self, is_dry_run)).await;
        }

        let request = Arc::new(request);
        let replayed = self.registry.replayed();
        let is_local =
            request.is_local(&replayed.image, &|operation, topic| self.allows(operation, topic));
        let decision = if is_local {
            self.decide(&request, replayed, true).await
        } else if request.is_write() {
            Box::pin(write::run(self, &request)).await?
        } else {
            match Box::pin(catch_up(&self.registry)).await {
                Some(current) => self.decide(&request, current, true).await,
                None => self.decide_outdated(&request).await?,
            }
        };

        if let Some(right) = &decision.denied {
            self.audit_denial(right);
        }
        Ok(decision.response)
    }

    /// Decides with an image that can lack records.
    pub async fn decide_outdated(&self, request: &Arc<Request>) -> Result<Decision, Error> {
        let replayed = self.registry.replayed();
        if !replayed.is_loaded {
            return Err(not_current(&self.registry));
        }
        Ok(self.decide(request, replayed, false).await)
    }

    /// Decides on a thread that suits the cost.
    pub async fn decide(
        &self,
        request: &Arc<Request>,
        replayed: Arc<Replayed>,
        is_current: bool,
    ) -> Decision {
        if !request.is_costly() {
            return self.decision(request, &replayed, is_current);
        }

        let slot = Arc::clone(&self.registry.decision_slots).acquire_owned().await;
        let client = self.clone();
        let request = Arc::clone(request);
        chronik_env::blocking(move || {
            let _slot = slot;
            client.decision(&request, &replayed, is_current)
        })
        .await
    }

    fn decision(&self, request: &Request, replayed: &Replayed, is_current: bool) -> Decision {
        let registry = &self.registry;
        let read_only = read_only_reason(registry);
        let environment = Environment {
            rights: &|operation, topic| self.allows(operation, topic),
            cache: &registry.cache,
            read_only: read_only.as_deref(),
            is_current,
            limits: if request.is_write() { limits(registry) } else { Limits::default() },
            cluster_id: &registry.core.cluster_id.to_string(),
        };
        decide(&replayed.image, request, &environment)
    }

    pub fn allows(&self, operation: Operation, topic: Option<&str>) -> bool {
        self.registry.core.allows(&self.principal, self.address, action(operation, topic))
    }

    pub fn audit_denial(&self, right: &Right) {
        let Action { operation, resource_type, resource } =
            action(right.operation, right.topic.as_deref());
        let action = format!("schema registry: {operation:?} {resource_type:?}:{resource}");
        self.registry.core.audit(Kind::Denied, self.principal.as_str(), self.address, &action);
    }

    /// Writes a change to the audit log only.
    pub fn audit_change(&self, text: &str, outcome: Outcome) {
        let change = audit::Change::new("schema registry:", [text]).without_event();
        self.registry.core.audit_change(self.principal.as_str(), self.address, &change, outcome);
    }

    /// Writes a change that has taken effect to the audit log and the event log.
    pub fn report(&self, change: &Change) {
        let text = describe(change);
        self.audit_change(&text, Outcome::Done);

        let core = &self.registry.core;
        let topic = change.right.topic.as_deref();
        let topic = topic.filter(|topic| core.exists(topic, 0)).unwrap_or(SCHEMAS);
        let event = |text: &str| Event {
            about: vec![format!("topic/{topic}")],
            severity: Severity::Info,
            text: format!("{} changed the schema registry: {text}.", self.principal.as_str()),
        };

        // Only an import needs a right on the cluster for a subject. An event for each of its steps would displace
        // all others.
        let is_import = change.right.topic.is_none() && !change.is_of_context();
        if is_import {
            core.add_routine_event(event("imported schemas"));
        } else {
            core.add_event(event(&text));
        }
    }
}

/// The change with its subject. Clients choose the subject, and terminals show the text.
pub(super) fn describe(change: &Change) -> String {
    let subject: String = change.subject.escape_debug().take(SUBJECT_CHARS_MAX).collect();
    match subject.is_empty() {
        true => change.description.clone(),
        false => format!("{} ({subject})", change.description),
    }
}

fn action(operation: Operation, topic: Option<&str>) -> Action<'_> {
    let operation = match operation {
        Operation::Describe => acl::Operation::Describe,
        Operation::Write => acl::Operation::Write,
        Operation::Delete => acl::Operation::Delete,
        Operation::AlterConfigs => acl::Operation::AlterConfigs,
    };
    match topic {
        Some(resource) => Action { operation, resource_type: ResourceType::Topic, resource },
        None => Action { operation, resource_type: ResourceType::Cluster, resource: CLUSTER },
    }
}

/// The error if this node has no current image.
pub(super) fn not_current(registry: &Registry) -> Error {
    let message = format!(
        "Node {} has not read the topic {SCHEMAS} to its end: it is starting, or does not reach the leader of the \
         topic or of the metadata quorum. Try again; `chronik cluster health` shows lasting causes.",
        registry.core.options.node_id
    );
    Error::new(code::UNKNOWN_LEADER, message)
}

fn read_only_reason(registry: &Registry) -> Option<String> {
    let committed = registry.core.committed.borrow();
    let topic = committed.image.topic_named(SCHEMAS);
    if topic.is_some_and(|topic| is_managed(topic)) {
        return None;
    }

    // Without a topic, the first write creates a managed one.
    topic.is_some().then(|| {
        format!(
            "The schema registry is read-only, because clients write the topic {SCHEMAS}. Stop \
             the mirror or the other registry, and run `chronik schema adopt`."
        )
    })
}

fn limits(registry: &Registry) -> Limits {
    let image = registry.core.image();
    let none = ConfigMap::new();
    let configs = image.topic_named(SCHEMAS).map_or(&none, |topic| &*topic.configs);
    let options = registry.core.options.controller();
    let config = options.with_layers(&image, configs, |layers| TopicConfig::resolve(&layers));
    let batch_bytes = usize::try_from(config.max_message_bytes).unwrap_or(0);
    Limits {
        batch_bytes,
        total_bytes: bytes_max(registry),
        first_id: config.schema_registry_first_id,
    }
}
