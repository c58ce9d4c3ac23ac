//! `kafka-consumer-groups --reset-offsets`. As in Kafka, an offset outside a partition becomes its start or end.

use std::collections::BTreeMap;

use chronik_admin::{
    extent,
    groups::{self, Move},
};
use chronik_cli::Failure;
use chronik_client::{
    Client, GroupPositions, GroupType, Isolation, PartitionName, Position, Rejection, Topics,
};
use chronik_types::{ErrorCode, Timestamp};
use clap::{ArgGroup, Args};
use jiff::{Span, civil::DateTime, tz::TimeZone};

use crate::{Result, groups::print_table, note, print};

#[derive(Args)]
#[command(group(ArgGroup::new("destination").conflicts_with_all(["list", "describe", "delete"])))]
#[command(group(ArgGroup::new("topics").conflicts_with_all(["list", "describe", "delete"])))]
pub(crate) struct ResetArgs {
    /// TOPIC, or TOPIC:0,1 for some partitions
    #[arg(long, group = "topics")]
    topic: Vec<String>,
    #[arg(long, group = "topics")]
    all_topics: bool,
    #[arg(long, group = "destination")]
    to_earliest: bool,
    #[arg(long, group = "destination")]
    to_latest: bool,
    #[arg(long, group = "destination")]
    to_offset: Option<i64>,
    #[arg(long, group = "destination", allow_negative_numbers = true)]
    shift_by: Option<i64>,
    /// YYYY-MM-DDTHH:MM:SS.SSS, by default in UTC
    #[arg(long, group = "destination", value_parser = parse_time)]
    to_datetime: Option<jiff::Timestamp>,
    /// PnDTnHnMnS
    #[arg(long, group = "destination")]
    by_duration: Option<Span>,
    #[arg(long, conflicts_with_all = ["list", "describe", "delete"])]
    execute: bool,
    #[arg(long, conflicts_with_all = ["list", "describe", "delete", "execute"])]
    dry_run: bool,
}

fn parse_time(text: &str) -> Result<jiff::Timestamp, jiff::Error> {
    text.parse().or_else(|_| TimeZone::UTC.to_timestamp(text.parse::<DateTime>()?))
}

impl ResetArgs {
    pub async fn run(&self, client: &Client, names: &[String]) -> Result {
        if !self.execute && !self.dry_run {
            note("WARN: No action will be performed as the --execute option is missing.");
        }
        let mut rows = Vec::new();
        for name in names {
            if let Some(group) =
                groups::describe(client, name).await?.filter(|group| group.state != "Empty")
            {
                let state = group.state;
                print(&format!(
                    "\nError: Assignments can only be reset if the group '{name}' is inactive, but the current state is {state}."
                ))?;
                continue;
            }
            let (_, committed) = groups::find(client, name, GroupType::Classic).await?;
            let moves = self.plan(client, &committed).await?;
            if self.execute {
                for (partition, result) in
                    groups::commit(client, name, GroupType::Classic, &moves).await?
                {
                    result.map_err(|rejection| rejection.about(partition.to_string()))?;
                }
            }
            rows.extend(moves.into_iter().map(|one| {
                [name.clone(), one.topic, one.partition.to_string(), one.new.to_string()]
            }));
        }
        print_table([("GROUP", 15), ("TOPIC", 15), ("PARTITION", 10), ("NEW-OFFSET", 0)], &rows)
    }

    async fn plan(&self, client: &Client, committed: &GroupPositions) -> Result<Vec<Move>> {
        let partitions = if self.all_topics {
            committed.keys().cloned().collect()
        } else {
            self.partitions(client).await?
        };
        let mut by_time = BTreeMap::new();
        if let Some(time) = self.time(client.env().clock.wall())? {
            let request =
                partitions.iter().map(|name| (name.clone(), Position::Time(time))).collect();
            for (name, found) in client.list_offsets(request, Isolation::ReadUncommitted).await? {
                let found = found.map_err(|rejection| rejection.about(name.to_string()))?;
                match found {
                    Some(found) => drop(by_time.insert(name, found.offset)),
                    None => print(&format!(
                        "Warn: Partition {} from topic {} is empty. Falling back to latest known offset.",
                        name.partition, name.topic
                    ))?,
                }
            }
        }
        let mut moves = Vec::new();
        for (name, extent) in extent::read(client, &partitions, Isolation::ReadUncommitted).await? {
            let offline = || Rejection::from(ErrorCode::LeaderNotAvailable).about(name.to_string());
            let (start, end) = extent.start.zip(extent.end).ok_or_else(offline)?;
            let old = committed.get(&name).map(|position| position.offset);
            let new = match self.shift_by {
                Some(shift) => old
                    .ok_or_else(|| Failure::other(format!("{name} has no offset to shift")))?
                    .saturating_add(shift),
                None if self.to_earliest => start,
                None => self.to_offset.or(by_time.get(&name).copied()).unwrap_or(end),
            };
            let (topic, new) = (name.topic.to_string(), new.min(end).max(start));
            moves.push(Move { topic, partition: name.partition, old, new, difference: None });
        }
        Ok(moves)
    }

    fn time(&self, now: Timestamp) -> Result<Option<Timestamp>> {
        let before = |span: Span| {
            let now = jiff::Timestamp::from_millisecond(now.0)?.to_zoned_datetime(TimeZone::UTC);
            now.checked_sub(span).map(|time| time.timestamp())
        };
        let before = self.by_duration.map(before).transpose();
        let time = before
            .map_err(|error| Failure::other(format!("--by-duration: {error}")))?
            .or(self.to_datetime);
        Ok(time.map(|time| Timestamp(time.as_millisecond())))
    }

    async fn partitions(&self, client: &Client) -> Result<Vec<PartitionName>> {
        let mut selected = Vec::new();
        for text in &self.topic {
            let (topic, indexes) =
                text.split_once(':').map_or((&**text, None), |(topic, rest)| (topic, Some(rest)));
            let metadata = client.metadata(Topics::Named(&[topic])).await?;
            let mut partitions = metadata.topic(topic).map(extent::partitions).unwrap_or_default();
            let indexes: Option<Vec<&str>> =
                indexes.map(|text| text.split(',').map(str::trim).collect());
            partitions.retain(|name| {
                indexes
                    .as_ref()
                    .is_none_or(|all| all.contains(&name.partition.to_string().as_str()))
            });
            if partitions.len() < indexes.map_or(1, |all| all.len()) {
                return Err(Failure::other(format!("{text} does not exist")));
            }
            selected.extend(partitions);
        }
        Ok(selected)
    }
}
