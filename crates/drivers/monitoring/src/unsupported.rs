//! Requests in versions that this broker does not support. Their clients see only the end of the connection, so the
//! operator must learn the reason.

use std::collections::BTreeMap;
use std::time::Duration;

use chronik_env::LogLimit;
use chronik_net::Connection;
use chronik_protocol::api::ApiKey;
use chronik_protocol::header::RequestPrefix;
use chronik_types::Monotonic;
use parking_lot::Mutex;

use crate::Monitoring;

/// The time for which a refusal is reported.
const MEMORY: Duration = Duration::from_secs(600);
/// Limit of the characters of a client ID in a sentence.
const NAME_CHARS_MAX: usize = 100;

/// The last refusal of each API.
#[derive(Default)]
pub(crate) struct UnsupportedRequests {
    last: Mutex<BTreeMap<i16, (Monotonic, String)>>,
    log: LogLimit,
}

impl UnsupportedRequests {
    /// A sentence for each API that was refused recently.
    pub fn recent(&self, now: Monotonic) -> Vec<String> {
        let mut last = self.last.lock();
        last.retain(|_, (at, _)| now.since(*at) < MEMORY);
        last.values().map(|(_, text)| text.clone()).collect()
    }
}

/// Records the refusal of the request in `frame`.
pub fn refuse(
    monitoring: &Monitoring,
    connection: &Connection,
    (key, prefix): (ApiKey, RequestPrefix),
    frame: &[u8],
) {
    // Clients choose the name, and terminals show the sentence.
    let id = client_id(frame).unwrap_or_default();
    let client: String = id.escape_debug().take(NAME_CHARS_MAX).collect();
    let host = connection.peer.ip();
    let api = key.name();
    let version = prefix.api_version;
    let min = key.api().min;
    let max = key.api().max;

    let requests = &monitoring.unsupported_requests;
    if requests.log.allows(&*monitoring.core.env.clock) {
        tracing::warn!(%client, %host, api, version, min, max, "unsupported version of a request; closing the connection");
    }

    let text = format!(
        "Client \"{client}\" at {host} sent {api} in version {version}; supported are {min} to {max}."
    );
    requests.last.lock().insert(prefix.api_key, (monitoring.core.now(), text));
}

/// The client ID has the same place and form in all versions.
fn client_id(frame: &[u8]) -> Option<&str> {
    let (length, rest) = frame.get(RequestPrefix::BYTES..)?.split_first_chunk()?;
    let length = usize::try_from(i16::from_be_bytes(*length)).ok()?;
    str::from_utf8(rest.get(..length)?).ok()
}
