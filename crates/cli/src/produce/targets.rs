//! The topics of `produce`: their creation, and the partition of each record.

use std::{collections::BTreeMap, time::Duration};

use chronik_client::{Client, PartitionName, Record, Topic, Topics};
use chronik_records::{
    placement::{self, Detection, KeyHash},
    write::Target,
};

use super::ProduceArgs;
use crate::{
    context::Context,
    exit::Exit,
    extent,
    failure::{Failure, Result},
    output::warn,
    records::write::Partitioner,
    topic::{existing, find_one},
    units::plural,
};

/// Time limit for the automatic creation of a missing topic.
const CREATION_TIMEOUT: Duration = Duration::from_secs(1);
const CREATION_PAUSE: Duration = Duration::from_millis(20);

/// The topics that have got records.
pub(super) struct Targets<'a> {
    context: &'a Context,
    client: Client,
    is_dry_run: bool,
    partitioner: Option<Partitioner>,
    topics: BTreeMap<String, KnownTopic>,
}

struct KnownTopic {
    target: Target,
    /// Its partitions, until a tombstone has made the command compare their keys with the default partitioner.
    unexamined: Option<Vec<PartitionName>>,
}

impl<'a> Targets<'a> {
    pub fn new(context: &'a Context, client: Client, args: &ProduceArgs) -> Self {
        let needs_hash = args.tombstone && args.partition.is_none();
        let partitioner = args.partitioner.or(needs_hash.then_some(Partitioner::Auto));
        Self { context, client, is_dry_run: args.dry_run, partitioner, topics: BTreeMap::new() }
    }

    pub fn names(&self) -> Vec<&str> {
        self.topics.keys().map(String::as_str).collect()
    }

    /// The partition with the number `chosen`, or else that of the record.
    pub async fn partition(
        &mut self,
        topic: &str,
        record: &Record,
        chosen: Option<i32>,
    ) -> Result<PartitionName> {
        self.open(topic).await?;
        let known =
            self.topics.get_mut(topic).ok_or_else(|| Failure::other("the topic is unknown"))?;

        // The other records of the input are placed as in Java, so the tombstones among them cannot differ.
        let is_tombstone = record.key.is_some() && record.value.is_none();
        if let Some(partitions) = known.unexamined.take_if(|_| is_tombstone && chosen.is_none()) {
            let detection = placement::detect(&self.client, &partitions).await;
            warn(detection.warning(topic).or_else(|| other_hash(topic, &detection)).as_slice());
        }

        let partition = known.target.partition(record, chosen);
        partition.cloned().map_err(|reason| Failure::new(Exit::NotFound, reason))
    }

    /// Finds the partitions of a topic, and their hash.
    pub async fn open(&mut self, name: &str) -> Result<()> {
        if self.topics.contains_key(name) {
            return Ok(());
        }
        let topic = match self.is_dry_run {
            true => find_one(&self.client, name).await?,
            false => self.find_or_create(name).await?,
        };
        let partitions = extent::partitions(&topic);

        let hash = match self.partitioner.map(Partitioner::hash) {
            None => KeyHash::default(),
            Some(Some(hash)) => hash,
            Some(None) => self.detect_hash(name, &partitions).await,
        };
        let unexamined = self.partitioner.is_none().then(|| partitions.clone());
        let target = Target::new(&self.context.env, partitions, hash);
        self.topics.insert(name.to_owned(), KnownTopic { target, unexamined });
        Ok(())
    }

    async fn detect_hash(&self, topic: &str, partitions: &[PartitionName]) -> KeyHash {
        let detection = placement::detect(&self.client, partitions).await;
        let remedy = "`--partitioner` or `-p` decides, and `chronik consume --key` shows the partitions of a key.";
        warn(detection.warning(topic).map(|warning| format!("{warning} {remedy}")).as_slice());

        let hash = detection.hash();
        if hash != KeyHash::default() {
            self.context.output.note(&format!(
                "The keys of {topic} show the partitioner of {hash}, so that is used."
            ));
        }
        hash
    }

    /// The cluster can be configured to create missing topics.
    async fn find_or_create(&self, name: &str) -> Result<Topic> {
        let before = self.client.metadata(Topics::Named(&[name])).await?;
        let is_new = match existing(&before, name) {
            Ok(topic) if !topic.partitions.is_empty() => return Ok(topic.clone()),
            found => found.is_err_and(|failure| failure.exit == Exit::NotFound),
        };

        let clock = &self.context.env.clock;
        let deadline = clock.monotonic().after(CREATION_TIMEOUT);
        let topic = loop {
            let metadata = self.client.metadata(Topics::Created(name)).await?;
            match existing(&metadata, name) {
                Ok(topic) if !topic.partitions.is_empty() => break topic.clone(),
                Err(failure) if clock.monotonic() >= deadline => return Err(failure),
                _ => tokio::time::sleep(CREATION_PAUSE).await,
            }
        };

        if is_new {
            let partitions = plural(topic.partitions.len(), "partition");
            self.context.output.note(&format!("Created topic {name} with {partitions}."));
        }
        Ok(topic)
    }
}

/// A warning if the keys of a topic show another partitioner than the default.
fn other_hash(topic: &str, detection: &Detection) -> Option<String> {
    let hash = Some(detection.hash()).filter(|hash| *hash != KeyHash::default())?;
    Some(format!(
        "a tombstone can miss the partition that has its key, because the keys of {topic} show the partitioner of \
         {hash}. Add `--partitioner auto`."
    ))
}
