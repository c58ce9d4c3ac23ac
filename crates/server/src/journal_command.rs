//! `chronik journal`: inspect the journals of a stopped node, and skip damaged parts.

use std::{
    io::{self, BufWriter, Write},
    path::PathBuf,
};

use chronik_broker::{MetaProperties, VOLUME_JOURNAL, find_journal, find_primary_directory};
use chronik_cli::{Exit, JournalCommand, NodeArgs, print_error};
use chronik_config::NodeConfig;
use chronik_env::{Disk, RealDisk};

use crate::config_command::{self, NoConfig};

/// The file that a running node holds locked.
const LOCK: &str = ".lock";

#[derive(Debug, thiserror::Error)]
enum JournalError {
    #[error(transparent)]
    Config(#[from] NoConfig),
    #[error("{0}: no journal found; set its location with `--data-dir` or `--config`")]
    NoJournal(PathBuf),
    #[error("{path}: {error}")]
    Io { path: PathBuf, error: io::Error },
    #[error("{0}: the node is running; stop it first")]
    Running(PathBuf),
    #[error(transparent)]
    Identity(#[from] chronik_broker::IdentityError),
    #[error("{0}: the file is missing or has no cluster.id; restore it")]
    NoClusterId(PathBuf),
    #[error(transparent)]
    Journal(#[from] chronik_journal::JournalOpenError),
}

/// Runs a journal command.
pub(crate) fn run(command: &JournalCommand) -> Exit {
    let done = match command {
        JournalCommand::Inspect(node) => inspect(&RealDisk, node),
        JournalCommand::Skip(node) => skip(&RealDisk, node),
    };
    match done {
        Ok(()) => Exit::Done,
        Err(error) => {
            print_error(&error);
            if matches!(error, JournalError::Config(_)) {
                Exit::Configuration
            } else {
                Exit::Failed
            }
        }
    }
}

fn inspect(disk: &dyn Disk, node: &NodeArgs) -> Result<(), JournalError> {
    let (config, dir) = journal(disk, node)?;
    let mut out = BufWriter::new(io::stdout().lock());
    let mut open = true;
    for dir in [dir].into_iter().chain(volumes(disk, &config).map(|data| data.join(VOLUME_JOURNAL)))
    {
        chronik_journal::inspect(disk, &dir, &mut |item| {
            // A closed pipe, as with `head`, is not an error.
            open = open && writeln!(out, "{item}").is_ok();
        })?;
    }
    let _ = out.flush();
    Ok(())
}

fn skip(disk: &dyn Disk, node: &NodeArgs) -> Result<(), JournalError> {
    let (config, dir) = journal(disk, node)?;
    let (data, _) = find_primary_directory(disk, &config.log_dirs, config.journal.dir.as_deref())?;
    let lock = data.join(LOCK);
    let locked = disk.lock_exclusive(&lock).map_err(|error| match error.kind() {
        io::ErrorKind::WouldBlock => JournalError::Running(lock.clone()),
        _ => JournalError::Io { path: lock.clone(), error },
    })?;
    let mut skipped = Vec::new();
    let others = volumes(disk, &config).map(|data| (data, data.join(VOLUME_JOURNAL)));
    for (data, dir) in [(&data, dir)].into_iter().chain(others) {
        let properties = MetaProperties::read(disk, data)?;
        let identity = properties.and_then(|found| Some((found.cluster_id?, found.directory_id)));
        let (cluster_id, directory_id) =
            identity.ok_or_else(|| JournalError::NoClusterId(MetaProperties::path(data)))?;
        let mut options =
            chronik_journal::JournalOptions::new(dir, cluster_id, config.node_id, directory_id);
        options.file_bytes = config.journal.file_bytes;
        options.max_bytes = config.journal.max_bytes;
        skipped.extend(chronik_journal::skip_damage(disk, &options)?);
    }
    drop(locked);
    // A closed pipe is not an error.
    let mut out = io::stdout().lock();
    if skipped.is_empty() {
        let _ = writeln!(out, "no damage found");
    }
    for damage in skipped {
        let _ = writeln!(out, "skipped: {damage}");
    }
    Ok(())
}

/// The data directories with a journal of their own.
fn volumes<'a>(disk: &'a dyn Disk, config: &'a NodeConfig) -> impl Iterator<Item = &'a PathBuf> {
    config.log_dirs.iter().filter(|dir| disk.exists(&dir.join(VOLUME_JOURNAL)))
}

/// The directory of the primary journal that the command line selects.
fn journal(disk: &dyn Disk, node: &NodeArgs) -> Result<(NodeConfig, PathBuf), JournalError> {
    let config = config_command::load(node)?;
    if let Some(found) = find_journal(disk, &config.log_dirs, config.journal.dir.as_deref())? {
        return Ok((config, found.dir));
    }
    // Damage can have erased all headers.
    let defaults = config.log_dirs.iter().map(|dir| dir.join("journal"));
    let dirs = config.journal.dir.clone().map_or_else(|| defaults.collect(), |dir| vec![dir]);
    match dirs.iter().find(|dir| disk.exists(dir)) {
        Some(dir) => Ok((config, dir.clone())),
        None => Err(JournalError::NoJournal(dirs.into_iter().next().unwrap_or_default())),
    }
}
