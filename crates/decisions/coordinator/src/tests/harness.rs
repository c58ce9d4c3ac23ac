//! Test driver of a shard: stores the log, the metadata and the waiting requests, and controls the time.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::LazyLock;
use std::time::Duration;

use chronik_metadata::record::{AddPartitions, Change, Config, RemoveTopic, Topic};
use chronik_metadata::{MetadataBatch, MetadataDelta, MetadataImage};
use chronik_types::{Monotonic, Offset, ProducerId, Timestamp, TopicId, Uuid};

use crate::{
    AppendFailure, CallContext, ClientConnection, ClientInfo, CompletedResponse, Effects, Now,
    PendingRequests, Record, Release, Request, RequestId, Response, Shard, TopicChanges,
};

/// The address of all clients.
pub(crate) const HOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// A shard with its log, its clients and the metadata of the cluster.
pub(crate) struct Harness<S: Shard> {
    /// The settings of the next load.
    pub(crate) config: S::Config,
    /// At first it has the topics `t` and `u`, with three partitions each.
    pub(crate) image: MetadataImage,
    pub(crate) shard: S,
    pub(crate) log: Vec<Logged>,
    /// The end of each batch in the log.
    pub(crate) batch_ends: Vec<usize>,
    /// The high watermark; `None` if it is the end of the log.
    pub(crate) high_watermark: Option<Offset>,
    pub(crate) now_ms: u64,
    pub(crate) clients: Clients,
    /// The actions that the test has not carried out yet.
    pub(crate) actions: Vec<S::Action>,
    /// The release condition of the last call.
    pub(crate) release: Release,
    /// The failure of the next append.
    pub(crate) next_failure: Option<AppendFailure>,
    /// Whether the invariants of the shard are asserted after each call.
    pub(crate) checks_each_call: bool,
    next_request: u64,
    next_uuid: u128,
}

/// The clients of the requests without a response, by request.
#[derive(Debug, Default)]
pub(crate) struct Clients {
    pub(crate) waiting: BTreeMap<u64, String>,
    /// Clients that have closed their connection.
    pub(crate) disconnected: Vec<String>,
}

impl PendingRequests for Clients {
    fn is_awaited(&self, request: u64) -> bool {
        self.waiting.get(&request).is_some_and(|client| !self.disconnected.contains(client))
    }
}

/// An entry of the log. The offset is its position.
#[derive(Clone, Debug)]
pub(crate) enum Logged {
    /// A record, which can belong to the transaction of a producer.
    Record(Option<ProducerId>, Record),
    /// The marker that ends the transaction of a producer, and whether it is committed.
    Marker(ProducerId, bool),
}

impl From<Record> for Logged {
    fn from(record: Record) -> Self {
        Self::Record(None, record)
    }
}

impl Logged {
    pub(crate) fn record(&self) -> Option<&Record> {
        if let Self::Record(_, record) = self { Some(record) } else { None }
    }
}

/// An effect of a call.
#[derive(Debug)]
pub(crate) enum Event<A> {
    Record(Record),
    Action(A),
    Response(String, CompletedResponse),
    AppendFailed,
}

impl<A> Event<A> {
    /// The response, if this event is a response of type `R`.
    pub(crate) fn response<R: Response>(&self) -> Option<&R> {
        if let Self::Response(_, response) = self { response.get() } else { None }
    }
}

/// The last event, which is a response of type `R`.
pub(crate) fn last_response<R: Response>(events: &[Event<impl std::fmt::Debug>]) -> &R {
    let response = events.last().and_then(Event::response);
    response.unwrap_or_else(|| panic!("no response of this type: {events:?}"))
}

type Events<S> = Vec<Event<<S as Shard>::Action>>;

impl<S: Shard<Action: Clone>> Harness<S> {
    pub(crate) fn with_config(config: S::Config) -> Self {
        let mut shard = S::new(config.clone());
        assert!(shard.activate(at(0)).is_empty());
        Self {
            config,
            image: TOPICS.clone(),
            shard,
            log: Vec::new(),
            batch_ends: Vec::new(),
            high_watermark: None,
            now_ms: 0,
            clients: Clients::default(),
            actions: Vec::new(),
            release: Release::Immediately,
            next_failure: None,
            checks_each_call: true,
            next_request: 0,
            next_uuid: 0,
        }
    }

    pub(crate) fn uuid(&mut self) -> Uuid {
        self.next_uuid += 1;
        Uuid(self.next_uuid.to_be_bytes())
    }

    /// Sends a request of this API version and applies the effects.
    pub(crate) fn send(
        &mut self,
        client: &str,
        version: i16,
        request: &impl Request<S>,
    ) -> Events<S> {
        let info = ClientInfo {
            client_id: client,
            host: HOST,
            api_version: version,
            connection: ClientConnection::default(),
        };
        self.send_as(info, request)
    }

