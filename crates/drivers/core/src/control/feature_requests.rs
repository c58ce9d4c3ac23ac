//! The encodings that features register for their requests to the controller, and for the responses.
//!
//! The tables are constants of the program, so all nodes in one process share them.
//!
//! **Invariant:** a node registers them before it sends such a request or decodes a forwarded one.

use std::sync::OnceLock;

use chronik_controller::{Request, Response};

use super::DecodeError;
use super::protobuf::{Value, last};

/// The encoding of one variant of [`Request`] or [`Response`].
pub struct Variant<T> {
    /// Differs from the tags of all other variants, including those in the schema of the core.
    pub tag: u8,
    /// Whether a value is of this variant.
    pub matches: fn(&T) -> bool,
    /// Appends the tag and the content of such a value.
    pub put: fn(&T, &mut Vec<u8>),
    /// Decodes the field with the tag.
    pub get: fn(Value<'_>) -> Result<T, DecodeError>,
}

/// The variants of `T` that belong to features.
pub(super) struct RegisteredVariants<T: 'static>(OnceLock<&'static [Variant<T>]>);

pub(super) static FEATURE_REQUESTS: RegisteredVariants<Request> =
    RegisteredVariants(OnceLock::new());
pub(super) static FEATURE_RESPONSES: RegisteredVariants<Response> =
    RegisteredVariants(OnceLock::new());

/// Registers the variants of all features. Later calls have no effect.
pub fn register(requests: &'static [Variant<Request>], responses: &'static [Variant<Response>]) {
    FEATURE_REQUESTS.0.get_or_init(|| requests);
    FEATURE_RESPONSES.0.get_or_init(|| responses);
}

impl<T: 'static> RegisteredVariants<T> {
    /// Appends `value` as the only field of a `oneof`.
    pub(super) fn put_variant(&self, value: &T, out: &mut Vec<u8>) {
        if let Some(variant) = self.variant_of(value) {
            (variant.put)(value, out);
        }
    }

    /// Decodes a `oneof` that has no variant of the core.
    pub(super) fn get_variant(&self, message: &[u8]) -> Result<T, DecodeError> {
        for variant in self.all() {
            if let Some((_, value)) = last(message, &[u32::from(variant.tag)])? {
                return (variant.get)(value);
            }
        }
        Err(DecodeError)
    }

    fn variant_of(&self, value: &T) -> Option<&'static Variant<T>> {
        let variant = self.all().iter().find(|variant| (variant.matches)(value));
        debug_assert!(variant.is_some(), "a controller request or response has no tag");
        variant
    }

    fn all(&self) -> &'static [Variant<T>] {
        self.0.get().copied().unwrap_or(&[])
    }
}
