//! Tests of decoding malformed bytes: no panic, and memory in proportion to the bytes.

use std::fmt::Debug;

use super::super::*;
use super::{encoded, for_seeds, message};
use crate::codec::allocations::peak_bytes;
use crate::codec::arbitrary::Generator;
use crate::codec::{Decode, DecodeError, Encode, Reader, Versioned, decode_exact};

/// Decodes and checks the allocated memory. While a vector grows, its old buffer and the new one of
/// twice the size exist at the same time.
fn decode_bounded<'a, M: Decode<'a>>(bytes: &'a [u8], version: i16) -> Result<M, DecodeError> {
    let (decoded, peak) = peak_bytes(|| decode_exact::<M>(bytes, version));
    let bound = 3 * (Reader::MEMORY_FREE + Reader::MEMORY_PER_BYTE * bytes.len());
    assert!(peak <= bound, "{peak} bytes allocated for {} received", bytes.len());
    decoded
}

/// Decodes malformed bytes. If they are a valid message, it can be encoded again.
fn decode_malformed<'a, M>(bytes: &'a [u8], version: i16)
where
    M: Decode<'a> + Encode + PartialEq + Debug + Clone,
{
    if let Ok(decoded) = decode_bounded::<M>(bytes, version) {
        assert!(!encoded(&decoded, version).is_empty() || bytes.is_empty());
    }
}

fn damaged(bytes: &[u8], g: &mut Generator) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    for _ in 0..=g.below(3) {
        let at = g.below(bytes.len().max(1) as u64) as usize;
        match g.below(4) {
            0 => bytes.insert(at, g.next() as u8),
            _ if bytes.is_empty() => bytes.push(g.next() as u8),
            1 => drop(bytes.remove(at)),
            2 => bytes[at] = [0x00, 0x7F, 0x80, 0xFF][g.below(4) as usize],
            _ => bytes[at] ^= 1 << g.below(8),
        }
    }
    bytes
}

macro_rules! decodes_malformed {
    ($name:ident, $seed:ident) => {
        for version in $name::MIN..=$name::MAX {
            let mut g = Generator::new($seed);
            let bytes = encoded(&message::<$name>(&mut g, version), version);
            for _ in 0..4 {
                decode_malformed::<$name>(&damaged(&bytes, &mut g), version);
            }
            let length = g.below(64);
            let random: Vec<u8> = (0..length).map(|_| g.next() as u8).collect();
            decode_malformed::<$name>(&random, version);
        }
    };
}

macro_rules! checks_length {
    ($name:ident, $seed:ident) => {
        for version in $name::MIN..=$name::MAX {
            let mut g = Generator::new($seed);
            let mut bytes = encoded(&message::<$name>(&mut g, version), version);
            for end in (0..bytes.len()).step_by(1 + bytes.len() / 40) {
                let truncated = decode_bounded::<$name>(&bytes[..end], version);
                assert!(
                    truncated.is_err(),
                    "{} {version} truncated at {end}: {truncated:?}",
                    stringify!($name)
                );
            }
            bytes.push(0);
            let extended = decode_bounded::<$name>(&bytes, version);
            assert_eq!(
                extended,
                Err(DecodeError::TrailingBytes(1)),
                "{} {version}",
                stringify!($name)
            );
        }
    };
}

/// Array counts of two billion at all positions in the first bytes.
macro_rules! allocates_little {
    ($name:ident) => {
        for version in $name::MIN..=$name::MAX {
            for zeros in 0..24 {
                for count in [&[0x7F, 0xFF, 0xFF, 0xFF][..], &[0xFF, 0xFF, 0xFF, 0xFF, 0x07][..]] {
                    let bytes = [&vec![0; zeros][..], count, &[0; 16][..]].concat();
                    let (_, peak) = peak_bytes(|| decode_exact::<$name>(&bytes, version).is_ok());
                    assert!(peak < 2048, "{} {version}: {peak}", stringify!($name));
                }
            }
        }
    };
}

macro_rules! tests {
    ($($api:ident: $request:ident $(<$q:lifetime>)?, $response:ident $(<$s:lifetime>)?;)+) => {
        #[test]
        fn damaged_messages_and_random_bytes_do_not_panic() {
            for_seeds(48, |seed| {
                $(decodes_malformed!($request, seed);)+
                $(decodes_malformed!($response, seed);)+
            });
        }

        #[test]
        fn truncated_and_extended_messages_are_errors() {
            for_seeds(6, |seed| {
                $(checks_length!($request, seed);)+
                $(checks_length!($response, seed);)+
            });
        }

        #[test]
        fn large_counts_allocate_little_memory() {
            $(allocates_little!($request);)+
            $(allocates_little!($response);)+
        }

        #[test]
        fn any_request_decodes_all_requests() {
            for_seeds(2, |seed| {
                $({
                    let version = $request::MAX;
                    let request: $request = message(&mut Generator::new(seed), version);
                    let bytes = encoded(&request, version);
                    let any = AnyRequest::decode(crate::api::ApiKey::$api, version, &bytes);
                    assert_eq!(any, Ok(AnyRequest::$api(request)));
                    assert_eq!(any.unwrap().key(), crate::api::ApiKey::$api);
                })+
            });
        }
    };
}

each_api!(tests);

#[test]
fn too_many_empty_elements_are_rejected_without_allocation() {
    // DeleteTopics version 5 with a million empty names, which take one byte each.
    let mut bytes = vec![0xC1, 0x84, 0x3D];
    bytes.resize(bytes.len() + 1_000_000, 1);
    bytes.extend([0, 0, 0, 0, 0]);
    let (decoded, peak) = peak_bytes(|| decode_exact::<DeleteTopicsRequest>(&bytes, 5));
    assert_eq!(decoded, Err(DecodeError::TooManyElements));
    assert_eq!(peak, 0);
}
