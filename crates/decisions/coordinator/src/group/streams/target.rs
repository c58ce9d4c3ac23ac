//! Target assignment of a streams group: its settings, its delays and its computation.

use std::time::Duration;

use chronik_config_keys::GroupConfig;
use chronik_protocol::messages::StreamsStatus;

use super::StreamsGroup;
use super::status::Status;
use super::sticky::{self, Candidate};
use super::tasks::TaskOffsets;
use crate::group::call::Call;

/// The most bytes of all tags with their separators: the longest string in a record.
const TAG_BYTES_MAX: usize = i16::MAX as usize;

/// The settings on which the target depends.
#[derive(Debug, Default, PartialEq)]
pub(super) struct AssignorSettings {
    pub(super) standby_count: usize,
    /// The client tags in which the copies of a task should differ.
    pub(super) tags: Vec<String>,
}

impl AssignorSettings {
    pub(super) fn new(config: &GroupConfig) -> Self {
        let mut bytes = 0;
        let mut tags = config.rack_aware_tags();
        tags.retain(|tag| {
            bytes += tag.len() + 1;
            !tag.is_empty() && bytes <= TAG_BYTES_MAX
        });
        Self { standby_count: config.standby_replicas(), tags }
    }
}

/// Lets the first target of an empty group wait for more members, so that they need not move state.
pub(super) fn start_initial_delay(call: &mut Call<'_>, group: &StreamsGroup, delay: Duration) {
    if !delay.is_zero() {
        call.timers.set_earlier(group.protocol_timer(), call.now.monotonic.after(delay));
    }
}

pub(super) fn end_initial_delay(call: &mut Call<'_>, group: &mut StreamsGroup) {
    if group.member_count() > 0 {
        group.advance_epoch(call, None);
        update(call, group, Duration::ZERO);
    }
}

/// Computes the target if it is outdated. Returns the reason if it has to wait.
pub(super) fn update(
    call: &mut Call<'_>,
    group: &mut StreamsGroup,
    interval: Duration,
) -> Option<StreamsStatus<'static>> {
    let delayed = |cause| {
        let detail = format!("Assignment delayed due to the configured {cause}.");
        Status::AssignmentDelayed.with(detail)
    };

    if call.timers.get(&group.protocol_timer()).is_some() {
        return Some(delayed("initial rebalance delay"));
    }
    if group.is_target_due(call, interval) {
        compute(call, group);
    }
    (group.target_epoch() < group.group_epoch()).then(|| delayed("assignment interval"))
}

fn compute(call: &mut Call<'_>, group: &mut StreamsGroup) {
    let own = &group.own;
    let no_offsets = TaskOffsets::new();
    let tasks = own.ready_layout().map(|(topology, layout)| layout.tasks(topology));
    let candidates = group.members().map(|member| {
        let instance = &member.metadata.subscription;
        let value = |tag: &String| instance.tags.get(tag).map(String::as_str);
        Candidate {
            process_id: &instance.process_id,
            tags: own.settings.tags.iter().map(value).collect(),
            assigned: &member.current.assignment.assigned,
            target: &member.target,
            offsets: own.offsets.get(&member.id).map_or(&no_offsets, |offsets| &offsets.current),
        }
    });

    let candidates: Vec<_> = candidates.collect();
    let targets =
        sticky::assign(&candidates, &tasks.unwrap_or_default(), own.settings.standby_count);
    group.set_targets(call, targets);
}
