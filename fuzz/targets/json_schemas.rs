//! `fuzz/run json_schemas`.
#![no_main]

libfuzzer_sys::fuzz_target!(
    init: chronik_fuzz::write_samples("json_schemas"),
    |data: &[u8]| chronik_fuzz::json_schemas(data)
);
