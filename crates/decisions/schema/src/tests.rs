//! Tests of all formats together, and of the parts that they share.

mod framing;
mod json;
mod round_trip;
mod time;
mod vectors;
