//! `fuzz/run avro_payloads`.
#![no_main]

libfuzzer_sys::fuzz_target!(
    init: chronik_fuzz::write_samples("avro_payloads"),
    |data: &[u8]| chronik_fuzz::avro_payloads(data)
);
