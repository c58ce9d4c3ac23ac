//! The passwords of a connector, and the masks that replace them in its configuration and in the texts of workers.
//!
//! A key is secret by its type in the plugin, or by its name. Other values can contain a password, as URLs do.

use std::{collections::BTreeSet, ops::Range, sync::LazyLock};

use percent_encoding::percent_decode_str;
use regex::Regex;
use serde_json::Value;

use super::{CLASS, Config, NAME};

/// Stands for a secret.
pub const MASK: &str = "********";

/// Parts of the names of secret keys, in lower case and without separators.
const SECRET_NAMES: &[&str] = &[
    "password",
    "passwd",
    "pwd",
    "passphrase",
    "secret",
    "token",
    "credential",
    "jaas",
    "userinfo",
    "authorization",
    "connectionstring",
    "apikey",
    "accesskey",
    "accountkey",
    "privatekey",
    "keystorekey",
    "saskey",
    "keyfile",
    "licensekey",
    "masterkey",
    "encryptionkey",
    "authkey",
    "datakey",
    "functionkey",
    "ssekey",
    "sslkey",
    "cookie",
];
/// Last words of secret keys, which are too short to be searched within other words.
const SECRET_ENDINGS: &[&str] = &["pass", "pw"];
/// Last words of keys that only say where a secret is, as `basic.auth.credentials.source` and `mask.password.fields` do.
const PUBLIC_ENDINGS: &[&str] = &[
    "url", "uri", "endpoint", "class", "source", "type", "provider", "location", "ms", "fields",
    "columns", "renames", "exclude", "include", "region",
];
/// The keys that Connect itself defines. Only these are shown if the types of a plugin's keys are unknown.
const OWN_KEYS: &[&str] = &[
    NAME,
    CLASS,
    "tasks.max",
    "topics",
    "topics.regex",
    "key.converter",
    "value.converter",
    "transforms",
];
/// A secret of this length is also masked within a word, and in the values of other keys. The mask in the place of a
/// short one, as in `org.********ql`, would reveal it.
const DISTINCT_BYTES_MIN: usize = 12;

/// Passwords within a text. Each is in the group `secret`.
static PATTERNS: LazyLock<Vec<Regex>> = LazyLock::new(|| {
    let name = r"(?i-u:password|passwd|pwd|passphrase|secret|token|signature|cookie|\bpass|(?:account|access|api|auth|secret|private|pvt|master|encryption|subscription|functions)[-_.]?key(?:_base64)?)";
    let quoted = r#""(?:[^"\\]|\\.)*"|\\".*?\\"|'[^']*'|\{(?:[^}]|\}\})*\}"#;
    let patterns = [
        // Logins in URLs. The second one has a slash or a space, and does not begin as a port.
        r"://[^\s/:@]*:(?<secret>[^\s/]+)@",
        r"://[^\s/:@]*:(?<secret>[0-9]*[^\s0-9/:@,;?][^\n:@]*)@",
        r"(?:https?|nats|rediss?)://(?<secret>[^\s/:@]+)@",
        r":(?<secret>[^\s:]+)@tcp\(",
        r#"(?i-u:jdbc:oracle:[a-z]+):[^\s/@]+/(?<secret>"[^"]*"|[^\s@]+)@"#,
        // A name with a value. In a query, and in a list with semicolons, only the next separator ends that value.
        &format!(r#"{name}\\?["']?[ \t]*[=:][ \t]*(?<secret>{quoted}|[^\s;&]+)"#),
        &format!(r"[?&](?:[A-Za-z_]*{name}|code|key|sig)=(?<secret>[^\s&]+)"),
        &format!(r";[A-Za-z ]*{name}=(?<secret>[^\n;]+)"),
        r"\bBearer (?<secret>[A-Za-z0-9._~+/=-]+)",
        &format!(r"{name}>(?<secret>[^<]+)</"),
        r#"(?i-u:authorization)["']?[ \t]*[=:][ \t]*["']?(?:[A-Za-z]+ )?(?<secret>[^\s,;"']+)"#,
    ];
    patterns.into_iter().filter_map(|pattern| Regex::new(pattern).ok()).collect()
});
/// A reference to a secret of the worker, such as `${file:/etc/db.properties:password}`.
static REFERENCE: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r"\$\{[A-Za-z0-9_.-]+:[^}]*\}").ok());

/// The keys that a plugin defines with the type `PASSWORD`; `None` if the worker has not sent them.
pub(super) type PasswordKeys = Option<BTreeSet<String>>;

/// The default knows no connector, and masks only what looks like a password.
#[derive(Clone, Default)]
pub(super) struct Secrets {
    password_keys: PasswordKeys,
    /// The longest first, because one can contain another.
    values: Vec<String>,
}

