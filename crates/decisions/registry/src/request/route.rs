//! The table of routes.

use chronik_schema::framing::Guid;

use super::parameters::decode;
use super::{Associated, Parameters, Route, Selector, Shape, body};
use crate::subject::{self, ALL_CONTEXTS};
use crate::{Error, code};

/// The route and its scope.
pub(super) fn parse(
    method: &str,
    path: &str,
    parameters: &Parameters,
    body: &[u8],
) -> Result<(Route, String), Error> {
    let segments = path.split('/').filter(|segment| !segment.is_empty()).map(decode);
    let segments = segments.collect::<Result<Vec<_>, _>>()?;
    let segments: Vec<&str> = segments.iter().map(String::as_str).collect();

    let (context, segments) = match segments.as_slice() {
        ["contexts", name, rest @ ..] => (Some(parse_context(name)?), rest),
        all => (None, all),
    };

    let method = if method == "HEAD" { "GET" } else { method };
    let matched = match (method, segments, &context) {
        ("DELETE", [], Some(_)) => Some((Route::DeleteContext, "")),
        _ => find(method, segments, parameters, body)?,
    };
    let Some((route, scope)) = matched else {
        return Err(no_route(method, segments, parameters));
    };

    let lists_all = matches!(route, Route::ListSubjects)
        && context.is_none()
        && parameters.subject_prefix.is_none();
    let scope = if lists_all {
        ALL_CONTEXTS.to_owned()
    } else if scope.starts_with(ALL_CONTEXTS) {
        scope.to_owned()
    } else {
        subject::qualify(&context.unwrap_or_default(), scope).into_owned()
    };

    match route {
        Route::Register(_) => subject::check_subject(&scope)?,
        Route::SetConfig(_) | Route::SetMode(_) => subject::check_scope(&scope)?,
        _ => {}
    }
    Ok((route, scope))
}

/// The route and its scope as it was sent; `None` if no route has this method and path.
fn find<'a>(
    method: &str,
    segments: &[&'a str],
    parameters: &'a Parameters,
    body: &[u8],
) -> Result<Option<(Route, &'a str)>, Error> {
    let prefix = parameters.subject_prefix.as_deref().unwrap_or_default();
    let hint = parameters.subject.as_str();
    let second = segments.get(1).copied().unwrap_or_default();
    Ok(Some(match (method, segments) {
        ("GET" | "POST", []) => (Route::Root, ""),
        ("GET", ["v1", "metadata", "id"]) => (Route::ClusterId, ""),
        ("GET", ["v1", "metadata", "version"]) => (Route::ServerVersion, ""),
        ("GET", ["v1", "metadata", "deployment"]) => (Route::Deployment, ""),
        ("POST", ["v1", "adopt"]) => (Route::Adopt, ""),
        ("GET", ["contexts"]) => (Route::ListContexts, ""),

        ("GET", ["subjects"]) => (Route::ListSubjects, prefix),
        ("POST", ["subjects", _]) => (Route::LookUp(body::schema(body)?), second),
        ("DELETE", ["subjects", _]) => (Route::DeleteSubject, second),
        ("GET", ["subjects", _, "metadata"]) => (Route::GetByMetadata, second),
        ("GET", ["subjects", _, "versions"]) => (Route::ListVersions, second),
        ("POST", ["subjects", _, "versions"]) => (Route::Register(body::schema(body)?), second),
        ("GET", ["subjects", _, "versions", version]) => {
            (Route::GetVersion(selector(version)?, Shape::Object), second)
        }
        ("DELETE", ["subjects", _, "versions", version]) => {
            (Route::DeleteVersion(selector(version)?), second)
        }
        ("GET", ["subjects", _, "versions", version, "schema"]) => {
            (Route::GetVersion(selector(version)?, Shape::Text), second)
        }
        ("GET", ["subjects", _, "versions", version, "referencedby"]) => {
            (Route::ListReferrers(selector(version)?), second)
        }
        ("POST", ["compatibility", "subjects", subject, "versions"]) => {
            (Route::Check(None, body::schema(body)?), *subject)
        }
        ("POST", ["compatibility", "subjects", subject, "versions", version]) => {
            (Route::Check(Some(selector(version)?), body::schema(body)?), *subject)
        }

        ("GET", ["schemas"]) => (Route::ListSchemas, prefix),
        ("GET", ["schemas", "types"]) => (Route::Types, ""),
        ("GET", ["schemas", "ids", n]) => (Route::GetById(id(n)?, Shape::Object), hint),
        ("GET", ["schemas", "ids", n, "schema"]) => (Route::GetById(id(n)?, Shape::Text), hint),
        ("GET", ["schemas", "ids", n, "subjects"]) => (Route::ListSubjectsOfId(id(n)?), hint),
        ("GET", ["schemas", "ids", n, "versions"]) => (Route::ListVersionsOfId(id(n)?), hint),
        ("GET", ["schemas", "guids", text]) => (Route::GetByGuid(guid(text)?), ""),
        ("GET", ["schemas", "guids", text, "ids"]) => (Route::ListIdsOfGuid(guid(text)?), ""),

        ("GET", ["config"] | ["config", _]) => (Route::GetConfig, second),
        ("PUT", ["config"] | ["config", _]) => (Route::SetConfig(body::config(body)?), second),
        ("DELETE", ["config"] | ["config", _]) => (Route::DeleteConfig, second),
        ("GET", ["mode"] | ["mode", _]) => (Route::GetMode, second),
        ("PUT", ["mode"] | ["mode", _]) => (Route::SetMode(body::mode(body)?), second),
        ("DELETE", ["mode"] | ["mode", _]) => (Route::DeleteMode, second),

        ("GET", ["associations", "subjects", subject]) => {
            (Route::ListAssociations(Associated::Subject), *subject)
        }
        ("GET", ["associations", "resources", id]) => {
            (Route::ListAssociations(Associated::ResourceId((*id).to_owned())), "")
        }
        ("GET", ["associations", "resources", namespace, name]) => {
            let namespace = (*namespace).to_owned();
            let name = (*name).to_owned();
            (Route::ListAssociations(Associated::Resource { namespace, name }), "")
        }
        _ => return Ok(None),
    }))
}

