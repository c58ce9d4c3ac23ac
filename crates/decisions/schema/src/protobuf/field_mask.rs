//! A `FieldMask` in Protobuf's canonical JSON: its paths in camel case, joined by commas.
//!
//! It is no [`WellKnown`](super::well_known::WellKnown), because the readable notation and tables show it as a message.

use super::syntax::json_name;
use super::wire::{Items, Output};

pub(super) const NAME: &str = "google.protobuf.FieldMask";
const PATHS: u32 = 1;

pub(super) fn encode(text: &str) -> Output {
    let mut out = Output::default();
    for path in text.split(',').filter(|path| !path.is_empty()) {
        out.bytes(PATHS, snake_case(path));
    }
    out
}

/// `None` if the text would mean other paths.
pub(super) fn decode(items: &Items<'_>) -> Option<String> {
    let mut paths = Vec::new();
    for item in items.all(PATHS) {
        let path = str::from_utf8(item.bytes)
            .ok()
            .filter(|path| !path.is_empty() && !path.contains(','))?;
        paths.push(Some(json_name(path)).filter(|name| snake_case(name) == path)?);
    }
    Some(paths.join(","))
}

fn snake_case(path: &str) -> String {
    let mut name = String::with_capacity(path.len());
    for letter in path.chars() {
        name.extend(letter.is_ascii_uppercase().then_some('_'));
        name.push(letter.to_ascii_lowercase());
    }
    name
}
