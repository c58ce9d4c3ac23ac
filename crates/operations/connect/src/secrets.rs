//! The passwords of a connector, and the masks that replace them in its configuration and in the texts of workers.
//!
//! A key is secret by its type in the plugin, or by its name. Other values can contain a password, as URLs do.
//!
//! **Invariant:** a text that could be a password is hidden.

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
    "key.converter.schemas.enable",
    "value.converter.schemas.enable",
    "transforms",
    "errors.tolerance",
    "errors.deadletterqueue.topic.name",
];
/// A secret of this length is also masked within a word, and in the values of other keys. The mask in the place of a
/// short one, as in `org.********ql`, would reveal it.
const DISTINCT_BYTES_MIN: usize = 12;
/// A shorter value of an unknown type stays in a trace. It is a count such as `1`, which would hide each line number.
const UNKNOWN_BYTES_MIN: usize = 4;

/// Passwords within a text.
static PATTERNS: LazyLock<Patterns> = LazyLock::new(|| {
    let name = r"(?i-u:password|passwd|pwd|passphrase|secret|token|signature|cookie|\bpass|(?:account|access|api|auth|secret|private|pvt|master|encryption|subscription|functions)[-_.]?key(?:_base64)?)";
    // Without its closing mark, as in a message that was cut short, a value takes the rest of the line.
    let quoted = r#""(?:[^"\\]|\\.)*"|\\".*?\\"|'[^']*'|\{(?:[^}]|\}\})*\}|\\?["'{].+"#;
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
    Patterns::compile(&patterns)
});
/// A reference to a secret of the worker, such as `${file:/etc/db.properties:password}`. With an assignment or a quote
/// inside, its own brace can be missing. Without this pattern, nothing is a reference, which only hides more.
static REFERENCE: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r#"\$\{[A-Za-z0-9_.-]+:[^{}=;"'\n]*\}"#).ok());

/// Regular expressions that have a password in their group `secret`; `None` if one of them does not compile.
struct Patterns(Option<Vec<Regex>>);

/// The keys that a plugin defines with the type `PASSWORD`; `None` if the worker has not sent them.
pub(super) type PasswordKeys = Option<BTreeSet<String>>;

/// The default knows no connector, and masks only what looks like a password.
#[derive(Clone, Default)]
pub(super) struct Secrets {
    password_keys: PasswordKeys,
    /// The longest first, because one can contain another.
    values: Vec<String>,
    /// The keys of a transform, a predicate or a converter that the worker cannot describe.
    unknown_keys: BTreeSet<String>,
    /// The values of all keys with an unknown type.
    unknown_values: BTreeSet<String>,
}

impl Secrets {
    /// `configs` are the configurations of one connector, such as the old and the new one.
    pub fn new(
        password_keys: PasswordKeys,
        unknown_keys: BTreeSet<String>,
        configs: &[&Config],
    ) -> Self {
        let mut secrets = Self { password_keys, unknown_keys, ..Self::default() };
        let mut values = BTreeSet::new();
        let mut unknown_values = BTreeSet::new();
        for (key, value) in configs.iter().copied().flatten() {
            if secrets.has_unknown_type(key) && can_be_password(value) {
                unknown_values.extend(spellings(value.trim()));
            }

            let inner = PATTERNS.find(value).into_iter().filter_map(|range| value.get(range));
            let mut found =
                Vec::from_iter(inner.map(|text| text.trim_matches(['"', '\'', '{', '}'])));
            if secrets.is_secret(key) && !is_reference(value) {
                // A login has the form USER:PASSWORD, and a message can repeat only its second part.
                found.extend([
                    value.trim(),
                    value.split_once(':').map_or("", |(_, password)| password),
                ]);
            }

            values.extend(found.into_iter().filter(|text| !text.is_empty()).flat_map(spellings));
        }

        secrets.values = longest_first(values);
        secrets.unknown_values = unknown_values;
        secrets
    }

    pub fn mask_config(&self, config: &Config) -> Config {
        config.iter().map(|(key, value)| (key.clone(), self.mask_value(key, value))).collect()
    }

    pub fn mask_value(&self, key: &str, value: &str) -> String {
        let may_be_secret = self.is_secret(key) || self.has_unknown_type(key);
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
        let hidden = self.values.iter().chain(&self.unknown_values);
        let without_known = longest_first(hidden.cloned().collect())
            .iter()
            .fold(text.to_owned(), |text, secret| mask_occurrences(&text, secret));
        mask_patterns(&without_known)
    }

    fn has_unknown_type(&self, key: &str) -> bool {
        (self.password_keys.is_none() || self.unknown_keys.contains(key))
            && !OWN_KEYS.contains(&key)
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
    PATTERNS.mask(text)
}

impl Patterns {
    fn compile(patterns: &[&str]) -> Self {
        Self(patterns.iter().map(|pattern| Regex::new(pattern).ok()).collect())
    }

