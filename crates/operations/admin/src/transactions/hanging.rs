//! Hanging transactions: open in a partition, but unknown to their coordinator, so that nothing ends them (KIP-664).
//!
//! **Invariant:** only a transaction that [`find`] returns is aborted. A marker for any other one could abort a part
//! of a transaction that commits.

use std::{
    collections::{BTreeMap, HashMap},
    time::Duration,
};

use chronik_client::{
    Client, Connection, Isolation, PartitionName, Position, Rejection, Results, Topics,
};
use chronik_protocol::messages::{
    DescribeProducersRequest, DescribeProducersTopicRequest, ListTransactionsRequest,
    ProducerState, WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest,
};
use chronik_security::acl::Operation;
use chronik_types::ErrorCode;
use serde::Serialize;
use utoipa::ToSchema;

use super::{Transaction, matching};
use crate::{
    Error, Result,
    command_line::command,
    lookup::Unchecked,
    rights::{self, Right},
    settings, units,
};

/// Limit of the partitions in one request.
const PARTITIONS_AT_ONCE: usize = 5_000;
const TIMEOUT_KEY: &str = "transaction.max.timeout.ms";
const TIMEOUT_DEFAULT: Duration = Duration::from_secs(900);

/// A transaction that is open in a partition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct HangingTransaction {
    /// The topic.
    pub topic: String,
    /// The partition index.
    pub partition: i32,
    /// The first offset of the transaction, at which consumers with `read_committed` wait.
    pub start_offset: i64,
    /// The producer ID.
    pub producer_id: i64,
    /// The producer epoch.
    pub producer_epoch: i32,
    /// The epoch of the last coordinator that wrote a marker of the producer, or -1.
    pub coordinator_epoch: i32,
    /// The timestamp of the last record of the producer.
    pub last_record_ms: i64,
}

/// The result of a search.
#[derive(Debug, Default)]
pub struct Search {
    /// Ordered by partition and offset.
    pub hanging: Vec<HangingTransaction>,
    /// The partitions that could not be examined.
    pub failed: Vec<(PartitionName, Rejection)>,
}

/// The reason why a transaction is not aborted.
#[derive(Debug)]
pub struct Refusal {
    /// The reason.
    pub message: String,
    /// The next step.
    pub help: String,
}

impl HangingTransaction {
    fn name(&self) -> PartitionName {
        PartitionName::new(self.topic.as_str(), self.partition)
    }

    /// The transaction of a coordinator that will write a marker for this one.
    fn owner<'t>(&self, known: &'t [Transaction]) -> Option<&'t Transaction> {
        let name = format!("{}-{}", self.topic, self.partition);
        known
            .iter()
            .find(|known| known.producer_id == self.producer_id && known.partitions.contains(&name))
    }

    fn is_idle(&self, client: &Client, idle: Duration) -> bool {
        let millis = client.env().clock.wall().0.saturating_sub(self.last_record_ms);
        idle.is_zero() || u128::try_from(millis).is_ok_and(|millis| millis >= idle.as_millis())
    }
}

/// The time without a record after which a coordinator has ended every transaction: `transaction.max.timeout.ms`, or
/// its default if it is unknown. It protects the transactions that a user may not describe.
pub async fn timeout_max(client: &Client, unchecked: &mut Unchecked) -> Duration {
    let described = settings::of_any_broker(client, Some(&[TIMEOUT_KEY])).await;
    let what = format!("whether {TIMEOUT_KEY} has its default");
    let described = described.or_note(&what, unchecked).unwrap_or_default();

    let configured = settings::value(&described, TIMEOUT_KEY).and_then(|text| text.parse().ok());
    configured.map_or(TIMEOUT_DEFAULT, Duration::from_millis)
}

