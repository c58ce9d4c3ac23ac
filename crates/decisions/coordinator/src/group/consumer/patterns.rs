//! Subscription patterns of a group, and the topics that match them.
//!
//! The shard neither compiles nor matches a pattern, because that can take long enough to delay other groups.
//! It returns a [`PatternQuery`] with a heartbeat of a member that has the pattern. The broker runs it with the
//! rights of that member, and sends the [`PatternMatches`].

use std::sync::Arc;
use std::time::Duration;

use chronik_metadata::{BatchId, MetadataImage};
use chronik_protocol::records::RecordKey;
use chronik_types::{ErrorCode, Monotonic};

use super::{Consumer, ConsumerGroup, record};
use crate::group::call::Call;
use crate::group::modern::{self, TopicNames, topic_names};
use crate::group::rebalance_report::RebalanceCause;
use crate::group::{Effects, GroupError, GroupId, GroupShard, TopicPattern};
use crate::persistent_map::PersistentMap;
use crate::{CallContext, ClientInfo, Request, RequestId};

pub(super) const KIND: i16 = RecordKey::CONSUMER_GROUP_REGULAR_EXPRESSION;
/// The time after which a pattern is matched against all topics again, because rights can have changed.
const SCAN_INTERVAL: Duration = Duration::from_secs(600);
/// The time after which a query without a result is repeated.
const QUERY_TIMEOUT: Duration = Duration::from_secs(10);
/// The most characters of an invalid pattern in its error message.
const SHOWN_CHARS_MAX: usize = 150;

/// The patterns of a group, by their text.
#[derive(Clone, Debug, Default)]
pub(super) struct Patterns {
    all: PersistentMap<Arc<str>, Pattern>,
    /// Patterns that can have lost their last member.
    unused: Vec<Arc<str>>,
}

#[derive(Clone, Debug, Default)]
struct Pattern {
    members: usize,
    /// The matches in the log. They are one of the lists in the subscribed topics of the group.
    topics: Option<TopicNames>,
    /// The matches include all topics up to this batch.
    batch: BatchId,
    /// The time of the last match against all topics; `None` after a load.
    scanned_at: Option<Monotonic>,
    /// The time of a query without a result.
    queried_at: Option<Monotonic>,
}

impl Patterns {
    pub fn texts(&self) -> impl Iterator<Item = &Arc<str>> {
        self.all.keys()
    }

    /// The topics that match a pattern; `None` if they are not known.
    pub fn topics(&self, text: &str) -> Option<&TopicNames> {
        self.all.get(text)?.topics.as_ref()
    }

    pub fn all_topics(&self) -> impl Iterator<Item = &TopicNames> {
        self.all.values().filter_map(|pattern| pattern.topics.as_ref())
    }

    /// Applies a change of the pattern of one member.
    pub fn replace_member(&mut self, old: Option<&Arc<str>>, new: Option<&Arc<str>>) {
        if let Some(new) = new {
            let mut pattern = self.all.get(new).cloned().unwrap_or_default();
            pattern.members += 1;
            self.all.insert(Arc::clone(new), pattern);
        }
        if let Some(old) = old
            && let Some(pattern) = self.all.get_mut(old)
        {
            pattern.members -= 1;
            if pattern.members == 0 {
                self.unused.push(Arc::clone(old));
            }
        }
    }

    /// The query that brings the matches of a pattern up to date, if one is needed and none is running.
    pub fn query(
        &mut self,
        call: &Call<'_>,
        group: &GroupId,
        text: &Arc<str>,
    ) -> Option<PatternQuery> {
        let now = call.now.monotonic;
        let is_within =
            |time: Option<Monotonic>, limit| time.is_some_and(|time| now.since(time) < limit);
        let pattern = self.all.get(text)?;
        if is_within(pattern.queried_at, QUERY_TIMEOUT) {
            return None;
        }

        // After a recent scan, only the topics that were created since need to be matched.
        let update = if is_within(pattern.scanned_at, SCAN_INTERVAL)
            && let Some(known) = &pattern.topics
            && let Some(created) = call.topics.created_after(pattern.batch)
        {
            Some(Update { known: Arc::clone(known), created, batch: call.topics.changed_at() })
        } else {
            None
        };
        if update.as_ref().is_some_and(|update| update.created.is_empty()) {
            return None;
        }

        self.all.get_mut(text)?.queried_at = Some(now);
        Some(PatternQuery { group: GroupId::clone(group), text: Arc::clone(text), update })
    }

    /// Asserts that the numbers of members are those in `derived`.
    pub fn check(&self, derived: &Self) {
        let counts = |patterns: &Self| -> Vec<_> {
            let used = patterns.all.iter().filter(|(_, pattern)| pattern.members > 0);
            used.map(|(text, pattern)| (Arc::clone(text), pattern.members)).collect()
        };
        assert_eq!(counts(self), counts(derived));
        assert!(
            self.all
                .iter()
                .all(|(text, pattern)| pattern.members > 0 || self.unused.contains(text))
        );
    }
}

