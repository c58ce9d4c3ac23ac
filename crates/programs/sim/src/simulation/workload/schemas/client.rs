//! Client of the schema registry: sends requests and checks their responses.

use std::cell::RefMut;
use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_registry::api::SchemaBody;
use chronik_registry::{Error, Request, code};

use crate::checkers::Checked;
use crate::checkers::schemas::{Target, Version};
use crate::simulation::cluster::Cluster;
use crate::simulation::history::{NodeId, SchemaHistory};
use crate::simulation::plan::SchemasPlan;
use crate::simulation::samples::{self, STRICT, Subject};
use crate::simulation::trace;
use crate::simulation::workload::{Stage, note};

/// Time after which a running node must have responded.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);
/// Time for which a change can still take effect after its request has failed, in milliseconds.
const LATE_EFFECT_MS: u64 = 15_000;

/// The result of a request.
#[derive(Debug)]
pub enum Reply {
    Success(String),
    /// An error with the status 404.
    Missing,
    /// Another error with a status below 500.
    Refused(Error),
    /// The node does not run, or reports a failure.
    Unknown,
}

impl Reply {
    /// The time after which the request has no effect.
    fn effect_end(&self) -> u64 {
        trace::now() + if matches!(self, Self::Unknown) { LATE_EFFECT_MS } else { 0 }
    }
}

/// A simulated client of the schema registry, which checks each response.
pub struct Client {
    pub stage: Rc<Stage>,
    pub rng: Rng,
    pub cluster: Cluster,
    pub name: String,
}

impl Client {
    pub fn new(stage: &Rc<Stage>, rng: &Rng, name: &str) -> Self {
        let rng = rng.fork(name);
        let cluster = stage.client(&rng, "cluster").for_schemas();
        Self { stage: Rc::clone(stage), rng, cluster, name: name.to_owned() }
    }

    pub fn plan(&self) -> &SchemasPlan {
        self.stage.plan.schemas.as_ref().expect("the run has a schema registry")
    }

