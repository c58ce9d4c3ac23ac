//! Entries of the metadata log as text, for the web console.
//!
//! **Invariant:** the text contains no credentials, and no values of settings and quotas, which require other rights.

use std::io;

use chronik_metadata::DiskSpeed;
use chronik_metadata::MetadataImage;
use chronik_metadata::record::{AccessControlEntry, Change, PartitionChange, WireUuid};
use chronik_raft::{CommittedEntry, EntryContent};
use chronik_types::{Offset, TopicId};

use crate::Node;

const ENTRIES_MAX: i64 = 25;
/// Further records of an entry are only counted.
const RECORDS_MAX: usize = 8;

/// An entry of the metadata log.
#[derive(Debug)]
pub struct MetadataEntry {
    /// The offset.
    pub offset: i64,
    /// The time of the request, or else the time at which this node appended it, in milliseconds since the Unix epoch.
    pub time: i64,
    /// One line for each record.
    pub changes: Vec<String>,
    /// For each line, the principal of the client that requested the change, if it is known.
    pub authors: Vec<Option<String>>,
}

impl Node {
    /// The last committed entries below the offset `end`, the newest first.
    pub fn metadata_entries(
        &self,
        end: i64,
    ) -> impl Future<Output = io::Result<Vec<MetadataEntry>>> + Send + use<> {
        let metadata = self.broker.metadata.clone();
        async move {
            let entries = metadata.committed_entries(Offset(end), ENTRIES_MAX).await?;
            let image = metadata.image();
            Ok(entries.iter().rev().map(|entry| describe_entry(entry, &image)).collect())
        }
    }
}

fn describe_entry(entry: &CommittedEntry, image: &MetadataImage) -> MetadataEntry {
    let mut time = entry.time.0;
    let lines = match &entry.content {
        EntryContent::NewLeader => vec![(format!("A leader began epoch {}", entry.epoch.0), None)],
        EntryContent::Voters(voters) => {
            vec![(format!("Changed the members; voters: {}", list(voters)), None)]
        }
        EntryContent::Changes(batch) => {
            time = batch.authors.first().map_or(time, |author| author.time_ms);
            let shown = batch.changes().take(RECORDS_MAX);
            let shown = shown.map(|(change, by)| (describe(change, image), by.map(str::to_owned)));
            let others = batch.records.len().saturating_sub(RECORDS_MAX);
            let others = (others > 0).then(|| (format!("… and {others} more"), None));
            shown.chain(others).collect()
        }
    };
    let (changes, authors) = lines.into_iter().unzip();
    MetadataEntry { offset: entry.offset.0, time, changes, authors }
}

