//! Finds the record at which the converter of a sink has failed. Connect's trace does not name it.

use std::{collections::BTreeMap, time::Duration};

use chronik_client::{Fetched, PartitionName, Range, ReadOptions, Reader};
use chronik_registry_client::Part;
use tokio::time::timeout;

use super::{
    Config, Kafka, Result,
    converter::{Converter, converter_key},
};

/// Limit of the offsets that are searched in each partition. A task commits when it fails, so the record is usually near.
pub(super) const OFFSETS_MAX: i64 = 10_000;
/// A command that asks the console waits for five seconds.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(3);

/// A record that the converter refuses.
pub(super) struct BadRecord {
    pub partition: PartitionName,
    pub offset: i64,
    pub part: Part,
    pub reason: String,
    /// Whether it has the word that the trace quotes, if that quotes one.
    fits_trace: bool,
}

/// The first such record of each partition.
pub(super) struct Search {
    pub found: Vec<BadRecord>,
    /// Whether the time has ended before the ranges.
    pub is_cut_short: bool,
}

/// The error of a converter in a task.
pub(super) struct ConverterFailure<'t> {
    pub converter: Converter,
    /// The word at which the parser of JSON has stopped.
    token: Option<&'t str>,
}

impl<'t> ConverterFailure<'t> {
    pub fn of_trace(trace: &'t str) -> Option<Self> {
        let rest = trace.split_once("Unrecognized token '").map(|(_, rest)| rest);
        // The parser shortens a long word with dots.
        let token = rest.and_then(|rest| rest.split(['\'', '.']).next());
        Some(Self { converter: Converter::of_trace(trace)?, token })
    }

    /// Searches the keys or the values. The trace does not say which of them has failed.
    pub async fn search(
        &self,
        kafka: Kafka<'_>,
        config: &Config,
        ranges: &[Range],
    ) -> Result<Search> {
        // A converter that the connector sets is certain, and one of the worker is a guess. Among guesses, the values come
        // first, because workers often have another converter for keys.
        let mut parts = vec![Part::Value, Part::Key];
        parts.retain(|part| self.converter.can_convert(config, *part));
        parts.sort_by_key(|part| !config.contains_key(&converter_key(*part)));

        let mut found_by_part = [BTreeMap::new(), BTreeMap::new()];
        let fits_trace = |found: &BTreeMap<_, BadRecord>| found.values().any(|bad| bad.fits_trace);
        let search = async {
            for (part, found) in parts.into_iter().zip(&mut found_by_part) {
                self.search_part(kafka, part, ranges, found).await?;
                if fits_trace(found) {
                    break;
                }
            }
            Result::<()>::Ok(())
        };
        let is_cut_short = timeout(SEARCH_TIMEOUT, search).await.ok().transpose()?.is_none();

        let [first, second] = found_by_part;
        let found = if first.is_empty() || fits_trace(&second) { second } else { first };
        Ok(Search { found: found.into_values().collect(), is_cut_short })
    }

    async fn search_part(
        &self,
        kafka: Kafka<'_>,
        part: Part,
        ranges: &[Range],
        found: &mut BTreeMap<PartitionName, BadRecord>,
    ) -> Result<()> {
        let mut reader = Reader::new(kafka.client, ranges.to_vec(), ReadOptions::default());
        while let Some(fetched) = reader.next().await? {
            let Fetched::Records { partition, records, .. } = fetched else { continue };
            if found.contains_key(&partition) {
                continue;
            }

            for consumed in &records {
                let Some(reason) = self.converter.fault(kafka.decoder, consumed, part).await?
                else {
                    continue;
                };
                let text =
                    String::from_utf8_lossy(part.of(&consumed.record).map_or(&[], |bytes| bytes));
                let fits_trace = self.token.is_none_or(|token| text.contains(token));

                reader.stop(&partition);
                let bad = BadRecord {
                    partition: partition.clone(),
                    offset: consumed.offset,
                    part,
                    reason,
                    fits_trace,
                };
                found.insert(partition, bad);
                break;
            }
        }
        Ok(())
    }
}