/// Finds the hanging transactions of one topic or of all, whose producer has written nothing for `idle`.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn find(client: &Client, topic: Option<&str>, idle: Duration) -> Result<Search> {
    let names = topic.as_slice();
    let metadata = client.metadata(topic.map_or(Topics::All, |_| Topics::Named(names))).await?;
    let mut partitions = Vec::new();
    for listed in &metadata.topics {
        if topic.is_some() && listed.partitions.is_empty() {
            return Err(Rejection::from(listed.error).about(format!("topic {}", listed.name)));
        }
        let name = |index| PartitionName::new(listed.name.clone(), index);
        partitions.extend(listed.partitions.iter().map(|partition| name(partition.index)));
    }

    let mut search = Search::default();
    for part in partitions.chunks(PARTITIONS_AT_ONCE) {
        let unstable = unstable(client, part, &mut search.failed).await?;
        let readable = readable(client, unstable, &mut search.failed).await?;
        let mut open = open(client, readable, &mut search.failed).await?;
        open.retain(|transaction| transaction.is_idle(client, idle));

        let known = of_coordinators(client, &open).await?;
        open.retain(|transaction| transaction.owner(&known).is_none());

        // A transaction that has just ended is also unknown to its coordinator. So only those
        // hang that the partition still reports, unchanged, after the coordinator was asked.
        let mut names: Vec<_> = open.iter().map(HangingTransaction::name).collect();
        names.dedup();
        let still_open = self::open(client, names, &mut search.failed).await?;
        search
            .hanging
            .extend(open.into_iter().filter(|transaction| still_open.contains(transaction)));
    }

    search.hanging.sort_by_cached_key(|transaction| (transaction.name(), transaction.start_offset));
    Ok(search)
}

/// The partitions whose last stable offset is below their end. Unlike DescribeProducers, this loads no producer state
/// of idle partitions.
async fn unstable(
    client: &Client,
    partitions: &[PartitionName],
    failed: &mut Vec<(PartitionName, Rejection)>,
) -> Result<Vec<PartitionName>> {
    let mut offsets = async |partitions: Vec<PartitionName>, isolation| {
        let request = partitions.into_iter().map(|name| (name, Position::End)).collect();
        let mut offsets = HashMap::new();
        for (name, listed) in client.list_offsets(request, isolation).await? {
            match listed {
                Ok(listed) => offsets.extend(listed.map(|listed| (name, listed.offset))),
                Err(rejection) => failed.push((name, rejection)),
            }
        }
        Result::Ok(offsets)
    };

    let mut ends = offsets(partitions.to_vec(), Isolation::ReadUncommitted).await?;
    ends.retain(|_, end| *end > 0);
    let stable = offsets(ends.keys().cloned().collect(), Isolation::ReadCommitted).await?;
    let unstable = stable.into_iter().filter(|(name, stable)| Some(stable) < ends.get(name));
    Ok(unstable.map(|(name, _)| name).collect())
}

/// The partitions whose producers the user may see.
async fn readable(
    client: &Client,
    partitions: Vec<PartitionName>,
    failed: &mut Vec<(PartitionName, Rejection)>,
) -> Result<Vec<PartitionName>> {
    let needed: Vec<Right<'_>> =
        partitions.iter().map(|name| Right::topic(Operation::Read, &name.topic)).collect();
    let answers = rights::ask(client, &needed).await?;

    let mut readable = Vec::new();
    for (name, answer) in partitions.into_iter().zip(answers) {
        match answer {
            Some(false) => failed.push((name, ErrorCode::TopicAuthorizationFailed.into())),
            Some(true) | None => readable.push(name),
        }
    }
    Ok(readable)
}

/// The open transactions of partitions. Those of one partition follow each other.
async fn open(
    client: &Client,
    partitions: Vec<PartitionName>,
    failed: &mut Vec<(PartitionName, Rejection)>,
) -> Result<Vec<HangingTransaction>> {
    let items = partitions.into_iter().map(|name| (name, ())).collect();
    let mut open = Vec::new();
    for (name, producers) in client.call_leaders(items, request_producers).await? {
        let producers = producers.unwrap_or_else(|rejection| {
            failed.push((name.clone(), rejection));
            Vec::new()
        });
        let producers =
            producers.into_iter().filter(|producer| producer.current_txn_start_offset >= 0);
        open.extend(producers.map(|producer| HangingTransaction {
            topic: name.topic.to_string(),
            partition: name.partition,
            start_offset: producer.current_txn_start_offset,
            producer_id: producer.producer_id,
            producer_epoch: producer.producer_epoch,
            coordinator_epoch: producer.coordinator_epoch,
            last_record_ms: producer.last_timestamp,
        }));
    }
    Ok(open)
}