    /// Sends a request on a connection and applies the effects.
    pub(crate) fn send_on(
        &mut self,
        client: &str,
        connection: u64,
        request: &impl Request<S>,
    ) -> Events<S> {
        let connection =
            ClientConnection { number: connection, spans_terms: false, abandons_offsets: true };
        let info = ClientInfo { client_id: client, host: HOST, api_version: 0, connection };
        self.send_as(info, request)
    }

    fn send_as(&mut self, client: ClientInfo<'_>, request: &impl Request<S>) -> Events<S> {
        self.next_request += 1;
        self.clients.waiting.insert(self.next_request, client.client_id.to_owned());
        let id = RequestId::new(self.next_request);
        let effects = self.call(|shard, ctx| shard.handle(ctx, id, request, &client));
        self.apply(effects)
    }

    fn call<T>(&mut self, call: impl FnOnce(&mut S, CallContext<'_>) -> T) -> T {
        let log_end = Offset::ZERO.after_records(self.log.len());
        let high_watermark = self.high_watermark.unwrap_or(log_end);
        let image = &self.image;
        let requests = &self.clients;
        let ctx = CallContext { image, log_end, high_watermark, requests, ..at(self.now_ms) };
        call(&mut self.shard, ctx)
    }

    /// Applies effects as the driver does.
    pub(crate) fn apply(&mut self, mut effects: Effects<S::Action>) -> Events<S> {
        let mut events = Vec::new();
        if !effects.records.is_empty()
            && let Some(failure) = self.next_failure.take()
        {
            events.push(Event::AppendFailed);
            effects = self.call(|shard, ctx| shard.append_failed(ctx, effects, failure));
            assert!(effects.records.is_empty(), "an undo appends no records");
        }
        if self.checks_each_call {
            self.shard.check();
        }
        if !effects.records.is_empty() || !effects.actions.is_empty() {
            assert_eq!(effects.release, Release::WhenReplicated, "effects wait for records");
        }
        self.release = effects.release;
        if !effects.records.is_empty() {
            self.batch_ends.push(self.log.len() + effects.records.len());
        }
        let producer = effects.transaction.map(|producer| producer.id);
        for record in effects.records {
            self.log.push(Logged::Record(producer, record.clone()));
            events.push(Event::Record(record));
        }
        self.actions.extend(effects.actions.iter().cloned());
        events.extend(effects.actions.into_iter().map(Event::Action));
        for response in effects.responses {
            let client = self.clients.waiting.remove(&response.request());
            events.push(Event::Response(client.expect("one response per request"), response));
        }
        events
    }

    /// Appends the marker that ends the transaction of a producer.
    pub(crate) fn end_transaction(&mut self, producer: ProducerId, is_committed: bool) {
        self.log.push(Logged::Marker(producer, is_committed));
        self.shard.end_transaction(producer, is_committed);
        self.shard.check();
    }

    /// Advances the time and runs each timer that expires. Returns the time and the events of each timer.
    pub(crate) fn advance(&mut self, ms: u64) -> Vec<(u64, Events<S>)> {
        let end = self.now_ms + ms;
        let mut all = Vec::new();
        while let Some(deadline) = self.shard.next_deadline()
            && deadline <= at(end).now.monotonic
        {
            self.now_ms = self.now_ms.max(u64::try_from(deadline.0.as_millis()).unwrap());
            let effects = self.call(S::on_deadline);
            all.push((self.now_ms, self.apply(effects)));
            assert!(all.len() < 100_000, "timers expire in an endless loop");
        }
        self.now_ms = end;
        all
    }

    /// A shard in the loading phase that has replayed the log.
    pub(crate) fn replayed(&self) -> S {
        let mut shard = S::new(self.config.clone());
        replay(&mut shard, &self.log);
        shard
    }

    /// An active shard that has loaded these entries, with the current time and metadata.
    pub(crate) fn loaded<'l>(&self, log: impl IntoIterator<Item = (Offset, &'l Logged)>) -> S {
        let mut shard = S::new(self.config.clone());
        replay_at(&mut shard, log);
        let log_end = Offset::ZERO.after_records(self.log.len());
        let _ = shard.activate(CallContext { image: &self.image, log_end, ..at(self.now_ms) });
        shard.check();
        shard
    }

    /// Restarts the shard. Waiting requests and remaining actions are lost.
    pub(crate) fn restart(&mut self) -> Events<S> {
        self.clients = Clients::default();
        self.actions.clear();
        self.shard = self.replayed();
        let effects = self.call(S::activate);
        self.apply(effects)
    }

    /// Commits a batch of metadata records, and notifies the shard.
    pub(crate) fn change_metadata(
        &mut self,
        changes: impl IntoIterator<Item = Change>,
    ) -> Events<S> {
        let before = self.image.clone();
        commit(&mut self.image, changes);
        let delta = MetadataDelta::between(&before, &self.image);
        let Some(changes) = TopicChanges::of(&delta, &self.image) else { return Vec::new() };
        let effects = self.call(|shard, ctx| shard.on_topics_changed(ctx, &changes));
        self.apply(effects)
    }

    pub(crate) fn topic_id(&self, name: &str) -> TopicId {
        self.image.topic_named(name).unwrap().id
    }

    pub(crate) fn create_topic(&mut self, name: &str, partitions: usize) -> Events<S> {
        let id = TopicId(self.uuid());
        self.change_metadata(new_topic(name, id, partitions))
    }

    pub(crate) fn add_partitions(&mut self, name: &str, count: usize) -> Events<S> {
        let topic = self.image.topic_named(name).unwrap();
        self.change_metadata([new_partitions(topic.id, topic.partitions.len(), count)])
    }

    pub(crate) fn delete_topic(&mut self, name: &str) -> Events<S> {
        let topic_id = self.topic_id(name).into();
        self.change_metadata([Change::RemoveTopic(RemoveTopic { topic_id })])
    }

    /// Deletes a topic and creates another one with the same name and number of partitions.
    pub(crate) fn recreate_topic(&mut self, name: &str) -> Events<S> {
        let partitions = self.image.topic_named(name).unwrap().partitions.len();
        let mut events = self.delete_topic(name);
        events.extend(self.create_topic(name, partitions));
        events
    }

    /// Sets a key in the configuration of a group.
    pub(crate) fn configure_group(&mut self, group: &str, key: &str, value: &str) {
        let resource_name = group.into();
        let name = key.into();
        let value = Some(value.into());
        let config = Config { resource_type: 32, resource_name, name, value };
        self.change_metadata([Change::Config(config)]);
    }
}

