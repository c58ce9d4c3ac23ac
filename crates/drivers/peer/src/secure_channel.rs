//! Secure channel between two nodes: TLS 1.3 with temporary raw public keys (RFC 7250), which encrypts but does not
//! authenticate. The proofs of `cluster_secret` authenticate both nodes and detect an attacker between them.
//!
//! In simulations, connections stay plain and the exporter value is constant.

use std::{fmt, io};

use tokio::io::{AsyncRead, AsyncWrite};

use crate::cluster_secret::ExporterValue;

/// The byte stream of a connection, encrypted or not.
pub(crate) trait Socket: AsyncRead + AsyncWrite + Unpin + Send + fmt::Debug {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send + fmt::Debug> Socket for T {}

/// See [`Socket`].
pub(crate) type BoxedSocket = Box<dyn Socket>;

#[cfg(chronik_sim)]
#[expect(clippy::unused_async, reason = "same signature as on a real machine")]
pub(crate) async fn connect(socket: BoxedSocket) -> io::Result<(BoxedSocket, ExporterValue)> {
    Ok((socket, ExporterValue::default()))
}

#[cfg(chronik_sim)]
#[expect(clippy::unused_async, reason = "same signature as on a real machine")]
pub(crate) async fn accept(socket: BoxedSocket) -> io::Result<(BoxedSocket, ExporterValue)> {
    Ok((socket, ExporterValue::default()))
}

#[cfg(not(chronik_sim))]
pub(crate) use tls::{accept, connect};

#[cfg(not(chronik_sim))]
mod tls {
    use std::{net::Ipv4Addr, sync::Arc};

    use aws_lc_rs::{rand::SystemRandom, signature::Ed25519KeyPair};
    use rustls::{
        ClientConfig, ConnectionCommon, DigitallySignedStruct, Error, PeerIncompatible,
        ServerConfig, SignatureScheme,
        client::{
            Resumption,
            danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        },
        crypto::{
            CryptoProvider, aws_lc_rs::default_provider, verify_tls13_signature_with_raw_key,
        },
        pki_types::{
            CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, ServerName, SubjectPublicKeyInfoDer,
            UnixTime,
        },
        server::{AlwaysResolvesServerRawPublicKeys, NoServerSessionStorage},
        sign::CertifiedKey,
        version::TLS13,
    };
    use tokio_rustls::{TlsAcceptor, TlsConnector};

    use super::{BoxedSocket, ExporterValue, io};

    /// Client side of the TLS handshake.
    pub(crate) async fn connect(socket: BoxedSocket) -> io::Result<(BoxedSocket, ExporterValue)> {
        let connector = TlsConnector::from(Arc::new(client_config().map_err(io::Error::other)?));
        // Not sent and not verified.
        let name = ServerName::from(std::net::IpAddr::from(Ipv4Addr::UNSPECIFIED));
        let stream = connector.connect(name, socket).await?;
        let exporter = exporter_value(stream.get_ref().1)?;
        Ok((Box::new(stream), exporter))
    }

    /// Server side of the TLS handshake.
    pub(crate) async fn accept(socket: BoxedSocket) -> io::Result<(BoxedSocket, ExporterValue)> {
        let acceptor = TlsAcceptor::from(Arc::new(server_config().map_err(io::Error::other)?));
        let stream = acceptor.accept(socket).await?;
        let exporter = exporter_value(stream.get_ref().1)?;
        Ok((Box::new(stream), exporter))
    }

    fn exporter_value<Data>(session: &ConnectionCommon<Data>) -> io::Result<ExporterValue> {
        const LABEL: &[u8] = b"EXPORTER-chronik-node-proof";
        let value = session.export_keying_material(ExporterValue::default(), LABEL, None);
        value.map_err(io::Error::other)
    }

    /// A configuration with a new key, for one connection.
    fn server_config() -> Result<ServerConfig, Error> {
        let provider = Arc::new(default_provider());
        let key = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new());
        let key = key.map_err(|_| Error::FailedToGetRandomBytes)?;
        let key = PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(key.as_ref().to_vec()));
        let key = provider.key_provider.load_private_key(key)?;
        let public_key = key.public_key().map(|key| CertificateDer::from(key.to_vec()));
        let key = CertifiedKey::new(public_key.into_iter().collect(), key);
        let key = AlwaysResolvesServerRawPublicKeys::new(Arc::new(key));
        let builder = ServerConfig::builder_with_provider(provider);
        let builder = builder.with_protocol_versions(&[&TLS13])?.with_no_client_auth();
        let mut config = builder.with_cert_resolver(Arc::new(key));
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Ok(config)
    }

    fn client_config() -> Result<ClientConfig, Error> {
        let provider = Arc::new(default_provider());
        let verifier = Arc::new(AnyPublicKey(Arc::clone(&provider)));
        let builder = ClientConfig::builder_with_provider(provider);
        let builder = builder.with_protocol_versions(&[&TLS13])?.dangerous();
        let mut config = builder.with_custom_certificate_verifier(verifier).with_no_client_auth();
        config.resumption = Resumption::disabled();
        config.enable_sni = false;
        Ok(config)
    }

    /// Accepts every raw public key: the proofs authenticate the server.
    #[derive(Debug)]
    struct AnyPublicKey(Arc<CryptoProvider>);

    impl ServerCertVerifier for AnyPublicKey {
        fn verify_server_cert(
            &self,
            _: &CertificateDer<'_>,
            _: &[CertificateDer<'_>],
            _: &ServerName<'_>,
            _: &[u8],
            _: UnixTime,
        ) -> Result<ServerCertVerified, Error> {
            Ok(ServerCertVerified::assertion())
        }

        fn verify_tls12_signature(
            &self,
            _: &[u8],
            _: &CertificateDer<'_>,
            _: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            Err(PeerIncompatible::Tls12NotOffered.into())
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            key: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            let key = SubjectPublicKeyInfoDer::from(key.as_ref());
            let algorithms = &self.0.signature_verification_algorithms;
            verify_tls13_signature_with_raw_key(message, &key, signature, algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.0.signature_verification_algorithms.supported_schemes()
        }

        fn requires_raw_public_keys(&self) -> bool {
            true
        }
    }
}