/// The error for a request without a route: an unsupported feature, another method, or an unknown
/// path.
fn no_route(method: &str, segments: &[&str], parameters: &Parameters) -> Error {
    let unsupported =
        |code, what| Error::new(code, format!("This registry does not support {what}."));
    match segments {
        ["subjects", _, "versions", _, "tags"] => {
            return unsupported(code::NOT_PERMITTED, "changing tags");
        }
        [first, ..] if first.starts_with("associations") && method != "GET" => {
            return unsupported(code::NOT_PERMITTED, "changing associations");
        }
        ["exporters", ..] => return unsupported(code::UNKNOWN_ROUTE, "exporters"),
        ["dek-registry", ..] => return unsupported(code::UNKNOWN_ROUTE, "encryption keys"),
        _ => {}
    }

    let mut methods = vec!["GET", "POST", "PUT", "DELETE"];
    methods.retain(|method| !matches!(find(method, segments, parameters, b""), Ok(None)));
    if methods.is_empty() {
        let hint = if segments.len() > 2 { ". Write a slash in a subject as %2F." } else { "" };
        Error::new(code::UNKNOWN_ROUTE, format!("HTTP 404 Not Found{hint}"))
    } else {
        let message = format!("HTTP 405 Method Not Allowed. Use {}.", methods.join(" or "));
        Error::new(code::METHOD_NOT_ALLOWED, message)
    }
}

fn parse_context(name: &str) -> Result<String, Error> {
    subject::parse_context(name)
        .ok_or_else(|| Error::new(code::BAD_REQUEST, "The name of a context has no colon."))
}

fn selector(text: &str) -> Result<Selector, Error> {
    match text.trim().parse() {
        Ok(-1) => Ok(Selector::Latest),
        Ok(number @ 1..) => Ok(Selector::Number(number)),
        _ if text.trim().eq_ignore_ascii_case("latest") => Ok(Selector::Latest),
        _ => Err(Error::new(
            code::INVALID_VERSION,
            format!("Invalid version {text:?}. Use a number from 1 to {}, or latest.", i32::MAX),
        )),
    }
}

fn id(text: &str) -> Result<i32, Error> {
    text.parse().map_err(|_| Error::schema_not_found(text))
}

fn guid(text: &str) -> Result<Guid, Error> {
    Guid::parse(text).ok_or_else(|| Error::schema_not_found(text))
}
