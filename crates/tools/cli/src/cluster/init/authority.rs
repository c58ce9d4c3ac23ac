//! The certificate authority (CA) of a cluster, and the certificates of its machines.

use std::{path::Path, time::Duration};

use chronik_env::Env;
use chronik_security::{
    key_store::{STORE_BYTES_MAX, parse_store},
    tls::{Peer, Trust, describe},
};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, SigningKey as _, date_time_ymd,
};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use x509_parser::prelude::{FromDer, X509Certificate, X509Error};

use crate::{
    exit::Exit,
    failure::{Failure, Result},
    files,
};

const DAY: Duration = Duration::from_hours(24);
/// Each client has the certificate of the CA, so its replacement is much work.
const AUTHORITY_LIFETIME: Duration = DAY.saturating_mul(20 * 365);
/// Certificates begin this much earlier, because the clock of a machine can be behind.
const CLOCK_MARGIN: Duration = DAY;

/// A CA with its key.
pub(super) struct Authority {
    issuer: Issuer<'static, KeyPair>,
    /// Its own certificate, followed by those of its issuers.
    chain: Vec<CertificateDer<'static>>,
    /// The end of its validity, and the time of this command. Both count from 1970.
    end: Duration,
    now: Duration,
}

/// The certificate of a machine.
pub(super) struct Issued {
    /// A new key, the certificate and its issuers, in PEM.
    pub store: String,
    pub last_day: String,
}

fn invalid(message: String) -> Failure {
    Failure::new(Exit::Configuration, message)
}

fn not_created(error: rcgen::Error) -> Failure {
    Failure::other(format!("cannot create a certificate: {error}"))
}

fn now(env: &Env) -> Duration {
    Duration::from_millis(env.clock.wall().0.unsigned_abs())
}

