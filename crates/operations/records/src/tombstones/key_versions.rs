//! The versions of the schema of a topic's keys.
//!
//! An encoding adds the defaults of the fields that a text lacks. So the stored key of `{"id":1}` can have another JSON.

use bytes::Bytes;
use chronik_registry_client::{Encoder, Part, Registry, Version};

/// The newest versions that are loaded. The schema of a key rarely changes, because that moves each key.
const VERSIONS_MAX: usize = 50;

/// Each version with its ID.
#[derive(Default)]
pub(super) struct KeyVersions(Vec<(Encoder, i32)>);

impl KeyVersions {
    /// The error is the cause for which a version is not available.
    pub async fn load(registry: &Registry, topic: &str) -> Result<Self, String> {
        let subject = Part::Key.subject(topic);
        let numbers = registry.versions(&subject, true).await.map_err(|error| error.to_string())?;

        let mut versions = Vec::new();
        for number in numbers.into_iter().rev().take(VERSIONS_MAX) {
            versions.push(load_version(registry, &subject, number).await?);
        }
        Ok(Self(versions))
    }

    /// The bytes of a key in each version that its JSON fits.
    pub fn encodings(&self, text: &[u8]) -> Vec<Bytes> {
        let Ok(json) = str::from_utf8(text) else { return Vec::new() };
        let encoded = self.0.iter().filter_map(|(encoder, id)| encoder.encode(*id, json).ok());
        encoded.map(Bytes::from).collect()
    }

    /// Whether the same object can be stored under a key that this JSON does not name.
    pub fn only_some_fit(&self, text: &[u8]) -> bool {
        (1..self.0.len()).contains(&self.encodings(text).len())
    }
}

async fn load_version(
    registry: &Registry,
    subject: &str,
    number: i32,
) -> Result<(Encoder, i32), String> {
    let body = registry
        .version(subject, Version::Number(number))
        .await
        .map_err(|error| error.to_string())?;
    let schema = registry.load(&body).await.map_err(|error| error.to_string())?;
    let encoder = Encoder::new(schema, None).map_err(|error| error.to_string())?;
    let id = body.id.ok_or_else(|| format!("version {number} of {subject} has no ID"))?;
    Ok((encoder, id))
}
