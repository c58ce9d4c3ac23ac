//! TLS configuration for connections to other nodes that authenticate with certificates.

use std::collections::BTreeSet;
use std::sync::Arc;

use chronik_security::PrincipalMapping;
use chronik_security::tls::{Expected, OwnKeys, Trust, Verifier};
use rustls::client::Resumption;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;
use rustls::{ClientConfig, Error, SupportedProtocolVersion};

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
    let is_node = move |certificate: &CertificateDer<'_>| {
        let principal =
            principal(&mapping, certificate).map_err(|error| Error::General(error.to_string()))?;
        let name = principal.as_str();
        let refusal =
            || Error::General(format!("the node is {name}, which is not in super.users; add it"));
        nodes.contains(name).then_some(()).ok_or_else(refusal)
    };
    let verifier = Arc::new(Verifier(trust, Expected::Node(Box::new(is_node))));
    let builder = ClientConfig::builder_with_provider(provider).with_protocol_versions(versions)?;
    let builder = builder.dangerous().with_custom_certificate_verifier(verifier);
    let mut config = builder.with_client_cert_resolver(keys);
    config.resumption = Resumption::disabled();
    config.enable_sni = false;
    Ok(Arc::new(config))
}
