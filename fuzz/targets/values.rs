//! `fuzz/run values`.
#![no_main]

libfuzzer_sys::fuzz_target!(
    init: chronik_fuzz::write_samples("values"),
    |data: &[u8]| chronik_fuzz::values(data)
);
