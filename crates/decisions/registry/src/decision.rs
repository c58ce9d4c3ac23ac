//! The decision of a request: its response, and the records that it appends.

mod access;
mod batch;
mod candidate;
mod compatibility;
mod delete;
mod list;
mod read;
mod register;
mod settings;

use std::borrow::Cow;

use chronik_types::internal_topics::SCHEMAS;
use serde::Serialize;
use serde_json::json;

pub(crate) use self::access::Reader;
use crate::request::{Parameters, Route};
use crate::{Error, Record, Request, Response, Right, Rights, SchemaCache, SchemaImage, code};

/// All that a decision depends on, beside the image and the request.
#[derive(Clone, Copy)]
pub struct Environment<'a> {
    /// The rights of the client.
    pub rights: Rights<'a>,
    /// The cache of the node.
    pub cache: &'a SchemaCache,
    /// The reason why the registry cannot write, with the remedy. It becomes the message of 42205.
    pub read_only: Option<&'a str>,
    /// Whether the image has all records that were committed when the request arrived. If not,
    /// responses that say that something is missing become 50004, as do all changes.
    pub is_current: bool,
    /// The limits of writes.
    pub limits: Limits,
    /// The ID of the cluster, for `/v1/metadata/id`.
    pub cluster_id: &'a str,
}

/// The limits of writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// `max.message.bytes` of the topic. The records of a decision fit into a batch of this size.
    pub batch_bytes: usize,
    /// `schema.registry.max.bytes`, the limit of [`crate::Counts::bytes`].
    pub total_bytes: u64,
    /// `schema.registry.first.id`, the lowest ID of a new schema.
    pub first_id: i32,
}

impl Default for Limits {
    fn default() -> Self {
        Self { batch_bytes: 1_048_588, total_bytes: 256 << 20, first_id: 1 }
    }
}

/// The outcome of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decision {
    /// The response. With `records`, it is valid only after they are committed.
    pub response: Response,
    /// The records to append as one batch, directly after those of the image. Empty for reads,
    /// errors and requests that change nothing.
    pub records: Vec<Record>,
    /// The description of `records`, for the audit log.
    pub change: Option<Change>,
    /// The missing right, if the response is 40301, for the audit log.
    pub denied: Option<Right>,
}

/// A change of the registry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The right that permits it.
    pub right: Right,
    /// The subject or context; empty for the default context.
    pub subject: String,
    /// A phrase such as `registered version 3 with ID 7`, without the text of a schema.
    pub description: String,
}

impl Change {
    /// Whether it concerns a context instead of a subject.
    #[must_use]
    pub fn is_of_context(&self) -> bool {
        crate::subject::is_context(&self.subject)
    }
}

/// Decides a request. The result depends only on the arguments, not on the content of the cache.
#[must_use]
pub fn decide(image: &SchemaImage, request: &Request, environment: &Environment<'_>) -> Decision {
    let Request { route, scope, parameters } = request;
    let reader = Reader { image, rights: environment.rights };
    let outcome = Decider { image, reader, environment, parameters }.dispatch(route, scope);
    if !environment.is_current && needs_current_image(route, &outcome) {
        return Response::from(outdated()).into();
    }

    match outcome {
        Ok(decision) => decision,
        Err(Failure::Error(error)) => Response::from(error).into(),
        Err(Failure::Denied(right)) => denial(format!("This needs {right}."), right),
        Err(Failure::Unreadable(what, right)) => {
            denial(format!("Reading {what} needs DESCRIBE on the topic of its subject."), right)
        }
    }
}

/// Whether an outcome must not be sent if the image can lack recent records.
fn needs_current_image(route: &Route, outcome: &Outcome) -> bool {
    match outcome {
        // What exists can be served, but a change or a verdict depends on the latest versions.
        Ok(decision) => !decision.records.is_empty() || matches!(route, Route::Check(..)),
        // Rights are not stored in the image.
        Err(Failure::Denied(_)) => false,
        // Later records can add what is missing, or make it readable.
        Err(Failure::Error(_) | Failure::Unreadable(..)) => true,
    }
}

