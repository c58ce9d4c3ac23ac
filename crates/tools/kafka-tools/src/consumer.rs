//! `kafka-console-consumer`.

mod formatter;
mod offsets;
mod options;

use std::{
    collections::BTreeMap,
    io::{self, Write},
    pin::pin,
    time::Duration,
};

use chronik_admin::extent;
use chronik_cli::Failure;
use chronik_client::{
    Client, Committed, ConsumedRecord, Error, Fetched, GroupOffsets, Member, PartitionName,
    Position, Range, ReadOptions, Reader,
};
use chronik_types::ErrorCode;
use tokio::sync::Notify;

use self::options::{Args, Options, Start};
use crate::{
    Result,
    connection::{self, ClientSettings},
    output::{note, print},
    subscription::{Partitions, Subscription, await_topic},
};

const OUTAGE_PAUSE: Duration = Duration::from_secs(2);
/// The pause between requests for the offset of a partition without a leader.
const SEEK_PAUSE: Duration = Duration::from_millis(500);

struct Consumer<'a> {
    client: &'a Client,
    options: &'a Options,
    membership: Option<Membership>,
    assigned: Partitions,
    /// The offset after the last printed record of each partition.
    next: BTreeMap<PartitionName, i64>,
    /// The positions whose offsets no leader has reported yet.
    pending: BTreeMap<PartitionName, Position>,
    /// The position in a new partition without a committed offset.
    first_position: Option<Position>,
    /// Whether a partition has no valid offset, and `auto.offset.reset=none` provides none.
    lacks_offset: bool,
    count: u64,
    has_printed: &'a Notify,
}

struct Membership {
    member: Member,
    topics: Vec<String>,
}

pub(crate) async fn run(args: Args) -> Result {
    let ClientSettings { options: of_client, mut others } =
        args.cluster.settings(&args.command_property)?;
    let options = args.options(&mut others)?;
    let timeout = connection::timeout(&mut others)?;
    others.ignore_others();

    let client = connection::connect(of_client, timeout).await?;
    let has_printed = Notify::new();
    let mut consumer = Consumer {
        client: &client,
        options: &options,
        membership: None,
        assigned: Partitions::new(),
        next: BTreeMap::new(),
        pending: BTreeMap::new(),
        first_position: options.reset,
        lacks_offset: false,
        count: 0,
        has_printed: &has_printed,
    };

    let idle = async {
        let timeout_ms = args.timeout_ms.and_then(|timeout| timeout.try_into().ok());
        let timeout = timeout_ms.map_or(Duration::MAX, Duration::from_millis);
        while tokio::time::timeout(timeout, has_printed.notified()).await.is_ok() {}
    };
    let result = tokio::select! {
        result = consumer.run() => result,
        () = idle => consumer.check_complete().await,
        () = chronik_cli::interrupted() => Ok(()),
    };

    note(&format!("Processed a total of {} messages", consumer.count));
    let left = consumer.leave().await;
    if args.enable_systest_events {
        print("shutdown_complete")?;
    }
    result.and(left.map_err(Failure::from))
}

