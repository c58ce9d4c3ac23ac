//! The public keys of an identity provider: a JSON Web Key Set (RFC 7517).
//!
//! Providers deviate from the standard in ways that Kafka tolerates: numbers have a sign byte or lack leading
//! zeros, base64 has padding or the other alphabet, and sets contain keys for other purposes.
//!
//! **Invariant:** only public keys for signatures are kept.

use std::ops::RangeInclusive;

use base64::{
    Engine as _, alphabet,
    engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig},
};
use jsonwebtoken::{Algorithm, DecodingKey, Header};
use serde_json::Value;

/// The accepted lengths of an RSA modulus: 2048 to 8192 bits.
const MODULUS_BYTES: RangeInclusive<usize> = 256..=1024;

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::URL_SAFE,
    GeneralPurposeConfig::new()
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// The public keys of an identity provider.
#[derive(Clone, Debug, Default)]
pub struct TokenKeys(Vec<TokenKey>);

#[derive(Clone, Debug)]
pub(super) struct TokenKey {
    id: Option<String>,
    /// The algorithms of the tokens that it verifies.
    pub algorithms: Vec<Algorithm>,
    pub key: DecodingKey,
}

impl TokenKeys {
    /// Parses a JSON Web Key Set. Keys that cannot verify tokens are ignored.
    ///
    /// # Errors
    /// It is malformed, or contains no usable key.
    pub fn parse(json: &[u8]) -> Result<Self, String> {
        let json = json.strip_prefix("\u{feff}".as_bytes()).unwrap_or(json);
        let set: Value = serde_json::from_slice(json).map_err(|error| error.to_string())?;
        let Some(listed) = set.get("keys").and_then(Value::as_array) else {
            return Err(match set.get("jwks_uri") {
                Some(url) => format!("it describes the provider; the URL of its keys is {url}"),
                None => "it is not a JSON Web Key Set: it has no list `keys`".to_owned(),
            });
        };

        let keys: Vec<_> = listed.iter().filter_map(parse_key).collect();
        if keys.is_empty() {
            return Err("it contains no public key for signatures: RSA with 2048 to 8192 bits, \
                        P-256, P-384 or Ed25519"
                .to_owned());
        }
        Ok(Self(keys))
    }

    /// Whether there is no key, because none was read yet.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The keys with the ID of a token; all keys for a token without an ID.
    pub(super) fn of<'a>(&'a self, header: &'a Header) -> impl Iterator<Item = &'a TokenKey> {
        self.0.iter().filter(|key| header.kid.is_none() || key.id == header.kid)
    }
}

/// One key of a set; `None` if it cannot verify tokens.
fn parse_key(key: &Value) -> Option<TokenKey> {
    use Algorithm::{ES256, ES384, EdDSA, PS256, PS384, PS512, RS256, RS384, RS512};
    let text = |name| key.get(name).and_then(Value::as_str);

    let operations = key.get("key_ops").and_then(Value::as_array).filter(|list| !list.is_empty());
    let verifies =
        operations.is_none_or(|list| list.iter().any(|op| op == "verify" || op == "sign"));
    if text("use") == Some("enc") || !verifies {
        return None;
    }

    let (mut algorithms, decoding_key) = match (text("kty")?, text("crv")) {
        ("RSA", _) => {
            let modulus = number_field(key, "n")?;
            if !MODULUS_BYTES.contains(&modulus.len()) {
                return None;
            }
            let rsa_key = DecodingKey::from_rsa_raw_components(&modulus, &number_field(key, "e")?);
            (vec![RS256, RS384, RS512, PS256, PS384, PS512], rsa_key)
        }
        ("EC", Some("P-256")) => (vec![ES256], curve_point(key, 32)?),
        ("EC", Some("P-384")) => (vec![ES384], curve_point(key, 48)?),
        ("OKP", Some("Ed25519")) => {
            (vec![EdDSA], DecodingKey::from_ed_der(&bytes_field(key, "x")?))
        }
        _ => return None,
    };

    match text("alg").map(|name| (name, name.parse::<Algorithm>())) {
        Some((_, Ok(only))) => algorithms.retain(|algorithm| *algorithm == only),
        // These algorithms are for encryption.
        Some((name, _)) if ["RSA-OAEP", "RSA1_5", "ECDH"].iter().any(|a| name.starts_with(a)) => {
            return None;
        }
        // Such as `RSA`, which names no algorithm.
        _ => {}
    }
    if algorithms.is_empty() {
        return None;
    }

    Some(TokenKey { id: text("kid").map(str::to_owned), algorithms, key: decoding_key })
}

/// A field in base64, with either alphabet.
fn bytes_field(key: &Value, name: &str) -> Option<Vec<u8>> {
    let text = key.get(name)?.as_str()?.replace('+', "-").replace('/', "_");
    BASE64.decode(text.split_whitespace().collect::<String>()).ok()
}

/// A field with a big-endian number, without its leading zeros.
fn number_field(key: &Value, name: &str) -> Option<Vec<u8>> {
    Some(bytes_field(key, name)?.into_iter().skip_while(|byte| *byte == 0).collect())
}

/// The key on an elliptic curve whose coordinates have `length` bytes.
fn curve_point(key: &Value, length: usize) -> Option<DecodingKey> {
    const UNCOMPRESSED: u8 = 4;
    let mut point = vec![UNCOMPRESSED];
    for name in ["x", "y"] {
        let coordinate = number_field(key, name)?;
        point.extend(std::iter::repeat_n(0, length.checked_sub(coordinate.len())?));
        point.extend(coordinate);
    }
    Some(DecodingKey::from_ec_der(&point))
}
