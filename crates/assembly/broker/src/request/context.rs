//! Request context: the broker, and the header and connection of a request.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use chronik_controller::{Request, Response};
use chronik_core::controller::forwarding::AuthorizedRequest;
use chronik_core::controller::{ControllerError, RETRY_BACKOFF};
use chronik_core::metrics::racks::TrafficKind;
use chronik_net::Connection;
use chronik_protocol::api::ApiKey;
use chronik_types::Monotonic;

use crate::Broker;
use crate::authorization::LastDenial;
use crate::request::phase_timer::PhaseTimer;

/// The context of one request. A clone allocates nothing, so that a deferred response can keep one.
#[derive(Clone)]
pub(crate) struct RequestContext {
    /// The broker that received the request.
    pub broker: Arc<Broker>,
    /// The API of the request. It supports `version`.
    pub api_key: ApiKey,
    /// The version of the request and of its response.
    pub version: i16,
    /// Copied into the response header.
    pub correlation_id: i32,
    /// The client ID in the request header: neither unique nor verified.
    pub client_id: Option<Arc<str>>,
    /// The connection on which the request arrived.
    pub connection: Arc<Connection>,
    /// The time when the last byte of the frame arrived.
    pub received: Monotonic,
    /// Measures the phases of some requests.
    pub phase_timer: Option<Arc<PhaseTimer>>,
    /// The fingerprint of the access control entries with which the request is authorized; `None` if they do not
    /// apply to the client.
    pub acls: Option<u64>,
    /// Set if the request must be authorized again, because the entries have changed.
    pub rights_changed: OnceLock<()>,
    /// For the audit log.
    pub last_denial: LastDenial,
}

/// The time for which a request is authorized again when the entries change.
const AUTHORIZATION_TIMEOUT: Duration = Duration::from_secs(30);

impl RequestContext {
    /// Adds bytes of records to the traffic between racks. `rack` is that in the request, if it has one.
    pub fn count_rack_traffic(&self, kind: TrafficKind, rack: Option<&str>, bytes: u64) {
        let racks = &self.broker.metrics.racks;
        let own = self.broker.options.rack.as_deref();
        racks.count(kind, racks.of_client(own, self.connection.peer.ip(), rack), bytes);
    }

    /// Sends a change to the active controller, which carries it out only if the access control entries are the same
    /// as at the authorization of this request. Otherwise a client could make changes after its rights were revoked.
    ///
    /// # Errors
    /// If there is no response; the request may have been carried out.
    pub async fn send_change(
        &self,
        request: Request,
        deadline: Monotonic,
    ) -> Result<Response, ControllerError> {
        let change = super::audit::describe(&request, &self.broker.image());
        let principal = Some(Arc::clone(self.principal().as_shared()));
        let request = AuthorizedRequest { request, acls: self.acls, principal };

        let response = {
            let pending = change.as_ref().map(|change| self.begin_change(change));
            let response = self.broker.controller.send_authorized(request, deadline).await;
            if let Some(pending) = pending {
                pending.settle();
            }
            response
        };

        if matches!(response, Err(ControllerError::RightsChanged)) {
            let mut committed = self.broker.committed.clone();
            let changed = committed
                .wait_for(|committed| self.acls != Some(committed.image.acls().fingerprint()));
            // The change may never be committed.
            let _ = tokio::time::timeout(RETRY_BACKOFF, changed).await;
            let _ = self.rights_changed.set(());
        } else if let Some(change) = change {
            self.record_response(change, &response);
        }
        response
    }

    /// Whether the output of the handler must be dropped and the request authorized again.
    pub fn must_authorize_again(&mut self) -> bool {
        self.rights_changed.take().is_some()
            && self.broker.now().since(self.received) < AUTHORIZATION_TIMEOUT
    }
}
