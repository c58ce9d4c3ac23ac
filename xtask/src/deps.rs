//! Dependency check: the allowed dependencies between crates.

use std::path::Path;

/// Allowed dependencies of each crate. Adding one is an architectural decision.
const ALLOWED: &[(&str, &[&str])] = &[
    ("types", &[]),
    ("protocol", &["types"]),
    ("env", &["types"]),
    ("config-keys", &[]),
    ("java-regex", &[]),
    ("security", &["types", "java-regex"]),
    ("config", &["types", "env", "config-keys", "java-regex", "security"]),
    ("journal", &["types", "env"]),
    ("log", &["types", "protocol", "env", "journal"]),
    ("metadata", &["types", "security"]),
    ("planner", &[]),
    ("controller", &["types", "metadata", "config-keys", "security", "planner", "mirror", "tier"]),
    ("coordinator", &["types", "protocol", "metadata", "config-keys"]),
    ("share", &["types", "coordinator"]),
    ("mirror", &["types", "protocol", "config-keys", "security"]),
    ("tier", &["types", "protocol", "metadata", "config-keys"]),
    ("table", &["types", "metadata", "config-keys", "schema"]),
    ("schema", &["types", "java-regex"]),
    ("registry", &["types", "schema"]),
    ("replication", &["types", "protocol"]),
    ("raft", &["types", "protocol", "env", "journal", "log", "metadata", "peer"]),
    ("net", &["types", "protocol", "env", "config", "security"]),
    ("peer", &["types", "protocol", "env"]),
    ("client", &["types", "protocol", "env", "security"]),
    (
        "admin",
        &[
            "types",
            "protocol",
            "env",
            "security",
            "planner",
            "client",
            "mirror",
            "config",
            "config-keys",
        ],
    ),
    ("registry-client", &["types", "env", "client", "admin", "schema", "registry"]),
    ("records", &["types", "env", "security", "client", "admin", "schema", "registry-client"]),
    (
        "connect",
        &[
            "types",
            "protocol",
            "env",
            "java-regex",
            "config",
            "config-keys",
            "client",
            "admin",
            "schema",
            "registry-client",
        ],
    ),
    (
        "apply",
        &["types", "env", "security", "client", "admin", "registry", "registry-client", "connect"],
    ),
    (
        "cli",
        &[
            "types",
            "protocol",
            "env",
            "security",
            "config",
            "config-keys",
            "client",
            "admin",
            "registry-client",
            "records",
            "connect",
            "apply",
            "schema",
            "registry",
            "table",
        ],
    ),
    ("kafka-tools", &["types", "protocol", "env", "config", "security", "client", "admin", "cli"]),
    (
        "console",
        &[
            "types",
            "protocol",
            "env",
            "security",
            "client",
            "admin",
            "registry-client",
            "records",
            "connect",
            "schema",
            "registry",
        ],
    ),
    (
        "rest",
        &[
            "types",
            "env",
            "java-regex",
            "security",
            "client",
            "admin",
            "registry-client",
            "records",
            "schema",
            "registry",
        ],
    ),
    // The core and monitoring know no feature: neither `features` nor their pure crates.
    (
        "core",
        &[
            "types",
            "protocol",
            "env",
            "journal",
            "log",
            "metadata",
            "config",
            "config-keys",
            "controller",
            "coordinator",
            "peer",
            "raft",
            "net",
            "replication",
            "security",
        ],
    ),
    (
        "coordinator-runtime",
        &["core", "types", "protocol", "env", "journal", "log", "metadata", "coordinator", "peer"],
    ),
    (
        "features",
        &[
            "core",
            "replication",
            "coordinator-runtime",
            "table",
            "tier",
            "types",
            "protocol",
            "env",
            "journal",
            "log",
            "metadata",
            "config",
            "config-keys",
            "controller",
            "coordinator",
            "peer",
            "share",
            "mirror",
            "client",
            "security",
            "schema",
            "registry",
        ],
    ),
    (
        "monitoring",
        &[
            "core",
            "coordinator-runtime",
            "types",
            "protocol",
            "env",
            "journal",
            "log",
            "metadata",
            "config-keys",
            "controller",
            "coordinator",
            "peer",
            "raft",
            "net",
        ],
    ),
    (
        "broker",
        &[
            "core",
            "coordinator-runtime",
            "features",
            "monitoring",
            "types",
            "protocol",
            "env",
            "journal",
            "log",
            "metadata",
            "config",
            "config-keys",
            "controller",
            "coordinator",
            "peer",
            "raft",
            "net",
            "share",
            "security",
        ],
    ),
    // Its dependencies exist only in simulation builds and are not restricted.
    ("sim", &[]),
    (
        "server",
        &[
            "types",
            "protocol",
            "env",
            "config",
            "config-keys",
            "security",
            "journal",
            "log",
            "metadata",
            "coordinator",
            "registry",
            "raft",
            "net",
            "peer",
            "broker",
            "client",
            "admin",
            "registry-client",
            "connect",
            "apply",
            "cli",
            "console",
            "rest",
            "kafka-tools",
        ],
    ),
];

