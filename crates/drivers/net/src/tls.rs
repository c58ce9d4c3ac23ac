//! TLS of listeners: key stores, handshakes, client certificates, reload.
//!
//! ```text
//! files ─► key store ─► server_config ─► listener (active configuration) ─► handshake ─► Stream, principal
//!   ▲                                   │ every 10 s
//!   └───────────────────────────────────┘
//! ```
//!
//! **Invariants**
//! - A configuration is loaded and validated as a whole (key, chain, trusted certificates) and replaced
//!   atomically.
//! - Sessions are never resumed, because rustls restores the client certificate of a resumed session
//!   without verifying it again.

mod acceptor;
mod certificates;

mod listener;
mod node_client;
mod revocation;
mod server_config;
mod watch;

#[cfg(test)]
pub(crate) mod tests;

pub use acceptor::{TlsAcceptor, TlsStream};
pub use certificates::Certificates;
pub(crate) use listener::{TlsHandshakeError, TlsListener};
pub use server_config::TlsError;
pub(crate) use watch::watch;
