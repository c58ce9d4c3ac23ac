//! Users in the variables of Bitnami's image, whose scripts write a JAAS file and SCRAM credentials for them.

use chronik_security::jaas::{LoginModule, Section};
use chronik_types::Secret;

use crate::{ConfigError, Origin};

pub(crate) const USERS: &str = "KAFKA_CLIENT_USERS";
pub(crate) const PASSWORDS: &str = "KAFKA_CLIENT_PASSWORDS";
pub(crate) const PASSWORDS_FILE: &str = "KAFKA_CLIENT_PASSWORDS_FILE";
/// The scripts write the JAAS file below this directory.
pub(crate) const DIRECTORY: &str = "/opt/bitnami";

const SCRAM: [&str; 2] = ["SCRAM-SHA-256", "SCRAM-SHA-512"];

/// Names with their passwords.
#[derive(Default)]
pub(crate) struct ClientUsers(Vec<(String, Secret)>);

impl ClientUsers {
    /// Unlike Bitnami's image, this one has no default user or password.
    pub(crate) fn read(environment: &[(String, String)]) -> Result<Self, ConfigError> {
        let [users, passwords] = [USERS, PASSWORDS].map(|variable| {
            let values = environment.iter().filter(|(name, _)| name == variable);
            let items = values.flat_map(|(_, value)| value.split([',', ';', ' ']));
            items.filter(|item| !item.is_empty()).collect::<Vec<_>>()
        });

        // Without passwords, other keys can define the users.
        if !passwords.is_empty() && users.len() != passwords.len() {
            let users = users.len();
            let passwords = passwords.len();
            let reason = format!(
                "the number of names, {users}, differs from that in {PASSWORDS}, {passwords}; \
                 set one password for each user, separated by commas"
            );
            return Err(ConfigError::Syntax { origin: origin(), reason });
        }

        let pairs = users.into_iter().zip(passwords);
        Ok(Self(pairs.map(|(user, password)| (user.to_owned(), Secret::new(password))).collect()))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The defaults of the keys with which the users log in with SCRAM.
    pub(crate) fn defaults(&self) -> [(&'static str, String); 2] {
        let quoted =
            |text: &str| format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
        let credentials = self.0.iter().flat_map(|(user, password)| {
            let user = quoted(user);
            let password = quoted(password.expose());
            SCRAM.map(|mechanism| format!("{mechanism}=[name={user},password={password}]"))
        });
        [
            ("sasl.enabled.mechanisms", format!("PLAIN,{}", SCRAM.join(","))),
            ("bootstrap.scram.credentials", credentials.collect::<Vec<_>>().join(",")),
        ]
    }

    /// The content of the JAAS file with which they log in with PLAIN.
    pub(crate) fn jaas_sections(&self) -> Vec<Section> {
        let options =
            self.0.iter().map(|(user, password)| (format!("user_{user}"), password.clone()));
        let class = "org.apache.kafka.common.security.plain.PlainLoginModule".to_owned();
        let modules = vec![LoginModule { class, options: options.collect() }];
        vec![Section { name: "KafkaServer".to_owned(), modules }]
    }
}

pub(crate) fn origin() -> Origin {
    Origin::Environment { variable: USERS.to_owned() }
}
