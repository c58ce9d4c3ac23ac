//! Documents in MongoDB's Extended JSON, as Debezium has them in `after`.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::Value;

use super::Datum;
use super::json::{Layout, non_finite};
use crate::Error;

/// Decodes a document like JSON without a schema, but a field such as `{"$date": 0}` gets its type.
///
/// # Errors
/// If it is not JSON, or beyond the limits.
pub fn read_document(text: &str) -> Result<Datum<'_>, Error> {
    let mut document = Layout::Unknown.read(text.as_bytes())?.value;
    if let Datum::Struct(members) = &mut document {
        for member in members {
            if let Datum::Json(text) = &member.value
                && let Some(typed) = unwrapped(text)
            {
                member.value = typed;
            }
        }
    }
    Ok(document)
}

/// The value in the wrapper of a type. Debezium writes the legacy form by default, and the others on request.
fn unwrapped(text: &str) -> Option<Datum<'static>> {
    // Most objects are nested documents, which need no second parse.
    text.strip_prefix('{')?.trim_start().strip_prefix("\"$")?;
    let wrapper: serde_json::Map<String, Value> = serde_json::from_str(text).ok()?;

    if let Some(binary) = wrapper.get("$binary") {
        let base64 = binary.get("base64").unwrap_or(binary).as_str()?;
        return Some(Datum::Binary(STANDARD.decode(base64).ok()?.into()));
    }

    if wrapper.len() != 1 {
        return None;
    }
    let (name, value) = wrapper.iter().next()?;
    match (name.as_str(), value.as_str()) {
        ("$oid" | "$symbol" | "$uuid", Some(text)) => Some(Datum::String(text.to_owned().into())),
        ("$numberInt" | "$numberLong", Some(text)) => text.parse().ok().map(Datum::Long),
        ("$numberDouble", Some(text)) => text.parse().ok().map(Datum::Double),
        ("$numberDecimal", Some(text)) => non_finite(text)
            .or_else(|| Some(Datum::wide_number(text.to_owned().into(), None).typed().clone())),
        ("$date", Some(text)) => Datum::parse_time(text),
        ("$date", None) => {
            let millis =
                value.as_i64().or_else(|| value.get("$numberLong")?.as_str()?.parse().ok())?;
            Datum::timestamp(i128::from(millis) * 1000, true)
        }
        _ => None,
    }
}
