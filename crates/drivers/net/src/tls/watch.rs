//! Watch of the stores of a listener: activates changed stores, and closes connections after a certificate
//! authority was removed.

use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use tokio::time::sleep;

use super::{TlsListener, listener::Reload, revocation::Revocation};
use crate::{CloseReason, ListenerInfo, Metrics, open_connections::OpenConnections};

/// The interval of checks for changes.
const INTERVAL: Duration = Duration::from_secs(10);

/// Watches the stores of `listener` forever.
pub(crate) async fn watch(
    tls: Arc<TlsListener>,
    listener: &ListenerInfo,
    connections: &OpenConnections,
    metrics: &Metrics,
) {
    let name = &listener.name;
    let mut revocation = Revocation::default();
    let mut valid = true;
    loop {
        let reload = next_reload(&tls, name, valid).await;
        if let Reload::Replaced { previous, active } = &reload {
            revocation.on_change(&previous.trusted, &active.trusted, connections.last_id());
        }
        let now_valid = reload.is_valid();
        if now_valid != valid {
            let failed = &metrics.tls_reload_failed;
            if now_valid {
                failed.fetch_sub(1, Relaxed)
            } else {
                failed.fetch_add(1, Relaxed)
            };
            valid = now_valid;
        }
        if revocation.is_active() {
            let last = revocation.last_connection;
            let open = connections.authenticated(name, last);
            for connection in open.iter().take(revocation.tick(open.len())) {
                connection.drain_with(CloseReason::Untrusted);
            }
        }
    }
}

/// Waits for the next check of the stores, and logs changes. `was_valid` is the result of the previous check.
pub(super) async fn next_reload(tls: &Arc<TlsListener>, listener: &str, was_valid: bool) -> Reload {
    sleep(INTERVAL).await;
    let stores = Arc::clone(tls);
    let reload = chronik_env::blocking(move || stores.reload()).await;
    match &reload {
        Reload::Replaced { .. } => tracing::info!(listener, "new keys and certificates are active"),
        Reload::Invalid(error) if was_valid => {
            tracing::error!(listener, %error, "the previous keys and certificates stay active");
        }
        Reload::Unchanged { .. } | Reload::Invalid(_) => {}
    }
    reload
}
