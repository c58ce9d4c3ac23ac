//! Files that the environment names instead of values, as in Kafka's official image.
//!
//! `KAFKA_SSL_KEYSTORE_FILENAME=a.jks` sets `ssl.keystore.location` to `/etc/kafka/secrets/a.jks`, and
//! `KAFKA_SSL_KEYSTORE_CREDENTIALS=password` sets `ssl.keystore.password` to the content of the file
//! `/etc/kafka/secrets/password`.

use std::path::Path;

use chronik_env::Disk;

use crate::{ConfigFile, UnreadableConfig, bitnami};

const DIRECTORY: &str = "/etc/kafka/secrets";

/// The variables that name a file, and the variables with its path.
const LOCATIONS: [(&str, &str); 2] = [
    ("KAFKA_SSL_KEYSTORE_FILENAME", "KAFKA_SSL_KEYSTORE_LOCATION"),
    ("KAFKA_SSL_TRUSTSTORE_FILENAME", "KAFKA_SSL_TRUSTSTORE_LOCATION"),
];

/// The variables that name a file with a password, and the variables with that password.
const PASSWORDS: [(&str, &str); 4] = [
    (bitnami::PASSWORDS_FILE, bitnami::PASSWORDS),
    ("KAFKA_SSL_KEY_CREDENTIALS", "KAFKA_SSL_KEY_PASSWORD"),
    ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "KAFKA_SSL_KEYSTORE_PASSWORD"),
    ("KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "KAFKA_SSL_TRUSTSTORE_PASSWORD"),
];

/// Replaces the variables that name files.
pub(crate) fn resolve(
    environment: &mut Vec<(String, String)>,
    disk: &dyn Disk,
) -> Result<(), UnreadableConfig> {
    // As in Bitnami's image, the file has precedence.
    if environment.iter().any(|(variable, _)| variable == bitnami::PASSWORDS_FILE) {
        environment.retain(|(variable, _)| variable != bitnami::PASSWORDS);
    }
    for (variable, value) in environment {
        let named = |(known, _): &&(&str, &str)| known == variable;
        let path = Path::new(DIRECTORY).join(value.as_str());
        if let Some((_, location)) = LOCATIONS.iter().find(named) {
            *value = path.display().to_string();
            *variable = (*location).to_owned();
        } else if let Some((_, password)) = PASSWORDS.iter().find(named) {
            ConfigFile::read(disk, &path)?.text.trim_end_matches(['\r', '\n']).clone_into(value);
            *variable = (*password).to_owned();
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use chronik_env::SimDisk;

    use super::*;

    #[test]
    fn files_are_those_of_kafkas_image() {
        let disk = SimDisk::new(1);
        disk.create_dir_all(Path::new(DIRECTORY)).unwrap();
        disk.write_atomically(&Path::new(DIRECTORY).join("creds"), b"pass word\n").unwrap();
        let variables = |pairs: &[(&str, &str)]| -> Vec<(String, String)> {
            pairs.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect()
        };
        let mut environment = variables(&[
            ("KAFKA_SSL_KEYSTORE_FILENAME", "a.jks"),
            ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "creds"),
            ("KAFKA_CLIENT_PASSWORDS", "other"),
            ("KAFKA_CLIENT_PASSWORDS_FILE", "/etc/kafka/secrets/creds"),
            ("KAFKA_NODE_ID", "1"),
        ]);
        resolve(&mut environment, &disk).unwrap();
        let expected = variables(&[
            ("KAFKA_SSL_KEYSTORE_LOCATION", "/etc/kafka/secrets/a.jks"),
            ("KAFKA_SSL_KEYSTORE_PASSWORD", "pass word"),
            ("KAFKA_CLIENT_PASSWORDS", "pass word"),
            ("KAFKA_NODE_ID", "1"),
        ]);
        assert_eq!(environment, expected);
        let mut missing = variables(&[("KAFKA_SSL_KEY_CREDENTIALS", "x")]);
        assert!(resolve(&mut missing, &disk).is_err());
    }
}
