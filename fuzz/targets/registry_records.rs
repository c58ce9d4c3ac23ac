//! `fuzz/run registry_records`.
#![no_main]

libfuzzer_sys::fuzz_target!(
    init: chronik_fuzz::write_samples("registry_records"),
    |data: &[u8]| chronik_fuzz::registry_records(data)
);
