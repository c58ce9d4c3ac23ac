//! `fuzz/run protobuf_payloads`.
#![no_main]

libfuzzer_sys::fuzz_target!(
    init: chronik_fuzz::write_samples("protobuf_payloads"),
    |data: &[u8]| chronik_fuzz::protobuf_payloads(data)
);
