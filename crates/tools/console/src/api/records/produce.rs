//! New records, and copies of existing ones.

use std::collections::BTreeSet;

use axum::{Extension, Json, extract::Path};
use chronik_admin::{lookup::Unchecked, retention, units::plural};
use chronik_client::{
    Client, ConsumedRecord, PartitionName, Producer, ProducerOptions, Record, RecordHeader,
};
use chronik_protocol::compression::CompressionType;
use chronik_records::{
    formats::Formats,
    placement::{self, Detection},
    tombstones::{Deletion, KeyEncoding, Rules},
    write::{Target, TopicPartitions, Writer, Written},
};
use chronik_registry_client::Part;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    check_copy_size,
    coding::{self, PartEncoder},
    delete, read_one,
};
use crate::{
    api::{Caller, Change, Done, Intent, topics},
    failure::{ApiError, Result},
    search,
    view::View,
};

#[derive(Debug, Deserialize, ToSchema)]
struct NewRecord {
    partition: Option<i32>,
    key: Option<String>,
    /// `null` deletes the key from a compacted topic.
    value: Option<String>,
    #[serde(default)]
    headers: Vec<NewHeader>,
    copy_of: Option<Original>,
    /// Encodes the JSON in `key` with a schema: `latest`, or an ID.
    key_schema: Option<String>,
    /// The same for `value`.
    value_schema: Option<String>,
    /// The Protobuf message of the value; by default the first one.
    message: Option<String>,
    /// Writes `key` in a format of Kafka's serializers, such as `long`.
    key_format: Option<String>,
    /// The same for `value`.
    value_format: Option<String>,
    /// Places the key by the partitioner that the stored keys show, and not by that of Java. A tombstone always does so.
    #[serde(default)]
    detect_partitioner: bool,
}

impl NewRecord {
    fn key_encoding(&self, formats: Formats) -> KeyEncoding {
        match (self.key_schema.as_deref(), formats.key) {
            (Some("latest"), _) => KeyEncoding::LatestSchema,
            (Some(_), _) => KeyEncoding::CertainSchema,
            (None, Some(_)) => KeyEncoding::Format,
            (None, None) => KeyEncoding::Unnamed,
        }
    }

    fn copies(&self, part: Part) -> bool {
        self.copy_of.as_ref().is_some_and(|original| match part {
            Part::Key => original.key,
            Part::Value => original.value,
        })
    }
}

/// A record of the same topic. Its headers replace those of the request. With the same key, the copy has the same partition.
#[derive(Debug, Deserialize, ToSchema)]
struct Original {
    partition: i32,
    offset: i64,
    /// Whether its key replaces that of the request.
    key: bool,
    /// Whether its value replaces that of the request.
    value: bool,
    /// With `false`, only a header with the schema of a copied key is kept.
    headers: Option<bool>,
}

#[derive(Debug, Deserialize, ToSchema)]
pub(super) struct NewHeader {
    key: String,
    value: Option<String>,
}

impl From<NewHeader> for RecordHeader {
    fn from(header: NewHeader) -> Self {
        Self { key: header.key.into(), value: header.value.map(Into::into) }
    }
}

/// The position of a new record.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Produced {
    partition: i32,
    offset: Option<i64>,
    /// More than 1 for a key that needs several tombstones; the position is then that of the first.
    records: usize,
    #[serde(flatten)]
    done: Done,
}

pub(super) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(produce))
}

/// Produces a record.
#[utoipa::path(
    post, path = "/topics/{topic}/records", request_body = NewRecord,
    responses((status = OK, body = Produced))
)]
async fn produce(
    Extension(view): Caller,
    Path(topic): Path<String>,
    Change(mut intent, mut new): Change<NewRecord>,
) -> Result<Json<Produced>> {
    if !new.copies(Part::Value) {
        intent.refuse_unknown_without(
            "value",
            "the record would have no `value`, and delete its key",
        )?;
    }
    let client = view.client().await?;
    let target = topics::find(client, &topic).await?;

    let formats = coding::formats_named(new.key_format.as_deref(), new.value_format.as_deref())?;
    let source = match &new.copy_of {
        Some(original) => {
            let partition = PartitionName::new(topic.clone(), original.partition);
            Some(read_one(&view, &partition, original.offset).await?)
        }
        None => None,
    };
    let record = build(&view, &topic, &mut new, formats, source.as_ref()).await?;
    let chosen = new.partition.map(|index| topics::find_partition(&target, index)).transpose()?;

    // Clients differ in their hash of keys, so only the original knows the partition that has the other records of its key.
    let same_key = source.filter(|source| source.record.key == record.key);
    let is_deletion = record.key.is_some() && record.value.is_none() && !new.copies(Part::Value);
    let partitions = TopicPartitions::of(&target);
    let records = match (same_key, chosen) {
        (Some(_), Some(partition)) => vec![(partition, record)],
        (Some(original), None) if is_deletion => {
            delete::of_record(&view, &mut intent, &partitions, &original, record).await
        }
        (Some(original), None) => vec![(original.partition, record)],
        (None, _) if is_deletion => {
            let rules =
                Rules { encoding: new.key_encoding(formats), partition: new.partition, hash: None };
            let deletion = Deletion { text: new.key.unwrap_or_default().into(), record };
            delete::of_text(&view, &mut intent, &partitions, rules, deletion).await?
        }
        (None, Some(partition)) => vec![(partition, record)],
        (None, None) => {
            let detects =
                record.key.is_some() && (new.detect_partitioner || record.value.is_none());
            let detection = if detects {
                placement::detect(client, partitions.all()).await
            } else {
                Detection::NoKeys
            };
            intent.warnings.extend(detection.warning(&topic));

            let mut target = Target::new(view.env(), partitions.all().to_vec(), detection.hash());
            vec![(target.partition(&record, None).map_err(ApiError::invalid)?.clone(), record)]
        }
    };

    let places = BTreeSet::from_iter(records.iter().map(|(partition, _)| partition.clone()));
    let written = write(client, &mut intent, records).await?;
    let done = match is_deletion && intent.is_dry_run {
        true => {
            let names = Vec::from_iter(places.iter().map(ToString::to_string)).join(", ");
            intent.planned(format!("Writes {} to {names}.", plural(written.records, "tombstone")))
        }
        false => intent.done(),
    };

    let partition = places.first().map_or(0, |first| first.partition);
    let offset =
        written.offsets.values().next().map(|span| span.first).filter(|offset| *offset >= 0);
    Ok(Json(Produced { partition, offset, records: written.records, done }))
}

