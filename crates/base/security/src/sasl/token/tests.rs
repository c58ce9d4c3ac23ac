//! Tokens of a local identity provider, and attacks with changed ones.

use aws_lc_rs::{
    encoding::{AsDer, Pkcs8V1Der},
    rsa::{KeyPair, KeySize},
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair},
};
use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD},
};
use jsonwebtoken::{Algorithm, EncodingKey, Header, encode, jwk::Jwk};
use serde_json::json;

use super::*;

const NOW: i64 = 1_700_000_000;

struct Provider {
    algorithm: Algorithm,
    key: EncodingKey,
    /// The public key as the provider publishes it.
    public: Value,
}

impl Provider {
    fn new(algorithm: Algorithm, id: &str) -> Self {
        let key = if algorithm == Algorithm::ES256 {
            let pair = EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING).unwrap();
            EncodingKey::from_ec_der(pair.to_pkcs8v1().unwrap().as_ref())
        } else {
            let pair = KeyPair::generate(KeySize::Rsa2048).unwrap();
            let der: Pkcs8V1Der<'_> = pair.as_der().unwrap();
            let info = pkcs8::PrivateKeyInfoRef::try_from(der.as_ref()).unwrap();
            EncodingKey::from_rsa_der(info.private_key.as_bytes())
        };
        let mut public = Jwk::from_encoding_key(&key, algorithm).unwrap();
        public.common.key_id = Some(id.to_owned());
        Self { algorithm, key, public: serde_json::to_value(public).unwrap() }
    }

    fn sign(&self, id: &str, claims: &Value) -> String {
        let header = Header { kid: Some(id.to_owned()), ..Header::new(self.algorithm) };
        encode(&header, claims, &self.key).unwrap()
    }
}

fn rules() -> TokenRules {
    TokenRules {
        issuer: Some("https://id.example".to_owned()),
        audiences: Some(BTreeSet::from(["kafka".to_owned(), "events".to_owned()])),
        subject_claim: "sub".to_owned(),
        groups_claim: None,
        clock_skew: Duration::from_secs(30),
    }
}

fn claims() -> Value {
    json!({
        "sub": "alice", "iss": "https://id.example", "aud": ["other", "kafka"],
        "iat": NOW - 10, "exp": NOW + 600,
    })
}

/// `claims` with another value, or without the claim.
fn with(name: &str, value: Value) -> Value {
    let mut claims = claims();
    let fields = claims.as_object_mut().unwrap();
    if value.is_null() {
        fields.remove(name);
    } else {
        fields.insert(name.to_owned(), value);
    }
    claims
}

fn keys(providers: &[&Provider]) -> TokenKeys {
    let keys: Vec<_> = providers.iter().map(|provider| &provider.public).collect();
    TokenKeys::parse(json!({ "keys": keys }).to_string().as_bytes()).unwrap()
}

fn verify(
    keys: &TokenKeys,
    rules: &TokenRules,
    token: &str,
) -> Result<(String, Duration), InvalidToken> {
    let verified =
        TokenVerifier { keys, are_keys_outdated: false, rules, now: Timestamp(NOW * 1_000) }
            .verify(token)?;
    Ok((verified.user, verified.lifetime))
}

#[test]
fn a_token_has_groups_only_if_the_claim_is_configured() {
    let provider = Provider::new(Algorithm::ES256, "1");
    let keys = keys(&[&provider]);
    let token = provider.sign("1", &with("groups", json!(["devs"])));
    for (claim, expected) in [(None, 0), (Some("groups"), 1)] {
        let rules = TokenRules { groups_claim: claim.map(str::to_owned), ..rules() };
        let verifier = TokenVerifier {
            keys: &keys,
            are_keys_outdated: false,
            rules: &rules,
            now: Timestamp(NOW * 1_000),
        };
        assert_eq!(verifier.verify(&token).unwrap().groups.len(), expected);
    }
}

#[test]
fn tokens_of_the_provider_are_accepted_until_they_expire() {
    for algorithm in [Algorithm::ES256, Algorithm::RS256, Algorithm::PS512] {
        let provider = Provider::new(algorithm, "1");
        let token = provider.sign("1", &claims());
        let verified = verify(&keys(&[&provider]), &rules(), &token);
        assert_eq!(verified, Ok(("alice".to_owned(), Duration::from_secs(600))), "{algorithm:?}");
    }
}

