//! `fuzz/run json_tree`.
#![no_main]

libfuzzer_sys::fuzz_target!(
    init: chronik_fuzz::write_samples("json_tree"),
    |data: &[u8]| chronik_fuzz::json_tree(data)
);
