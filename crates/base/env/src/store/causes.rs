//! The causes in errors of the client library. Its errors for responses are private, so their texts are parsed.

use std::error::Error;

use object_store::client::{HttpError, HttpErrorKind};

use super::StoreError;
use super::StoreErrorKind::{self, Denied, NotFound, Other, Throttled};

const LINE_CHARS_MAX: usize = 600;

fn chain<'e>(error: &'e (dyn Error + 'static)) -> impl Iterator<Item = &'e (dyn Error + 'static)> {
    std::iter::successors(Some(error), |&error| error.source())
}

/// The first cause of this type.
pub(super) fn find<'e, T: Error + 'static>(error: &'e (dyn Error + 'static)) -> Option<&'e T> {
    chain(error).find_map(|cause| cause.downcast_ref())
}

/// The text of the last cause.
pub(super) fn innermost(error: &(dyn Error + 'static)) -> String {
    chain(error).last().map(ToString::to_string).unwrap_or_default()
}

/// A text of a server as one line of limited length.
pub(super) fn one_line(text: &str) -> String {
    let words = text.split(|c: char| c.is_whitespace() || c.is_control());
    let words: Vec<_> = words.filter(|word| !word.is_empty()).collect();
    words.join(" ").chars().take(LINE_CHARS_MAX).collect()
}

/// The error for a failed request to a source of credentials.
pub(super) fn of_login(error: &object_store::Error, source: &str) -> StoreError {
    let (kind, cause) = of_request(error, "it");
    // The permissions for the bucket play no part in a login.
    let cause = cause.replacen(NO_PERMISSION, "it refuses the login", 1);
    StoreError {
        kind: match kind {
            Throttled => Throttled,
            _ => StoreErrorKind::NoCredentials { is_refused: matches!(kind, NotFound | Denied) },
        },
        message: one_line(&format!("no credentials from {source}: {cause}")),
    }
}

/// The kind and the description of a failed request to `server`.
pub(super) fn of_request(error: &object_store::Error, server: &str) -> (StoreErrorKind, String) {
    let cause = innermost(error);
    if let Some((status, body)) = status_and_body(&cause) {
        return of_response(status, body);
    }

    // Azure deletes in batches, whose parts have their own status.
    match error {
        object_store::Error::NotFound { .. } => return (NotFound, cause),
        object_store::Error::PermissionDenied { .. }
        | object_store::Error::Unauthenticated { .. } => return (Denied, cause),
        _ => {}
    }

    let text = match find::<HttpError>(error).map(HttpError::kind) {
        Some(HttpErrorKind::Timeout) => format!("{server} does not respond in time"),
        Some(HttpErrorKind::Connect) if cause.contains("certificate") => format!(
            "cannot connect to {server}: {cause}; remote.log.storage.ca.location names the certificates to trust"
        ),
        Some(HttpErrorKind::Connect) => format!("cannot connect to {server}: {cause}"),
        Some(_) => format!("the request to {server} has failed: {cause}"),
        None if cause.starts_with("Received redirect without LOCATION") => {
            format!("{WRONG_REGION} (HTTP redirect)")
        }
        None => format!("unexpected response of {server}: {cause}"),
    };
    (Other, text)
}

/// Whether a write can have failed because the store does not know its storage class.
pub(super) fn can_refuse_class(error: &object_store::Error) -> bool {
    const CODES: [&str; 8] = [
        // S3, Google and compatible servers.
        "InvalidStorageClass",
        "InvalidArgument",
        "InvalidRequest",
        "NotImplemented",
        // Azure, for accounts without access tiers.
        "UnsupportedHeader",
        "InvalidHeaderValue",
        "InvalidBlobTier",
        "BlobAccessTierNotSupportedForAccountType",
    ];
    let cause = innermost(error);
    let code = status_and_body(&cause).and_then(|(_, body)| element(body, "Code"));
    code.is_some_and(|code| CODES.contains(&code.as_str()))
}

/// The parts of a response, if the text of a cause has one.
fn status_and_body(cause: &str) -> Option<(&str, &str)> {
    let response = cause.strip_prefix("Server returned non-2xx status code: ")?;
    Some(response.split_once(": ").unwrap_or((response, "")))
}

const NO_PERMISSION: &str = "the credentials lack a permission";
const WRONG_REGION: &str = "the bucket is in another region; correct remote.log.storage.region";

/// Only code and message of the body are shown, because its other elements can repeat the token of a session.
pub(super) fn of_response(status: &str, body: &str) -> (StoreErrorKind, String) {
    let code = element(body, "Code").or_else(|| field(body, &["/error", "/error/status"]));
    let message =
        element(body, "Message").or_else(|| field(body, &["/error_description", "/error/message"]));
    let number = status.split(' ').next().unwrap_or_default();
    let (kind, cause) = classify(code.as_deref().unwrap_or_default(), number, body);

    let details = [Some(format!("HTTP {status}")), code, message];
    let details: Vec<_> = details.into_iter().flatten().collect();
    (kind, format!("{cause} ({})", details.join(": ")))
}

/// The kind and the explanation of a refusal, by the error code of the service or else by the HTTP status.
fn classify(code: &str, status_number: &str, body: &str) -> (StoreErrorKind, &'static str) {
    match (code, status_number) {
        ("NoSuchBucket" | "ContainerNotFound", _) => {
            (Other, "the bucket does not exist; create it, or correct remote.log.storage.url")
        }
        ("InvalidAccessKeyId", _) => (Denied, "the access key is unknown"),
        ("SignatureDoesNotMatch", _) => (Denied, "the secret key is wrong"),
        ("AuthenticationFailed", _) => (Denied, "the key or the signature is wrong or has expired"),
        ("InvalidRequest" | "MissingContentMD5", _)
            if body.contains("Content-MD5") || body.contains("Content-Md5") =>
        {
            (Other, "the bucket requires checksums; set remote.log.storage.checksum=sha256")
        }
        (code, _) if code.starts_with("KMS.") && !code.contains("Throttling") => {
            (Denied, "the KMS key cannot be used; check remote.log.storage.kms.key and its policy")
        }
        ("InvalidObjectState" | "BlobArchived", _) => {
            (Other, "the object is in an archive class; restore it, and remove the lifecycle rule")
        }
        ("ExpiredToken" | "InvalidToken" | "InvalidIdentityToken", _) => {
            (Denied, "the token is not valid")
        }
        ("AuthorizationHeaderMalformed" | "InvalidRegion", _) => (Other, WRONG_REGION),
        ("RequestTimeTooSkewed", _) => (Other, "the clocks of this node and of the store differ"),
        (_, "401" | "403") => (Denied, NO_PERMISSION),
        (_, "404") => (NotFound, "not found"),
        (_, "416") => (NotFound, "the object is too short"),
        (_, "429" | "503") => (Throttled, "the server is overloaded or unavailable"),
        _ => (Other, "the server has refused the request"),
    }
}

/// The first text at one of these JSON pointers. Token services answer as in RFC 6749, and Google nests its errors.
fn field(json: &str, pointers: &[&str]) -> Option<String> {
    let document: serde_json::Value = serde_json::from_str(json).ok()?;
    pointers.iter().find_map(|pointer| Some(document.pointer(pointer)?.as_str()?.to_owned()))
}

/// The text of the first XML element with this name.
fn element(xml: &str, name: &str) -> Option<String> {
    let (_, rest) = xml.split_once(&format!("<{name}>"))?;
    let (text, _) = rest.split_once('<')?;
    let entities = [
        ("&apos;", "'"),
        ("&#39;", "'"),
        ("&quot;", "\""),
        ("&#34;", "\""),
        ("&lt;", "<"),
        ("&gt;", ">"),
        ("&amp;", "&"),
    ];
    Some(entities.iter().fold(text.to_owned(), |text, (from, to)| text.replace(from, to)))
}
