//! Client of a cluster: connections to its brokers, and requests to the right one.

use std::{collections::HashMap, sync::Arc, time::Duration};

use chronik_env::Env;
use chronik_protocol::{
    codec::{Request, Versioned},
    messages::{DescribeClusterRequest, MetadataRequest, MetadataRequestTopic, MetadataResponse},
};
use chronik_types::{HostPort, Monotonic};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;

use crate::{
    connection::{Connection, ConnectionOptions, Reply},
    error::Error,
    metadata::{Broker, LeaderEpochs, Metadata, PartitionName},
    race::first_success,
    route::Destination,
};

/// How long a client assumes that it still has no right on the cluster.
const REFUSAL_LIFETIME: Duration = Duration::from_secs(20);

/// Options of a client.
#[derive(Clone, Debug)]
pub struct Options {
    /// Addresses of one or more brokers. The first that responds is used.
    pub bootstrap: Vec<HostPort>,
    /// Client ID and time limits.
    pub connection: ConnectionOptions,
}

/// Which topics a metadata request describes.
#[derive(Clone, Copy, Debug)]
pub enum Topics<'a> {
    /// All topics.
    All,
    /// No topics, only the brokers.
    None,
    /// These topics. Missing ones are part of the result, with an error.
    Named(&'a [&'a str]),
    /// This topic, which is created if it is missing and the cluster allows it.
    Created(&'a str),
}

/// A client of a cluster. Clones share their connections.
#[derive(Clone)]
pub struct Client {
    cluster: Arc<Cluster>,
    /// The connections of this client and its clones.
    connections: Arc<Mutex<HashMap<Destination, Slot>>>,
}

/// A connection, or `None` before it is established. Locked while it is being established.
type Slot = Arc<tokio::sync::Mutex<Option<Connection>>>;

struct Cluster {
    env: Env,
    bootstrap: Vec<HostPort>,
    timeout: Duration,
    /// The options of new connections.
    connection: Mutex<ConnectionOptions>,
    known: Mutex<Known>,
    /// When the cluster last answered that this client has no right on it.
    refused_at: Mutex<Option<Monotonic>>,
}

/// The addresses of the last metadata response.
struct Known {
    /// The broker that responded first.
    contact: HostPort,
    brokers: HashMap<i32, Destination>,
    controller: Option<i32>,
    /// The leader of each partition, by topic.
    leaders: HashMap<Arc<str>, Vec<Option<i32>>>,
}

impl Client {
    /// Connects to the first bootstrap address that responds.
    ///
    /// # Errors
    /// [`Error::Unreachable`] and [`Error::Login`], without further attempts.
    pub async fn connect(env: &Env, options: Options) -> Result<Self, Error> {
        let contact = Self::connect_to_any(&options.bootstrap, &options.connection).await?;
        let address = contact.address().clone();
        let known = Known {
            contact: address.clone(),
            brokers: HashMap::new(),
            controller: None,
            leaders: HashMap::new(),
        };
        let slot = Arc::new(tokio::sync::Mutex::new(Some(contact)));
        Ok(Self {
            cluster: Arc::new(Cluster {
                env: env.clone(),
                bootstrap: options.bootstrap,
                timeout: options.connection.timeout,
                connection: Mutex::new(options.connection),
                known: Mutex::new(known),
                refused_at: Mutex::default(),
            }),
            connections: Arc::new(Mutex::new(HashMap::from([(Destination::at(&address), slot)]))),
        })
    }

