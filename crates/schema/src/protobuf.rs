//! Protocol Buffers.

use crate::json::Json;
use crate::limits::Budget;
use crate::{Checks, Difference, Error, Reference};

/// A parsed schema with its references. [`Schema`](crate::Schema) documents the functions.
pub(crate) enum ProtobufSchema {}

impl ProtobufSchema {
    pub(crate) fn parse(
        _text: &str,
        _references: &[Reference<'_>],
        _checks: Checks,
        _budget: &mut Budget,
    ) -> Result<Self, Error> {
        Err(Error::invalid("Protobuf is not supported"))
    }

    pub(crate) fn canonical(&self) -> String {
        match *self {}
    }

    pub(crate) fn normalized(&self) -> String {
        match *self {}
    }

    pub(crate) fn serialized(&self) -> Result<String, Error> {
        match *self {}
    }

    pub(crate) fn message_indexes(&self, _name: &str) -> Result<Vec<usize>, Error> {
        match *self {}
    }

    pub(crate) fn is_equivalent(&self, _other: &Self) -> bool {
        match *self {}
    }

    pub(crate) fn differences(
        &self,
        _writer: &Self,
        _budget: &mut Budget,
    ) -> Result<Vec<Difference>, Error> {
        match *self {}
    }

    pub(crate) fn record_name(&self, _message: &[usize]) -> Option<String> {
        match *self {}
    }

    pub(crate) fn decode(&self, _message: &[usize], _bytes: &[u8]) -> Result<String, Error> {
        match *self {}
    }

    pub(crate) fn validate(&self, _message: &[usize], _bytes: &[u8]) -> Result<(), Error> {
        match *self {}
    }

    pub(crate) fn encode(&self, _message: &[usize], _value: &Json) -> Result<Vec<u8>, Error> {
        match *self {}
    }
}
