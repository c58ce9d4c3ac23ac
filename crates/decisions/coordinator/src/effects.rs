//! Effects of a call on a shard: records to append, responses to send and actions to carry out.

use std::any::Any;

use bytes::Bytes;
use chronik_types::ErrorCode;

use crate::transaction::ProducerIdentity;
use crate::{RequestId, Response};

/// The result of a call on a shard whose [actions](crate::Shard::Action) have type `A`.
#[derive(Debug)]
#[must_use]
pub struct Effects<A> {
    /// Records for the shard's partition, to be appended as one batch.
    pub records: Vec<Record>,
    /// The producer whose transaction contains the records, if any.
    pub transaction: Option<ProducerIdentity>,
    /// Responses to the request of this call and to earlier requests that were waiting.
    pub responses: Vec<CompletedResponse>,
    /// Work for the driver.
    pub actions: Vec<A>,
    /// Whether a new group or transactional ID was refused, because the shard has its share of them.
    pub is_full: bool,
    /// The condition for sending the responses and carrying out the actions.
    pub release: Release,
}

impl<A> Default for Effects<A> {
    fn default() -> Self {
        Self {
            records: Vec::new(),
            transaction: None,
            responses: Vec::new(),
            actions: Vec::new(),
            is_full: false,
            release: Release::default(),
        }
    }
}

impl<A> Effects<A> {
    /// Whether there is nothing to append or send.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.records.is_empty() && self.responses.is_empty() && self.actions.is_empty()
    }

    /// Adds the response to a request.
    pub fn respond<R: Response>(&mut self, id: RequestId<R>, response: R) {
        let response = Box::new(response);
        self.responses.push(CompletedResponse { request: id.number, response });
    }

    /// Adds an action, to be carried out when all records so far are replicated.
    pub fn act(&mut self, action: A) {
        self.actions.push(action);
        self.release = Release::WhenReplicated;
    }

    /// The effects after a failed append: the responses become errors, and the actions are dropped.
    pub(crate) fn into_failed(self, failure: AppendFailure) -> Self {
        let mut responses = self.responses;
        for completed in &mut responses {
            completed.response.append_failed(failure);
        }
        Self { responses, release: Release::WhenReplicated, ..Self::default() }
    }
}

/// A record of an internal topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The key.
    pub key: Bytes,
    /// The value; `None` is a tombstone.
    pub value: Option<Bytes>,
}

impl Record {
    /// The number of bytes in the key and the value.
    pub(crate) fn size(&self) -> usize {
        self.key.len() + self.value.as_ref().map_or(0, Bytes::len)
    }
}

/// The condition for sending the responses and carrying out the actions of a call.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Release {
    /// No condition: they contain no state that a failover could revert.
    #[default]
    Immediately,
    /// The high watermark covers all records that the shard has returned so far.
    WhenReplicated,
}

/// The response to one request. Its type is known only with the [`RequestId`].
#[derive(Debug)]
pub struct CompletedResponse {
    request: u64,
    response: Box<dyn Response>,
}

impl CompletedResponse {
    /// The number of the request's [`RequestId`].
    #[must_use]
    pub fn request(&self) -> u64 {
        self.request
    }

    /// The response to the request `id`; `None` if this is the response to another request.
    #[must_use]
    pub fn into_response<R: Response>(self, id: RequestId<R>) -> Option<R> {
        if self.request != id.number {
            return None;
        }
        let response: Box<dyn Any> = self.response;
        response.downcast().ok().map(|response| *response)
    }

    /// The response, if it has type `R`.
    #[cfg(test)]
    pub(crate) fn get<R: Response>(&self) -> Option<&R> {
        let response: &dyn Any = &*self.response;
        response.downcast_ref()
    }
}

/// The reason why records were not appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppendFailure {
    /// There is no append capacity, or there are too few in-sync replicas. A retry can succeed.
    Unavailable,
    /// Another broker leads the partition.
    NotLeader,
    /// The batch is larger than the log accepts.
    TooLarge,
    /// The log has rejected the transaction of the producer with this code.
    Rejected(ErrorCode),
}

impl AppendFailure {
    /// The error code for the client.
    #[must_use]
    pub fn code(self) -> ErrorCode {
        match self {
            Self::Unavailable => ErrorCode::CoordinatorNotAvailable,
            Self::NotLeader => ErrorCode::NotCoordinator,
            Self::TooLarge => ErrorCode::UnknownServerError,
            Self::Rejected(code) => code,
        }
    }
}
