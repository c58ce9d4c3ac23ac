//! The names of the top-level fields of a schema, which a registry compares with reserved names.

use crate::json::{self, Comments};
use crate::{Format, Schema};

impl Schema {
    /// The fields of an Avro record or of the outer Protobuf messages, or the properties of a JSON
    /// Schema. They are read from the canonical text, which is within the limits.
    #[must_use]
    pub fn field_names(&self) -> Vec<String> {
        let text = self.canonical();
        let names = || -> Option<Vec<String>> {
            let tree = || json::parse(&text, Comments::Rejected).ok();
            Some(match self.format() {
                Format::Avro => (tree()?.get("fields")?.as_array()?.iter())
                    .filter_map(|field| Some(field.get("name")?.as_str()?.to_owned()))
                    .collect(),
                Format::Json => (tree()?.get("properties")?.as_object()?.iter())
                    .map(|(name, _)| name.clone())
                    .collect(),
                Format::Protobuf => (protox_parse::parse("", &text).ok()?.message_type.into_iter())
                    .flat_map(|message| message.field)
                    .filter_map(|field| field.name)
                    .collect(),
            })
        };
        names().unwrap_or_default()
    }
}
