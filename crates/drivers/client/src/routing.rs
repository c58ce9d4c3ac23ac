//! Requests that are divided between brokers: each partition to its leader, each group to its coordinator.

use std::{
    collections::{BTreeMap, HashMap},
    hash::Hash,
};

use chronik_protocol::messages::FindCoordinatorRequest;
use chronik_types::{ErrorCode, HostPort};
use futures_util::future::{join_all, try_join_all};

use crate::{
    client::{Client, Topics},
    connection::Connection,
    error::{Error, Rejection},
    metadata::{Broker, PartitionName},
    retry::Retry,
};

/// An older broker takes one group in a request. This many requests share a round trip.
pub(crate) const GROUPS_AT_ONCE: usize = 30;

/// The result for each item of a divided request.
pub type Results<K, R> = Vec<(K, Result<R, Rejection>)>;

/// The broker for each item.
type Brokers<K> = HashMap<K, Result<i32, Rejection>>;

/// The first version of FindCoordinator with several keys.
const MANY_KEYS: i16 = 4;

/// An object of requests that one broker is responsible for.
trait Routed: Clone + Eq + Hash + Send + Sync {
    /// Finds the brokers. `again` means that the previous ones were wrong.
    fn locate(
        client: &Client,
        keys: &[Self],
        again: bool,
    ) -> impl Future<Output = Result<Brokers<Self>, Error>> + Send;
}

impl Routed for PartitionName {
    async fn locate(client: &Client, keys: &[Self], again: bool) -> Result<Brokers<Self>, Error> {
        client.leaders(keys, again).await
    }
}

/// A group ID.
impl Routed for String {
    async fn locate(client: &Client, keys: &[Self], _again: bool) -> Result<Brokers<Self>, Error> {
        client.coordinators(keys).await
    }
}

impl Client {
    /// Sends each item to the leader of its partition. `send` creates the request for one leader. Items
    /// whose leader has changed are sent again, until the time limit of the client.
    ///
    /// # Errors
    /// See [`Error`]. The results can contain further errors.
    pub async fn call_leaders<I: Clone, R, F>(
        &self,
        items: Vec<(PartitionName, I)>,
        send: impl Fn(Connection, Vec<(PartitionName, I)>) -> F,
    ) -> Result<Results<PartitionName, R>, Error>
    where
        F: Future<Output = Result<Results<PartitionName, R>, Error>>,
    {
        self.route(items, send).await
    }

    /// Sends each item to the coordinator of its group, like [`Client::call_leaders`].
    ///
    /// # Errors
    /// See [`Error`]. The results can contain further errors.
    pub async fn call_coordinators<I: Clone, R, F>(
        &self,
        items: Vec<(String, I)>,
        send: impl Fn(Connection, Vec<(String, I)>) -> F,
    ) -> Result<Results<String, R>, Error>
    where
        F: Future<Output = Result<Results<String, R>, Error>>,
    {
        self.route(items, send).await
    }

    async fn route<K: Routed, I: Clone, R, F>(
        &self,
        mut items: Vec<(K, I)>,
        send: impl Fn(Connection, Vec<(K, I)>) -> F,
    ) -> Result<Results<K, R>, Error>
    where
        F: Future<Output = Result<Results<K, R>, Error>>,
    {
        let mut retry = Retry::new(self.env(), self.timeout());
        let mut results = Vec::with_capacity(items.len());
        let mut is_retry = false;
        while !items.is_empty() {
            let keys: Vec<K> = items.iter().map(|(key, _)| key.clone()).collect();
            let mut brokers = K::locate(self, &keys, is_retry).await?;
            let mut parts: BTreeMap<i32, Vec<(K, I)>> = BTreeMap::new();
            for (key, item) in items.drain(..) {
                match brokers.remove(&key) {
                    Some(Ok(broker)) => parts.entry(broker).or_default().push((key, item)),
                    Some(Err(rejection)) => results.push((key, Err(rejection))),
                    None => results.push((key, Err(ErrorCode::UnknownServerError.into()))),
                }
            }
            let calls: Vec<_> =
                parts.into_iter().map(|(id, part)| self.send_part(id, part, &send)).collect();
            let outcomes = join_all(calls).await;
            is_retry =
                outcomes.iter().any(|(_, sent)| can_succeed_later(sent)) && retry.pause().await;
            for (part, sent) in outcomes {
                match sent {
                    Err(error) if is_retry && error.is_retriable() => items.extend(part),
                    Err(error) => return Err(error),
                    Ok(sent) => {
                        let mut part: HashMap<K, I> = part.into_iter().collect();
                        for (key, result) in sent {
                            let item = part.remove(&key);
                            match item.filter(|_| is_retry && is_retriable(&result)) {
                                Some(item) => items.push((key, item)),
                                None => results.push((key, result)),
                            }
                        }
                    }
                }
            }
        }
        Ok(results)
    }

