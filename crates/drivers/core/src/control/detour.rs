//! Calls to other nodes, and their detours: calls between two active brokers whose link has failed pass through
//! the active controller. It reaches both, because it would fence them otherwise.
//!
//! **Invariants**
//! - A call is sent once. Its failure begins the detour, which the next attempt of the caller then takes.
//! - The receiver sees the controller as the sender, so only calls that do not depend on their sender take a detour.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_peer::{CallError, Channel, Message};
use chronik_types::{BrokerId, Monotonic};
use parking_lot::Mutex;

use crate::control::{self, Protobuf, kind};
use crate::{Core, mutations};

/// The calls that can take a detour.
const KINDS: [u16; 11] = [
    kind::ASK_TABLE_WRITER,
    kind::READ_FOR_TABLE,
    kind::ADD_PARTITIONS,
    kind::APPEND,
    kind::APPEND_DEAD_LETTERS,
    kind::APPEND_SCHEMAS,
    kind::DESCRIBE_UNREAD,
    kind::READ_INTACT,
    kind::READ_SCHEMAS,
    kind::SHARE_STATE,
    kind::WRITE_MARKERS,
];
/// The interval and the time limit of the attempts to connect directly.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// The maximum time limit of a call.
const TIMEOUT_MAX: Duration = Duration::from_secs(600);

/// The brokers that this one does not reach directly.
#[derive(Default)]
pub struct Detours(Arc<Mutex<BTreeSet<BrokerId>>>);

/// A call for another node. Its payload is that of the message.
#[derive(Clone, Debug)]
pub struct Detour {
    pub to: BrokerId,
    pub kind: u16,
    pub head: Vec<u8>,
    pub timeout_ms: u64,
}

impl Core {
    /// Sends a request to another node, and waits for the response. `request` gets the protocol version.
    pub async fn call_with(
        &self,
        to: BrokerId,
        request: impl Fn(u32) -> Message + Send + Sync,
        deadline: Monotonic,
    ) -> Result<Message, CallError> {
        self.controller.peers().call_with(to, Channel::Control, request, deadline).await
    }

    /// Sends a content in the protocol version of the connection. The call takes a detour if necessary and possible.
    pub async fn call(
        &self,
        to: BrokerId,
        (kind, content): (u16, &(impl Protobuf + Sync)),
        payload: Option<Bytes>,
        deadline: Monotonic,
    ) -> Result<Message, CallError> {
        let encode = |version| {
            control::encode(kind, content, version).with_payload(Vec::from_iter(payload.clone()))
        };
        let way = || if KINDS.contains(&kind) { self.way_to(to) } else { None };

        let has_detour = self.detours.0.lock().contains(&to);
        let controller = if has_detour { way() } else { None };
        let Some(controller) = controller else {
            let result = self.call_with(to, encode, deadline).await;
            if matches!(result, Err(CallError::NotSent(_))) && way().is_some() {
                self.begin_detour(to);
            }
            return result;
        };

        let timeout_ms = u64::try_from(deadline.since(self.now()).as_millis()).unwrap_or(u64::MAX);
        let wrap = |version| {
            let Message { head, payload, .. } = encode(version);
            let detour = Detour { to, kind, head: head.to_vec(), timeout_ms };
            control::encode(kind::DETOUR, &detour, version).with_payload(payload)
        };
        let reply = self.call_with(controller, wrap, deadline).await?;
        match control::decode_response(kind::DETOUR_FAILED, &reply) {
            Ok(reason) => Err(CallError::Unknown(reason)),
            Err(_) => Ok(reply),
        }
    }

    /// As [`Core::call`], without payloads. Returns the content of a response of the kind `response`.
    pub async fn ask<T: Protobuf>(
        &self,
        to: BrokerId,
        request: (u16, &(impl Protobuf + Sync)),
        response: u16,
        deadline: Monotonic,
    ) -> Result<T, CallError> {
        let reply = self.call(to, request, None, deadline).await;
        let content = reply.and_then(|reply| {
            control::decode_response(response, &reply)
                .map_err(|error| CallError::Unknown(error.to_string()))
        });
        content.inspect_err(
            |error| tracing::debug!(node = %to, kind = request.0, %error, "a call has failed"),
        )
    }

    /// The active controller, if it is a third node and reaches `to`.
    fn way_to(&self, to: BrokerId) -> Option<BrokerId> {
        let controller = self.metadata.leadership().leader?;
        let is_possible = ![to, self.options.node_id].contains(&controller)
            && self.committed.borrow().image.is_active(to)
            && !mutations::take_no_detours();
        is_possible.then_some(controller)
    }

    /// The detour lasts until the broker accepts a connection, or is not active.
    fn begin_detour(&self, to: BrokerId) {
        if !self.detours.0.lock().insert(to) {
            return;
        }
        tracing::info!(node = %to, "cannot reach a broker; calling it through the controller");

        let detours = Arc::downgrade(&self.detours.0);
        let peers = self.controller.peers().clone();
        let committed = self.committed.clone();
        tokio::spawn(async move {
            let is_needed = || detours.strong_count() > 0 && committed.borrow().image.is_active(to);
            while is_needed() && peers.is_listening(to, PROBE_INTERVAL).await != Some(true) {
                tokio::time::sleep(PROBE_INTERVAL).await;
            }
            if let Some(detours) = detours.upgrade() {
                detours.lock().remove(&to);
            }
        });
    }
}

/// Handles [`kind::DETOUR`]; `None` if the message is malformed.
pub async fn handle(core: &Core, message: &Message) -> Option<Message> {
    let Detour { to, kind, head, timeout_ms } =
        control::decode_request(kind::DETOUR, message).ok()?;
    if !KINDS.contains(&kind) {
        return None;
    }

    let request = Message::new(kind, head).with_payload(message.payload.clone());
    let timeout = Duration::from_millis(timeout_ms).min(TIMEOUT_MAX);
    let deadline = core.after(timeout);
    Some(match core.controller.peers().call(to, Channel::Control, request, deadline).await {
        Ok(reply) => reply,
        Err(error) => control::encode(kind::DETOUR_FAILED, &error.to_string(), message.version),
    })
}
