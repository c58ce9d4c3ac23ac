//! Checks of the claim that a key is used, against the source code.

use std::path::Path;

use chronik_config_keys::{ConfigKey, ConfigType, broker_keys, group_keys, topic_keys};

use super::in_repository;

/// The code in a file or directory, without tests and comments.
fn code_in(path: &Path) -> String {
    if ["tests", "testing"].iter().any(|name| path.file_stem().unwrap() == *name) {
        return String::new();
    }
    if path.is_dir() {
        return path.read_dir().unwrap().map(|entry| code_in(&entry.unwrap().path())).collect();
    }
    let text = std::fs::read_to_string(path).unwrap();
    let lines = text.lines().take_while(|line| *line != "mod tests {").map(str::trim);
    lines.filter(|line| !line.starts_with("//")).flat_map(|line| [line, "\n"]).collect()
}

/// Stands for the sources of the broker and of the crates that it assembles.
const BROKER: &str = "assembly/broker/src drivers/core/src drivers/coordinator-runtime/src \
                      drivers/features/src drivers/monitoring/src";

/// The code of these paths in `crates`.
fn code(paths: &[&str]) -> String {
    let paths = paths.iter().flat_map(|paths| paths.split(' '));
    paths.map(|path| code_in(&in_repository(&format!("crates/{path}")))).collect()
}

/// The table of the keys that limit group keys.
fn bounds() -> String {
    code(&["base/config-keys/src/group.rs"]).split_once("\nbounds! {").unwrap().1.to_owned()
}

fn reads_field(code: &str, field: &str) -> bool {
    let continues_name = |c: char| c.is_alphanumeric() || c == '_';
    code.split(&format!(".{field}")).skip(1).any(|rest| !rest.starts_with(continues_name))
}

/// Whether the code reads the key, or the key is the default of a topic or group key with an effect.
fn reads_key(code: &str, key: &ConfigKey) -> bool {
    let is_default_of = |topic: &&ConfigKey| topic.synonyms.iter().any(|one| one.name == key.name);
    // The keys of quota windows are read by their common prefix.
    let name = key.name.find("window.").map_or(key.name, |at| &key.name[..at + "window.".len()]);
    // The keys of a Connect cluster are read without their prefix.
    let name = chronik_config_keys::connect_key(name).map_or(name, |(_, key)| key);
    topic_keys().chain(group_keys()).filter(is_default_of).any(ConfigKey::has_effect)
        || [key.name, name].iter().any(|name| code.contains(&format!("\"{name}\"")))
}

fn names(keys: impl Iterator<Item = &'static ConfigKey>) -> Vec<&'static str> {
    keys.map(|key| key.name).collect()
}

const NONE: [&str; 0] = [];
const SETUP: &str = "programs/server/src/setup.rs";
const CONNECT: &str = "operations/connect/src/settings.rs";
/// The typed values of groups.
const GROUP_CONFIG: &str = "base/config-keys/src/group_config.rs";

#[test]
fn a_node_key_is_used_exactly_if_code_reads_it() {
    let code = code(&[
        "base/config/src",
        "decisions/controller/src",
        BROKER,
        GROUP_CONFIG,
        SETUP,
        CONNECT,
    ]) + &bounds();
    let wrong = broker_keys().filter(|key| match key.has_effect() {
        true => !reads_key(&code, key),
        false if key.config_type == ConfigType::Class => false,
        false => reads_key(&code, key),
    });
    assert_eq!(names(wrong), NONE, "exactly the unread keys are \"Accepted for compatibility\"");
}

#[test]
fn a_used_dynamic_key_is_read_after_the_start() {
    let code = code(&[
        "decisions/controller/src",
        BROKER,
        "base/config/src/connection_limits.rs",
        "programs/server/src/running.rs",
        GROUP_CONFIG,
        SETUP,
    ]);
    let dynamic = broker_keys().filter(|key| key.scope.is_dynamic());
    assert_eq!(names(dynamic.filter(|key| key.has_effect() && !reads_key(&code, key))), NONE);
}

#[test]
fn each_value_that_is_read_at_the_start_reaches_a_part_of_the_node() {
    let unread = |declarations: &[&str], readers: &[&str]| -> Vec<String> {
        let declarations = code(declarations);
        let readers = code(readers);
        let fields =
            declarations.lines().filter_map(|line| line.strip_prefix("pub ")?.split_once(": "));
        let fields = fields.map(|(name, _)| name).filter(|name| !name.contains([' ', '(']));
        fields.filter(|name| !reads_field(&readers, name)).map(str::to_owned).collect()
    };
    let config = [
        "base/config/src/node.rs",
        "base/config/src/node/cluster.rs",
        "base/config/src/node/resources.rs",
        "base/config/src/node/tier.rs",
    ];
    assert_eq!(unread(&config, &["programs/server/src", BROKER, "drivers/net/src"]), NONE);
    assert_eq!(unread(&["drivers/core/src/node/options.rs"], &[BROKER]), NONE);
    assert_eq!(unread(&["drivers/net/src/options.rs"], &["drivers/net/src"]), NONE);
}

#[test]
fn a_topic_key_is_used_exactly_if_code_reads_it() {
    let of_tables = code(&["drivers/features/src/tables"]);
    let code = code(&["decisions/controller/src", BROKER, "decisions/tier/src"]);
    let is_read = |name: &str| {
        reads_field(&code, &name.replace('.', "_")) || code.contains(&format!("\"{name}\""))
    };
    let is_used = |name: &str| match name {
        // `TopicCompression` contains the levels.
        _ if name.starts_with("compression.") => is_read("compression.type"),
        "table.commit.interval.ms" => reads_field(&of_tables, "commit_interval_ms"),
        "table.accepted.columns" => reads_field(&of_tables, "accepted_columns"),
        "table.error.percent.max" => reads_field(&of_tables, "error_percent_max"),
        "table.history.ms" => reads_field(&of_tables, "history_ms"),
        "table.value.format" => reads_field(&of_tables, "value_format"),
        "table.retention.ms" => reads_field(&of_tables, "retention_ms"),
        _ => is_read(name),
    };
    assert_eq!(names(topic_keys().filter(|key| key.has_effect() != is_used(key.name))), NONE);
}

#[test]
fn a_group_key_is_used_exactly_if_code_reads_it() {
    let typed = code(&[GROUP_CONFIG]);
    assert_eq!(names(group_keys().filter(|key| key.has_effect() != reads_key(&typed, key))), NONE);
    let readers = code(&[BROKER, "decisions/coordinator/src", "decisions/share/src"]);
    let public = typed.lines().filter_map(|line| line.strip_prefix("pub "));
    let members = public.filter_map(|line| line.trim_start_matches("fn ").split([':', '(']).next());
    let layers = ["group", "dynamic_broker", "dynamic_default", "static_broker"];
    let members = members.filter(|name| !name.contains(' ') && !layers.contains(name));
    let patterns: String = readers.lines().filter(|line| line.contains("Config { ")).collect();
    let unread = members.filter(|name| !reads_field(&readers, name) && !patterns.contains(name));
    assert_eq!(unread.collect::<Vec<_>>(), NONE);
}

#[test]
fn each_key_without_effect_has_a_reason() {
    let keys = broker_keys().chain(topic_keys()).chain(group_keys());
    let is_circular = |reason: &str| reason.contains("not use this");
    assert_eq!(names(keys.filter(|key| key.without_effect().is_some_and(is_circular))), NONE);
}
