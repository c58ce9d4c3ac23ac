//! The offsets of a connector. Connect changes them only while it is stopped.

use std::time::Duration;

use chronik_client::{Client, GroupPosition, GroupPositions, PartitionName, Topics};
use serde::{Deserialize, Serialize, de::IgnoredAny};
use serde_json::{Value, json};
use tokio::time::sleep;
use utoipa::ToSchema;

use super::{
    Action, Cluster, ConnectorSummary, Error, Result,
    client::connector_path,
    secrets::Secrets,
    state::{PAUSED, STOPPED},
};
use crate::{
    extent,
    groups::{self, Destination, Move},
    lookup::Lookup,
    units::count,
};

/// The attempts of a change. The consumers of a sink can leave their group after it has reported its stop.
const ATTEMPTS_MAX: usize = 5;
const ATTEMPT_PAUSE: Duration = Duration::from_secs(1);

/// A position in a partition of Kafka or of the source. Both are the text of JSON, whose numbers a browser would round.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct ConnectorOffset {
    /// The partition.
    pub partition: String,
    /// The position.
    pub offset: String,
}

/// New offsets of a connector.
pub enum OffsetChange {
    /// It has none, as a new connector.
    Reset,
    /// Of the partitions that a sink reads.
    OfSink(Vec<Move>),
    /// Of one partition of a source, in the form that its plugin defines.
    OfSource {
        /// The partition.
        partition: Value,
        /// The position.
        offset: Value,
    },
}

#[derive(Deserialize)]
struct Offsets<P, O> {
    offsets: Vec<Offset<P, O>>,
}

#[derive(Deserialize)]
struct Offset<P, O> {
    partition: P,
    offset: Option<O>,
}

#[derive(Deserialize)]
struct SinkPartition {
    kafka_topic: String,
    kafka_partition: i32,
}

#[derive(Deserialize)]
struct SinkOffset {
    kafka_offset: i64,
}

#[derive(Deserialize)]
struct Root {
    kafka_cluster_id: Option<String>,
}

impl Cluster {
    /// The offsets that a connector has committed.
    ///
    /// # Errors
    /// It does not exist, or the workers are older than Kafka 3.5.
    pub async fn offsets(&self, name: &str) -> Result<Vec<ConnectorOffset>> {
        // A source can name its partition by a URL.
        let secrets = self.secrets(&[&self.entry(name).await?.config()]).await;
        let found: Offsets<Value, Value> =
            self.get(&connector_path(name, "/offsets")?, &secrets).await?;

        let shown = |one: Offset<Value, Value>| ConnectorOffset {
            partition: secrets.mask_text(&one.partition.to_string()),
            offset: secrets.mask_text(&one.offset.unwrap_or_default().to_string()),
        };
        let mut offsets = Vec::from_iter(found.offsets.into_iter().map(shown));
        offsets.sort_by(|a, b| a.partition.cmp(&b.partition));
        Ok(offsets)
    }

    /// The committed offsets of a sink.
    ///
    /// # Errors
    /// As [`Self::offsets`].
    pub async fn sink_positions(&self, name: &str) -> Result<GroupPositions> {
        let found: Offsets<SinkPartition, SinkOffset> =
            self.get(&connector_path(name, "/offsets")?, &Secrets::default()).await?;
        let position = |Offset { partition, offset }: Offset<SinkPartition, SinkOffset>| {
            let name = PartitionName::new(partition.kafka_topic, partition.kafka_partition);
            Some((name, GroupPosition { offset: offset?.kafka_offset, lag: None }))
        };
        Ok(found.offsets.into_iter().filter_map(position).collect())
    }

    /// The partitions of the topics to which a sink subscribes, as far as the client may see them.
    ///
    /// # Errors
    /// The workers use another Kafka cluster, whose topics of the same name would give wrong offsets.
    pub async fn sink_partitions(
        &self,
        client: &Client,
        sink: &ConnectorSummary,
    ) -> Result<Vec<PartitionName>> {
        let root: Root = self.get("/", &Secrets::default()).await?;
        let metadata = client.metadata(Topics::All).await?;
        if root
            .kafka_cluster_id
            .zip(metadata.cluster_id.as_ref())
            .is_some_and(|(of_workers, own)| of_workers != *own)
        {
            let text =
                format!("the workers of Connect cluster {} use another Kafka cluster", self.name());
            return Err(
                Error::invalid(text).help("Select that cluster with `--bootstrap` or a profile.")
            );
        }

        let is_read = sink.subscription();
        Ok(metadata
            .topics
            .iter()
            .filter(|topic| is_read(&topic.name))
            .flat_map(extent::partitions)
            .collect())
    }

