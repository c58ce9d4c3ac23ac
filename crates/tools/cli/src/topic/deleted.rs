//! `chronik topic list --deleted`.

use chronik_admin::{
    lookup::Unchecked,
    rights,
    undo::{self, DeletedTopic},
};
use chronik_types::Timestamp;
use regex::Regex;
use serde::Serialize;

use crate::{
    columns::{Align, Column},
    context::Context,
    failure::Result,
    output::plain,
    position::TimeFormat,
    units,
};

#[derive(Serialize)]
struct Row {
    #[serde(flatten)]
    topic: DeletedTopic,
    #[serde(skip)]
    deleted: String,
    #[serde(skip)]
    until: String,
}

const COLUMNS: [Column<Row>; 7] = [
    Column { title: "NAME", align: Align::Left, cell: |row| row.topic.topic.as_str().into() },
    Column { title: "ID", align: Align::Left, cell: |row| row.topic.id.as_str().into() },
    Column { title: "BY", align: Align::Left, cell: |row| plain(&row.topic.deleted_by).into() },
    Column { title: "DELETED", align: Align::Left, cell: |row| row.deleted.as_str().into() },
    Column {
        title: "RECORDS",
        align: Align::Right,
        cell: |row| units::count(row.topic.records).into(),
    },
    Column { title: "RESTORABLE UNTIL", align: Align::Left, cell: |row| row.until.as_str().into() },
    Column {
        title: "RESTORED AS",
        align: Align::Left,
        cell: |row| row.topic.restored_as.join(", ").into(),
    },
];

pub(super) async fn run(context: &Context, pattern: Option<&Regex>) -> Result<()> {
    let client = context.client().await?;
    let mut deleted = undo::deletions(&client, None).await?.deleted;
    deleted.retain(|one| pattern.is_none_or(|pattern| pattern.is_match(&one.topic)));

    if deleted.is_empty() {
        context.output.note(
            "No deleted topic can be restored. That needs a backup of the topic, and a deletion within \
             remote.log.delete.delay.ms.",
        );
        let mut unchecked = Unchecked::default();
        rights::sees_all_topics(
            &client,
            "the topics that this user may not describe",
            &mut unchecked,
        )
        .await;
        context.output.unchecked(&unchecked);
    }
    for text in deleted.iter().filter_map(|one| undo::describe_missing(&one.topic, &one.missing)) {
        context.output.note(&text);
    }

    let times = TimeFormat::new(context.now());
    let rows = deleted.into_iter().map(|topic| Row {
        deleted: times.format(Timestamp(topic.deleted_ms)),
        until: times.format(Timestamp(topic.restorable_until_ms)),
        topic,
    });
    context.output.rows(&COLUMNS, &Vec::from_iter(rows))
}
