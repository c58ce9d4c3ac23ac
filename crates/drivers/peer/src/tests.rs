//! Tests of the crate over sockets and in-memory streams.

mod authentication;
mod call_outcomes;
mod calls;
mod frames;
mod handshake;
mod liveness;
mod reconnect;
mod streams;
pub(crate) mod support;
mod versions;
