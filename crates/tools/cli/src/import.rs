//! Profiles from the configuration files of other clients.
//!
//! **Invariant:** a profile is created only if a command could use it: its stores are readable, its login is complete, and
//! nothing is left out that decides how the other client connects.

mod rpk;

use std::{path::Path, time::Duration};

use chronik_client::{ConnectionOptions, Options};
use chronik_config::properties as java;
use chronik_env::Env;

use crate::{
    exit::Exit,
    failure::{Failure, Result},
    files,
    properties::{self, BOOTSTRAP, Properties},
    registry,
    security::{self, PROTOCOL},
};

/// Names that show a file of librdkafka or kcat, unless it has one of [`OF_JAVA`].
const OF_LIBRDKAFKA: &[&str] = &[
    "metadata.broker.list",
    "sasl.mechanisms",
    "sasl.username",
    "sasl.password",
    "ssl.ca.location",
    "ssl.key.location",
];
const OF_JAVA: &[&str] = &["sasl.jaas.config", "ssl.truststore.location"];

const LOGIN_HANDLERS: &[&str] = &[".OAuthBearerLoginCallbackHandler", ".IAMClientCallbackHandler"];

/// Prefixes of client properties in the files of applications. The first one that has a property applies.
const PREFIXES: &[&str] = &[
    "",
    "spring.kafka.properties.",
    "spring.kafka.",
    "kafka.",
    "admin.",
    "consumer.",
    "producer.",
    "value.converter.",
];

/// A client file, converted.
pub(crate) struct Imported {
    pub bootstrap: String,
    pub properties: Properties,
    /// The names in the file that have no effect on the command line.
    pub unused: Vec<String>,
    /// The reason why the properties of the schema registry are left out. Most commands work without them.
    pub registry_fault: Option<String>,
}

fn invalid(message: impl Into<String>) -> Failure {
    Failure::new(Exit::Configuration, message)
}

/// Converts the text of the file at `path`. `defaults` and `changes` have a lower and a higher precedence than it.
pub(crate) fn convert(
    env: &Env,
    path: &Path,
    text: &str,
    defaults: Properties,
    changes: &[(String, String)],
) -> Result<Imported> {
    let entries = if rpk::is_its_file(text) { rpk::parse(text)? } else { parse(text)? };
    if !entries.iter().any(|(name, _)| known_name(name).is_some()) {
        return Err(invalid("it contains no broker addresses and no properties for TLS or SASL")
            .help(
                "Expected the properties of a Java client, librdkafka or kcat, or the YAML of \
                 rpk.",
            ));
    }

    let mut properties = defaults;
    let mut unused = select(&entries, &mut properties)?;
    if !changes.iter().any(|(name, _)| name == "sasl.jaas.config") {
        expand_login_module(&mut properties)?;
    }
    changes.iter().try_for_each(|(name, value)| properties::set(&mut properties, name, value))?;

    let is_from_file = |value: &String| !changes.iter().any(|(_, typed)| typed == value);
    let is_of_registry = |name: &String| registry::PROPERTIES.contains(&name.as_str());
    let unresolved =
        properties.iter().filter(|(_, value)| is_placeholder(value) && is_from_file(value));
    let (of_registry, of_brokers): (Vec<String>, Vec<String>) =
        unresolved.map(|(name, _)| name.clone()).partition(is_of_registry);
    if let Some(name) = of_brokers.first() {
        return Err(invalid(format!("{name} contains a placeholder"))
            .help(format!("Add its value with `-X {name}=…`.")));
    }

    let bootstrap = properties.remove(BOOTSTRAP).ok_or_else(|| {
        invalid("it contains no broker addresses").help("Add them with `-b HOST:PORT`.")
    })?;
    properties::parse_bootstrap(&bootstrap, &mut properties)
        .map_err(|failure| Failure { exit: Exit::Configuration, ..failure })?;
    properties.keys().try_for_each(|name| security::require_protocol(name, &properties))?;

    for (name, value) in &mut properties {
        make_absolute(env, name, value, path.parent());
    }
    security::resolve(env, &properties, None)?;

    let registry_fault = match of_registry.first() {
        Some(name) => Some(format!("{name} contains a placeholder")),
        None => registry::check(env, &properties).err().map(|failure| failure.message),
    };
    if registry_fault.is_some() {
        properties.retain(|name, _| !is_of_registry(name));
    }

    unused.sort();
    unused.dedup();
    Ok(Imported { bootstrap, properties, unused, registry_fault })
}

