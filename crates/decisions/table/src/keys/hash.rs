//! The identity of a key. Files store it, so it must never change.

use std::hash::Hasher as _;

use chronik_config_keys::TableMode;
use chronik_schema::typed::{JsonLayout, KeyField};
use siphasher::sip128::{Hasher128 as _, SipHasher13};

use super::{KeyContext, KeyShapes};
use crate::envelope::{self, EnvelopeLayout};

/// 80 bits of a hash. Two of 50 million keys have the same with a chance of one in a billion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct KeyHash {
    pub high: u64,
    pub low: u16,
}

pub(crate) struct KeyHasher {
    pub mode: TableMode,
    pub shapes: KeyShapes,
    envelope: EnvelopeLayout,
}

impl KeyHasher {
    pub fn new(mode: TableMode, shapes: &KeyShapes) -> Self {
        Self { mode, shapes: shapes.clone(), envelope: EnvelopeLayout::default() }
    }

    /// The arguments are the columns `_kafka_partition`, `_kafka_key` and `_kafka_key_json`. A new record also has a context.
    pub fn hash(
        &mut self,
        partition: i32,
        key: &[u8],
        key_json: Option<&[u8]>,
        context: Option<KeyContext<'_>>,
    ) -> KeyHash {
        let mut hasher = SipHasher13::new();
        if self.mode != TableMode::Debezium {
            // This is the identity that compaction uses.
            hasher.write(&partition.to_be_bytes());
            hasher.write(key);
        } else if let Some(fields) = self.fields(key, key_json) {
            if let Some(context) = context {
                self.shapes.learn(&fields, context);
            }
            let mut named: Vec<_> =
                self.shapes.first_names(&fields).into_iter().zip(&fields).collect();
            named.sort_by_key(|(name, _)| *name);

            for (name, field) in named {
                // No separator occurs in UTF-8.
                hasher.write(&[0xfd]);
                hasher.write(name.as_bytes());
                hasher.write(if field.value.is_some() { &[0xff] } else { &[0xfe] });
                hasher.write(field.value.as_deref().unwrap_or_default().as_bytes());
            }
        } else {
            hasher.write(&[0]);
            hasher.write(key);
        }

        let hash = hasher.finish128();
        KeyHash { high: hash.h1, low: hash.h2 as u16 }
    }

    fn fields<'a>(
        &mut self,
        key: &'a [u8],
        key_json: Option<&'a [u8]>,
    ) -> Option<Vec<KeyField<'a>>> {
        let plain = JsonLayout::default();
        let Some((schema, payload)) = envelope::of_key(key) else {
            // A key of the StringConverter, such as 1.10, can look like a number.
            return plain.key_fields(key_json.or(key.starts_with(b"{").then_some(key))?);
        };
        self.envelope.select(schema);
        self.envelope.layout().unwrap_or(&plain).key_fields(payload)
    }
}
