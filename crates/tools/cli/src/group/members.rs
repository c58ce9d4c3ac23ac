//! Tables of the members of each type of group, and of a topology.

use chronik_admin::groups::{Description, MemberLag, Subtopology, Tasks, TopicPartitions};
use chronik_client::GroupType;

use crate::{
    columns::{Align, Cell, Column, table},
    records::highlight::printable,
    style, sum,
};

const MEMBER: Column<MemberLag> =
    Column { title: "MEMBER", align: Align::Left, cell: |row| text(&row.client_id) };
const HOST: Column<MemberLag> =
    Column { title: "HOST", align: Align::Left, cell: |row| row.host.as_str().into() };
const EPOCH: Column<MemberLag> = Column {
    title: "EPOCH",
    align: Align::Right,
    cell: |row| match row.epoch {
        Some(..0) => Cell::new("away", style::WARN),
        epoch => Cell::known(epoch),
    },
};
const PROTOCOL: Column<MemberLag> = Column {
    title: "PROTOCOL",
    align: Align::Left,
    cell: |row| if row.is_classic { "classic".into() } else { "consumer".into() },
};
const PARTITIONS: Column<MemberLag> = Column {
    title: "PARTITIONS",
    align: Align::Right,
    cell: |row| match row.partitions {
        0 => Cell::new("0", style::WARN),
        count => count.to_string().into(),
    },
};
const LAG: Column<MemberLag> = Column {
    title: "LAG",
    align: Align::Right,
    cell: |row| Cell::known(sum::text(row.lag, row.unknown_partitions)),
};
const ASSIGNMENT: Column<MemberLag> = Column {
    title: "ASSIGNMENT",
    align: Align::Left,
    cell: |row| text(&assignment(&row.assignment)),
};
const TARGET: Column<MemberLag> = Column {
    title: "TARGET",
    align: Align::Left,
    cell: |row| {
        target(&assignment(&row.assignment), &assignment(row.target.as_deref().unwrap_or_default()))
    },
};
const TASKS: Column<MemberLag> = Column {
    title: "TASKS",
    align: Align::Left,
    cell: |row| Cell::known(row.tasks.as_ref().map(|own| tasks(&own.current))),
};
const TARGET_TASKS: Column<MemberLag> = Column {
    title: "TARGET",
    align: Align::Left,
    cell: |row| match &row.tasks {
        Some(own) => target(&tasks(&own.current), &tasks(&own.target)),
        None => Cell::default(),
    },
};

const TOPOLOGY: [Column<Subtopology>; 4] = [
    Column { title: "SUBTOPOLOGY", align: Align::Left, cell: |row| text(&row.subtopology) },
    Column {
        title: "READS",
        align: Align::Left,
        cell: |row| topics(&[&*row.source_topics, &row.repartition_source_topics].concat()),
    },
    Column {
        title: "REPARTITIONS TO",
        align: Align::Left,
        cell: |row| topics(&row.repartition_sink_topics),
    },
    Column { title: "CHANGELOGS", align: Align::Left, cell: |row| topics(&row.changelog_topics) },
];

/// The tables, each after an empty line.
pub(super) fn tables(group: &Description, width: Option<usize>) -> String {
    let is_converting = group.members.iter().any(|member| member.is_classic);
    let columns: &[Column<MemberLag>] = match group.group_type() {
        GroupType::Classic => &[MEMBER, HOST, PARTITIONS, LAG],
        GroupType::Consumer if is_converting => {
            &[MEMBER, HOST, PARTITIONS, LAG, PROTOCOL, EPOCH, ASSIGNMENT, TARGET]
        }
        GroupType::Consumer => &[MEMBER, HOST, PARTITIONS, LAG, EPOCH, ASSIGNMENT, TARGET],
        GroupType::Share => &[MEMBER, HOST, PARTITIONS, EPOCH, ASSIGNMENT],
        GroupType::Streams => &[MEMBER, HOST, LAG, EPOCH, TASKS, TARGET_TASKS],
    };

    let mut text = String::new();
    if !group.members.is_empty() {
        text += &format!("\n{}", table(columns, &group.members, width));
    }
    if let Some(topology) = &group.topology
        && !topology.subtopologies.is_empty()
    {
        text += &format!("\n{}", table(&TOPOLOGY, &topology.subtopologies, width));
    }
    text
}

/// Clients choose these texts.
fn text(text: &str) -> Cell {
    printable(text.as_bytes()).into()
}

fn topics(names: &[String]) -> Cell {
    if names.is_empty() { Cell::known(None::<&str>) } else { text(&names.join(",")) }
}

fn target(current: &str, target: &str) -> Cell {
    if current == target { Cell::new("same", style::QUIET) } else { Cell::new(target, style::WARN) }
}

/// `orders:0-2,5 payments:1`, or `none`.
fn assignment(topics: &[TopicPartitions]) -> String {
    let topic = |TopicPartitions { topic, partitions }: &TopicPartitions| {
        let runs = partitions.chunk_by(|a, b| a.checked_add(1) == Some(*b)).map(|run| match run {
            [first, .., last] => format!("{first}-{last}"),
            single => single.iter().map(ToString::to_string).collect(),
        });
        format!("{topic}:{}", runs.collect::<Vec<_>>().join(","))
    };
    or_none(topics.iter().map(topic).collect())
}

/// `0_0,0_1 standby:0_2`, or `none`.
fn tasks(Tasks { active, standby, warmup }: &Tasks) -> String {
    let roles = [("", active), ("standby:", standby), ("warm-up:", warmup)].into_iter();
    let roles = roles.filter(|(_, tasks)| !tasks.is_empty());
    or_none(roles.map(|(role, tasks)| format!("{role}{}", tasks.join(","))).collect())
}

fn or_none(parts: Vec<String>) -> String {
    if parts.is_empty() { "none".to_owned() } else { printable(parts.join(" ").as_bytes()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn assignments_and_tasks_are_short() {
        let topic = |name: &str, all: &[i32]| TopicPartitions {
            topic: name.to_owned(),
            partitions: all.to_vec(),
        };
        assert_eq!(
            assignment(&[topic("a", &[0, 1, 2, 5, 7, 8]), topic("b", &[1])]),
            "a:0-2,5,7-8 b:1"
        );
        assert_eq!(assignment(&[]), "none");
        let own = Tasks {
            active: vec!["0_0".to_owned()],
            standby: vec!["\n_1".to_owned()],
            warmup: vec![],
        };
        assert_eq!(tasks(&own), "0_0 standby:\\n_1");
    }
}
