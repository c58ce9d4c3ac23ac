//! Requests of the REST API.

mod body;
mod parameters;
mod route;

use chronik_schema::framing::{Guid, SchemaId};

pub(crate) use self::parameters::Parameters;
use crate::api::{ConfigUpdate, Mode, SchemaBody};
use crate::{Error, Rights, SchemaImage, code};

/// The largest body of a request.
pub const REQUEST_BYTES_MAX: usize = 4 << 20;

/// A request whose route, parameters and body are well-formed.
#[derive(Clone, Debug)]
pub struct Request {
    pub(crate) route: Route,
    /// The normalized subject or context that it names; for a list, the prefix.
    pub(crate) scope: String,
    pub(crate) parameters: Parameters,
}

/// A version in a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Selector {
    Latest,
    Number(i32),
}

/// The form of a schema in a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shape {
    Object,
    Text,
}

/// The associations that a request lists.
#[derive(Clone, Debug)]
pub(crate) enum Associated {
    Subject,
    ResourceId(String),
    /// `-` matches any namespace or name.
    Resource {
        namespace: String,
        name: String,
    },
}

#[derive(Clone, Debug)]
pub(crate) enum Route {
    Root,
    Types,
    ClusterId,
    ServerVersion,
    Deployment,
    Adopt,
    ListSubjects,
    ListVersions,
    GetVersion(Selector, Shape),
    ListReferrers(Selector),
    GetByMetadata,
    Register(Box<SchemaBody>),
    LookUp(Box<SchemaBody>),
    /// Without a version, the level selects them.
    Check(Option<Selector>, Box<SchemaBody>),
    DeleteSubject,
    DeleteVersion(Selector),
    ListSchemas,
    GetById(i32, Shape),
    ListSubjectsOfId(i32),
    ListVersionsOfId(i32),
    GetByGuid(Guid),
    ListIdsOfGuid(Guid),
    GetConfig,
    SetConfig(Box<ConfigUpdate>),
    DeleteConfig,
    GetMode,
    /// `None` removes the mode.
    SetMode(Option<Mode>),
    DeleteMode,
    ListContexts,
    DeleteContext,
    ListAssociations(Associated),
}

impl Request {
    /// Parses a request. `path` and `query` are as they were sent, not decoded, and without `?`.
    ///
    /// # Errors
    /// The error to respond with, also for an unknown route or method.
    pub fn parse(method: &str, path: &str, query: &str, body: &[u8]) -> Result<Self, Error> {
        if body.len() > REQUEST_BYTES_MAX {
            let message = format!("The request has more than {} MiB.", REQUEST_BYTES_MAX >> 20);
            return Err(Error::new(code::TOO_LARGE, message));
        }
        let parameters = Parameters::parse(query)?;
        let (route, scope) = route::parse(method, path, &parameters, body)?;
        Ok(Self { route, scope, parameters })
    }

    /// For `POST /v1/adopt`, whether it is a dry run. It changes the configuration of the topic, so
    /// the driver responds to it, with [`SchemaImage::check_adoption`].
    #[must_use]
    pub fn adoption(&self) -> Option<bool> {
        matches!(self.route, Route::Adopt).then_some(self.parameters.dry_run)
    }

    /// The name of the operation, one of a few dozen, for metrics and the audit log.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self.route {
            Route::Root | Route::ClusterId | Route::ServerVersion | Route::Deployment => {
                "DescribeRegistry"
            }
            Route::Adopt => "AdoptSchemas",
            Route::Types => "ListSchemaTypes",
            Route::ListSubjects => "ListSubjects",
            Route::ListVersions => "ListSubjectVersions",
            Route::GetVersion(..) | Route::GetByMetadata => "GetSubjectVersion",
            Route::ListReferrers(_) => "ListSchemaReferrers",
            Route::Register(_) => "RegisterSchema",
            Route::LookUp(_) => "LookUpSchema",
            Route::Check(..) => "CheckSchemaCompatibility",
            Route::DeleteSubject => "DeleteSubject",
            Route::DeleteVersion(_) => "DeleteSubjectVersion",
            Route::ListSchemas => "ListSchemas",
            Route::GetById(..) | Route::GetByGuid(_) => "GetSchema",
            Route::ListSubjectsOfId(_) | Route::ListVersionsOfId(_) | Route::ListIdsOfGuid(_) => {
                "ListSchemaUses"
            }
            Route::GetConfig => "GetSchemaConfig",
            Route::SetConfig(_) => "SetSchemaConfig",
            Route::DeleteConfig => "DeleteSchemaConfig",
            Route::GetMode => "GetSchemaMode",
            Route::SetMode(_) => "SetSchemaMode",
            Route::DeleteMode => "DeleteSchemaMode",
            Route::ListContexts => "ListSchemaContexts",
            Route::DeleteContext => "DeleteSchemaContext",
            Route::ListAssociations(_) => "ListSchemaAssociations",
        }
    }

    /// Whether the response has the same schema for a current image: the request names a readable ID
    /// or GUID that `image` has, or needs no state.
    #[must_use]
    pub fn is_local(&self, image: &SchemaImage, rights: Rights<'_>) -> bool {
        let reader = crate::decision::Reader { image, rights };
        match self.route {
            Route::Root | Route::Types | Route::ClusterId => true,
            Route::ServerVersion | Route::Deployment => true,
            Route::GetById(id, _) if !self.parameters.fetch_max_id => {
                // Unless the subject itself has the ID, later records can select another context.
                let scope = image.resolve_alias(&self.scope);
                let is_certain = crate::subject::is_context(&scope)
                    || image
                        .find_use(SchemaId::Id(id), &scope)
                        .is_some_and(|(subject, _)| **subject == *scope);
                is_certain && reader.by_id(id, &scope).is_ok()
            }
            Route::GetByGuid(guid) => reader.by_guid(guid).is_ok(),
            _ => false,
        }
    }

    /// Whether the decision can parse schemas or visit many subjects.
    #[must_use]
    pub fn is_costly(&self) -> bool {
        !self.parameters.format.is_empty()
            || self.is_write()
            || matches!(
                self.route,
                Route::LookUp(_)
                    | Route::Check(..)
                    | Route::ListSubjects
                    | Route::ListSchemas
                    | Route::ListContexts
                    | Route::ListReferrers(_)
                    | Route::ListSubjectsOfId(_)
                    | Route::ListVersionsOfId(_)
            )
    }

    /// Whether the decision can have records.
    #[must_use]
    pub fn is_write(&self) -> bool {
        matches!(
            self.route,
            Route::Register(_)
                | Route::DeleteSubject
                | Route::DeleteVersion(_)
                | Route::SetConfig(_)
                | Route::DeleteConfig
                | Route::SetMode(_)
                | Route::DeleteMode
                | Route::DeleteContext
        )
    }
}