fn describe(change: &Change, image: &MetadataImage) -> String {
    // A deleted topic has only its ID.
    let topic = |id: WireUuid| {
        let id = TopicId::from(id);
        image.topic(id).map_or_else(|| id.to_string(), |topic| topic.name.to_string())
    };
    let right = |entry: &AccessControlEntry| {
        format!("an access control entry of {} for {}", entry.principal, entry.resource)
    };
    let verb = |is_set: bool| if is_set { "Set" } else { "Removed" };
    match change {
        Change::NoOp(_) | Change::Counters(_) => "No change".to_owned(),
        Change::ClusterId(one) => format!("Created cluster {}", one.cluster_id),
        Change::FeatureLevel(one) => format!("Set feature {} to level {}", one.name, one.level),
        Change::RegisterBroker(one) => {
            format!("Registered broker {} in epoch {}", one.broker_id, one.broker_epoch)
        }
        Change::UnregisterBroker(one) => format!("Removed broker {}", one.broker_id),
        Change::FenceBroker(one) => format!("Fenced broker {}", one.broker_id),
        Change::UnfenceBroker(one) => format!("Unfenced broker {}", one.broker_id),
        Change::BrokerInControlledShutdown(one) => {
            format!("Began the shutdown of broker {}", one.broker_id)
        }
        Change::BrokerDisk(one) => {
            let faults = [
                (one.full, "full"),
                (one.stalled, "stalled"),
                (one.speed() == DiskSpeed::Slow, "slow"),
                (one.speed() == DiskSpeed::Excluded, "excluded as slow"),
                (one.speed() == DiskSpeed::Returning, "no longer excluded"),
                (one.cordoned, "cordoned"),
                (one.ignores_case, "case-insensitive"),
            ];
            let faults: Vec<_> =
                faults.iter().filter_map(|(holds, name)| holds.then_some(*name)).collect();
            let state =
                if faults.is_empty() { "usable again".to_owned() } else { faults.join(" and ") };
            format!("The disk of broker {} is {state}", one.broker.broker_id)
        }
        Change::QuorumRecovery(one) => format!("Recovered the quorum in epoch {}", one.term),
        Change::Topic(one) => {
            format!("Created topic {} with ID {}", one.name, TopicId::from(one.topic_id))
        }
        Change::Partition(one) => format!("Replaced {}-{}", topic(one.topic_id), one.partition),
        Change::AddPartitions(one) => {
            let count = one.replicas.len() / (one.replication_factor as usize).max(1);
            format!("Added partitions to {}: {count}", topic(one.topic_id))
        }
        Change::PartitionChange(one) => {
            format!("Changed {}-{}: {}", topic(one.topic_id), one.partition, changed_fields(one))
        }
        Change::PartitionChanges(all) => {
            format!("Changed further partitions: {}", all.positions.len())
        }
        Change::RemoveTopic(one) => format!("Deleted the topic with ID {}", topic(one.topic_id)),
        Change::Config(one) => {
            let resource =
                if one.resource_name.is_empty() { "all brokers" } else { &one.resource_name };
            format!("{} {} of {resource}", verb(one.value.is_some()), one.name)
        }
        Change::AppliedDefault(one) => match one.value {
            Some(value) => format!("Took {value} for {} from the files of the nodes", one.name),
            None => format!("Stopped taking {} from the files of the nodes", one.name),
        },
        Change::ProducerIds(one) => format!(
            "Gave the producer IDs below {} to broker {}",
            one.next_producer_id, one.broker_id
        ),
        Change::ScramCredential(one) => format!("Set a password of user {}", one.user),
        Change::RemoveScramCredential(one) => format!("Removed a password of user {}", one.user),
        Change::UnknownUserKey(_) => "Set the key for logins of unknown users".to_owned(),
        Change::CreateAcl(one) => format!("Created {}", right(one)),
        Change::DeleteAcl(one) => format!("Deleted {}", right(one)),
        Change::CreateRoleEntry(one) => match &one.member {
            Some(member) => format!("Added {member} to role {}", one.role),
            None => format!("Created role {}", one.role),
        },
        Change::DeleteRoleEntry(one) => match &one.member {
            Some(member) => format!("Removed {member} from role {}", one.role),
            None => format!("Deleted role {}", one.role),
        },
        Change::ClientQuota(one) => format!("{} a quota {}", verb(one.value.is_some()), one.key),
        Change::Mirror(one) => format!("Set version {} of mirror {}", one.version, one.name),
        Change::RemoveMirror(one) => format!("Deleted mirror {}", one.name),
        Change::MirroredTopic(one) => {
            format!("Set {} of mirror {} to {:?}", topic(one.topic_id), one.mirror, one.state())
        }
        Change::MirroredPartition(one) => {
            format!("Stored a report on the copy of {}-{}", topic(one.topic_id), one.partition)
        }
        Change::TierPointer(one) => format!(
            "Set the objects of {}-{} to the offsets from {} before {}",
            topic(one.topic_id),
            one.partition,
            one.log_start,
            one.end
        ),
        Change::ClearTier(one) => format!("Gave up the objects of {}", topic(one.topic_id)),
        Change::DeletedTopic(one) if one.next_catalog > 0 => {
            format!("Saved topic {} for a restore", one.name)
        }
        Change::DeletedTopic(one) if one.refuses_commits => {
            format!("Closed topic {} for commits", one.name)
        }
        Change::DeletedTopic(one) => format!("Closed topic {} for writes", one.name),
        Change::SavedState(one) => format!("Saved offsets of {}", topic(one.topic_id)),
        Change::ForgetDeletedTopic(one) => {
            format!("Removed the saved state of {}", topic(one.topic_id))
        }
        Change::TopicRestore(one) => format!("Set the state of the restore of {}", one.source_name),
        Change::ForgetTopicRestore(one) => {
            format!("Removed the record of the restore of {}", topic(one.topic_id))
        }
        Change::TableCommit(one) => {
            format!("Committed generation {} of table {}", one.pointer.generation, one.pointer.name)
        }
        Change::RemoveTable(one) => format!("Dropped table {}", one.name),
        Change::ConsoleSession(one) => format!("Stored a console session of {}", one.user),
        Change::RemoveConsoleSession(_) => "Ended a console session".to_owned(),
        Change::TableTokenKey(_) => "Set the key for the tokens of tables".to_owned(),
        Change::TierCatalog(one) => format!("Added catalog {}", one.number),
        Change::TierState(_) => "Changed the state of the cluster in the object store".to_owned(),
        Change::MirrorMark(one) => format!("{} a mark of mirror {}", verb(one.is_set), one.mirror),
    }
}

fn changed_fields(change: &PartitionChange) -> String {
    let leader = change
        .leader
        .map(|id| if id < 0 { "no leader".to_owned() } else { format!("leader {id}") });
    let lists = [
        ("replicas", &change.replicas),
        ("in sync", &change.isr),
        ("eligible leaders", &change.elr),
        ("adding", &change.adding_replicas),
        ("removing", &change.removing_replicas),
    ];
    let lists = lists
        .into_iter()
        .filter_map(|(name, brokers)| Some(format!("{name} {}", list(&brokers.as_ref()?.ids))));
    let epoch = change.leader_epoch.map(|epoch| format!("leader epoch {epoch}"));
    let loss = change.has_unaccepted_loss.map(|has_loss| {
        if has_loss { "records may be lost" } else { "the loss is accepted" }.to_owned()
    });
    leader.into_iter().chain(epoch).chain(lists).chain(loss).collect::<Vec<_>>().join("; ")
}

fn list(brokers: &[impl ToString]) -> String {
    match brokers {
        [] => "none".to_owned(),
        _ => brokers.iter().map(ToString::to_string).collect::<Vec<_>>().join(","),
    }
}
