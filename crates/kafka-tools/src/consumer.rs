//! `kafka-console-consumer`.

use std::{
    collections::BTreeMap,
    io::{self, Write},
    pin::pin,
    time::Duration,
};

use bytes::Bytes;
use chronik_cli::Failure;
use chronik_client::{
    Client, Committed, ConsumedRecord, Error, Fetched, GroupOffsets, Isolation, Member,
    PartitionName, Position, Range, ReadOptions, Reader, Topics,
};
use chronik_types::ErrorCode;
use clap::Parser;
use tokio::sync::Notify;

use crate::{
    Result,
    connection::{self, ClusterArgs},
    note,
    producer::await_topic,
    properties::{Properties, parse_pair},
};

/// Print the records of a topic.
#[derive(Parser)]
pub(crate) struct Args {
    #[command(flatten)]
    cluster: ClusterArgs,
    #[arg(long)]
    topic: String,
    #[arg(long, conflicts_with = "offset")]
    from_beginning: bool,
    #[arg(long, allow_negative_numbers = true)]
    max_messages: Option<i64>,
    /// End if no record arrives for this time
    #[arg(long)]
    timeout_ms: Option<u64>,
    #[arg(long, conflicts_with = "partition")]
    group: Option<String>,
    #[arg(long)]
    partition: Option<i32>,
    /// earliest, latest or a number
    #[arg(long, requires = "partition")]
    offset: Option<String>,
    #[arg(long, value_parser = ["read_committed", "read_uncommitted"])]
    isolation_level: Option<String>,
    /// A property of the client
    #[arg(long, alias = "consumer-property", value_name = "KEY=VALUE", value_parser = parse_pair)]
    command_property: Vec<(String, String)>,
    /// print.timestamp, .partition, .offset, .headers, .key or .value; key.separator, headers.separator, line.separator or null.literal
    #[arg(long, alias = "property", value_name = "KEY=VALUE", value_parser = parse_pair)]
    formatter_property: Vec<(String, String)>,
    /// Not supported; it is here so that it is not taken for the start of --formatter-property.
    #[arg(long, hide = true, value_parser = ["org.apache.kafka.tools.consumer.DefaultMessageFormatter"])]
    formatter: Option<String>,
}

/// The interval of the search for added partitions, and the pause after an outage.
const REFRESH_INTERVAL: Duration = Duration::from_secs(2);

/// The fields that can be printed, in their order.
const FIELDS: [&str; 6] = ["timestamp", "partition", "offset", "headers", "key", "value"];

struct Formatter {
    fields: Vec<&'static str>,
    separator: String,
    header_separator: String,
    line_end: String,
    null: String,
}

impl Formatter {
    fn new(mut properties: Properties) -> Result<Self> {
        let mut fields = Vec::new();
        for field in FIELDS {
            fields.extend(
                properties.take(&format!("print.{field}"), field == "value")?.then_some(field),
            );
        }
        for name in ["key.deserializer", "value.deserializer"] {
            if properties.text(name).is_some_and(|class| !class.ends_with(".StringDeserializer")) {
                return Err(Failure::other(format!(
                    "{name}: only text is supported; see `chronik consume --help`"
                )));
            }
        }
        let formatter = Self {
            fields,
            separator: properties.text_or("key.separator", "\t"),
            header_separator: properties.text_or("headers.separator", ","),
            line_end: properties.text_or("line.separator", "\n"),
            null: properties.text_or("null.literal", "null"),
        };
        properties.reject_others("consume").map(|()| formatter)
    }

    fn line(&self, ConsumedRecord { partition, offset, record, .. }: &ConsumedRecord) -> Vec<u8> {
        let nullable =
            |bytes: &Option<Bytes>| bytes.as_deref().unwrap_or(self.null.as_bytes()).to_vec();
        let fields = self.fields.iter().map(|field| match *field {
            "timestamp" => format!("CreateTime:{}", record.timestamp.0).into_bytes(),
            "partition" => format!("Partition:{}", partition.partition).into_bytes(),
            "offset" => format!("Offset:{offset}").into_bytes(),
            "headers" if record.headers.is_empty() => b"NO_HEADERS".to_vec(),
            "headers" => {
                let headers = record
                    .headers
                    .iter()
                    .map(|one| [&one.key[..], b":", &nullable(&one.value)].concat());
                headers.collect::<Vec<_>>().join(self.header_separator.as_bytes())
            }
            "key" => nullable(&record.key),
            _ => nullable(&record.value),
        });
        [&fields.collect::<Vec<_>>().join(self.separator.as_bytes()), self.line_end.as_bytes()]
            .concat()
    }
}

