//! `kafka-consumer-groups --describe`.

use std::collections::BTreeSet;

use chronik_admin::{extent, groups};
use chronik_client::{
    Client, Group, GroupMember, GroupOffsets, GroupType, Isolation, PartitionName, Topics,
};

use crate::{
    Result,
    output::{Row, join, note, or_dash, print, print_table},
};

#[derive(Clone, Copy)]
pub(super) enum View {
    Offsets,
    Members,
    State,
}

struct Description<'a> {
    name: &'a str,
    group: Group,
    is_verbose: bool,
}

pub(super) async fn print_all(
    client: &Client,
    names: &[String],
    view: View,
    is_verbose: bool,
) -> Result {
    for name in names {
        let Some(group) = groups::describe(client, name).await? else {
            print(&format!("\nError: Consumer group '{name}' does not exist."))?;
            continue;
        };
        match group.state.as_str() {
            "Stable" => {}
            "Empty" => note(&format!("\nConsumer group '{name}' has no active members.")),
            _ => note(&format!("\nWarning: Consumer group '{name}' is rebalancing.")),
        }

        if groups::hides_members(&group) {
            note("Could not check the members: this needs Describe on all topics that they read.");
        }

        let description = Description { name, group, is_verbose };
        let rows = match view {
            View::Offsets => description.offsets(client).await?,
            View::Members => description.members(),
            View::State => vec![description.state(client).await?],
        };
        print_table(&rows)?;
    }
    Ok(())
}

impl Description<'_> {
    async fn offsets(&self, client: &Client) -> Result<Vec<Row>> {
        let members = &self.group.members;
        let (_, positions) = groups::find(client, self.name, GroupType::Classic).await?;
        let commits = if self.is_verbose { Some(self.commits(client).await?) } else { None };

        let assigned = members.iter().flat_map(|member| &member.partitions);
        let partitions = BTreeSet::from_iter(positions.keys().chain(assigned).cloned());
        let extents =
            extent::read(client, &Vec::from_iter(partitions), Isolation::ReadUncommitted).await?;

        let rows = extents.iter().map(|(partition, extent)| {
            let offset = positions.get(partition).map(|position| position.offset);
            let lag = extent.end.zip(offset).map(|(end, offset)| end - offset);
            let member = members.iter().find(|member| member.partitions.contains(partition));

            let mut row = vec![
                ("GROUP", self.name.to_owned()),
                ("TOPIC", partition.topic.to_string()),
                ("PARTITION", partition.partition.to_string()),
            ];
            if let Some(commits) = &commits {
                let epoch = commits.get(partition).map(|commit| commit.leader_epoch);
                row.push(("LEADER-EPOCH", or_dash(epoch.filter(|epoch| *epoch >= 0))));
            }
            row.extend([
                ("CURRENT-OFFSET", or_dash(offset)),
                ("LOG-END-OFFSET", or_dash(extent.end)),
                ("LAG", or_dash(lag)),
                ("CONSUMER-ID", or_dash(member.map(|member| &member.id))),
                ("HOST", or_dash(member.map(host))),
                ("CLIENT-ID", or_dash(member.map(|member| &member.client_id))),
            ]);
            row
        });
        Ok(rows.collect())
    }

    /// Unlike the positions of a group, its commits have leader epochs.
    async fn commits(&self, client: &Client) -> Result<GroupOffsets> {
        let found = client.committed_offsets(&[self.name.to_owned()]).await?.pop();
        let commits = found.map_or(Ok(GroupOffsets::new()), |(_, result)| result);
        Ok(commits.map_err(|rejection| rejection.about(format!("group {}", self.name)))?)
    }

    fn members(&self) -> Vec<Row> {
        let members = &self.group.members;
        let has_static = members.iter().any(|member| member.instance_id.is_some());
        let has_both_protocols =
            members.iter().any(|one| one.is_classic) && members.iter().any(|one| !one.is_classic);

        let rows = members.iter().map(|member| {
            let mut row = vec![("GROUP", self.name.to_owned()), ("CONSUMER-ID", member.id.clone())];
            if has_static {
                row.push(("GROUP-INSTANCE-ID", or_dash(member.instance_id.as_ref())));
            }
            row.extend([
                ("HOST", host(member)),
                ("CLIENT-ID", member.client_id.clone()),
                ("#PARTITIONS", member.partitions.len().to_string()),
            ]);
            if self.is_verbose {
                row.extend([
                    ("CURRENT-EPOCH", or_dash(member.epoch)),
                    ("CURRENT-ASSIGNMENT", assignment(&member.partitions)),
                    ("TARGET-EPOCH", or_dash(self.group.target_epoch)),
                    ("TARGET-ASSIGNMENT", or_dash(member.target.as_deref().map(assignment))),
                ]);
            }
            if self.is_verbose && has_both_protocols {
                row.push(("UPGRADED", (!member.is_classic).to_string()));
            }
            row
        });
        rows.collect()
    }

    async fn state(&self, client: &Client) -> Result<Row> {
        let group = &self.group;
        let address = client.coordinator(self.name).await?.address().clone();
        let brokers = client.metadata(Topics::None).await?.brokers;
        let id = brokers.iter().find(|broker| broker.address == address).map(|broker| broker.id);

        let mut row = vec![
            ("GROUP", self.name.to_owned()),
            ("COORDINATOR (ID)", format!("{address}  ({})", or_dash(id))),
            ("ASSIGNMENT-STRATEGY", or_dash(Some(&group.assignor).filter(|name| !name.is_empty()))),
            ("STATE", group.state.clone()),
        ];
        if self.is_verbose {
            row.push(("GROUP-EPOCH", or_dash(group.epoch)));
            row.push(("TARGET-ASSIGNMENT-EPOCH", or_dash(group.target_epoch)));
        }
        row.push(("#MEMBERS", group.members.len().to_string()));
        Ok(row)
    }
}

fn host(member: &GroupMember) -> String {
    format!("/{}", member.host)
}

/// Ordered partitions as `a:0,1;b:0`.
fn assignment(partitions: &[PartitionName]) -> String {
    let topics = partitions.chunk_by(|a, b| a.topic == b.topic).filter_map(|names| {
        let indexes = join(names.iter().map(|name| name.partition), ",");
        Some(format!("{}:{indexes}", names.first()?.topic))
    });
    or_dash(Some(join(topics, ";")).filter(|text| !text.is_empty()))
}
