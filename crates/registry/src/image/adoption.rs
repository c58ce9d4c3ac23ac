//! The check of a topic that another registry has written, before this one takes it over.

use super::SchemaImage;
use crate::record::Key;
use crate::subject;

/// The examples in a message.
const EXAMPLES: usize = 3;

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
        let show = |key: &&std::sync::Arc<[u8]>| {
            let text = String::from_utf8_lossy(key);
            text.chars().take(200).map(|c| if c.is_control() { '\u{fffd}' } else { c }).collect()
        };
        if !versions.is_empty() {
            return Err(format!(
                "The record of a version cannot be read, so its ID could be assigned again: {}. \
                 {REMEDY}",
                examples(versions.iter().map(show))
            ));
        }
        let mut warnings = Vec::new();
        if !others.is_empty() {
            let keys = examples(others.iter().map(show));
            warnings.push(format!("The records with these keys cannot be read: {keys}."));
        }
        if self.spellings.with_seq() > 0 {
            warnings.push(
                "Keys have the field seq. Redpanda ignores some of these records by their offset, \
                 which a copy changes; `chronik schema import URL` is safer."
                    .to_owned(),
            );
        }
        let dangling = self.referrers.iter().filter(|it| self.version(&it.0, it.1).is_none());
        let dangling = examples(dangling.map(|(target, target_number, subject, number)| {
            format!("version {number} of {subject:?} to version {target_number} of {target:?}")
        }));
        if !dangling.is_empty() {
            warnings.push(format!("References lead to missing versions: {dangling}."));
        }
        for (name, context) in self.contexts().filter(|(_, it)| it.would_lose_highest_id()) {
            warnings.push(format!(
                "ID {} of the context {} is deleted, and compaction can remove its last trace. Any \
                 change of the registry stores it, so that it is not assigned again.",
                context.highest_id(),
                subject::context_name(name)
            ));
        }
        Ok(warnings)
    }
}

fn examples(mut items: impl Iterator<Item = String>) -> String {
    let first = items.by_ref().take(EXAMPLES).collect::<Vec<_>>().join(", ");
    match items.count() {
        0 => first,
        more => format!("{first}, and {more} more"),
    }
}