struct Consumer<'a> {
    client: &'a Client,
    formatter: Formatter,
    options: ReadOptions,
    /// The position in a partition without a committed offset.
    default: Position,
    /// `enable.auto.commit`.
    commits: bool,
    count: u64,
    count_max: u64,
    /// The offset after the last printed record of each partition.
    next: BTreeMap<PartitionName, i64>,
    has_printed: &'a Notify,
}

impl Consumer<'_> {
    fn reader(&self) -> Reader {
        let ranges = self.next.iter().map(|(partition, from)| Range {
            partition: partition.clone(),
            from: *from,
            end: None,
        });
        Reader::new(self.client, ranges.collect(), self.options)
    }

    /// Adds partitions, which start at their committed offset or at `default`.
    async fn assign(
        &mut self,
        partitions: Vec<PartitionName>,
        default: Position,
        committed: &GroupOffsets,
    ) -> Result<(), Error> {
        let request = partitions.into_iter().map(|partition| (partition, default)).collect();
        for (partition, found) in self.client.list_offsets(request, self.options.isolation).await? {
            let found = found.map_err(|rejection| rejection.about(partition.to_string()))?;
            let offset =
                committed.get(&partition).map(|one| one.offset).or(found.map(|one| one.offset));
            self.next.insert(partition, offset.unwrap_or(0));
        }
        Ok(())
    }

    /// Prints records up to the limit, a rebalance, or until `topic` has more than `known` partitions. Commits each part
    /// for a member, so that the process can end at any time.
    async fn read(&mut self, topic: &str, known: usize, mut member: Option<&mut Member>) -> Result {
        let mut reader = self.reader();
        let mut grown = pin!(await_growth(self.client, topic, known));
        while self.count < self.count_max {
            let rebalance = async {
                match &mut member {
                    Some(member) => member.rebalance().await,
                    None => std::future::pending().await,
                }
            };
            let fetched = tokio::select! {
                fetched = reader.next(), if !self.next.is_empty() => fetched,
                () = rebalance => return Ok(()),
                () = &mut grown => return Ok(()),
            };
            let (partition, records) = match fetched {
                Ok(Some(Fetched::Records { partition, records, .. })) => (partition, records),
                // The nearest offset would skip the records of a topic that was created again.
                Ok(Some(Fetched::Reset { partition, .. })) => {
                    if let Err(error) =
                        self.assign(vec![partition], self.default, &GroupOffsets::new()).await
                    {
                        await_cluster(error).await?;
                    }
                    reader = self.reader();
                    continue;
                }
                Ok(_) => continue,
                Err(error) => {
                    await_cluster(error).await?;
                    continue;
                }
            };
            for record in records
                .iter()
                .take(usize::try_from(self.count_max - self.count).unwrap_or(usize::MAX))
            {
                io::stdout().write_all(&self.formatter.line(record))?;
                self.next.insert(partition.clone(), record.offset + 1);
                self.count += 1;
                self.has_printed.notify_one();
            }
            io::stdout().flush()?;
            if let Some(member) = member.as_deref().filter(|_| !records.is_empty())
                && let Err(error) = self.commit(member).await
            {
                await_cluster(error).await?;
            }
        }
        Ok(())
    }

    async fn commit(&self, member: &Member) -> Result<(), Error> {
        let committed =
            |offset: i64| Committed { offset, leader_epoch: -1, metadata: String::new() };
        let offsets: GroupOffsets =
            self.next.iter().map(|(name, offset)| (name.clone(), committed(*offset))).collect();
        if offsets.is_empty() || !self.commits {
            return Ok(());
        }
        for (partition, result) in member.commit(&offsets).await? {
            match result.map_err(|rejection| (rejection.code, rejection)) {
                // Another member reads the records again.
                Ok(())
                | Err((
                    ErrorCode::RebalanceInProgress
                    | ErrorCode::IllegalGeneration
                    | ErrorCode::UnknownMemberId,
                    _,
                )) => {}
                Err((_, rejection)) => return Err(rejection.about(partition.to_string())),
            }
        }
        Ok(())
    }

    /// Joins the group. Returns the number of partitions that the topic had before.
    async fn join(&mut self, topic: &str, member: &mut Member) -> Result<usize, Error> {
        let known = partition_count(self.client, topic).await?;
        let assigned = member.join().await?;
        let (committed, own) = (member.committed_offsets().await?, std::mem::take(&mut self.next));
        self.assign(assigned, self.default, &committed).await?;
        // Without a commit, the default would skip or repeat the records since the last assignment.
        for (partition, next) in &mut self.next {
            if !committed.contains_key(partition) || !self.commits {
                *next = own.get(partition).copied().unwrap_or(*next);
            }
        }
        Ok(known)
    }

    async fn run(&mut self, args: &Args, member: Option<&mut Member>) -> Result {
        let mut partitions = await_topic(self.client, &args.topic, None).await?;
        if let Some(member) = member {
            while self.count < self.count_max {
                match self.join(&args.topic, member).await {
                    Ok(known) => self.read(&args.topic, known, Some(&mut *member)).await?,
                    Err(error) => await_cluster(error).await?,
                }
            }
            return Ok(());
        }
        partitions.retain(|name| args.partition.is_none_or(|index| index == name.partition));
        if partitions.is_empty() {
            return Err(Failure::other(format!("the topic {} has no such partition", args.topic)));
        }
        self.assign(partitions, self.default, &GroupOffsets::new()).await?;
        if let Some(offset) =
            args.offset.as_deref().filter(|text| !["earliest", "latest"].contains(text))
        {
            let offset = offset.parse().ok().filter(|offset| *offset >= 0);
            let offset: i64 = offset
                .ok_or_else(|| Failure::other("--offset must be earliest, latest or an offset"))?;
            self.next.values_mut().for_each(|next| *next = offset);
        }
        loop {
            let known = if args.partition.is_some() { usize::MAX } else { self.next.len() };
            self.read(&args.topic, known, None).await?;
            if self.count >= self.count_max {
                return Ok(());
            }
            let mut added = await_topic(self.client, &args.topic, None).await?;
            added.retain(|partition| !self.next.contains_key(partition));
            self.assign(added, Position::Start, &GroupOffsets::new()).await?;
        }
    }
}

