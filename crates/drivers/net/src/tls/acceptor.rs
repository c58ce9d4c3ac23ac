//! TLS for a listener with another protocol than Kafka's, with the same stores and the same reload.

use std::{io, sync::Arc, time::Duration};

use chronik_config::Tls;
use chronik_env::Disk;
use chronik_security::Principal;
use tokio::io::{AsyncRead, AsyncWrite};
pub use tokio_rustls::server::TlsStream;

use super::{TlsError, TlsListener, watch::next_reload};

/// Performs the server side of handshakes. Clones share the active stores.
#[derive(Clone)]
pub struct TlsAcceptor(pub(super) Arc<TlsListener>);

impl TlsAcceptor {
    /// Loads the stores. Clients connect at `advertised_host`.
    ///
    /// # Errors
    /// See [`TlsError`].
    pub fn load(
        settings: Arc<Tls>,
        advertised_host: &str,
        disk: Arc<dyn Disk>,
    ) -> Result<Self, TlsError> {
        Ok(Self(Arc::new(TlsListener::load(settings, advertised_host, None, disk)?)))
    }

    /// Performs a handshake with the active stores, without a time limit. Also returns the principal of a client with a
    /// certificate.
    ///
    /// # Errors
    /// The handshake has failed, or the certificate has no valid name.
    pub async fn accept<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        stream: S,
    ) -> io::Result<(TlsStream<S>, Option<Principal>)> {
        let stream = tokio_rustls::TlsAcceptor::from(self.0.config()).accept(stream).await?;
        let principal = self.0.client_of(&stream).map_err(io::Error::other)?;
        Ok((stream, principal))
    }

    /// Completes at the first check that misses one of the certificates that are trusted at this call.
    pub fn next_revocation(&self, interval: Duration) -> impl Future<Output = ()> + use<'_> {
        let before = self.0.active();
        async move {
            while before.trusted.is_subset(&self.0.active().trusted) {
                tokio::time::sleep(interval).await;
            }
        }
    }

    /// Activates changed stores forever. `listener` is the name in log lines.
    pub async fn watch(self, listener: &str) {
        let mut is_valid = true;
        loop {
            is_valid = next_reload(&self.0, listener, is_valid).await.is_valid();
        }
    }
}
