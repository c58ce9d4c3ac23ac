//! Finds the record at which the converter of a sink has failed. Connect's trace does not name it.

use std::{collections::BTreeMap, time::Duration};

use chronik_admin::explanation::Cause;
use chronik_client::{Client, ConsumedRecord, Fetched, PartitionName, Range, ReadOptions, Reader};
use chronik_registry_client::{Decoder, Part};
use chronik_schema::Format;
use serde::de::IgnoredAny;
use tokio::time::timeout;

use super::{Config, Result};

/// Limit of the offsets that are searched in each partition. A task commits when it fails, so the record is usually near.
pub(super) const OFFSETS_MAX: i64 = 10_000;
/// A command that asks the console waits for five seconds.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(3);

/// The offsets before and after a record in which other records show the format of its topic.
const NEIGHBORS: i64 = 100;
/// Parts of a trace that mean that a converter could not ask its registry, so that no record is at fault.
const REGISTRY_FAULTS: [&str; 4] =
    ["java.net.", "javax.net.ssl.", "error code: 401", "error code: 403"];

/// The converter in a trace, and what it demands of a key or value.
pub(super) struct Converter {
    /// Without its package.
    pub class: &'static str,
    demand: Demand,
    /// Whether the trace has the very fault that `demand` finds. If no value has that fault, a key does.
    is_exact: bool,
}

#[derive(Clone, Copy)]
enum Demand {
    Json,
    /// An object with only `schema` and `payload`.
    JsonEnvelope,
    /// The header with a schema ID, whatever follows it.
    SchemaId,
    Schema(Format),
    /// A number with this many bytes.
    Length(usize),
}

/// A record that the converter refuses.
pub(super) struct BadRecord {
    pub partition: PartitionName,
    pub offset: i64,
    pub part: Part,
    pub reason: String,
}

/// The first such record of each partition.
#[derive(Default)]
pub(super) struct Search {
    pub found: Vec<BadRecord>,
    /// Whether the time has ended before the ranges.
    pub is_cut_short: bool,
}

const CONVERTERS: [(&str, Demand); 9] = [
    ("JsonConverter", Demand::Json),
    ("AvroConverter", Demand::Schema(Format::Avro)),
    ("ProtobufConverter", Demand::Schema(Format::Protobuf)),
    ("JsonSchemaConverter", Demand::Schema(Format::Json)),
    ("ShortDeserializer", Demand::Length(2)),
    ("IntegerDeserializer", Demand::Length(4)),
    ("FloatDeserializer", Demand::Length(4)),
    ("LongDeserializer", Demand::Length(8)),
    ("DoubleDeserializer", Demand::Length(8)),
];

impl Converter {
    /// The trace is the only source, because the default converters are settings of the worker.
    pub fn of_trace(trace: &str) -> Option<Self> {
        if !trace.contains(".toConnectData(")
            || REGISTRY_FAULTS.iter().any(|fault| trace.contains(fault))
        {
            return None;
        }
        // Other vendors have converters of the same names, with other bytes.
        let is_known = |frame: &&str| {
            frame.contains("org.apache.kafka.") || frame.contains("io.confluent.connect.")
        };
        let frames =
            Vec::from_iter(trace.lines().filter(|line| line.starts_with("\tat ")).filter(is_known));
        let is_in_trace =
            |class: &str| frames.iter().any(|frame| frame.contains(&format!(".{class}.")));

        let (class, demand) = CONVERTERS.into_iter().find(|(class, _)| is_in_trace(class))?;
        let (demand, is_exact) = match demand {
            Demand::Json if trace.contains("schemas.enable") => (Demand::JsonEnvelope, true),
            Demand::Json => (demand, trace.contains("com.fasterxml.jackson.")),
            Demand::Schema(_) if trace.contains("magic byte") => (Demand::SchemaId, true),
            Demand::Length(_) => (demand, true),
            _ => (demand, false),
        };
        Some(Self { class, demand, is_exact })
    }

    /// Whether the records lack the envelope that the converter expects by default.
    pub fn needs_envelope(&self) -> bool {
        matches!(self.demand, Demand::JsonEnvelope)
    }

    /// Searches the values, and then the keys if no value is at fault. Keys often have another converter.
    pub async fn search(
        &self,
        client: &Client,
        decoder: Option<&Decoder>,
        config: &Config,
        ranges: &[Range],
    ) -> Result<Search> {
        let family = self.class.trim_end_matches("Converter").trim_end_matches("Deserializer");
        let may_convert = |part: &Part| {
            let key = format!("{}.converter", part.name());
            let Some(class) = config.get(&key) else {
                return *part == Part::Value || self.is_exact;
            };
            let envelopes = config.get(&format!("{key}.schemas.enable"));
            let takes_plain_json =
                envelopes.is_some_and(|flag| flag.trim().eq_ignore_ascii_case("false"));
            class.trim().ends_with(&format!("{family}Converter"))
                && !(self.needs_envelope() && takes_plain_json)
        };

        let mut first_by_partition = BTreeMap::new();
        let search = async {
            for part in [Part::Value, Part::Key].into_iter().filter(may_convert) {
                if first_by_partition.is_empty() {
                    self.search_part(client, decoder, part, ranges, &mut first_by_partition)
                        .await?;
                }
            }
            Result::<()>::Ok(())
        };
        let is_cut_short = timeout(SEARCH_TIMEOUT, search).await.ok().transpose()?.is_none();
        Ok(Search { found: first_by_partition.into_values().collect(), is_cut_short })
    }

