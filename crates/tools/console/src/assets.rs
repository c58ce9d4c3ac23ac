//! Delivery of the pages. Their files have an address with a hash of all files, so that browsers keep them.
//!
//! Debug builds read the files from disk for each request.

use std::{borrow::Cow, io::Write as _, sync::OnceLock};

use aws_lc_rs::digest::{SHA256, digest};
use axum::{
    body::Body,
    http::{HeaderValue, Method, Request, StatusCode, header},
    response::{IntoResponse, Response},
};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use flate2::{Compression, write::GzEncoder};
use rust_embed::{EmbeddedFile, RustEmbed};

use crate::{failure::ApiError, prefix};

const INDEX: &str = "index.html";
/// The place in `index.html` that is replaced by the address of the files.
const PLACEHOLDER: &str = "{{assets}}";

#[derive(RustEmbed)]
#[folder = "web/"]
#[include = "*.css"]
#[include = "*.html"]
#[include = "*.js"]
#[include = "*.mjs"]
#[include = "*.svg"]
struct Files;

/// Responds with a file, or with the document that shows all pages.
pub(crate) async fn serve(request: Request<Body>) -> Response {
    if !matches!(*request.method(), Method::GET | Method::HEAD) {
        return StatusCode::METHOD_NOT_ALLOWED.into_response();
    }
    let is_compressed = request
        .headers()
        .get(header::ACCEPT_ENCODING)
        .and_then(|value| value.to_str().ok())
        .is_some_and(|value| value.contains("gzip"));
    let path = request.uri().path();
    match path.strip_prefix("/assets/").and_then(|path| path.split_once('/')) {
        Some((version, name)) => asset(version, name, is_compressed),
        None if path.starts_with("/assets/") => missing(),
        None => document(prefix::of(request.headers())),
    }
}

fn missing() -> Response {
    ApiError::new(StatusCode::NOT_FOUND, "this file does not exist").into_response()
}

fn asset(version: &str, name: &str, is_compressed: bool) -> Response {
    let Some(file) = Files::get(name) else { return missing() };
    let kind = match name.rsplit_once('.').map_or("", |(_, ending)| ending) {
        "css" => "text/css; charset=utf-8",
        "js" | "mjs" => "text/javascript; charset=utf-8",
        "svg" => "image/svg+xml",
        _ => return missing(),
    };

    // During an upgrade, a balancer can send the request for a file of one release to a node of the other.
    let is_final = !cfg!(debug_assertions) && version == hash();
    let caching = if is_final { "public, max-age=31536000, immutable" } else { "no-cache" };
    let headers = [
        (header::CONTENT_TYPE, kind),
        (header::CACHE_CONTROL, caching),
        (header::VARY, "accept-encoding"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    match is_compressed.then(|| compress(&file.data)).flatten() {
        Some(compressed) => {
            (headers, [(header::CONTENT_ENCODING, "gzip")], compressed).into_response()
        }
        None => (headers, file.data).into_response(),
    }
}

fn compress(bytes: &[u8]) -> Option<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(bytes).ok()?;
    encoder.finish().ok()
}

fn document(prefix: &str) -> Response {
    let Some(index) = Files::get(INDEX) else { return missing() };
    let text = String::from_utf8_lossy(&index.data);
    let text = text.replace(PLACEHOLDER, &format!("{prefix}/assets/{}", hash()));
    let policy = policy(&text);
    let headers = [
        (header::CONTENT_TYPE, HeaderValue::from_static("text/html; charset=utf-8")),
        (header::CACHE_CONTROL, HeaderValue::from_static("no-cache")),
        (header::CONTENT_SECURITY_POLICY, policy),
        (header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
        (header::REFERRER_POLICY, HeaderValue::from_static("no-referrer")),
        (header::X_FRAME_OPTIONS, HeaderValue::from_static("DENY")),
    ];
    (headers, text).into_response()
}

/// The policy allows own files, and the import map by its hash.
fn policy(document: &str) -> HeaderValue {
    let map = document
        .split_once("<script type=\"importmap\">")
        .and_then(|(_, rest)| rest.split_once("</script>"));
    let map = map
        .map(|(map, _)| format!(" 'sha256-{}'", STANDARD.encode(digest(&SHA256, map.as_bytes()))));
    let policy = format!(
        "default-src 'none'; script-src 'self'{}; style-src 'self'; img-src 'self' data:; connect-src 'self'; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
        map.unwrap_or_default()
    );
    HeaderValue::try_from(policy).unwrap_or(HeaderValue::from_static("default-src 'none'"))
}

/// A hash of all files.
fn hash() -> Cow<'static, str> {
    static HASH: OnceLock<String> = OnceLock::new();
    if cfg!(debug_assertions) {
        return "debug".into();
    }
    let calculate = || {
        let files: Vec<EmbeddedFile> = Files::iter().filter_map(|name| Files::get(&name)).collect();
        let hashes: Vec<u8> = files.iter().flat_map(|file| file.metadata.sha256_hash()).collect();
        let hash = digest(&SHA256, &hashes);
        hex::encode(hash).split_at(16).0.to_owned()
    };
    HASH.get_or_init(calculate).as_str().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_import_map_is_an_allowed_inline_script() {
        let policy = policy("<script type=\"importmap\">{}</script>");
        let policy = policy.to_str().unwrap();
        // SHA-256 of `{}`.
        assert!(
            policy.contains(
                "script-src 'self' 'sha256-RBNvo1WzZ4oRRq0W9+hknpT7T8If536DEMBg9hyq/4o='; "
            )
        );
        assert!(!policy.contains("unsafe"));
    }
}