/// The record of a request, with the copied parts of `source`. Its other parts are encoded.
async fn build(
    view: &View,
    topic: &str,
    new: &mut NewRecord,
    formats: Formats,
    source: Option<&ConsumedRecord>,
) -> Result<Record> {
    let mut record = Record {
        timestamp: view.env().clock.wall(),
        key: new.key.clone().map(Into::into),
        value: new.value.take().map(Into::into),
        headers: new.headers.drain(..).map(Into::into).collect(),
    };
    if let Some(source) = source {
        check_copy_size(source)?;
        let mut copied = source.record.headers.clone();
        if new.copy_of.as_ref().is_some_and(|original| original.headers == Some(false)) {
            copied.retain(|header| {
                new.copies(Part::Key) && header.key == Part::Key.header().as_bytes()
            });
            copied.append(&mut record.headers);
        }
        record.headers = copied;
    }

    let unless_copied = |part| formats.of(part).filter(|_| !new.copies(part));
    let typed = Formats { key: unless_copied(Part::Key), value: unless_copied(Part::Value) };
    typed.encode(&mut record).map_err(ApiError::invalid)?;

    for (part, schema, message) in
        [(Part::Key, &new.key_schema, &None), (Part::Value, &new.value_schema, &new.message)]
    {
        coding::check_one_encoding(formats, part, schema.as_deref())?;
        if let Some(source) = source.filter(|_| new.copies(part)) {
            *part.of_mut(&mut record) = part.of(&source.record).cloned();
        } else if let Some(schema) = schema.as_ref().filter(|_| part.of(&record).is_some()) {
            let encoder = PartEncoder::find(view, topic, part, schema, message.as_deref()).await?;
            encoder.encode(&mut record).map_err(ApiError::invalid)?;
        }
    }
    Ok(record)
}

/// Writes records, or checks them in a dry run.
pub(super) async fn write(
    client: &Client,
    intent: &mut Intent,
    records: Vec<(PartitionName, Record)>,
) -> Result<Written> {
    let mut writer = match intent.is_dry_run {
        true => {
            refuse_missing_keys(client, intent, &records).await?;
            Writer::new(None)
        }
        false => Writer::new(Some(Producer::new(client, options_for(client, &records)).await?)),
    };
    for (partition, record) in &records {
        writer.write(partition, record).await;
    }

    let mut written = writer.finish().await;
    let Some(failure) = written.failure.take().map(ApiError::from) else { return Ok(written) };
    if written.records == 0 {
        return Err(failure);
    }
    let all = records.len();
    Err(failure.hint(format!(
        "{} of {all} records were written, and a repetition writes them again.",
        written.records
    )))
}

fn options_for(client: &Client, records: &[(PartitionName, Record)]) -> ProducerOptions {
    let mut options =
        ProducerOptions { delivery_timeout: client.timeout(), ..ProducerOptions::default() };
    // The copy of a large record can exceed the limit of the topic without compression.
    if records.iter().any(|(_, record)| search::content_bytes(record) > options.batch_bytes) {
        options.compression = CompressionType::Zstd;
    }
    options
}

async fn refuse_missing_keys(
    client: &Client,
    intent: &mut Intent,
    records: &[(PartitionName, Record)],
) -> Result<()> {
    let without_key = records.iter().filter(|(_, record)| record.key.is_none());
    let topics: BTreeSet<&str> = without_key.map(|(partition, _)| &*partition.topic).collect();

    let mut unchecked = Unchecked::default();
    for topic in topics {
        if retention::of_topic(client, topic, &mut unchecked).await.is_compacted() {
            return Err(ApiError::invalid(format!(
                "topic {topic} is compacted, so a record needs a key"
            )));
        }
    }
    intent.warnings.extend(unchecked.warnings());
    Ok(())
}
