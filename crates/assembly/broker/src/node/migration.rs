//! The check at the start, whether data from before the previous release may be migrated.
//!
//! It runs before the node changes a file, so that after a refusal the earlier release can still start.
//!
//! **Not here:** the rules and the migration itself (`chronik-controller`).

use chronik_controller::check_migration;
use chronik_core::node::options::Options;
use chronik_env::Env;
use chronik_journal::{AcceptedDamage, JournalOptions, has_only_earlier_files};
use chronik_log::{OpenError, Volume};
use chronik_raft::StoredQuorum;

use crate::node::identity::DataDirectories;
use crate::node::journal_position::noted_durable_group;
use crate::node::start::{StartError, journal_dir, primary_dir, snapshot_dir};

/// Checks a node whose feature file lacks the level of the previous release. Early releases wrote no such file, and it
/// can be behind the metadata log, so that log decides.
pub(super) async fn check(
    env: &Env,
    options: &Options,
    data: &DataDirectories,
) -> Result<(), StartError> {
    let disk = &*env.disk;
    let journal_dir = journal_dir(options);
    let identity = data.cluster_id.zip(data.directories.first().copied());
    let Some((cluster_id, directory)) = identity else { return Ok(()) };

    // A file of the current format shows that this node has passed the check, or never needed it.
    if !has_only_earlier_files(disk, &journal_dir).map_err(OpenError::from)? {
        return Ok(());
    }

    let accepted = AcceptedDamage::load(disk, &journal_dir).map_err(StartError::Format)?;
    let mut journal =
        JournalOptions::new(journal_dir.clone(), cluster_id, options.node_id, directory);
    journal.direct = options.journal_direct_io;
    journal.durable_group = noted_durable_group(disk, primary_dir(options))?;
    journal.trial = Some(accepted);

    // Opening would create a directory that is new in the configuration.
    let mut log_dirs = data.shared();
    log_dirs.retain(|dir| disk.exists(dir));
    let storage_options = chronik_log::Options::new(log_dirs, journal);
    let (storage, ..) = Volume::open_stepped(env.clone(), storage_options)?;
    let snapshot_dir = snapshot_dir(options);
    let quorum = StoredQuorum::read(env, storage.clone(), &snapshot_dir, &journal_dir, &[]).await;

    // This unlocks the directories for the start. A journal that is not stepped writes nothing.
    storage.shutdown();

    let quorum = quorum?;
    Ok(check_migration(&options.controller(), quorum.image(), quorum.members().len())?)
}
