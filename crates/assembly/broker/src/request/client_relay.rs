//! Requests of clients while the image of this broker is outdated (`node::outdated_image`).
//!
//! A broker with a newer image responds to the requests for leaders and coordinators, so that clients find them
//! although they keep asking this node. A request for a leader or coordinator closes the connection.
//!
//! **Invariant:** the other broker checks the rights of the client, and never relays the request again.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use chronik_core::control::{self, kind};
use chronik_net::{Connection, ListenerInfo, RequestFrame, ServiceResponse};
use chronik_peer::Message;
use chronik_protocol::api::ApiKey;
use chronik_protocol::header::RequestPrefix;
use chronik_security::{Groups, Principal};

use crate::request::context::RequestContext;
use crate::request::router;
use crate::{Broker, mutations};

const TIMEOUT: Duration = Duration::from_secs(2);

/// The connection of a relayed request, which is the payload.
#[derive(Clone, Debug)]
pub(crate) struct ClientRequest {
    pub listener: String,
    /// The IP address and port of the client.
    pub address: String,
    /// `None` for an anonymous client.
    pub user: Option<String>,
    /// The groups of the user, without their type.
    pub groups: Vec<String>,
}

impl ClientRequest {
    /// The message that relays a frame of this connection, in a protocol version.
    pub fn message(connection: &Connection, frame: Bytes, version: u32) -> Message {
        let groups = match mutations::relay_without_groups() {
            true => Groups::default(),
            false => connection.rights.lock().principal().groups().clone(),
        };
        let request = Self {
            listener: connection.listener.name.clone(),
            address: connection.peer.to_string(),
            user: connection.principal().map(|principal| principal.name().to_owned()),
            groups: groups.names().map(str::to_owned).collect(),
        };
        control::encode(kind::CLIENT_REQUEST, &request, version).with_payload(vec![frame])
    }
}

fn is_relayed(api: ApiKey) -> bool {
    matches!(api, ApiKey::Metadata | ApiKey::FindCoordinator | ApiKey::DescribeTopicPartitions)
}

/// Whether an outdated broker handles this request itself: it needs no leadership, and tools send it to each broker.
pub(super) fn is_local(api: ApiKey) -> bool {
    api.is_controller_api()
        || (api.is_private() && api.name().starts_with("Describe"))
        || matches!(
            api,
            ApiKey::DescribeLogDirs
                | ApiKey::ListConfigResources
                | ApiKey::ListGroups
                | ApiKey::ListTransactions
        )
}

/// The response of another broker to any other request; `None` closes the connection.
pub(super) async fn relay(ctx: &RequestContext, frame: Bytes) -> Option<ServiceResponse> {
    let broker = &ctx.broker;
    let connection = &ctx.connection;
    if !is_relayed(ctx.api_key) {
        return None;
    }

    let source = broker.outdated_image.source()?;
    let request = |version| ClientRequest::message(connection, frame.clone(), version);
    let reply = broker.call_with(source, request, ctx.received.after(TIMEOUT));
    let reply = reply.await.ok().filter(|reply| reply.kind == kind::CLIENT_RESPONSE)?;
    (!reply.body().is_empty()).then(|| ServiceResponse::Ready(reply.payload.into()))
}

/// Handles [`kind::CLIENT_REQUEST`]; `None` if the message is malformed.
pub(crate) async fn handle(broker: &Arc<Broker>, message: &Message) -> Option<Message> {
    let ClientRequest { listener, address, user, groups } =
        control::decode_request(kind::CLIENT_REQUEST, message).ok()?;
    let frame = message.body();
    let api = ApiKey::from_i16(RequestPrefix::parse(&frame).ok()?.api_key)?;
    if !is_relayed(api) {
        return None;
    }

    let address = address.parse().ok()?;
    // The handlers of these requests use only the name.
    let listener = ListenerInfo {
        name: listener,
        advertised_host: String::new(),
        advertised_port: 0,
        address,
        internal: false,
        controller: false,
        sasl: false,
    };
    let connection = Connection::detached(address, listener);
    if let Some(user) = user {
        let groups = Groups::new(groups).ok()?;
        connection.set_principal(Principal::authenticated(&user).ok()?.with_groups(groups));
    }

    let response = if broker.is_outdated() {
        None
    } else {
        let frame = RequestFrame::detached(BytesMut::from(frame.as_ref()));
        match Box::pin(router::route(broker, &connection, frame)).await {
            ServiceResponse::Ready(response) => Some(response),
            ServiceResponse::Deferred(response) => response.await,
            ServiceResponse::NoResponse | ServiceResponse::CloseConnection => None,
        }
    };
    let payload = response.into_iter().flatten().collect();
    Some(control::encode(kind::CLIENT_RESPONSE, &(), message.version).with_payload(payload))
}

chronik_core::messages! {
    struct ClientRequest { 1 = listener, 2 = address, 3 = user, 4 = groups }
}
