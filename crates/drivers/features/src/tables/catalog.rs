//! The tables of a node for its HTTP listener: their rights, their metadata and their files.

use std::net::IpAddr;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_controller::{TableChange, has_running_table};
use chronik_core::audit::Kind;
use chronik_env::store::StoreErrorKind;
use chronik_metadata::record::TableTokenKey;
use chronik_security::Principal;
use chronik_security::acl::{Action, Operation, ResourceType};
use chronik_table::names::FileName;
use chronik_types::Uuid;

use super::progress;
use super::{TableOptions, Tables, files};
use crate::store;

/// A query starts a round if the last commit is this old.
const STALE_AFTER: Duration = Duration::from_secs(5);
/// How long a query waits for that round.
const WAIT_MAX: Duration = Duration::from_secs(2);
/// How long a query waits for the first commit of a table.
const FIRST_WAIT_MAX: Duration = Duration::from_secs(10);

/// The access of the HTTP listener to tables. Errors are texts for the client, which can try again.
#[derive(Clone)]
pub struct TableCatalog(pub Arc<Tables>);

/// A table for a reader.
pub struct Loaded {
    pub table_id: Uuid,
    /// The URI of its metadata file.
    pub location: String,
    /// The JSON in that file.
    pub metadata: Bytes,
}

impl TableCatalog {
    pub fn options(&self) -> &TableOptions {
        &self.0.options
    }

    /// The time, in milliseconds since the Unix epoch.
    pub fn now_ms(&self) -> i64 {
        self.0.now_ms()
    }

    /// Waits briefly until this node has all metadata that is committed now. Without a quorum, queries go on.
    pub async fn catch_up(&self) {
        super::catch_up_with_quorum(&self.0.core).await;
    }

    /// The names of all tables, also of those that their writer has yet to create.
    pub fn names(&self) -> Vec<String> {
        self.0.names(&self.0.core.image())
    }

    /// Whether a user has this right on the topic with this name.
    pub fn allows(
        &self,
        (principal, address): (&Principal, IpAddr),
        operation: Operation,
        name: &str,
    ) -> bool {
        self.0.core.allows(
            principal,
            address,
            Action { operation, resource_type: ResourceType::Topic, resource: name },
        )
    }

    /// Adds a denial of the right to read to the audit log.
    pub fn audit_denial(&self, (principal, address): (&Principal, IpAddr), name: &str) {
        self.0.core.audit(
            Kind::Denied,
            principal.as_str(),
            address,
            &format!("Read Topic:{name} as a table"),
        );
    }

    /// A table with the records that its topic has now, if they can be added in time; `None` if there is no such table.
    pub async fn load(&self, name: &str) -> Result<Option<Loaded>, String> {
        let tables = &self.0;
        let image = self.0.core.image();
        let running = image.topic_named(name).filter(|topic| has_running_table(topic));
        let committed_ms =
            image.table(name).map(|table| table.pointer.committed_ms).filter(|time| *time > 0);

        let mut obstacle = None;
        if let Some(topic) = running
            && committed_ms.is_none_or(|time_ms| self.is_stale(time_ms))
        {
            let timeout = if committed_ms.is_some() { WAIT_MAX } else { FIRST_WAIT_MAX };
            let _ =
                tokio::time::timeout(timeout, progress::catch_up(tables, topic.id, &mut obstacle))
                    .await;
        }

        let pointer = match tables.core.image().table(name).map(|table| Arc::clone(&table.pointer))
        {
            Some(pointer) if pointer.generation > 0 => pointer,
            None if running.is_none() => return Ok(None),
            _ => {
                return Err(format!(
                    "the table has no commit yet: {}",
                    obstacle.as_deref().unwrap_or("see `chronik table status`")
                ));
            }
        };

        let (parsed, metadata) = files::metadata(&tables.store, &pointer.metadata_file)
            .await
            .map_err(|cause| cause.text)?;
        Ok(Some(Loaded {
            table_id: pointer.table_id.into(),
            location: parsed.uri(&pointer.metadata_file),
            metadata,
        }))
    }

    fn is_stale(&self, committed_ms: i64) -> bool {
        Duration::from_millis(self.now_ms().abs_diff(committed_ms)) >= STALE_AFTER
    }

    /// The name of the file at the end of a path, and the name and the ID of its table, if that exists.
    pub fn file_at<'p>(&self, path: &'p str) -> Option<(&'p str, &'p str, Uuid)> {
        let file = chronik_table::names::at_end_of(path);
        let image = self.0.core.image();
        let name = FileName::parse(file)?;
        let table = image.table(name.table)?;
        name.is_of(&table.pointer).then_some((file, name.table, name.table_id))
    }

    /// The size of a file; `None` if it is missing.
    pub async fn size(&self, file: &str) -> Result<Option<u64>, String> {
        self.0.store.size(file).await.map_err(|cause| cause.text)
    }

    /// A part of a file.
    pub async fn read(&self, file: &str, range: Range<u64>) -> Result<Bytes, String> {
        let store = &self.0.store;
        let length = range.end - range.start;
        match store.get(file, Some(range)).await {
            Ok(bytes) if bytes.len() as u64 == length => Ok(bytes),
            Err(error) if error.kind != StoreErrorKind::NotFound => {
                Err(store.cause(store::Operation::Get, &error).text)
            }
            _ => Err(format!("the file {file} is missing or too short")),
        }
    }

    /// The key that signs tokens, which the first call creates.
    pub async fn token_key(&self) -> Result<Vec<u8>, String> {
        let core = &self.0.core;
        if self.known_token_key().is_empty() {
            let key = TableTokenKey { key: core.env.rng.bytes::<32>().to_vec() };
            super::send(core, TableChange::TokenKey(key))
                .await
                .map_err(|error| error.to_string())?;
        }

        let key = self.known_token_key();
        if key.is_empty() {
            return Err("the key of tokens is not committed".to_owned());
        }
        Ok(key)
    }

    /// The key that signs tokens, as far as this node knows it; empty for none.
    pub fn known_token_key(&self) -> Vec<u8> {
        self.0.core.committed.borrow().image.table_token_key().to_vec()
    }
}
