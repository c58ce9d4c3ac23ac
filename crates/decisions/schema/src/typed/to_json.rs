//! Typed values as JSON text.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::{Serialize, Serializer, ser::Error as _};
use serde_json::value::RawValue;

use super::exact::Exact;
use super::{Datum, Member};

const SECONDS_PER_DAY: i64 = 86_400;

/// A JSON object with these fields. Numbers are exact, times are in ISO 8601, and bytes are in base64.
#[must_use]
pub fn object_text(members: &[&Member<'_>]) -> String {
    let mut text = Vec::new();
    let entries = members.iter().map(|member| (&member.name, &member.value));
    // Each value has a form in JSON, and a vector takes all bytes.
    let _ = serde_json::Serializer::new(&mut text).collect_map(entries);
    String::from_utf8_lossy(&text).into_owned()
}

impl Serialize for Datum<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Null => out.serialize_unit(),
            Self::Boolean(flag) => out.serialize_bool(*flag),
            Self::Int(number) => out.serialize_i32(*number),
            Self::Long(number) | Self::Integer(number) => out.serialize_i64(*number),
            Self::Float(number) if !number.is_finite() => out.collect_str(number),
            Self::Double(number) if !number.is_finite() => out.collect_str(number),
            Self::Float(number) => out.serialize_f32(*number),
            Self::Double(number) => out.serialize_f64(*number),
            Self::Decimal { unscaled, scale, .. } => {
                raw(&Exact::new(*unscaled, *scale).to_string(), out)
            }

            Self::Date(days) => {
                let midnight = civil_time(i64::from(*days) * SECONDS_PER_DAY * 1_000_000);
                out.collect_str(&midnight.map_err(S::Error::custom)?.date())
            }
            Self::Timestamp { micros, has_zone } => {
                let time = civil_time(*micros).map_err(S::Error::custom)?;
                out.collect_str(&format_args!("{time}{}", if *has_zone { "Z" } else { "" }))
            }

            Self::String(text) => out.serialize_str(text),
            Self::Json(text) => raw(text, out),
            Self::Binary(bytes) => out.serialize_str(&STANDARD.encode(bytes)),
            Self::Struct(members) => {
                out.collect_map(members.iter().map(|member| (&member.name, &member.value)))
            }
            Self::List(items) => out.collect_seq(items),
            Self::Map(entries) => {
                out.collect_map(entries.iter().map(|(key, value)| (key_text(key), value)))
            }
            Self::Refined(refined) => refined.typed.serialize(out),
        }
    }
}

fn civil_time(micros: i64) -> Result<jiff::civil::DateTime, jiff::Error> {
    jiff::civil::date(1970, 1, 1)
        .at(0, 0, 0, 0)
        .checked_add(jiff::SignedDuration::from_micros(micros))
}

/// Writes JSON text as it is. Text that the library does not accept becomes a string, so that nothing is lost.
fn raw<S: Serializer>(text: &str, out: S) -> Result<S::Ok, S::Error> {
    match serde_json::from_str::<&RawValue>(text) {
        Ok(value) => value.serialize(out),
        Err(_) => out.serialize_str(text),
    }
}

/// The keys of JSON are strings.
fn key_text(key: &Datum<'_>) -> String {
    match key.typed() {
        Datum::String(text) => text.to_string(),
        other => serde_json::to_string(other).unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_type_has_an_exact_form() {
        let items = vec![
            Datum::Null,
            Datum::Long(i64::MAX),
            Datum::Double(f64::NAN),
            Datum::Decimal { unscaled: -12_345_678_901_234_567_890_125, precision: 30, scale: 2 },
            Datum::Date(2_932_896),
            Datum::Timestamp { micros: 1_500_000, has_zone: true },
            Datum::Json("{\"a\": 1}".into()),
            Datum::Binary(b"\xff".into()),
            Datum::Map(vec![(Datum::Long(7), Datum::String("\"".into()))]),
        ];
        assert_eq!(
            object_text(&[&Member::declared("all", Datum::List(items))]),
            r#"{"all":[null,9223372036854775807,"NaN",-123456789012345678901.25,"9999-12-31","1970-01-01T00:00:01.5Z",{"a": 1},"/w==",{"7":"\""}]}"#
        );
    }
}
