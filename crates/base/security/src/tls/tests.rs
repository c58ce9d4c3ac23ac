//! Certificates and stores as operators create them; see `tests/stores/create.sh`.

use std::{io, time::Duration};

use chronik_types::Secret;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};

use super::*;
use crate::key_store::{StoreContents, StoreError, parse_store};

macro_rules! stores {
    ($($name:literal),+ $(,)?) => {
        const STORES: &[(&str, &[u8])] =
            &[$(($name, include_bytes!(concat!("tests/stores/", $name)))),+];
    };
}

stores! {
    "address.pem", "below-constrained.pem", "below-intermediate.pem", "below-pinned.pem", "below-v1-ca.pem",
    "below-v1.pem", "ca-trusted.pem", "ca.der", "ca.jceks", "ca.p12", "ca.pem", "chain.p12", "client.pem",
    "des3.pem", "ed25519.pem", "intermediate.pem", "marked-as-ca.pem", "other-name.pem", "p521.pem",
    "pbes1.pem", "pinned.pem", "renewed.pem",
    "same-name.pem", "rsa.pem", "rsa1024.pem", "secp256k1.pem", "self-signed.pem", "sha1.pem",
    "v1-ca.pem", "v1.pem",
}

fn bytes(name: &str) -> &'static [u8] {
    STORES.iter().find(|(known, _)| *known == name).unwrap().1
}

fn parse(bytes: &[u8]) -> StoreContents {
    parse_store(bytes, Some(&Secret::new("secret")), None).unwrap()
}

fn chain(name: &str) -> Vec<CertificateDer<'static>> {
    parse(bytes(&format!("{name}.pem"))).keys.remove(0).chain
}

/// The text of the error; empty if the chain is accepted. `host` is `None` for a client.
fn verify(trusted: &str, chain: &[CertificateDer<'_>], host: Option<&str>, year: u64) -> String {
    let trust = Trust::new(self::chain(trusted).into_iter().take(1)).unwrap();
    let host = host.map(|host| ServerName::try_from(host).unwrap());
    let peer = host.as_ref().map_or(Peer::Client, |host| Peer::Server(Some(host)));
    let now = UnixTime::since_unix_epoch(Duration::from_secs((year - 1970) * 365 * 86_400));
    let error = trust.verify(&chain[0], &chain[1..], peer, now).err();
    error.map(|error| describe(&io::Error::other(error), "peer")).unwrap_or_default()
}

#[test]
fn certificates_that_java_accepts_are_accepted_while_they_are_valid() {
    let issued = "v1 rsa p521 ed25519 marked-as-ca address below-intermediate".split(' ');
    let others = [("self-signed", "self-signed"), ("v1", "v1"), ("v1-ca", "below-v1-ca")];
    for (trusted, name) in issued.map(|name| ("ca", name)).chain(others) {
        let chain = chain(name);
        for host in [None, Some("LOCALHOST")] {
            assert_eq!(verify(trusted, &chain, host, 2030), "", "{name}");
            assert!(verify(trusted, &chain, host, 2130).contains("has expired"), "{name}");
            assert!(verify(trusted, &chain, host, 2010).contains("not valid yet"), "{name}");
            assert!(verify("pinned", &chain, host, 2030).contains("is not trusted"), "{name}");
        }
        assert!(verify(trusted, &chain, Some("other"), 2030).contains("not valid for other"));
        OwnKeys::new(parse(bytes(&format!("{name}.pem"))).keys).unwrap();
    }
    assert_eq!(verify("pinned", &chain("pinned"), None, 2030), "");
    assert_eq!(verify("pinned", &chain("renewed"), None, 2030), "");
    assert_ne!(verify("pinned", &chain("same-name"), None, 2030), "");
    assert_eq!(verify("ca", &chain("address"), Some("127.0.0.1"), 2030), "");
}

#[test]
fn other_certificates_are_rejected_with_the_reason() {
    for (trusted, name, host, reason) in [
        (
            "ca",
            "other-name",
            Some("localhost"),
            "not valid for localhost, but for [DnsName(other)]",
        ),
        ("ca", "v1", Some("127.0.0.1"), "not valid for 127.0.0.1"),
        ("ca", "client", Some("localhost"), "serverAuth"),
        ("ca", "intermediate", None, "digitalSignature"),
        ("ca", "below-constrained", Some("localhost"), "NameConstraintViolation"),
        ("ca", "below-v1", None, "is not trusted"),
        ("v1", "below-v1", None, "is not that of an authority"),
        ("pinned", "below-pinned", None, "`CN=Pinned` is not that of an authority"),
        ("ca", "sha1", None, "`CN=localhost` is signed with SHA-1; sign it again"),
        ("ca", "rsa1024", None, "has an RSA key of 1024 bits; replace it"),
        ("ca", "secp256k1", None, "unsupported curve"),
    ] {
        let error = verify(trusted, &chain(name), host, 2030);
        assert!(error.contains(reason), "{name}: {error}");
    }
}

#[test]
fn the_signature_covers_the_parts_that_are_restated() {
    for name in ["v1", "marked-as-ca", "address"] {
        let original = chain(name).remove(0);
        for position in 0..original.len() {
            let mut changed = original.to_vec();
            changed[position] ^= 1;
            let error = verify("ca", &[changed.into()], Some("localhost"), 2030);
            assert_ne!(error, "", "{name} {position}");
        }
    }
}

#[test]
fn weak_keys_are_rejected_when_they_are_loaded() {
    let weak = || parse(bytes("rsa1024.pem"));
    assert!(OwnKeys::new(weak().keys).unwrap_err().to_string().contains("1024 bits"));
    assert!(Trust::new(weak().into_trusted()).unwrap_err().to_string().contains("1024 bits"));
    assert!(OwnKeys::new(parse(bytes("sha1.pem")).keys).unwrap().weakness().is_some());
    assert!(OwnKeys::new(parse(bytes("below-v1-ca.pem")).keys).unwrap().weakness().is_none());
}

#[test]
fn stores_have_many_forms() {
    let expected = chain("below-intermediate");
    let text = std::str::from_utf8(bytes("below-intermediate.pem")).unwrap();
    let reversed: String = text.rsplit("-----BEGIN").map(|s| format!("-----BEGIN{s}")).collect();
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    for form in [
        bytes("pbes1.pem"),
        bytes("des3.pem"),
        bytes("chain.p12"),
        reversed.as_bytes(),
        windows.as_bytes(),
        &windows.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>(),
        text.replace('\n', "\\n").as_bytes(),
        &[b"0 s:O=M\xfcller\n", text.as_bytes(), b"end"].concat(),
    ] {
        let keys = parse(form).keys;
        assert_eq!(keys[0].chain, expected);
        OwnKeys::new(keys).unwrap();
    }
    for name in ["pbes1.pem", "des3.pem", "chain.p12"] {
        let error = parse_store(bytes(name), Some(&Secret::new("wrong")), None).err();
        assert_eq!(error, Some(StoreError::Password), "{name}");
    }
    for name in ["ca.der", "ca.jceks", "ca.p12", "ca-trusted.pem"] {
        assert_eq!(parse(bytes(name)).trusted, chain("ca"), "{name}");
    }
    let two = parse(&[bytes("rsa.pem"), bytes("v1.pem")].concat());
    assert_eq!(OwnKeys::new(two.keys).unwrap().certificates().count(), 2);
    assert_eq!(parse(bytes("chain.p12")).into_trusted().count(), 1, "not the issuer of its key");
}