async fn partition_count(client: &Client, topic: &str) -> Result<usize, Error> {
    let metadata = client.metadata(Topics::Named(&[topic])).await?;
    Ok(metadata.topic(topic).map_or(0, |topic| topic.partitions.len()))
}

async fn await_growth(client: &Client, topic: &str, known: usize) {
    loop {
        tokio::time::sleep(REFRESH_INTERVAL).await;
        if partition_count(client, topic).await.is_ok_and(|count| count > known) {
            return;
        }
    }
}

/// Pauses after the error of an outage, which Kafka's consumer also outlasts. Returns other errors.
async fn await_cluster(error: Error) -> Result {
    if !error.is_retriable() && !matches!(error, Error::Unreachable(_)) {
        return Err(error.into());
    }
    note(&format!("Retrying: {error}"));
    tokio::time::sleep(REFRESH_INTERVAL).await;
    Ok(())
}

pub(crate) async fn run(args: Args) -> Result {
    let formatter = Formatter::new(Properties::new(args.formatter_property.clone()))?;
    let (options, mut others) = args.cluster.options(&args.command_property)?;
    let group = args.group.clone().or(others.text("group.id")).filter(|_| args.partition.is_none());
    let is_committed = args
        .isolation_level
        .clone()
        .or(others.text("isolation.level"))
        .is_some_and(|level| level == "read_committed");
    let is_from_start = [others.text("auto.offset.reset"), args.offset.clone()]
        .iter()
        .flatten()
        .any(|text| text == "earliest");
    let timeout = connection::timeout(&mut others)?;
    let commits = others.take("enable.auto.commit", true)?;
    others.ignore_others();
    let (client, has_printed) = (connection::connect(options, timeout).await?, Notify::new());
    let isolation =
        if is_committed { Isolation::ReadCommitted } else { Isolation::ReadUncommitted };
    let mut consumer = Consumer {
        client: &client,
        formatter,
        options: ReadOptions { isolation, ..ReadOptions::default() },
        default: if args.from_beginning || is_from_start { Position::Start } else { Position::End },
        commits,
        count: 0,
        count_max: args
            .max_messages
            .and_then(|count| u64::try_from(count).ok())
            .unwrap_or(u64::MAX),
        next: BTreeMap::new(),
        has_printed: &has_printed,
    };
    let mut member = group.map(|group| Member::new(&client, &group, vec![args.topic.clone()]));
    let idle = async {
        let timeout = args.timeout_ms.map_or(Duration::MAX, Duration::from_millis);
        while tokio::time::timeout(timeout, has_printed.notified()).await.is_ok() {}
    };
    let result = tokio::select! {
        result = consumer.run(&args, member.as_mut()) => result,
        () = idle => Ok(()),
        () = chronik_cli::interrupted() => Ok(()),
    };
    note(&format!("Processed a total of {} messages", consumer.count));
    let Some(member) = member else { return result };
    let committed = consumer.commit(&member).await;
    let left = member.leave().await;
    result.and(committed.and(left).map_err(Failure::from))
}
