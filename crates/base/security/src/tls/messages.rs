//! Failures of TLS handshakes in the words of an operator.

use std::io;

use rustls::{AlertDescription, CertificateError, Error, PeerIncompatible};

/// The cause of a failed handshake and its remedy. `peer` names the other side, such as `broker`.
#[must_use]
pub fn describe(error: &io::Error, peer: &str) -> String {
    let Some(error) = error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) else {
        return error.to_string();
    };
    match error {
        Error::InvalidCertificate(error) => invalid_certificate(error, peer),
        Error::General(reason) => reason.clone(),
        Error::NoCertificatesPresented => {
            format!("the {peer} has no certificate, which ssl.client.auth requires")
        }
        Error::AlertReceived(AlertDescription::CertificateRequired) => {
            format!("the {peer} requires a certificate; set ssl.keystore.location")
        }
        Error::AlertReceived(
            alert @ (AlertDescription::BadCertificate
            | AlertDescription::CertificateExpired
            | AlertDescription::CertificateUnknown
            | AlertDescription::DecryptError
            | AlertDescription::UnknownCA
            | AlertDescription::UnsupportedCertificate),
        ) => format!(
            "the {peer} does not accept the certificate of ssl.keystore.location ({alert:?}); its \
             own log has the reason"
        ),
        Error::PeerIncompatible(PeerIncompatible::NoCipherSuitesInCommon) => {
            format!(
                "the {peer} offers none of the cipher suites that fit the key and ssl.cipher.suites"
            )
        }
        error => error.to_string(),
    }
}

fn invalid_certificate(error: &CertificateError, peer: &str) -> String {
    let reason = match error {
        CertificateError::UnknownIssuer => {
            "is not trusted; add it or its authority to ssl.truststore.location, and intermediate \
             authorities to its chain"
        }
        CertificateError::BadSignature => {
            "has a wrong signature; check whether ssl.truststore.location has another authority of \
             the same name"
        }
        CertificateError::Expired => "or of its authority has expired; replace it",
        CertificateError::NotValidYet => "is not valid yet; check the clocks",
        CertificateError::InvalidPurpose => {
            "is not meant for this use; its key usages must include digitalSignature, and \
             serverAuth for a broker or clientAuth for a client or node"
        }
        CertificateError::NotValidForNameContext { expected, presented } => &format!(
            "is not valid for {}, but for [{}]; connect by one of its names, or add this one to its \
             subjectAltName",
            expected.to_str(),
            presented.join(", ").escape_debug().to_string().replace("\\\"", "")
        ),
        CertificateError::Other(cause) => &format!("is not accepted: {}", cause.0),
        error => &format!("is not accepted: {error}"),
    };
    format!("the certificate of the {peer} {reason}")
}