/// Pure crates: no async runtime, files, clock or random numbers.
const PURE: &[&str] = &[
    "types",
    "protocol",
    "config-keys",
    "java-regex",
    "security",
    "metadata",
    "planner",
    "controller",
    "coordinator",
    "replication",
    "share",
    "mirror",
    "table",
    "tier",
    "schema",
    "registry",
];
/// What a pure crate must not depend on.
const ACTING: &[&str] = &["tokio", "rustix", "chronik-env", "parking_lot", "rand", "tracing"];

/// The folders of `crates`, the lowest layer first.
const LAYERS: &[&str] =
    &["base", "storage", "decisions", "drivers", "assembly", "operations", "tools", "programs"];

/// A crate and its place.
struct Crate {
    name: String,
    /// The position in [`LAYERS`].
    layer: usize,
    /// Relative to the repository.
    folder: String,
}

pub fn faults(root: &Path) -> Vec<String> {
    let crates = crates(root);
    let mut faults = Vec::new();
    for (name, _) in ALLOWED {
        if !crates.iter().any(|found| found.name == *name) {
            faults.push(format!("crates: no layer has the crate {name}"));
        }
    }

    for Crate { name, layer, folder } in &crates {
        let Some((_, allowed)) = ALLOWED.iter().find(|(known, _)| known == name) else {
            faults.push(format!("{folder}: not in the table of allowed edges (xtask/src/deps.rs)"));
            continue;
        };
        let Ok(manifest) = std::fs::read_to_string(root.join(folder).join("Cargo.toml")) else {
            faults.push(format!("{folder}: no Cargo.toml"));
            continue;
        };

        for dependency in dependencies(&manifest) {
            if let Some(ours) = dependency.strip_prefix("chronik-") {
                let is_above =
                    crates.iter().any(|other| other.name == ours && other.layer > *layer);
                if is_above || !allowed.contains(&ours) {
                    faults.push(format!("{folder}: must not depend on {dependency}"));
                }
            }
            if PURE.contains(&name.as_str()) && ACTING.contains(&dependency.as_str()) {
                faults.push(format!("{folder}: a pure crate must not use {dependency}"));
            }
        }
    }
    faults
}

fn crates(root: &Path) -> Vec<Crate> {
    let mut crates = Vec::new();
    for (layer, layer_name) in LAYERS.iter().enumerate() {
        let Ok(entries) = std::fs::read_dir(root.join("crates").join(layer_name)) else { continue };
        for entry in entries.flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            let folder = format!("crates/{layer_name}/{name}");
            crates.push(Crate { name, layer, folder });
        }
    }
    crates
}

/// The names in `[dependencies]`. Dependencies of tests are not restricted.
fn dependencies(manifest: &str) -> Vec<String> {
    let mut names = Vec::new();
    let mut inside = false;
    for line in manifest.lines() {
        let line = line.trim();
        if line.starts_with('[') {
            inside = line == "[dependencies]";
            continue;
        }
        if inside
            && !line.is_empty()
            && let Some(name) = line.split(['.', '=', ' ']).next()
        {
            names.push(name.to_owned());
        }
    }
    names
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_real_dependencies_count() {
        let manifest =
            "[dependencies]\nbytes.workspace = true\nx = \"1\"\n[dev-dependencies]\ny = \"1\"";
        assert_eq!(super::dependencies(manifest), ["bytes", "x"]);
    }
}
