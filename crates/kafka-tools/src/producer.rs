//! `kafka-console-producer`.

use std::time::Duration;

use bytes::Bytes;
use chronik_admin::extent;
use chronik_cli::{Failure, Global, Output};
use chronik_client::{
    Acknowledgement, Client, PartitionName, Partitioner, ProducerOptions, Record, RecordHeader,
    Rejection, Topics,
};
use chronik_protocol::compression::CompressionType;
use chronik_types::{Acks, ErrorCode};
use clap::Parser;

use crate::{
    Result,
    connection::{self, ClusterArgs},
    properties::{Properties, parse_pair},
};

const CREATION_PAUSE: Duration = Duration::from_millis(100);

/// Write each line of the input as a record.
#[derive(Parser)]
pub(crate) struct Args {
    #[command(flatten)]
    cluster: ClusterArgs,
    #[arg(long)]
    topic: String,
    /// A property of the client
    #[arg(long, alias = "producer-property", value_name = "KEY=VALUE", value_parser = parse_pair)]
    command_property: Vec<(String, String)>,
    /// parse.key, key.separator, parse.headers, headers.delimiter, headers.separator, headers.key.separator, null.marker or ignore.error
    #[arg(long, alias = "property", value_name = "KEY=VALUE", value_parser = parse_pair)]
    reader_property: Vec<(String, String)>,
    #[arg(long, num_args = 0..=1, default_missing_value = "gzip")]
    compression_codec: Option<String>,
    #[arg(long, allow_negative_numbers = true)]
    request_required_acks: Option<String>,
}

/// The form of a line: headers, key and value.
struct LineFormat {
    /// The texts after all headers, between two, and between a name and its value.
    headers: Option<[String; 3]>,
    key_separator: Option<String>,
    null_marker: Option<String>,
    /// Whether a line without a separator is only a value.
    ignores_errors: bool,
}

impl LineFormat {
    fn new(mut properties: Properties) -> Result<Self> {
        let headers = [
            ("headers.delimiter", "\t"),
            ("headers.separator", ","),
            ("headers.key.separator", ":"),
        ];
        let headers = headers.map(|(name, default)| properties.text_or(name, default));
        let key_separator = properties.text_or("key.separator", "\t");
        if headers.iter().chain([&key_separator]).any(String::is_empty) {
            return Err(Failure::other("a separator is empty"));
        }
        let format = Self {
            headers: properties.take("parse.headers", false)?.then_some(headers),
            key_separator: properties.take("parse.key", false)?.then_some(key_separator),
            null_marker: properties.text("null.marker"),
            ignores_errors: properties.take("ignore.error", false)?,
        };
        properties.reject_others("produce").map(|()| format)
    }

    fn nullable(&self, text: &str) -> Option<Bytes> {
        (self.null_marker.as_deref() != Some(text)).then(|| Bytes::from(text.to_owned()))
    }

    /// Removes the text before a separator from `rest`.
    fn take<'l>(
        &self,
        rest: &mut &'l str,
        separator: &str,
        name: &str,
    ) -> Result<Option<&'l str>, String> {
        match rest.split_once(separator) {
            Some((first, after)) => {
                *rest = after;
                Ok(Some(first))
            }
            None if self.ignores_errors => Ok(None),
            None => Err(format!("no {name} was found")),
        }
    }

    fn parse(&self, mut line: &str) -> Result<Record, String> {
        let mut record = Record::default();
        if let Some([delimiter, separator, name_separator]) = &self.headers
            && let Some(headers) = self.take(&mut line, delimiter, "headers delimiter")?
            && self.null_marker.as_deref() != Some(headers)
        {
            for mut header in headers.split(separator) {
                let (key, value) =
                    match self.take(&mut header, name_separator, "header key separator")? {
                        Some(name) => (name, self.nullable(header)),
                        None => (header, None),
                    };
                record.headers.push(RecordHeader { key: key.to_owned().into(), value });
            }
        }
        if let Some(separator) = &self.key_separator {
            record.key = self
                .take(&mut line, separator, "key separator")?
                .and_then(|key| self.nullable(key));
        }
        Ok(Record { value: self.nullable(line), ..record })
    }
}

