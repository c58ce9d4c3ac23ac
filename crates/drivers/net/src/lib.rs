//! Listeners and client connections: framing, pipelining, response order, limits.
//!
//! ```text
//!  accept ─► connection limits ─► [TLS handshake] ─► [login] ─► one task per connection:
//!
//!     socket ─► frame_reader ─► Service::call, one at a time ─► ServiceResponse
//!                   │                                               │
//!                   ▼ reserves RequestMemory      response_queue ◄──┘ (request order)
//!                                                     │
//!     socket ◄──────── response_writer (vectored) ◄───┘
//! ```
//!
//! A request that is already received and whose response is [`ServiceResponse::Ready`] costs one read,
//! one call and one write on one task, without a handoff between tasks.
//!
//! On an internal listener, a connection whose first frame has the internal API key belongs to another
//! node. [`Service::internal_connection`] takes it over with all bytes received so far.
//!
//! The users of HTTP listeners connect in memory, through [`Callers`]. Their connections begin after the login.
//!
//! **Invariants**
//! - Responses are sent in the order of the requests.
//! - `Service::call` runs for one request of a connection at a time, in request order. Only
//!   [`ServiceResponse::Deferred`] responses are awaited concurrently, unless [`Service::waits_for_earlier_responses`].
//! - A buffer longer than 4 KiB requires a reservation of [`RequestMemory`]. Beyond the first 64 KiB,
//!   buffers grow only as bytes arrive. Outside of the reservation, a connection holds at most one read
//!   (32 KiB).
//! - Every wait has a timeout: for request memory, for the rest of a frame, for a client that does not
//!   read its responses, and for shutdown.
//!
//! **Not here:** the meaning of requests (`protocol` and the broker's router), the protocol between
//! nodes (`peer`), the messages of a login (`security`).

mod connection;
mod driver;
mod frame_reader;
mod handshakes;
mod limits;
mod listener;
mod memory;
mod metrics;
mod mutations;
mod open_connections;
mod options;
mod quick_acks;
mod response_queue;
mod response_writer;
mod server;
mod service;
mod stream;
mod timeouts;
mod tls;

#[cfg(test)]
mod tests;

pub use connection::{ClientSoftware, CloseReason, Connection, ListenerInfo};
pub use handshakes::client_network;
pub use limits::Limits;
pub use memory::{MemoryPermit, RequestMemory};
pub use metrics::Metrics;
pub use options::{ListenerOptions, Options};
pub use server::{BindError, CallerConnection, CallerLogin, CallerRefusal, Callers, Server, serve};
pub use service::{
    DeferredResponse, NodeConnection, NodeHandshake, RequestFrame, Service, ServiceResponse,
};
pub use stream::Stream;
pub use tls::{Certificates, TlsAcceptor, TlsError, TlsStream};
