//! The offsets of a connector. Connect changes them only while it is stopped.

use std::time::Duration;

use chronik_admin::{
    command_line::command,
    groups::{self, Destination, Move},
    lookup::Lookup,
    units::count,
};
use chronik_client::{Client, GroupPosition, GroupPositions, PartitionName};
use serde::{Deserialize, Serialize, de::IgnoredAny};
use serde_json::{Value, json};
use tokio::time::sleep;
use utoipa::ToSchema;

use super::{
    Action, Cluster, ConnectorSummary, Error, Result,
    client::connector_path,
    secrets::Secrets,
    state::{Entry, PAUSED, RUNNING, STOPPED, UNASSIGNED},
};

/// The attempts of a change. The consumers of a sink can leave their group after it has reported its stop.
const ATTEMPTS_MAX: usize = 5;
const ATTEMPT_PAUSE: Duration = Duration::from_secs(1);

/// A position in a partition of Kafka or of the source. Both are the text of JSON, whose numbers a browser would round.
#[derive(Clone, Debug, Serialize, ToSchema)]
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
    OfSink(SinkSeek),
    /// Of one partition of a source, in the form that its plugin defines.
    OfSource {
        /// The partition.
        partition: Value,
        /// The position.
        offset: Value,
    },
}

/// The new position of a sink. Its offsets are found after the stop, at which it commits what it has processed.
pub struct SinkSeek {
    /// Reads the offsets of the partitions.
    pub client: Client,
    /// The position.
    pub to: Destination,
    /// The other partitions keep their offsets.
    pub partitions: Vec<PartitionName>,
}

/// The result of an [`OffsetChange`].
pub struct ChangedOffsets {
    /// The state to which the connector returns.
    pub state: &'static str,
    /// What a [`SinkSeek`] has changed.
    pub moves: Vec<Move>,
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
            partition: secrets.mask_json(one.partition).to_string(),
            offset: secrets.mask_json(one.offset.unwrap_or_default()).to_string(),
        };
        let mut offsets = Vec::from_iter(found.offsets.into_iter().map(shown));
        offsets.sort_by(|a, b| a.partition.cmp(&b.partition));
        Ok(offsets)
    }

    /// The committed offsets of a sink.
    async fn sink_positions(&self, name: &str) -> Result<GroupPositions> {
        let found: Offsets<SinkPartition, SinkOffset> =
            self.get(&connector_path(name, "/offsets")?, &Secrets::default()).await?;
        let position = |Offset { partition, offset }: Offset<SinkPartition, SinkOffset>| {
            let name = PartitionName::new(partition.kafka_topic, partition.kafka_partition);
            Some((name, GroupPosition { offset: offset?.kafka_offset, lag: None }))
        };
        Ok(found.offsets.into_iter().filter_map(position).collect())
    }

    /// The changes of a seek, from the offsets that the sink has committed by now.
    ///
    /// # Errors
    /// A partition does not have the position.
    pub async fn sink_moves(&self, name: &str, seek: &SinkSeek) -> Result<Vec<Move>> {
        let committed = self.sink_positions(name).await?;
        let moves = groups::plan_seek(&seek.client, seek.to, &seek.partitions, &committed).await?;
        moves.map_err(|refusal| Error::invalid(refusal.message))
    }

    /// What a connector repeats or skips after a reset. Without a client, the records of a sink are not counted.
    ///
    /// # Errors
    /// The connector does not exist.
    pub async fn effect_of_reset(&self, name: &str, client: Option<&Client>) -> Result<String> {
        let entry = self.entry(name).await?;
        let summary = entry.summary(self, name);
        if !summary.is_sink()? {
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
                let noun = if records == 1 { "record" } else { "records" };
                let later = if summary.has_live_tasks() { ", as of its last commit" } else { "" };
                format!("{} {noun}{later}", count(records))
            }
            _ => "an unknown number of records".to_owned(),
        };
        let effect = format!(
            "Connector {name} will lose its offsets, and begin at {place} of its topics. It {verb} {records}."
        );
        if reset.is_some() {
            return Ok(effect);
        }

        // The API does not report the settings of the workers.
        let seek = command(&["connector", "seek", name, "--to", "start"]);
        Ok(format!(
            "{effect} But if its workers have consumer.auto.offset.reset=latest, it skips all unread records. \
             `{seek}` does not depend on that key."
        ))
    }

    async fn records_until(
        &self,
        client: &Client,
        sink: &ConnectorSummary,
        to: Destination,
    ) -> Result<i64> {
        let partitions = self.sink_partitions(client, sink).await?;
        if !partitions.unknown_topics.is_empty() {
            return Err(Error::invalid("some of its topics are unknown"));
        }
        let seek = SinkSeek { client: client.clone(), to, partitions: partitions.known };
        let moves = self.sink_moves(&sink.name, &seek).await?;
        Ok(moves.iter().filter_map(|one| one.difference).map(i64::abs).sum())
    }

    /// Stops a connector, changes its offsets, and gives it its state again, also after a failure.
    /// `interruption` ends the wait for the stop, which is the only long step.
    ///
    /// # Errors
    /// Connect or the plugin refuses the offsets. The message says if the connector has remained stopped.
    pub async fn change_offsets(
        &self,
        name: &str,
        change: &OffsetChange,
        interruption: impl Future<Output = ()>,
    ) -> Result<ChangedOffsets> {
        // A connector is unassigned for a moment when its worker restarts it with a new configuration.
        let is_unassigned = |entry: &Result<Entry>| {
            entry.as_ref().is_ok_and(|entry| entry.own_state() == UNASSIGNED)
        };
        let entry = self.current_entry(name, is_unassigned).await?;
        let secrets = self.secrets(&[&entry.config()]).await;
        let way_back = match entry.own_state() {
            STOPPED => {
                let moves = self.store_offsets(name, change, &secrets).await?;
                return Ok(ChangedOffsets { state: STOPPED, moves });
            }
            PAUSED => Action::Pause,
            RUNNING => Action::Resume,
            other => {
                let text = format!(
                    "connector {name} is {other}, which hides whether it is paused; nothing was changed"
                );
                let stop = command(&["connector", "stop", name]);
                let help = format!(
                    "Run `{stop}`, and try again when it is STOPPED. Then resume or pause it."
                );
                return Err(Error::invalid(text).help(help));
            }
        };

        let changed = async {
            self.act(name, Action::Stop).await?;
            tokio::select! {
                biased;
                () = interruption => return Err(Error::invalid("interrupted; the offsets are unchanged")),
                stopped = self.settled(name, STOPPED) => stopped?,
            };
            self.store_offsets(name, change, &secrets).await
        };
        match (changed.await, self.act(name, way_back).await) {
            (Ok(moves), Ok(state)) => Ok(ChangedOffsets { state, moves }),
            (Err(error), Ok(_)) => Err(error),
            (changed, Err(error)) => {
                let result = if changed.is_ok() {
                    "The offsets are changed"
                } else {
                    "The offsets may be unchanged"
                };
                let command = command(&["connector", way_back.verb(), name]);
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
    ) -> Result<Vec<Move>> {
        let mut moves = Vec::new();
        let of_move = |one: &Move| json!({"partition": {"kafka_topic": one.topic, "kafka_partition": one.partition}, "offset": {"kafka_offset": one.new}});
        let (method, body) = match change {
            OffsetChange::Reset => ("DELETE", None),
            OffsetChange::OfSink(seek) => {
                moves = self.sink_moves(name, seek).await?;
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
                result => return result.map(|_| moves),
            }
            sleep(ATTEMPT_PAUSE).await;
        }
    }
}
