//! Placeholders of Kafka's configuration providers: `${env:NAME}`, `${file:PATH:KEY}` and `${directory:PATH:FILE}`.
//!
//! **Invariant:** a placeholder is replaced or causes an error, so that it never becomes a password.

use std::{
    collections::BTreeMap,
    path::{Component, Path},
};

use chronik_java_regex::JavaRegex;

use crate::{Sources, properties};

/// The key without `config.providers.`, if the rest is `<name>.class` or `<name>.param.<parameter>`.
pub(crate) fn declaration(key: &str) -> Option<&str> {
    let rest = key.strip_prefix("config.providers.")?;
    (rest.ends_with(".class") || rest.contains(".param.")).then_some(rest)
}

/// Replaces the placeholders of a value. `declarations` has the value of each [`declaration`].
pub(crate) fn resolve(
    value: &str,
    declarations: &BTreeMap<String, String>,
    sources: &Sources,
) -> Result<String, String> {
    let mut parts = value.split("${");
    let mut resolved = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        if let Some((placeholder, rest)) = part.split_once('}')
            && let Some((name, argument)) = placeholder.split_once(':')
        {
            resolved.push_str(&look_up(name, argument, declarations, sources)?);
            resolved.push_str(rest);
        } else {
            resolved.push_str("${");
            resolved.push_str(part);
        }
    }
    Ok(resolved)
}

fn look_up(
    name: &str,
    argument: &str,
    declarations: &BTreeMap<String, String>,
    sources: &Sources,
) -> Result<String, String> {
    // Does not quote the value, which can be a password.
    const UNSUPPORTED: &str = "the placeholder is not supported; use ${env:NAME}, ${file:PATH:KEY} or \
        ${directory:PATH:FILE}";
    const PATHS: &str = "param.allowed.paths";
    const PATTERN: &str = "param.allowlist.pattern";
    const PATTERN_STEPS: usize = 1_000_000;
    let declared = |key: &str| declarations.get(&format!("{name}.{key}")).map(|value| value.trim());
    let read = |path: &Path| match sources.read_file {
        _ if !is_allowed(path, declared(PATHS).unwrap_or_default()) => {
            Err(format!("{} is not in config.providers.{name}.{PATHS}", path.display()))
        }
        Some(read) => read(path).map(|file| file.text).map_err(|error| error.to_string()),
        None => Err(format!("cannot read {}", path.display())),
    };
    let class = declared("class").unwrap_or(name);
    let provider = class.trim_start_matches("org.apache.kafka.common.config.provider.");
    match (provider, argument.split_once(':')) {
        ("env" | "EnvVarConfigProvider", None) => {
            if let Some(pattern) = declared(PATTERN) {
                let key = format!("config.providers.{name}.{PATTERN}");
                let pattern =
                    JavaRegex::whole(pattern).map_err(|error| format!("{key}: {error}"))?;
                let found = pattern.finds(argument, &mut { PATTERN_STEPS });
                if !found.map_err(|error| format!("{key}: {error}"))? {
                    return Err(format!("{argument} does not match {key}"));
                }
            }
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

/// Whether a path is in one of the comma-separated paths of `allowed`. An empty list allows all.
fn is_allowed(path: &Path, allowed: &str) -> bool {
    let contains = |parent: &str| !parent.is_empty() && path.starts_with(parent);
    let ascends = path.components().any(|part| part == Component::ParentDir);
    allowed.is_empty() || (!ascends && allowed.split(',').map(str::trim).any(contains))
}
