//! Whether the keys and values of a topic have a schema. Its consumers then fail at a record without one.

use std::time::Duration;

use chronik_admin::lookup::Lookup;
use chronik_client::{Client, ConsumedRecord, Record};
use chronik_registry_client::{Decoder, Part};
use chronik_schema::framing::SchemaId;

use crate::{formats::Format, sample::Sample, write::TopicPartitions};

/// Limit of the wait for a registry, whose address can be a guess.
const REGISTRY_TIMEOUT: Duration = Duration::from_secs(2);

/// The parts that have a schema, by the newest records of a topic. If there are none that the user may read, the subjects decide.
///
/// The result is for a warning, so what cannot be checked counts as without a schema.
pub async fn parts_with_schema(
    client: &Client,
    partitions: &TopicPartitions,
    decoder: Option<&Decoder>,
    parts: &[Part],
) -> Vec<Part> {
    let mut has_records = false;
    let mut examples: Vec<(Part, ConsumedRecord)> = Vec::new();
    let visit = |consumed: &ConsumedRecord| {
        has_records = true;
        for part in parts.iter().filter(|part| has_schema_id(**part, &consumed.record)) {
            examples.retain(|(known, _)| known != part);
            examples.push((*part, consumed.clone()));
        }
    };
    let is_read = matches!(
        Sample::NEWEST.read(client, partitions.readable(), visit).await,
        Lookup::Known(())
    );

    let mut found = Vec::new();
    for part in parts {
        let has_schema = match examples.iter().find(|(known, _)| known == part) {
            Some((_, example)) => is_confirmed(example, *part, decoder).await,
            None if is_read && has_records => false,
            None => has_subject(partitions.topic(), *part, decoder).await,
        };
        found.extend(has_schema.then_some(*part));
    }
    found
}

/// Whether a part seems to have a schema ID. Small numbers of Kafka's serializers begin like ID 0, which no registry assigns.
pub(crate) fn has_schema_id(part: Part, record: &Record) -> bool {
    part.framed(record).is_some_and(|framed| framed.id != SchemaId::Id(0))
}

/// Whether the registry has the subject that serializers use by default.
pub(crate) async fn has_subject(topic: &str, part: Part, decoder: Option<&Decoder>) -> bool {
    let Some(decoder) = decoder else { return false };
    let subject = part.subject(topic);
    let versions = decoder.registry().versions(&subject, false);
    let versions = tokio::time::timeout(REGISTRY_TIMEOUT, versions).await;
    matches!(versions, Ok(Ok(versions)) if !versions.is_empty())
}

async fn is_confirmed(example: &ConsumedRecord, part: Part, decoder: Option<&Decoder>) -> bool {
    let decoded = match decoder {
        Some(decoder) => {
            tokio::time::timeout(REGISTRY_TIMEOUT, decoder.decode(example, part)).await
        }
        None => Ok(None),
    };
    match decoded {
        Ok(Some(Ok(_))) => true,
        Ok(Some(Err(undecoded))) if !undecoded.error.is_outage() => false,
        // Without a registry, only the length tells a number from a payload.
        _ => part.of(&example.record).is_some_and(|bytes| Format::guess(bytes).is_none()),
    }
}
