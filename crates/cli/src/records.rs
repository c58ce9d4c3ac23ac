//! Records on standard input and output.

pub(crate) mod highlight;
pub(crate) mod json;
pub(crate) mod parse;
pub(crate) mod print;