fn as_pem(certificates: &[CertificateDer<'_>]) -> String {
    let config = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
    let blocks = certificates.iter().map(|der| pem::Pem::new("CERTIFICATE", der.to_vec()));
    pem::encode_many_config(&Vec::from_iter(blocks), config)
}

/// Sets the validity from times that count from 1970.
fn set_validity(params: &mut CertificateParams, now: Duration, end: Duration) {
    let epoch = date_time_ymd(1970, 1, 1);
    params.not_before = epoch + now.saturating_sub(CLOCK_MARGIN);
    params.not_after = epoch + end;
}

/// The first certificate, followed by its issuers. The error is the name of an issuer that is missing.
fn path_to_root(
    certificates: &[CertificateDer<'static>],
) -> std::result::Result<Vec<CertificateDer<'static>>, String> {
    let parse = |der| Some((der, X509Certificate::from_der(CertificateDer::as_ref(der)).ok()?.1));
    let mut unused = Vec::from_iter(certificates.iter().filter_map(parse));

    let mut path = Vec::new();
    let mut next = 0;
    loop {
        let (der, certificate) = unused.remove(next);
        path.push(der.clone());
        if certificate.issuer() == certificate.subject() {
            return Ok(path);
        }

        // With an algorithm that the library does not know, the name must be enough.
        let is_issuer = |(_, other): &(_, X509Certificate<'_>)| {
            let signature = certificate.verify_signature(Some(other.public_key()));
            other.subject() == certificate.issuer()
                && signature != Err(X509Error::SignatureVerificationError)
        };
        next = unused.iter().position(is_issuer).ok_or_else(|| certificate.issuer().to_string())?;
    }
}

impl Authority {
    /// A new CA for the cluster with this name.
    pub fn generate(env: &Env, cluster: &str) -> Result<Self> {
        let now = now(env);
        let end = now + AUTHORITY_LIFETIME;
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, format!("CA of {cluster}"));
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        set_validity(&mut params, now, end);

        let key = KeyPair::generate().map_err(not_created)?;
        let certificate = params.self_signed(&key).map_err(not_created)?;
        Ok(Self {
            issuer: Issuer::new(params, key),
            chain: vec![certificate.der().clone()],
            end,
            now,
        })
    }

    /// Reads an existing CA.
    pub fn read(env: &Env, certificates: &Path, key: &Path) -> Result<Self> {
        let at = |path: &Path, error: &dyn std::fmt::Display| {
            invalid(format!("{}: {error}", path.display()))
        };
        let read =
            |path| files::read_text(env, path, STORE_BYTES_MAX).map_err(|error| at(path, &error));
        let store = format!("{}\n{}", read(key)?, read(certificates)?);

        let not_a_pair = |cause: &dyn std::fmt::Display| {
            invalid(format!(
                "{} and {} are not a CA with its key: {cause}",
                certificates.display(),
                key.display()
            ))
            .help("Both must be PEM files, and the key must have no password.")
        };
        let contents =
            parse_store(store.as_bytes(), None, None).map_err(|error| not_a_pair(&error))?;
        let entry =
            contents.keys.into_iter().next().ok_or_else(|| not_a_pair(&"there is no key"))?;
        let own =
            entry.chain.first().ok_or_else(|| not_a_pair(&"no certificate belongs to the key"))?;

        let (_, parsed) =
            X509Certificate::from_der(own).map_err(|error| at(certificates, &error))?;
        let end =
            Duration::from_secs(parsed.validity().not_after.timestamp().max(0).unsigned_abs());
        let now = now(env);
        if end <= now {
            return Err(at(certificates, &"the CA has expired"));
        }

        let chain = path_to_root(&entry.chain).map_err(|issuer| {
            let cause = format!("it lacks the certificate of {issuer}, which many clients need");
            at(certificates, &cause).help("Append the issuers of your CA, up to the root.")
        })?;

        let key_pair = KeyPair::try_from(&entry.key).map_err(|error| at(key, &error))?;
        if *parsed.public_key().subject_public_key.data != *key_pair.public_key_raw() {
            return Err(at(key, &format_args!("it is not the key of {}", certificates.display())));
        }

        let issuer =
            Issuer::from_ca_cert_der(own, key_pair).map_err(|error| at(certificates, &error))?;
        Ok(Self { issuer, chain, end, now })
    }

    /// The key, in PEM.
    pub fn key(&self) -> String {
        self.issuer.key().serialize_pem()
    }

    /// The certificates that clients trust, in PEM. They are encoded again, because the user's file can contain the key.
    pub fn certificates(&self) -> String {
        as_pem(&self.chain)
    }

    /// A certificate for a host name or address. It ends with the CA at the latest, so that the node warns in time.
    pub fn issue(&self, host: &str, valid_for: Duration) -> Result<Issued> {
        if valid_for < DAY {
            return Err(Failure::usage("--valid-for must be at least one day"));
        }

        let mut params = CertificateParams::new([host.to_owned()]).map_err(not_created)?;
        // A common name has at most 64 characters. Clients check the alternative name.
        params
            .distinguished_name
            .push(DnType::CommonName, String::from_iter(host.chars().take(64)));
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        params.use_authority_key_identifier_extension = true;
        set_validity(&mut params, self.now, self.now.saturating_add(valid_for).min(self.end));

        let key = KeyPair::generate().map_err(not_created)?;
        let certificate = params.signed_by(&key, &self.issuer).map_err(not_created)?;
        let certificate = self.with_exact_issuer(certificate.der())?;
        self.check(&certificate, host)?;

        let store = key.serialize_pem() + &as_pem(&[certificate]) + &self.certificates();
        Ok(Issued { store, last_day: params.not_after.date().to_string() })
    }

    /// Signs a certificate again, with the subject of the CA as its issuer. rcgen keeps one value of each attribute, but
    /// a name such as `DC=com,DC=acme` has several.
    fn with_exact_issuer(&self, der: &CertificateDer<'_>) -> Result<CertificateDer<'static>> {
        let malformed = || {
            Failure::other("cannot create a certificate: the library has written a malformed one")
        };
        let elements = |der: &[u8]| {
            yasna::parse_der(der, |sequence| sequence.collect_sequence_of(|one| one.read_der()))
                .ok()
        };
        let sequence = |elements: &[Vec<u8>]| {
            yasna::construct_der(|writer| {
                writer.write_sequence(|sequence| {
                    elements.iter().for_each(|one| sequence.next().write_der(one))
                });
            })
        };

        let authority = self.chain.first().and_then(|own| X509Certificate::from_der(own).ok());
        let (_, authority) = authority.ok_or_else(malformed)?;
        let parts = elements(der).and_then(|parts| <[Vec<u8>; 3]>::try_from(parts).ok());
        let [content, algorithm, _] = parts.ok_or_else(malformed)?;

        // The version, the serial number and the algorithm precede the issuer (RFC 5280, section 4.1).
        let mut fields = elements(&content).ok_or_else(malformed)?;
        *fields.get_mut(3).ok_or_else(malformed)? = authority.subject().as_raw().to_vec();
        let content = sequence(&fields);

        let signature = self.issuer.key().sign(&content).map_err(not_created)?;
        let signature = yasna::construct_der(|writer| {
            writer.write_bitvec_bytes(&signature, signature.len() * 8)
        });
        Ok(sequence(&[content, algorithm, signature]).into())
    }

    /// Verifies a certificate as a client will. The library signs with any certificate.
    fn check(&self, certificate: &CertificateDer<'_>, host: &str) -> Result<()> {
        let rejected = |cause: String| {
            invalid(format!("clients would reject the certificate of {host}: {cause}"))
                .help("The CA needs CA:TRUE, and its name constraints must permit the machine.")
        };
        let trust =
            Trust::new(self.chain.iter().cloned()).map_err(|error| rejected(error.to_string()))?;
        let name = ServerName::try_from(host).map_err(|error| rejected(error.to_string()))?;

        let verified = trust.verify(
            certificate,
            &self.chain,
            Peer::Server(Some(&name)),
            UnixTime::since_unix_epoch(self.now),
        );
        verified.map_err(|error| rejected(describe(&std::io::Error::other(error), "node")))
    }
}
