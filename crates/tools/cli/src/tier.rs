//! `chronik tier`: topics in an object store, and the restore of a cluster from it.
//!
//! **Invariant:** every text that can come from the store is printed without its control characters.

mod restore;
mod status;
mod sync;

use std::fmt::Write as _;

use chronik_admin::tables;
use chronik_admin::tier::{self, Cause, LostOffsets, Status, Verification};
use chronik_client::{Client, Topics};
use chronik_types::ErrorCode;
use clap::{Args, Subcommand};
use clap_complete::ArgValueCandidates;

use crate::{
    completion,
    config::ChangeArgs,
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::plain,
    progress::ProgressLine,
    records::highlight::printable,
    table,
    topic::require,
    units::{bytes, plural},
};

/// The remedy for topics that are not in the backup.
pub(crate) const BACK_UP_AGAIN: &str = "To back one up, run `chronik config unset topic/NAME \
                                        remote.storage.enable remote.log.copy.disable`.";

/// A command for tiered storage and backup.
#[derive(Debug, Subcommand)]
pub enum TierCommand {
    /// Show the local, remote and pending bytes of topics, and each fault; `-f wide` adds the partitions
    Status(Selection),
    /// List the catalogs in the store, from which a cluster can be restored
    Catalogs {
        /// All catalogs of this cluster [default: the newest one of each cluster]
        cluster_id: Option<String>,
    },
    /// Check that the objects of topics and the files of their tables exist and are intact
    Verify {
        /// The topics.
        #[command(flatten)]
        selection: Selection,
        /// Download all objects and check their CRCs, not only their trailers
        #[arg(long)]
        deep: bool,
    },
    /// Upload all records now, and return when everything up to now is in the backup
    Sync(sync::SyncArgs),
    /// Fill this empty cluster with the topics, groups, schemas and ACLs of another one in the store
    Restore(restore::RestoreArgs),
    /// Let consumers skip exactly the offsets of a topic whose objects are lost, and that the disks do not have
    GiveUp {
        /// The topic
        #[arg(add = ArgValueCandidates::new(completion::topics))]
        topic: String,
        /// Only show the lost offsets
        #[arg(long)]
        dry_run: bool,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
    /// Make this cluster the owner of all objects under its ID; it then deletes those that it does not know
    Claim(ChangeArgs),
}

/// The topics of a command.
#[derive(Args, Debug)]
pub struct Selection {
    /// Only these topics
    #[arg(value_name = "TOPIC", add = ArgValueCandidates::new(completion::topics))]
    topics: Vec<String>,
}

impl Selection {
    /// Fails unless each named topic is in the store.
    async fn read(&self, client: &Client) -> Result<Status> {
        let names: Vec<_> = self.topics.iter().map(String::as_str).collect();
        require(client, &names).await?;
        let status = tier::status(client, Some(&*names).filter(|names| !names.is_empty())).await?;

        let is_stored = |name: &str| status.topics.iter().any(|topic| topic.name == name);
        let Some(name) = names.iter().find(|name| !is_stored(name)) else { return Ok(status) };
        let help = match status.backup {
            true => BACK_UP_AGAIN.to_owned(),
            false => {
                format!("`chronik config set topic/{name} remote.storage.enable=true` tiers it.")
            }
        };
        let message = format!("topic {name} is not in the object store");
        Err(Failure::new(Exit::NotFound, message).help(help))
    }
}

pub(crate) async fn run(context: &Context, command: &TierCommand) -> Result<()> {
    let client = &context.client().await?;
    let result = match command {
        TierCommand::Status(selection) => status::run(context, client, selection).await,
        TierCommand::Catalogs { cluster_id } => {
            status::catalogs(context, client, cluster_id.as_deref()).await
        }
        TierCommand::Verify { selection, deep } => verify(context, client, selection, *deep).await,
        TierCommand::Sync(args) => sync::run(context, client, args).await,
        TierCommand::Restore(args) => restore::run(context, client, args).await,
        TierCommand::GiveUp { topic, dry_run, yes } => {
            give_up(context, client, topic, *dry_run, *yes).await
        }
        TierCommand::Claim(options) => claim(context, client, options).await,
    };
    result.map_err(|failure| Failure { message: plain(&failure.message), ..failure })
}

async fn verify(
    context: &Context,
    client: &Client,
    selection: &Selection,
    is_deep: bool,
) -> Result<()> {
    let status = selection.read(client).await?;
    require_store(&status)?;
    let mut result = {
        let progress = ProgressLine::counting(context, "Checking", "partitions");
        let show = |done, total| progress.set(done as u64, total as u64);
        tier::verify(client, &status.topics, is_deep, show).await?
    };
    let unchecked = verify_tables(context, client, selection, is_deep, &mut result).await?;

    context.output.object(&result, || report(&result, is_deep))?;

    let total = result.tables + unchecked.len();
    Failure::summary(unchecked, total)?;
    match result.faults.len() {
        0 => Ok(()),
        faults => Err(Failure::other(format!("the store has {}", plural(faults, "fault")))),
    }
}

/// The checked amount, and all faults with their remedies.
fn report(result: &Verification, is_deep: bool) -> String {
    let objects = plural(usize::try_from(result.objects).unwrap_or(0), "object");
    let size = bytes(result.bytes);
    let partitions = plural(result.partitions, "partition");
    let part = if is_deep { "all bytes" } else { "the trailers" };
    let faults = match result.faults.as_slice() {
        [] => "No fault.\n".to_owned(),
        faults => causes(faults, usize::MAX),
    };
    let files = plural(usize::try_from(result.table_files).unwrap_or(0), "file");
    let tables = match result.tables {
        0 => String::new(),
        count => format!(", and {files} of {}", plural(count, "table")),
    };
    format!("Checked {part} of {objects} ({size}) in {partitions}{tables}.\n{faults}")
}

/// Adds the tables of the selected topics to a verification. Returns the failures of those that were not checked.
async fn verify_tables(
    context: &Context,
    client: &Client,
    selection: &Selection,
    is_deep: bool,
    result: &mut Verification,
) -> Result<Vec<Failure>> {
    let mut selected = match tables::status(client, None).await {
        Err(error) if error.code() == Some(ErrorCode::UnsupportedVersion) => Vec::new(),
        catalog => catalog?.tables,
    };
    selected.retain(|table| selection.topics.is_empty() || selection.topics.contains(&table.name));

    let (checked, failures) = table::damage::check_all(context, client, selected, is_deep).await;
    for (table, verified) in checked {
        result.tables += 1;
        result.table_files += verified.files;
        result.faults.extend(verified.faults.into_iter().map(|fault| Cause {
            kind: "damaged_table_file".to_owned(),
            topic: Some(table.name.clone()),
            text: fault.text,
            remedy: format!(
                "`chronik table verify {}{}` shows the remedies.",
                table.name,
                if is_deep { " --deep" } else { "" }
            ),
            ..Cause::default()
        }));
    }
    Ok(failures)
}

async fn give_up(
    context: &Context,
    client: &Client,
    name: &str,
    is_dry_run: bool,
    is_confirmed: bool,
) -> Result<()> {
    let status = Selection { topics: vec![name.to_owned()] }.read(client).await?;
    let Some(topic) = status.topics.first() else { return Ok(()) };
    let lost = tier::lost(client, topic).await?;
    if lost.is_empty() {
        let text = "No lost offsets are known. `chronik tier verify --deep` also finds wrong \
                    bytes inside objects.\n";
        return context.output.object(&lost, || text.to_owned());
    }

    let mut list = String::new();
    for LostOffsets { topic, partition, first, last } in &lost {
        let _ = writeln!(list, "{topic}-{partition}: offsets {first} to {last}");
    }
    let effect = format!(
        "{list}Consumers will skip these offsets. Their objects cannot be put back afterwards."
    );
    if is_dry_run {
        return context.output.object(&lost, || format!("{effect}\nNothing was changed.\n"));
    }

    context.confirm_loss(&effect, "give up", is_confirmed)?;
    // Each request names a confirmed range. Offsets that were lost since need a new confirmation.
    for part in &lost {
        tier::give_up(client, topic, part).await?;
    }
    context.output.object(&lost, || format!("{list}Gave up these offsets.\n"))?;

    match tier::lost(client, topic).await?.len() {
        0 => Ok(()),
        _ => {
            Err(Failure::new(Exit::Partial, "more offsets are lost").help("Run the command again."))
        }
    }
}

async fn claim(context: &Context, client: &Client, options: &ChangeArgs) -> Result<()> {
    let status = tier::status(client, Some(&[])).await?;
    let url = line(require_store(&status)?);
    let id = own_id(client).await?;
    let effect = format!(
        "Make this cluster the owner of the objects under its ID {id} in {url}.\n\
         After remote.log.delete.delay.ms, it deletes all of them that it does not know. This \
         cannot be undone.\n\
         Any other cluster with this ID stops its uploads, and loses the records that only it \
         has uploaded.\n\
         A cluster that has taken over this one in a restore loses the restored records that \
         this one deletes.\n\
         If this is a new cluster with the ID of a lost one, this deletes the backup: give it \
         another cluster.id,\n\
         and use `chronik tier restore` instead."
    );
    if options.dry_run {
        return context.show_dry_run(&effect);
    }

    context.confirm_loss(&effect, "claim", options.yes)?;
    tier::claim(client).await?;
    context.output.message(&format!(
        "This cluster owns the objects under {id} in {url}, and will delete those that it does \
         not know.\n\
         Records on the disks that the store lacks are uploaded again; `chronik tier status` \
         shows the progress.\n"
    ))
}

/// The lines that name the topics which the backup leaves out, if there are any.
fn not_backed_up(status: &Status) -> String {
    if status.not_backed_up.is_empty() {
        return String::new();
    }
    let names = Vec::from_iter(status.not_backed_up.iter().map(|name| line(name))).join(", ");
    format!("Not backed up: {names}.\n  {BACK_UP_AGAIN}\n")
}

async fn own_id(client: &Client) -> Result<String> {
    Ok(client.metadata(Topics::None).await?.cluster_id.unwrap_or_default())
}

/// The URL of the store.
fn require_store(status: &Status) -> Result<&str> {
    status.url.as_deref().ok_or_else(|| {
        Failure::other("the cluster has no object store")
            .help("Set remote.log.storage.url on all nodes.")
    })
}

/// One line without control characters.
fn line(text: &str) -> String {
    printable(text.as_bytes())
}

/// At most `limit` of the adjacent causes with the same remedy, followed by it.
fn causes(causes: &[Cause], limit: usize) -> String {
    let mut text = String::new();
    for same in causes.chunk_by(|a, b| a.remedy == b.remedy) {
        for cause in same.iter().take(limit) {
            let place = match (&cause.topic, cause.partition, cause.node) {
                (Some(topic), Some(partition), _) => format!("{topic}-{partition}: "),
                (Some(topic), None, _) => format!("{topic}: "),
                (None, _, Some(node)) => format!("Node {node}: "),
                (None, _, None) => String::new(),
            };
            let _ = writeln!(text, "{}", line(&(place + &cause.text)));
        }
        if let others @ 1.. = same.len().saturating_sub(limit) {
            let _ = writeln!(text, "The same for {others} more.");
        }
        text.extend(same.first().map(|cause| format!("  {}\n", line(&cause.remedy))));
    }
    text
}