fn outdated() -> Error {
    let message = format!(
        "The leader of the topic {SCHEMAS} does not respond, so this node can lack recent changes. \
         Try again."
    );
    Error::new(code::UNKNOWN_LEADER, message)
}

fn denial(reason: String, right: Right) -> Decision {
    let error = Error::new(code::DENIED, format!("Access denied. {reason}"));
    Decision { denied: Some(right), ..Response::from(error).into() }
}

impl From<Response> for Decision {
    fn from(response: Response) -> Self {
        Self { response, records: Vec::new(), change: None, denied: None }
    }
}

/// A request that ends with an error.
#[derive(Debug)]
pub(crate) enum Failure {
    Error(Error),
    Denied(Right),
    /// The client has no right to this schema, neither through a subject nor through a referrer.
    /// Later records can give it one. The response does not name the subject.
    Unreadable(String, Right),
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self::Error(error)
    }
}

type Outcome = Result<Decision, Failure>;

fn respond(body: &impl Serialize) -> Outcome {
    Ok(Response::json(body).into())
}

/// The inputs of one decision. Each module adds the methods of its routes.
#[derive(Clone, Copy)]
struct Decider<'a> {
    image: &'a SchemaImage,
    reader: Reader<'a>,
    environment: &'a Environment<'a>,
    parameters: &'a Parameters,
}

impl Decider<'_> {
    fn dispatch(&self, route: &Route, scope: &str) -> Outcome {
        // Settings belong to the alias itself; versions and rights are those of its subject.
        let subject = || -> Cow<'_, str> { self.image.resolve_alias(scope) };
        match route {
            Route::Root => respond(&json!({})),
            Route::Types => respond(&["JSON", "PROTOBUF", "AVRO"]),
            Route::ClusterId => {
                let clusters = json!({
                    "kafka-cluster": self.environment.cluster_id,
                    "schema-registry-cluster": "schema-registry",
                });
                respond(&json!({"scope": {"path": [], "clusters": clusters}, "id": ""}))
            }
            Route::ServerVersion => {
                respond(&json!({"version": env!("CARGO_PKG_VERSION"), "commitId": ""}))
            }
            Route::Deployment => respond(&json!({"attributes": []})),
            Route::Adopt => {
                Err(Error::new(code::NOT_PERMITTED, "Only a broker can adopt the topic.").into())
            }
            Route::ListSubjects => self.list_subjects(scope),
            Route::ListVersions => self.list_versions(&subject()),
            Route::GetVersion(version, shape) => self.get_version(&subject(), *version, *shape),
            Route::ListReferrers(version) => self.list_referrers(&subject(), *version),
            Route::GetByMetadata => self.get_by_metadata(&subject()),
            Route::Register(body) => self.register(&subject(), body),
            Route::LookUp(body) => self.look_up(&subject(), body),
            Route::Check(version, body) => self.check(&subject(), *version, body),
            Route::DeleteSubject => self.delete_subject(&subject()),
            Route::DeleteVersion(version) => self.delete_version(&subject(), *version),
            Route::ListSchemas => self.list_schemas(scope),
            Route::GetById(id, shape) => self.get_by_id(*id, &subject(), *shape),
            Route::ListSubjectsOfId(id) => self.list_subjects_of_id(*id, &subject()),
            Route::ListVersionsOfId(id) => self.list_versions_of_id(*id, &subject()),
            Route::GetByGuid(guid) => self.get_by_guid(*guid),
            Route::ListIdsOfGuid(guid) => self.list_ids_of_guid(*guid),
            Route::GetConfig => self.get_config(scope),
            Route::SetConfig(update) => self.set_config(scope, update),
            Route::DeleteConfig => self.delete_config(scope),
            Route::GetMode => self.get_mode(scope),
            Route::SetMode(mode) => self.set_mode(scope, *mode),
            Route::DeleteMode => self.delete_mode(scope),
            Route::ListContexts => self.list_contexts(),
            Route::DeleteContext => self.delete_context(scope),
            Route::ListAssociations(associated) => self.list_associations(associated, &subject()),
        }
    }
}
