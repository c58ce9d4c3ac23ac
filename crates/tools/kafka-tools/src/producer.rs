//! `kafka-console-producer`.

mod line_format;
mod routing;

use std::{path::PathBuf, time::Duration};

use chronik_cli::{Failure, Global, Output};
use chronik_client::{Acknowledgement, Client, PartitionName, Producer, ProducerOptions, Record};
use chronik_protocol::compression::CompressionType;
use chronik_types::Acks;
use clap::Parser;

use self::{line_format::LineFormat, routing::Router};
use crate::{
    Result,
    connection::{self, ClientSettings, ClusterArgs, REQUEST_TIMEOUT},
    output::note,
    properties::{Properties, Property, parse_pair},
    subscription::await_topic,
};

/// The default of `metadata.max.age.ms`.
const METADATA_AGE_MAX: Duration = Duration::from_secs(300);

/// Write each line of the input as a record.
#[derive(Parser)]
pub(crate) struct Args {
    #[command(flatten)]
    cluster: ClusterArgs,
    #[arg(long)]
    topic: String,
    /// A property of the client
    #[arg(long, alias = "producer-property", value_name = "KEY=VALUE", value_parser = parse_pair)]
    command_property: Vec<Property>,

    /// parse.key, key.separator, parse.headers, headers.delimiter, headers.separator, headers.key.separator, null.marker or ignore.error
    #[arg(long, alias = "property", value_name = "KEY=VALUE", value_parser = parse_pair)]
    reader_property: Vec<Property>,
    /// File with properties of the reader
    #[arg(long, value_name = "FILE")]
    reader_config: Option<PathBuf>,
    /// Only Kafka's LineMessageReader
    #[arg(long, value_name = "CLASS", value_parser = check_reader)]
    line_reader: Option<()>,

    /// Send each record after the previous one is acknowledged, and none after a failure
    #[arg(long)]
    sync: bool,
    #[arg(long, num_args = 0..=1, default_missing_value = "gzip")]
    compression_codec: Option<String>,
    #[arg(long, allow_negative_numbers = true)]
    request_required_acks: Option<String>,
    #[arg(long, value_name = "BYTES")]
    batch_size: Option<usize>,
    /// Overrides --batch-size
    #[arg(long, value_name = "BYTES")]
    max_partition_memory_bytes: Option<usize>,
    /// Limit of the records that are not acknowledged yet
    #[arg(long, value_name = "BYTES")]
    max_memory_bytes: Option<usize>,
    /// Time limit of the wait for a broker, and of that for the topic
    #[arg(long)]
    max_block_ms: Option<u64>,
    #[arg(long)]
    request_timeout_ms: Option<u32>,
    /// The time after which added partitions are used
    #[arg(long)]
    metadata_expiry_ms: Option<u64>,

    /// No effect: the property delivery.timeout.ms limits the retries. 0 is refused
    #[arg(long, value_name = "COUNT")]
    message_send_max_retries: Option<u32>,
    /// No effect: a record never waits for its batch to fill
    #[arg(long, value_name = "MILLISECONDS")]
    timeout: Option<u64>,
    /// No effect: the client chooses the pauses
    #[arg(long)]
    retry_backoff_ms: Option<u64>,
    /// No effect: the system chooses the size
    #[arg(long, value_name = "BYTES", allow_negative_numbers = true)]
    socket_buffer_size: Option<i32>,
}

struct Writer<'a> {
    args: &'a Args,
    client: &'a Client,
    producer: Producer<()>,
    format: LineFormat,
    router: Router,
    metadata_age_max: Duration,
    line_number: u64,
}

pub(crate) async fn run(args: Args) -> Result {
    let format =
        LineFormat::new(Properties::read(args.reader_config.as_deref(), &args.reader_property)?)?;
    check_retries(args.message_send_max_retries)?;

    let ClientSettings { options, mut others } = args.settings()?;
    let producer_options = producer_options(&mut others)?;
    let api_timeout = connection::timeout(&mut others)?;
    let timeout = others.duration("max.block.ms", api_timeout)?;
    let metadata_age_max = others.duration("metadata.max.age.ms", METADATA_AGE_MAX)?;
    others.ignore_others();

    let client = connection::connect(options, timeout).await?;
    let router = router(&client, &args.topic, timeout).await?;
    let output = Output::new(&Global::default());
    let producer = chronik_cli::producer(&client, producer_options, &output).await?;
    let mut writer = Writer {
        args: &args,
        client: &client,
        producer,
        format,
        router,
        metadata_age_max,
        line_number: 0,
    };

    // The records before an invalid line are written.
    let written = writer.write_input().await;
    written.and(writer.flush().await)
}