/// Replays a log that starts at offset 0.
pub(crate) fn replay(shard: &mut impl Shard, log: &[Logged]) {
    replay_at(shard, with_offsets(log));
}

/// The entries of a log that starts at offset 0.
pub(crate) fn with_offsets(log: &[Logged]) -> impl Iterator<Item = (Offset, &Logged)> {
    (0..).map(Offset).zip(log)
}

/// Replays a whole log, given as entries with their offsets.
pub(crate) fn replay_at<'l>(
    shard: &mut impl Shard,
    log: impl IntoIterator<Item = (Offset, &'l Logged)>,
) {
    for (offset, entry) in log {
        match entry {
            Logged::Record(producer, record) => {
                shard.replay(offset, *producer, &record.key, record.value.as_ref()).unwrap();
            }
            Logged::Marker(producer, is_committed) => {
                shard.end_transaction(*producer, *is_committed);
            }
        }
    }
    shard.end_replay().unwrap();
}

/// The log after a compaction of its first `end` entries: of those, only the last record of each key remains.
/// The log must have no transactions.
pub(crate) fn compacted(
    log: &[Logged],
    end: usize,
    keeps_tombstones: bool,
) -> Vec<(Offset, &Logged)> {
    let keyed = with_offsets(&log[..end]).map(|entry| (&entry.1.record().unwrap().key, entry));
    let mut kept: Vec<_> = keyed.collect::<BTreeMap<_, _>>().into_values().collect();
    kept.retain(|(_, entry)| keeps_tombstones || entry.record().unwrap().value.is_some());
    kept.sort_by_key(|(offset, _)| *offset);
    kept.extend(with_offsets(log).skip(end));
    kept
}

/// The context of a call at this time, with the topics `t` and `u`.
pub(crate) fn at(ms: u64) -> CallContext<'static> {
    let now = Now {
        monotonic: Monotonic(Duration::from_millis(ms)),
        wall: Timestamp(i64::try_from(ms).unwrap()),
        cleanup: Timestamp(i64::try_from(ms).unwrap()),
    };
    let log_end = Offset::ZERO;
    let high_watermark = Offset::ZERO;
    CallContext { now, image: &TOPICS, log_end, high_watermark, requests: &() }
}

static TOPICS: LazyLock<MetadataImage> = LazyLock::new(|| {
    let mut image = MetadataImage::default();
    for (name, id) in [("t", 0xA), ("u", 0xB)] {
        commit(&mut image, new_topic(name, TopicId(Uuid([id; 16])), 3));
    }
    image
});

fn commit(image: &mut MetadataImage, changes: impl IntoIterator<Item = Change>) {
    let records = changes.into_iter().map(Into::into).collect();
    let term = image.last_batch().term + 1;
    image.apply_batch(&MetadataBatch { term, sequence: 1, records, ..Default::default() }).unwrap();
}

fn new_topic(name: &str, id: TopicId, partitions: usize) -> [Change; 2] {
    let topic = Topic { topic_id: id.into(), name: name.to_owned() };
    [Change::Topic(topic), new_partitions(id, 0, partitions)]
}

fn new_partitions(id: TopicId, first: usize, count: usize) -> Change {
    Change::AddPartitions(AddPartitions {
        topic_id: id.into(),
        first_partition: i32::try_from(first).unwrap(),
        replication_factor: 1,
        replicas: vec![1; count],
        ..Default::default()
    })
}
