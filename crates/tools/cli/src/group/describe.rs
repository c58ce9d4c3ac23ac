//! `chronik group describe`.

use std::{fmt::Write as _, time::Duration};

use chronik_admin::groups::{self, AssignedLag, Description, Queue, TopicLag};
use chronik_client::GroupType;
use clap::Args;
use serde::Serialize;

use super::members;
use crate::{
    columns::{Align, Cell, Column, table},
    console_api,
    context::Context,
    failure::{Failure, Result},
    records::highlight::printable,
    style, sum, units,
    watch::watch,
};

/// Arguments of `group describe`.
#[derive(Args, Debug)]
pub struct DescribeArgs {
    /// The group
    #[arg(value_name = "GROUP", add = clap_complete::ArgValueCandidates::new(crate::completion::groups))]
    group: String,
    /// Show each partition
    #[arg(long)]
    partitions: bool,
    /// Show each partition of this topic
    #[arg(long)]
    topic: Option<String>,
    /// Only partitions that are more than this number of records behind
    #[arg(long, value_name = "N", value_parser = units::parse_count)]
    lag_over: Option<i64>,
    /// The console of a Chronik Stream node, which knows the waiting, locked, retried and dead records of a share group
    #[arg(long, value_name = "URL", env = "CHRONIK_CONSOLE", hide_env = true)]
    console: Option<String>,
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
        cell: |row| Cell::known(sum::text(row.lag, row.unknown_partitions)),
    },
    Column {
        title: "BEHIND",
        align: Align::Right,
        cell: |row| Cell::known(row.behind_ms.map(units::duration)),
    },
];

const TOPIC: Column<AssignedLag> =
    Column { title: "TOPIC", align: Align::Left, cell: |row| row.lag.topic.as_str().into() };
const PARTITION: Column<AssignedLag> = Column {
    title: "PARTITION",
    align: Align::Right,
    cell: |row| row.lag.partition.to_string().into(),
};
const COMMITTED: Column<AssignedLag> = Column {
    title: "COMMITTED",
    align: Align::Right,
    cell: |row| row.lag.committed.to_string().into(),
};
const END: Column<AssignedLag> =
    Column { title: "END", align: Align::Right, cell: |row| Cell::known(row.lag.end) };
const LAG: Column<AssignedLag> = Column {
    title: "LAG",
    align: Align::Right,
    cell: |row| Cell::known(row.lag.lag.map(units::count)),
};
const BEHIND: Column<AssignedLag> = Column {
    title: "BEHIND",
    align: Align::Right,
    cell: |row| Cell::known(row.lag.behind_ms.map(units::duration)),
};
const MEMBER: Column<AssignedLag> =
    Column { title: "MEMBER", align: Align::Left, cell: |row| Cell::known(row.member.as_deref()) };
const MEMBERS: Column<AssignedLag> =
    Column { title: "MEMBERS", align: Align::Right, cell: |row| row.members.to_string().into() };

const PARTITIONS: [Column<AssignedLag>; 7] =
    [TOPIC, PARTITION, COMMITTED, END, LAG, BEHIND, MEMBER];
const SHARE_PARTITIONS: [Column<AssignedLag>; 7] =
    [TOPIC, PARTITION, Column { title: "START", ..COMMITTED }, END, LAG, BEHIND, MEMBERS];

#[derive(Serialize)]
struct Described {
    #[serde(flatten)]
    group: Description,
    /// The records of a share group, with `--console`.
    #[serde(skip_serializing_if = "Option::is_none")]
    queue: Option<Queue>,
}

