//! New records, and copies of existing ones.

use std::collections::BTreeSet;

use axum::{Extension, Json, extract::Path};
use chronik_admin::{extent, lookup::Unchecked, retention};
use chronik_client::{Client, PartitionName, Producer, ProducerOptions, Record, RecordHeader};
use chronik_protocol::compression::CompressionType;
use chronik_records::{
    placement::{self, Detection},
    write::{Target, Writer, Written},
};
use chronik_registry_client as registry_client;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{check_copy_size, coding::PartEncoder, read_one};
use crate::{
    api::{Caller, Change, Done, Intent, topics},
    failure::{ApiError, Result},
    search,
};

#[derive(Debug, Deserialize, ToSchema)]
struct NewRecord {
    partition: Option<i32>,
    key: Option<String>,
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
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct Produced {
    partition: i32,
    offset: Option<i64>,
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
    Change(mut intent, new): Change<NewRecord>,
) -> Result<Json<Produced>> {
    if !new.copy_of.as_ref().is_some_and(|original| original.value) {
        intent.refuse_unknown_without(
            "value",
            "the record would have no `value`, and delete its key",
        )?;
    }
    let client = view.client().await?;
    let target = topics::find(client, &topic).await?;

    let mut record = Record {
        timestamp: view.env().clock.wall(),
        key: new.key.map(Into::into),
        value: new.value.map(Into::into),
        headers: new.headers.into_iter().map(Into::into).collect(),
    };

    let copied = new.copy_of.as_ref().map_or([false; 2], |original| [original.key, original.value]);
    let mut source = None;
    if let Some(original) = new.copy_of {
        let partition = PartitionName::new(topic.clone(), original.partition);
        let found = read_one(&view, &partition, original.offset).await?;
        check_copy_size(&found)?;
        record.headers.clone_from(&found.record.headers);
        if original.key {
            record.key.clone_from(&found.record.key);
        }
        if original.value {
            record.value.clone_from(&found.record.value);
        }
        source = Some(found);
    }

    let encoded = [
        (registry_client::Part::Key, new.key_schema, None),
        (registry_client::Part::Value, new.value_schema, new.message),
    ];
    for ((part, schema, message), is_copied) in encoded.into_iter().zip(copied) {
        if let Some(schema) = schema.filter(|_| !is_copied && part.of(&record).is_some()) {
            let encoder =
                PartEncoder::find(&view, &topic, part, &schema, message.as_deref()).await?;
            encoder.encode(&mut record).map_err(ApiError::invalid)?;
        }
    }

    // Clients differ in their hash of keys, so only the original knows the partition that has the other records of its key.
    let same_key = source.filter(|source| source.record.key == record.key);
    let chosen = new.partition.or(same_key.map(|source| source.partition.partition));
    let partitions = extent::partitions(&target);
    let detection = match (chosen, &record.key, &record.value) {
        (None, Some(_), None) => placement::detect(client, &partitions).await,
        _ => Detection::NoKeys,
    };
    intent.warnings.extend(detection.warning(&topic));
    let partition = match chosen {
        Some(index) => topics::find_partition(&target, index)?,
        None => {
            let mut target = Target::new(view.env(), partitions, detection.hash());
            target.partition(&record, None).map_err(ApiError::invalid)?.clone()
        }
    };

    let index = partition.partition;
    let written = write(client, &mut intent, vec![(partition, record)]).await?;
    let offset =
        written.offsets.values().next().map(|span| span.first).filter(|offset| *offset >= 0);
    Ok(Json(Produced { partition: index, offset, done: intent.done() }))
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