fn producer_options(args: &Args, properties: &mut Properties) -> Result<ProducerOptions> {
    let codec = args.compression_codec.clone().or(properties.text("compression.type"));
    let mut codecs = CompressionType::ALL.into_iter();
    let compression = codecs.find(|one| one.name() == codec.as_deref().unwrap_or("none"));
    let acks = match args.request_required_acks.clone().or(properties.text("acks")).as_deref() {
        None | Some("all" | "-1") => Acks::All,
        Some("1") => Acks::Leader,
        Some("0") => Acks::None,
        Some(_) => return Err(Failure::other("acks must be all, -1, 0 or 1")),
    };
    let compression = compression
        .ok_or_else(|| Failure::other("the codec must be none, gzip, snappy, lz4 or zstd"))?;
    Ok(ProducerOptions { acks, compression, ..ProducerOptions::default() })
}

/// The partitions of a topic, which is created if the cluster allows it. Without a time limit, this waits for the topic.
pub(crate) async fn await_topic(
    client: &Client,
    topic: &str,
    timeout: Option<Duration>,
) -> Result<Vec<PartitionName>> {
    let clock = &client.env().clock;
    let deadline = timeout.map(|timeout| clock.monotonic().after(timeout));
    loop {
        let metadata = client.metadata(Topics::Created(topic)).await?;
        match metadata
            .topic(topic)
            .map_or((ErrorCode::UnknownTopicOrPartition, Vec::new()), |one| {
                (one.error, extent::partitions(one))
            }) {
            (_, partitions) if !partitions.is_empty() => return Ok(partitions),
            (code, _)
                if code.is_retriable() && deadline.is_none_or(|end| clock.monotonic() < end) =>
            {
                tokio::time::sleep(CREATION_PAUSE).await;
            }
            (code, _) => return Err(Rejection::from(code).about(format!("topic {topic}")).into()),
        }
    }
}

pub(crate) async fn run(args: Args) -> Result {
    let format = LineFormat::new(Properties::new(args.reader_property.clone()))?;
    let (options, mut others) = args.cluster.options(&args.command_property)?;
    let (producer_options, timeout) =
        (producer_options(&args, &mut others)?, connection::timeout(&mut others)?);
    others.ignore_others();
    let client = connection::connect(options, timeout).await?;
    let partitions = await_topic(&client, &args.topic, Some(timeout)).await?;
    let mut partitioner = Partitioner::new(partitions.len(), client.env().rng.u64());
    let mut producer =
        chronik_cli::producer(&client, producer_options, &Output::new(&Global::default())).await?;
    let (mut input, mut number) = (chronik_cli::lines(None, false), 0_u64);
    let check = |Acknowledgement { partition, result, .. }: Acknowledgement<()>| {
        result.map(drop).map_err(|rejection| Failure::from(rejection.about(partition.to_string())))
    };
    let mut read_all = async || -> Result {
        loop {
            let has_room = !producer.is_full();
            let chunk = tokio::select! {
                biased;
                Some(acknowledged) = producer.next() => { check(acknowledged)?; continue }
                chunk = input.recv(), if has_room => chunk,
                else => continue,
            };
            let Some(chunk) = chunk else { return Ok(()) };
            for line in chunk? {
                number += 1;
                let invalid = |reason: String| Failure::other(format!("line {number}: {reason}"));
                let record = format.parse(&String::from_utf8_lossy(&line)).map_err(invalid)?;
                let record = Record { timestamp: client.env().clock.wall(), ..record };
                let chosen = partitioner.choose(record.key.as_ref(), record.value.as_ref());
                let appended =
                    producer.append(&PartitionName::new(args.topic.as_str(), chosen), &record, ());
                appended.map_err(|error| invalid(error.to_string()))?;
            }
        }
    };
    // The records before an invalid line are written.
    let mut result = read_all().await;
    while let Some(acknowledged) = producer.next().await {
        result = result.and(check(acknowledged));
    }
    result
}
