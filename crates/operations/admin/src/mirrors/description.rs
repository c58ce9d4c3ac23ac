//! The state of a mirror, with the totals of its topics.

use std::collections::BTreeSet;

use chronik_mirror::{CauseKind, Declarations, Exemptions, MovedPrincipals, wire};
use chronik_protocol::messages::{
    DescribedMirror, DescribedMirrorPartition, DescribedMirrorTopic, MirrorCause,
};
use serde::Serialize;
use utoipa::ToSchema;

/// The state of a mirror or of one of its topics.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    /// Receives the records of the source, and rejects writes.
    Copying,
    /// Sends no requests to the source. Only a whole mirror has this state.
    Paused,
    /// The cutover has begun.
    Stopping,
    /// Accepts writes.
    Promoted,
}

impl State {
    /// The name in JSON.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Copying => "copying",
            Self::Paused => "paused",
            Self::Stopping => "stopping",
            Self::Promoted => "promoted",
        }
    }
}

/// The reason why a copy has stopped or a promotion waits. Its texts can come from the source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = MirrorCause)]
pub struct Cause {
    /// Such as `source_unreachable` or `lag`.
    pub kind: String,
    /// The topic, unless the cause concerns the whole mirror.
    pub topic: Option<String>,
    /// The partition, unless the cause concerns the whole topic.
    pub partition: Option<i32>,
    /// A sentence with the details.
    pub text: String,
    /// What to do.
    pub remedy: String,
}

impl Cause {
    pub(super) fn new(cause: &MirrorCause<'_>) -> Self {
        Self {
            kind: cause.kind.to_string(),
            topic: Some(cause.topic.to_string()).filter(|topic| !topic.is_empty()),
            partition: Some(cause.partition).filter(|partition| *partition >= 0),
            text: cause.text.to_string(),
            remedy: cause.remedy.to_string(),
        }
    }

    /// Whether the end of the source is no longer learned. A denial without a topic concerns groups or rights.
    fn stops_fetches(&self) -> bool {
        let is = |kind: CauseKind| self.kind == kind.name();
        is(CauseKind::SourceUnreachable)
            || is(CauseKind::Credentials)
            || is(CauseKind::Unprotected)
            || (self.topic.is_some() && self.is_fault())
    }

    /// Whether it needs an operator. The copy continues after skipped records.
    #[must_use]
    pub fn is_fault(&self) -> bool {
        self.kind != CauseKind::Skipped.name()
    }
}

/// A mirror, without its credentials.
#[derive(Clone, Debug, Serialize)]
pub struct Mirror {
    /// The name.
    pub mirror: String,
    /// The state of the topic that is least advanced.
    pub state: State,
    /// The addresses of the source.
    pub bootstrap: Vec<String>,
    /// The cluster ID of the source.
    pub source_cluster_id: String,
    /// Whether the connections are encrypted.
    pub uses_tls: bool,
    /// The SASL mechanism of the login.
    pub mechanism: Option<String>,
    /// Regular expressions for the topics to copy; all topics if there is none.
    pub include: Vec<String>,
    /// Regular expressions for the topics to leave out.
    pub exclude: Vec<String>,
    /// The limit of the copy.
    pub max_bytes_per_second: Option<i64>,
    /// Whether ACLs and quotas are copied.
    pub copies_acls: bool,
    /// Whether the whole mirror was cut over. It then copies no new topics, ACLs or quotas.
    pub has_ended: bool,
    /// The time of the creation.
    pub created_ms: i64,
    /// The current rate of the copy.
    pub bytes_per_second: i64,
    /// The time until there is no lag; `None` while the lag does not decrease.
    pub remaining_ms: Option<i64>,
    /// The number of ACLs that follow the source.
    pub copied_acls: i32,
    /// The same for quotas.
    pub copied_quotas: i32,
    /// Of the topics that are not promoted; of all topics after the cutover.
    #[serde(flatten)]
    pub totals: Totals,
    /// Why parts of the copy have stopped.
    pub causes: Vec<Cause>,
    /// What the copy leaves out without a fault.
    pub notices: Vec<Cause>,
    /// The groups that have committed other offsets here than in the source, and no longer follow it.
    pub detached_groups: BTreeSet<String>,
    /// The users, groups of users and roles that have moved, each with its type. Their rights are local.
    pub moved_users: BTreeSet<String>,
    /// The groups that have moved.
    pub moved_groups: BTreeSet<String>,
    /// The rights that an earlier release has kept or left out. The notices describe them.
    #[serde(skip)]
    exemptions: Exemptions,
    /// The topics, ordered by name.
    pub topics: Vec<MirroredTopic>,
}