pub(super) async fn run(context: &Context, args: &DescribeArgs) -> Result<()> {
    let client = context.client().await?;
    watch(context, args.watch, async || {
        let mut described =
            groups::read(&client, &args.group, args.topic.as_deref(), context.now()).await?;
        let deleted: i64 = described.partitions.iter().map(|one| one.lag.deleted).sum();
        if deleted > 0 {
            let records = units::plural(usize::try_from(deleted).unwrap_or(0), "record");
            context.output.note(&format!("Deleted before the group has read them: {records}."));
        }

        let is_behind = |one: &AssignedLag| {
            args.lag_over.is_none_or(|limit| one.lag.lag.is_none_or(|lag| lag > limit))
        };
        described.partitions.retain(is_behind);
        context.output.unchecked(&described.unchecked);
        let queue = match &args.console {
            Some(url) if described.group_type() == GroupType::Share => {
                let all: Queue =
                    console_api::get(context, url, &["groups", &args.group, "queue"]).await?;
                Some(Queue::new(&described, &all.partitions, false))
            }
            _ => None,
        };
        let with_partitions = args.partitions || args.topic.is_some() || args.lag_over.is_some();
        let described = Described { group: described, queue };
        context.output.object(&described, || text(context, &described, with_partitions))?;
        Failure::if_incomplete(described.group.unknown_partitions, false)
    })
    .await
}

fn text(
    context: &Context,
    Described { group, queue }: &Described,
    with_partitions: bool,
) -> String {
    let width = context.output.width();
    let name = style::NAME;
    let mut text =
        format!("{name}{}{name:#}: {}\n{}\n", group.group, summary(group), protocol(group));
    if let Some(Queue { total, lower_bounds, .. }) = queue {
        let counts = [
            ("waiting", total.waiting),
            ("in_flight", total.in_flight),
            ("retried", total.retried),
            ("dead", total.dead),
        ];
        let [waiting, in_flight, retried, dead] = counts.map(|(field, count)| {
            let unknown = lower_bounds.iter().filter(|bound| *bound == field).count();
            sum::text(count, unknown).unwrap_or_else(|| "-".to_owned())
        });
        let _ = writeln!(
            text,
            "Records: {waiting} waiting, {in_flight} in flight, {retried} retried, {dead} dead"
        );
    }
    if with_partitions && !group.partitions.is_empty() {
        let is_share = group.group_type() == GroupType::Share;
        let columns = if is_share { &SHARE_PARTITIONS } else { &PARTITIONS };
        let _ = write!(text, "\n{}", table(columns, &group.partitions, width));
    } else if !group.topics.is_empty() {
        let _ = write!(text, "\n{}", table(&TOPICS, &group.topics, width));
    }
    text + &members::tables(group, width)
}

/// Type, epochs and assignor.
fn protocol(group: &Description) -> String {
    let target_epoch = group
        .target_epoch
        .filter(|_| group.target_epoch != group.epoch && !group.members.is_empty());
    let assignor = Some(printable(group.assignor.as_bytes())).filter(|name| !name.is_empty());
    let parts = [
        Some(format!("Type {}", group.kind)),
        group.epoch.map(|epoch| format!("epoch {epoch}")),
        target_epoch.map(|epoch| format!("target assignment of epoch {epoch}")),
        assignor.map(|name| format!("assignor {name}")),
        group.topology.as_ref().map(|topology| format!("topology epoch {}", topology.epoch)),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

/// State, members and lag.
pub(crate) fn summary(described: &Description) -> String {
    let Description { state, members, lag, behind_ms, .. } = described;
    let members = match described.hides_members() {
        true => "unknown members".to_owned(),
        false => units::plural(members.len(), "member"),
    };
    let behind = match (lag, behind_ms) {
        (Some(0), _) => "no unread records".to_owned(),
        (Some(lag), behind) => {
            let records = units::plural(usize::try_from(*lag).unwrap_or(0), "record");
            let age = behind.map(units::duration);
            let age = age.map(|age| format!("; the oldest unread record is {age} old"));
            let bound = if described.unknown_partitions > 0 { "at least " } else { "" };
            format!("{bound}{records} behind{}", age.unwrap_or_default())
        }
        (None, _) if described.unknown_partitions > 0 => "unknown lag".to_owned(),
        (None, _) => format!("no {}", groups::offsets_name(described.group_type())),
    };
    let ahead = match described.partitions.iter().filter(|one| one.lag.is_beyond_end()).count() {
        0 => String::new(),
        count => format!("; its offset is beyond the end in {}", units::plural(count, "partition")),
    };
    format!("{state}, {members}, {behind}{ahead}")
}
