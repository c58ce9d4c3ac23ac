//! `fuzz/run avro_schemas`.
#![no_main]

libfuzzer_sys::fuzz_target!(
    init: chronik_fuzz::write_samples("avro_schemas"),
    |data: &[u8]| chronik_fuzz::avro_schemas(data)
);
