//! Fuzz target for the messages of a login, in both directions.

use std::{collections::BTreeSet, num::NonZeroU32, sync::LazyLock, time::Duration};

use chronik_security::sasl::{
    ClientCredentials, ClientExchange, Credentials, Exchange, HttpCredentials, ITERATIONS_MIN,
    Mechanism, NONCE_BYTES, PlainUsers, ScramCredential, ScramMechanism, Step, TokenKeys,
    TokenRules, TokenVerifier, salt_password,
};
use chronik_types::{Secret, Timestamp};

use crate::take;

const USER: &str = "alice";
const PASSWORD: &str = "secret";
const NONCE: [u8; NONCE_BYTES] = [7; NONCE_BYTES];
const NOW: Timestamp = Timestamp(1_700_000_000_000);
/// Separates messages; it is not part of any UTF-8 text.
const END: u8 = 0xff;
/// Selects the keys of an identity provider instead of a mechanism.
const KEYS: usize = Mechanism::ALL.len();
/// Selects the responses of a malicious server to a client that logs in by SCRAM.
const SERVER: usize = KEYS + 1;

/// The keys of an identity provider.
const PROVIDER: &[u8] = br#"{"keys": [{"kty": "EC", "crv": "P-256", "kid": "1",
    "x": "JKiPjxiKNC_36hpxqLnOGxY75lmSlX9zVn_B2G6c6X0", "y": "QasQXhksj998Gq6xWuqX1GLJhDWljKbynaQxlQtGWEk"}]}"#;
/// A token of this provider for the user.
const TOKEN: &str = "eyJhbGciOiJFUzI1NiIsImtpZCI6IjEifQ.eyJzdWIiOiJhbGljZSIsImlhdCI6MSwiZXhwIjo0MDAwMDAwMDAwfQ.\
    3lg9anrvqgz7YW1jAF2KgkWeGwa3gyBRcQaesP686Yd8TG9jtm8X9sTMe-SbrcE_fYBVyxbW6YPKieHPd21rZQ";

/// One user with a credential of each mechanism.
struct Users {
    plain: PlainUsers,
    scram: [(ScramMechanism, ScramCredential); 2],
    keys: TokenKeys,
    rules: TokenRules,
}

static USERS: LazyLock<Users> = LazyLock::new(|| {
    let password = Secret::new(PASSWORD);
    let iterations = NonZeroU32::new(ITERATIONS_MIN.unsigned_abs()).expect("a number");
    let scram = [ScramMechanism::Sha256, ScramMechanism::Sha512].map(|mechanism| {
        let salted = salt_password(mechanism, &password, b"salt", iterations);
        let salt = b"salt".to_vec();
        (mechanism, ScramCredential::new(mechanism, salt, ITERATIONS_MIN, &salted))
    });
    Users {
        plain: [(USER.to_owned(), password)].into_iter().collect(),
        scram,
        keys: TokenKeys::parse(PROVIDER).expect("valid keys"),
        rules: TokenRules {
            issuer: None,
            audiences: Some(BTreeSet::new()),
            subject_claim: "sub".to_owned(),
            groups_claim: Some("realm_access.roles".to_owned()),
            clock_skew: Duration::ZERO,
        },
    }
});

impl Credentials for Users {
    fn plain_users(&self) -> &PlainUsers {
        &self.plain
    }

    fn scram(&self, mechanism: ScramMechanism, user: &str) -> Option<ScramCredential> {
        let mut credentials = self.scram.iter();
        let found = credentials.find(|(known, _)| *known == mechanism && user == USER);
        found.map(|(_, credential)| credential.clone())
    }

    fn unknown_user_key(&self) -> &[u8] {
        b"key"
    }

    fn tokens(&self) -> Option<TokenVerifier<'_>> {
        Some(TokenVerifier {
            keys: &self.keys,
            are_keys_outdated: false,
            rules: &self.rules,
            now: NOW,
        })
    }
}

