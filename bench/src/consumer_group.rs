//! A member of a group with the consumer protocol, which reads no records.

use std::time::Duration;

use chronik_client::Connection;
use chronik_protocol::messages::{ConsumerGroupHeartbeatRequest, HeartbeatTopicPartitions};

use crate::cluster;
use crate::failed::{Failed, Retries, check_code};

/// The default of Kafka's client.
const REBALANCE_TIMEOUT_MS: i32 = 300_000;
const LEAVE: i32 = -1;

pub struct Member {
    connection: Connection,
    group: String,
    pub id: String,
    pub epoch: i32,
    owned: Vec<HeartbeatTopicPartitions>,
    /// The coordinator does not know yet that the member has applied its assignment.
    is_changed: bool,
    /// The time between heartbeats that the coordinator wants.
    pub interval: Duration,
}

impl Member {
    /// Joins, and waits for a coordinator that is still loading.
    pub async fn join(
        connection: Connection,
        group: String,
        number: usize,
        topics: &[String],
    ) -> Result<Self, Failed> {
        let id = cluster::member_id(number);
        let (owned, interval) = (Vec::new(), Duration::ZERO);
        let mut member =
            Self { connection, group, id, epoch: 0, owned, is_changed: true, interval };
        let retries = Retries::new();
        while let Err(error) = member.send(Some(topics)).await {
            retries.after(error).await?;
        }
        Ok(member)
    }

    /// Acknowledges each new assignment at once, as Kafka's client does.
    pub async fn acknowledge(&mut self) -> Result<(), Failed> {
        while self.is_changed {
            self.send(None).await?;
        }
        Ok(())
    }

    pub async fn heartbeat(&mut self) -> Result<(), Failed> {
        self.send(None).await?;
        self.acknowledge().await
    }

    pub async fn leave(mut self) -> Result<(), Failed> {
        self.epoch = LEAVE;
        self.send(None).await
    }

    pub fn partitions(&self) -> usize {
        self.owned.iter().map(|topic| topic.partitions.len()).sum()
    }

    async fn send(&mut self, topics: Option<&[String]>) -> Result<(), Failed> {
        let request = ConsumerGroupHeartbeatRequest {
            group_id: self.group.as_str().into(),
            member_id: self.id.as_str().into(),
            member_epoch: self.epoch,
            rebalance_timeout_ms: if topics.is_some() { REBALANCE_TIMEOUT_MS } else { -1 },
            subscribed_topic_names: topics.map(|topics| topics.iter().map(Into::into).collect()),
            topic_partitions: self.is_changed.then(|| self.owned.clone()),
            ..Default::default()
        };
        let reply = self.connection.call(&request).await?;
        let response = reply.decode()?;
        check_code("ConsumerGroupHeartbeat", response.error_code)?;
        let (epoch, interval) = (response.member_epoch, response.heartbeat_interval_ms);
        let assigned = response.assignment.map(|assignment| assignment.topic_partitions);
        let changed = assigned.filter(|assigned| *assigned != self.owned);
        (self.epoch, self.interval) = (epoch, Duration::from_millis(u64::try_from(interval)?));
        self.is_changed = changed.is_some();
        if let Some(assigned) = changed {
            self.owned = assigned;
        }
        Ok(())
    }
}