impl Consumer<'_> {
    async fn run(&mut self) -> Result {
        self.prepare().await?;
        while !self.is_done() {
            match self.assign().await {
                Ok(subscribed) => self.read(&subscribed).await?,
                Err(error) => await_cluster(error).await?,
            }
        }
        Ok(())
    }

    fn is_done(&self) -> bool {
        self.lacks_offset || self.count >= self.options.count_max
    }

    /// Waits for a named topic, and applies `--offset`.
    async fn prepare(&mut self) -> Result {
        match &self.options.subscription {
            Subscription::Topic(topic) => {
                await_topic(self.client, topic, None).await?;
            }
            Subscription::Partition(name) => {
                let topic = await_topic(self.client, &name.topic, None).await?;
                if !extent::partitions(&topic).contains(name) {
                    return Err(Failure::other(format!("the partition {name} does not exist")));
                }
                match self.options.start {
                    Some(Start::Offset(offset)) => self.next = [(name.clone(), offset)].into(),
                    Some(Start::Position(position)) => self.first_position = Some(position),
                    None => self.first_position = self.options.reset.or(Some(Position::End)),
                }
            }
            pattern @ Subscription::Pattern { .. } => {
                if pattern.partitions(self.client).await?.is_empty() {
                    note("Waiting for a topic whose whole name matches --include.");
                }
            }
        }
        Ok(())
    }

    /// Finds the own partitions and their offsets. Returns all partitions of the subscription.
    async fn assign(&mut self) -> Result<Partitions, Error> {
        let subscribed = self.options.subscription.partitions(self.client).await?;
        match &self.options.group {
            Some(group) => self.join(group, &subscribed).await?,
            // Earlier offsets are kept: a topic can be missing only in the response of one broker.
            None => self.assigned.clone_from(&subscribed),
        }

        self.seek(self.without_offset().cloned().collect(), self.first_position).await?;

        // Without a group, a later partition is new, and so are all its records.
        if self.options.group.is_none() {
            self.first_position = Some(Position::Start);
        }
        Ok(subscribed)
    }

    async fn join(&mut self, group: &str, subscribed: &Partitions) -> Result<(), Error> {
        let mut topics = Vec::from_iter(subscribed.iter().map(|name| name.topic.to_string()));
        topics.dedup();

        // A member cannot change its topics. If it fails to leave, its session expires.
        if let Some(former) = self.membership.take_if(|current| current.topics != topics) {
            let _ = former.member.leave().await;
        }
        let Membership { member, .. } = self.membership.get_or_insert_with(|| Membership {
            member: Member::new(self.client, group, topics.clone()),
            topics,
        });

        // Nothing is committed until the new offsets are known.
        self.assigned.clear();
        let assigned = Partitions::from_iter(member.join().await?);
        let committed = member.committed_offsets().await?;

        // Without a commit, only the own offset neither skips nor repeats records.
        self.next.retain(|name, _| assigned.contains(name));
        for (name, commit) in committed.into_iter().filter(|(name, _)| assigned.contains(name)) {
            if self.options.commits || !self.next.contains_key(&name) {
                self.next.insert(name, commit.offset);
            }
        }
        self.assigned = assigned;
        Ok(())
    }

    fn reader(&self) -> Reader {
        let ranges =
            self.assigned_offsets().map(|(partition, from)| Range { partition, from, end: None });
        let options = ReadOptions { isolation: self.options.isolation, ..ReadOptions::default() };
        Reader::new(self.client, ranges.collect(), options)
    }

    /// Prints records up to the limit, a rebalance, or a change of the subscribed partitions.
    async fn read(&mut self, subscribed: &Partitions) -> Result {
        let mut reader = self.reader();
        let mut changed = pin!(self.options.subscription.changed(self.client, subscribed));
        let mut seek_pause = pin!(tokio::time::sleep(SEEK_PAUSE));
        while !self.is_done() {
            let can_read = self.assigned_offsets().next().is_some();
            let rebalance = async {
                match &mut self.membership {
                    Some(membership) => membership.member.rebalance().await,
                    None => std::future::pending().await,
                }
            };
            let fetched = tokio::select! {
                fetched = reader.next(), if can_read => fetched,
                () = &mut seek_pause, if !self.pending.is_empty() => {
                    self.add_recovered(&mut reader).await?;
                    seek_pause.set(tokio::time::sleep(SEEK_PAUSE));
                    continue;
                }
                () = rebalance => return Ok(()),
                () = &mut changed => return Ok(()),
            };

            let handled = match fetched {
                // Each part is committed, so that the process can end at any time.
                Ok(Some(Fetched::Records { records, .. })) if !records.is_empty() => {
                    self.print(&records)?;
                    self.commit().await
                }
                // The nearest offset would skip the records of a topic that was created again.
                Ok(Some(Fetched::Reset { partition, .. })) => {
                    let moved = self.seek(vec![partition], self.options.reset).await;
                    reader = self.reader();
                    moved
                }
                other => other.map(drop),
            };
            if let Err(error) = handled {
                await_cluster(error).await?;
            }
        }
        Ok(())
    }

    /// Starts to read the partitions that have a leader again.
    async fn add_recovered(&mut self, reader: &mut Reader) -> Result {
        if let Err(error) = self.resolve_pending().await {
            return await_cluster(error).await;
        }

        for (partition, from) in self.assigned_offsets() {
            if !reader.is_reading(&partition) {
                reader.add(Range { partition, from, end: None });
            }
        }
        Ok(())
    }

    fn print(&mut self, records: &[ConsumedRecord]) -> Result {
        for record @ ConsumedRecord { partition, offset, .. } in records {
            if self.is_done() {
                break;
            }

            match self.options.formatter.line(record) {
                Ok(line) => io::stdout().write_all(&line)?,
                Err(reason) if self.options.skips_errors => {
                    note(&format!("Skipped offset {offset} of {partition}: {reason}"));
                }
                Err(reason) => {
                    return Err(Failure::other(format!(
                        "offset {offset} of {partition}: {reason}; \
                         choose another deserializer, or add --skip-message-on-error"
                    )));
                }
            }

            self.next.insert(partition.clone(), offset + 1);
            self.count += 1;
            self.has_printed.notify_one();
        }
        Ok(io::stdout().flush()?)
    }

    async fn commit(&self) -> Result<(), Error> {
        let Some(Membership { member, .. }) = &self.membership else { return Ok(()) };
        let committed = |offset| Committed { offset, leader_epoch: -1, metadata: String::new() };
        let offsets: GroupOffsets =
            self.assigned_offsets().map(|(name, offset)| (name, committed(offset))).collect();
        if offsets.is_empty() || !self.options.commits {
            return Ok(());
        }

        for (partition, result) in member.commit(&offsets).await? {
            let Err(rejection) = result else { continue };
            match rejection.code {
                // Another member reads the records again.
                ErrorCode::RebalanceInProgress
                | ErrorCode::IllegalGeneration
                | ErrorCode::UnknownMemberId => {}
                // The topic was deleted, together with its offsets.
                ErrorCode::UnknownTopicOrPartition => {}
                _ => return Err(rejection.about(partition.to_string())),
            }
        }
        Ok(())
    }

    async fn leave(self) -> Result<(), Error> {
        let committed = self.commit().await;
        let Some(Membership { member, .. }) = self.membership else { return committed };
        committed.and(member.leave().await)
    }
}

/// Pauses after the error of an outage, which Kafka's consumer also outlasts. Returns other errors.
async fn await_cluster(error: Error) -> Result {
    if !error.is_retriable() && !matches!(error, Error::Unreachable(_)) {
        return Err(error.into());
    }

    note(&format!("Retrying: {error}"));
    tokio::time::sleep(OUTAGE_PAUSE).await;
    Ok(())
}
