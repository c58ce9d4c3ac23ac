//! TLS configuration for connections to other nodes that authenticate with certificates.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use chronik_security::PrincipalMapping;
use chronik_security::tls::{Expected, OwnKeys, Trust, Verifier};
use chronik_types::Timestamp;
use rustls::client::Resumption;
use rustls::client::danger::ServerCertVerifier as _;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, Error, SupportedProtocolVersion};

use super::listener::principal;

/// The check of the certificates of other nodes. `nodes` are their principals.
pub(super) fn verifier(
    trust: Arc<Trust>,
    mapping: PrincipalMapping,
    nodes: Arc<BTreeSet<String>>,
) -> Verifier {
    let is_node = move |certificate: &CertificateDer<'_>| {
        let principal =
            principal(&mapping, certificate).map_err(|error| Error::General(error.to_string()))?;
        let name = principal.as_str();
        let refusal =
            || Error::General(format!("the node is {name}, which is not in super.users; add it"));
        nodes.contains(name).then_some(()).ok_or_else(refusal)
    };
    Verifier(trust, Expected::Node(Box::new(is_node)))
}

/// The reason why `verifier` accepts none of the own `chains`. They are checked no earlier than at the `start` of their
/// validity, because the clock of the issuer can be ahead.
pub(super) fn rejection(
    verifier: &Verifier,
    chains: &[Vec<CertificateDer<'static>>],
    start: Option<Timestamp>,
) -> Option<String> {
    let start_ms = start.and_then(|start| u64::try_from(start.0).ok()).unwrap_or(0);
    let time = UnixTime::now().max(UnixTime::since_unix_epoch(Duration::from_millis(start_ms)));
    // The verifier of nodes does not read it.
    let name = ServerName::from(Ipv4Addr::UNSPECIFIED);

    let mut reason = None;
    for (own, issuers) in chains.iter().filter_map(|chain| chain.split_first()) {
        match verifier.verify_server_cert(own, issuers, &name, &[], time) {
            Ok(_) => return None,
            Err(error) => reason = Some(error.to_string()),
        }
    }
    reason
}

/// Builds the configuration from the keys of a listener.
pub(super) fn build(
    keys: Arc<OwnKeys>,
    verifier: Verifier,
    (provider, versions): (Arc<CryptoProvider>, &[&'static SupportedProtocolVersion]),
) -> Result<Arc<ClientConfig>, Error> {
    let builder = ClientConfig::builder_with_provider(provider).with_protocol_versions(versions)?;
    let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
    let mut config = builder.with_client_cert_resolver(keys);
    config.resumption = Resumption::disabled();
    config.enable_sni = false;
    Ok(Arc::new(config))
}
