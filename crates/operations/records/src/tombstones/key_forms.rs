//! The forms of the sampled keys of a topic.

use std::collections::BTreeSet;

use chronik_client::Record;
use chronik_registry_client::Part;

use crate::{
    envelope,
    formats::{self, Format},
    schema_use,
};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum KeyForm {
    Text,
    Envelope,
    /// With its length. Small numbers begin as schema IDs do, so this form stands for both.
    Binary(usize),
}

#[derive(Default)]
pub(super) struct KeyForms {
    forms: BTreeSet<KeyForm>,
    text_keys: usize,
    encoded_keys: usize,
    /// The format that some keys probably have.
    pub likely_format: Option<Format>,
}

impl KeyForms {
    pub fn add(&mut self, record: &Record) {
        let Some(form) = form_of(record) else { return };
        self.forms.insert(form);
        match form {
            KeyForm::Text => self.text_keys += 1,
            KeyForm::Envelope | KeyForm::Binary(_) => self.encoded_keys += 1,
        }

        if self.likely_format.is_none() && !schema_use::has_schema_id(Part::Key, record) {
            self.likely_format = record.key.as_deref().and_then(Format::guess);
        }
    }

    /// Whether the text of some key does not give its bytes.
    pub fn has_encoded(&self) -> bool {
        self.encoded_keys > 0
    }

    /// Whether that holds for at least half of the keys. A stray key must not end the deletion of text keys.
    pub fn are_mostly_encoded(&self) -> bool {
        self.has_encoded() && self.encoded_keys >= self.text_keys
    }

    /// Whether the sample has keys, and none looks like that of this record.
    pub fn lacks_form_of(&self, record: &Record) -> bool {
        !self.forms.is_empty() && form_of(record).is_some_and(|form| !self.forms.contains(&form))
    }
}

fn form_of(record: &Record) -> Option<KeyForm> {
    let key = record.key.as_deref()?;
    Some(if schema_use::has_schema_id(Part::Key, record) || !formats::is_text(key) {
        KeyForm::Binary(key.len())
    } else if envelope::payload(key).is_some() {
        KeyForm::Envelope
    } else {
        KeyForm::Text
    })
}