/// Adds the record of a pattern, before the members.
pub(super) fn load(consumer: &mut Consumer, text: &str, topics: TopicNames) {
    consumer.topics.replace(None, Some(&topics));
    let pattern = Pattern { topics: Some(topics), ..Pattern::default() };
    consumer.patterns.all.insert(text.into(), pattern);
    consumer.patterns.unused.push(text.into());
}

/// Removes the patterns without members.
pub(super) fn remove_unused(group: &mut ConsumerGroup, call: &mut Call<'_>) {
    for text in std::mem::take(&mut group.own.patterns.unused) {
        let all = &mut group.own.patterns.all;
        if all.get(&text).is_some_and(|pattern| pattern.members == 0)
            && let Some(topics) = all.remove(&text).and_then(|pattern| pattern.topics)
        {
            group.own.topics.replace(Some(&topics), None);
            group.append(call, KIND, Some(&text), None);
        }
    }
}

/// Stores the matches of a pattern, unless the group has newer matches or no longer uses the
/// pattern. Returns whether the matching topics have changed.
pub(super) fn apply(
    group: &mut ConsumerGroup,
    call: &mut Call<'_>,
    matches: &PatternMatches,
) -> bool {
    let Some(pattern) = group.own.patterns.all.get_mut(&matches.text) else { return false };
    pattern.queried_at = None;
    if matches.batch < pattern.batch {
        return false;
    }

    pattern.batch = matches.batch;
    if matches.is_scan {
        pattern.scanned_at = Some(call.now.monotonic);
    }
    if pattern.topics.as_ref() == Some(&matches.topics) {
        return false;
    }

    let old = pattern.topics.replace(Arc::clone(&matches.topics));
    group.own.topics.replace(old.as_ref(), Some(&matches.topics));
    let value = record::encode_matches(&matches.topics, call.now.wall);
    group.append(call, KIND, Some(&matches.text), Some(value));
    true
}

/// A request of the shard to find the topics that match a pattern.
#[derive(Clone, Debug)]
pub struct PatternQuery {
    group: GroupId,
    text: Arc<str>,
    /// `None` if all topics must be matched.
    update: Option<Update>,
}

#[derive(Clone, Debug)]
struct Update {
    known: TopicNames,
    /// The topics that were created since, up to `batch`.
    created: Vec<Arc<str>>,
    batch: BatchId,
}

impl PatternQuery {
    /// The query for a pattern that is new to its group.
    pub(super) fn new(group: &str, text: &str) -> Self {
        Self { group: group.into(), text: text.into(), update: None }
    }

    /// Compiles the pattern, and finds the topics that match it and that the member may describe.
    ///
    /// # Errors
    /// When the pattern is invalid or too complex.
    pub fn run(
        self,
        image: &MetadataImage,
        may_describe: impl Fn(&str) -> bool,
    ) -> Result<PatternMatches, GroupError> {
        let Self { group, text, update } = self;
        let pattern = TopicPattern::compile(&text).map_err(|error| {
            let shown: String = text.chars().take(SHOWN_CHARS_MAX).collect();
            let message = format!(
                "SubscribedTopicRegex `{shown}` is not a valid regular expression: {error}."
            );
            GroupError::new(ErrorCode::InvalidRegularExpression, message)
        })?;

        let mut is_match = pattern.matcher();
        let is_new_match = |name: &&Arc<str>| is_match(name) && may_describe(name);
        let (topics, batch) = match &update {
            None => {
                let all = image.topics().map(|topic| &topic.name);
                (topic_names(all.filter(is_new_match)), image.last_batch())
            }
            Some(Update { known, created, batch }) => {
                let all = known.iter().chain(created.iter().filter(is_new_match));
                (topic_names(all.filter(|name| image.topic_named(name).is_some())), *batch)
            }
        };
        Ok(PatternMatches { group, text, topics, batch, is_scan: update.is_none() })
    }
}

/// The result of a [`PatternQuery`].
#[derive(Clone, Debug)]
pub struct PatternMatches {
    /// The ID of the group.
    pub group: Arc<str>,
    text: Arc<str>,
    topics: TopicNames,
    batch: BatchId,
    is_scan: bool,
}

impl Request<GroupShard> for PatternMatches {
    type Response = ();

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<()>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call, groups| {
            if let Ok(group) = modern::find_mut::<Consumer>(groups, &self.group)
                && apply(group, call, self)
            {
                group.advance_epoch(call, Some(RebalanceCause::TopicsChanged));
            }
            call.respond_immediately(id, ());
        })
    }

    fn error_response(&self, _: ErrorCode, _: i16) {}
}
