//! The records of a decision.

use chronik_types::internal_topics::SCHEMAS;

use super::{Change, Decider, Decision, Outcome};
use crate::api::Mode;
use crate::record::{Key, Value};
use crate::{Error, Record, Response, SchemaImage, code, mutations};

/// The header of a record batch.
const BATCH_OVERHEAD: usize = 61;
/// The most that a batch needs for a record, beside its key and value.
const RECORD_OVERHEAD: usize = 32;

/// Records to append, and the image after them.
pub(super) struct Batch {
    records: Vec<Record>,
    bytes: usize,
    after: SchemaImage,
}

impl Batch {
    pub(super) fn put(&mut self, key: &Key, value: &Value) {
        self.write(key, Some(value.to_bytes(key)));
    }

    pub(super) fn delete(&mut self, key: &Key) {
        self.write(key, None);
    }

    /// A tombstone of any spelling deletes the record, so those of other spellings come first.
    fn write(&mut self, key: &Key, value: Option<Vec<u8>>) {
        let usual = key.to_bytes();
        let others = self.after.spellings().of(key).filter(|spelling| *spelling != usual);
        for key in others.map(<[u8]>::to_vec).collect::<Vec<_>>() {
            if !mutations::delete_one_key_spelling() {
                self.push(Record { key, value: None });
            }
        }
        self.push(Record { key: usual, value });
    }

    fn push(&mut self, record: Record) {
        self.bytes +=
            RECORD_OVERHEAD + record.key.len() + record.value.as_ref().map_or(0, Vec::len);
        self.after.replay(0, Some(&record.key), record.value.as_deref());
        self.records.push(record);
    }

    /// Adds the records without which compaction would change the image: the highest IDs that no
    /// version has, and as many of the tombstones that another registry has omitted as fit.
    fn secure(&mut self, bytes_max: usize) {
        let image = self.after.clone();
        for (name, context) in image.contexts() {
            if context.would_lose_highest_id() && !mutations::reuse_id_after_compaction() {
                self.put(&Key::HighestId(name.clone()), &Value::HighestId(context.highest_id()));
            }
        }

        // These records are already deleted in the image, so their tombstones remove nothing that a
        // client can read.
        let image = self.after.clone();
        for key in image.spellings().orphans() {
            if mutations::delete_one_key_spelling() {
                continue;
            }
            if self.bytes + RECORD_OVERHEAD + key.len() > bytes_max {
                break;
            }
            self.push(Record { key: key.to_vec(), value: None });
        }
    }
}

impl Decider<'_> {
    /// Starts a change, unless the registry cannot write.
    pub(super) fn batch(&self) -> Result<Batch, Error> {
        match self.environment.read_only {
            Some(reason) => Err(Error::new(code::NOT_PERMITTED, reason)),
            None => {
                Ok(Batch { records: Vec::new(), bytes: BATCH_OVERHEAD, after: self.image.clone() })
            }
        }
    }

    /// Starts a change, unless the registry cannot write or the mode of the scope forbids it.
    pub(super) fn batch_in(&self, scope: &str) -> Result<Batch, Error> {
        let batch = self.batch()?;
        match self.image.effective_mode(scope) {
            Mode::ReadWrite | Mode::Import => Ok(batch),
            Mode::ReadOnly | Mode::ReadOnlyOverride | Mode::Forward => Err(Error::new(
                code::NOT_PERMITTED,
                format!("{} is in read-only mode. Set the mode READWRITE first.", title(scope)),
            )),
        }
    }

    /// The decision to append the batch, if it is within the limits.
    pub(super) fn commit(&self, mut batch: Batch, change: Change, response: Response) -> Outcome {
        let limits = self.environment.limits;
        batch.secure(limits.batch_bytes);

        if batch.bytes > limits.batch_bytes {
            let message = format!(
                "The change needs {} bytes, but max.message.bytes of the topic {SCHEMAS} is {}. \
                 Raise it, or make a smaller change.",
                batch.bytes, limits.batch_bytes
            );
            return Err(Error::new(code::TOO_LARGE, message).into());
        }

        // A registry above its limit still accepts changes that do not enlarge it, such as
        // deletions.
        let total = batch.after.counts().bytes;
        if total > limits.total_bytes && total > self.image.counts().bytes {
            let message = format!(
                "The registry would have {total} bytes, but schema.registry.max.bytes is {}. Raise \
                 it, or delete subjects permanently.",
                limits.total_bytes
            );
            return Err(Error::new(code::TOO_LARGE, message).into());
        }

        Ok(Decision { response, records: batch.records, change: Some(change), denied: None })
    }
}

/// A scope at the start of a message.
pub(super) fn title(scope: &str) -> String {
    if crate::subject::is_context(scope) {
        format!("The context '{}'", crate::subject::context_name(scope))
    } else {
        format!("Subject '{scope}'")
    }
}
