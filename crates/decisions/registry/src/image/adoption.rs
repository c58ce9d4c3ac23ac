//! The check of a topic that another registry has written, before this one takes it over.

use std::sync::Arc;

use super::SchemaImage;
use crate::record::Key;
use crate::subject;

/// The examples in a message.
const EXAMPLES: usize = 3;
/// The most characters of a key in a message.
const KEY_CHARS_MAX: usize = 200;

impl SchemaImage {
    /// Checks the records of a topic that the registry is to take over, and returns warnings.
    ///
    /// # Errors
    /// The reason why IDs could be wrong or be assigned again, and the remedy.
    pub fn check_adoption(&self) -> Result<Vec<String>, String> {
        const REMEDY: &str = "Write a tombstone for each wrong record, or delete the topic and \
                              copy the registry with `chronik schema import URL`.";
        if !self.second_texts.is_empty() {
            let versions = self.second_texts.iter().map(|((subject, number), version)| {
                format!("version {number} of {subject:?} with ID {}", version.id)
            });
            return Err(format!(
                "An ID has two texts, and compaction can change which one applies: {}. {REMEDY}",
                examples(versions)
            ));
        }

        let (versions, others): (Vec<_>, Vec<_>) = (self.malformed.iter())
            .partition(|key| matches!(Key::parse(key), Some((Key::Schema(..), _))));
        if !versions.is_empty() {
            return Err(format!(
                "The record of a version cannot be read, so its ID could be assigned again: {}. \
                 {REMEDY}",
                examples(versions.iter().map(|key| printable(key)))
            ));
        }

        Ok(self.adoption_warnings(&others))
    }

    /// The findings that do not prevent an adoption. `malformed` are the keys of unreadable records
    /// other than versions.
    fn adoption_warnings(&self, malformed: &[&Arc<[u8]>]) -> Vec<String> {
        let mut warnings = Vec::new();
        if !malformed.is_empty() {
            let keys = examples(malformed.iter().map(|key| printable(key)));
            warnings.push(format!("The records with these keys cannot be read: {keys}."));
        }

        if self.spellings.with_seq() > 0 {
            warnings.push(
                "Keys have the field seq. Redpanda ignores some of these records by their offset, \
                 which a copy changes; `chronik schema import URL` is safer."
                    .to_owned(),
            );
        }

        let dangling = self
            .referrers
            .iter()
            .filter(|(target, number, ..)| self.version(target, *number).is_none());
        let dangling = examples(dangling.map(|(target, target_number, subject, number)| {
            format!("version {number} of {subject:?} to version {target_number} of {target:?}")
        }));
        if !dangling.is_empty() {
            warnings.push(format!("References lead to missing versions: {dangling}."));
        }

        for (name, context) in
            self.contexts().filter(|(_, context)| context.would_lose_highest_id())
        {
            warnings.push(format!(
                "ID {} of the context {} is deleted, and compaction can remove its last trace. Any \
                 change of the registry stores it, so that it is not assigned again.",
                context.highest_id(),
                subject::context_name(name)
            ));
        }
        warnings
    }
}

/// The start of a key, without control characters.
fn printable(key: &[u8]) -> String {
    let text = String::from_utf8_lossy(key);
    text.chars().take(KEY_CHARS_MAX).map(|c| if c.is_control() { '\u{fffd}' } else { c }).collect()
}

fn examples(mut items: impl Iterator<Item = String>) -> String {
    let first = items.by_ref().take(EXAMPLES).collect::<Vec<_>>().join(", ");
    match items.count() {
        0 => first,
        more => format!("{first}, and {more} more"),
    }
}
