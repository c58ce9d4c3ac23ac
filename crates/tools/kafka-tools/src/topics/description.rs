//! `kafka-topics --describe`.

use std::collections::BTreeMap;

use chronik_admin::{
    lookup::Unchecked,
    reassignments,
    rights::Right,
    settings::{self, Setting, Target},
};
use chronik_client::{Client, Error, Partition, PartitionName, Topic};
use chronik_protocol::messages::{
    Cursor, DescribeTopicPartitionsRequest, DescribeTopicPartitionsTopicRequest,
};

use clap::{ArgGroup, Args, value_parser};

use crate::{
    Result,
    output::note_unchecked,
    output::{join, print},
};

const OTHER_ACTIONS: [&str; 4] = ["create", "alter", "delete", "list"];

#[derive(Args)]
#[command(group(ArgGroup::new("filter").multiple(true).conflicts_with_all(OTHER_ACTIONS)))]
pub(super) struct DescribeArgs {
    #[arg(long, group = "filter")]
    under_replicated_partitions: bool,
    #[arg(long, group = "filter")]
    unavailable_partitions: bool,
    #[arg(long, group = "filter")]
    under_min_isr_partitions: bool,
    #[arg(long, group = "filter")]
    at_min_isr_partitions: bool,
    #[arg(long, conflicts_with_all = OTHER_ACTIONS, conflicts_with = "filter")]
    topics_with_overrides: bool,
    #[arg(long, value_name = "PARTITIONS", default_value_t = 2000, value_parser = value_parser!(i32).range(1..))]
    partition_size_limit_per_response: i32,
}

impl DescribeArgs {
    pub async fn run(&self, client: &Client, topics: &[Topic]) -> Result {
        let mut unchecked = Unchecked::default();
        let moves = Right::DESCRIBE_CLUSTER.look_up(client, reassignments::ongoing(client)).await;
        let moves = moves.or_note("the moves of replicas", &mut unchecked).unwrap_or_default();
        note_unchecked(&unchecked);

        for topic in topics {
            let name = &topic.name;
            let move_of = |index| moves.get(&PartitionName::new(name.clone(), index));
            let settings = settings::describe_one(client, &Target::Topic(name.to_string())).await?;
            if !self.has_filter() {
                self.print_summary(topic, &settings, move_of(0).map(|moving| moving.to.len()))?;
            }
            if self.topics_with_overrides {
                continue;
            }

            let min_isr = settings::value(&settings, "min.insync.replicas");
            let min_isr = min_isr.and_then(|text| text.parse().ok()).unwrap_or(1);
            let eligible =
                eligible_leaders(client, name, self.partition_size_limit_per_response).await?;

            for partition in &topic.partitions {
                // The replicas that a move adds are not expected to be in sync.
                let moving = move_of(partition.index);
                let expected = moving.map_or(partition.replicas.len(), |moving| moving.from.len());
                if self.has_filter() && !self.selects(partition, expected, min_isr) {
                    continue;
                }

                let mut line = partition_columns(name, partition);
                line.extend(moving.map(|moving| move_columns(&moving.from, &moving.to)));
                line += eligible
                    .get(&partition.index)
                    .map_or("\tElr: N/A\tLastKnownElr: N/A", String::as_str);
                print(&line)?;
            }
        }
        Ok(())
    }

    fn has_filter(&self) -> bool {
        self.under_replicated_partitions
            || self.unavailable_partitions
            || self.under_min_isr_partitions
            || self.at_min_isr_partitions
    }

    /// Whether one of the filters selects the partition.
    fn selects(&self, partition: &Partition, expected_replicas: usize, min_isr: usize) -> bool {
        let in_sync = partition.in_sync.len();
        let is_offline = partition.leader.is_none();
        [
            self.under_replicated_partitions && in_sync < expected_replicas,
            self.unavailable_partitions && is_offline,
            self.under_min_isr_partitions && (is_offline || in_sync < min_isr),
            self.at_min_isr_partitions && in_sync == min_isr,
        ]
        .contains(&true)
    }

    fn print_summary(
        &self,
        topic: &Topic,
        settings: &[Setting],
        replicas_after_move: Option<usize>,
    ) -> Result {
        let changed = settings.iter().filter(|one| one.source != "default");
        let pairs =
            changed.map(|one| format!("{}={}", one.key, one.value.as_deref().unwrap_or("null")));
        let configs = join(pairs, ",");
        if self.topics_with_overrides && configs.is_empty() {
            return Ok(());
        }

        let Topic { name, id, partitions, .. } = topic;
        let count = partitions.len();
        let replicas =
            replicas_after_move.or(partitions.first().map(|one| one.replicas.len())).unwrap_or(0);
        print(&format!(
            "Topic: {name}\tTopicId: {id}\tPartitionCount: {count}\t\
             ReplicationFactor: {replicas}\tConfigs: {configs}"
        ))
    }
}

fn partition_columns(topic: &str, partition: &Partition) -> String {
    let Partition { index, leader, replicas, in_sync, .. } = partition;
    format!(
        "\tTopic: {topic}\tPartition: {index}\tLeader: {}\tReplicas: {}\tIsr: {}",
        leader.map_or("none".to_owned(), |id| id.to_string()),
        join(replicas, ","),
        join(in_sync, ",")
    )
}

fn move_columns(from: &[i32], to: &[i32]) -> String {
    let added = join(to.iter().filter(|id| !from.contains(id)), ",");
    let removed = join(from.iter().filter(|id| !to.contains(id)), ",");
    format!("\tAdding Replicas: {added}\tRemoving Replicas: {removed}")
}

/// The last columns of each partition; none for a cluster without eligible leader replicas.
async fn eligible_leaders(
    client: &Client,
    topic: &str,
    page_size: i32,
) -> Result<BTreeMap<i32, String>> {
    let mut columns = BTreeMap::new();
    let mut next = Some(0);
    while let Some(partition_index) = next {
        let request = DescribeTopicPartitionsRequest {
            topics: vec![DescribeTopicPartitionsTopicRequest { name: topic.into() }],
            cursor: Some(Cursor { topic_name: topic.into(), partition_index }),
            response_partition_limit: page_size,
            ..Default::default()
        };
        let reply = match client.call(&request).await {
            Err(Error::Unsupported { .. }) => break,
            reply => reply?,
        };
        let response = reply.decode()?;

        for one in response.topics.iter().flat_map(|topic| &topic.partitions) {
            let [now, last] = [&one.eligible_leader_replicas, &one.last_known_elr]
                .map(|ids| ids.as_ref().map_or("N/A".to_owned(), |ids| join(ids, ",")));
            columns.insert(one.partition_index, format!("\tElr: {now}\tLastKnownElr: {last}"));
        }

        next = response
            .next_cursor
            .map(|cursor| cursor.partition_index)
            .filter(|next| *next > partition_index);
    }
    Ok(columns)
}
