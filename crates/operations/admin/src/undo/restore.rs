//! The restore of one topic: its plan in words, its start and its progress.

use std::collections::BTreeMap;

use chronik_client::{Client, Isolation, PartitionName, Rejection, Topics};
use chronik_protocol::messages::{
    NewerPosition, RestoreTopicRequest, RestoreTopicResponse, RestoredSetting, TopicRestorePlan,
};
use chronik_types::{ErrorCode, Timestamp, Uuid};
use serde::Serialize;

use super::{ABOUT, MissingOffsets, call, describe_missing};
use crate::{
    Result,
    extent::{self, Extent},
    groups,
    lookup::{Lookup, Unchecked},
    units::{bytes, count, plural},
};

type Extents = BTreeMap<PartitionName, Extent>;

/// What to restore.
#[derive(Clone, Debug, Default)]
pub struct Restore {
    /// The name that the topic had.
    pub topic: String,
    /// The name that it gets.
    pub new_name: String,
    /// Its ID; by default, that of the last deletion, or of the topic in the catalog.
    pub id: Option<Uuid>,
    /// By default, its state at the deletion.
    pub at: Option<Timestamp>,
    /// Whether an existing topic with the name is replaced, and its records follow the restored ones.
    pub keeps_newer: bool,
    /// Settings of the new topic, in place of those that the source had.
    pub configs: BTreeMap<String, String>,
}

/// The state of a restore.
#[derive(Debug)]
pub enum RestoreStage {
    /// It has not begun.
    Planned(Box<Plan>),
    /// This request has begun it.
    Begun(Box<Plan>),
    /// An earlier request has begun it.
    Running {
        /// The partitions that their leaders still load.
        partitions_left: i32,
    },
    /// Clients can use the topic.
    Done,
}

/// What a restore brings back.
#[derive(Debug, Serialize)]
pub struct Plan {
    /// The name of the new topic.
    pub topic: String,
    /// The name of its source.
    pub source: String,
    /// The ID of its source.
    pub source_id: String,
    /// The time of the deletion or of the catalog, in milliseconds since the Unix epoch.
    pub time_ms: i64,
    /// The time of the newest record; null without one.
    pub newest_record_ms: Option<i64>,
    /// The number of partitions of the source.
    pub partitions: i32,
    /// The number of its offsets.
    pub records: i64,
    /// The number of its offsets, and of the newer ones, that have passed their retention and are deleted within minutes.
    pub expired_records: i64,
    /// The own settings of the new topic.
    pub configs: BTreeMap<String, String>,
    /// The end of a sentence that names the settings of the request; empty without any.
    #[serde(skip)]
    changed_settings: String,
    /// The size of its compacted logs, which the brokers download.
    pub download_bytes: i64,
    /// The offsets that cannot return.
    pub missing: Vec<MissingOffsets>,
    /// The topic that is replaced.
    pub newer: Option<NewerTopic>,
    /// Whether the table of the source continues.
    pub has_table: bool,
    /// Whether no group has committed more than the deletion has saved.
    pub has_final_positions: bool,
    /// The groups that get positions.
    pub groups: Vec<ResumedGroup>,
    /// The number of such groups that the user may not describe.
    pub hidden_groups: i32,
    /// Missing and damaged objects.
    pub faults: Vec<String>,
    /// What the plan could not check.
    pub unchecked: Unchecked,
}

/// A topic whose records follow the restored ones.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct NewerTopic {
    /// The number of its partitions.
    pub partitions: usize,
    /// The number of its offsets; null if it is unknown.
    pub records: Option<i64>,
}

/// A group in the new topic.
#[derive(Debug, Serialize)]
pub struct ResumedGroup {
    /// Its ID.
    pub group: String,
    /// The restored offsets after its position.
    pub unread: i64,
    /// The newer offsets that it has read, and will read again.
    pub read_again: i64,
}

/// Plans a restore. If an earlier request has begun it, this is its state.
///
/// # Errors
/// The cluster would refuse it, or see [`crate::Error`].
pub async fn plan(client: &Client, restore: &Restore) -> Result<RestoreStage> {
    send(client, restore, true).await
}

