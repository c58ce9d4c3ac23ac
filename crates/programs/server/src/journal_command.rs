//! `chronik journal`: inspect the journals of a stopped node, and skip damaged parts.

mod losses;

use std::{
    io::{self, BufWriter, Write},
    path::PathBuf,
};

use chronik_broker::{
    JournalSkip, MetaProperties, VOLUME_JOURNAL, find_journal, find_primary_directory,
    noted_durable_group, rebuild_flush_records,
};
use chronik_cli::{Exit, JournalCommand, NodeArgs, print_error};
use chronik_config::NodeConfig;
use chronik_env::{Disk, Env, RealDisk};
use chronik_journal::SkipPlan;
use chronik_types::BrokerId;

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
    #[error(
        "{path} belongs to node.id {found}, not {expected}; pass the `--config` of that node, or add `--override node.id={found}`"
    )]
    OtherNode { path: PathBuf, found: BrokerId, expected: BrokerId },
    #[error("{0}: the file is missing or has no cluster.id; restore it")]
    NoClusterId(PathBuf),
    #[error(
        "intact records behind the damage can be the only copy; add --keep-later-records to keep them, or --drop-later-records to copy what the other replicas have"
    )]
    NoChoice,
    #[error(transparent)]
    Journal(#[from] chronik_journal::JournalOpenError),
}

/// Runs a journal command.
pub(crate) fn run(command: &JournalCommand) -> Exit {
    let done = match command {
        JournalCommand::Inspect(node) => inspect(&RealDisk, node),
        JournalCommand::Skip { node, dry_run, keep_later_records, drop_later_records } => {
            let keeps_uncertain =
                (*keep_later_records || *drop_later_records).then_some(*keep_later_records);
            skip(node, *dry_run, keeps_uncertain)
        }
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
    // The journal of a lost primary directory can still be listed.
    let primary = find_primary_directory(disk, &config.log_dirs, config.journal.dir.as_deref());
    let durable_group = primary.map_or(Ok(0), |(data, _)| noted_durable_group(disk, &data))?;
    let others = volumes(disk, &config).map(|data| (data.join(VOLUME_JOURNAL), 0));

    let mut out = BufWriter::new(io::stdout().lock());
    let mut open = true;
    for (dir, durable_group) in [(dir, durable_group)].into_iter().chain(others) {
        chronik_journal::inspect(disk, &dir, durable_group, &mut |item| {
            // A closed pipe, as with `head`, is not an error.
            open = open && writeln!(out, "{item}").is_ok();
        })?;
    }
    let _ = out.flush();
    Ok(())
}

/// `keeps_uncertain` is `None` if the operator has not chosen.
fn skip(
    node: &NodeArgs,
    is_dry_run: bool,
    keeps_uncertain: Option<bool>,
) -> Result<(), JournalError> {
    let env = Env::real();
    let (config, dir) = journal(&*env.disk, node)?;
    let journals = find_damage(&env, &config, dir.clone())?;
    // A closed pipe is not an error.
    let print = |text: &str| _ = writeln!(io::stdout(), "{text}");
    if journals.iter().all(|journal| journal.damage.is_empty()) {
        print("no damage found");
        return Ok(());
    }

    let failed = |error| JournalError::Io { path: dir.clone(), error };
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(failed)?;
    let skip =
        runtime.block_on(JournalSkip::plan(env, &config, journals, keeps_uncertain == Some(true)));
    if !is_dry_run {
        if keeps_uncertain.is_none() && skip.needs_choice() {
            print(&losses::describe(&skip, true));
            return Err(JournalError::NoChoice);
        }
        runtime.block_on(skip.carry_out()).map_err(failed)?;
    }
    print(&losses::describe(&skip, is_dry_run));
    Ok(())
}

/// Reads the primary journal in `dir`, and then those of the other volumes.
fn find_damage(
    env: &Env,
    config: &NodeConfig,
    dir: PathBuf,
) -> Result<Vec<SkipPlan>, JournalError> {
    let disk = &*env.disk;
    let (primary, _) =
        find_primary_directory(disk, &config.log_dirs, config.journal.dir.as_deref())?;
    let lock = primary.join(LOCK);
    let _locked = disk.lock_exclusive(&lock).map_err(|error| match error.kind() {
        io::ErrorKind::WouldBlock => JournalError::Running(lock.clone()),
        _ => JournalError::Io { path: lock.clone(), error },
    })?;
    let mut journals = Vec::new();
    let shares_journal =
        |data: &&PathBuf| disk.exists(data) && !disk.exists(&data.join(VOLUME_JOURNAL));
    let shared: Vec<PathBuf> = config.log_dirs.iter().filter(shares_journal).cloned().collect();
    let others =
        volumes(disk, config).map(|data| (data, data.join(VOLUME_JOURNAL), vec![data.clone()]));
    for (data, dir, data_dirs) in [(&primary, dir, shared)].into_iter().chain(others) {
        let properties = MetaProperties::read(disk, data)?;
        // The journal would only say that it belongs to another node, which suggests swapped disks.
        if let Some(found) = &properties
            && found.node_id != config.node_id
        {
            let path = MetaProperties::path(data);
            return Err(JournalError::OtherNode {
                path,
                found: found.node_id,
                expected: config.node_id,
            });
        }

        let identity = properties.and_then(|found| Some((found.cluster_id?, found.directory_id)));
        let (cluster_id, directory_id) =
            identity.ok_or_else(|| JournalError::NoClusterId(MetaProperties::path(data)))?;
        let mut options =
            chronik_journal::JournalOptions::new(dir, cluster_id, config.node_id, directory_id);
        options.file_bytes = config.journal.file_bytes;
        options.max_bytes = config.journal.max_bytes;
        if *data == primary {
            options.durable_group = noted_durable_group(disk, data)?;
        }
        journals.push(SkipPlan::new(disk, &options, &|logs| {
            rebuild_flush_records(env, &data_dirs, logs).map_err(io::Error::other)
        })?);
    }
    Ok(journals)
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
