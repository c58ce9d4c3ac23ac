//! `fuzz/run json_payloads`.
#![no_main]

libfuzzer_sys::fuzz_target!(
    init: chronik_fuzz::write_samples("json_payloads"),
    |data: &[u8]| chronik_fuzz::json_payloads(data)
);
