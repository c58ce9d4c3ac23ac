//! Tests of Avro.
