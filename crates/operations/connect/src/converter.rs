//! The converters of sinks: which one a trace or a configuration names, and which keys and values it refuses.

use std::collections::BTreeMap;

use chronik_admin::explanation::Cause;
use chronik_client::ConsumedRecord;
use chronik_registry_client::{Decoder, Part};
use chronik_schema::Format;
use serde::de::IgnoredAny;

use super::{Config, Result};

/// Parts of a trace that mean that a converter could not ask its registry, so that no record is at fault.
const REGISTRY_FAULTS: [&str; 4] =
    ["java.net.", "javax.net.ssl.", "error code: 401", "error code: 403"];

/// Other vendors have converters of the same names, with other bytes.
const KNOWN_PACKAGES: [&str; 2] = ["org.apache.kafka.", "io.confluent.connect."];

/// A converter, and what it demands of a key or value.
#[derive(Clone, Copy)]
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
    /// The converter of keys and values in the configuration that Apache Kafka ships for its workers.
    pub const USUAL_DEFAULT: Self =
        Self { class: "JsonConverter", demand: Demand::JsonEnvelope, is_exact: false };

    /// The converter that has failed. It can be a default of the worker, which Connect's API does not tell.
    pub fn of_trace(trace: &str) -> Option<Self> {
        if !trace.contains(".toConnectData(")
            || REGISTRY_FAULTS.iter().any(|fault| trace.contains(fault))
        {
            return None;
        }
        let is_known = |frame: &&str| KNOWN_PACKAGES.iter().any(|package| frame.contains(package));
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

    /// The converter that a connector sets. `None` if it sets none, or one whose demands are unknown.
    pub fn of_config(config: &Config, part: Part) -> Option<Self> {
        let name = config.get(&converter_key(part))?.trim();
        let (package, short_name) = name.rsplit_once('.').unwrap_or(("", name));
        if !(package.is_empty() || KNOWN_PACKAGES.iter().any(|known| package.starts_with(known))) {
            return None;
        }

        let (class, demand) =
            CONVERTERS.into_iter().find(|(class, _)| family(class) == family(short_name))?;
        let envelopes = config.get(&format!("{}.schemas.enable", converter_key(part)));
        let takes_plain_json =
            envelopes.is_some_and(|flag| flag.trim().eq_ignore_ascii_case("false"));
        let demand = match demand {
            Demand::Json if !takes_plain_json => Demand::JsonEnvelope,
            demand => demand,
        };
        Some(Self { class, demand, is_exact: false })
    }

    /// Whether it reads JSON without a schema ID.
    pub fn reads_json(&self) -> bool {
        matches!(self.demand, Demand::Json | Demand::JsonEnvelope)
    }

    /// Whether it refuses JSON without `schema` and `payload`.
    pub fn needs_envelope(&self) -> bool {
        matches!(self.demand, Demand::JsonEnvelope)
    }

    /// Whether it can be the converter of this part in a connector with this configuration.
    pub fn can_convert(&self, config: &Config, part: Part) -> bool {
        let Some(class) = config.get(&converter_key(part)) else {
            return part == Part::Value || self.is_exact;
        };
        let takes_plain_json =
            Self::of_config(config, part).is_some_and(|own| matches!(own.demand, Demand::Json));
        class.trim().ends_with(&format!("{}Converter", family(self.class)))
            && !(self.needs_envelope() && takes_plain_json)
    }

    /// The reason why it refuses a key or value. Each converter accepts null.
    pub async fn fault(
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

/// `key.converter` or `value.converter`.
pub(super) fn converter_key(part: Part) -> String {
    format!("{}.converter", part.name())
}

/// `Long` for both `LongConverter` and the `LongDeserializer` in its trace.
fn family(class: &str) -> &str {
    class.trim_end_matches("Converter").trim_end_matches("Deserializer")
}

/// The converter reads only the first value, and ignores what follows it.
pub(super) fn is_json(bytes: &[u8]) -> bool {
    serde_json::Deserializer::from_slice(bytes)
        .into_iter::<IgnoredAny>()
        .next()
        .is_none_or(|first| first.is_ok())
}

pub(super) fn is_envelope(bytes: &[u8]) -> bool {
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