    fn mask(&self, text: &str) -> String {
        let mut masked = String::with_capacity(text.len());
        let mut copied = 0;
        for range in self.find(text) {
            if let Some(before) = text.get(copied..range.start) {
                masked.extend([before, MASK]);
            }
            copied = copied.max(range.end);
        }
        masked + text.get(copied..).unwrap_or_default()
    }

    /// The places of passwords, by their start. They can overlap.
    fn find(&self, text: &str) -> Vec<Range<usize>> {
        // The missing pattern could have matched anywhere.
        let Some(patterns) = &self.0 else {
            return Vec::from_iter((!text.is_empty()).then_some(0..text.len()));
        };
        let references = Vec::from_iter(references(text));

        let mut ranges = Vec::new();
        for captures in patterns.iter().flat_map(|pattern| pattern.captures_iter(text)) {
            let found = captures.name("secret").unwrap_or_else(|| captures.get_match());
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
}

/// The places of references. In `${PASSWORD:-x}`, which is the syntax of shells, the default is itself a password.
fn references(text: &str) -> impl Iterator<Item = Range<usize>> {
    let found = REFERENCE.iter().flat_map(move |pattern| pattern.find_iter(text));
    found.filter(|found| !found.as_str().contains(":-")).map(|found| found.range())
}

fn is_reference(value: &str) -> bool {
    let value = value.trim();
    references(value).next() == Some(0..value.len())
}

fn can_be_password(value: &str) -> bool {
    let value = value.trim();
    value.len() >= UNKNOWN_BYTES_MIN && value.parse::<bool>().is_err() && !is_reference(value)
}

/// A secret as it is stored, as a URL means it, and as a message quotes it in JSON.
fn spellings(secret: &str) -> [String; 3] {
    let decoded = percent_decode_str(secret).decode_utf8_lossy().into_owned();
    let quoted = Value::from(secret).to_string();
    let escaped = quoted.get(1..quoted.len() - 1).unwrap_or(secret).to_owned();
    [secret.to_owned(), decoded, escaped]
}

fn longest_first(values: BTreeSet<String>) -> Vec<String> {
    let mut values = Vec::from_iter(values);
    values.sort_by_key(|value| std::cmp::Reverse(value.len()));
    values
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
            BTreeSet::new(),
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
    fn a_value_whose_end_is_in_doubt_is_hidden() {
        for (key, value) in [
            ("a", r#"password="LEAK LEAK"#),
            ("a", "password='LEAK LEAK"),
            ("a", "password={LEAK LEAK"),
            // The reference ends at the first brace, which belongs to something else.
            ("a", "${env:A;password=LEAK;x={1}"),
            ("a", "${env:USER password=LEAK }"),
            ("pin", "${env:A;LEAK=1 }"),
            ("pin", "${PIN:-LEAK}"),
        ] {
            let shown = secrets_of(key, value).mask_value(key, value);
            assert!(!shown.contains("LEAK"), "{shown}");
        }
    }

    #[test]
    fn a_secret_key_is_hidden_in_other_spellings_of_a_trace() {
        let secrets = secrets_of("pin", "open\"sesame\\4711");
        assert_eq!(
            secrets.mask_text(r#"{"a":"open\"sesame\\4711"}"#),
            format!(r#"{{"a":"{MASK}"}}"#)
        );
    }

    #[test]
    fn all_patterns_compile() {
        assert!(PATTERNS.0.is_some() && REFERENCE.is_some());
    }

    #[test]
    fn a_faulty_pattern_hides_more_and_never_less() {
        assert_eq!(Patterns::compile(&["a=(?<secret>.)", "pin=(?<secret>"]).mask("pin=7"), MASK);
        assert_eq!(Patterns::compile(&["pin=."]).mask("a pin=7"), format!("a {MASK}"));
    }

    #[test]
    fn a_value_of_an_unknown_type_is_also_hidden_in_a_trace() {
        let pairs = [("t.code", "sesame"), ("t.count", "1"), ("topics", "orders")];
        let config = Config::from(pairs.map(|(key, value)| (key.to_owned(), value.to_owned())));
        let of_plugin = Secrets::new(None, BTreeSet::new(), &[&config]);
        let of_transform =
            Secrets::new(Some(BTreeSet::new()), BTreeSet::from(["t.code".to_owned()]), &[&config]);

        for secrets in [of_plugin, of_transform] {
            assert_eq!(secrets.mask_value("t.code", "sesame"), MASK);
            assert_eq!(secrets.mask_text("orders, 1, sesame"), format!("orders, 1, {MASK}"));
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