#[test]
fn claims_must_have_the_required_values() {
    let provider = Provider::new(Algorithm::ES256, "1");
    let keys = keys(&[&provider]);
    let check = |rules: &TokenRules, claims: Value| {
        verify(&keys, rules, &provider.sign("1", &claims)).map(|(user, _)| user)
    };
    let missing = |name: &str| Err(InvalidToken::Claim(name.to_owned()));
    let audience = |found: &[&str]| {
        Err(InvalidToken::Audience(found.iter().map(ToString::to_string).collect()))
    };
    for (name, value, expected) in [
        ("aud", json!("kafka"), Ok("alice".to_owned())),
        ("aud", json!("kafk"), audience(&["kafk"])),
        ("aud", Value::Null, audience(&[])),
        ("iss", json!("https://id.example/"), missing("iss")),
        ("iss", Value::Null, missing("iss")),
        ("sub", Value::Null, missing("sub")),
        ("sub", json!(" "), missing("sub")),
        ("exp", Value::Null, missing("exp")),
        ("iat", Value::Null, missing("iat")),
        ("exp", json!(NOW - 29), Ok("alice".to_owned())),
        ("exp", json!(NOW - 30), Err(InvalidToken::Expired)),
        ("nbf", json!(NOW + 31), Err(InvalidToken::NotYetValid)),
        ("nbf", json!(NOW + 29), Ok("alice".to_owned())),
    ] {
        assert_eq!(check(&rules(), with(name, value.clone())), expected, "{name} {value}");
    }
    let any = TokenRules { issuer: None, audiences: Some(BTreeSet::new()), ..rules() };
    assert_eq!(
        check(&any, with("aud", json!("mail"))),
        audience(&["mail"]),
        "a token for other services"
    );
    assert_eq!(check(&any, with("aud", Value::Null)), Ok("alice".to_owned()));
    let unverified = TokenRules { audiences: None, ..rules() };
    assert_eq!(check(&unverified, with("aud", json!("other"))), Ok("alice".to_owned()));
    assert!(check(&rules(), with("nbf", json!("tomorrow"))).is_err());
    let by_email = TokenRules { subject_claim: "email".to_owned(), ..rules() };
    assert_eq!(check(&by_email, with("email", json!("a@b"))), Ok("a@b".to_owned()));
}

#[test]
fn id_tokens_belong_to_one_login() {
    let provider = Provider::new(Algorithm::ES256, "1");
    let (keys, rules) = (keys(&[&provider]), rules());
    let verifier = TokenVerifier {
        keys: &keys,
        are_keys_outdated: false,
        rules: &rules,
        now: Timestamp(NOW * 1_000),
    };
    let verify = |claims: Value| {
        verifier.verify_id_token(&provider.sign("1", &claims), "kafka", "n1").is_ok()
    };
    assert!(verify(with("nonce", json!("n1"))));
    assert!(!verify(with("nonce", json!("n2"))) && !verify(claims()));
    let mut of_other_client = with("nonce", json!("n1"));
    of_other_client["aud"] = json!("other");
    assert!(!verify(of_other_client));

    for (party, is_accepted) in [("kafka", true), ("other", false)] {
        let mut for_both = with("nonce", json!("n1"));
        for_both["aud"] = json!(["kafka", "other"]);
        for_both["azp"] = json!(party);
        assert_eq!(verify(for_both), is_accepted, "{party}");
    }
}

#[test]
fn a_token_that_cannot_be_verified_says_whether_a_later_attempt_can_succeed() {
    let provider = Provider::new(Algorithm::ES256, "1");
    let keys = keys(&[&provider]);
    let rules = rules();
    let now = Timestamp(NOW * 1_000);
    let outdated = TokenVerifier { keys: &keys, are_keys_outdated: true, rules: &rules, now };
    let error = |token: &str| outdated.verify(token).err();

    assert_eq!(error(&provider.sign("1", &claims())), None);
    assert_eq!(error(&provider.sign("2", &claims())), Some(InvalidToken::KeysUnavailable));
    for opaque in ["ya29.a0Af", "2YotnFZFEjr1zCsicMWpAA", "a..b.c.d", "v1.Zm9v.YmFy"] {
        assert_eq!(error(opaque), Some(InvalidToken::Opaque));
    }
}

#[test]
fn forged_tokens_are_rejected() {
    let (provider, other) =
        (Provider::new(Algorithm::RS256, "1"), Provider::new(Algorithm::RS256, "1"));
    let keys = keys(&[&provider]);
    let is_accepted = |token: &str| verify(&keys, &rules(), token).is_ok();
    let token = provider.sign("1", &claims());
    assert!(is_accepted(&token));
    assert!(!is_accepted(&other.sign("1", &claims())), "the key of another provider");
    assert_eq!(
        verify(&keys, &rules(), &provider.sign("2", &claims())),
        Err(InvalidToken::UnknownKey)
    );
    let [header, payload, signature] = token.split('.').collect::<Vec<_>>().try_into().unwrap();
    let encoded = |value: Value| URL_SAFE_NO_PAD.encode(value.to_string());
    let mallory = encoded(with("sub", json!("mallory")));
    assert!(!is_accepted(&format!("{header}.{mallory}.{signature}")), "changed claims");
    for algorithm in ["none", "None", "NONE", "HS256"] {
        let header = encoded(json!({ "alg": algorithm, "kid": "1", "typ": "JWT" }));
        for signature in ["", signature] {
            assert!(!is_accepted(&format!("{header}.{payload}.{signature}")), "{algorithm}");
        }
    }
    // The public key as the secret of an HMAC, in each form that a verifier could use.
    let modulus = provider.public.get("n").and_then(Value::as_str).unwrap();
    let raw = URL_SAFE_NO_PAD.decode(modulus).unwrap();
    let text = provider.public.to_string();
    for secret in [modulus.as_bytes(), &raw, text.as_bytes()] {
        let header = Header { kid: Some("1".to_owned()), ..Header::new(Algorithm::HS256) };
        let key = EncodingKey::from_secret(secret).unwrap();
        assert!(!is_accepted(&encode(&header, &claims(), &key).unwrap()));
    }
}

