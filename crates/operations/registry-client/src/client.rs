//! The requests of the REST API.

use std::{collections::BTreeSet, fmt, str::FromStr, sync::Arc};

use chronik_admin::explanation::Cause;
use chronik_registry::api::{CompatibilityBody, Config, Mode, ModeBody, SchemaBody};
use chronik_schema::framing::SchemaId;
use futures_util::future::BoxFuture;
use serde::{
    Serialize,
    de::{DeserializeOwned, IgnoredAny},
};

use super::{Error, Result};

/// Limit of the subjects of a registry, and of the versions of a subject.
const ITEMS_MAX: usize = 5_000_000;
/// No registry limits its pages to fewer items, so a shorter page is the last one.
const PAGE_ITEMS_MIN: usize = 100;

/// A request of the REST API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// `GET`, `POST`, `PUT` or `DELETE`.
    pub method: &'static str,
    /// The encoded path with its query.
    pub target: String,
    /// JSON.
    pub body: Option<String>,
}

impl Request {
    /// The request for a registry in this process.
    ///
    /// # Errors
    /// The response to an invalid request.
    pub fn parse(&self) -> Result<chronik_registry::Request, chronik_registry::Error> {
        let (path, query) = self.target.split_once('?').unwrap_or((&self.target, ""));
        let body = self.body.as_deref().unwrap_or_default().as_bytes();
        chronik_registry::Request::parse(self.method, path, query, body)
    }
}

/// The connection to a registry, with the credentials of one user.
pub trait Transport: Send + Sync {
    /// Returns the HTTP status and the body, or the reason why there is no response.
    fn send(&self, request: Request) -> BoxFuture<'_, Result<(u16, Vec<u8>), String>>;
}

/// A version of a subject in a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    /// The highest one that is not deleted.
    Latest,
    /// This one, even if it is soft-deleted.
    Number(i32),
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Latest => f.write_str("latest"),
            Self::Number(number) => write!(f, "{number}"),
        }
    }
}

impl FromStr for Version {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.parse() {
            _ if text == "latest" => Ok(Self::Latest),
            Ok(number @ 1..) => Ok(Self::Number(number)),
            _ => Err("expected a version from 1 on, or latest"),
        }
    }
}

/// A client of a registry. Clones share their connections.
///
/// The `scope` of a setting is a subject, a context such as `:.test:`, or empty for the default context.
#[derive(Clone)]
pub struct Registry {
    name: Arc<str>,
    transport: Arc<dyn Transport>,
}

impl fmt::Debug for Registry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Registry({})", self.name)
    }
}

#[allow(clippy::missing_errors_doc, reason = "each request can fail in the ways of `Error`")]
impl Registry {
    /// A client. `name` stands for the registry in messages.
    #[must_use]
    pub fn new(name: &str, transport: Arc<dyn Transport>) -> Self {
        Self { name: name.into(), transport }
    }

    /// The name in messages, such as the URL without credentials.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Sends any request, and reads the JSON of its response.
    pub async fn send<T: DeserializeOwned>(&self, request: Request) -> Result<T> {
        let (status, body) = self.transport.send(request).await.map_err(|reason| {
            let message = format!("no response from {}: {reason}", self.name);
            let may_be_tls = self.name.contains("https://");
            Error { may_be_tls, ..Error::new(Cause::Unreachable, message) }
        })?;
        if !(200..300).contains(&status) {
            return Err(Error::from_response(&self.name, status, &body));
        }
        let json: &[u8] = if body.is_empty() { b"null" } else { &body };
        serde_json::from_slice(json).map_err(|_| Error::not_a_registry(&self.name, status, &body))
    }

    /// Reads the JSON at an encoded path with its query.
    pub async fn get<T: DeserializeOwned>(&self, target: String) -> Result<T> {
        self.send(Request { method: "GET", target, body: None }).await
    }

    async fn remove(&self, target: String) -> Result<()> {
        self.send::<IgnoredAny>(Request { method: "DELETE", target, body: None }).await.map(drop)
    }

    /// All items of a list. Some registries limit the size of a response, and others ignore the offset.
    async fn list<T: DeserializeOwned + Ord>(&self, target: String) -> Result<BTreeSet<T>> {
        let mut items: BTreeSet<T> = BTreeSet::new();
        loop {
            let known = items.len();
            let page: Vec<T> = self.get(format!("{target}&offset={known}")).await?;
            let is_last = page.len() < PAGE_ITEMS_MIN;
            items.extend(page);
            if is_last || items.len() == known {
                return Ok(items);
            }
            if items.len() > ITEMS_MAX {
                let message = format!("{} lists more than {ITEMS_MAX} items", self.name);
                return Err(Error::new(Cause::Other, message));
            }
        }
    }

    /// The subjects of all contexts.
    pub async fn subjects(&self, with_deleted: bool) -> Result<BTreeSet<String>> {
        self.list(format!("/subjects?deleted={with_deleted}")).await
    }

    /// The numbers of the versions; none if the subject does not exist.
    pub async fn versions(&self, subject: &str, with_deleted: bool) -> Result<BTreeSet<i32>> {
        let target = format!("/subjects/{}/versions?deleted={with_deleted}", encoded(subject));
        Ok(optional(self.list(target).await)?.unwrap_or_default())
    }

    /// A version. The fields `subject`, `version` and `id` are set.
    pub async fn version(&self, subject: &str, version: Version) -> Result<SchemaBody> {
        let query = if version == Version::Latest { "" } else { "?deleted=true" };
        let target = format!("/subjects/{}/versions/{version}{query}", encoded(subject));
        self.complete(subject, self.get(target).await?)
    }