pub(crate) async fn request_producers(
    leader: Connection,
    partitions: Vec<(PartitionName, ())>,
) -> Result<Results<PartitionName, Vec<ProducerState>>> {
    let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for (name, ()) in &partitions {
        topics.entry(&name.topic).or_default().push(name.partition);
    }
    let topics = topics.into_iter().map(|(name, partition_indexes)| {
        DescribeProducersTopicRequest { name: name.into(), partition_indexes }
    });
    let request = DescribeProducersRequest { topics: topics.collect() };

    let reply = leader.call(&request).await?;
    let mut results = Vec::new();
    for topic in reply.decode()?.topics {
        for answer in topic.partitions {
            let check = Rejection::check(answer.error_code, answer.error_message.as_deref());
            let name = PartitionName::new(&*topic.name, answer.partition_index);
            results.push((name, check.map(|()| answer.active_producers)));
        }
    }
    Ok(results)
}

/// The transactions of the coordinators with the same producers.
async fn of_coordinators(client: &Client, open: &[HangingTransaction]) -> Result<Vec<Transaction>> {
    if open.is_empty() {
        return Ok(Vec::new());
    }
    let producer_id_filters = open.iter().map(|transaction| transaction.producer_id).collect();
    matching(client, &ListTransactionsRequest { producer_id_filters, ..Default::default() }).await
}

/// The transaction that starts at an offset of a partition, if it hangs as in [`find`].
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn check(
    client: &Client,
    partition: &PartitionName,
    start_offset: i64,
    idle: Duration,
) -> Result<Result<HangingTransaction, Refusal>> {
    let at_offset = async || {
        let mut failed = Vec::new();
        let open = open(client, vec![partition.clone()], &mut failed).await?;
        match failed.pop() {
            Some((_, rejection)) => Err(rejection.about(partition.to_string())),
            None => Ok::<_, Error>(
                open.into_iter().find(|transaction| transaction.start_offset == start_offset),
            ),
        }
    };
    let refuse = |message: String, help: String| Ok(Err(Refusal { message, help }));
    let place = format!("at offset {start_offset} of {partition}");

    let candidate = at_offset().await?;
    let known = of_coordinators(client, candidate.as_slice()).await?;
    if let Some(owner) = candidate.as_ref().and_then(|candidate| candidate.owner(&known)) {
        let Transaction { transactional_id: id, state, .. } = owner;
        let abort = command(&["transaction", "abort", id]);
        return refuse(
            format!(
                "the transaction {place} does not hang: its coordinator knows it as {id:?} \
                 ({state})"
            ),
            format!(
                "The coordinator ends it in all its partitions. `{abort}` aborts an ongoing one \
                 now."
            ),
        );
    }

    // The transaction can have ended before its coordinator was asked, so read it again.
    match at_offset().await?.filter(|again| Some(again) == candidate.as_ref()) {
        Some(candidate) if candidate.is_idle(client, idle) => Ok(Ok(candidate)),
        Some(_) => {
            let idle = units::duration(i64::try_from(idle.as_millis()).unwrap_or(i64::MAX));
            refuse(
                format!("the transaction {place} has had a record in the last {idle}"),
                "Its producer may still commit it. If you may describe all transactional IDs, \
                 `--idle-for 0s` aborts it anyway."
                    .to_owned(),
            )
        }
        None => refuse(
            format!("no idle transaction starts {place}"),
            "`chronik transaction list --hanging` shows the offsets.".to_owned(),
        ),
    }
}

/// Writes an abort marker for a result of [`check`].
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn abort(client: &Client, transaction: &HangingTransaction) -> Result<()> {
    let name = transaction.name();
    let send = |leader: Connection, _| async move {
        let topic = WritableTxnMarkerTopic {
            name: transaction.topic.as_str().into(),
            partition_indexes: vec![transaction.partition],
        };
        let marker = WritableTxnMarker {
            producer_id: transaction.producer_id,
            producer_epoch: i16::try_from(transaction.producer_epoch).unwrap_or(-1),
            transaction_result: false,
            topics: vec![topic],
            coordinator_epoch: transaction.coordinator_epoch.max(0),
            ..Default::default()
        };

        let reply = leader.call(&WriteTxnMarkersRequest { markers: vec![marker] }).await?;
        let markers = reply.decode()?.markers;
        let results =
            markers.iter().flat_map(|marker| &marker.topics).flat_map(|topic| &topic.partitions);
        let code = results.map(|result| result.error_code).next().unwrap_or(-1);
        Ok(vec![(transaction.name(), Rejection::check(code, None))])
    };

    for (name, result) in client.call_leaders(vec![(name, ())], send).await? {
        result.map_err(|rejection| rejection.about(name.to_string()))?;
    }
    Ok(())
}