    /// What a connector repeats or skips after a reset. Without a client, the records of a sink are not counted.
    ///
    /// # Errors
    /// The connector does not exist.
    pub async fn effect_of_reset(&self, name: &str, client: Option<&Client>) -> Result<String> {
        let entry = self.entry(name).await?;
        let summary = entry.summary(self, name);
        if summary.group.is_none() {
            return Ok(format!(
                "Connector {name} will lose its offsets, and begin as a new one. It usually writes all data of its source again; \
                 Debezium repeats its snapshot."
            ));
        }

        let reset = entry.config().remove("consumer.override.auto.offset.reset");
        let (to, place, verb) = match reset.as_deref().map(str::trim) {
            Some("latest") => (Destination::End, "the end", "skips"),
            _ => (Destination::Start, "the first record", "repeats"),
        };
        let records = match client {
            Some(client) => self.records_until(client, &summary, to).await.into(),
            None => Lookup::Unavailable(String::new()),
        };
        let records = match records {
            Lookup::Known(records) => {
                format!("{} {}", count(records), if records == 1 { "record" } else { "records" })
            }
            _ => "an unknown number of records".to_owned(),
        };
        Ok(format!(
            "Connector {name} will lose its offsets, and begin at {place} of its topics. It {verb} {records}."
        ))
    }

    async fn records_until(
        &self,
        client: &Client,
        sink: &ConnectorSummary,
        to: Destination,
    ) -> Result<i64> {
        self.sink_partitions(client, sink).await?;
        let committed = self.sink_positions(&sink.name).await?;
        let partitions = Vec::from_iter(committed.keys().cloned());
        let moves = groups::plan_seek(client, to, &partitions, &committed).await?;
        let moves = moves.map_err(|refusal| Error::invalid(refusal.message))?;
        Ok(moves.iter().filter_map(|one| one.difference).map(i64::abs).sum())
    }

    /// Stops a connector, changes its offsets, and gives it its state again, also after a failure. Returns that state.
    ///
    /// # Errors
    /// Connect or the plugin refuses the offsets. The message says if the connector has remained stopped.
    pub async fn change_offsets(&self, name: &str, change: &OffsetChange) -> Result<&'static str> {
        let entry = self.entry(name).await?;
        let secrets = self.secrets(&[&entry.config()]).await;
        let way_back = match entry.own_state() {
            STOPPED => return self.store_offsets(name, change, &secrets).await.map(|()| STOPPED),
            PAUSED => Action::Pause,
            _ => Action::Resume,
        };

        let changed = async {
            self.act(name, Action::Stop).await?;
            self.settled(name, STOPPED).await?;
            self.store_offsets(name, change, &secrets).await
        };
        match (changed.await, self.act(name, way_back).await) {
            (Ok(()), Ok(state)) => Ok(state),
            (Err(error), Ok(_)) => Err(error),
            (changed, Err(error)) => {
                let result = if changed.is_ok() {
                    "The offsets are changed"
                } else {
                    "The offsets may be unchanged"
                };
                let command = crate::command_line::command(&["connector", way_back.verb(), name]);
                Err(changed
                    .err()
                    .unwrap_or(error)
                    .help(format!("{result}, and the connector can be stopped. Run `{command}`.")))
            }
        }
    }

    async fn store_offsets(
        &self,
        name: &str,
        change: &OffsetChange,
        secrets: &Secrets,
    ) -> Result<()> {
        let of_move = |one: &Move| json!({"partition": {"kafka_topic": one.topic, "kafka_partition": one.partition}, "offset": {"kafka_offset": one.new}});
        let (method, body) = match change {
            OffsetChange::Reset => ("DELETE", None),
            OffsetChange::OfSink(moves) => {
                ("PATCH", Some(json!({"offsets": Vec::from_iter(moves.iter().map(of_move))})))
            }
            OffsetChange::OfSource { partition, offset } => {
                ("PATCH", Some(json!({"offsets": [{"partition": partition, "offset": offset}]})))
            }
        };

        // Each of these requests has the same effect if it is repeated.
        let target = connector_path(name, "/offsets")?;
        let mut attempts = 1;
        loop {
            match self.send::<IgnoredAny>(method, &target, body.as_ref(), secrets).await {
                Err(error) if error.status == Some(500) && attempts < ATTEMPTS_MAX => attempts += 1,
                result => return result.map(drop),
            }
            sleep(ATTEMPT_PAUSE).await;
        }
    }
}
