//! The files of tables, with GET and HEAD of S3. The session token stands for the user; signatures are not checked.

use std::{io, ops::Range, sync::Arc, time::Duration};

use axum::{
    body::Body,
    extract::Path,
    http::{Method, StatusCode, header},
    response::{IntoResponse, Response},
};
use futures_util::stream;

use super::Call;

/// The size of one read from the store.
const STEP_BYTES: u64 = 1 << 20;
/// The longest wait for the memory of a download. Readers repeat the request.
const WAIT_MAX: Duration = Duration::from_secs(10);

/// The downloads at a time. Each has one step in the connection and one on its way.
pub(super) fn downloads_max(memory_bytes: usize) -> usize {
    (memory_bytes / 4 / STEP_BYTES as usize).max(4)
}

/// An error in the form of S3. Its texts are constants, so they need no escaping in XML.
struct Refusal {
    status: StatusCode,
    code: &'static str,
    message: &'static str,
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let Self { status, code, message } = self;
        let body = format!(
            r#"<?xml version="1.0" encoding="UTF-8"?><Error><Code>{code}</Code><Message>{message}</Message></Error>"#
        );
        (status, [(header::CONTENT_TYPE, "application/xml")], body).into_response()
    }
}

const DENIED: Refusal = Refusal {
    status: StatusCode::FORBIDDEN,
    code: "AccessDenied",
    message: "Only the files of a table can be read, with its session token and the right to \
              read its topic.",
};
const UNAVAILABLE: Refusal = Refusal {
    status: StatusCode::SERVICE_UNAVAILABLE,
    code: "SlowDown",
    message: "The object store fails or the node is busy; see `chronik cluster health`.",
};
const MISSING: Refusal = Refusal {
    status: StatusCode::NOT_FOUND,
    code: "NoSuchKey",
    message: "The file is not in the store.",
};
const INVALID_RANGE: Refusal = Refusal {
    status: StatusCode::RANGE_NOT_SATISFIABLE,
    code: "InvalidRange",
    message: "The range is not within the file.",
};

/// The bytes that a `Range` header names; `None` if the file has none of them. The crate `headers` refuses a suffix that
/// is longer than the file, which RFC 9110 allows.
fn parse_range(text: &str, size: u64) -> Option<Range<u64>> {
    let range = match text.strip_prefix("bytes=")?.split_once('-')? {
        ("", last) => size.saturating_sub(last.parse().ok()?)..size,
        (first, "") => first.parse().ok()?..size,
        (first, last) => first.parse().ok()?..last.parse::<u64>().ok()?.saturating_add(1).min(size),
    };
    (!range.is_empty()).then_some(range)
}

pub(super) async fn get(call: Call, method: Method, Path(path): Path<String>) -> Response {
    serve(&call, &method, &path).await.into_response()
}

async fn serve(call: &Call, method: &Method, path: &str) -> Result<Response, Refusal> {
    let tables = call.catalog.tables.clone();
    // The bucket and its folder are those of the time at which the table was created.
    let (name, table, table_id) = tables.file_at(path).ok_or(DENIED)?;
    if tables.options().is_direct {
        return Err(DENIED);
    }
    let user = call.file_user(table_id).await.ok_or(DENIED)?;
    call.require_read(&user, table).map_err(|_| DENIED)?;

    let size = tables.size(name).await.map_err(|_| UNAVAILABLE)?.ok_or(MISSING)?;
    let part = match call.header("range") {
        Some(text) => Some(parse_range(text, size).ok_or(INVALID_RANGE)?),
        None => None,
    };
    let range = part.clone().unwrap_or(0..size);

    // No file name is used twice, so the name can be the ETag, and the date can be constant.
    let response = Response::builder()
        .header(header::CONTENT_LENGTH, range.end - range.start)
        .header(header::CONTENT_TYPE, "application/octet-stream")
        .header(header::ACCEPT_RANGES, "bytes")
        .header(header::ETAG, format!("\"{}\"", name.rsplit('/').next().unwrap_or_default()))
        .header(header::LAST_MODIFIED, "Thu, 01 Jan 2026 00:00:00 GMT");
    let response = match part {
        Some(Range { start, end }) => response
            .status(StatusCode::PARTIAL_CONTENT)
            .header(header::CONTENT_RANGE, format!("bytes {start}-{}/{size}", end - 1)),
        None => response,
    };

    if method == Method::HEAD {
        return response.body(Body::empty()).map_err(|_| UNAVAILABLE);
    }

    let memory =
        tokio::time::timeout(WAIT_MAX, Arc::clone(&call.catalog.downloads).acquire_owned())
            .await
            .map_err(|_| UNAVAILABLE)?;

    // The stream owns the permit, so the memory stays reserved until the download ends.
    let steps = stream::try_unfold(
        (tables, name.to_owned(), range, memory),
        async |(tables, name, range, memory)| {
            let step = range.start..range.end.min(range.start + STEP_BYTES);
            if step.is_empty() {
                return Ok::<_, io::Error>(None);
            }
            let bytes = tables.read(&name, step.clone()).await.map_err(io::Error::other)?;
            Ok(Some((bytes, (tables, name, step.end..range.end, memory))))
        },
    );
    response.body(Body::from_stream(steps)).map_err(|_| UNAVAILABLE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_stay_within_the_file() {
        let cases = [
            ("2-4", Some(2..5)),
            ("2-", Some(2..10)),
            ("-3", Some(7..10)),
            ("-30", Some(0..10)),
            ("8-18446744073709551615", Some(8..10)),
        ];
        for (text, range) in
            cases.into_iter().chain(["10-", "5-2", "-0", "1-2,4-5", "-"].map(|text| (text, None)))
        {
            assert_eq!(parse_range(&format!("bytes={text}"), 10), range, "{text}");
        }
    }
}
