//! AlterMirror: all changes of a mirror, both those of operators and those of the brokers that copy.
//!
//! **Invariants**
//! - A topic is created together with its mark, and its state only advances.
//! - Each change can be repeated after an unknown outcome.
//!
//! **Not here:** requests to the source, and the conditions of a promotion (the broker).

mod cutover;
mod declarations;
mod rights;
#[cfg(test)]
pub(crate) mod tests;
mod topics;

use chronik_metadata::record::{
    self, Change, FinalOffset, Halt, Marked, RemoveMirror, RemoveTopic,
};
use chronik_security::acl::{Acl, RoleEntry};
use chronik_security::quota::EntityPart;
use chronik_types::{ErrorCode, LeaderEpoch, PartitionId, TopicId, TopicPartition, Uuid};

pub use self::declarations::{Declaration, ExemptionMarks, is_of_moved_topic};
pub(super) use self::topics::TopicCreation;
use crate::deletions::check_unprotected;
use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;
use crate::mirrors::{check_mirror_name, mark};

/// The distance between the leader epoch of a mirrored partition and that of its source. Each election in the source
/// uses up a part of it. Simulations have too few elections for the usual distance.
pub const LEADER_EPOCH_STEP: i32 = if cfg!(chronik_sim) { 3 } else { 1_000 };
/// Each mirror has tasks and connections on each broker.
const MIRRORS_MAX: usize = 32;

/// A change of a mirror.
#[derive(Clone, Debug)]
pub struct AlterMirror {
    /// The name of the mirror.
    pub name: String,
    /// Its ID, so that a late change does not affect the next mirror with this name.
    pub id: Uuid,
    /// The change.
    pub change: MirrorChange,
}

/// The kinds of changes. Topics of other mirrors, and those in an unsuitable state, are skipped.
#[derive(Clone, Debug)]
pub enum MirrorChange {
    /// Creates the mirror with version 0, or replaces the definition with the version before this one.
    Define(Box<record::Mirror>),
    /// Deletes the mirror, if all its topics are promoted.
    Delete,
    /// Creates topics, or adds their partitions and changes their settings.
    CopyTopics(Vec<CopiedTopic>),
    /// Deletes topics that are not promoted.
    DeleteTopics(Vec<TopicId>),
    /// Creates entries with a mark (`true`), or deletes marked ones.
    CopyAcls(Vec<(Acl, bool)>),
    /// Creates roles and members with a mark (`true`), or deletes marked ones.
    CopyRoles(Vec<(RoleEntry, bool)>),
    /// Sets quotas that are absent or marked, or removes marked ones.
    CopyQuotas(Vec<CopiedQuota>),
    /// Declares names as moved, or lets them follow the source again.
    Declare(Declaration),
    /// Marks what an earlier release has kept or left out.
    Exempt(ExemptionMarks),
    /// Stores what partition leaders report.
    Report(Vec<PartitionReport>),
    /// Begins the cutover of topics.
    Stop {
        /// The topics.
        topics: Vec<TopicId>,
        /// Whether the cutover does without the source. This also applies to topics that are stopping already.
        is_failover: bool,
    },
    /// The groups of shards have their final offsets in topics.
    Settle {
        /// Each topic, with the number of offsets that were lowered.
        topics: Vec<(TopicId, u32)>,
        /// Partitions of `__consumer_offsets`, each with the epoch of the leader that reports.
        shards: Vec<(PartitionId, LeaderEpoch)>,
    },
}

/// A topic of the source.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CopiedTopic {
    /// The name.
    pub name: String,
    /// The local ID; random for a new topic.
    pub topic_id: TopicId,
    /// The ID in the source.
    pub source_id: Uuid,
    /// The number of partitions.
    pub partitions: i32,
    /// The number of local replicas of a new topic; -1 for the default.
    pub replication_factor: i16,
    /// The highest leader epoch of its partitions.
    pub leader_epoch: i32,
    /// The values to set.
    pub configs: Vec<(String, String)>,
    /// The time, in milliseconds since the Unix epoch.
    pub time_ms: i64,
}

/// A quota of the source.
#[derive(Clone, Debug, PartialEq)]
pub struct CopiedQuota {
    /// The parts of the entity.
    pub entity: Vec<EntityPart>,
    /// The configuration key.
    pub key: String,
    /// `None` if the source no longer has it.
    pub value: Option<f64>,
}

/// A report of a partition leader. It is ignored unless it has the current leader epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionReport {
    /// The partition.
    pub tp: TopicPartition,
    /// The epoch of the leader.
    pub leader_epoch: LeaderEpoch,
    /// The content.
    pub fact: PartitionFact,
}

/// The content of a [`PartitionReport`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PartitionFact {
    /// The source has reached this leader epoch, so the local one must be higher.
    SourceEpoch(LeaderEpoch),
    /// The partition had no lag at this time, in milliseconds since the Unix epoch.
    CaughtUp(i64),
    /// The copy has stopped for good.
    Halted(Halt),
    /// The log ends here in all in-sync replicas, and has no open transaction.
    Final(FinalOffset),
}

/// The topics, entries or quotas of a change that this cluster does not accept, each with its name.
pub type Refusals = Vec<(String, ApiError)>;

