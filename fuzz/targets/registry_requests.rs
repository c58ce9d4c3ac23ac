//! `fuzz/run registry_requests`.
#![no_main]

libfuzzer_sys::fuzz_target!(
    init: chronik_fuzz::write_samples("registry_requests"),
    |data: &[u8]| chronik_fuzz::registry_requests(data)
);