/// A topic of a mirror.
#[derive(Clone, Debug, Serialize)]
pub struct MirroredTopic {
    /// The name.
    pub topic: String,
    /// The state.
    pub state: State,
    /// Whether the cutover was made without the source.
    pub is_failover: bool,
    /// The committed offsets that were beyond the end of the copy at the cutover.
    pub lowered_offsets: i32,
    /// The sums of its partitions.
    #[serde(flatten)]
    pub totals: Totals,
    /// The partitions, ordered by index.
    pub partitions: Vec<MirroredPartition>,
}

/// A partition of a mirror. Unknown values are `None`.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct MirroredPartition {
    /// The index.
    pub partition: i32,
    /// The local log start offset.
    pub start: Option<i64>,
    /// The end of the copied records.
    pub end: Option<i64>,
    /// The last known end of the source.
    pub source_end: Option<i64>,
    /// The time since the copy was last complete.
    pub lag_ms: Option<i64>,
    /// The offset of the first record that is written after the cutover.
    pub final_offset: Option<i64>,
    /// The transactions that were open at the cutover.
    pub aborted_transactions: i32,
}

impl MirroredPartition {
    /// The offsets that only the source has.
    #[must_use]
    pub fn lag(&self) -> Option<i64> {
        Some(self.source_end?.saturating_sub(self.end?).max(0))
    }
}

/// The sums of partitions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub struct Totals {
    /// The offsets that only the source has; `None` if no partition reports them.
    pub lag: Option<i64>,
    /// The longest time since the copy of a partition was last complete.
    pub lag_ms: Option<i64>,
    /// The partitions whose lag is unknown.
    pub unknown_partitions: usize,
    /// Whether the copy is paused or stopped, so that `lag` is that of the last response of the source.
    pub is_lag_stale: bool,
    /// The share of the offsets that are copied; `None` while a lag is unknown.
    pub copied_percent: Option<f64>,
    /// The transactions that were open at the cutover.
    pub aborted_transactions: i64,
}

impl Totals {
    /// The sums of these partitions.
    pub fn of<'p>(partitions: impl IntoIterator<Item = &'p MirroredPartition>) -> Self {
        let mut totals = Self::default();
        let mut copied = 0.0;
        for partition in partitions {
            match partition.lag() {
                Some(lag) => totals.lag = Some(lag.saturating_add(totals.lag.unwrap_or(0))),
                None => totals.unknown_partitions += 1,
            }
            totals.lag_ms = totals.lag_ms.max(partition.lag_ms);
            totals.aborted_transactions += i64::from(partition.aborted_transactions);
            copied += (partition.end.unwrap_or(0) - partition.start.unwrap_or(0)).max(0) as f64;
        }

        if let Some(lag) = totals.exact_lag() {
            let percent = if lag == 0 { 100.0 } else { 100.0 * copied / (copied + lag as f64) };
            totals.copied_percent = Some(percent);
        }
        totals
    }

    /// The lag, unless it is only a lower bound.
    #[must_use]
    pub fn exact_lag(&self) -> Option<i64> {
        if self.unknown_partitions > 0 || self.is_lag_stale { None } else { self.lag }
    }

    /// The source can have received any number of records since its last response.
    fn mark_stale(&mut self) {
        self.is_lag_stale = true;
        self.lag = self.lag.filter(|lag| *lag > 0);
        self.copied_percent = None;
    }
}