    async fn send_part<K, I: Clone, R, F>(
        &self,
        broker: i32,
        part: Vec<(K, I)>,
        send: &impl Fn(Connection, Vec<(K, I)>) -> F,
    ) -> (Vec<(K, I)>, Result<Results<K, R>, Error>)
    where
        K: Clone,
        F: Future<Output = Result<Results<K, R>, Error>>,
    {
        let sent = match self.broker(broker).await {
            Ok(connection) => send(connection, part.clone()).await,
            Err(error) => Err(error),
        };
        if sent.is_err() {
            // The next operation must not try the same broker without asking for the current leader.
            self.forget_leaders();
        }
        (part, sent)
    }

    /// The leader of each partition: as far as known, or requested again.
    async fn leaders(
        &self,
        partitions: &[PartitionName],
        again: bool,
    ) -> Result<Brokers<PartitionName>, Error> {
        let known = |partition: &PartitionName| {
            self.known_leader(partition).map(|leader| (partition.clone(), Ok(leader)))
        };
        if !again && let Some(leaders) = partitions.iter().map(known).collect() {
            return Ok(leaders);
        }
        let mut names: Vec<&str> = partitions.iter().map(|partition| &*partition.topic).collect();
        names.sort_unstable();
        names.dedup();
        let metadata = self.metadata(Topics::Named(&names)).await?;
        let leader = |partition: &PartitionName| {
            let topic =
                metadata.topic(&partition.topic).ok_or(ErrorCode::UnknownTopicOrPartition)?;
            if topic.error.is_error() {
                return Err(topic.error);
            }
            let found = topic.partitions.iter().find(|found| found.index == partition.partition);
            found
                .ok_or(ErrorCode::UnknownTopicOrPartition)?
                .leader
                .ok_or(ErrorCode::LeaderNotAvailable)
        };
        let leaders = partitions
            .iter()
            .map(|partition| (partition.clone(), leader(partition).map_err(Rejection::from)));
        Ok(leaders.collect())
    }

    /// The coordinator of each group. Waits while the cluster creates the topic for committed offsets.
    async fn coordinators(&self, groups: &[String]) -> Result<Brokers<String>, Error> {
        let mut retry = Retry::new(self.env(), self.timeout());
        loop {
            let found = self.find_coordinators(groups).await?;
            if !found.values().any(is_retriable) || !retry.pause().await {
                return Ok(found);
            }
        }
    }

    async fn find_coordinators(&self, groups: &[String]) -> Result<Brokers<String>, Error> {
        let connection = self.any().await?;
        let mut found = HashMap::new();
        if connection.version::<FindCoordinatorRequest<'_>>(i16::MAX) >= Some(MANY_KEYS) {
            let keys = groups.iter().map(|group| group.as_str().into()).collect();
            let request = FindCoordinatorRequest { coordinator_keys: keys, ..Default::default() };
            let reply = connection.call(&request).await?;
            for one in &reply.decode()?.coordinators {
                let check = Rejection::check(one.error_code, one.error_message.as_deref());
                let broker = check.and_then(|()| self.learn(one.node_id, &one.host, one.port));
                found.insert(one.key.to_string(), broker);
            }
            return Ok(found);
        }
        for part in groups.chunks(GROUPS_AT_ONCE) {
            let lookups: Vec<_> =
                part.iter().map(|group| self.find_coordinator(&connection, group)).collect();
            found.extend(part.iter().cloned().zip(try_join_all(lookups).await?));
        }
        Ok(found)
    }

    async fn find_coordinator(
        &self,
        connection: &Connection,
        group: &str,
    ) -> Result<Result<i32, Rejection>, Error> {
        let request = FindCoordinatorRequest { key: group.into(), ..Default::default() };
        let reply = connection.call(&request).await?;
        let one = reply.decode()?;
        let check = Rejection::check(one.error_code, one.error_message.as_deref());
        Ok(check.and_then(|()| self.learn(one.node_id, &one.host, one.port)))
    }

    /// Stores the address of a coordinator. Returns its ID.
    fn learn(&self, id: i32, host: &str, port: i32) -> Result<i32, Rejection> {
        let port = u16::try_from(port).map_err(|_| ErrorCode::CoordinatorNotAvailable)?;
        let address = HostPort { host: host.to_owned(), port };
        self.set_known(&[Broker { id, address, rack: None }]);
        Ok(id)
    }

    /// A connection to the coordinator of a group.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn coordinator(&self, group: &str) -> Result<Connection, Error> {
        let mut found = self.coordinators(&[group.to_owned()]).await?;
        let missing = Err(ErrorCode::CoordinatorNotAvailable.into());
        let broker = found.remove(group).unwrap_or(missing);
        self.broker(broker.map_err(|rejection| rejection.about(format!("group {group}")))?).await
    }
}

fn can_succeed_later<K, R>(sent: &Result<Results<K, R>, Error>) -> bool {
    match sent {
        Ok(results) => results.iter().any(|(_, result)| is_retriable(result)),
        Err(error) => error.is_retriable(),
    }
}

fn is_retriable<R>(result: &Result<R, Rejection>) -> bool {
    result.as_ref().is_err_and(|rejection| rejection.code.is_retriable())
}
