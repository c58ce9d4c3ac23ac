//! Checks and repairs on the nodes: starts them, and waits for their results.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use chronik_client::{Client, Partition, PartitionName, Rejection};
use chronik_protocol::messages::{
    DescribableLogDirTopic, DescribeLogDirsCheck, DescribeLogDirsRequest,
};
use chronik_types::internal_topics::METADATA_TOPIC;
use serde::Serialize;

use crate::{
    exit::Exit,
    failure::{Failure, Result},
};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The result for one replica.
#[derive(Debug, Default, Serialize)]
pub(super) struct Replica {
    pub topic: String,
    pub partition: i32,
    pub node: i32,
    pub checked_bytes: i64,
    pub repaired_records: i64,
    pub skipped_records: i64,
    pub damage: Vec<Damage>,
    pub unproven_transactions: Vec<Transaction>,
    /// Why records were not given up.
    pub skip_error: Option<String>,
}

impl Replica {
    pub fn is_noteworthy(&self) -> bool {
        self.repaired_records > 0 || self.skipped_records > 0 || !self.damage.is_empty()
    }

    /// Adds the result of a check that has ended.
    fn add(&mut self, check: &DescribeLogDirsCheck<'_>) {
        self.checked_bytes = self.checked_bytes.saturating_add(check.checked_bytes);
        self.repaired_records = self.repaired_records.saturating_add(check.repaired_records);
        self.skipped_records = self.skipped_records.saturating_add(check.skipped_records);
        let damage = check.damage.iter().map(|damage| Damage {
            file: Some(damage.file.to_string()).filter(|file| !file.is_empty()),
            first_offset: Some(damage.first_offset).filter(|offset| *offset >= 0),
            end_offset: Some(damage.end_offset).filter(|offset| *offset >= 0),
            is_lost: damage.is_lost,
            reason: damage.reason.to_string(),
        });
        self.damage = damage.collect();
        self.unproven_transactions.extend(check.unproven_transactions.iter().map(|unproven| {
            Transaction {
                producer_id: unproven.producer_id,
                first_offset: unproven.first_offset,
                end_offset: unproven.end_offset,
            }
        }));
        if !check.skip_error.is_empty() {
            self.skip_error = Some(check.skip_error.to_string());
        }
    }
}

/// A transaction whose marker can be among the skipped offsets, which begin at `end_offset`.
#[derive(Debug, Serialize)]
pub(super) struct Transaction {
    pub producer_id: i64,
    pub first_offset: i64,
    pub end_offset: i64,
}

/// Records that are not repaired. The place is unknown if the log cannot be opened.
#[derive(Debug, Serialize)]
pub(super) struct Damage {
    pub file: Option<String>,
    pub first_offset: Option<i64>,
    /// The offset after the last damaged record.
    pub end_offset: Option<i64>,
    /// No replica can provide the records.
    pub is_lost: bool,
    pub reason: String,
}

/// The selected replicas and their results.
#[derive(Default)]
pub(super) struct Checks {
    by_node: BTreeMap<i32, Vec<PartitionName>>,
    /// By topic, partition and node.
    results: BTreeMap<(String, i32, i32), Replica>,
    /// The nodes that have not responded or have offline replicas, and the errors.
    failures: BTreeMap<i32, String>,
    /// The offline replicas of each node. A response names only those whose check has just ended.
    offline: BTreeMap<i32, BTreeSet<PartitionName>>,
    /// The damage in the journals of each node that was repaired, and that which remains.
    pub repaired_journals: BTreeMap<i32, String>,
    pub damaged_journals: BTreeMap<i32, String>,
}

impl Checks {
    pub fn of(partitions: &[(PartitionName, Partition)]) -> Self {
        let mut by_node: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (name, state) in partitions {
            for node in &state.replicas {
                by_node.entry(*node).or_default().push(name.clone());
            }
        }
        Self { by_node, ..Self::default() }
    }

    /// Adds the metadata logs of these nodes.
    pub fn add_metadata_logs(&mut self, nodes: impl Iterator<Item = i32>) {
        for node in nodes {
            self.by_node.entry(node).or_default().push(PartitionName::new(METADATA_TOPIC, 0));
        }
    }

    pub fn replicas(&self) -> impl Iterator<Item = &Replica> {
        self.results.values()
    }

    /// Whether all nodes have checked all their replicas.
    pub fn is_complete(&self) -> bool {
        self.failures.is_empty()
    }

