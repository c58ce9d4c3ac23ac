//! Route: the way in which a client reaches the brokers.

use std::{fmt, sync::Arc};

use chronik_types::HostPort;
use futures_util::future::BoxFuture;
use tokio::io::DuplexStream;

use crate::{Broker, ConnectFailure};

/// The way in which a client reaches the brokers.
#[derive(Clone, Default)]
pub enum Route {
    /// With sockets, at the advertised addresses.
    #[default]
    Advertised,
    /// Through the node in which the client runs. Addresses then only name the brokers in errors.
    Node(Arc<dyn NodeTransport>),
}

/// The connections of a client inside a node. They have their user from the start, and need neither TLS nor a login.
pub trait NodeTransport: Send + Sync {
    /// Opens a connection to the broker with this ID, or else to the node itself.
    fn open(&self, broker: Option<i32>) -> BoxFuture<'_, Result<DuplexStream, ConnectFailure>>;
}

/// The broker at the end of a connection.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Destination {
    pub address: HostPort,
    /// Set only for [`Route::Node`], with which brokers can advertise the same address.
    pub broker: Option<i32>,
}

impl Destination {
    /// Whichever broker has this address.
    pub fn at(address: &HostPort) -> Self {
        Self { address: address.clone(), broker: None }
    }
}

impl Route {
    pub(crate) fn destination(&self, broker: &Broker) -> Destination {
        match self {
            Self::Advertised => Destination::at(&broker.address),
            Self::Node(_) => {
                Destination { address: broker.address.clone(), broker: Some(broker.id) }
            }
        }
    }
}

impl fmt::Debug for Route {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Advertised => "Advertised",
            Self::Node(_) => "Node",
        })
    }
}
