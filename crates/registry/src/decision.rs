//! The decision of a request: its response, and the records that it appends.

use crate::{Error, Record, Request, Response, Right, Rights, SchemaCache, SchemaImage, code};

/// All that a decision depends on, beside the image and the request.
#[derive(Clone, Copy)]
pub struct Environment<'a> {
    /// The rights of the client.
    pub rights: Rights<'a>,
    /// The cache of the node.
    pub cache: &'a SchemaCache,
    /// The reason why the registry cannot write, with the remedy. It becomes the message of 42205.
    pub read_only: Option<&'a str>,
    /// Whether the image has all records that were committed when the request arrived. If not,
    /// responses that say that something is missing become 50004, as do all changes.
    pub is_current: bool,
    /// The limits of writes.
    pub limits: Limits,
    /// The ID of the cluster, for `/v1/metadata/id`.
    pub cluster_id: &'a str,
}

/// The limits of writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// `max.message.bytes` of the topic. The records of a decision fit into a batch of this size.
    pub batch_bytes: usize,
    /// `schema.registry.max.bytes`, the limit of [`crate::Counts::bytes`].
    pub total_bytes: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self { batch_bytes: 1_048_588, total_bytes: 256 << 20 }
    }
}

/// The outcome of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decision {
    /// The response. With `records`, it is valid only after they are committed.
    pub response: Response,
    /// The records to append as one batch, directly after those of the image. Empty for reads,
    /// errors and requests that change nothing.
    pub records: Vec<Record>,
    /// The description of `records`, for the audit log.
    pub change: Option<Change>,
    /// The missing right, if the response is 40301, for the audit log.
    pub denied: Option<Right>,
}

/// A change of the registry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The right that permits it.
    pub right: Right,
    /// The subject or context; empty for the default context.
    pub subject: String,
    /// A phrase such as `registered version 3 with ID 7`, without the text of a schema.
    pub description: String,
}

/// Decides a request. The result depends only on the arguments, not on the content of the cache.
#[must_use]
pub fn decide(
    _image: &SchemaImage,
    _request: &Request,
    _environment: &Environment<'_>,
) -> Decision {
    let response = Error::new(code::UNKNOWN_ROUTE, "HTTP 404 Not Found").into();
    Decision { response, records: Vec::new(), change: None, denied: None }
}
