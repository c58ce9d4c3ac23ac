//! `kafka-console-consumer`.

use std::{
    collections::BTreeMap,
    io::{self, Write},
    time::Duration,
};

use bytes::Bytes;
use chronik_cli::Failure;
use chronik_client::{
    Client, Committed, ConsumedRecord, Fetched, GroupOffsets, Isolation, Member, PartitionName,
    Position, Range, ReadOptions, Reader,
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

    fn line(&self, ConsumedRecord { partition, offset, record }: &ConsumedRecord) -> Vec<u8> {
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
    async fn assign(&mut self, partitions: Vec<PartitionName>, committed: &GroupOffsets) -> Result {
        self.next.clear();
        let request = partitions.into_iter().map(|partition| (partition, self.default)).collect();
        for (partition, found) in self.client.list_offsets(request, self.options.isolation).await? {
            let found = found.map_err(|rejection| rejection.about(partition.to_string()))?;
            let offset =
                committed.get(&partition).map(|one| one.offset).or(found.map(|one| one.offset));
            self.next.insert(partition, offset.unwrap_or(0));
        }
        Ok(())
    }

    /// Prints records up to the limit. Commits each part for a member, so that the process can end at any time.
    async fn read(&mut self, mut member: Option<&mut Member>) -> Result {
        let ranges = self.next.iter().map(|(partition, from)| Range {
            partition: partition.clone(),
            from: *from,
            end: None,
        });
        let mut reader = Reader::new(self.client, ranges.collect(), self.options);
        while self.count < self.count_max {
            let rebalance = async {
                match &mut member {
                    Some(member) => member.rebalance().await,
                    None => std::future::pending().await,
                }
            };
            let fetched = tokio::select! {
                fetched = reader.next(), if !self.next.is_empty() => fetched?,
                () = rebalance => return Ok(()),
            };
            let Some(Fetched::Records { partition, records, .. }) = fetched else { continue };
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
            if let Some(member) = member.as_deref().filter(|_| !records.is_empty()) {
                self.commit(member).await?;
            }
        }
        Ok(())
    }

    async fn commit(&self, member: &Member) -> Result {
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
                Err((_, rejection)) => return Err(rejection.about(partition.to_string()).into()),
            }
        }
        Ok(())
    }

    async fn run(&mut self, args: &Args, member: Option<&mut Member>) -> Result {
        let mut partitions = await_topic(self.client, &args.topic, None).await?;
        if let Some(member) = member {
            while self.count < self.count_max {
                let assigned = member.join().await?;
                self.assign(assigned, &member.committed_offsets().await?).await?;
                self.read(Some(&mut *member)).await?;
            }
            return Ok(());
        }
        partitions.retain(|name| args.partition.is_none_or(|index| index == name.partition));
        if partitions.is_empty() {
            return Err(Failure::other(format!("the topic {} has no such partition", args.topic)));
        }
        self.assign(partitions, &GroupOffsets::new()).await?;
        if let Some(offset) =
            args.offset.as_deref().filter(|text| !["earliest", "latest"].contains(text))
        {
            let offset = offset.parse().ok().filter(|offset| *offset >= 0);
            let offset: i64 = offset
                .ok_or_else(|| Failure::other("--offset must be earliest, latest or an offset"))?;
            self.next.values_mut().for_each(|next| *next = offset);
        }
        self.read(None).await
    }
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
    result.and(committed).and(left.map_err(Failure::from))
}