/// The options of a client with the properties of a file and with `changes`, and the properties that they do not cover.
///
/// # Errors
/// The file or the addresses are invalid, or a store cannot be read.
pub fn client_options(
    env: &Env,
    (bootstrap, client_id): (&str, &str),
    file: Option<&Path>,
    changes: &[(String, String)],
) -> Result<(Options, Properties)> {
    /// The defaults of Java's clients.
    const TIMEOUT: Duration = Duration::from_secs(30);
    const FILE_BYTES_MAX: u64 = 4 << 20;
    let read = |path: &Path| {
        let text = files::read_text(env, path, FILE_BYTES_MAX);
        parse(&text.map_err(|error| invalid(format!("{}: {error}", path.display())))?)
    };
    let mut entries = file.map(read).transpose()?.unwrap_or_default();
    entries.extend_from_slice(changes);

    let mut properties = Properties::new();
    let unused = select(&entries, &mut properties)?;
    expand_login_module(&mut properties)?;
    let bootstrap = properties::parse_bootstrap(bootstrap, &mut properties)?;

    let client_id = properties.get("client.id").map_or(client_id, String::as_str);
    let mut connection =
        ConnectionOptions::new(client_id, properties::timeout(&properties).unwrap_or(TIMEOUT));
    connection.security = security::resolve(env, &properties, None)?;

    entries.retain(|(name, _)| unused.contains(name));
    Ok((Options { bootstrap, connection }, entries.into_iter().collect()))
}

/// The entries of a file of Java, or of librdkafka, in which a backslash is an ordinary character.
fn parse(text: &str) -> Result<Vec<(String, String)>> {
    let lines = text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';']));
    let literal: Vec<_> = lines.filter_map(|line| line.split_once('=')).collect();
    let has = |names: &[&str]| literal.iter().any(|(name, _)| names.contains(&name.trim()));
    let entry = |name: &str, value: &str| (name.trim().to_owned(), value.trim().to_owned());
    if has(OF_LIBRDKAFKA) && !has(OF_JAVA) {
        return Ok(literal.iter().map(|(name, value)| entry(name, value)).collect());
    }

    let entries = java::parse(text).into_iter().map(|parsed| match parsed {
        Ok(parsed) => Ok(entry(&parsed.key, &parsed.value)),
        Err(error) => Err(invalid(format!("line {}: {}", error.line, error.reason))),
    });
    entries.collect()
}

/// The property that a name in a file means, and the rank of its prefix.
fn known_name(name: &str) -> Option<(usize, &'static str)> {
    PREFIXES.iter().enumerate().find_map(|(rank, prefix)| {
        let name = name.strip_prefix(prefix)?.replace("bootstrap-servers", BOOTSTRAP);
        Some((rank, properties::names().find(|known| *known == name)?))
    })
}

/// Sets the known properties. Returns the names of the others.
fn select(entries: &[(String, String)], properties: &mut Properties) -> Result<Vec<String>> {
    let mut known = Vec::new();
    let mut unused = Vec::new();
    for (name, value) in entries {
        match known_name(name) {
            // Only for the host name, an empty value differs from the default.
            Some((_, name)) if value.is_empty() && !name.ends_with(".algorithm") => {}
            Some((rank, name)) => known.push((rank, name, value)),
            None if value.is_empty() => {}
            // The command line does what these classes do.
            None if LOGIN_HANDLERS.iter().any(|class| value.ends_with(class)) => {
                unused.push(name.clone())
            }
            None => {
                check_unused(name)?;
                unused.push(name.clone());
            }
        }
    }

    // The first prefix has precedence, so its properties are set last.
    known.sort_by_key(|(rank, ..)| std::cmp::Reverse(*rank));
    known.into_iter().try_for_each(|(_, name, value)| properties::set(properties, name, value))?;
    Ok(unused)
}

