//! The copy of records to other topics: their partitions there, and the replay of dead letters.

use std::collections::BTreeMap;

use chronik_admin::{
    Result, command_line::command, extent, lookup::Unchecked, retention, units::duration,
};
use chronik_client::{Client, ConsumedRecord, PartitionName, Record, Rejection, Topics};
use chronik_types::ErrorCode;

use super::{
    placement::{self, Detection, KeyHash},
    write::Target,
};

/// The start of the names of the headers that a share group adds to a dead letter.
const LETTER_HEADERS: &str = "__dlq.errors.";

/// The value of the last header with this name.
#[must_use]
pub fn header(record: &Record, name: &str) -> Option<String> {
    let header = record.headers.iter().rfind(|header| header.key == name.as_bytes())?;
    Some(String::from_utf8_lossy(header.value.as_deref()?).into_owned())
}

/// A header of a record, if that is the dead letter of a record of `topic`.
fn letter_field(record: &Record, topic: &str, name: &str) -> Option<String> {
    let field = |name: &str| header(record, &format!("{LETTER_HEADERS}{name}"));
    field("topic").filter(|origin| origin == topic).and_then(|_| field(name))
}

/// The position of a record of `topic`, if this is its dead letter and has neither its key nor its value. Its replay would
/// look like a success, and deliver nothing.
#[must_use]
pub fn original_of_empty_letter(record: &Record, topic: &str) -> Option<String> {
    if record.key.is_some() || record.value.is_some() {
        return None;
    }
    let partition = letter_field(record, topic, "partition")?;
    let offset = letter_field(record, topic, "offset")?;
    Some(format!("{topic}-{} offset {}", partition.escape_debug(), offset.escape_debug()))
}

/// The topic of the copies.
#[derive(Clone, Debug)]
pub enum Goal {
    /// This one.
    Topic(String),
    /// The one that this header of each record names.
    Header(String),
}

/// The rule for the partitions of copies. A record without a key stays with the others of its partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Placement {
    /// The partition of the original, if both topics have the same number of them. Otherwise as `Detected`.
    Preserved,
    /// By the hash that the keys of the target show, or else those of the source.
    Detected,
    /// By this hash of the keys.
    Hash(KeyHash),
}

/// What happens to a record.
#[derive(Debug)]
pub enum Route {
    /// It is copied to this partition.
    To(PartitionName),
    /// It is a dead letter without the contents of the original at this position.
    EmptyLetter(String),
    /// It lacks the header with this name.
    NoHeader(String),
}

/// Finds the partition for the copy of each record of one topic. It creates no topic.
pub struct Router {
    client: Client,
    /// All partitions of the source.
    source: Vec<PartitionName>,
    goal: Goal,
    placement: Placement,
    destinations: BTreeMap<String, Destination>,
    warnings: Vec<String>,
}

/// A topic that gets copies.
struct Destination {
    target: Target,
    keeps_partitions: bool,
    /// The limit of its retention, until a record has exceeded it.
    age_limit_ms: Option<i64>,
}

impl Router {
    /// `source` are all partitions of the topic.
    #[must_use]
    pub fn new(
        client: &Client,
        source: Vec<PartitionName>,
        goal: Goal,
        placement: Placement,
    ) -> Self {
        let client = client.clone();
        Self {
            client,
            source,
            goal,
            placement,
            destinations: BTreeMap::new(),
            warnings: Vec::new(),
        }
    }

    /// The topics that have got a route.
    #[must_use]
    pub fn topics(&self) -> Vec<&str> {
        self.destinations.keys().map(String::as_str).collect()
    }

    /// The effects that the user may not expect, since the last call.
    pub fn take_warnings(&mut self) -> Vec<String> {
        std::mem::take(&mut self.warnings)
    }

