//! The progress of a copy, which a consumer group stores.
//!
//! **Invariant:** an offset is committed only after the copies of all earlier records are acknowledged.

use std::{collections::BTreeMap, time::Duration};

use chronik_admin::{command_line::command, groups};
use chronik_client::{Client, Committed, GroupOffsets, GroupType, Isolation, PartitionName};
use chronik_types::Monotonic;

use super::CopyArgs;
use crate::{
    context::Context,
    exit::Exit,
    extent,
    failure::{Failure, Result},
    records::range::{Located, Offsets},
};

/// After a crash, the next run repeats the records of this time. Each commit waits for all acknowledgements.
const COMMIT_INTERVAL: Duration = Duration::from_secs(1);

/// The next offset of each partition. Without a group, and in a dry run, nothing is stored.
pub(super) struct Bookmark<'a> {
    context: &'a Context,
    client: &'a Client,
    args: &'a CopyArgs,
    next: Offsets,
    committed: Offsets,
    next_commit: Monotonic,
    /// Whether another program has committed the offsets of the group.
    is_foreign: bool,
}

impl<'a> Bookmark<'a> {
    pub fn new(context: &'a Context, client: &'a Client, args: &'a CopyArgs) -> Self {
        let next_commit = context.env.clock.monotonic().after(COMMIT_INTERVAL);
        Self {
            context,
            client,
            args,
            next: Offsets::new(),
            committed: Offsets::new(),
            next_commit,
            is_foreign: false,
        }
    }

    /// Moves the starts of the ranges to the committed offsets.
    pub async fn resume(&mut self, located: &mut Located) -> Result<()> {
        let committed = self.read_committed().await?;
        let is_resumed =
            located.ranges.iter().any(|range| committed.contains_key(&range.partition));
        if is_resumed && self.args.from.is_some() {
            let text = "The group continues at its committed offsets, not at --from. `chronik group seek` moves them.";
            self.context.output.note(text);
        }
        // This can be a first run, but the offsets of an idle group also expire.
        if let Some(group) = self.args.group.as_ref().filter(|_| !is_resumed) {
            let start = if self.args.from.is_some() { "--from" } else { "the first record" };
            self.context
                .output
                .note(&format!("Group {group} has no offsets, so the copy begins at {start}."));
        }

        for range in &mut located.ranges {
            // An offset before the start stays, so that the reader reports the records that were deleted meanwhile.
            range.from = committed.get(&range.partition).copied().unwrap_or(range.from);
            self.next.insert(range.partition.clone(), range.from);
        }
        Ok(())
    }

    /// A stopped application, or one without members, would skip all that the copy reads.
    pub fn confirm_takeover(&self) -> Result<()> {
        let Some(group) = self.args.group.as_ref().filter(|_| self.is_foreign) else {
            return Ok(());
        };
        let effect = format!(
            "The offsets of group {group} are not those of a copy to this target. The copy skips the records before \
             them, and another user of the group will skip the records that are copied now."
        );
        self.context.confirm_loss(&effect, group, self.args.yes)
    }

    async fn read_committed(&mut self) -> Result<Offsets> {
        let Some(group) = &self.args.group else { return Ok(Offsets::new()) };
        let described = groups::describe(self.client, group).await?;
        if described
            .is_some_and(|found| !found.members.is_empty() || found.kind == GroupType::Share)
        {
            let text = format!("group {group} belongs to other consumers");
            return Err(Failure::new(Exit::ConditionNotMet, text)
                .help("Use a group that only this copy has."));
        }

        let mut offsets = Offsets::new();
        for (_, result) in self.client.committed_offsets(std::slice::from_ref(group)).await? {
            let of_group = result.map_err(|rejection| rejection.about(format!("group {group}")))?;
            for (partition, committed) in of_group {
                if *partition.topic == self.args.source {
                    self.is_foreign |= committed.metadata != self.mark();
                    offsets.insert(partition, committed.offset);
                }
            }
        }

        // Such an offset would skip the records that are written until the partition reaches it.
        let partitions: Vec<PartitionName> = offsets.keys().cloned().collect();
        let extents = extent::read(self.client, &partitions, Isolation::ReadUncommitted).await?;
        let is_beyond = |(partition, offset): &(&PartitionName, &i64)| {
            extents.get(*partition).and_then(|extent| extent.end).is_some_and(|end| end < **offset)
        };
        if let Some((partition, offset)) = offsets.iter().find(is_beyond) {
            let text = format!(
                "group {group} has the offset {offset}, which is after the end of {partition}"
            );
            let seek = command(&["group", "seek", group, "--to", "start"]);
            return Err(
                Failure::new(Exit::ConditionNotMet, text).help(format!("`{seek}` begins again."))
            );
        }
        Ok(offsets)
    }

    /// The number of offsets that are left before these ends.
    pub fn offsets_before(&self, ends: &Offsets) -> u64 {
        let left = |(partition, end): (&PartitionName, &i64)| {
            u64::try_from(end - self.next.get(partition)?).ok()
        };
        ends.iter().filter_map(left).sum()
    }

    /// It never moves backwards, as it would for an end before the committed offset.
    pub fn advance(&mut self, partition: &PartitionName, offset: i64) {
        if let Some(next) = self.next.get_mut(partition) {
            *next = offset.max(*next);
        }
    }

    /// Goes back to these offsets of some partitions.
    pub fn return_to(&mut self, offsets: &BTreeMap<i32, i64>) {
        for (partition, next) in &mut self.next {
            *next = offsets.get(&partition.partition).map_or(*next, |offset| *offset.min(next));
        }
    }

    /// The metadata of the commits, which tells them from those of an application, or of a copy to another topic.
    fn mark(&self) -> String {
        let goal = self.args.target.as_deref().unwrap_or("the topic of a header");
        format!("chronik topic copy to {goal}")
    }

    pub fn has_group(&self) -> bool {
        self.args.group.is_some()
    }

    pub fn is_due(&self) -> bool {
        self.has_group() && self.context.env.clock.monotonic() >= self.next_commit
    }

    pub async fn commit(&mut self) -> Result<()> {
        self.next_commit = self.context.env.clock.monotonic().after(COMMIT_INTERVAL);
        let Some(group) = self.args.group.as_ref().filter(|_| !self.args.dry_run) else {
            return Ok(());
        };
        if self.next == self.committed {
            return Ok(());
        }

        let entry = |(partition, offset): (&PartitionName, &i64)| {
            (
                partition.clone(),
                Committed { offset: *offset, leader_epoch: -1, metadata: self.mark() },
            )
        };
        let offsets: GroupOffsets = self.next.iter().map(entry).collect();
        for (partition, result) in self.client.commit_offsets(group, &offsets).await? {
            result.map_err(|rejection| rejection.about(format!("group {group} in {partition}")))?;
        }
        self.committed.clone_from(&self.next);
        Ok(())
    }

    /// What the same command would do after this run has ended early.
    pub fn effect_of_repetition(&self, is_exact: bool) -> String {
        match &self.args.group {
            None => "The same command would copy these records again. With `--group`, a copy can be continued.".to_owned(),
            Some(group) if is_exact => {
                format!("Group {group} has the progress, so the same command continues after these records.")
            }
            Some(group) => format!(
                "The same command continues at the offsets of group {group}, and can copy some of these records again."
            ),
        }
    }
}
