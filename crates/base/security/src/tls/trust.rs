//! Verification of the certificate of a peer.
//!
//! **Invariants**
//! - A certificate is accepted if it is itself trusted and has not expired, or if `webpki` finds a valid chain to a
//!   trusted authority.
//! - As in Java, only authorities vouch for other certificates. Otherwise a client whose own certificate is in the
//!   trust store could issue one with the name of any user.

use std::{collections::HashSet, sync::Arc};

use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, OtherError, SignatureScheme,
    client::{danger::HandshakeSignatureValid, verify_server_name},
    crypto::{self, WebPkiSupportedAlgorithms, aws_lc_rs},
    pki_types::{
        CertificateDer, ServerName, SignatureVerificationAlgorithm, TrustAnchor, UnixTime,
    },
    server::ParsedCertificate,
};
use webpki::{EndEntityCert, KeyUsage};
use x509_parser::prelude::{FromDer, X509Certificate, X509Version};

use super::{
    end_entity::{EndEntity, common_name_as_host},
    weakness::{self, Weakness},
};

/// The role of the peer in a handshake.
#[derive(Clone, Copy, Debug)]
pub enum Peer<'n> {
    /// A client.
    Client,
    /// A server, with the name that its certificate must contain.
    Server(Option<&'n ServerName<'n>>),
}

/// A trust store without a usable certificate, with the reason if it has any.
#[derive(Clone, Debug, thiserror::Error)]
#[error(
    "it contains no usable certificate{}",
    .0.as_ref().map(|weakness| format!(": {weakness}")).unwrap_or_default()
)]
pub struct NoTrustedCertificates(Option<Weakness>);

/// The trusted certificates.
#[derive(Debug)]
pub struct Trust {
    certificates: HashSet<CertificateDer<'static>>,
    authorities: Vec<TrustAnchor<'static>>,
    /// The subject and key of each self-signed certificate that is no authority. As in Java, it can be renewed.
    self_signed: HashSet<Vec<u8>>,
    subjects: Vec<DistinguishedName>,
    /// The subjects of the certificates that cannot vouch for others, with the reason.
    unfit: Vec<(Vec<u8>, Weakness)>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Trust {
    /// Trusts these certificates. An unusable one among others has no effect, as in Java.
    ///
    /// # Errors
    /// None of the certificates is usable.
    pub fn new(
        certificates: impl IntoIterator<Item = CertificateDer<'static>>,
    ) -> Result<Self, NoTrustedCertificates> {
        let mut trust = Self {
            certificates: HashSet::new(),
            authorities: Vec::new(),
            self_signed: HashSet::new(),
            subjects: Vec::new(),
            unfit: Vec::new(),
            algorithms: aws_lc_rs::default_provider().signature_verification_algorithms,
        };

        for der in certificates {
            let Ok((_, certificate)) = X509Certificate::from_der(&der) else { continue };
            let subject = certificate.subject().as_raw().to_vec();
            if let Some(weakness) = weakness::of_key(&certificate) {
                trust.unfit.push((subject, weakness));
                continue;
            }
            if !trust.certificates.insert(der.clone()) {
                continue;
            }

            if is_authority(&certificate) {
                let anchor = webpki::anchor_from_trusted_cert(&der);
                trust.authorities.extend(anchor.map(|anchor| anchor.to_owned()));
            } else {
                trust.self_signed.extend(self_signed_identity(&certificate));
                let weakness = Weakness::NoAuthority(weakness::subject(&certificate));
                trust.unfit.push((subject.clone(), weakness));
            }
            trust.subjects.push(subject.into());
        }

        match trust.certificates.is_empty() {
            true => Err(NoTrustedCertificates(trust.unfit.pop().map(|(_, weakness)| weakness))),
            false => Ok(trust),
        }
    }

    /// The usable certificates.
    #[must_use]
    pub fn certificates(&self) -> &HashSet<CertificateDer<'static>> {
        &self.certificates
    }

    /// Their subjects, by which a client selects its certificate.
    #[must_use]
    pub fn subjects(&self) -> &[DistinguishedName] {
        &self.subjects
    }

    /// The reasons why certificates of the store have no effect.
    pub fn ignored(&self) -> impl Iterator<Item = &Weakness> {
        let reasons = self.unfit.iter().map(|(_, weakness)| weakness);
        reasons.filter(|weakness| matches!(weakness, Weakness::Key { .. }))
    }

    /// Verifies the certificate of a peer; `others` are the further ones that it has sent, in any order.
    ///
    /// # Errors
    /// It is not trusted; [`super::describe`] has the text for users.
    pub fn verify(
        &self,
        der: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        peer: Peer<'_>,
        now: UnixTime,
    ) -> Result<(), Error> {
        let (_, certificate) =
            X509Certificate::from_der(der).map_err(|_| CertificateError::BadEncoding)?;
        if let Some(weakness) = weakness::of_key(&certificate) {
            return Err(other(weakness));
        }

        let host = match peer {
            Peer::Server(host) => host,
            Peer::Client => None,
        };
        let restated = restate(der, &certificate, host).ok_or(CertificateError::BadEncoding)?;

        let identity = self_signed_identity(&certificate);
        let is_trusted_itself = self.certificates.contains(der)
            || identity.is_some_and(|id| self.self_signed.contains(&id));
        if is_trusted_itself {
            check_validity(&certificate, now)?;
        } else if certificate.is_ca() && !has_usage(&certificate, |usage| usage.digital_signature())
        {
            return Err(CertificateError::InvalidPurpose.into());
        } else if let Err(error) = self.verify_chain(&restated, others, peer, now) {
            return Err(self.cause(error, der, others));
        }

        match peer {
            Peer::Server(Some(name)) => {
                verify_server_name(&ParsedCertificate::try_from(&restated.der)?, name)
            }
            _ => Ok(()),
        }
    }