impl Args {
    /// The properties of the client, with those that flags stand for.
    fn settings(&self) -> Result<ClientSettings> {
        let mut changes = self.command_property.clone();
        if let Some(timeout) = self.request_timeout_ms {
            changes.push((REQUEST_TIMEOUT.to_owned(), timeout.to_string()));
        }
        let mut settings = self.cluster.settings(&changes)?;

        let others = &mut settings.others;
        others.apply_flag("acks", self.request_required_acks.as_ref());
        others.apply_flag("compression.type", self.compression_codec.as_ref());
        others.apply_flag("batch.size", self.max_partition_memory_bytes.or(self.batch_size));
        others.apply_flag("buffer.memory", self.max_memory_bytes);
        others.apply_flag("max.block.ms", self.max_block_ms);
        others.apply_flag("metadata.max.age.ms", self.metadata_expiry_ms);
        Ok(settings)
    }
}

impl Writer<'_> {
    async fn write_input(&mut self) -> Result {
        let clock = &self.client.env().clock;
        let mut refresh_at = clock.monotonic().after(self.metadata_age_max);
        let mut input = chronik_cli::lines();
        loop {
            let chunk = tokio::select! {
                biased;
                Some(acknowledged) = self.producer.next() => {
                    check(acknowledged)?;
                    continue;
                }
                chunk = input.recv() => chunk,
            };
            let Some(chunk) = chunk else { return Ok(()) };

            // After partitions were added, a key must go where other producers send it. An outage only delays that.
            if clock.monotonic() >= refresh_at
                && let Ok(current) = router(self.client, &self.args.topic, Duration::ZERO).await
            {
                self.router = current;
                refresh_at = clock.monotonic().after(self.metadata_age_max);
            }

            for line in chunk?.entries {
                self.write(&line.bytes).await?;
            }
        }
    }

    async fn write(&mut self, line: &[u8]) -> Result {
        self.line_number += 1;
        let invalid = |reason| Failure::other(format!("line {}: {reason}", self.line_number));
        let record = self.format.parse(&String::from_utf8_lossy(line)).map_err(invalid)?;
        let record = Record { timestamp: self.client.env().clock.wall(), ..record };

        let index = self.router.choose(&record);
        let partition = PartitionName::new(self.args.topic.as_str(), index);
        self.producer
            .append(&partition, &record, ())
            .map_err(|error| invalid(error.to_string()))?;

        while self.args.sync || self.producer.is_full() {
            let Some(acknowledged) = self.producer.next().await else { break };
            check(acknowledged)?;
        }
        Ok(())
    }

    /// Waits for all acknowledgements, and returns the first failure.
    async fn flush(&mut self) -> Result {
        let mut result = Ok(());
        while let Some(acknowledged) = self.producer.next().await {
            result = result.and(check(acknowledged));
        }
        result
    }
}

fn check(Acknowledgement { partition, result, .. }: Acknowledgement<()>) -> Result {
    result.map(drop).map_err(|rejection| rejection.about(partition.to_string()).into())
}

async fn router(client: &Client, topic: &str, timeout: Duration) -> Result<Router> {
    let topic = await_topic(client, topic, Some(timeout)).await?;
    Ok(Router::new(&topic, client.env().rng.u64()))
}

fn producer_options(properties: &mut Properties) -> Result<ProducerOptions> {
    let acks = match properties.text_or("acks", "all").as_str() {
        "all" | "-1" => Acks::All,
        "1" => Acks::Leader,
        "0" => Acks::None,
        _ => return Err(Failure::other("acks must be all, -1, 0 or 1")),
    };

    let codec = properties.text_or("compression.type", "none");
    let Some(compression) = CompressionType::ALL.into_iter().find(|one| one.name() == codec) else {
        return Err(Failure::other("the codec must be none, gzip, snappy, lz4 or zstd"));
    };

    let defaults = ProducerOptions::default();
    Ok(ProducerOptions {
        acks,
        compression,
        // Brokers refuse larger batches by default, and this producer does not split a batch.
        batch_bytes: properties.take("batch.size", usize::MAX)?.min(defaults.batch_bytes),
        buffer_bytes: properties.take("buffer.memory", defaults.buffer_bytes)?,
        delivery_timeout: properties.duration("delivery.timeout.ms", defaults.delivery_timeout)?,
        stops_at_large_record: false,
    })
}

fn check_retries(retries: Option<u32>) -> Result {
    const LIMIT: &str = "retries end after a time; set --command-property delivery.timeout.ms";

    // A user who forbids retries relies on it.
    if retries == Some(0) {
        return Err(Failure::other(format!("--message-send-max-retries cannot be 0: {LIMIT}")));
    }
    if retries.is_some() {
        note(&format!("--message-send-max-retries has no effect: {LIMIT}."));
    }
    Ok(())
}

fn check_reader(class: &str) -> Result<(), &'static str> {
    match class {
        "org.apache.kafka.tools.LineMessageReader"
        | "kafka.tools.ConsoleProducer$LineMessageReader" => Ok(()),
        _ => Err("Java classes cannot be loaded; use --reader-property, or `chronik produce`"),
    }
}