/// Begins a restore. It then continues without this client.
///
/// # Errors
/// As [`plan`].
pub async fn begin(client: &Client, restore: &Restore) -> Result<RestoreStage> {
    send(client, restore, false).await
}

/// The number of partitions that are still loaded; `None` when the restore is done.
///
/// # Errors
/// The topic was deleted meanwhile, or see [`crate::Error`].
pub async fn remaining(client: &Client, restore: &Restore) -> Result<Option<i32>> {
    let request = restore.to_request(true);
    let read = |response: &RestoreTopicResponse<'_>| (response.state, response.partitions_left);
    match call(&client.any().await?, &request, ABOUT, read).await?.ok_or_else(unsupported)? {
        (RestoreTopicResponse::DONE, _) => Ok(None),
        (RestoreTopicResponse::RUNNING, partitions) => Ok(Some(partitions)),
        // This broker does not know the new topic yet, or it is gone.
        _ => Err(Rejection::from(ErrorCode::UnknownTopicOrPartition)
            .about(format!("topic {}", restore.new_name))),
    }
}

fn unsupported() -> crate::Error {
    crate::versions::not_chronik().about(ABOUT)
}

impl Restore {
    fn to_request(&self, validate_only: bool) -> RestoreTopicRequest<'_> {
        let configs = self
            .configs
            .iter()
            .map(|(key, value)| RestoredSetting { key: key.into(), value: value.into() });
        RestoreTopicRequest {
            action: RestoreTopicRequest::RESTORE,
            name: self.topic.as_str().into(),
            new_name: self.new_name.as_str().into(),
            topic_id: self.id.unwrap_or(Uuid::ZERO),
            at_ms: self.at.map_or(-1, |at| at.0.max(0)),
            keeps_newer: self.keeps_newer,
            validate_only,
            newer_positions: Vec::new(),
            configs: configs.collect(),
        }
    }
}

async fn send(client: &Client, restore: &Restore, validate_only: bool) -> Result<RestoreStage> {
    let mut request = restore.to_request(validate_only);
    let mut unchecked = Unchecked::default();
    let newer = if restore.keeps_newer {
        newer_topic(client, &restore.new_name, &mut unchecked).await?
    } else {
        None
    };
    if let Some((_, extents)) = newer.as_ref().filter(|_| validate_only) {
        // The plan applies the retention to the records in the store.
        let backup = super::backup::check(client, &restore.new_name).await;
        backup.or_note("whether the last newer records pass their retention", &mut unchecked);

        request.newer_positions =
            newer_positions(client, &restore.new_name, extents, &mut unchecked).await;
    }
    let newer = newer.map(|(topic, _)| topic);

    let read = |response: &RestoreTopicResponse<'_>| {
        let plan =
            response.plan.as_ref().map(|plan| Box::new(Plan::new(restore, plan, newer, unchecked)));
        match (response.state, plan) {
            (RestoreTopicResponse::PLANNED, Some(plan)) => RestoreStage::Planned(plan),
            (RestoreTopicResponse::DONE, _) => RestoreStage::Done,
            (_, Some(plan)) => RestoreStage::Begun(plan),
            (_, None) => RestoreStage::Running { partitions_left: response.partitions_left },
        }
    };
    call(&client.any().await?, &request, ABOUT, read).await?.ok_or_else(unsupported)
}

async fn newer_topic(
    client: &Client,
    name: &str,
    unchecked: &mut Unchecked,
) -> Result<Option<(NewerTopic, Extents)>> {
    let metadata = client.metadata(Topics::Named(&[name])).await?;
    let Some(topic) = metadata.topic(name).filter(|topic| !topic.error.is_error()) else {
        return Ok(None);
    };

    // A topic that is being restored refuses this request until it is ready.
    let partitions = extent::partitions(topic);
    let extents =
        async { Lookup::from(extent::read(client, &partitions, Isolation::ReadUncommitted).await) };
    let extents =
        Lookup::within(client.timeout(), extents).await.or_note("the newer records", unchecked);
    let records = extents.as_ref().map(|extents| extent::records(extents.values()));
    let records = records.filter(|records| records.unknown == 0).and_then(|records| records.value);
    Ok(Some((NewerTopic { partitions: partitions.len(), records }, extents.unwrap_or_default())))
}