#[test]
fn key_sets_can_deviate_as_those_of_real_providers() {
    let others = [
        json!({ "kty": "RSA", "kid": "1", "use": "enc", "alg": "RSA-OAEP", "n": "AQAB", "e": "AQAB" }),
        json!({ "kty": "EC", "kid": "2", "crv": "secp256k1", "alg": "ES256K", "x": "AA", "y": "AA" }),
        json!({ "kty": "AKP", "kid": 3 }),
        Provider::new(Algorithm::ES256, "1").public,
    ];
    for (algorithm, numbers) in [(Algorithm::RS256, ["n", "e"]), (Algorithm::ES256, ["x", "y"])] {
        let provider = Provider::new(algorithm, "1");
        let is_accepted = |token: &str, change: &dyn Fn(&mut Value)| {
            let mut key = provider.public.clone();
            change(&mut key);
            let set = format!("\u{feff}{}", json!({ "keys": ([&others[..], &[key]].concat()) }));
            verify(&TokenKeys::parse(set.as_bytes()).unwrap(), &rules(), token).is_ok()
        };
        let token = provider.sign("1", &claims());
        for engine in [URL_SAFE_NO_PAD, STANDARD] {
            assert!(is_accepted(&token, &|key| {
                for name in numbers {
                    let bytes = URL_SAFE_NO_PAD.decode(key[name].as_str().unwrap()).unwrap();
                    key[name] = engine.encode([vec![0], bytes].concat()).into();
                }
            }));
        }
        let without_id = encode(&Header::new(algorithm), &claims(), &provider.key).unwrap();
        assert!(is_accepted(&without_id, &|_| {}));
        for (name, value, expected) in [
            ("alg", Value::Null, true),
            ("alg", json!("RSA"), true),
            ("key_ops", json!(["verify"]), true),
            ("alg", json!("RS512"), false),
            ("alg", json!("RSA-OAEP"), false),
            ("use", json!("enc"), false),
            ("key_ops", json!(["encrypt"]), false),
        ] {
            assert_eq!(is_accepted(&token, &|key| key[name] = value.clone()), expected, "{value}");
        }
    }
    let error = TokenKeys::parse(br#"{"jwks_uri":"https://id.example/keys"}"#).unwrap_err();
    assert!(error.contains("the URL of its keys is"), "{error}");
}

#[test]
fn symmetric_keys_are_not_keys_of_a_provider() {
    let secret = json!({ "keys": [{ "kty": "oct", "kid": "1", "k": "c2VjcmV0", "alg": "HS256" }] });
    assert!(TokenKeys::parse(secret.to_string().as_bytes()).is_err());
    assert!(TokenKeys::parse(b"{}").is_err() && TokenKeys::parse(b"<html>").is_err());
}

#[test]
fn only_tokens_with_an_unknown_key_need_other_keys() {
    let provider = Provider::new(Algorithm::ES256, "1");
    let keys = keys(&[&provider]);
    let message = |id| format!("n,,\u{1}auth=Bearer {}\u{1}\u{1}", provider.sign(id, &claims()));
    assert!(keys.suffice_for(message("1").as_bytes()));
    assert!(!keys.suffice_for(message("2").as_bytes()));
    assert!(!TokenKeys::default().suffice_for(message("1").as_bytes()));
    assert!(TokenKeys::default().suffice_for(b"\0alice\0secret"));
}

#[test]
fn the_message_contains_the_token() {
    for (message, expected) in [
        ("n,,\u{1}auth=Bearer t\u{1}\u{1}", Some(("", "t"))),
        ("n,a=alice,\u{1}host=h\u{1}auth=bearer t\u{1}\u{1}", Some(("alice", "t"))),
        ("n,,\u{1}auth=Basic t\u{1}\u{1}", None),
        ("y,,\u{1}auth=Bearer t\u{1}\u{1}", None),
        ("n,b=alice,\u{1}auth=Bearer t\u{1}\u{1}", None),
        ("auth=Bearer t", None),
    ] {
        assert_eq!(bearer(message.as_bytes()), expected, "{message:?}");
    }
    assert_eq!(login(b"n,,\x01auth=Bearer t\x01\x01", None), Err(InvalidToken::NoProvider.into()));
}
