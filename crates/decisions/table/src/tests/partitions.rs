//! Partitions by time and by a column, and retention of a backlog.

use super::*;
use crate::partitions::Partition;

fn partitioned(by: &str) -> Table {
    let mut table = Table::new(TableMode::Append);
    table.pointer.partition_by = by.to_owned();
    table
}

/// The partition and the rows of each file.
fn files(table: &Table) -> Vec<(Option<Partition>, u64)> {
    let mut all: Vec<_> = table
        .state()
        .files(Content::Data)
        .map(|file| (file.partition.clone(), file.rows))
        .collect();
    all.sort();
    all
}

/// A record for each of the last 90 days.
fn backlog() -> Vec<Record<'static>> {
    (10..100).map(|day| Record { timestamp: day * DAY_MS, ..Record::default() }).collect()
}

#[test]
fn retention_applies_to_a_backlog() {
    for (by, file_count) in [("day", 90), ("none", 1)] {
        let mut table = partitioned(by);
        table.round(&backlog(), None);
        assert_eq!(table.pointer.files, file_count);
        table.maintain(7 * DAY_MS, false);
        assert_eq!(table.rows().len(), 7, "{by}");
    }
}

#[test]
fn maintenance_sorts_a_file_without_a_partition() {
    let mut table = partitioned("day");
    table.round(&[], None);
    let timeless =
        [-1, i64::MAX, i64::MIN].map(|timestamp| Record { timestamp, ..Record::default() });
    table.pointer.partition_by = "none".to_owned();
    table.round(&[&backlog()[..], &timeless].concat(), None);

    table.pointer.partition_by = "day".to_owned();
    table.maintain(-1, true);
    let days = (10..100).map(|day| (Some(Partition::Time(day)), 1));
    assert_eq!(files(&table), Vec::from_iter([(None, 3)].into_iter().chain(days)));
    assert_eq!(table.texts().iter().filter(|row| row.contains("outside the years")).count(), 2);
}

#[test]
fn one_commit_merges_all_finished_days() {
    let mut table = partitioned("day");
    (0..2).for_each(|_| table.round(&backlog()[..20], None));
    table.maintain(-1, true);
    assert_eq!((table.pointer.files, table.pointer.rows, table.pointer.generation), (20, 40, 3));
}

#[test]
fn text_and_integers_are_times_in_the_column_of_the_partitions() {
    let mut table = partitioned("day(Created)");
    let times = [
        "null",
        r#""soon""#,
        r#""1969-12-31T23:59:59Z""#,
        r#""2024-01-02T00:30:00+01:00""#,
        r#""2024-01-01""#,
        "1704067200000",
        "1704067200",
        "1704067200.25",
        "1704067200000000",
        "1704067200000000000",
        r#""2024-01-02T00:30:00.000+0100""#,
        r#""2023-12-31 23:30:00-01""#,
        "20240101120000",
    ];
    table.add(&times.map(|time| format!(r#"{{"created":{time}}}"#)));

    assert_eq!(
        files(&table),
        [(None, 3), (Some(Partition::Time(-1)), 1), (Some(Partition::Time(19_723)), 9)]
    );
    assert_eq!(table.fallbacks(), ["created__string 1", "created__double 1"]);
    assert_eq!(table.findings(&[]).unpartitioned, None);
}

#[test]
fn only_the_value_in_the_column_gives_a_partition() {
    for (value, partition) in [
        ("7", Partition::Long(7)),
        ("true", Partition::Boolean(true)),
        (r#""ä""#, Partition::Text("ä".into())),
    ] {
        let mut table = partitioned("identity(id)");
        table.add(&[
            format!(r#"{{"id":{value}}}"#),
            format!(r#"{{"ID":{value}}}"#),
            r#"{"id":0.5}"#.to_owned(),
        ]);
        assert_eq!(files(&table), [(None, 2), (Some(partition), 1)]);
    }
}

#[test]
fn a_missing_column_and_the_limit_of_values_are_findings() {
    let mut table = partitioned("identity(user)");
    let unpartitioned =
        |table: &Table| table.findings(&[]).unpartitioned.map(|found| (found.rows, found.limit));
    table.add(&[r#"{"usr":1}"#]);
    assert_eq!(unpartitioned(&table), Some((1, None)));

    table.add(&Vec::from_iter((0..1_004).map(|user| format!(r#"{{"user":{user}}}"#))));
    assert_eq!(unpartitioned(&table), Some((5, Some(1_000))));
    assert_eq!(table.findings(&["user"]).unpartitioned, None);
}
