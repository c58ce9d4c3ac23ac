//! The topics of `produce`: their creation, and the partition of each record.

use std::{collections::BTreeMap, time::Duration};

use chronik_admin::{
    lookup::Unchecked,
    topics::{AutomaticCreation, check_automatic_creation},
};
use chronik_client::{Client, PartitionName, Record, Topic, Topics};
use chronik_records::{
    placement::{self, Detection, KeyHash},
    schema_use,
    tombstones::{Rules, Tombstones},
    write::{Target, TopicPartitions},
};
use chronik_registry_client::{Decoder, Part};

use super::ProduceArgs;
use crate::{
    context::Context,
    exit::Exit,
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
    args: &'a ProduceArgs,
    decoder: Option<&'a Decoder>,
    topics: BTreeMap<String, KnownTopic>,
}

struct KnownTopic {
    target: Target,
    partitions: TopicPartitions,
    /// False until a tombstone has made the command compare the stored keys with the default partitioner.
    has_examined_hash: bool,
    /// The parts for which the command has looked for a schema.
    examined_parts: Vec<Part>,
}

impl<'a> Targets<'a> {
    pub fn new(
        context: &'a Context,
        client: Client,
        args: &'a ProduceArgs,
        decoder: Option<&'a Decoder>,
    ) -> Self {
        Self { context, client, args, decoder, topics: BTreeMap::new() }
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
        let client = self.client.clone();
        let known = self.known(topic).await?;

        // The other records of the input are placed as in Java, so the tombstones among them cannot differ.
        let is_tombstone = record.key.is_some() && record.value.is_none();
        if is_tombstone && chosen.is_none() && !known.has_examined_hash {
            known.has_examined_hash = true;
            let detection = placement::detect(&client, known.partitions.readable()).await;
            warn(detection.warning(topic).or_else(|| other_hash(topic, &detection)).as_slice());
        }

        let partition = known.target.partition(record, chosen);
        partition.cloned().map_err(|reason| Failure::new(Exit::NotFound, reason))
    }

    /// Prepares the deletion of keys.
    pub async fn tombstones(&mut self, topic: &str) -> Result<Tombstones<'a>> {
        let rules = Rules {
            encoding: self.args.encoding.key_encoding(),
            partition: self.args.partition,
            hash: self.args.partitioner.and_then(Partitioner::hash),
        };
        let known = self.known(topic).await?;
        let partitions = known.partitions.clone();
        Ok(Tombstones::new(&self.client, &partitions, self.decoder, rules).await?)
    }

    /// Warns once if the records of a topic have a schema for parts that get none.
    pub async fn warn_of_schemas(&mut self, topic: &str, plain_parts: &[Part]) -> Result<()> {
        if plain_parts.is_empty() {
            return Ok(());
        }
        let known = self.known(topic).await?;
        let mut parts = plain_parts.to_vec();
        parts.retain(|part| !known.examined_parts.contains(part));
        if parts.is_empty() {
            return Ok(());
        }
        known.examined_parts.extend(&parts);

        let partitions = known.partitions.clone();
        let found =
            schema_use::parts_with_schema(&self.client, &partitions, self.decoder, &parts).await;
        for part in found {
            let (name, option) = match part {
                Part::Key => ("keys", "--key-schema latest"),
                Part::Value => ("values", "--schema latest"),
            };
            warn(&[format!(
                "the {name} of {topic} have a schema, but these are written as plain text, at which its consumers can fail. \
                 `{option}` encodes them, and `--{}-format string` omits this warning.",
                part.name()
            )]);
        }
        Ok(())
    }

    async fn known(&mut self, topic: &str) -> Result<&mut KnownTopic> {
        self.open(topic).await?;
        self.topics.get_mut(topic).ok_or_else(|| Failure::other("the topic is unknown"))
    }

    /// Finds the partitions of a topic, and their hash.
    pub async fn open(&mut self, name: &str) -> Result<()> {
        if self.topics.contains_key(name) {
            return Ok(());
        }
        let partitions = match self.args.dry_run {
            true => self.find_or_plan(name).await?,
            false => TopicPartitions::of(&self.find_or_create(name).await?),
        };

        let hash = match self.args.partitioner.map(Partitioner::hash) {
            Some(Some(hash)) => hash,
            // `Tombstones` detects the hash by itself.
            Some(None) if !self.args.tombstone => {
                self.detect_hash(name, partitions.readable()).await
            }
            _ => KeyHash::default(),
        };
        let known = KnownTopic {
            target: Target::new(&self.context.env, partitions.all().to_vec(), hash),
            partitions,
            has_examined_hash: self.args.partitioner.is_some(),
            examined_parts: Vec::new(),
        };
        self.topics.insert(name.to_owned(), known);
        Ok(())
    }

    async fn detect_hash(&self, topic: &str, partitions: &[PartitionName]) -> KeyHash {
        let detection = placement::detect(&self.client, partitions).await;
        let remedy = "`--partitioner` or `-p` decides, and `chronik consume --key` shows the partitions of a key.";
        warn(detection.warning(topic).map(|warning| format!("{warning} {remedy}")).as_slice());

        let hash = detection.hash();
        if hash != KeyHash::default() {
            self.context.output.note(&hash_note(topic, hash));
        }
        hash
    }

    /// For a dry run, which creates nothing.
    async fn find_or_plan(&self, name: &str) -> Result<TopicPartitions> {
        let missing = match find_one(&self.client, name).await {
            Ok(topic) => return Ok(TopicPartitions::of(&topic)),
            Err(failure) if failure.exit == Exit::NotFound => failure,
            Err(failure) => return Err(failure),
        };

        let mut unchecked = Unchecked::default();
        let creation = check_automatic_creation(&self.client, name, &mut unchecked).await?;
        let AutomaticCreation::Possible { partitions } = creation else { return Err(missing) };
        warn(&unchecked.warnings());

        self.context
            .output
            .note(&format!("Would create topic {name} with {}.", plural(partitions, "partition")));
        Ok(TopicPartitions::planned(name, partitions))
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

pub(super) fn hash_note(topic: &str, hash: KeyHash) -> String {
    format!("The keys of {topic} show the partitioner of {hash}, so that is used.")
}

/// A warning if the keys of a topic show another partitioner than the default.
fn other_hash(topic: &str, detection: &Detection) -> Option<String> {
    let hash = Some(detection.hash()).filter(|hash| *hash != KeyHash::default())?;
    Some(format!(
        "a tombstone can miss the partition that has its key, because the keys of {topic} show the partitioner of \
         {hash}. Add `--partitioner auto`."
    ))
}