    fn verify_chain(
        &self,
        restated: &EndEntity<'_>,
        others: &[CertificateDer<'_>],
        peer: Peer<'_>,
        now: UnixTime,
    ) -> Result<(), webpki::Error> {
        let all = self.algorithms.all.iter();
        let algorithms: Vec<_> = all.map(|inner| restated.algorithm(*inner)).collect();
        let algorithms: Vec<&dyn SignatureVerificationAlgorithm> =
            algorithms.iter().map(|algorithm| algorithm as _).collect();

        let usage = match peer {
            Peer::Client => KeyUsage::client_auth(),
            Peer::Server(_) => KeyUsage::server_auth(),
        };
        let certificate = EndEntityCert::try_from(&restated.der)?;
        let authorities = &self.authorities;
        certificate.verify_for_usage(&algorithms, authorities, others, now, usage, None, None)?;
        Ok(())
    }

    /// The most helpful reason for a rejected chain. It also selects the alert that the peer receives.
    fn cause(
        &self,
        error: webpki::Error,
        der: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
    ) -> Error {
        let chain = || std::iter::once(der).chain(others).map(|der| der.as_ref());
        let unfit_issuer = chain().find_map(|der| {
            let (_, certificate) = X509Certificate::from_der(der).ok()?;
            let issuer = certificate.issuer().as_raw();
            if issuer == certificate.subject().as_raw() {
                return None;
            }
            let (_, weakness) = self.unfit.iter().find(|(subject, _)| subject == issuer)?;
            Some(weakness.clone())
        });

        match (error, weakness::of_chain(chain()).or(unfit_issuer)) {
            (webpki::Error::CertExpired { .. }, _) => CertificateError::Expired.into(),
            (webpki::Error::CertNotValidYet { .. }, _) => CertificateError::NotValidYet.into(),
            (webpki::Error::RequiredEkuNotFoundContext(_), _) => {
                CertificateError::InvalidPurpose.into()
            }
            (_, Some(weakness)) => other(weakness),
            // A certificate of version 1 is an authority only if it is trusted.
            (webpki::Error::UnknownIssuer | webpki::Error::UnsupportedCertVersion, _) => {
                CertificateError::UnknownIssuer.into()
            }
            (webpki::Error::InvalidSignatureForPublicKey, _) => {
                CertificateError::BadSignature.into()
            }
            (error, None) => other(error),
        }
    }

    /// Verifies that the peer of a TLS 1.2 handshake has the key of its certificate.
    ///
    /// # Errors
    /// The signature is not valid.
    pub fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let restated = EndEntity::new(certificate, None).ok_or(CertificateError::BadEncoding)?;
        crypto::verify_tls12_signature(message, &restated.der, signature, &self.algorithms)
    }

    /// Verifies that the peer of a TLS 1.3 handshake has the key of its certificate.
    ///
    /// # Errors
    /// The signature is not valid.
    pub fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let restated = EndEntity::new(certificate, None).ok_or(CertificateError::BadEncoding)?;
        crypto::verify_tls13_signature(message, &restated.der, signature, &self.algorithms)
    }

    /// The signatures that can be verified in handshakes.
    #[must_use]
    pub fn signature_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Whether clients accept the names of a certificate for this host name or address.
#[must_use]
pub fn names_host(der: &CertificateDer<'_>, host: &str) -> bool {
    let (Ok((_, certificate)), Ok(host)) =
        (X509Certificate::from_der(der), ServerName::try_from(host))
    else {
        return false;
    };
    let Some(restated) = restate(der, &certificate, Some(&host)) else { return false };
    let parsed = ParsedCertificate::try_from(&restated.der);
    parsed.and_then(|parsed| verify_server_name(&parsed, &host)).is_ok()
}

fn restate<'c>(
    der: &'c CertificateDer<'_>,
    certificate: &X509Certificate<'_>,
    host: Option<&ServerName<'_>>,
) -> Option<EndEntity<'c>> {
    let host_name = match host {
        Some(ServerName::DnsName(_)) => common_name_as_host(certificate),
        _ => None,
    };
    EndEntity::new(der, host_name)
}

fn other(cause: impl std::error::Error + Send + Sync + 'static) -> Error {
    CertificateError::Other(OtherError(Arc::new(cause))).into()
}

/// Version 1 has no extensions that could mark an authority, so a self-signed certificate counts as one.
fn is_authority(certificate: &X509Certificate<'_>) -> bool {
    (certificate.version() == X509Version::V1 && self_signed_identity(certificate).is_some())
        || (certificate.is_ca() && has_usage(certificate, |usage| usage.key_cert_sign()))
}

/// The subject and the key, if the certificate names itself as issuer.
fn self_signed_identity(certificate: &X509Certificate<'_>) -> Option<Vec<u8>> {
    let subject = certificate.subject().as_raw();
    (certificate.issuer().as_raw() == subject)
        .then(|| [subject, certificate.public_key().raw].concat())
}

/// A certificate without the extension has all usages.
fn has_usage(
    certificate: &X509Certificate<'_>,
    is_set: fn(&x509_parser::extensions::KeyUsage) -> bool,
) -> bool {
    certificate.key_usage().is_ok_and(|usage| usage.is_none_or(|usage| is_set(usage.value)))
}

fn check_validity(certificate: &X509Certificate<'_>, now: UnixTime) -> Result<(), Error> {
    let validity = certificate.validity();
    let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    if now < validity.not_before.timestamp() {
        Err(CertificateError::NotValidYet.into())
    } else if now > validity.not_after.timestamp() {
        Err(CertificateError::Expired.into())
    } else {
        Ok(())
    }
}