fn known(number: i64) -> Option<i64> {
    (number >= 0).then_some(number)
}

impl Mirror {
    pub(super) fn new(mirror: &DescribedMirror<'_>) -> Self {
        let texts = |texts: &[_]| texts.iter().map(ToString::to_string).collect();
        let mut topics: Vec<_> = mirror.topics.iter().map(MirroredTopic::new).collect();
        topics.sort_by(|a, b| a.topic.cmp(&b.topic));

        let least_advanced = if mirror.has_ended {
            topics.iter().map(|topic| topic.state).min().unwrap_or(State::Promoted)
        } else {
            // Until it has ended, a mirror waits for new topics.
            State::Copying
        };
        let state = match least_advanced {
            State::Copying if mirror.is_paused => State::Paused,
            state => state,
        };

        let causes: Vec<_> = mirror.causes.iter().map(Cause::new).collect();
        let stops: Vec<_> = causes.iter().filter(|cause| cause.stops_fetches()).collect();
        let is_stale = |topic: &MirroredTopic| {
            let is_stopped =
                |cause: &&Cause| cause.topic.as_ref().is_none_or(|name| *name == topic.topic);
            topic.state != State::Promoted && (mirror.is_paused || stops.iter().any(is_stopped))
        };

        let is_open = |topic: &&MirroredTopic| topic.state != State::Promoted;
        let has_open = topics.iter().any(|topic| is_open(&topic));
        let counted = topics.iter().filter(|topic| !has_open || is_open(topic));
        let mut totals = Totals::of(counted.flat_map(|topic| &topic.partitions));
        for topic in topics.iter_mut().filter(|topic| is_stale(topic)) {
            topic.totals.mark_stale();
            totals.mark_stale();
        }

        Self {
            mirror: mirror.name.to_string(),
            state,
            bootstrap: texts(&mirror.bootstrap),
            source_cluster_id: mirror.source_cluster_id.to_string(),
            uses_tls: mirror.uses_tls,
            mechanism: Some(mirror.mechanism.to_string()).filter(|name| !name.is_empty()),
            include: texts(&mirror.include),
            exclude: texts(&mirror.exclude),
            max_bytes_per_second: Some(mirror.max_bytes_per_second).filter(|rate| *rate > 0),
            copies_acls: mirror.copies_acls,
            has_ended: mirror.has_ended,
            created_ms: mirror.created_ms,
            bytes_per_second: mirror.bytes_per_second,
            remaining_ms: if totals.is_lag_stale { None } else { known(mirror.remaining_ms) },
            copied_acls: mirror.copied_acls,
            copied_quotas: mirror.copied_quotas,
            totals,
            causes,
            notices: mirror.notices.iter().map(Cause::new).collect(),
            detached_groups: mirror
                .notices
                .iter()
                .filter(|notice| notice.kind != CauseKind::GroupNotMoved.name())
                .map(|notice| notice.group.to_string())
                .filter(|group| !group.is_empty())
                .collect(),
            moved_users: mirror.moved_principals.iter().map(ToString::to_string).collect(),
            moved_groups: mirror.moved_groups.iter().map(ToString::to_string).collect(),
            exemptions: Exemptions {
                acls: mirror.exempt_acls.iter().filter_map(wire::decode_acl).collect(),
                members: mirror.exempt_members.iter().map(wire::decode_member).collect(),
            },
            topics,
        }
    }

    /// Everything that no longer follows the source.
    pub(super) fn declarations(&self) -> Declarations {
        let cut_over = self.topics.iter().filter(|topic| topic.state != State::Copying);
        Declarations {
            principals: MovedPrincipals(self.moved_users.clone()),
            groups: self.moved_groups.clone(),
            topics: cut_over.map(|topic| topic.topic.clone()).collect(),
            exemptions: self.exemptions.clone(),
        }
    }

