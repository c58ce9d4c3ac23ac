//! `chronik profile`: named clusters.

use std::{collections::BTreeMap, path::PathBuf};

use clap::{Args, Subcommand};
use serde::Serialize;

use crate::{
    args::Global,
    columns::{Align, Cell, Column},
    exit::Exit,
    failure::{Failure, Result},
    output::Output,
    profile::{Profile, Profiles, Protection},
    security,
    settings::parse_assignment,
};

/// Size limit of an imported file.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Arguments of `profile`.
#[derive(Args, Debug)]
pub struct ProfileArgs {
    #[command(subcommand)]
    command: ProfileCommand,
    /// Show the profiles after the change, but do not save them
    #[arg(long, global = true)]
    dry_run: bool,
}

/// A command for profiles.
#[derive(Debug, Subcommand)]
enum ProfileCommand {
    /// List profiles
    #[command(visible_alias = "ls")]
    List,
    /// Use a profile for all following commands
    Use {
        /// The profile
        name: String,
    },
    /// Create or change a profile; `--bootstrap` sets its cluster
    Set(SetArgs),
    /// Delete a profile
    #[command(visible_alias = "rm")]
    Delete {
        /// The profile
        name: String,
    },
    /// Create a profile from a configuration file of rpk, kcat or a Java client
    Import {
        /// The file, such as rpk.yaml, kcat.conf or client.properties
        file: PathBuf,
        /// Name of the profile
        #[arg(long, default_value = "default")]
        name: String,
    },
}

/// Arguments of `profile set`.
#[derive(Args, Debug)]
struct SetArgs {
    /// The profile
    name: String,
    /// Restriction of changes: protected asks before every change, read-only rejects them
    #[arg(long, value_name = "LEVEL")]
    protection: Option<Protection>,
    /// Set a Kafka client property; without value, remove it
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = parse_assignment)]
    changes: Vec<(String, String)>,
}

#[derive(Debug, Serialize)]
struct Listed {
    profile: String,
    current: bool,
    bootstrap: String,
    protection: Protection,
}

const COLUMNS: [Column<Listed>; 4] = [
    Column { title: "PROFILE", align: Align::Left, cell: |row| row.profile.as_str().into() },
    Column {
        title: "CURRENT",
        align: Align::Left,
        cell: |row| Cell::known(row.current.then_some("yes")),
    },
    Column { title: "BOOTSTRAP", align: Align::Left, cell: |row| row.bootstrap.as_str().into() },
    Column {
        title: "PROTECTION",
        align: Align::Left,
        cell: |row| match row.protection {
            Protection::None => Cell::known(None::<String>),
            Protection::Protected => "protected".into(),
            Protection::ReadOnly => "read-only".into(),
        },
    },
];

/// Runs without the settings of a profile, which can be wrong.
pub(crate) fn run(global: &Global, args: &ProfileArgs) -> Result<()> {
    let env = chronik_env::Env::real();
    let output = Output::new(global);
    let mut profiles = Profiles::read(&env)?;
    match &args.command {
        ProfileCommand::List => return list(&output, &profiles),
        ProfileCommand::Use { name } => {
            profiles.get(name)?;
            profiles.current = Some(name.clone());
            if !args.dry_run {
                output.note(&format!("Commands now use {name}."));
            }
        }
        ProfileCommand::Set(args) => set(global, &mut profiles, args)?,
        ProfileCommand::Delete { name } => {
            profiles.get(name)?;
            profiles.profiles.remove(name);
            profiles.current = profiles.current.take().filter(|current| current != name);
        }
        ProfileCommand::Import { file, name } => {
            let read = env.disk.read(file, FILE_BYTES_MAX);
            let text = read.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).map_err(
                |error| Failure::new(Exit::NotFound, format!("{}: {error}", file.display())),
            )?;
            let profile = import(&text).ok_or_else(|| {
                let message = format!("{} contains no broker addresses", file.display());
                Failure::new(Exit::Configuration, message)
                    .help("Expected `brokers:` (rpk), or `bootstrap.servers=` (Java, kcat).")
            })?;
            output.note(&format!("Profile {name}: {}", profile.bootstrap));
            profiles.profiles.insert(name.clone(), profile);
        }
    }
    if profiles.current.is_none() && profiles.profiles.len() == 1 {
        profiles.current = profiles.profiles.keys().next().cloned();
    }
    if args.dry_run {
        list(&output, &profiles)?;
        output.note("Nothing was changed.");
        return Ok(());
    }
    profiles.write(&env)
}

