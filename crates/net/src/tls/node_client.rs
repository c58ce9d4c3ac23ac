//! TLS configuration for connections to other nodes that authenticate with certificates.

use std::{collections::BTreeSet, sync::Arc};

use chronik_security::{
    PrincipalMapping,
    tls::{OwnKeys, Peer, Trust},
};
use rustls::{
    ClientConfig, DigitallySignedStruct, Error, SignatureScheme, SupportedProtocolVersion,
    client::{
        Resumption,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::CryptoProvider,
    pki_types::{CertificateDer, ServerName, UnixTime},
};

use super::listener::principal;

/// Builds the configuration from the keys and the trusted certificates of a listener. `nodes` are the principals of
/// the nodes.
pub(super) fn build(
    keys: Arc<OwnKeys>,
    trust: Arc<Trust>,
    mapping: PrincipalMapping,
    nodes: Arc<BTreeSet<String>>,
    (provider, versions): (Arc<CryptoProvider>, &[&'static SupportedProtocolVersion]),
) -> Result<Arc<ClientConfig>, Error> {
    let verifier = Arc::new(NodeVerifier { trust, mapping, nodes });
    let builder = ClientConfig::builder_with_provider(provider).with_protocol_versions(versions)?;
    let builder = builder.dangerous().with_custom_certificate_verifier(verifier);
    let mut config = builder.with_client_cert_resolver(keys);
    config.resumption = Resumption::disabled();
    config.enable_sni = false;
    Ok(Arc::new(config))
}

/// Verifies the certificate of a node like that of a client, and its principal instead of the host name.
#[derive(Debug)]
struct NodeVerifier {
    trust: Arc<Trust>,
    mapping: PrincipalMapping,
    nodes: Arc<BTreeSet<String>>,
}

impl ServerCertVerifier for NodeVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.trust.verify(end_entity, intermediates, Peer::Client, now)?;
        let principal = principal(&self.mapping, end_entity);
        let principal = principal.map_err(|error| Error::General(error.to_string()))?;
        if self.nodes.contains(principal.as_str()) {
            return Ok(ServerCertVerified::assertion());
        }
        let name = principal.as_str();
        Err(Error::General(format!("the node is {name}, which is not in super.users; add it")))
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.trust.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.trust.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trust.signature_schemes()
    }
}