    /// Whether the mirror has this topic, and has not promoted it.
    #[must_use]
    pub fn writes(&self, topic: &str) -> bool {
        self.topic(topic).is_some_and(|topic| topic.state != State::Promoted)
    }

    /// The topic with this name.
    #[must_use]
    pub fn topic(&self, name: &str) -> Option<&MirroredTopic> {
        self.topics
            .get(self.topics.binary_search_by(|mirrored| mirrored.topic.as_str().cmp(name)).ok()?)
    }
}

impl MirroredTopic {
    fn new(topic: &DescribedMirrorTopic<'_>) -> Self {
        let partition = |described: &DescribedMirrorPartition| MirroredPartition {
            partition: described.index,
            start: known(described.start),
            end: known(described.end),
            source_end: known(described.source_end),
            lag_ms: known(described.lag_ms),
            final_offset: known(described.final_offset),
            aborted_transactions: described.aborted_transactions,
        };
        let partitions: Vec<_> = topic.partitions.iter().map(partition).collect();
        Self {
            topic: topic.name.to_string(),
            state: match &*topic.state {
                "promoted" => State::Promoted,
                "stopping" => State::Stopping,
                _ => State::Copying,
            },
            is_failover: topic.is_failover,
            lowered_offsets: topic.lowered_offsets,
            totals: Totals::of(&partitions),
            partitions,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mirror(has_ended: bool, topics: &[(&'static str, i64, i64)]) -> Mirror {
        let topic = |&(state, end, source_end): &(&'static str, i64, i64)| DescribedMirrorTopic {
            state: state.into(),
            partitions: vec![DescribedMirrorPartition {
                start: 10,
                end,
                source_end,
                ..Default::default()
            }],
            ..Default::default()
        };
        let topics = topics.iter().map(topic).collect();
        Mirror::new(&DescribedMirror { has_ended, topics, ..Default::default() })
    }

    #[test]
    fn an_unknown_lag_is_not_zero() {
        let half = mirror(false, &[("copying", 20, 30), ("promoted", 50, 90)]).totals;
        assert_eq!((half.lag, half.copied_percent), (Some(10), Some(50.0)));
        let partly = mirror(false, &[("copying", 20, 20), ("copying", 20, -1)]).totals;
        assert_eq!((partly.unknown_partitions, partly.copied_percent), (1, None));
        assert_eq!(mirror(false, &[("copying", 20, -1)]).totals.lag, None);
    }

    #[test]
    fn the_lag_is_unknown_without_the_source() {
        let partitions =
            vec![DescribedMirrorPartition { end: 20, source_end: 20, ..Default::default() }];
        let topics =
            vec![DescribedMirrorTopic { name: "t".into(), partitions, ..Default::default() }];
        for (kind, topic, lag) in [
            ("source_unreachable", "", None),
            ("unprotected", "", None),
            ("denied", "t", None),
            ("denied", "other", Some(0)),
            ("skipped", "t", Some(0)),
        ] {
            let causes =
                vec![MirrorCause { kind: kind.into(), topic: topic.into(), ..Default::default() }];
            let mirror = Mirror::new(&DescribedMirror {
                topics: topics.clone(),
                causes,
                ..Default::default()
            });
            for totals in [mirror.totals, mirror.topics[0].totals] {
                assert_eq!(
                    (totals.lag, totals.is_lag_stale),
                    (lag, lag.is_none()),
                    "{kind} {topic}"
                );
            }
        }
    }

    #[test]
    fn a_mirror_is_promoted_when_it_has_ended_with_all_topics() {
        let promoted = ("promoted", 10, 10);
        let stopping = ("stopping", 10, 10);
        assert_eq!(mirror(false, &[promoted]).state, State::Copying);
        assert_eq!(mirror(true, &[promoted, stopping]).state, State::Stopping);
        assert_eq!(mirror(true, &[promoted]).state, State::Promoted);
        assert_eq!(mirror(true, &[]).state, State::Promoted);
    }
}