    fn connect_to_any<'a>(
        addresses: &'a [HostPort],
        options: &'a ConnectionOptions,
    ) -> BoxFuture<'a, Result<Connection, Error>> {
        Box::pin(async move {
            let attempts: Vec<_> =
                addresses.iter().map(|address| Connection::open(address, options)).collect();
            first_success(attempts).await.map_err(Error::of_attempts)
        })
    }

    /// A client of the same cluster with its own connections. Requests that wait at the broker delay all
    /// later ones on their connection.
    #[must_use]
    pub fn with_own_connections(&self) -> Self {
        Self { cluster: Arc::clone(&self.cluster), connections: Arc::default() }
    }

    /// The operations that this client may perform on the cluster, as Kafka's bit field. `None` if the broker does not tell.
    ///
    /// Kafka logs this request as a denial if the client has no right on the cluster, so that answer is kept for a while.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn cluster_operations(&self) -> Result<Option<i32>, Error> {
        let now = self.env().clock.monotonic();
        if self.cluster.refused_at.lock().is_some_and(|time| now.since(time) < REFUSAL_LIFETIME) {
            return Ok(Some(0));
        }

        let broker = self.any().await?;
        if !broker.supports::<DescribeClusterRequest>() {
            return Ok(None);
        }
        let request = DescribeClusterRequest {
            include_cluster_authorized_operations: true,
            ..Default::default()
        };
        let reply = broker.call(&request).await?;
        let response = reply.decode()?;

        let operations =
            (response.error_code == 0).then_some(response.cluster_authorized_operations);
        *self.cluster.refused_at.lock() = (operations == Some(0)).then_some(now);
        Ok(operations)
    }

    /// The environment of the client.
    #[must_use]
    pub fn env(&self) -> &Env {
        &self.cluster.env
    }

    /// See [`ConnectionOptions::decompression`].
    pub(crate) fn decompression(&self) -> Option<Arc<chronik_env::DecompressionBudget>> {
        self.cluster.connection.lock().decompression.clone()
    }

    /// The time limit of an operation.
    #[must_use]
    pub fn timeout(&self) -> Duration {
        self.cluster.timeout
    }

    /// The time limit in the unit of requests.
    #[must_use]
    pub fn timeout_ms(&self) -> i32 {
        i32::try_from(self.timeout().as_millis()).unwrap_or(i32::MAX)
    }

    /// The address of the broker that responded first.
    #[must_use]
    pub fn contact(&self) -> HostPort {
        self.cluster.known.lock().contact.clone()
    }

    /// A connection to any broker.
    ///
    /// # Errors
    /// [`Error::Unreachable`] and [`Error::Login`].
    pub async fn any(&self) -> Result<Connection, Error> {
        let contact = self.contact();
        let slot = self.slot(Destination::at(&contact));
        let slot = slot.lock().await;
        if let Some(connection) = slot.as_ref().filter(|connection| !connection.is_closed()) {
            return Ok(connection.clone());
        }
        let mut addresses = vec![contact];
        addresses.extend(self.broker_addresses());
        addresses.extend(self.cluster.bootstrap.iter().cloned());
        let mut distinct = Vec::new();
        for address in addresses {
            if !distinct.contains(&address) {
                distinct.push(address);
            }
        }
        let options = self.cluster.connection.lock().clone();
        let connection = Self::connect_to_any(&distinct, &options).await?;
        // Requests for the broker at an address use its slot, so the slot must not lead to another broker.
        drop(slot);
        *self.slot(Destination::at(connection.address())).lock().await = Some(connection.clone());
        self.cluster.known.lock().contact = connection.address().clone();
        Ok(connection)
    }

    /// A connection to the broker with this ID, which a metadata response has contained.
    ///
    /// # Errors
    /// [`Error::Advertised`], if the broker is not reachable.
    pub async fn broker(&self, id: i32) -> Result<Connection, Error> {
        let known = self.cluster.known.lock().brokers.get(&id).cloned();
        let destination = match known {
            Some(destination) => destination,
            None => {
                self.metadata(Topics::None).await?;
                let known = self.cluster.known.lock().brokers.get(&id).cloned();
                // The broker has left the cluster, and any other one reports the current state.
                let Some(destination) = known else { return self.any().await };
                destination
            }
        };
        let slot = self.slot(destination.clone());
        let mut slot = slot.lock().await;
        if let Some(connection) = slot.as_ref().filter(|connection| !connection.is_closed()) {
            return Ok(connection.clone());
        }
        let options = self.cluster.connection.lock().clone();
        let opened = Connection::open_to(destination, &options).await;
        let connection =
            opened.map_err(|error| Error::Advertised { via: self.contact(), broker: id, error })?;
        *slot = Some(connection.clone());
        Ok(connection)
    }

    fn slot(&self, destination: Destination) -> Slot {
        Arc::clone(self.connections.lock().entry(destination).or_default())
    }

    /// The addresses of the known brokers that a socket can reach.
    fn broker_addresses(&self) -> Vec<HostPort> {
        let known = self.cluster.known.lock();
        let with_socket = known.brokers.values().filter(|destination| destination.broker.is_none());
        with_socket.map(|destination| destination.address.clone()).collect()
    }

    /// A connection to the controller, to which Kafka requires administrative requests to be sent before
    /// version 3.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn controller(&self) -> Result<Connection, Error> {
        let known = self.cluster.known.lock().controller;
        let controller = match known {
            Some(controller) => Some(controller),
            None => self.metadata(Topics::None).await?.controller,
        };
        let Some(controller) = controller else { return self.any().await };
        match self.broker(controller).await {
            // Other brokers forward requests to the next controller.
            Err(Error::Advertised { .. }) => self.any().await,
            connected => connected,
        }
    }

    /// Sends an administrative request to the controller.
    ///
    /// # Errors
    /// See [`Error`]. The response can contain further errors.
    pub async fn call_controller<'m, M: Request<'m> + Versioned>(
        &self,
        request: &M,
    ) -> Result<Reply<M>, Error> {
        self.controller().await?.call_up_to(i16::MAX, request, self.timeout()).await
    }

    /// Sends a request to any broker.
    ///
    /// # Errors
    /// See [`Error`]. The response can contain further errors.
    pub async fn call<'m, M: Request<'m> + Versioned>(
        &self,
        request: &M,
    ) -> Result<Reply<M>, Error> {
        self.any().await?.call(request).await
    }

    /// Requests the state of the cluster.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn metadata<'a>(&'a self, topics: Topics<'a>) -> BoxFuture<'a, Result<Metadata, Error>> {
        Box::pin(async move { Ok(self.metadata_with(topics, |_| ()).await?.0) })
    }

    /// The same, with the leader epoch of each partition.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn metadata_with_epochs(
        &self,
        topics: Topics<'_>,
    ) -> Result<(Metadata, LeaderEpochs), Error> {
        self.metadata_with(topics, LeaderEpochs::new).await
    }

    async fn metadata_with<T>(
        &self,
        topics: Topics<'_>,
        extract: fn(&MetadataResponse<'_>) -> T,
    ) -> Result<(Metadata, T), Error> {
        let named = |name: &&str| MetadataRequestTopic {
            name: Some((*name).to_owned().into()),
            ..Default::default()
        };
        let request = MetadataRequest {
            topics: match topics {
                Topics::All => None,
                Topics::None => Some(Vec::new()),
                Topics::Named(names) => Some(names.iter().map(named).collect()),
                Topics::Created(name) => Some(vec![named(&name)]),
            },
            allow_auto_topic_creation: matches!(topics, Topics::Created(_)),
            ..Default::default()
        };
        let reply = self.call(&request).await?;
        let response = reply.decode()?;
        let extracted = extract(&response);
        let metadata = Metadata::new(response);
        self.set_known(&metadata.brokers);
        let mut known = self.cluster.known.lock();
        known.controller = metadata.controller;
        for topic in &metadata.topics {
            let leaders = topic.partitions.iter().map(|partition| partition.leader);
            known.leaders.insert(Arc::clone(&topic.name), leaders.collect());
        }
        drop(known);
        Ok((metadata, extracted))
    }

    /// Uses other options from now on, for example with the next token. Requests that are already sent keep their
    /// connections; other clients of the cluster with own connections must replace their options too.
    pub fn replace_options(&self, options: ConnectionOptions) {
        *self.cluster.connection.lock() = options;
        self.connections.lock().clear();
    }

    /// Stores the addresses of brokers.
    pub(crate) fn set_known(&self, brokers: &[Broker]) {
        let route = self.cluster.connection.lock().route.clone();
        let mut known = self.cluster.known.lock();
        for broker in brokers {
            known.brokers.insert(broker.id, route.destination(broker));
        }
    }

    /// Requests the leaders of all partitions again when they are needed.
    pub(crate) fn forget_leaders(&self) {
        self.cluster.known.lock().leaders.clear();
    }

    /// The leader of a partition in the last metadata response.
    pub(crate) fn known_leader(&self, partition: &PartitionName) -> Option<i32> {
        let known = self.cluster.known.lock();
        let index = usize::try_from(partition.partition).ok()?;
        *known.leaders.get(&partition.topic)?.get(index)?
    }
}
