//! The tombstones for keys that a user names by their text.
//!
//! Compaction compares the bytes of keys within one partition. The text does not say which version of a schema a stored key has,
//! and each version gives other bytes, and so another partition. For such keys, the whole topic is searched.

mod key_forms;
mod key_versions;
mod search;

use bytes::Bytes;
use chronik_admin::{
    explanation::{Cause, Explanation},
    lookup::Lookup,
    units::plural,
};
use chronik_client::{Client, ConsumedRecord, PartitionName, Record};
use chronik_registry_client::{Decoder, Part};

use self::{key_forms::KeyForms, key_versions::KeyVersions, search::Search};
use crate::{
    keys::KeyQuery,
    placement::{self, Detection, KeyHash},
    sample::Sample,
    schema_use,
    select::shortened,
    write::{Target, TopicPartitions},
};

const EXACT_KEY_HELP: &str = "To write a tombstone without a search, name the bytes of the key: \
    `--key-schema ID` if the keys have a schema, and otherwise `--key-format` with a format such as string or long.";

/// What the user has said about the bytes of the keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyEncoding {
    /// Nothing.
    Unnamed,
    /// They have some version of the subject.
    LatestSchema,
    /// They have one certain schema. Stored keys can still have another.
    CertainSchema,
    /// They have the format of a serializer.
    Format,
}

/// What the user has said about the tombstones of a command.
#[derive(Clone, Copy, Debug)]
pub struct Rules {
    /// The bytes of their keys.
    pub encoding: KeyEncoding,
    /// Their only partition.
    pub partition: Option<i32>,
    /// The hash of their keys; `None` if the stored keys show it.
    pub hash: Option<KeyHash>,
}

/// The deletion of one key.
#[derive(Clone, Debug)]
pub struct Deletion {
    /// The key as the user has written it.
    pub text: Bytes,
    /// The tombstone, whose key has the named encoding.
    pub record: Record,
}

/// The tombstones for some deletions.
#[derive(Debug, Default)]
pub struct Placed {
    /// The records to write.
    pub records: Vec<(PartitionName, Record)>,
    /// The texts of the keys that get no tombstone, because no record has them.
    pub missing: Vec<Bytes>,
    /// Effects that the user may not expect.
    pub warnings: Vec<String>,
}

/// When the stored keys are searched.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Method {
    /// Never: the bytes and the hash are known.
    Hash,
    /// The hash places the keys that the search does not find.
    SearchFirst,
    /// A key that the search does not find is refused.
    SearchOnly,
}

/// Finds the tombstones for the keys of one topic.
pub struct Tombstones<'d> {
    client: Client,
    decoder: Option<&'d Decoder>,
    topic: String,
    /// The partitions that can get a tombstone.
    searched: Vec<PartitionName>,
    rules: Rules,
    method: Method,
    detection: Detection,
    target: Target,
    sampled: KeyForms,
    versions: KeyVersions,
    /// The warnings for the first result.
    warnings: Vec<String>,
}

impl<'d> Tombstones<'d> {
    /// Samples the keys of a topic.
    ///
    /// # Errors
    /// The topic lacks the partition, or the keys need a search and the user may not read them.
    pub async fn new(
        client: &Client,
        partitions: &TopicPartitions,
        decoder: Option<&'d Decoder>,
        rules: Rules,
    ) -> Result<Self, Explanation> {
        let mut target = Target::new(client.env(), partitions.all().to_vec(), KeyHash::default());
        target.partition(&Record::default(), rules.partition).map_err(missing_partition)?;

        let mut searched = partitions.readable().to_vec();
        searched.retain(|name| rules.partition.is_none_or(|only| name.partition == only));

        let detection = match rules.hash {
            Some(hash) => Detection::Found(hash),
            None if rules.partition.is_some() => Detection::NoKeys,
            None => placement::detect(client, partitions.readable()).await,
        };
        let mut tombstones = Self {
            client: client.clone(),
            decoder,
            topic: partitions.topic().to_owned(),
            searched,
            rules,
            method: Method::Hash,
            target: Target::new(client.env(), partitions.all().to_vec(), detection.hash()),
            detection,
            sampled: KeyForms::default(),
            versions: KeyVersions::default(),
            warnings: Vec::new(),
        };
        tombstones.method = tombstones.choose_method().await?;
        if let Some(decoder) = decoder.filter(|_| tombstones.method == Method::SearchOnly) {
            match KeyVersions::load(decoder.registry(), partitions.topic()).await {
                Ok(versions) => tombstones.versions = versions,
                // Keys in an envelope need no registry, so this is no reason to stop.
                Err(cause) => tombstones.warnings.push(format!(
                    "if a schema has added defaults to a key of {}, that key stays: {cause}.",
                    partitions.topic()
                )),
            }
        }
        Ok(tombstones)
    }

