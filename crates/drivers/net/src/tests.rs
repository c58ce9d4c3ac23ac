//! Tests of the crate's invariants on in-memory streams and loopback sockets.

mod connections;
mod frames;
mod internal;
mod servers;
pub(crate) mod support;
mod timeouts;
