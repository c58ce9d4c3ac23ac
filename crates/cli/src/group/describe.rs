//! `chronik group describe`.

use std::{fmt::Write as _, time::Duration};

use chronik_admin::groups::{self, AssignedLag, Description, MemberLag, TopicLag};
use clap::Args;

use crate::{
    columns::{Align, Cell, Column, table},
    context::Context,
    failure::Result,
    style, units,
    watch::watch,
};

/// Arguments of `group describe`.
#[derive(Args, Debug)]
pub struct DescribeArgs {
    /// The group
    #[arg(value_name = "GROUP", add = clap_complete::ArgValueCandidates::new(crate::completion::groups))]
    group: String,
    /// Show each partition of this topic
    #[arg(long)]
    topic: Option<String>,
    /// Only partitions that are more than this number of records behind
    #[arg(long, value_name = "N", value_parser = units::parse_count)]
    lag_over: Option<i64>,
    /// Repeat every 2 seconds, or at this interval
    #[arg(long, value_name = "INTERVAL", value_parser = units::parse_duration, num_args = 0..=1, default_missing_value = "2s")]
    watch: Option<Duration>,
}

const TOPICS: [Column<TopicLag>; 4] = [
    Column { title: "TOPIC", align: Align::Left, cell: |row| row.topic.as_str().into() },
    Column {
        title: "PARTITIONS",
        align: Align::Right,
        cell: |row| row.partitions.to_string().into(),
    },
    Column {
        title: "LAG",
        align: Align::Right,
        cell: |row| Cell::known(row.lag.map(units::count)),
    },
    Column {
        title: "BEHIND",
        align: Align::Right,
        cell: |row| Cell::known(row.behind_ms.map(units::duration)),
    },
];

const MEMBERS: [Column<MemberLag>; 4] = [
    Column { title: "MEMBER", align: Align::Left, cell: |row| row.client_id.as_str().into() },
    Column { title: "HOST", align: Align::Left, cell: |row| row.host.as_str().into() },
    Column {
        title: "PARTITIONS",
        align: Align::Right,
        cell: |row| match row.partitions {
            0 => Cell::new("0", style::WARN),
            count => count.to_string().into(),
        },
    },
    Column {
        title: "LAG",
        align: Align::Right,
        cell: |row| Cell::known(row.lag.map(units::count)),
    },
];

const PARTITIONS: [Column<AssignedLag>; 7] = [
    Column { title: "TOPIC", align: Align::Left, cell: |row| row.lag.topic.as_str().into() },
    Column {
        title: "PARTITION",
        align: Align::Right,
        cell: |row| row.lag.partition.to_string().into(),
    },
    Column {
        title: "COMMITTED",
        align: Align::Right,
        cell: |row| row.lag.committed.to_string().into(),
    },
    Column { title: "END", align: Align::Right, cell: |row| Cell::known(row.lag.end) },
    Column {
        title: "LAG",
        align: Align::Right,
        cell: |row| Cell::known(row.lag.lag.map(units::count)),
    },
    Column {
        title: "BEHIND",
        align: Align::Right,
        cell: |row| Cell::known(row.lag.behind_ms.map(units::duration)),
    },
    Column { title: "MEMBER", align: Align::Left, cell: |row| Cell::known(row.member.as_deref()) },
];

pub(super) async fn run(context: &Context, args: &DescribeArgs) -> Result<()> {
    let client = context.client().await?;
    watch(context, args.watch, async || {
        let (group, mut lags) = groups::read(&client, &args.group, context.now()).await?;
        lags.retain(|one| args.topic.as_ref().is_none_or(|topic| one.topic == *topic));
        let deleted: i64 = lags.iter().map(|one| one.first_unread().1 - one.committed).sum();
        if deleted > 0 {
            let records = units::plural(usize::try_from(deleted).unwrap_or(0), "record");
            context.output.note(&format!("Deleted before the group has read them: {records}."));
        }
        let mut described = Description::new(&args.group, group, lags);
        let is_behind =
            |one: &AssignedLag| args.lag_over.is_none_or(|limit| one.lag.lag.unwrap_or(0) > limit);
        described.partitions.retain(is_behind);
        let with_partitions = args.topic.is_some() || args.lag_over.is_some();
        context.output.object(&described, || text(context, &described, with_partitions))
    })
    .await
}

fn text(context: &Context, described: &Description, with_partitions: bool) -> String {
    let width = context.output.width();
    let name = style::NAME;
    let mut text = format!("{name}{}{name:#}: {}\n", described.group, summary(described));
    if with_partitions && !described.partitions.is_empty() {
        let _ = write!(text, "\n{}", table(&PARTITIONS, &described.partitions, width));
    } else if !described.topics.is_empty() {
        let _ = write!(text, "\n{}", table(&TOPICS, &described.topics, width));
    }
    if !described.members.is_empty() {
        let _ = write!(text, "\n{}", table(&MEMBERS, &described.members, width));
    }
    text
}

/// State, members and lag.
pub(crate) fn summary(described: &Description) -> String {
    let Description { state, members, lag, behind_ms, .. } = described;
    let members = units::plural(members.len(), "member");
    let behind = match (lag, behind_ms) {
        (Some(0), _) => "no unread records".to_owned(),
        (Some(lag), behind) => {
            let records = units::plural(usize::try_from(*lag).unwrap_or(0), "record");
            let age = behind.map(units::duration);
            let age = age.map(|age| format!("; the oldest unread record is {age} old"));
            format!("{records} behind{}", age.unwrap_or_default())
        }
        (None, _) => "no committed offsets".to_owned(),
    };
    format!("{state}, {members}, {behind}")
}