    async fn choose_method(&mut self) -> Result<Method, Explanation> {
        let visit = |consumed: &ConsumedRecord| self.sampled.add(&consumed.record);
        let sample = Sample::BOTH_ENDS.read(&self.client, &self.searched, visit).await;

        // The sample can miss the keys that have a schema.
        let needs_stored_bytes = match self.rules.encoding {
            KeyEncoding::Unnamed => {
                self.sampled.are_mostly_encoded()
                    || schema_use::has_subject(&self.topic, Part::Key, self.decoder).await
            }
            KeyEncoding::LatestSchema => true,
            KeyEncoding::CertainSchema | KeyEncoding::Format => false,
        };
        let is_hash_unknown = matches!(self.detection, Detection::Unknown(_));

        match sample {
            Lookup::NotPermitted(cause) => {
                self.method_without_reading(needs_stored_bytes, &cause).await
            }
            _ if needs_stored_bytes => Ok(Method::SearchOnly),
            // A sample that has failed shows nothing about the keys.
            Lookup::Unavailable(_) if self.rules.encoding == KeyEncoding::Unnamed => {
                Ok(Method::SearchFirst)
            }
            _ if self.rules.encoding == KeyEncoding::Unnamed && self.sampled.has_encoded() => {
                Ok(Method::SearchFirst)
            }
            _ if is_hash_unknown || self.rules.encoding == KeyEncoding::CertainSchema => {
                Ok(Method::SearchFirst)
            }
            _ => Ok(Method::Hash),
        }
    }

    async fn method_without_reading(
        &mut self,
        needs_stored_bytes: bool,
        cause: &str,
    ) -> Result<Method, Explanation> {
        let topic = &self.topic;
        // With a single version, the text gives the only bytes that a stored key can have.
        let has_one_version =
            self.rules.encoding == KeyEncoding::LatestSchema && self.has_one_version().await;
        if needs_stored_bytes && !has_one_version {
            return Err(Explanation {
                cause: Cause::NotAuthorized,
                message: format!(
                    "the keys of {topic} have a schema, so a tombstone needs their stored bytes: {cause}"
                ),
                help: Some(EXACT_KEY_HELP.to_owned()),
            });
        }

        if self.rules.encoding == KeyEncoding::Unnamed {
            self.warnings
                .push(format!("could not check whether the keys of {topic} are text: {cause}."));
        }
        Ok(Method::Hash)
    }

    async fn has_one_version(&self) -> bool {
        let Some(decoder) = self.decoder else { return false };
        let versions = decoder.registry().versions(&Part::Key.subject(&self.topic), true).await;
        versions.is_ok_and(|versions| versions.len() == 1)
    }

    /// Whether [`Self::place`] reads the whole topic, so that it should get many keys at once.
    #[must_use]
    pub fn searches(&self) -> bool {
        self.method != Method::Hash
    }

    /// The hash that the stored keys show, if that places the tombstones and is not the default.
    #[must_use]
    pub fn unusual_hash(&self) -> Option<KeyHash> {
        let is_used = self.rules.hash.is_none() && !self.searches();
        Some(self.detection.hash()).filter(|hash| is_used && *hash != KeyHash::default())
    }

