//! The text by which a user names a key, in a search and in a deletion.

use std::borrow::Cow;

use bytes::Bytes;
use chronik_schema::json;

use crate::{envelope, formats::Format};

/// One way to name a key. A query finds a key if both have a name in common.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum KeyName<'b> {
    /// Its bytes.
    Stored(Cow<'b, [u8]>),
    /// The JSON that its schema or its envelope gives it, or the string in that JSON.
    Decoded(Cow<'b, [u8]>),
}

impl KeyName<'_> {
    pub fn into_owned(self) -> KeyName<'static> {
        match self {
            Self::Stored(bytes) => KeyName::Stored(bytes.into_owned().into()),
            Self::Decoded(json) => KeyName::Decoded(json.into_owned().into()),
        }
    }
}

/// The key that a user means.
#[derive(Clone, Debug)]
pub struct KeyQuery {
    bytes: Bytes,
    /// Empty if only these bytes count.
    decoded: Vec<Bytes>,
}

impl KeyQuery {
    /// The key with this text in this format. Without a format, the text can also be the JSON of a key.
    ///
    /// # Errors
    /// The text does not have the format.
    pub fn new(text: Bytes, format: Option<Format>) -> Result<Self, String> {
        match format {
            Some(format) => Ok(Self::exact(format.encode(&text)?.into())),
            None => Ok(Self::typed(text)),
        }
    }

    /// The key with these bytes.
    #[must_use]
    pub fn exact(bytes: Bytes) -> Self {
        Self { bytes, decoded: Vec::new() }
    }

    /// The keys with these bytes, or with this JSON. A string needs no quotation marks.
    #[must_use]
    pub fn typed(text: Bytes) -> Self {
        let is_container = matches!(text.trim_ascii_start().first(), Some(b'{' | b'['));
        let compact = is_container.then(|| json::compact(&text)).flatten().map(Bytes::from);

        let mut decoded = vec![text.clone()];
        decoded.extend(compact.filter(|compact| *compact != text));
        Self { bytes: text, decoded }
    }

    /// The bytes of the key if it has neither a schema nor an envelope.
    #[must_use]
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Whether a stored key is meant. `json` is what its schema gives.
    #[must_use]
    pub fn matches(&self, stored: Option<&[u8]>, json: Option<&[u8]>) -> bool {
        let Some(stored) = stored else { return false };
        names_of(stored, json).any(|name| self.names().any(|own| own == name))
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = KeyName<'_>> {
        let decoded = self.decoded.iter().map(|text| KeyName::Decoded(text.as_ref().into()));
        std::iter::once(KeyName::Stored(self.bytes.as_ref().into())).chain(decoded)
    }
}

/// The names of a stored key. `json` is what its schema gives.
pub(crate) fn names_of<'b>(
    stored: &'b [u8],
    json: Option<&'b [u8]>,
) -> impl Iterator<Item = KeyName<'b>> {
    let json = json.or_else(|| envelope::payload(stored).map(str::as_bytes));
    let quoted = json.filter(|json| json.starts_with(b"\""));
    let string = quoted.and_then(|json| serde_json::from_slice::<String>(json).ok());

    let decoded =
        json.map(Cow::from).into_iter().chain(string.map(|text| text.into_bytes().into()));
    std::iter::once(KeyName::Stored(stored.into())).chain(decoded.map(KeyName::Decoded))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_found_by_its_bytes_or_its_json() {
        let finds = |text: &'static str, stored: &str, json: Option<&str>| {
            KeyQuery::typed(text.into()).matches(Some(stored.as_bytes()), json.map(str::as_bytes))
        };
        assert!(finds("ann", "ann", None));
        assert!(finds("ann", "\0", Some(r#""ann""#)));
        assert!(finds(r#"{"id": 1}"#, "\0", Some(r#"{"id":1}"#)));
        assert!(finds(r#"{"id": 1}"#, r#"{"schema":{},"payload":{"id":1}}"#, None));

        // Without a schema, each spelling is another key.
        assert!(!finds(r#"{"id": 1}"#, r#"{"id":1}"#, None));
        assert!(!finds("ann", r#""ann""#, None));
    }

    #[test]
    fn a_format_finds_only_its_bytes() {
        let query = KeyQuery::new("042".into(), Some(Format::Long)).unwrap();
        assert!(query.matches(Some(&42_i64.to_be_bytes()), None));
        assert!(!query.matches(Some(b"42"), Some(b"42")));
    }
}
