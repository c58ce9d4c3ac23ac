//! Cluster secret: proofs that a node knows `cluster.secret`.
//!
//! A proof is an HMAC of the sender's role, the exporter value of the TLS session and the sender's hello.
//!
//! **Invariant:** a proof is valid only for one session and one direction. The exporter value differs between
//! sessions, so a proof cannot be relayed; the role differs between the sides, so it cannot be returned to its sender.

use std::sync::Arc;

use aws_lc_rs::hmac::{Context, HMAC_SHA256, Key, Tag, verify};
use bytes::Bytes;
use chronik_types::Secret;

use crate::mutations;

/// Separates proofs from other uses of the secret.
const LABEL: &[u8] = b"chronik node proof 1";

/// A value that both sides derive from their TLS session, and that no other session has.
pub(crate) type ExporterValue = [u8; 32];

/// The side of a connection that sends a proof.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Role {
    Client = 1,
    Server = 2,
}

/// `cluster.secret`. During a rotation it consists of two secrets, and either one is sufficient.
#[derive(Clone, Debug)]
pub struct ClusterSecret {
    keys: Arc<[Key]>,
    /// `cluster.secret.optional`: whether peers without a secret are accepted.
    pub(crate) optional: bool,
}

impl ClusterSecret {
    /// Creates the keys of the proofs.
    #[must_use]
    pub fn new(secrets: &[Secret], optional: bool) -> Self {
        let key = |secret: &Secret| Key::new(HMAC_SHA256, secret.expose().as_bytes());
        Self { keys: secrets.iter().map(key).collect(), optional }
    }

    fn keys(&self) -> &[Key] {
        let used = if mutations::first_secret_only() { 1 } else { self.keys.len() };
        self.keys.get(..used).unwrap_or_default()
    }

    /// One proof for each secret.
    pub(crate) fn prove(&self, role: Role, exporter: &ExporterValue, hello: &[u8]) -> Vec<Bytes> {
        let proof = |key| {
            let mut context = Context::with_key(key);
            context.update(&proven(role, exporter, hello));
            let tag: Tag = context.sign();
            Bytes::copy_from_slice(tag.as_ref())
        };
        self.keys().iter().map(proof).collect()
    }

    /// Whether one of `proofs` was made by the other side with one of the secrets.
    pub(crate) fn verify(
        &self,
        role: Role,
        exporter: &ExporterValue,
        hello: &[u8],
        proofs: &[Bytes],
    ) -> bool {
        let proven = proven(role, exporter, hello);
        let is_valid =
            |proof: &Bytes| self.keys().iter().any(|key| verify(key, &proven, proof).is_ok());
        proofs.iter().any(is_valid)
    }
}

/// The authenticated data. All parts before the hello have a fixed length.
fn proven(role: Role, exporter: &ExporterValue, hello: &[u8]) -> Vec<u8> {
    let role = if mutations::proof_without_role() { Role::Client } else { role };
    let exporter = if mutations::proof_without_session() { &[0; 32] } else { exporter };
    let hello = if mutations::proof_without_hello() { &[] } else { hello };
    [LABEL, &[role as u8], exporter, hello].concat()
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    const SESSION: ExporterValue = [1; 32];
    const HELLO: &[u8] = b"hello";

    fn secret(secrets: &[&str]) -> ClusterSecret {
        let secrets: Vec<_> = secrets.iter().map(|text| Secret::new(*text)).collect();
        ClusterSecret::new(&secrets, false)
    }

    #[test]
    pub fn a_proof_is_valid_for_one_secret_role_session_and_hello() {
        let one = secret(&["one"]);
        let proofs = one.prove(Role::Client, &SESSION, HELLO);
        assert!(one.verify(Role::Client, &SESSION, HELLO, &proofs));
        assert!(!secret(&["two"]).verify(Role::Client, &SESSION, HELLO, &proofs), "wrong secret");
        assert!(!one.verify(Role::Server, &SESSION, HELLO, &proofs), "reflected");
        assert!(!one.verify(Role::Client, &[2; 32], HELLO, &proofs), "relayed");
        assert!(!one.verify(Role::Client, &SESSION, b"other", &proofs), "changed hello");
        assert!(!one.verify(Role::Client, &SESSION, HELLO, &[]), "missing");
        assert!(!one.verify(Role::Client, &SESSION, HELLO, &[Bytes::new()]), "empty");
    }

    #[test]
    pub fn during_a_rotation_either_secret_is_sufficient() {
        let (old, both, new) = (secret(&["old"]), secret(&["new", "old"]), secret(&["new"]));
        for (from, to, valid) in [
            (&old, &both, true),
            (&both, &old, true),
            (&new, &both, true),
            (&both, &new, true),
            (&old, &new, false),
        ] {
            let proofs = from.prove(Role::Server, &SESSION, HELLO);
            assert_eq!(to.verify(Role::Server, &SESSION, HELLO, &proofs), valid);
        }
    }
}