    pub fn into_results(self) -> (Vec<Replica>, Vec<(i32, String)>) {
        (self.results.into_values().collect(), self.failures.into_iter().collect())
    }

    /// Starts `action` on all replicas, and waits for its end.
    pub async fn run(&mut self, client: &Client, action: i8) -> Result<()> {
        let mut running = self.by_node.clone();
        let mut action = action;
        self.failures.clear();
        self.offline.clear();
        loop {
            for (node, names) in &mut running {
                *names = self.send(client, *node, request(names, action)).await?;
            }

            running.retain(|_, names| !names.is_empty());
            if running.is_empty() {
                return Ok(());
            }
            action = DescribeLogDirsRequest::REPORT;
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Gives up lost records of one replica, and waits for the end.
    pub async fn skip(
        &mut self,
        client: &Client,
        node: i32,
        name: &PartitionName,
        offsets: Range<i64>,
    ) -> Result<()> {
        let names = std::slice::from_ref(name);
        let mut next = request(names, DescribeLogDirsRequest::SKIP);
        next.skip_from = offsets.start;
        next.skip_end = offsets.end;
        while !self.send(client, node, next).await?.is_empty() {
            next = request(names, DescribeLogDirsRequest::REPORT);
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Returns the partitions whose check is still running.
    async fn send(
        &mut self,
        client: &Client,
        node: i32,
        request: DescribeLogDirsRequest<'_>,
    ) -> Result<Vec<PartitionName>> {
        let reply = match async { client.broker(node).await?.call(&request).await }.await {
            Ok(reply) => reply,
            Err(error) => {
                self.failures.insert(node, error.to_string());
                return Ok(Vec::new());
            }
        };
        let response = reply.decode()?;
        Rejection::check(response.error_code, None)
            .map_err(|rejection| rejection.about(format!("replicas on node {node}")))?;
        if !response.has_checks {
            let message = format!("node {node} cannot check or repair its replicas");
            let help =
                "this needs a newer version of Chronik Stream; Apache Kafka has no such request";
            return Err(Failure::new(Exit::Failed, message).help(help));
        }

        let offline = response.results.iter().flat_map(|result| &result.topics);
        let offline: BTreeSet<_> = offline
            .flat_map(|topic| {
                topic.partitions.iter().map(|log| (&*topic.name, log.partition_index))
            })
            .collect();
        for (topic, partition) in &offline {
            self.add_offline(node, PartitionName::new(*topic, *partition));
        }

        let mut running = Vec::new();
        for check in &response.checks {
            if !check.repaired_journals.is_empty() {
                self.repaired_journals.insert(node, check.repaired_journals.to_string());
            }
            if !check.damaged_journals.is_empty() {
                self.damaged_journals.insert(node, check.damaged_journals.to_string());
            }
            if check.damage.is_empty() && offline.contains(&(&*check.topic, check.partition_index))
            {
                continue;
            }

            let topic = check.topic.to_string();
            let partition = check.partition_index;
            if check.is_running {
                running.push(PartitionName::new(topic, partition));
                continue;
            }
            let replica = self.results.entry((topic.clone(), partition, node));
            replica.or_insert(Replica { topic, partition, node, ..Replica::default() }).add(check);
        }
        Ok(running)
    }

    fn add_offline(&mut self, node: i32, name: PartitionName) {
        let offline = self.offline.entry(node).or_default();
        offline.insert(name);
        let Some(first) = offline.first() else { return };

        let others = match offline.len() - 1 {
            0 => String::new(),
            count => format!(", like that of {count} more"),
        };
        let why = format!(
            "the data directory of {first} is offline{others}; see `chronik cluster health`"
        );
        self.failures.insert(node, why);
    }
}

fn request(names: &[PartitionName], damage_action: i8) -> DescribeLogDirsRequest<'_> {
    let topics = names.chunk_by(|a, b| a.topic == b.topic).filter_map(|names| {
        let partitions = names.iter().map(|name| name.partition).collect();
        Some(DescribableLogDirTopic { topic: (&*names.first()?.topic).into(), partitions })
    });
    DescribeLogDirsRequest { topics: Some(topics.collect()), damage_action, ..Default::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offline_replicas_of_several_responses_add_up() {
        let mut checks = Checks::default();
        for partition in [0, 2, 2] {
            checks.add_offline(1, PartitionName::new("orders", partition));
        }
        assert!(checks.failures[&1].contains("orders-0 is offline, like that of 1 more"));
    }
}