    /// The caller can stop waiting at any time.
    ///
    /// # Errors
    /// The target does not exist, or cannot be described.
    pub async fn route(&mut self, original: &ConsumedRecord) -> Result<Route> {
        let record = &original.record;
        let topic = match &self.goal {
            Goal::Topic(topic) => topic.clone(),
            Goal::Header(name) => match header(record, name) {
                Some(topic) => topic,
                None => return Ok(Route::NoHeader(name.clone())),
            },
        };
        if let Some(position) = original_of_empty_letter(record, &topic) {
            return Ok(Route::EmptyLetter(position));
        }

        if !self.destinations.contains_key(&topic) {
            let destination = self.examine(&topic).await?;
            self.destinations.insert(topic.clone(), destination);
        }
        let destination = self.destinations.get_mut(&topic).ok_or_else(|| missing(&topic))?;

        let age_ms = self.client.env().clock.wall().0.saturating_sub(record.timestamp.0);
        let has_timestamp = record.timestamp.0 >= 0;
        if let Some(limit_ms) =
            destination.age_limit_ms.take_if(|limit| has_timestamp && age_ms > *limit)
        {
            self.warnings.push(retention_warning(&topic, limit_ms, age_ms));
        }

        let chosen = destination.choose(original, &topic, self.placement);
        let partition =
            destination.target.partition(record, chosen).map_err(|_| missing(&topic))?;
        Ok(Route::To(partition.clone()))
    }

    async fn examine(&mut self, topic: &str) -> Result<Destination> {
        let metadata = self.client.metadata(Topics::Named(&[topic])).await?;
        let found = metadata.topic(topic).ok_or_else(|| missing(topic))?;
        if found.error.is_error() {
            return Err(Rejection::from(found.error).about(format!("topic {topic}")));
        }
        let partitions = extent::partitions(found);

        // The partition of a record in a topic of dead letters says nothing about the topic that a header names.
        let keeps_partitions = self.placement == Placement::Preserved
            && matches!(self.goal, Goal::Topic(_))
            && partitions.len() == self.source.len();
        let hash = match self.placement {
            Placement::Hash(hash) => hash,
            _ if keeps_partitions || partitions.len() == 1 => KeyHash::default(),
            _ => self.detect_hash(topic, &partitions).await,
        };

        let mut unchecked = Unchecked::default();
        let age_limit_ms =
            retention::of_topic(&self.client, topic, &mut unchecked).await.age_limit_ms();
        self.warnings.extend(unchecked.warnings());

        let target = Target::new(self.client.env(), partitions, hash);
        Ok(Destination { target, keeps_partitions, age_limit_ms })
    }

    async fn detect_hash(&mut self, topic: &str, partitions: &[PartitionName]) -> KeyHash {
        let of_target = placement::detect(&self.client, partitions).await;
        if let Detection::Found(hash) = of_target {
            return hash;
        }

        // An earlier copy has used the hash of the source, too. If that is unknown, a first key is at home in any partition.
        let hash = placement::detect(&self.client, &self.source).await.hash();
        self.warnings.extend(of_target.warning_for(topic, hash));
        hash
    }
}

impl Destination {
    /// The number of the partition; `None` if the hash of the key decides.
    fn choose(&self, original: &ConsumedRecord, topic: &str, placement: Placement) -> Option<i32> {
        let count = i32::try_from(self.target.partition_count()).unwrap_or(i32::MAX).max(1);
        let before_failure = letter_field(&original.record, topic, "partition")
            .and_then(|text| text.parse().ok())
            .filter(|index| placement == Placement::Preserved && (0..count).contains(index));

        let follows_source = self.keeps_partitions || original.record.key.is_none();
        before_failure.or(follows_source.then_some(original.partition.partition % count))
    }
}

fn missing(topic: &str) -> chronik_admin::Error {
    Rejection::from(ErrorCode::UnknownTopicOrPartition).about(format!("topic {topic}"))
}

fn retention_warning(topic: &str, limit_ms: i64, age_ms: i64) -> String {
    let remedy = command(&["config", "set", &format!("topic/{topic}"), "retention.ms=-1"]);
    format!(
        "topic {topic} can delete the copies at once. They keep their timestamps and are {} old, but its \
         retention is {}. `{remedy}` keeps them.",
        duration(age_ms),
        duration(limit_ms)
    )
}
