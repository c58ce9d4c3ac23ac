//! Logins with known, unknown and malicious clients.

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use chronik_types::Secret;
use proptest::prelude::*;

use super::*;

/// Users with the password `secret`.
struct TestCredentials {
    plain: PlainUsers,
    scram: BTreeMap<(ScramMechanism, String), ScramCredential>,
}

impl Credentials for TestCredentials {
    fn plain_users(&self) -> &PlainUsers {
        &self.plain
    }

    fn scram(&self, mechanism: ScramMechanism, user: &str) -> Option<ScramCredential> {
        self.scram.get(&(mechanism, user.to_owned())).cloned()
    }

    fn unknown_user_key(&self) -> &[u8] {
        b"key"
    }
}

const ITERATIONS: NonZeroU32 = NonZeroU32::new(4096).unwrap();

fn users(names: &[&str]) -> TestCredentials {
    let password = Secret::new("secret");
    let credential = |mechanism| {
        let salted = salt_password(mechanism, &password, b"salt", ITERATIONS);
        ScramCredential::new(mechanism, b"salt".to_vec(), 4096, &salted)
    };
    let mut scram = BTreeMap::new();
    for mechanism in [ScramMechanism::Sha256, ScramMechanism::Sha512] {
        scram.extend(names.iter().map(|name| ((mechanism, (*name).into()), credential(mechanism))));
    }
    let plain = names.iter().map(|name| ((*name).to_owned(), password.clone())).collect();
    TestCredentials { plain, scram }
}

fn plain(credentials: &TestCredentials, message: &str) -> Result<Step, LoginError> {
    Exchange::new(Mechanism::Plain).step(message.as_bytes(), credentials, [0; NONCE_BYTES])
}

/// The last message of a client that knows `password`, for the response of the server.
fn client_final(
    mechanism: ScramMechanism,
    first_bare: &str,
    server_first: &str,
    password: &str,
) -> String {
    let (nonce, _) = server_first.strip_prefix("r=").unwrap().split_once(",s=").unwrap();
    client_final_with_nonce(mechanism, first_bare, server_first, password, nonce)
}

/// The same with another nonce than that of the server.
fn client_final_with_nonce(
    mechanism: ScramMechanism,
    first_bare: &str,
    server_first: &str,
    password: &str,
    nonce: &str,
) -> String {
    let (_, rest) = server_first.split_once(",s=").unwrap();
    let (salt, iterations) = rest.split_once(",i=").unwrap();
    use base64::{Engine as _, engine::general_purpose::STANDARD};
    let salt = STANDARD.decode(salt).unwrap();
    let iterations = iterations.parse().unwrap();
    let salted = salt_password(mechanism, &Secret::new(password), &salt, iterations);
    let client_key = mechanism.hmac(&salted, b"Client Key");
    let without_proof = format!("c=biws,r={nonce}");
    let signed = format!("{first_bare},{server_first},{without_proof}");
    let signature = mechanism.hmac(&mechanism.hash(&client_key), signed.as_bytes());
    let proof: Vec<u8> = client_key.iter().zip(signature).map(|(key, mask)| key ^ mask).collect();
    format!("{without_proof},p={}", STANDARD.encode(proof))
}

/// A complete SCRAM login.
fn scram(user: &str, password: &str) -> Result<Step, LoginError> {
    let credentials = users(&["alice"]);
    let mechanism = ScramMechanism::Sha512;
    let mut exchange = Exchange::new(Mechanism::Scram(mechanism));
    let bare = format!("n={user},r=abc");
    let first = format!("n,,{bare}");
    let step = exchange.step(first.as_bytes(), &credentials, [7; NONCE_BYTES]);
    let Ok(Step::Continue(response)) = step else { panic!("{step:?} after the first message") };
    let last = client_final(mechanism, &bare, std::str::from_utf8(&response).unwrap(), password);
    exchange.step(last.as_bytes(), &credentials, [8; NONCE_BYTES])
}

fn is_invalid(result: Result<Step, LoginError>) -> bool {
    matches!(result, Err(LoginError::InvalidCredentials(_)))
}

#[test]
fn plain_accepts_only_the_password_of_the_user() {
    let users = users(&["alice", "bob", "*"]);
    let Ok(Step::Complete { principal, response, .. }) = plain(&users, "\0alice\0secret") else {
        panic!("rejected")
    };
    assert_eq!((principal.name(), response.len()), ("alice", 0));
    assert!(plain(&users, "alice\0alice\0secret").is_ok());
    for message in ["\0alice\0wrong", "\0alice\0", "\0carol\0secret", "\0carol\0", "\0\0"] {
        assert!(is_invalid(plain(&users, message)), "{message:?}");
    }
    for message in ["bob\0alice\0secret", "\0*\0secret", "alice\0secret", "\0alice\0secret\0", ""] {
        assert!(plain(&users, message).is_err(), "{message:?}");
    }
}

