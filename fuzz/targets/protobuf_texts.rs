//! `fuzz/run protobuf_texts`.
#![no_main]

libfuzzer_sys::fuzz_target!(
    init: chronik_fuzz::write_samples("protobuf_texts"),
    |data: &[u8]| chronik_fuzz::protobuf_texts(data)
);