/// Handles the value of the HTTP header `Authorization`.
fn http_login(header: &[u8]) {
    let user = match HttpCredentials::parse(header) {
        Ok(HttpCredentials::Password(given)) => given.is_of(&USERS.plain).then_some(given.user),
        Ok(HttpCredentials::Token(token)) => {
            let login = USERS.tokens().and_then(|verifier| verifier.log_in(&token).ok());
            login.map(|login| login.principal.name().to_owned())
        }
        Err(_) => None,
    };
    assert!(user.is_none_or(|user| user == USER));
}

/// Handles the messages of a client, or those of a server. Only a client that has a credential of the user can log in,
/// as this user.
pub fn logins(mut data: &[u8]) {
    let choice = usize::from(take(&mut data)) % (SERVER + 1);
    let messages = data.split(|byte| *byte == END);
    match Mechanism::ALL.get(choice) {
        Some(mechanism) => {
            let mut exchange = Exchange::new(*mechanism);
            for message in messages {
                let _ = USERS.keys.suffice_for(message);
                http_login(message);
                if let Ok(Step::Complete { principal, .. }) = exchange.step(message, &*USERS, NONCE)
                {
                    assert_eq!(principal.name(), USER);
                }
            }
        }
        None if choice == KEYS => drop(TokenKeys::parse(data)),
        None => {
            let (mut client, _) = ClientExchange::begin(&client(ScramMechanism::Sha256), NONCE);
            for message in messages {
                let _ = client.step(message);
            }
        }
    }
}

fn client(mechanism: ScramMechanism) -> ClientCredentials {
    let (mechanism, password) = (Mechanism::Scram(mechanism), Secret::new(PASSWORD));
    ClientCredentials { mechanism, user: USER.to_owned(), password }
}

/// A successful login with each mechanism, the keys of a provider, and the messages of a server.
pub(crate) fn samples() -> Vec<Vec<u8>> {
    let position = |mechanism| Mechanism::ALL.iter().position(|known| *known == mechanism);
    let sample = |choice: usize, messages: &[Vec<u8>]| {
        let choice = u8::try_from(choice).expect("a small number");
        [vec![choice], messages.join(&END)].concat()
    };
    let mut samples = vec![sample(KEYS, &[PROVIDER.to_vec()])];
    for header in ["Basic YWxpY2U6c2VjcmV0".to_owned(), format!("Bearer {TOKEN}")] {
        samples.push(sample(0, &[header.into_bytes()]));
    }
    for (mechanism, password) in [(Mechanism::Plain, PASSWORD), (Mechanism::OAuthBearer, TOKEN)] {
        let credentials =
            ClientCredentials { mechanism, user: USER.to_owned(), password: Secret::new(password) };
        let (_, message) = ClientExchange::begin(&credentials, NONCE);
        samples.push(sample(position(mechanism).expect("a mechanism"), &[message]));
    }
    for mechanism in [ScramMechanism::Sha256, ScramMechanism::Sha512] {
        let (mut client, first) = ClientExchange::begin(&client(mechanism), NONCE);
        let mut server = Exchange::new(Mechanism::Scram(mechanism));
        let Ok(Step::Continue(challenge)) = server.step(&first, &*USERS, NONCE) else {
            panic!("the first message is rejected")
        };
        let last = client.step(&challenge).expect("a valid response").expect("a last message");
        let Ok(Step::Complete { response, .. }) = server.step(&last, &*USERS, NONCE) else {
            panic!("the last message is rejected")
        };
        let choice = position(Mechanism::Scram(mechanism)).expect("a mechanism");
        samples.push(sample(choice, &[first, last]));
        samples.push(sample(SERVER, &[challenge, response]));
    }
    samples
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Otherwise, the target does not reach the end of a login.
    #[test]
    fn the_samples_are_successful_logins() {
        let completed = samples().into_iter().filter(|sample| {
            let Some(mechanism) = Mechanism::ALL.get(usize::from(sample[0])) else { return false };
            let mut exchange = Exchange::new(*mechanism);
            let steps = sample[1..].split(|byte| *byte == END);
            let last = steps.map(|message| exchange.step(message, &*USERS, NONCE)).last();
            matches!(last, Some(Ok(Step::Complete { .. })))
        });
        assert_eq!(completed.count(), Mechanism::ALL.len());
    }
}
