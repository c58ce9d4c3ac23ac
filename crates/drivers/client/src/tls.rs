//! TLS of connections: trusted certificates, certificate of the client, verification of the broker.

use std::sync::Arc;
use std::{fmt, io};

use chronik_env::net::TcpStream;
use chronik_security::key_store::StoreContents;
use chronik_security::tls::{
    Expected, InvalidKey, NoTrustedCertificates, OwnKeys, Trust, Verifier,
};
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, Error};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// The stores of a client.
#[derive(Default)]
pub struct TlsSettings {
    /// The certificates of brokers or of their authorities; `None` for the authorities of the operating system.
    pub trusted: Option<StoreContents>,
    /// The key and certificate of the client.
    pub key: Option<StoreContents>,
    /// Accepts a trusted certificate of any host.
    pub any_host_name: bool,
}

/// Usable TLS settings.
#[derive(Clone, Debug)]
pub struct ClientTls {
    config: Arc<ClientConfig>,
    pub(crate) stores: Arc<Stores>,
}

/// The content of [`TlsSettings`] as DER, which a mirror passes on to brokers.
pub(crate) struct Stores {
    pub trusted: Option<Vec<Vec<u8>>>,
    /// Each key with its certificates.
    pub keys: Vec<(Vec<u8>, Vec<Vec<u8>>)>,
    pub any_host_name: bool,
}

impl fmt::Debug for Stores {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Stores")
    }
}

/// The settings cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum InvalidTls {
    /// The trust store is not usable.
    #[error("the trust store: {0}")]
    NoTrustedCertificates(#[from] NoTrustedCertificates),
    /// The key store is not usable.
    #[error("the key store: {0}")]
    Key(#[from] InvalidKey),
    /// The TLS library rejects its configuration.
    #[error(transparent)]
    Tls(#[from] Error),
}

impl ClientTls {
    /// Checks the settings.
    ///
    /// # Errors
    /// See [`InvalidTls`].
    pub fn new(settings: TlsSettings) -> Result<Self, InvalidTls> {
        let provider = Arc::new(aws_lc_rs::default_provider());
        let trusted = settings.trusted.map(|store| store.into_trusted().collect::<Vec<_>>());
        let der = |chain: &[CertificateDer<'_>]| chain.iter().map(|one| one.to_vec()).collect();
        let keys = settings.key.iter().flat_map(|store| &store.keys);
        let stores = Arc::new(Stores {
            trusted: trusted.as_deref().map(der),
            keys: keys.map(|entry| (entry.key.secret_der().to_vec(), der(&entry.chain))).collect(),
            any_host_name: settings.any_host_name,
        });
        let trust = match trusted {
            Some(certificates) => Trust::new(certificates)?,
            None => Trust::new(rustls_native_certs::load_native_certs().certs)?,
        };
        let verifier = Arc::new(Verifier(
            Arc::new(trust),
            Expected::Server { any_host_name: settings.any_host_name },
        ));
        let builder =
            ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions()?;
        let builder = builder.dangerous().with_custom_certificate_verifier(verifier);
        let config = match settings.key {
            Some(store) => builder.with_client_cert_resolver(Arc::new(OwnKeys::new(store.keys)?)),
            None => builder.with_no_client_auth(),
        };
        Ok(Self { config: Arc::new(config), stores })
    }

    /// The settings for connections with other protocols than Kafka's.
    #[must_use]
    pub fn config(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.config)
    }

    /// The settings for a web server of the cluster. It can be behind a proxy that has a certificate of a public
    /// authority, so those of the operating system are trusted too, if the name of the host is checked.
    ///
    /// # Errors
    /// See [`InvalidTls`].
    pub fn config_for_web(&self) -> Result<Arc<ClientConfig>, InvalidTls> {
        let Stores { trusted: Some(own), any_host_name: false, .. } = &*self.stores else {
            return Ok(self.config());
        };

        let mut trusted = rustls_native_certs::load_native_certs().certs;
        trusted.extend(own.iter().cloned().map(CertificateDer::from));
        let expected = Expected::Server { any_host_name: false };
        let verifier = Verifier(Arc::new(Trust::new(trusted)?), expected);

        let mut config = ClientConfig::clone(&self.config);
        config.dangerous().set_certificate_verifier(Arc::new(verifier));
        Ok(Arc::new(config))
    }

    pub(crate) async fn connect(
        &self,
        host: &str,
        stream: TcpStream,
    ) -> io::Result<TlsStream<TcpStream>> {
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        TlsConnector::from(Arc::clone(&self.config)).connect(name, stream).await
    }
}
