//! Validity of the certificates that the listeners present.

use std::{ops::Range, sync::Arc};

use chronik_types::Timestamp;

use super::{TlsAcceptor, TlsListener};

/// The listeners with TLS, by name.
#[derive(Clone, Default)]
pub struct Certificates(pub(crate) Vec<(String, Arc<TlsListener>)>);

impl Certificates {
    /// Adds a listener with another protocol, unless its faults are those of a known one.
    pub fn add(&mut self, name: &str, acceptor: &TlsAcceptor) {
        if !self.0.iter().any(|(_, known)| known.has_stores_of(&acceptor.0)) {
            self.0.push((name.to_owned(), Arc::clone(&acceptor.0)));
        }
    }

    /// The name of each listener, and the validity of the certificate that is active now.
    pub fn validities(&self) -> impl Iterator<Item = (&str, Range<Timestamp>)> {
        self.0.iter().filter_map(|(name, tls)| Some((name.as_str(), tls.validity()?)))
    }

    /// The name of each listener whose changed stores are not usable, and the reason.
    pub fn rejections(&self) -> impl Iterator<Item = (&str, String)> {
        self.0.iter().filter_map(|(name, tls)| Some((name.as_str(), tls.rejection()?)))
    }
}
