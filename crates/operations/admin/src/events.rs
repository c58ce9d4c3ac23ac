//! Events of the cluster, which Chronik Stream writes to the topic `__chronik_history`.

use chronik_client::{
    Client, ConsumedRecord, Fetched, Isolation, PartitionName, Position, Range, ReadOptions,
    Reader, Rejection, Topics,
};
use chronik_security::acl::Operation;
use chronik_types::{ErrorCode, internal_topics::HISTORY};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Result, extent, lookup::Unchecked, rights::Right, versions};

/// The significance of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum EventSeverity {
    /// A normal change.
    Info,
    /// A fault that the cluster tolerates.
    Warn,
    /// Records or their availability are at risk.
    Bad,
}

/// A change or fault of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Event {
    /// Milliseconds since the Unix epoch.
    pub time_ms: i64,
    /// The node that reported it.
    pub node: Option<i32>,
    /// The objects that it concerns, the most important first: `node/3`, `topic/orders`, `group/billing` or `cluster`.
    pub about: Vec<String>,
    /// The significance.
    pub severity: EventSeverity,
    /// A sentence with the cause.
    pub text: String,
}

impl Event {
    /// Whether the event concerns this object.
    #[must_use]
    pub fn concerns(&self, object: &str) -> bool {
        self.about.iter().any(|about| about == object)
    }

    /// The event in a record of the topic; `None` if it is a minute summary or malformed.
    fn parse(record: &ConsumedRecord) -> Option<Self> {
        serde_json::from_slice(record.record.value.as_deref()?).ok()
    }
}

/// The right that the event log needs.
#[must_use]
pub fn right_to_read() -> Right<'static> {
    Right::topic(Operation::Read, HISTORY)
}

/// Adds to `unchecked` that the cluster can have an event log which the user may not read.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn check_visibility(client: &Client, unchecked: &mut Unchecked) -> Result<()> {
    if versions::is_chronik(&client.any().await?).await? {
        right_to_read().or_note(client, "the event log", unchecked).await;
    }
    Ok(())
}

/// The events from a position to the current end; `None` if the cluster has no event log.
pub async fn find(client: &Client, from: Position) -> Result<Option<Range>> {
    let metadata = client.metadata(Topics::Named(&[HISTORY])).await?;
    match metadata.topic(HISTORY).map_or(ErrorCode::UnknownTopicOrPartition, |topic| topic.error) {
        ErrorCode::None => {}
        ErrorCode::UnknownTopicOrPartition => return Ok(None),
        code => return Err(Rejection::from(code).about(format!("topic {HISTORY}"))),
    }
    let partition = PartitionName::new(HISTORY, 0);
    let offset = async |position| {
        let request = vec![(partition.clone(), position)];
        let found = client.list_offsets(request, Isolation::ReadUncommitted).await?;
        let found = found.into_iter().next().map_or(Ok(None), |(_, found)| found);
        let found = found.map_err(|rejection| rejection.about(partition.to_string()))?;
        Result::Ok(found.map(|found| found.offset))
    };
    let (from, end) = match offset(Position::End).await {
        Ok(end) => (offset(from).await?, end.unwrap_or(0)),
        // The last node of a cluster confirms no end, and no search that reaches it. Its events explain the outage.
        Err(error) => {
            let partitions = std::slice::from_ref(&partition);
            let served = extent::read_unconfirmed(client, partitions, Isolation::ReadUncommitted);
            let end = served.await?.get(&partition).and_then(|extent| extent.end).ok_or(error)?;
            (offset(from).await.ok().flatten(), end)
        }
    };
    Ok(Some(Range { partition, from: from.unwrap_or(end), end: Some(end) }))
}

/// Reads events.
pub struct EventReader(Reader);

impl EventReader {
    /// Reads the range, which can be without end. The connections of the client must not have other uses meanwhile.
    #[must_use]
    pub fn new(client: &Client, range: Range) -> Self {
        let options = ReadOptions::default();
        Self(Reader::with_connections_of(client.clone(), vec![range], options))
    }

    /// The next events, which can be none; `None` at the end of the range.
    pub async fn next(&mut self) -> Result<Option<Vec<Event>>> {
        let Some(fetched) = self.0.next().await? else { return Ok(None) };
        let mut events: Vec<Event> = match fetched {
            Fetched::Records { records, .. } => records.iter().filter_map(Event::parse).collect(),
            Fetched::Reset { .. } => Vec::new(),
        };
        // Nodes write their events a little later than these occur.
        events.sort_by_key(|event| event.time_ms);
        Ok(Some(events))
    }
}
