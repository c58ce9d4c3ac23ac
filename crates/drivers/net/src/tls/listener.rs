//! TLS of one listener: handshakes with the active configuration, and its replacement when the stores change.

use std::{collections::BTreeSet, io, ops::Range, sync::Arc};

use chronik_config::{Store, Tls};
use chronik_env::{Disk, net::TcpStream};
use chronik_security::{Principal, PrincipalMapping, certificate_name, tls::describe};
use chronik_types::Timestamp;
use parking_lot::Mutex;
use rustls::{ClientConfig, InvalidMessage, ServerConfig, server::Acceptor};
use tokio_rustls::{LazyConfigAcceptor, server::TlsStream};

use super::server_config::{
    LoadedTls, StoreBytes, TlsError, build, check_renewal, read_stores, warning_of_node,
};
use crate::handshakes::PendingConnection;

/// The handshake of a connection failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TlsHandshakeError {
    #[error("{}", describe(.0, "client"))]
    Io(#[from] io::Error),
    #[error("the client does not use TLS; set its security.protocol to SSL")]
    NotTls,
    #[error(transparent)]
    Subject(#[from] certificate_name::InvalidSubject),
    #[error("no rule of ssl.principal.mapping.rules matches {0:?}")]
    NoMappingRule(String),
    #[error(transparent)]
    Name(#[from] chronik_security::InvalidName),
}

/// The TLS settings and the active configuration of a listener.
pub(crate) struct TlsListener {
    settings: Arc<Tls>,
    /// The name or address at which clients connect; empty if they do not check it.
    advertised_host: String,
    /// The principals of other nodes, if they authenticate with certificates.
    nodes: Option<Arc<BTreeSet<String>>>,
    disk: Arc<dyn Disk>,
    state: Mutex<TlsState>,
}

struct TlsState {
    active: Arc<LoadedTls>,
    /// The stores that were read last, and whether they are valid.
    last_read: (StoreBytes, bool),
    /// The reason why the stores on the disk are not the active ones.
    rejection: Option<String>,
}

/// The result of [`TlsListener::reload`].
pub(super) enum Reload {
    /// The stores have not changed since the last call, in which they were `valid` or not.
    Unchanged { valid: bool },
    /// The new configuration is active. Contains the previous one.
    Replaced { previous: Arc<LoadedTls>, active: Arc<LoadedTls> },
    /// The new stores are invalid, and the previous configuration stays active.
    Invalid(TlsError),
}

impl Reload {
    /// Whether the stores on disk are the active ones.
    pub(super) fn is_valid(&self) -> bool {
        matches!(self, Self::Unchanged { valid: true } | Self::Replaced { .. })
    }
}

impl TlsListener {
    /// Loads the stores.
    pub(crate) fn load(
        settings: Arc<Tls>,
        advertised_host: &str,
        nodes: Option<Arc<BTreeSet<String>>>,
        disk: Arc<dyn Disk>,
    ) -> Result<Self, TlsError> {
        let stores = read_stores(&settings, &*disk)?;
        let active = Arc::new(build(&settings, nodes.as_ref(), &stores)?);
        if let Some(warning) = warning_of_node(&settings, &active) {
            tracing::warn!("{warning}");
        }

        let state = Mutex::new(TlsState { active, last_read: (stores, true), rejection: None });
        Ok(Self { settings, advertised_host: advertised_host.to_owned(), nodes, disk, state })
    }

    /// Whether both listeners read the same stores.
    pub(super) fn has_stores_of(&self, other: &Self) -> bool {
        let place = |store: &Store| match store {
            Store::File { path, .. } => Some(path.clone()),
            Store::Pem(_) => None,
        };
        let places = |tls: &Tls| (place(&tls.key_store), tls.trust_store.as_ref().map(place));
        places(&self.settings) == places(&other.settings) && self.active().own == other.active().own
    }

    /// Loads the stores again if they have changed. Blocks on the disk.
    pub(super) fn reload(&self) -> Reload {
        let reload = self.activate_changed_stores();
        match &reload {
            Reload::Invalid(error) => self.state.lock().rejection = Some(error.to_string()),
            Reload::Unchanged { valid: false } => {}
            Reload::Unchanged { valid: true } | Reload::Replaced { .. } => {
                self.state.lock().rejection = None
            }
        }
        reload
    }

    /// The reason why the last reload has kept the previous stores.
    pub(crate) fn rejection(&self) -> Option<String> {
        self.state.lock().rejection.clone()
    }

    fn activate_changed_stores(&self) -> Reload {
        let stores = match read_stores(&self.settings, &*self.disk) {
            Ok(stores) => stores,
            Err(error) => return Reload::Invalid(error),
        };
        let valid = {
            let state = self.state.lock();
            (stores == state.last_read.0).then_some(state.last_read.1)
        };
        if let Some(valid) = valid {
            return Reload::Unchanged { valid };
        }
        let built = build(&self.settings, self.nodes.as_ref(), &stores).and_then(|new| {
            check_renewal(&self.settings, &self.advertised_host, &self.active(), &new)?;
            Ok(Arc::new(new))
        });
        let mut state = self.state.lock();
        state.last_read = (stores, built.is_ok());
        match built {
            Ok(active) => {
                let previous = std::mem::replace(&mut state.active, Arc::clone(&active));
                Reload::Replaced { previous, active }
            }
            Err(error) => Reload::Invalid(error),
        }
    }

    /// Performs the server side of the handshake. Returns the principal of a client with a certificate.
    pub(crate) async fn accept(
        &self,
        stream: TcpStream,
        place: &PendingConnection,
    ) -> Result<(TlsStream<TcpStream>, Option<Principal>), TlsHandshakeError> {
        let hello = LazyConfigAcceptor::new(Acceptor::default(), stream);
        let hello = hello.await.map_err(handshake_error)?;
        let config = self.config();
        let accepted = place.exchange_keys(|| hello.into_stream(config)).await;
        let accepted = accepted.ok_or(io::ErrorKind::ConnectionAborted).map_err(io::Error::from)?;
        let stream = accepted.await.map_err(handshake_error)?;
        let principal = self.client_of(&stream)?;
        Ok((stream, principal))
    }

    /// The principal of a client with a certificate.
    pub(super) fn client_of<S>(
        &self,
        stream: &TlsStream<S>,
    ) -> Result<Option<Principal>, TlsHandshakeError> {
        let (_, session) = stream.get_ref();
        let certificate = session.peer_certificates().and_then(|chain| chain.first());
        certificate.map(|own| principal(&self.settings.principal_mapping, own)).transpose()
    }

    /// The active configuration for handshakes.
    pub(super) fn config(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.state.lock().active.config)
    }

    /// The active stores.
    pub(super) fn active(&self) -> Arc<LoadedTls> {
        Arc::clone(&self.state.lock().active)
    }

    /// The validity of the active certificate.
    pub(crate) fn validity(&self) -> Option<Range<Timestamp>> {
        self.state.lock().active.validity.clone()
    }

    /// The active configuration for connections to other nodes, if they authenticate with certificates.
    pub(crate) fn node_client(&self) -> Option<Arc<ClientConfig>> {
        self.state.lock().active.node_client.clone()
    }
}

/// The principal of a certificate.
pub(super) fn principal(
    mapping: &PrincipalMapping,
    certificate: &[u8],
) -> Result<Principal, TlsHandshakeError> {
    let subject = certificate_name::subject(certificate)?;
    match mapping.apply(&subject) {
        Some(name) => Ok(Principal::authenticated(&name)?),
        None => Err(TlsHandshakeError::NoMappingRule(subject)),
    }
}

fn handshake_error(error: io::Error) -> TlsHandshakeError {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref());
    match inner {
        Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType)) => {
            TlsHandshakeError::NotTls
        }
        _ => TlsHandshakeError::Io(error),
    }
}