/// Fails if a connection would be another one without this property.
fn check_unused(name: &str) -> Result<()> {
    let bare = PREFIXES
        .iter()
        .filter_map(|prefix| name.strip_prefix(prefix))
        .min_by_key(|rest| rest.len());
    let bare = bare.unwrap_or(name).to_lowercase().replace(['_', '-'], ".");

    let is_plugin = security::needs_protocol(&bare) && bare.ends_with(".class");
    if is_plugin || ["ssl.crl.location", "ssl.engine.location"].contains(&bare.as_str()) {
        return Err(invalid(format!("{name} is not supported"))
            .help("Import a copy of the file without it."));
    }

    let is_meant = |known: &&str| {
        (security::needs_protocol(known) || *known == PROTOCOL)
            && strsim::damerau_levenshtein(&bare, known) <= 2
    };
    if let Some(known) = properties::names().find(is_meant) {
        return Err(invalid(format!("unknown client property {name}"))
            .help(format!("Did you mean {known}?")));
    }
    Ok(())
}

/// Java's clients use Kerberos without a mechanism, and the command line PLAIN.
fn expand_login_module(properties: &mut Properties) -> Result<()> {
    if properties.get("sasl.jaas.config").is_some_and(|text| text.starts_with("${")) {
        return Ok(());
    }
    match security::expand_login_module(properties)? {
        Some(class)
            if !class.ends_with("PlainLoginModule")
                && !properties.contains_key("sasl.mechanism") =>
        {
            Err(invalid(format!("sasl.mechanism is missing for {class}"))
                .help("Add it to the file. Kerberos is not supported."))
        }
        _ => Ok(()),
    }
}

/// Whether a value stands for another one: `${NAME}`, `${file:PATH:KEY}`, `{{ NAME }}` or `<NAME>`.
fn is_placeholder(value: &str) -> bool {
    let is_between =
        |(first, last): &(&str, &str)| value.starts_with(first) && value.ends_with(last);
    [("${", "}"), ("{{", "}}"), ("<", ">")].iter().any(is_between)
        || ["${file:", "${env:", "${directory:"].iter().any(|start| value.contains(start))
}