    async fn search_part(
        &self,
        client: &Client,
        decoder: Option<&Decoder>,
        part: Part,
        ranges: &[Range],
        found: &mut BTreeMap<PartitionName, BadRecord>,
    ) -> Result<()> {
        let mut reader = Reader::new(client, ranges.to_vec(), ReadOptions::default());
        while let Some(fetched) = reader.next().await? {
            let Fetched::Records { partition, records, .. } = fetched else { continue };
            if found.contains_key(&partition) {
                continue;
            }
            for consumed in &records {
                if let Some(reason) = self.fault(decoder, consumed, part).await? {
                    reader.stop(&partition);
                    found.insert(
                        partition.clone(),
                        BadRecord {
                            partition: partition.clone(),
                            offset: consumed.offset,
                            part,
                            reason,
                        },
                    );
                    break;
                }
            }
        }
        Ok(())
    }

    /// Each converter accepts null.
    async fn fault(
        &self,
        decoder: Option<&Decoder>,
        consumed: &ConsumedRecord,
        part: Part,
    ) -> Result<Option<String>> {
        let Some(bytes) = part.of(&consumed.record) else { return Ok(None) };
        let format = match self.demand {
            Demand::Json if part.framed(&consumed.record).is_some() && !is_json(bytes) => {
                return Ok(Some("it is not JSON, and seems to have a schema ID".to_owned()));
            }
            Demand::Json => return Ok((!is_json(bytes)).then(|| "it is not JSON".to_owned())),
            Demand::JsonEnvelope => {
                return Ok((!is_envelope(bytes))
                    .then(|| "it is no JSON object with only `schema` and `payload`".to_owned()));
            }
            Demand::Length(length) => {
                return Ok((bytes.len() != length)
                    .then(|| format!("it has {} bytes, and not {length}", bytes.len())));
            }
            Demand::SchemaId => None,
            Demand::Schema(format) => Some(format),
        };

        if part.framed(&consumed.record).is_none() {
            return Ok(Some("it has no schema ID".to_owned()));
        }
        let Some((decoder, format)) = decoder.zip(format) else { return Ok(None) };
        match decoder.decode(consumed, part).await {
            Some(Ok(decoded)) if decoded.format != format => {
                Ok(Some(format!("its schema {} has the type {}", decoded.id, decoded.format)))
            }
            Some(Err(undecoded))
                if matches!(undecoded.error.cause, Cause::Other | Cause::NotFound) =>
            {
                Ok(Some(undecoded.to_string()))
            }
            Some(Err(undecoded)) => {
                Err(super::Error::new(undecoded.error.cause, undecoded.error.message))
            }
            Some(Ok(_)) | None => Ok(None),
        }
    }
}

impl BadRecord {
    /// Whether a record near it has an envelope. `end` is that of its partition.
    pub async fn is_among_envelopes(&self, client: &Client, end: i64) -> Result<bool> {
        let from = (self.offset - NEIGHBORS).max(0);
        let range = Range {
            partition: self.partition.clone(),
            from,
            end: Some(end.min(self.offset + NEIGHBORS)),
        };
        let mut reader = Reader::new(client, vec![range], ReadOptions::default());
        while let Some(fetched) = reader.next().await? {
            let Fetched::Records { records, .. } = fetched else { continue };
            if records
                .iter()
                .filter_map(|other| self.part.of(&other.record))
                .any(|bytes| is_envelope(bytes))
            {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// The converter reads only the first value, and ignores what follows it.
fn is_json(bytes: &[u8]) -> bool {
    serde_json::Deserializer::from_slice(bytes)
        .into_iter::<IgnoredAny>()
        .next()
        .is_none_or(|first| first.is_ok())
}

fn is_envelope(bytes: &[u8]) -> bool {
    let first = serde_json::Deserializer::from_slice(bytes)
        .into_iter::<BTreeMap<String, IgnoredAny>>()
        .next();
    first.and_then(Result::ok).is_some_and(|fields| fields.keys().eq(["payload", "schema"]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_some_traces_prove_that_a_record_is_at_fault() {
        let is_exact = |cause: &str| {
            let trace = format!(
                "E\n\tat io.confluent.connect.avro.AvroConverter.toConnectData(A.java:1)\nCaused by: {cause}"
            );
            Converter::of_trace(&trace).map(|converter| converter.is_exact)
        };

        assert_eq!(is_exact("SerializationException: Unknown magic byte!"), Some(true));
        assert_eq!(
            is_exact("DataException: Invalid value: null used for required field"),
            Some(false)
        );
        assert_eq!(is_exact("java.net.ConnectException: Connection refused"), None);
    }

    #[test]
    fn the_trace_names_the_converter() {
        let class = |frames: &[&str]| {
            let trace: String =
                frames.iter().map(|frame| format!("\n\tat {frame}(A.java:1)")).collect();
            Converter::of_trace(&trace).map(|converter| converter.class)
        };

        assert_eq!(
            class(&["io.confluent.connect.avro.AvroConverter.toConnectData"]),
            Some("AvroConverter")
        );
        let of_number = [
            "org.apache.kafka.common.serialization.LongDeserializer.deserialize",
            "a.NumberConverter.toConnectData",
        ];
        assert_eq!(class(&of_number), Some("LongDeserializer"));
        assert_eq!(class(&["org.apache.kafka.connect.json.JsonConverter.fromConnectData"]), None);
        assert_eq!(
            class(&["io.apicurio.registry.utils.converter.AvroConverter.toConnectData"]),
            None
        );
    }
}
