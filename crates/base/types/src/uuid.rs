//! UUIDs in Kafka's text form.

use std::fmt;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

/// A 128-bit UUID. Its text form is 22 characters of URL-safe base64 without padding, as in Kafka.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Uuid(pub [u8; 16]);

impl Uuid {
    /// All zeros, which the Kafka protocol uses for "none".
    pub const ZERO: Self = Self([0; 16]);

    /// A version 4 (random) UUID from `entropy`. Callers generate another one if
    /// [`Uuid::starts_with_dash`], as Kafka does: command-line tools would parse it as an option.
    #[must_use]
    pub fn from_entropy(entropy: [u8; 16]) -> Self {
        let mut n = u128::from_be_bytes(entropy);
        n = (n & !(0xF000 << 64)) | (0x4000 << 64);
        n = (n & !(0b11 << 62)) | (0b10 << 62);
        Self(n.to_be_bytes())
    }

    /// Whether the text form starts with `-`.
    #[must_use]
    pub fn starts_with_dash(&self) -> bool {
        // The first base64 digit encodes the first six bits; '-' is 62.
        self.0[0] >> 2 == 62
    }
}

/// UUIDs are ordered by their bytes. They are compared as one integer for speed, because they are
/// keys of the largest maps.
impl Ord for Uuid {
    #[inline]
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        u128::from_be_bytes(self.0).cmp(&u128::from_be_bytes(other.0))
    }
}

impl PartialOrd for Uuid {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for Uuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&URL_SAFE_NO_PAD.encode(self.0))
    }
}

impl fmt::Debug for Uuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The text is not a UUID in Kafka's form.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid UUID: expected 22 characters of URL-safe base64")]
pub struct ParseUuidError;

impl FromStr for Uuid {
    type Err = ParseUuidError;

    fn from_str(text: &str) -> Result<Self, ParseUuidError> {
        let bytes = URL_SAFE_NO_PAD.decode(text).map_err(|_| ParseUuidError)?;
        bytes.try_into().map(Self).map_err(|_| ParseUuidError)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_form_round_trips_and_is_22_characters() {
        let uuid = Uuid::from_entropy([0xAB; 16]);
        assert_eq!(uuid.to_string().len(), 22);
        assert_eq!(uuid.to_string().parse(), Ok(uuid));
        assert_eq!(Uuid::ZERO.to_string(), "AAAAAAAAAAAAAAAAAAAAAA");
        assert_eq!("short".parse::<Uuid>(), Err(ParseUuidError));
    }

    #[test]
    fn random_uuids_have_version_and_variant_bits() {
        let uuid = Uuid::from_entropy([0xFF; 16]);
        assert_eq!(uuid.0[6] >> 4, 4);
        assert_eq!(uuid.0[8] >> 6, 0b10);
    }

    proptest::proptest! {
        #[test]
        fn uuids_are_ordered_by_bytes(a: [u8; 16], b: [u8; 16], shared in 0usize..=16) {
            let mut b = b;
            b[..shared].copy_from_slice(&a[..shared]);
            assert_eq!(Uuid(a).cmp(&Uuid(b)), a.cmp(&b));
        }
    }

    #[test]
    fn starts_with_dash_matches_the_text_form() {
        for first in 0..=255u8 {
            let mut bytes = [0; 16];
            bytes[0] = first;
            let uuid = Uuid(bytes);
            assert_eq!(uuid.starts_with_dash(), uuid.to_string().starts_with('-'));
        }
    }
}