impl Secrets {
    /// `configs` are the configurations of one connector, such as the old and the new one.
    pub fn new(password_keys: PasswordKeys, configs: &[&Config]) -> Self {
        let mut secrets = Self { password_keys, values: Vec::new() };
        let mut values = BTreeSet::new();
        for (key, value) in configs.iter().copied().flatten() {
            let inner = find_patterns(value).into_iter().filter_map(|range| value.get(range));
            let mut found =
                Vec::from_iter(inner.map(|text| text.trim_matches(['"', '\'', '{', '}'])));
            if secrets.is_secret(key) && !is_reference(value) {
                // A login has the form USER:PASSWORD, and a message can repeat only its second part.
                found.extend([
                    value.trim(),
                    value.split_once(':').map_or("", |(_, password)| password),
                ]);
            }

            for text in found.into_iter().filter(|text| !text.is_empty()) {
                values.insert(percent_decode_str(text).decode_utf8_lossy().into_owned());
                values.insert(text.to_owned());
            }
        }

        secrets.values = Vec::from_iter(values);
        secrets.values.sort_by_key(|value| std::cmp::Reverse(value.len()));
        secrets
    }

    pub fn mask_config(&self, config: &Config) -> Config {
        config.iter().map(|(key, value)| (key.clone(), self.mask_value(key, value))).collect()
    }

    pub fn mask_value(&self, key: &str, value: &str) -> String {
        let may_be_secret =
            self.is_secret(key) || (self.password_keys.is_none() && !OWN_KEYS.contains(&key));
        if may_be_secret && !value.is_empty() && !is_reference(value) {
            return MASK.to_owned();
        }
        self.mask_within(value)
    }

    /// For the offsets of a source, which users copy. Their fields can have names such as `resume_token`, and are no secrets.
    pub fn mask_json(&self, value: Value) -> Value {
        match value {
            Value::String(text) => self.mask_within(&text).into(),
            Value::Array(values) => values.into_iter().map(|inner| self.mask_json(inner)).collect(),
            Value::Object(fields) => {
                fields.into_iter().map(|(name, inner)| (name, self.mask_json(inner))).collect()
            }
            other => other,
        }
    }

    fn mask_within(&self, value: &str) -> String {
        let distinct = self.values.iter().filter(|secret| secret.len() >= DISTINCT_BYTES_MIN);
        distinct.fold(mask_patterns(value), |text, secret| text.replace(secret, MASK))
    }

    /// For traces and messages.
    pub fn mask_text(&self, text: &str) -> String {
        let without_known = self
            .values
            .iter()
            .fold(text.to_owned(), |text, secret| mask_occurrences(&text, secret));
        mask_patterns(&without_known)
    }

    fn is_secret(&self, key: &str) -> bool {
        let lower = key.to_ascii_lowercase();
        let last_word = lower.rsplit(['.', '_', '-']).next().unwrap_or_default();
        let joined = lower.replace(['.', '_', '-'], "");
        let has_secret_name = SECRET_NAMES.iter().any(|name| joined.contains(name))
            && !PUBLIC_ENDINGS.contains(&last_word);
        // The address of a webhook is its password.
        let is_webhook = joined.contains("webhook");
        has_secret_name
            || is_webhook
            || SECRET_ENDINGS.contains(&last_word)
            || self.password_keys.as_ref().is_some_and(|keys| keys.contains(key))
    }
}

/// Masks what looks like a password in a text, such as `password=x` and `https://ann:x@host`.
#[must_use]
pub fn mask_patterns(text: &str) -> String {
    let mut masked = String::with_capacity(text.len());
    let mut copied = 0;
    for range in find_patterns(text) {
        if let Some(before) = text.get(copied..range.start) {
            masked.extend([before, MASK]);
        }
        copied = copied.max(range.end);
    }
    masked + text.get(copied..).unwrap_or_default()
}

/// The places of passwords, by their start. They can overlap.
fn find_patterns(text: &str) -> Vec<Range<usize>> {
    let references = Vec::from_iter(
        REFERENCE.iter().flat_map(|pattern| pattern.find_iter(text)).map(|found| found.range()),
    );
    let matches = PATTERNS.iter().flat_map(|pattern| pattern.captures_iter(text));

    let mut ranges = Vec::new();
    for found in matches.filter_map(|captures| captures.name("secret")) {
        let is_in_reference = references
            .iter()
            .any(|reference| reference.start < found.start() && found.start() < reference.end);
        if !is_in_reference && !is_reference(found.as_str().trim_matches(['"', '\''])) {
            ranges.push(found.range());
        }
    }
    ranges.sort_by_key(|range| range.start);
    ranges
}

fn is_reference(value: &str) -> bool {
    let value = value.trim();
    REFERENCE
        .as_ref()
        .and_then(|pattern| pattern.find(value))
        .is_some_and(|found| found.len() == value.len())
}