async fn newer_positions(
    client: &Client,
    name: &str,
    extents: &Extents,
    unchecked: &mut Unchecked,
) -> Vec<NewerPosition<'static>> {
    const WHAT: &str = "which newer records the groups have read";
    let positions = Lookup::from(groups::positions_in_topic(client, name).await);
    let Some(positions) = positions.or_note(WHAT, unchecked) else { return Vec::new() };
    unchecked.include(&positions.unchecked);
    if positions.lacks_groups {
        Lookup::<()>::Unavailable("a coordinator does not respond".to_owned())
            .or_note(WHAT, unchecked);
    }

    let mut all = Vec::new();
    for (group, mut offsets) in positions.groups {
        // The restore ignores a position beyond the end too. The broker knows the ends only when it has begun.
        let end_of = |name: &PartitionName| extents.get(name).and_then(|extent| extent.end);
        offsets.retain(|name, position| end_of(name).is_none_or(|end| position.offset <= end));
        all.extend(offsets.into_iter().map(|(name, position)| NewerPosition {
            group: group.clone().into(),
            partition: name.partition,
            offset: position.offset,
        }));
    }
    all
}

fn counted(number: i64, noun: &str) -> String {
    plural(usize::try_from(number).unwrap_or(0), noun)
}

impl Plan {
    fn new(
        restore: &Restore,
        wire: &TopicRestorePlan<'_>,
        newer: Option<NewerTopic>,
        unchecked: Unchecked,
    ) -> Self {
        let groups = wire.groups.iter().map(|group| ResumedGroup {
            group: group.name.to_string(),
            unread: group.unread,
            read_again: group.read_again,
        });
        Self {
            topic: restore.new_name.clone(),
            source: restore.topic.clone(),
            source_id: wire.topic_id.to_string(),
            time_ms: wire.time_ms,
            newest_record_ms: (wire.newest_ms >= 0).then_some(wire.newest_ms),
            partitions: wire.partitions,
            records: wire.offsets,
            expired_records: wire.expired_offsets,
            configs: wire
                .configs
                .iter()
                .map(|one| (one.key.to_string(), one.value.to_string()))
                .collect(),
            changed_settings: (restore.configs.iter())
                .map(|(key, value)| format!(", and {key}={value}"))
                .collect(),
            download_bytes: wire.download_bytes,
            missing: wire.missing.iter().map(MissingOffsets::from).collect(),
            newer,
            has_table: wire.has_table,
            has_final_positions: wire.has_final_positions,
            groups: groups.collect(),
            hidden_groups: wire.hidden_groups,
            faults: wire.faults.iter().map(ToString::to_string).collect(),
            unchecked,
        }
    }

    /// Lines about the records, the groups and the table.
    #[must_use]
    pub fn effects(&self) -> String {
        let mut lines = self.record_lines();
        if self.expired_records > 0 {
            lines.push(format!(
                "{} of these offsets have passed their retention, and are DELETED within minutes, also if a group has not \
                 read them. To keep them, restore with a longer retention, such as -c retention.ms=-1.",
                count(self.expired_records)
            ));
        }
        lines.extend(self.group_lines());
        if self.has_table {
            lines.push(format!("The table {} continues where it stopped.", self.topic));
        }
        lines.extend(self.faults.iter().cloned());
        lines.extend(self.unchecked.sentences());
        lines.join("\n")
    }