/// The example of RFC 7677.
#[test]
fn scram_messages_are_those_of_the_rfc() {
    use base64::{Engine as _, engine::general_purpose::STANDARD};
    let salt = STANDARD.decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap();
    let mechanism = ScramMechanism::Sha256;
    let salted = salt_password(mechanism, &Secret::new("pencil"), &salt, ITERATIONS);
    let credential = ScramCredential::new(mechanism, salt, 4096, &salted);
    let exchange = ScramExchange {
        mechanism,
        user: "user".into(),
        credential,
        nonce: "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0".into(),
        signed:
            "n=user,r=rOprNGfwEbeRWgbNEkqO,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
                 s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096,"
                .into(),
    };
    let last = "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
                p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
    let Ok(Step::Complete { response, .. }) = exchange.finish(last.as_bytes()) else {
        panic!("rejected")
    };
    assert_eq!(response, b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
}

#[test]
pub(crate) fn scram_accepts_only_the_password_of_the_user() {
    assert!(matches!(scram("alice", "secret"), Ok(Step::Complete { .. })));
    assert!(is_invalid(scram("alice", "wrong")));
    assert!(is_invalid(scram("bob", "secret")), "an unknown user fails at the last message");
}

#[test]
fn unknown_users_have_a_constant_salt_in_kafkas_format() {
    let credentials = users(&[]);
    let salt = |user: &str| {
        let mut exchange = Exchange::new(Mechanism::Scram(ScramMechanism::Sha256));
        let first = format!("n,,n={user},r=a");
        let step = exchange.step(first.as_bytes(), &credentials, [0; NONCE_BYTES]).unwrap();
        let Step::Continue(response) = step else { panic!("complete") };
        String::from_utf8(response).unwrap().split_once(",s=").unwrap().1.to_owned()
    };
    assert_eq!(salt("x"), salt("x"));
    assert_ne!(salt("x"), salt("y"));
    let digits = base_36(&[0xff; 32]);
    assert_eq!(digits, b"1omfro7zwmumr3umxudzyj6scf");
}

#[test]
pub(crate) fn a_changed_nonce_and_repeated_messages_are_rejected() {
    let credentials = users(&["alice"]);
    let mechanism = ScramMechanism::Sha256;
    let begin = || {
        let mut exchange = Exchange::new(Mechanism::Scram(mechanism));
        let step = exchange.step(b"n,,n=alice,r=abc", &credentials, [7; NONCE_BYTES]).unwrap();
        let Step::Continue(response) = step else { panic!("complete") };
        (exchange, String::from_utf8(response).unwrap())
    };
    let (mut exchange, response) = begin();
    // The client signs a nonce with the right end only.
    let (nonce, _) = response.strip_prefix("r=").unwrap().split_once(",s=").unwrap();
    let forged = format!("x{nonce}");
    let last = client_final_with_nonce(mechanism, "n=alice,r=abc", &response, "secret", &forged);
    assert!(exchange.step(last.as_bytes(), &credentials, [0; NONCE_BYTES]).is_err());
    let (mut exchange, response) = begin();
    let last = client_final(mechanism, "n=alice,r=abc", &response, "secret");
    assert!(exchange.step(last.as_bytes(), &credentials, [0; NONCE_BYTES]).is_ok());
    assert!(exchange.step(last.as_bytes(), &credentials, [0; NONCE_BYTES]).is_err());
}

#[test]
fn tokens_and_other_authorization_ids_are_rejected() {
    let credentials = users(&["alice"]);
    let first = |message: &str| {
        let mut exchange = Exchange::new(Mechanism::Scram(ScramMechanism::Sha256));
        exchange.step(message.as_bytes(), &credentials, [0; NONCE_BYTES]).err()
    };
    assert_eq!(first("n,,n=alice,r=a,tokenauth=true"), Some(LoginError::DelegationToken));
    assert!(matches!(first("n,a=bob,n=alice,r=a"), Some(LoginError::AuthorizationId { .. })));
    assert_eq!(first("n,a=alice,n=alice,r=a"), None);
}

proptest! {
    #[test]
    fn arbitrary_messages_cause_no_login(messages: Vec<Vec<u8>>, text in "[nacrp=,ew\0]{0,20}") {
        let credentials = users(&[]);
        for mechanism in Mechanism::ALL {
            let mut exchange = Exchange::new(mechanism);
            for message in messages.iter().map(Vec::as_slice).chain([text.as_bytes()]) {
                let step = exchange.step(message, &credentials, [0; NONCE_BYTES]);
                let is_complete = matches!(step, Ok(Step::Complete { .. }));
                prop_assert!(!is_complete);
            }
        }
    }
}

#[test]
fn client_and_server_prove_that_they_know_the_password() {
    let credentials = users(&["a=,b"]);
    let has_password = |mechanism: &Mechanism| *mechanism != Mechanism::OAuthBearer;
    for mechanism in Mechanism::ALL.into_iter().filter(has_password) {
        let log_in = |password: &str, alter: &dyn Fn(&mut Vec<u8>)| {
            let client = ClientCredentials {
                mechanism,
                user: "a=,b".to_owned(),
                password: Secret::new(password),
            };
            let mut server = Exchange::new(mechanism);
            let (mut exchange, mut message) = ClientExchange::begin(&client, [1; NONCE_BYTES]);
            loop {
                let (mut response, is_complete) =
                    match server.step(&message, &credentials, [2; NONCE_BYTES]) {
                        Ok(Step::Continue(response)) => (response, false),
                        Ok(Step::Complete { response, .. }) => (response, true),
                        Err(error) => return Err(error.to_string()),
                    };
                alter(&mut response);
                match exchange.step(&response).map_err(|error| error.to_string())? {
                    Some(next) => message = next,
                    None => return Ok(is_complete),
                }
            }
        };
        assert_eq!(log_in("secret", &|_| ()), Ok(true), "{mechanism:?}");
        assert!(log_in("wrong", &|_| ()).is_err(), "{mechanism:?}");
        if mechanism != Mechanism::Plain {
            // Without a correct signature, the server does not know the password.
            let forge = |response: &mut Vec<u8>| {
                if response.starts_with(b"v=") {
                    response.truncate(2);
                }
            };
            assert_eq!(log_in("secret", &forge), Err(InvalidServer::Unproven.to_string()));
            assert!(log_in("secret", &|response: &mut Vec<u8>| response.clear()).is_err());
        }
    }
}