fn mask_occurrences(text: &str, secret: &str) -> String {
    if secret.len() >= DISTINCT_BYTES_MIN {
        return text.replace(secret, MASK);
    }

    let mut masked = String::with_capacity(text.len());
    let mut parts = text.split(secret).peekable();
    while let Some(before) = parts.next() {
        masked.push_str(before);
        if let Some(after) = parts.peek() {
            let is_in_word =
                before.ends_with(char::is_alphanumeric) || after.starts_with(char::is_alphanumeric);
            masked.push_str(if is_in_word { secret } else { MASK });
        }
    }
    masked
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secrets_of(key: &str, value: &str) -> Secrets {
        Secrets::new(
            Some(BTreeSet::from(["pin".to_owned()])),
            &[&Config::from([(key.to_owned(), value.to_owned())])],
        )
    }

    #[test]
    fn a_password_is_masked_in_its_value_and_in_a_trace() {
        for (key, value, shown) in [
            ("pin", "hunter2", "*"),
            ("database.password", "hunter2", "*"),
            ("value.converter.basic.auth.user.info", "ann:hunter2", "*"),
            ("aws_secretAccessKey", "hunter2", "*"),
            (
                "consumer.override.sasl.jaas.config",
                r#"Plain required username="a" password="hunter2";"#,
                "*",
            ),
            (
                "hosts",
                "http://a:9200,mongodb://ann:hunter%32@b/db",
                "http://a:9200,mongodb://ann:*@b/db",
            ),
            (
                "connection.url",
                "jdbc:mysql://a/db?user=a&Password=hunter2&ssl=1",
                "jdbc:mysql://a/db?user=a&Password=*&ssl=1",
            ),
            (
                "connection.url",
                "jdbc:sqlserver://a;password={hunter2};x=1",
                "jdbc:sqlserver://a;password=*;x=1",
            ),
            ("connection.url", "jdbc:oracle:thin:ann/hunter2@//a", "jdbc:oracle:thin:ann/*@//a"),
            (
                "headers",
                "Accept:a|Authorization: Bearer hunter2",
                "Accept:a|Authorization: Bearer *",
            ),
        ] {
            let secrets = secrets_of(key, value);
            assert_eq!(secrets.mask_value(key, value), shown.replace('*', MASK), "{key}");
            assert_eq!(
                secrets.mask_text("'hunter2' is wrong"),
                format!("'{MASK}' is wrong"),
                "{value}"
            );
        }
    }

    #[test]
    fn no_part_of_a_password_is_left() {
        for (key, value) in [
            ("rabbitmq.pass", "LEAK"),
            ("cosmos.master.key", "LEAK"),
            ("slack.webhookUrl", "https://a/LEAK"),
            ("a", "mongodb://ann:LEAK/LEAK@db/shop"),
            ("a", "amqp://ann:1LEAK LEAK@mq"),
            ("a", "https://LEAK@example.com/a"),
            ("a", "jdbc:sqlserver://db;password=LEAK LEAK;x=1"),
            ("a", "jdbc:sqlserver://db;password={LEAK}};LEAK};x=1"),
            ("a", "jdbc:postgresql://db/shop?password=LEAK;LEAK&ssl=true"),
            ("a", "jdbc:bigquery://a;OAuthPvtKey=LEAK"),
            ("a", r#"jdbc:oracle:thin:ann/"LEAK@LEAK"@//db"#),
            (
                "a",
                "https://a/?key=LEAK&secret_key=LEAK&passphrase=LEAK&pass=LEAK&private_key_base64=LEAK",
            ),
            ("a", "X-Auth-Key: LEAK"),
            ("a", "nats://LEAK@nats:4222"),
            ("a", "ann:LEAK@tcp(db:3306)/shop"),
            ("a", "Bearer LEAK"),
            ("a", "<password>LEAK</password>"),
            ("a", r#"{"private_key": "LEAK LEAK"}"#),
            ("a", r#"{\"password\":\"LEAK LEAK\"}"#),
        ] {
            let shown = secrets_of(key, value).mask_value(key, value);
            assert!(!shown.contains("LEAK"), "{shown}");
        }
    }

    #[test]
    fn an_offset_loses_only_its_logins() {
        let offset = |login: &str| serde_json::json!({"server": "shop", "resume_token": "82", "url": [format!("a://ann:{login}@b")]});
        assert_eq!(secrets_of("pin", "shop").mask_json(offset("x")), offset(MASK));
    }

    #[test]
    fn references_and_other_values_are_shown() {
        for (key, value) in [
            ("database.password", "${file:/etc/secret:password}"),
            ("database.password", ""),
            ("transforms.maskPassword.fields", "password,ssn"),
            ("connection.url", "http://a:9200/users?mail=ann@example.com"),
            ("connection.url", "jdbc:postgresql://a:5432/db?password=${env:PASSWORD}"),
            ("value.converter.basic.auth.credentials.source", "USER_INFO"),
            ("key.converter", "org.apache.kafka.connect.json.JsonConverter"),
        ] {
            assert_eq!(secrets_of(key, value).mask_value(key, value), value);
        }
        assert_eq!(secrets_of("pin", "${env:A}b").mask_value("pin", "${env:A}b"), MASK);
    }

    #[test]
    fn a_short_password_stays_within_words() {
        assert_eq!(
            secrets_of("pin", "postgres").mask_text("org.postgresql: postgres"),
            format!("org.postgresql: {MASK}")
        );
    }

    #[test]
    fn without_the_types_of_a_plugin_only_the_keys_of_connect_are_shown() {
        assert_eq!(
            [("pin", "7"), ("topics", "t")]
                .map(|(key, value)| Secrets::default().mask_value(key, value)),
            [MASK, "t"]
        );
    }
}