fn list(output: &Output, profiles: &Profiles) -> Result<()> {
    let row = |(name, profile): (&String, &Profile)| Listed {
        profile: name.clone(),
        current: profiles.current.as_ref() == Some(name),
        bootstrap: profile.bootstrap.clone(),
        protection: profile.protection,
    };
    let listed: Vec<Listed> = profiles.profiles.iter().map(row).collect();
    if listed.is_empty() {
        output.note("No profiles. `chronik profile set NAME --bootstrap HOST:PORT` creates one.");
    }
    output.rows(&COLUMNS, &listed)
}

fn set(global: &Global, profiles: &mut Profiles, args: &SetArgs) -> Result<()> {
    let existing = profiles.profiles.get(&args.name).cloned();
    let mut profile = match (existing, &global.bootstrap) {
        (Some(profile), _) => profile,
        (None, Some(_)) => Profile::default(),
        (None, None) => {
            return Err(Failure::usage("a new profile needs `--bootstrap HOST:PORT`"));
        }
    };
    if let Some(bootstrap) = &global.bootstrap {
        profile.bootstrap.clone_from(bootstrap);
    }
    profile.protection = args.protection.unwrap_or(profile.protection);
    for (key, value) in &args.changes {
        match value.is_empty() {
            true => profile.properties.remove(key),
            false => profile.properties.insert(key.clone(), value.clone()),
        };
    }
    profiles.profiles.insert(args.name.clone(), profile);
    Ok(())
}

/// Reads the broker addresses of a configuration file, and the properties for TLS and SASL.
fn import(text: &str) -> Option<Profile> {
    let from_rpk = || {
        let bootstrap = rpk_brokers(text).filter(|brokers| !brokers.is_empty())?;
        Some((bootstrap, BTreeMap::new()))
    };
    let (bootstrap, properties) = properties(text).or_else(from_rpk)?;
    Some(Profile { bootstrap, protection: Protection::None, properties })
}

/// The addresses and properties in a file with lines `key=value`. librdkafka also accepts
/// `metadata.broker.list`.
fn properties(text: &str) -> Option<(String, BTreeMap<String, String>)> {
    let pairs = text.lines().filter_map(|line| line.trim().split_once('='));
    let pairs = pairs.map(|(key, value)| (key.trim().to_owned(), value.trim().to_owned()));
    let mut pairs: BTreeMap<String, String> = pairs.collect();
    let addresses = ["bootstrap.servers", "metadata.broker.list"];
    let bootstrap = addresses.iter().find_map(|key| pairs.remove(*key))?;
    pairs.retain(|key, _| security::PROPERTIES.contains(&key.as_str()));
    Some((bootstrap, pairs))
}

/// The addresses in rpk.yaml: those of the current profile, or of the older `rpk.kafka_api` section.
fn rpk_brokers(text: &str) -> Option<String> {
    let file: serde_json::Value = serde_saphyr::from_str(text).ok()?;
    let current = file.get("current_profile");
    let profiles = file.get("profiles").and_then(|profiles| profiles.as_array());
    let profile = profiles.and_then(|profiles| {
        let is_current = |profile: &&serde_json::Value| profile.get("name") == current;
        profiles.iter().find(is_current).or_else(|| profiles.first())
    });
    let section = profile.or_else(|| file.get("rpk"))?.get("kafka_api")?;
    let brokers = section.get("brokers")?.as_array()?;
    let brokers: Vec<&str> = brokers.iter().filter_map(|broker| broker.as_str()).collect();
    Some(brokers.join(","))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_other_tools_are_imported() {
        let rpk = "current_profile: b\nprofiles:\n- name: a\n  kafka_api:\n    brokers: [a:1]\n\
                   - name: b\n  kafka_api:\n    brokers:\n    - b:1\n    - b:2\n";
        for (text, expected) in [
            ("# comment\nbootstrap.servers = a:1,b:2\nacks=all\n", "a:1,b:2"),
            ("metadata.broker.list=a:1", "a:1"),
            (rpk, "b:1,b:2"),
            ("rpk:\n  kafka_api:\n    brokers:\n    - a:1\n", "a:1"),
        ] {
            assert_eq!(import(text).map(|profile| profile.bootstrap).as_deref(), Some(expected));
        }
        assert_eq!(import("acks=all"), None);
        let text = "acks=all\nbootstrap.servers=a:1\nsecurity.protocol = SSL";
        let imported = import(text).unwrap().properties;
        assert_eq!(imported, BTreeMap::from([("security.protocol".into(), "SSL".into())]));
    }
}
