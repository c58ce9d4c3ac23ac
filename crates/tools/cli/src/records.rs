//! Shared parts of the commands for records: their ranges, selection and writing, and their forms on standard input and output.

pub(crate) mod decode;
pub(crate) mod highlight;
pub(crate) mod json;
pub(crate) mod parse;
pub(crate) mod print;
pub(crate) mod range;
pub(crate) mod select;
pub(crate) mod write;
