//! The tombstones for one key, as `chronik produce --tombstone` finds them.

use std::time::Duration;

use axum::http::StatusCode;
use chronik_admin::explanation::{Cause, Explanation};
use chronik_client::{ConsumedRecord, PartitionName, Record};
use chronik_records::{
    envelope,
    tombstones::{Deletion, KeyEncoding, Rules, Tombstones},
    write::TopicPartitions,
};
use chronik_registry_client::Part;

use crate::{
    api::Intent,
    failure::{ApiError, Result},
    view::View,
};

/// Limit of the search for the stored forms of a key.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(15);

/// The tombstones for a key that the user has typed.
pub(super) async fn of_text(
    view: &View,
    intent: &mut Intent,
    partitions: &TopicPartitions,
    rules: Rules,
    deletion: Deletion,
) -> Result<Vec<(PartitionName, Record)>> {
    let client = view.reading_client().await?;
    let _permit = view.searches.acquire().await;
    let search = async {
        let mut tombstones = Tombstones::new(client, partitions, view.decoder(), rules).await?;
        let placed = tombstones.place(vec![deletion]).await?;
        match placed.missing.first() {
            Some(key) => Err(tombstones.refusal(key, 1)),
            None => Ok(placed),
        }
    };

    let Ok(result) = tokio::time::timeout(SEARCH_TIMEOUT, search).await else {
        let seconds = SEARCH_TIMEOUT.as_secs();
        let text = format!("the search for the stored key takes more than {seconds} s");
        return Err(ApiError::new(StatusCode::GATEWAY_TIMEOUT, text)
            .hint("Use `chronik produce --tombstone`, which has no such limit."));
    };
    let placed = result.map_err(failure)?;

    intent.warnings.extend(placed.warnings);
    if placed.records.is_empty() {
        return Err(ApiError::new(
            StatusCode::CONFLICT,
            "the key has only tombstones, so it is deleted already",
        ));
    }
    Ok(placed.records)
}

/// The tombstones for the key of a stored record. `tombstone` has its bytes.
///
/// Other partitions can have the same key, and other versions of its schema store it with other bytes. If these cannot be searched, the record itself can still be deleted.
pub(super) async fn of_record(
    view: &View,
    intent: &mut Intent,
    partitions: &TopicPartitions,
    original: &ConsumedRecord,
    tombstone: Record,
) -> Vec<(PartitionName, Record)> {
    let own = (original.partition.clone(), tombstone.clone());
    let (encoding, text) = match json_of_key(view, original).await {
        Some(json) => (KeyEncoding::LatestSchema, json.into()),
        None => (KeyEncoding::Format, tombstone.key.clone().unwrap_or_default()),
    };

    // Each tombstone gets the header of its own stored key.
    let mut record = tombstone;
    record.headers.retain(|header| header.key != Part::Key.header().as_bytes());
    let rules = Rules { encoding, partition: None, hash: None };
    let found = of_text(view, intent, partitions, rules, Deletion { text, record }).await;

    let mut tombstones = found.unwrap_or_else(|error| {
        intent.warnings.push(format!(
            "the key is deleted only with these bytes and in this partition, and it can also be stored elsewhere: {}.",
            error.message()
        ));
        Vec::new()
    });
    // Without a search, the hash of the key can give another partition than that of this record.
    tombstones.retain(|(partition, record)| *partition != own.0 || record.key != own.1.key);
    tombstones.insert(0, own);
    tombstones
}

/// `None` for a key without a schema.
async fn json_of_key(view: &View, consumed: &ConsumedRecord) -> Option<String> {
    if let Some(payload) = envelope::payload(consumed.record.key.as_deref()?) {
        return Some(payload.to_owned());
    }
    Some(view.decoder()?.decode(consumed, Part::Key).await?.ok()?.json)
}

fn failure(Explanation { cause, message, help }: Explanation) -> ApiError {
    // The registry can refuse a login, and the status for that would end the session of the console.
    let cause = if cause == Cause::WrongLogin { Cause::Unreachable } else { cause };
    let help = help.map(super::load::with_options_explained);
    Explanation { cause, message, help }.into()
}