    pub fn history(&self) -> RefMut<'_, SchemaHistory> {
        self.stage.history.schemas.borrow_mut()
    }

    /// Sends a request. `target` is its path and query.
    pub async fn call(&self, node: NodeId, method: &str, target: &str, body: &[u8]) -> Reply {
        let machine = &self.stage.machines[node as usize - 1];
        let called = machine.call_registry(request(method, target, body));
        let response = tokio::time::timeout(RESPONSE_TIMEOUT, called).await.unwrap_or_else(|_| {
            trace::violation(format_args!("node {node} does not respond to {method} {target}"));
            None
        });
        let text = response.as_ref().map_or("no response", |response| &response.body);
        note(&self.name, format_args!("{method} {target} at {node}: {text:.200}"));
        match response.filter(|response| response.status < 500) {
            None => Reply::Unknown,
            Some(response) if response.status == 200 => Reply::Success(response.body),
            Some(response) if response.status == 404 => Reply::Missing,
            Some(response) => {
                Reply::Refused(serde_json::from_str(&response.body).expect("is an error"))
            }
        }
    }

    /// Registers the text with this token. Returns the version if the node acknowledges it.
    pub async fn register(&self, node: NodeId, subject: Subject, token: u64) -> Option<Version> {
        let target = format!("/subjects/{}/versions?normalize={}", subject.name, normalizes(token));
        self.history().registry.begin_registration(subject.name, token, trace::now());
        let reply = self.call(node, "POST", &target, &body(subject, token)).await;
        self.history().registry.end_registration(subject.name, token, reply.effect_end());
        let registered = match reply {
            Reply::Success(body) => parse(&body),
            Reply::Refused(error) if error.code == code::INCOMPATIBLE && subject == STRICT => {
                trace::count("schemas_incompatible");
                return None;
            }
            other => return self.fail(&target, &other),
        };
        trace::count("schemas_registered");
        let id = registered.id.expect("a registration returns the ID");
        let number = registered.version.expect("a registration returns the version");
        let version = Version { subject: subject.name, number, id, token };
        trace::check(self.history().registry.see(version, trace::now()));
        Some(version)
    }

    /// Deletes a version or a subject. Returns whether the node acknowledges it.
    pub async fn delete(&self, node: NodeId, target: Target) -> bool {
        let Target { subject, number, is_permanent } = target;
        let version = number.map(|number| format!("/versions/{number}")).unwrap_or_default();
        let path = format!("/subjects/{subject}{version}?permanent={is_permanent}");
        let index = self.history().registry.begin_deletion(target, trace::now());
        let reply = self.call(node, "DELETE", &path, &[]).await;
        let is_acknowledged = matches!(reply, Reply::Success(_));
        self.history().registry.end_deletion(index, reply.effect_end(), is_acknowledged);
        match reply {
            Reply::Success(_) => trace::count("schemas_deleted"),
            Reply::Missing => {}
            other => _ = self.fail::<()>(&path, &other),
        }
        is_acknowledged
    }

    /// Sets the compatibility level of a subject. Returns whether the node acknowledges it.
    pub async fn set_level(&self, node: NodeId, subject: &str, level: &str) -> bool {
        let path = format!("/config/{subject}");
        let body = format!(r#"{{"compatibility":"{level}"}}"#);
        match self.call(node, "PUT", &path, body.as_bytes()).await {
            Reply::Success(_) => true,
            other => self.fail::<()>(&path, &other).is_some(),
        }
    }

    /// Reads a version that a client has seen: by its ID, its number or its text.
    pub async fn read(&self, node: NodeId, subject: Subject, version: Version) {
        let Version { number, id, token, .. } = version;
        let name = subject.name;
        let way = self.rng.below(3);
        let (method, target, body) = match way {
            0 => ("GET", format!("/schemas/ids/{id}"), Vec::new()),
            1 => ("GET", format!("/subjects/{name}/versions/{number}"), Vec::new()),
            _ => {
                let target = format!("/subjects/{name}?normalize={}", normalizes(token));
                ("POST", target, body(subject, token))
            }
        };
        let is_by_id = way == 0;
        let result = match self.call(node, method, &target, &body).await {
            Reply::Success(body) if is_by_id => samples::token(&parse(&body).schema)
                .and_then(|token| self.history().registry.see_id(id, token)),
            Reply::Success(body) => self.see(&parse(&body)).map(drop),
            Reply::Missing if is_by_id => self.history().registry.miss_id(version),
            Reply::Missing => self.history().registry.miss(version),
            Reply::Refused(error) => Err(format!("{method} {target} gets {error:?}")),
            Reply::Unknown => return,
        };
        trace::count("schemas_read");
        self.check(node, result);
    }

    /// Reads the latest version of a subject, if it has one.
    pub async fn read_latest(&self, node: NodeId, subject: Subject) {
        let path = format!("/subjects/{}/versions/latest", subject.name);
        if let Reply::Success(body) = self.call(node, "GET", &path, &[]).await {
            self.check(node, self.see(&parse(&body)).map(drop));
        }
    }

    /// Checks a version in a response.
    pub fn see(&self, body: &SchemaBody) -> Result<Version, String> {
        let version = samples::version(body)?;
        self.history().registry.see(version, trace::now())?;
        Ok(version)
    }

    fn check(&self, node: NodeId, result: Checked) {
        trace::check(result.map_err(|what| format!("for {} at node {node}, {what}", self.name)));
    }

    /// Handles a change that has not succeeded.
    fn fail<T>(&self, target: &str, reply: &Reply) -> Option<T> {
        match reply {
            Reply::Unknown => {}
            // The node does not know of the adoption yet.
            Reply::Refused(error)
                if error.code == code::NOT_PERMITTED && self.plan().copies > 0 => {}
            _ => trace::violation(format_args!("{} got {reply:?} for {target}", self.name)),
        }
        None
    }
}

/// The request for a path with its query.
pub fn request(method: &str, target: &str, body: &[u8]) -> Request {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    Request::parse(method, path, query, body).expect("requests of the simulator are valid")
}

fn normalizes(token: u64) -> bool {
    token.is_multiple_of(3)
}

fn body(subject: Subject, token: u64) -> Vec<u8> {
    serde_json::to_vec(&subject.schema(token)).expect("is valid JSON")
}

fn parse(body: &str) -> SchemaBody {
    serde_json::from_str(body).expect("the response has a schema")
}