/// Makes the path of a store independent of the working directory, if it exists there or in `other`.
pub(crate) fn make_absolute(env: &Env, name: &str, value: &mut String, other: Option<&Path>) {
    if !name.ends_with(".location") {
        return;
    }
    let paths = [Some(Path::new(".")), other].into_iter().flatten().map(|base| base.join(&*value));
    let existing =
        paths.filter_map(|path| std::path::absolute(path).ok()).find(|path| env.disk.exists(path));
    if let Some(path) = existing.as_deref().and_then(Path::to_str) {
        path.clone_into(value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOGIN: &str = "bootstrap.servers=a:1\nsecurity.protocol=SASL_PLAINTEXT\n";

    fn import(text: &str) -> Result<String> {
        let imported = convert(&Env::real(), Path::new("f"), text, Properties::new(), &[])?;
        let values = imported.properties.into_values();
        Ok([imported.bootstrap].into_iter().chain(values).collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn each_client_has_its_own_syntax() {
        let java = "bootstrap.servers : a:1\r\nsecurity.protocol SASL_PLAINTEXT \r\nacks=all\r\n\
            sasl.mechanism=SCRAM-SHA-256\r\nsasl.jaas.config=a.ScramLoginModule required \\\r\n\
            \tusername=\"ann\" \\\r\n password=\"p\\\\\\\\t#=\";\r\nssl.protocol=TLSv1.2\r\n";
        let kcat = "# a=b\nmetadata.broker.list=a:1\nsecurity.protocol=SASL_PLAINTEXT\n\
            sasl.mechanisms=SCRAM-SHA-256\nsasl.username=ann\nsasl.password=p\\t#=\n";
        let spring = "spring.kafka.bootstrap-servers=a:1\nconsumer.security.protocol=SSL\n\
            spring.kafka.security.protocol=SASL_PLAINTEXT\nspring.kafka.properties.sasl.mechanism=SCRAM-SHA-256\n\
            spring.kafka.properties.sasl.jaas.config=a.B required username=ann password='p\\\\\\\\t#=';";
        let api = "kafka_api: {brokers: ['a:1'], sasl: {user: ann, password: 'p\\t#='}}";
        let rpk = format!(
            "current_profile: b\nprofiles:\n- name: a\n  kafka_api: {{brokers: [x]}}\n- name: b\n  {api}\n"
        );
        let node = format!("redpanda:\n  kafka_api:\n  - port: 1\nrpk:\n  {api}\n");
        for text in [java, kcat, spring, api, &rpk, &node] {
            assert_eq!(
                import(text).unwrap(),
                "a:1 SCRAM-SHA-256 p\\t#= ann SASL_PLAINTEXT",
                "{text}"
            );
        }
        let numbers =
            "kafka_api:\n  brokers: a:1\n  sasl: {user: 1, password: 0123, mechanism: PLAIN}";
        assert_eq!(import(numbers).unwrap(), "a:1 PLAIN 0123 1 SASL_PLAINTEXT");
    }

    #[test]
    fn the_client_credentials_of_a_java_file_are_imported() {
        let text = "sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=https://p\n\
            sasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler\n\
            sasl.jaas.config=a.OAuthBearerLoginModule required clientId=app clientSecret=s scope=k extension_pool=p;";
        assert_eq!(
            import(&format!("{LOGIN}{text}")).unwrap(),
            "a:1 OAUTHBEARER app s pool=p k https://p SASL_PLAINTEXT"
        );
    }

    #[test]
    fn the_registry_is_imported_if_it_can_be_used() {
        let file = |url: &str, login: &str| {
            format!(
                "bootstrap.servers=a:1\nschema.registry.url={url}\nbasic.auth.user.info={login}"
            )
        };
        assert_eq!(import(&file("https://r", "ann:p")).unwrap(), "a:1 ann:p https://r");
        let rpk = "kafka_api: {brokers: ['a:1'], sasl: {user: ann, password: p}}\n\
            schema_registry: {addresses: ['r:1', 'r:2'], tls: {}}";
        let found = import(rpk).unwrap();
        assert!(found.contains("SASL_INHERIT") && found.contains(" https://r:1,https://r:2 "));
        for text in
            [file("https://r", "{{ KEY }}:{{ SECRET }}"), file("mock://r", "a:b"), file("", "a:b")]
        {
            assert_eq!(import(&text).unwrap(), "a:1", "{text}");
        }
    }

    #[test]
    fn unusable_files_are_refused_with_their_cause() {
        let login = |rest: &str| format!("{LOGIN}{rest}");
        let jaas = |rest: &str| login(&format!("sasl.jaas.config=a.{rest}"));
        for (text, cause) in [
            ("acks=all".to_owned(), "no broker addresses"),
            ("bootstrap.servers=a:b".to_owned(), "not a list of addresses"),
            ("bootstrap.servers=a\nsasl.username=ann".to_owned(), "without security.protocol"),
            ("bootstrap.servers=a\nsecurity_protocol=SSL".to_owned(), "Did you mean"),
            (login(""), "user or password is missing"),
            (login("sasl.mechanism=GSSAPI"), "not supported"),
            (login("sasl.username=a\nsasl.password={{ SECRET }}"), "placeholder"),
            (login("sasl.login.callback.handler.class=a.B"), "not supported"),
            (login("sasl.oauthbearer.token.endpoint.url=https://a"), "without sasl.mechanism"),
            (
                login("sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=https://a"),
                "secret of the OAuth client",
            ),
            (login("security.protocol=SSL\nssl.ca.location=/missing.pem"), "/missing.pem"),
            (jaas("PlainLoginModule required\n username=a password=b;"), "sasl.jaas.config"),
            (jaas("PlainLoginModule required username=a password=\"${env:P}\";"), "placeholder"),
            (jaas("Krb5LoginModule required useKeyTab=true;"), "Kerberos"),
            (
                "kafka_api: {brokers: [a], tls: {insecure_skip_verify: true}}".to_owned(),
                "always verified",
            ),
            (
                "current_profile: x\nprofiles:\n- name: a\n  kafka_api: {brokers: [a]}".to_owned(),
                "current_profile",
            ),
        ] {
            let failure = import(&text).unwrap_err();
            assert!(failure.to_string().contains(cause), "{text}: {failure}");
            assert_eq!(failure.exit, Exit::Configuration);
        }
    }
}
