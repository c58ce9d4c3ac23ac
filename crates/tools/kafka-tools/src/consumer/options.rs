//! The flags and properties of the consumer. A flag overrides the property with the same meaning.

use std::path::PathBuf;

use chronik_cli::Failure;
use chronik_client::{Isolation, PartitionName, Position};
use chronik_env::Env;
use clap::{ArgGroup, Parser};
use regex::Regex;

use super::formatter::{Formatter, FormatterClass};
use crate::{
    Result,
    connection::ClusterArgs,
    output::note,
    properties::{Properties, Property, parse_pair},
    subscription::{Subscription, whole_names},
    time,
};

/// Print the records of topics.
#[derive(Parser)]
#[command(group(ArgGroup::new("topics").required(true)))]
pub(crate) struct Args {
    #[command(flatten)]
    pub(super) cluster: ClusterArgs,
    /// A property of the client
    #[arg(long, alias = "consumer-property", value_name = "KEY=VALUE", value_parser = parse_pair)]
    pub(super) command_property: Vec<Property>,

    #[arg(long, group = "topics")]
    topic: Option<String>,
    /// All topics whose whole name matches, also those that are created later
    #[arg(long, alias = "whitelist", group = "topics", value_name = "REGEX", value_parser = whole_names)]
    include: Option<Regex>,
    #[arg(long)]
    group: Option<String>,
    #[arg(long, conflicts_with_all = ["group", "include"])]
    partition: Option<i32>,
    /// earliest, latest or a number
    #[arg(long, requires = "partition", conflicts_with_all = ["group", "include"], value_parser = parse_offset)]
    offset: Option<Start>,
    #[arg(long, conflicts_with = "offset")]
    from_beginning: bool,
    /// read_committed or read_uncommitted
    #[arg(long)]
    isolation_level: Option<String>,

    #[arg(long, allow_negative_numbers = true)]
    max_messages: Option<i64>,
    /// End if no record arrives for this time
    #[arg(long, allow_negative_numbers = true)]
    pub(super) timeout_ms: Option<i64>,
    /// Print `shutdown_complete` at the end
    #[arg(long)]
    pub(super) enable_systest_events: bool,

    /// Kafka's DefaultMessageFormatter or NoOpMessageFormatter
    #[arg(long, value_name = "CLASS", value_parser = FormatterClass::parse)]
    formatter: Option<FormatterClass>,
    /// print.timestamp, .partition, .offset, .headers, .key or .value; key.separator, headers.separator, line.separator or null.literal
    #[arg(long, alias = "property", value_name = "KEY=VALUE", value_parser = parse_pair)]
    formatter_property: Vec<Property>,
    /// File with properties of the formatter
    #[arg(long, value_name = "FILE")]
    formatter_config: Option<PathBuf>,
    /// Kafka's class for String, UUID, Short, Integer, Long, Float or Double
    #[arg(long, value_name = "CLASS")]
    key_deserializer: Option<String>,
    /// As --key-deserializer
    #[arg(long, value_name = "CLASS")]
    value_deserializer: Option<String>,
    /// Continue after a record that a deserializer cannot read
    #[arg(long)]
    skip_message_on_error: bool,
}

/// The value of `--offset`.
#[derive(Clone, Copy)]
pub(super) enum Start {
    Position(Position),
    Offset(i64),
}

pub(super) struct Options {
    pub subscription: Subscription,
    pub group: Option<String>,
    pub start: Option<Start>,
    /// `auto.offset.reset`: the position in a partition without a valid offset. `None` ends the consumer there.
    pub reset: Option<Position>,
    pub isolation: Isolation,
    /// `enable.auto.commit`.
    pub commits: bool,
    pub count_max: u64,
    pub formatter: Formatter,
    pub skips_errors: bool,
}

impl Args {
    pub(super) fn options(&self, properties: &mut Properties) -> Result<Options> {
        Ok(Options {
            subscription: self.subscription(properties)?,
            group: self.group(properties),
            start: self.offset,
            reset: self.reset(properties)?,
            isolation: self.isolation(properties)?,
            commits: properties.take("enable.auto.commit", true)?,
            count_max: self
                .max_messages
                .and_then(|count| count.try_into().ok())
                .unwrap_or(u64::MAX),
            formatter: self.formatter()?,
            skips_errors: self.skip_message_on_error,
        })
    }

    fn subscription(&self, properties: &mut Properties) -> Result<Subscription> {
        let excludes_internal = properties.take("exclude.internal.topics", true)?;
        if let Some(names) = self.include.clone() {
            return Ok(Subscription::Pattern { names, excludes_internal });
        }

        let topic = self.topic.clone().unwrap_or_default();
        Ok(match self.partition {
            Some(index) => Subscription::Partition(PartitionName::new(topic, index)),
            None => Subscription::Topic(topic),
        })
    }

    fn group(&self, properties: &mut Properties) -> Option<String> {
        properties.apply_flag("group.id", self.group.as_ref());
        let group = properties.text("group.id")?;
        if self.partition.is_some() {
            note("group.id has no effect: with --partition, the consumer commits no offsets.");
            return None;
        }
        Some(group)
    }

    fn reset(&self, properties: &mut Properties) -> Result<Option<Position>> {
        const NAME: &str = "auto.offset.reset";

        properties.apply_flag(NAME, self.from_beginning.then_some("earliest"));
        let Some(text) = properties.text(NAME) else {
            return Ok(Some(match self.offset {
                Some(Start::Position(position)) => position,
                _ => Position::End,
            }));
        };

        if let Some(Ok(span)) = text.trim().strip_prefix("by_duration:").map(str::parse) {
            return Ok(Some(Position::Time(time::before(Env::real().clock.wall(), span)?)));
        }
        // The file can also be one of librdkafka, which has more names.
        match text.trim() {
            "earliest" | "smallest" | "beginning" => Ok(Some(Position::Start)),
            "latest" | "largest" | "end" => Ok(Some(Position::End)),
            "none" | "error" => Ok(None),
            _ => Err(Failure::other(format!(
                "{NAME} must be earliest, latest, none or by_duration:PnDTnHnMnS"
            ))),
        }
    }

    fn isolation(&self, properties: &mut Properties) -> Result<Isolation> {
        properties.apply_flag("isolation.level", self.isolation_level.as_ref());
        match properties.text_or("isolation.level", "read_uncommitted").to_lowercase().trim() {
            "read_committed" => Ok(Isolation::ReadCommitted),
            "read_uncommitted" => Ok(Isolation::ReadUncommitted),
            _ => Err(Failure::other("the isolation level is read_committed or read_uncommitted")),
        }
    }

    fn formatter(&self) -> Result<Formatter> {
        let mut properties =
            Properties::read(self.formatter_config.as_deref(), &self.formatter_property)?;
        properties.apply_flag("key.deserializer", self.key_deserializer.as_ref());
        properties.apply_flag("value.deserializer", self.value_deserializer.as_ref());
        Formatter::new(self.formatter.unwrap_or(FormatterClass::Default), properties)
    }
}

fn parse_offset(text: &str) -> Result<Start, &'static str> {
    match text.to_lowercase().as_str() {
        "earliest" => Ok(Start::Position(Position::Start)),
        "latest" => Ok(Start::Position(Position::End)),
        number => {
            let offset = number.parse().ok().filter(|offset| *offset >= 0);
            offset.map(Start::Offset).ok_or("use earliest, latest or an offset")
        }
    }
}
