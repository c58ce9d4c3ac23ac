//! Verification of the other side of a handshake with a trust store, for clients and servers of rustls.

use std::fmt;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

use super::{Peer, Trust};

/// Checks the principal of a trusted certificate.
pub type PrincipalCheck = Box<dyn Fn(&CertificateDer<'_>) -> Result<(), Error> + Send + Sync>;

/// The other side.
#[allow(missing_docs, reason = "the variants describe their fields")]
pub enum Expected {
    /// A server, whose certificate must have its host name unless any is accepted.
    Server { any_host_name: bool },
    /// A server with the certificate of a client, whose principal counts instead of the host name.
    Node(PrincipalCheck),
    /// A client, which can omit its certificate unless that is mandatory.
    Client { is_mandatory: bool },
}

/// Verifies for rustls that the other side of a handshake is trusted, and is the expected peer.
pub struct Verifier(pub Arc<Trust>, pub Expected);

impl fmt::Debug for Verifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Verifier")
    }
}

/// The methods that both traits have.
macro_rules! signatures {
    ($($method:ident),+) => {
        $(fn $method(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            self.0.$method(message, certificate, signature)
        })+

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.0.signature_schemes()
        }
    };
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verify = |peer| self.0.verify(certificate, intermediates, peer, now);
        match &self.1 {
            Expected::Node(check) => verify(Peer::Client).and_then(|_| check(certificate))?,
            Expected::Server { any_host_name: true } => verify(Peer::Server(None))?,
            _ => verify(Peer::Server(Some(name)))?,
        }
        Ok(ServerCertVerified::assertion())
    }

    signatures!(verify_tls12_signature, verify_tls13_signature);
}

impl ClientCertVerifier for Verifier {
    fn client_auth_mandatory(&self) -> bool {
        !matches!(self.1, Expected::Client { is_mandatory: false })
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.0.subjects()
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.0.verify(certificate, intermediates, Peer::Client, now)?;
        Ok(ClientCertVerified::assertion())
    }

    signatures!(verify_tls12_signature, verify_tls13_signature);
}
