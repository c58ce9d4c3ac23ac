//! The public keys of an identity provider: a JSON Web Key Set (RFC 7517).
//!
//! Providers deviate from the standard in ways that Kafka tolerates: numbers have a sign byte or lack leading
//! zeros, base64 has padding or the other alphabet, and sets contain keys for other purposes.
//!
//! **Invariant:** only public keys for signatures are kept.

use base64::{
    Engine as _, alphabet,
    engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig},
};
use jsonwebtoken::{Algorithm, DecodingKey, Header};
use serde_json::Value;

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

    /// The keys with the ID of a token; all keys for a token without an ID.
    pub(super) fn of<'a>(&'a self, header: &'a Header) -> impl Iterator<Item = &'a TokenKey> {
        self.0.iter().filter(|key| header.kid.is_none() || key.id == header.kid)
    }
}

fn parse_key(key: &Value) -> Option<TokenKey> {
    use Algorithm::{ES256, ES384, EdDSA, PS256, PS384, PS512, RS256, RS384, RS512};
    let text = |name| key.get(name).and_then(Value::as_str);
    let bytes = |name| {
        let text = text(name)?.replace('+', "-").replace('/', "_");
        BASE64.decode(text.split_whitespace().collect::<String>()).ok()
    };
    let number = |name| Some(bytes(name)?.into_iter().skip_while(|byte| *byte == 0).collect());
    let point = |length: usize| {
        // The mark of an uncompressed point, and coordinates of a fixed length.
        let mut point = vec![4];
        for name in ["x", "y"] {
            let coordinate: Vec<u8> = number(name)?;
            point.extend(std::iter::repeat_n(0, length.checked_sub(coordinate.len())?));
            point.extend(coordinate);
        }
        Some(DecodingKey::from_ec_der(&point))
    };
    let operations = key.get("key_ops").and_then(Value::as_array).filter(|list| !list.is_empty());
    let verifies =
        operations.is_none_or(|list| list.iter().any(|op| op == "verify" || op == "sign"));
    if text("use") == Some("enc") || !verifies {
        return None;
    }
    let (mut algorithms, key) = match (text("kty")?, text("crv")) {
        ("RSA", _) => {
            let modulus = number("n").filter(|n: &Vec<u8>| (256..=1024).contains(&n.len()))?;
            let key = DecodingKey::from_rsa_raw_components(&modulus, &number("e")?);
            (vec![RS256, RS384, RS512, PS256, PS384, PS512], key)
        }
        ("EC", Some("P-256")) => (vec![ES256], point(32)?),
        ("EC", Some("P-384")) => (vec![ES384], point(48)?),
        ("OKP", Some("Ed25519")) => (vec![EdDSA], DecodingKey::from_ed_der(&bytes("x")?)),
        _ => return None,
    };
    match text("alg").map(|name| (name, name.parse::<Algorithm>())) {
        Some((_, Ok(only))) => algorithms.retain(|algorithm| *algorithm == only),
        Some((name, _)) if ["RSA-OAEP", "RSA1_5", "ECDH"].iter().any(|a| name.starts_with(a)) => {
            return None;
        }
        // Such as `RSA`, which names no algorithm.
        _ => {}
    }
    (!algorithms.is_empty()).then(|| TokenKey {
        id: text("kid").map(str::to_owned),
        algorithms,
        key,
    })
}
