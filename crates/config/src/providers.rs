//! Placeholders of Kafka's configuration providers: `${env:NAME}`, `${file:PATH:KEY}` and `${directory:PATH:FILE}`.
//!
//! **Invariant:** a placeholder is replaced or causes an error, so that it never becomes a password.

use std::{collections::BTreeMap, path::Path};

use crate::{Sources, properties};

/// The name of the provider, if the key is `config.providers.<name>.class`.
pub(crate) fn declared_by(key: &str) -> Option<&str> {
    key.strip_prefix("config.providers.")?.strip_suffix(".class")
}

/// Replaces the placeholders of a value. `classes` has the Java class of each declared provider.
pub(crate) fn resolve(
    value: &str,
    classes: &BTreeMap<String, String>,
    sources: &Sources,
) -> Result<String, String> {
    let mut parts = value.split("${");
    let mut resolved = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        if let Some((placeholder, rest)) = part.split_once('}')
            && let Some((name, argument)) = placeholder.split_once(':')
        {
            let provider = classes.get(name).map_or(name, |class| class.trim());
            resolved.push_str(&look_up(provider, argument, sources)?);
            resolved.push_str(rest);
        } else {
            resolved.push_str("${");
            resolved.push_str(part);
        }
    }
    Ok(resolved)
}

fn look_up(provider: &str, argument: &str, sources: &Sources) -> Result<String, String> {
    // Does not quote the value, which can be a password.
    const UNSUPPORTED: &str = "the placeholder is not supported; use ${env:NAME}, ${file:PATH:KEY} or \
        ${directory:PATH:FILE}";
    let read = |path: &Path| match sources.read_file {
        Some(read) => read(path).map(|file| file.text).map_err(|error| error.to_string()),
        None => Err(format!("cannot read {}", path.display())),
    };
    let provider = provider.trim_start_matches("org.apache.kafka.common.config.provider.");
    match (provider, argument.split_once(':')) {
        ("env" | "EnvVarConfigProvider", None) => {
            let found = sources.environment.iter().find(|(name, _)| name == argument);
            let found = found.map(|(_, value)| value.clone());
            found.ok_or_else(|| format!("the environment variable {argument} is not set"))
        }
        ("file" | "FileConfigProvider", Some((path, key))) => {
            let entries = properties::parse(&read(Path::new(path))?);
            let found = entries.into_iter().flatten().rfind(|entry| entry.key == key);
            found.map(|entry| entry.value).ok_or_else(|| format!("{path} has no key `{key}`"))
        }
        ("directory" | "DirectoryConfigProvider", Some((path, file))) => {
            Ok(read(&Path::new(path).join(file))?.trim_end_matches(['\r', '\n']).to_owned())
        }
        _ => Err(UNSUPPORTED.to_owned()),
    }
}