    /// Finds the tombstones. A key gets one for each partition and each encoding in which it has a value.
    ///
    /// # Errors
    /// The keys cannot be read and decoded.
    pub async fn place(&mut self, deletions: Vec<Deletion>) -> Result<Placed, Explanation> {
        let mut search = Search::new(deletions.iter().map(|deletion| self.queries(deletion)));
        if self.searches() {
            // A format names the bytes, so no key needs its schema.
            let decodes = self.rules.encoding != KeyEncoding::Format;
            let result = search.run(&self.client, &self.searched, self.decoder, decodes).await;
            result.map_err(|error| self.search_failure(error))?;
        }

        let mut placed =
            Placed { warnings: std::mem::take(&mut self.warnings), ..Placed::default() };
        if deletions.iter().any(|deletion| self.versions.only_some_fit(&deletion.text)) {
            placed.warnings.push(format!(
                "some versions of the key schema of {} have other fields, and their keys stay. Delete those with their own fields.",
                self.topic
            ));
        }

        let mut unfound = 0;
        let mut has_unlike_key = false;
        for (deletion, stored) in deletions.into_iter().zip(search.into_found()) {
            if !stored.is_empty() {
                // A key that has only tombstones is deleted already.
                let with_values = stored.into_iter().filter(|key| key.has_value);
                placed.records.extend(with_values.map(|key| key.tombstone(&deletion.record)));
            } else if self.method == Method::SearchOnly {
                placed.missing.push(deletion.text);
            } else {
                let partition = self.target.partition(&deletion.record, self.rules.partition);
                let partition = partition.map_err(missing_partition)?;
                has_unlike_key |= self.sampled.lacks_form_of(&deletion.record);
                placed.records.push((partition.clone(), deletion.record));
                unfound += 1;
            }
        }

        if unfound > 0 {
            placed.warnings.extend(self.warning_for_unfound(unfound));
        }
        if has_unlike_key && self.rules.encoding == KeyEncoding::Format && !self.searches() {
            placed.warnings.push(format!(
                "the sampled keys of {} have another format or a schema, so this tombstone may delete nothing.",
                self.topic
            ));
        }
        Ok(placed)
    }

    fn queries(&self, deletion: &Deletion) -> Vec<KeyQuery> {
        let mut queries = Vec::from_iter(deletion.record.key.clone().map(KeyQuery::exact));
        if self.rules.encoding != KeyEncoding::Format {
            queries.push(KeyQuery::typed(deletion.text.clone()));
        }
        queries.extend(self.versions.encodings(&deletion.text).into_iter().map(KeyQuery::exact));
        queries
    }

    fn warning_for_unfound(&self, count: usize) -> Option<String> {
        if !self.searches() {
            let remedy = "`--partitioner` or `-p` decides.";
            return self
                .detection
                .warning(&self.topic)
                .map(|warning| format!("{warning} {remedy}"));
        }
        Some(format!(
            "no record of {} has the key of {}, which is written anyway.",
            self.topic,
            plural(count, "tombstone")
        ))
    }

    fn search_failure(&self, error: Explanation) -> Explanation {
        Explanation {
            cause: error.cause,
            message: format!(
                "the stored keys of {} cannot be searched: {}",
                self.topic, error.message
            ),
            help: Some(
                error
                    .help
                    .into_iter()
                    .chain([EXACT_KEY_HELP.to_owned()])
                    .collect::<Vec<_>>()
                    .join(" "),
            ),
        }
    }

    /// The error for keys that have got no tombstone: the first of them, and their number.
    #[must_use]
    pub fn refusal(&self, first: &[u8], count: usize) -> Explanation {
        let key = shortened(&String::from_utf8_lossy(first));
        let others = match count.saturating_sub(1) {
            0 => String::new(),
            others => format!(", nor {}", plural(others, "other key")),
        };
        let place = self.rules.partition.map(|index| format!("-{index}")).unwrap_or_default();
        let message = format!(
            "no record of {}{place} has the key {key}{others}, so the bytes of its tombstone are unknown",
            self.topic
        );

        let help = match self.sampled.likely_format {
            Some(format) => format!(
                "Its keys can be numbers of a serializer. In that case, add `--key-format {format}`."
            ),
            None => format!("Write the key as `chronik consume` prints it. {EXACT_KEY_HELP}"),
        };
        Explanation { cause: Cause::NotFound, message, help: Some(help) }
    }
}

fn missing_partition(message: String) -> Explanation {
    Explanation { cause: Cause::NotFound, message, help: None }
}
