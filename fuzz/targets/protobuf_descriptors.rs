//! `fuzz/run protobuf_descriptors`.
#![no_main]

libfuzzer_sys::fuzz_target!(
    init: chronik_fuzz::write_samples("protobuf_descriptors"),
    |data: &[u8]| chronik_fuzz::protobuf_descriptors(data)
);
