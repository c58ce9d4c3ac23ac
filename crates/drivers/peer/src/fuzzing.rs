//! Entry points for the fuzz targets into decoders that are private to this crate.

use bytes::{Bytes, BytesMut};

use crate::frame::FrameHeader;
use crate::hello_codec;

/// Decodes the first bytes of a connection.
pub fn hello(bytes: &Bytes) {
    let mut read = BytesMut::from(&bytes[..]);
    while let Ok(Some(contents)) = hello_codec::take_envelope(&mut read) {
        let _ = hello_codec::decode_hello(contents.clone());
        let _ = hello_codec::is_tls_request(&contents);
        let _ = hello_codec::decode_proofs(contents.clone());
        let _ = hello_codec::decode_hello_response(contents);
    }
    let _ = hello_codec::decode_hello(bytes.clone());
    let _ = hello_codec::decode_hello_response(bytes.clone());
}

/// Decodes the frames of an open connection.
pub fn frames(mut bytes: &[u8]) {
    while let Ok(Some(header)) = FrameHeader::read(bytes, 1 << 20) {
        let Some((frame, rest)) = bytes.split_at_checked(header.length) else { return };
        let _ = header.check(frame);
        bytes = rest;
    }
}