    /// The schema with an ID or GUID. An ID is searched in the contexts that have `subject`, and in the default one.
    pub async fn schema(&self, id: SchemaId, subject: Option<&str>) -> Result<SchemaBody> {
        let target = match (id, subject) {
            (SchemaId::Guid(guid), _) => format!("/schemas/guids/{guid}"),
            (SchemaId::Id(id), None) => format!("/schemas/ids/{id}"),
            (SchemaId::Id(id), Some(subject)) => {
                format!("/schemas/ids/{id}?subject={}", encoded(subject))
            }
        };
        let body: SchemaBody = self.get(target).await?;
        if body.schema.is_empty() {
            return Err(Error::not_a_registry(&self.name, 200, b"without a schema"));
        }
        Ok(body)
    }

    /// The version of the subject that has this schema.
    pub async fn find(
        &self,
        subject: &str,
        schema: &SchemaBody,
        normalize: bool,
    ) -> Result<Option<SchemaBody>> {
        let target = format!("/subjects/{}{}", encoded(subject), flag("?normalize", normalize));
        let found = optional(self.send(with_body("POST", target, schema)).await)?;
        found.map(|body| self.complete(subject, body)).transpose()
    }

    /// Adds a version, unless the subject has this schema. Returns the ID.
    pub async fn register(
        &self,
        subject: &str,
        schema: &SchemaBody,
        normalize: bool,
    ) -> Result<i32> {
        let target =
            format!("/subjects/{}/versions{}", encoded(subject), flag("?normalize", normalize));
        let body: SchemaBody = self.send(with_body("POST", target, schema)).await?;
        body.id.ok_or_else(|| Error::not_a_registry(&self.name, 200, b"without an ID"))
    }

    /// Checks whether the schema could be the next version.
    pub async fn check(
        &self,
        subject: &str,
        schema: &SchemaBody,
        normalize: bool,
    ) -> Result<CompatibilityBody> {
        let subject = encoded(subject);
        let normalize = flag("&normalize", normalize);
        let target = format!("/compatibility/subjects/{subject}/versions?verbose=true{normalize}");
        self.send(with_body("POST", target, schema)).await
    }

    /// Deletes a version, or all. Only soft-deleted versions can be deleted permanently.
    pub async fn delete(&self, subject: &str, version: Option<i32>, permanent: bool) -> Result<()> {
        let version = version.map(|number| format!("/versions/{number}")).unwrap_or_default();
        let subject = encoded(subject);
        let permanent = flag("?permanent", permanent);
        self.remove(format!("/subjects/{subject}{version}{permanent}")).await
    }

    /// The configuration that the scope has itself.
    pub async fn own_config(&self, scope: &str) -> Result<Option<Config>> {
        optional(self.get(setting("config", scope)).await)
    }

    /// The configuration that applies to the scope.
    pub async fn config(&self, scope: &str) -> Result<Config> {
        self.get(setting("config", scope) + "?defaultToGlobal=true").await
    }

    /// Sets the fields that `config` has.
    pub async fn set_config(&self, scope: &str, config: &Config) -> Result<()> {
        let request = with_body("PUT", setting("config", scope), &config.to_update());
        self.send::<IgnoredAny>(request).await.map(drop)
    }

    /// Removes the whole configuration of the scope.
    pub async fn unset_config(&self, scope: &str) -> Result<()> {
        optional(self.remove(setting("config", scope)).await).map(drop)
    }

    /// The mode that the scope has itself.
    pub async fn own_mode(&self, scope: &str) -> Result<Option<Mode>> {
        let body: Option<ModeBody> = optional(self.get(setting("mode", scope)).await)?;
        Ok(body.map(|body| body.mode))
    }

    /// The mode that applies to the scope.
    pub async fn mode(&self, scope: &str) -> Result<Mode> {
        let body: ModeBody = self.get(setting("mode", scope) + "?defaultToGlobal=true").await?;
        Ok(body.mode)
    }

    /// Sets the mode. With `force`, a scope with schemas accepts IMPORT.
    pub async fn set_mode(&self, scope: &str, mode: Mode, force: bool) -> Result<()> {
        let target = setting("mode", scope) + &flag("?force", force);
        self.send::<IgnoredAny>(with_body("PUT", target, &ModeBody { mode })).await.map(drop)
    }

    /// Removes the mode of the scope. Not all registries can do so for the default context, which gets READWRITE.
    pub async fn unset_mode(&self, scope: &str) -> Result<()> {
        match scope {
            "" => self.set_mode(scope, Mode::ReadWrite, false).await,
            _ => optional(self.remove(setting("mode", scope)).await).map(drop),
        }
    }

    fn complete(&self, subject: &str, mut body: SchemaBody) -> Result<SchemaBody> {
        if body.id.is_none() || body.version.is_none() {
            return Err(Error::not_a_registry(&self.name, 200, b"without an ID or version"));
        }
        body.subject.get_or_insert_with(|| subject.to_owned());
        Ok(body)
    }
}

/// `None` for an object that does not exist.
fn optional<T>(result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(error) if error.cause == Cause::NotFound => Ok(None),
        result => result.map(Some),
    }
}

fn with_body(method: &'static str, target: String, body: &impl Serialize) -> Request {
    Request { method, target, body: serde_json::to_string(body).ok() }
}

fn setting(name: &str, scope: &str) -> String {
    if scope.is_empty() { format!("/{name}") } else { format!("/{name}/{}", encoded(scope)) }
}

fn flag(name: &str, is_set: bool) -> String {
    if is_set { format!("{name}=true") } else { String::new() }
}

fn encoded(part: &str) -> String {
    // A URL resolves these segments, also with escapes. With its context, the name is the same subject.
    let context = if matches!(part, "." | "..") { ":.:" } else { "" };
    let mut text = String::new();
    chronik_env::http::encode(&format!("{context}{part}"), &mut text);
    text
}
