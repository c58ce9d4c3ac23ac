//! One pass over a topic that finds the stored forms of many keys.

use std::collections::HashMap;

use bytes::Bytes;
use chronik_admin::{
    explanation::{Cause, Explanation},
    extent,
};
use chronik_client::{
    Client, ConsumedRecord, Fetched, Isolation, PartitionName, Range, ReadOptions, Reader, Record,
    RecordHeader,
};
use chronik_registry_client::{Decoder, Part};

use crate::{
    keys::{KeyName, KeyQuery, names_of},
    schema_use::has_schema_id,
};

/// A key as compaction sees it.
pub(super) struct StoredKey {
    partition: PartitionName,
    bytes: Bytes,
    /// The header with the schema ID, if the producer has put it there.
    schema_header: Option<RecordHeader>,
    /// Whether any of its records has a value. A later tombstone can belong to an aborted transaction.
    pub has_value: bool,
}

impl StoredKey {
    /// A copy of `template` that deletes this key.
    pub fn tombstone(self, template: &Record) -> (PartitionName, Record) {
        let mut record = Record { key: Some(self.bytes), ..template.clone() };
        record.headers.extend(self.schema_header);
        (self.partition, record)
    }
}

pub(super) struct Search {
    /// The positions of the deletions that each name belongs to.
    wanted: HashMap<KeyName<'static>, Vec<usize>>,
    /// For each deletion.
    found: Vec<Vec<StoredKey>>,
}

impl Search {
    /// Takes the queries of each deletion.
    pub fn new(deletions: impl Iterator<Item = Vec<KeyQuery>>) -> Self {
        let mut search = Self { wanted: HashMap::new(), found: Vec::new() };
        for (position, queries) in deletions.enumerate() {
            for name in queries.iter().flat_map(KeyQuery::names) {
                search.wanted.entry(name.into_owned()).or_default().push(position);
            }
            search.found.push(Vec::new());
        }
        search
    }

    /// The stored keys of each deletion.
    pub fn into_found(self) -> Vec<Vec<StoredKey>> {
        self.found
    }

    /// Reads the records that exist now. With `decodes`, it fails at a key whose schema is not available.
    pub async fn run(
        &mut self,
        client: &Client,
        partitions: &[PartitionName],
        decoder: Option<&Decoder>,
        decodes: bool,
    ) -> Result<(), Explanation> {
        let extents = extent::read(client, partitions, Isolation::ReadUncommitted).await?;
        let mut ranges = Vec::new();
        for partition in partitions {
            let bounds = extents.get(partition).and_then(|extent| extent.start.zip(extent.end));
            let (from, end) = bounds.ok_or_else(|| Explanation {
                cause: Cause::Unreachable,
                message: format!("{partition} does not tell its offsets"),
                help: Some(
                    "`chronik cluster health` shows whether brokers are missing.".to_owned(),
                ),
            })?;
            ranges.push(Range { partition: partition.clone(), from, end: Some(end) });
        }

        let mut reader = Reader::new(client, ranges, ReadOptions::default());
        while let Some(fetched) = reader.next().await? {
            let Fetched::Records { records, .. } = fetched else { continue };
            for consumed in &records {
                let json = if decodes { key_json(consumed, decoder).await? } else { None };
                self.add(consumed, json.as_deref());
                // Lets a time limit take effect.
                tokio::task::consume_budget().await;
            }
        }
        Ok(())
    }

    fn add(&mut self, consumed: &ConsumedRecord, json: Option<&str>) {
        let record = &consumed.record;
        let Some(key) = &record.key else { return };
        let wanted: &HashMap<KeyName<'_>, Vec<usize>> = &self.wanted;

        let positions = names_of(key, json.map(str::as_bytes)).filter_map(|name| wanted.get(&name));
        for position in positions.flatten() {
            let Some(stored) = self.found.get_mut(*position) else { continue };
            let is_same = |known: &&mut StoredKey| {
                known.partition == consumed.partition && known.bytes == key
            };
            match stored.iter_mut().find(is_same) {
                Some(known) => known.has_value |= record.value.is_some(),
                None => stored.push(stored_key(consumed, key)),
            }
        }
    }
}

/// The bytes are copied, because they would keep their whole response in memory.
fn stored_key(consumed: &ConsumedRecord, key: &[u8]) -> StoredKey {
    let name = Part::Key.header();
    let header = consumed.record.headers.iter().rfind(|header| header.key == name.as_bytes());
    let schema_header = header.map(|header| RecordHeader {
        key: name.into(),
        value: header.value.as_deref().map(Bytes::copy_from_slice),
    });

    StoredKey {
        partition: consumed.partition.clone(),
        bytes: Bytes::copy_from_slice(key),
        schema_header,
        has_value: consumed.record.value.is_some(),
    }
}

/// The JSON of a key with a schema. Bytes that no schema fits are another kind of key, such as a number.
async fn key_json(
    consumed: &ConsumedRecord,
    decoder: Option<&Decoder>,
) -> Result<Option<String>, Explanation> {
    if !has_schema_id(Part::Key, &consumed.record) {
        return Ok(None);
    }
    let place = || format!("the key at {} offset {}", consumed.partition, consumed.offset);
    let Some(decoder) = decoder else {
        let message =
            format!("{} seems to have a schema, and there is no schema registry", place());
        return Err(Explanation { cause: Cause::Other, message, help: None });
    };

    match decoder.decode(consumed, Part::Key).await {
        Some(Ok(decoded)) => Ok(Some(decoded.json)),
        Some(Err(undecoded))
            if undecoded.error.is_outage() || undecoded.error.cause == Cause::NotAuthorized =>
        {
            Err(undecoded.error.about(format!("{} needs schema {}", place(), undecoded.id)).into())
        }
        _ => Ok(None),
    }
}
