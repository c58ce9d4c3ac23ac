//! The options and the reports of the commands that write records.

use std::collections::BTreeMap;

use chronik_client::{Client, PartitionName, Producer, ProducerOptions};
use chronik_protocol::compression::CompressionType;
use chronik_records::{
    placement::KeyHash,
    write::{OffsetSpan, Writer, Written},
};
use clap::{Args, ValueEnum};
use serde::Serialize;

use crate::{
    context::Context,
    failure::{Failure, Result},
    output::Output,
    units::plural,
};

/// How records are sent.
#[derive(Args, Debug)]
pub(crate) struct SendArgs {
    /// Compress the records: gzip, snappy, lz4 or zstd
    #[arg(short = 'z', long, value_name = "TYPE", hide_possible_values = true)]
    compression: Option<Compression>,
    /// Limit of records per second
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    rate: Option<u32>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Compression {
    None,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

impl From<Compression> for CompressionType {
    fn from(compression: Compression) -> Self {
        match compression {
            Compression::None => Self::None,
            Compression::Gzip => Self::Gzip,
            Compression::Snappy => Self::Snappy,
            Compression::Lz4 => Self::Lz4,
            Compression::Zstd => Self::Zstd,
        }
    }
}

/// The values of `--partitioner`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Partitioner {
    /// The one that the existing keys of the topic show
    Auto,
    /// murmur2, also of franz-go, kafka-python and KafkaJS
    #[value(alias = "murmur2")]
    Java,
    /// CRC32, of kcat and of Confluent's clients for Python, Go and .NET
    #[value(alias = "crc32")]
    Librdkafka,
    /// FNV-1a
    #[value(alias = "fnv1a")]
    Sarama,
}

impl Partitioner {
    /// `None` if it must be detected.
    pub fn hash(self) -> Option<KeyHash> {
        match self {
            Self::Auto => None,
            Self::Java => Some(KeyHash::Murmur2),
            Self::Librdkafka => Some(KeyHash::Crc32),
            Self::Sarama => Some(KeyHash::Fnv1a),
        }
    }
}

impl SendArgs {
    pub fn compresses(&self) -> bool {
        !matches!(self.compression, None | Some(Compression::None))
    }

    /// In a dry run, the writer only counts.
    pub async fn writer(
        &self,
        context: &Context,
        client: &Client,
        options: ProducerOptions,
        is_dry_run: bool,
    ) -> Result<Writer> {
        if is_dry_run {
            return Ok(Writer::new(None));
        }

        let compression = self.compression.map_or(CompressionType::None, Into::into);
        let options = ProducerOptions { compression, ..options };
        let mut writer = Writer::new(Some(producer(client, options, &context.output).await?));
        if let Some(rate) = self.rate {
            writer.limit_rate(&context.env, rate);
        }
        Ok(writer)
    }
}

/// A producer that says why it retries, once for each reason in a row.
///
/// # Errors
/// The cluster gives it no ID.
pub async fn producer<T>(
    client: &Client,
    options: ProducerOptions,
    output: &Output,
) -> Result<Producer<T>> {
    let mut producer = Producer::new(client, options).await?;
    let (output, mut reported) = (output.clone(), None);
    producer.on_retry(move |partition, rejection| {
        if reported.replace(rejection.code) != Some(rejection.code) {
            let reason = Failure::from(rejection.clone().about(partition.to_string()));
            let seconds = options.delivery_timeout.as_secs();
            output.note(&format!("Retrying for up to {seconds} s: {reason}"));
        }
    });
    Ok(producer)
}

/// The records that were written to one partition.
#[derive(Serialize)]
pub(crate) struct WrittenRow<'a> {
    topic: &'a str,
    partition: i32,
    first_offset: i64,
    last_offset: i64,
}

/// The result for JSON and YAML.
pub(crate) fn rows(written: &Written) -> Vec<WrittenRow<'_>> {
    let spans = written.offsets.iter();
    let rows = spans.map(|(name, span)| WrittenRow {
        topic: &name.topic,
        partition: name.partition,
        first_offset: span.first,
        last_offset: span.last,
    });
    rows.collect()
}

/// The end of a command. A failure of the broker has precedence over `result`, because it concerns earlier records.
pub(crate) fn conclude(written: Written, result: Result<()>) -> Result<()> {
    let Some(mut failure) = written.failure.map(Failure::from).or(result.err()) else {
        return Ok(());
    };
    if written.failed > 1 {
        failure.message =
            format!("{} failed\n  {}", plural(written.failed, "record"), failure.message);
    }
    Err(failure.after_changes(written.records > 0))
}

/// Fails if dead letters were left out, because they do not contain their record.
pub(crate) fn refuse_empty_letters(count: usize) -> Result<()> {
    if count == 0 {
        return Ok(());
    }
    let letters = plural(count, "dead letter");
    Err(Failure::other(format!("refused {letters} without key and value")).help(
        "Copy each original instead: chronik topic copy TOPIC TOPIC -p PARTITION --from OFFSET --to NEXT_OFFSET",
    ))
}

/// `orders-0 offset 5, orders-1 offsets 7 to 9`.
pub(crate) fn positions(offsets: &BTreeMap<PartitionName, OffsetSpan>) -> String {
    const SHOWN: usize = 4;
    let mut parts: Vec<String> = offsets
        .iter()
        .take(SHOWN)
        .map(|(partition, OffsetSpan { first, last })| match first == last {
            true => format!("{partition} offset {first}"),
            false => format!("{partition} offsets {first} to {last}"),
        })
        .collect();
    if offsets.len() > SHOWN {
        parts.push(format!("{} more partitions", offsets.len() - SHOWN));
    }
    parts.join(", ")
}