pub(super) fn handle(
    creation: TopicCreation<'_, '_>,
    update: &mut MetadataUpdate,
    request: AlterMirror,
) -> Result<Refusals, ApiError> {
    let AlterMirror { name, id, change } = request;
    if let MirrorChange::Define(definition) = change {
        return define(update, definition).map(|()| Refusals::new());
    }

    let stored = update.image().mirror(&name).map(|mirror| &mirror.definition);
    let Some(definition) = stored.filter(|definition| Uuid::from(definition.id) == id) else {
        let is_repeated = matches!(change, MirrorChange::Delete);
        return if is_repeated { Ok(Refusals::new()) } else { Err(not_found(&name)) };
    };

    let is_running = !definition.is_paused;
    let copies_acls = definition.copies_acls;
    let copies_new = is_running && !definition.has_ended;
    match change {
        MirrorChange::Delete => delete(update, &name)?,
        MirrorChange::CopyTopics(topics) if is_running => {
            return Ok(creation.copy_all(update, &name, copies_new, &topics));
        }
        MirrorChange::CopyAcls(acls) if copies_new && copies_acls => {
            return Ok(rights::copy_acls(update, &name, &acls));
        }
        MirrorChange::CopyRoles(entries) if copies_new && copies_acls => {
            return rights::copy_roles(update, &name, &entries);
        }
        MirrorChange::CopyQuotas(quotas) if copies_new && copies_acls => {
            return Ok(rights::copy_quotas(update, &name, quotas));
        }
        MirrorChange::DeleteTopics(ids) => {
            // A topic that this mirror still writes has only copied records. Promoted topics are skipped.
            let image = update.image().clone();
            let topics = ids.iter().filter_map(|id| image.topic(*id));
            let copies: Vec<_> = topics.filter(|topic| topic.written_by() == Some(&name)).collect();
            copies
                .iter()
                .try_for_each(|topic| check_unprotected(creation.options, &image, topic))?;
            for topic in copies {
                if update.image().topic(topic.id).is_some() {
                    update.push(Change::RemoveTopic(RemoveTopic { topic_id: topic.id.into() }));
                }
            }
        }
        MirrorChange::Declare(declaration) => declarations::declare(update, &name, declaration)?,
        MirrorChange::Exempt(marks) => declarations::exempt(update, &name, &marks)?,
        MirrorChange::Report(reports) => {
            for report in reports {
                cutover::report(update, &name, report);
            }
        }
        MirrorChange::Stop { topics, is_failover } => {
            for id in topics {
                cutover::stop(update, &name, id, is_failover);
            }
        }
        MirrorChange::Settle { topics, shards } => cutover::settle(update, &name, &topics, &shards),
        MirrorChange::Define(_)
        | MirrorChange::CopyTopics(_)
        | MirrorChange::CopyAcls(_)
        | MirrorChange::CopyRoles(_)
        | MirrorChange::CopyQuotas(_) => {}
    }
    Ok(Refusals::new())
}

fn not_found(name: &str) -> ApiError {
    ApiError::new(ErrorCode::ResourceNotFound, format!("The mirror {name} does not exist."))
}

fn define(update: &mut MetadataUpdate, new: Box<record::Mirror>) -> Result<(), ApiError> {
    let image = update.image();
    let name = &new.name;
    let reject = |code, message: String| Err(ApiError::new(code, message));
    match image.mirror(name).map(|mirror| &*mirror.definition) {
        // A repetition after an unknown outcome.
        Some(old) if *old == *new => return Ok(()),
        Some(old) if old.id == new.id && old.version + 1 == new.version => {}
        Some(_) if new.version == 0 => {
            return reject(
                ErrorCode::DuplicateResource,
                format!("The mirror {name} exists already."),
            );
        }
        Some(_) => {
            let message = format!("The mirror {name} was changed at the same time. Try again.");
            return reject(ErrorCode::InvalidUpdateVersion, message);
        }
        None if new.version > 0 => return Err(not_found(name)),
        None if image.mirrors().count() >= MIRRORS_MAX => {
            let message = format!("A cluster has at most {MIRRORS_MAX} mirrors. Delete one first.");
            return reject(ErrorCode::PolicyViolation, message);
        }
        None => check_mirror_name(name)?,
    }

    // No earlier release has kept rights in a mirror that is created now.
    let is_new = new.version == 0;
    let no_exemptions = is_new.then(|| mark(name, Marked::AllExemptions(true), true));
    update.push(Change::Mirror(new));
    update.push_all(no_exemptions);
    Ok(())
}

fn delete(update: &mut MetadataUpdate, name: &str) -> Result<(), ApiError> {
    let topics = update.image().mirrored_topics(name).map(|(topic, _)| topic);
    let copies: Vec<_> = topics.filter(|topic| topic.written_by().is_some()).collect();
    if let Some(first) = copies.first() {
        let message = format!(
            "The mirror {name} has topics that are not promoted ({}, such as {}). Keep them with \
             `chronik mirror promote` or `failover`, or delete them with --delete-topics.",
            copies.len(),
            first.name
        );
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }

    // The remaining topics are promoted. They keep their records, and lose only their link to the mirror.
    update.push(Change::RemoveMirror(RemoveMirror { name: name.to_owned() }));
    Ok(())
}

/// The leader epoch for a partition whose source has this one.
fn epoch_above(source: i32) -> i32 {
    source.max(0).saturating_add(LEADER_EPOCH_STEP).min(i32::MAX / 2)
}
