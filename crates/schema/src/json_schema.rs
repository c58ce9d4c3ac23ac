//! JSON Schema.

use crate::json::Json;
use crate::limits::Budget;
use crate::{Checks, Difference, Error, Policy, Reference};

/// A parsed schema with its references. [`Schema`](crate::Schema) documents the functions.
pub(crate) enum JsonSchema {}

impl JsonSchema {
    pub(crate) fn parse(
        _text: &str,
        _references: &[Reference<'_>],
        _checks: Checks,
        _budget: &mut Budget,
    ) -> Result<Self, Error> {
        Err(Error::invalid("JSON Schema is not supported"))
    }

    pub(crate) fn canonical(&self) -> String {
        match *self {}
    }

    pub(crate) fn normalized(&self) -> String {
        match *self {}
    }

    pub(crate) fn is_equivalent(&self, _other: &Self) -> bool {
        match *self {}
    }

    pub(crate) fn differences(
        &self,
        _writer: &Self,
        _policy: Policy,
        _budget: &mut Budget,
    ) -> Result<Vec<Difference>, Error> {
        match *self {}
    }

    pub(crate) fn record_name(&self) -> Option<String> {
        match *self {}
    }

    pub(crate) fn decode(&self, _bytes: &[u8]) -> Result<String, Error> {
        match *self {}
    }

    pub(crate) fn validate(&self, _bytes: &[u8]) -> Result<(), Error> {
        match *self {}
    }

    pub(crate) fn encode(&self, _value: &Json) -> Result<Vec<u8>, Error> {
        match *self {}
    }
}
