//! New records, and copies of existing ones.

use axum::{Extension, Json, extract::Path};
use chronik_admin::{lookup::Unchecked, retention, schemas};
use chronik_client::{PartitionName, Partitioner, Producer, ProducerOptions, Record, RecordHeader};
use chronik_protocol::compression::CompressionType;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{check_copy_size, coding, read_one};
use crate::{
    api::{Caller, Change, Done, topics},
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
struct NewHeader {
    key: String,
    value: Option<String>,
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

    let header = |header: NewHeader| RecordHeader {
        key: header.key.into(),
        value: header.value.map(Into::into),
    };
    let mut record = Record {
        timestamp: view.env().clock.wall(),
        key: new.key.map(Into::into),
        value: new.value.map(Into::into),
        headers: new.headers.into_iter().map(header).collect(),
    };
    let mut options =
        ProducerOptions { delivery_timeout: client.timeout(), ..ProducerOptions::default() };

    let copied = new.copy_of.as_ref().map_or([false; 2], |original| [original.key, original.value]);
    let mut source = None;
    if let Some(original) = new.copy_of {
        let partition = PartitionName::new(topic.clone(), original.partition);
        let found = read_one(&view, &partition, original.offset).await?;
        check_copy_size(&found)?;
        // A large record can exceed the limit of the topic without compression.
        if search::size(&found) > options.batch_bytes {
            options.compression = CompressionType::Zstd;
        }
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
        (schemas::Part::Key, new.key_schema, None),
        (schemas::Part::Value, new.value_schema, new.message),
    ];
    for ((part, schema, message), is_copied) in encoded.into_iter().zip(copied) {
        if let Some(schema) = schema.filter(|_| !is_copied) {
            coding::encode(&view, &topic, (&mut record, part), &schema, message.as_deref()).await?;
        }
    }

    // Clients differ in their hash of keys, so only the original knows the partition that has the other records of its key.
    let same_key = source.filter(|source| source.record.key == record.key);
    let index =
        new.partition.or(same_key.map(|source| source.partition.partition)).unwrap_or_else(|| {
            let mut partitioner = Partitioner::new(target.partitions.len(), view.env().rng.u64());
            partitioner.choose(record.key.as_ref(), record.value.as_ref())
        });
    let partition = topics::find_partition(&target, index)?;
    if intent.is_dry_run {
        let mut unchecked = Unchecked::default();
        if record.key.is_none()
            && retention::of_topic(client, &topic, &mut unchecked).await.is_compacted()
        {
            return Err(ApiError::invalid(format!(
                "topic {topic} is compacted, so a record needs a key"
            )));
        }
        intent.warnings.extend(unchecked.warnings());
        return Ok(Json(Produced { partition: index, offset: None, done: intent.done() }));
    }

    let mut producer = Producer::new(client, options).await?;
    producer
        .append(&partition, &record, ())
        .map_err(|error| ApiError::invalid(error.to_string()))?;
    let sent = producer.next().await;
    let Some(sent) = sent else { return Err(ApiError::invalid("the record was not sent")) };
    let offset = sent.result.map_err(|rejection| rejection.about(partition.to_string()))?;
    Ok(Json(Produced { partition: index, offset, done: intent.done() }))
}
