//! `fuzz/run framing`.
#![no_main]

libfuzzer_sys::fuzz_target!(
    init: chronik_fuzz::write_samples("framing"),
    |data: &[u8]| chronik_fuzz::framing(data)
);
