//! `chronik config`: every key with its type, default, effective value and source.

use std::io::{self, Write as _};

use chronik_cli::{Align, Cell, Column, Exit, Global, NodeArgs, Output, print_error};
use chronik_config::{ConfigError, NodeConfig, Row, Sources, UnreadableConfig, rows};
use chronik_env::{Disk, RealDisk};
use serde::Serialize;

use crate::machine;

/// Error of loading the configuration.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NoConfig {
    #[error(transparent)]
    Unreadable(#[from] UnreadableConfig),
    #[error("--data-dir {0:?} is not Unicode")]
    DataDir(std::path::PathBuf),
    #[error("{}", list(.0))]
    Wrong(Vec<ConfigError>),
}

fn list(errors: &[ConfigError]) -> String {
    let mut text = String::from("invalid configuration:");
    for error in errors {
        text.push_str("\n  ");
        text.push_str(&error.to_string());
    }
    text.push_str("\n`chronik config` lists every key");
    text
}

/// Loads the configuration that the command line selects.
pub(crate) fn load(args: &NodeArgs) -> Result<NodeConfig, NoConfig> {
    let disk: &dyn Disk = &RealDisk;
    let data_dir = match &args.data_dir {
        Some(dir) => {
            let text = dir.to_str().ok_or_else(|| NoConfig::DataDir(dir.clone()))?;
            Some(text.to_owned())
        }
        None => None,
    };
    let mut sources = Sources {
        overrides: args.overrides.clone(),
        read_file: Some(|path| chronik_config::ConfigFile::read(&RealDisk, path)),
        data_dir,
        machine: machine::detect(disk),
        ..Sources::from_environment(disk, args.config.as_deref())?
    };
    let config = chronik_config::parse(&sources).map_err(NoConfig::Wrong)?;
    // The commands that use the directories report an error.
    let journal_dir = config.journal.dir.as_deref();
    let primary = chronik_broker::find_primary_directory(disk, &config.log_dirs, journal_dir);
    sources.primary_dir = primary.ok().map(|(primary, _)| primary);
    sources.machine.disk_bytes = machine::smallest_disk(disk, &config);
    chronik_config::parse(&sources).map_err(NoConfig::Wrong)
}

/// A key in the output.
#[derive(Serialize)]
struct ShownKey {
    key: &'static str,
    #[serde(rename = "type")]
    kind: &'static str,
    default: Option<&'static str>,
    value: Option<String>,
    source: String,
    doc: &'static str,
    /// The reason why the key has no effect.
    without_effect: Option<&'static str>,
}

impl From<Row> for ShownKey {
    fn from(row: Row) -> Self {
        let Row { key, kind, default, value, source, doc, without_effect } = row;
        Self { key, kind, default, value, source, doc, without_effect }
    }
}

const COLUMNS: [Column<ShownKey>; 6] = [
    Column { title: "KEY", align: Align::Left, cell: |row| row.key.into() },
    Column { title: "TYPE", align: Align::Left, cell: |row| row.kind.into() },
    Column { title: "DEFAULT", align: Align::Left, cell: |row| value(row.default) },
    Column { title: "VALUE", align: Align::Left, cell: |row| value(row.value.as_deref()) },
    Column { title: "SOURCE", align: Align::Left, cell: |row| row.source.as_str().into() },
    Column { title: "EFFECT", align: Align::Left, cell: effect },
];

fn effect(row: &ShownKey) -> Cell {
    row.without_effect
        .map_or("used".into(), |reason| format!("without effect, because {reason}").into())
}

/// An empty value differs from a missing one.
fn value(value: Option<&str>) -> Cell {
    Cell::known(value.map(|value| if value.is_empty() { "\"\"" } else { value }))
}

/// Prints the configuration.
pub(crate) fn run(args: &NodeArgs, global: &Global) -> Exit {
    let config = match load(args) {
        Ok(config) => config,
        Err(error) => {
            print_error(&error);
            return Exit::Configuration;
        }
    };
    let rows: Vec<ShownKey> = rows(&config).into_iter().map(ShownKey::from).collect();
    let printed = Output::new(global).rows(&COLUMNS, &rows);
    for notice in &config.notices {
        // Standard error can be closed.
        let _ = writeln!(io::stderr(), "warning: {notice}");
    }
    chronik_cli::finish(printed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_values_differ_from_missing_ones() {
        assert_eq!(
            [None, Some(""), Some("x")].map(value),
            [Cell::known(None::<&str>), "\"\"".into(), "x".into()]
        );
    }
}