    fn record_lines(&self) -> Vec<String> {
        let Self { topic, .. } = self;
        let partitions = usize::try_from(self.partitions).unwrap_or(0);
        let mut lines = vec![format!(
            "{topic} gets {} in {}, with the settings of that time{}.",
            counted(self.records, "offset"),
            plural(partitions, "partition"),
            self.changed_settings
        )];
        if self
            .configs
            .get("deletion.protection")
            .is_some_and(|value| value.trim().eq_ignore_ascii_case("false"))
        {
            lines.push("It has deletion.protection=false, so it can be deleted again.".to_owned());
        }
        if self.download_bytes > 0 {
            lines.push(format!(
                "The brokers download {}. Until then, clients wait.",
                bytes(self.download_bytes)
            ));
        }
        lines.extend(describe_missing(&self.source, &self.missing));

        let Some(newer) = self.newer else { return lines };
        let records = newer
            .records
            .map_or_else(|| "records".to_owned(), |records| counted(records, "offset"));
        lines.push(format!("The newer {records} of {topic} follow them, and get higher offsets. Producers wait meanwhile."));
        lines.push(self.settings_of_newer());
        if newer.partitions != partitions {
            lines.push(format!(
                "The newer topic has {}, and its records stay in these. So a key can be in two partitions, without a \
                 common order, and the topic has {} afterwards.",
                plural(newer.partitions, "partition"),
                plural(newer.partitions.max(partitions), "partition")
            ));
        }
        lines
    }

    /// The settings that decide which of the newer records stay.
    fn settings_of_newer(&self) -> String {
        let setting = |key: &str| match self.configs.get(key) {
            Some(value) => format!("{key}={value}"),
            None => format!("the default {key}"),
        };
        let is_compacted =
            self.configs.get("cleanup.policy").is_some_and(|it| it.contains("compact"));
        let compaction = if is_compacted {
            " Compaction keeps only the last record of each key, and DELETES records without a key."
        } else {
            ""
        };
        format!(
            "They lose the settings of the newer topic, and get {}, {} and {}.{compaction}",
            setting("cleanup.policy"),
            setting("retention.ms"),
            setting("retention.bytes")
        )
    }

    fn group_lines(&self) -> Vec<String> {
        if self.topic != self.source {
            return vec![
                "Groups get no positions in a topic with another name, and it gets no table."
                    .to_owned(),
            ];
        }

        let mut lines: Vec<String> =
            self.groups.iter().map(|group| group.sentence(self.has_final_positions)).collect();
        if self.hidden_groups > 0 {
            let groups = plural(usize::try_from(self.hidden_groups).unwrap_or(0), "other group");
            lines.push(format!(
                "The positions of {groups} return too, which this user may not describe."
            ));
        }
        if self.newer.is_some()
            && self.groups.iter().any(|group| group.unread == 0 && group.read_again == 0)
        {
            lines.push(
                "A group keeps its progress in the newer records. With auto.offset.reset=latest, a consumer can have \
                 skipped the first of them; `chronik group seek --to TIME` with the time of the deletion reads them."
                    .to_owned(),
            );
        }
        if !self.has_final_positions {
            lines.push(
                "The deletion could not save the last positions of all groups. A group can repeat its last records, \
                 or start at its auto.offset.reset."
                    .to_owned(),
            );
        }
        lines
    }

    /// The clients that need a restart after the restore; `None` for a topic that no client has known.
    #[must_use]
    pub fn restarts(&self) -> Option<String> {
        let own_positions = match self.newer {
            Some(_) => {
                " Also restart consumers that assign partitions themselves, and correct offsets that are stored \
                 outside the cluster: their positions in the newer records are wrong now."
            }
            None => "",
        };
        (self.topic == self.source).then(|| {
            format!(
                "Members of groups rejoin by themselves. Restart the clients that have ended with an error since the \
                 deletion, as Kafka Streams and idempotent or transactional producers can.{own_positions}"
            )
        })
    }
}

impl ResumedGroup {
    fn sentence(&self, is_final: bool) -> String {
        let Self { group, unread, read_again } = self;
        let rest = match unread {
            0 => format!("Group {group} has read all restored records"),
            _ => format!("Group {group} continues with {}", counted(*unread, "restored offset")),
        };
        match read_again {
            0 if is_final => format!("{rest}, and repeats nothing that it has committed."),
            0 => format!("{rest}, and CAN REPEAT the records of its last commit or transaction."),
            _ => format!("{rest}, and then READS AGAIN {}.", counted(*read_again, "newer offset")),
        }
    }
}
