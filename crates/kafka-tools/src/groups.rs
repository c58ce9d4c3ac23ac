//! `kafka-consumer-groups`.

use std::collections::BTreeSet;

use chronik_admin::{extent, groups};
use chronik_cli::Failure;
use chronik_client::{
    Client, Group, GroupListing, GroupMember, GroupType, Isolation, PartitionName, Topics,
};
use chronik_types::ErrorCode;
use clap::{ArgGroup, Parser};

use crate::{Result, connection::ClusterArgs, group_offsets::ResetArgs, join, note, print};

/// List, show and delete consumer groups, and move their offsets.
#[derive(Parser)]
#[command(group(ArgGroup::new("action").required(true)), group(ArgGroup::new("groups")))]
pub(crate) struct Args {
    #[command(flatten)]
    cluster: ClusterArgs,
    #[arg(long, group = "action", conflicts_with = "groups")]
    list: bool,
    #[arg(long, group = "action", requires = "groups")]
    describe: bool,
    #[arg(long, group = "action", requires = "groups")]
    delete: bool,
    #[arg(long, group = "action", requires_all = ["groups", "destination", "topics"])]
    reset_offsets: bool,
    #[arg(long, group = "groups")]
    group: Vec<String>,
    #[arg(long, group = "groups")]
    all_groups: bool,
    #[arg(long, group = "view", conflicts_with_all = ["list", "delete", "reset_offsets"])]
    offsets: bool,
    #[arg(long, group = "view", conflicts_with_all = ["list", "delete", "reset_offsets"])]
    members: bool,
    /// Show the state; with --list and a value, only groups in these states
    #[arg(long, group = "view", num_args = 0..=1, default_missing_value = "", conflicts_with_all = ["delete", "reset_offsets"])]
    state: Option<String>,
    #[command(flatten)]
    reset: ResetArgs,
}

pub(crate) async fn run(args: Args) -> Result {
    let client = args.cluster.connect().await?;
    let mut listed = if args.group.is_empty() { client.list_groups().await? } else { Vec::new() };
    listed.retain(|group| {
        matches!(group.kind, GroupType::Classic | GroupType::Consumer)
            && matches!(&*group.protocol_type, "" | "consumer")
    });
    if args.list {
        return list(&listed, args.state.as_deref());
    }
    let names: Vec<String> =
        listed.into_iter().map(|group| group.id).chain(args.group.iter().cloned()).collect();
    if args.delete {
        return delete(&client, &names).await;
    }
    if args.reset_offsets {
        return args.reset.run(&client, &names).await;
    }
    for name in &names {
        let Some(group) = groups::describe(&client, name).await? else {
            print(&format!("\nError: Consumer group '{name}' does not exist."))?;
            continue;
        };
        match group.state.as_str() {
            "Stable" => {}
            "Empty" => note(&format!("\nConsumer group '{name}' has no active members.")),
            _ => note(&format!("\nWarning: Consumer group '{name}' is rebalancing.")),
        }
        match (args.members, &args.state) {
            (true, _) => members(name, &group)?,
            (_, Some(_)) => state(&client, name, &group).await?,
            _ => offsets(&client, name, &group).await?,
        }
    }
    Ok(())
}

/// Prints a table after an empty line, unless it has no rows. Each column has a title and a minimum width.
pub(crate) fn print_table<const N: usize>(
    columns: [(&str, usize); N],
    rows: &[[String; N]],
) -> Result {
    let mut widths = columns.map(|(_, width)| width);
    for row in rows {
        widths
            .iter_mut()
            .zip(row)
            .for_each(|(width, cell)| *width = cell.chars().count().max(*width));
    }
    let titles = columns.map(|(title, _)| title.to_owned());
    let lines = [&titles].into_iter().chain(rows).map(|row| {
        join(row.iter().zip(widths).map(|(cell, width)| format!("{cell:width$}")), " ")
            .trim_end()
            .to_owned()
    });
    if rows.is_empty() { Ok(()) } else { print(&format!("\n{}", join(lines, "\n"))) }
}

fn list(groups: &[GroupListing], states: Option<&str>) -> Result {
    let Some(states) = states else { return groups.iter().try_for_each(|group| print(&group.id)) };
    print(&format!("{:25} STATE", "GROUP"))?;
    for GroupListing { id, state, .. } in groups {
        let state = state.as_deref().unwrap_or("Unknown");
        if states.is_empty() || states.split(',').any(|one| one.trim().eq_ignore_ascii_case(state))
        {
            print(&format!("{id:25} {state}"))?;
        }
    }
    Ok(())
}

/// As with Kafka's tool, a group that is missing or not empty is no failure.
async fn delete(client: &Client, names: &[String]) -> Result {
    let mut deleted = Vec::new();
    let mut failed = Vec::new();
    for (name, result) in groups::delete(client, names).await? {
        match result.map_err(|rejection| (rejection.code, rejection)) {
            Ok(()) => deleted.push(format!("'{name}'")),
            Err((ErrorCode::NonEmptyGroup, _)) => failed.push((name, "The group is not empty.")),
            Err((ErrorCode::GroupIdNotFound, _)) => {
                failed.push((name, "The group id does not exist."))
            }
            Err((_, rejection)) => {
                return Err(Failure::from(rejection.about(format!("group {name}"))));
            }
        }
    }
    if failed.is_empty() {
        return print(&format!(
            "Deletion of requested consumer groups ({}) was successful.",
            deleted.join(", ")
        ));
    }
    print("\nError: Deletion of some consumer groups failed:")?;
    for (name, reason) in failed {
        print(&format!("* Group '{name}' could not be deleted due to: {reason}"))?;
    }
    match deleted.is_empty() {
        true => Ok(()),
        false => print(&format!(
            "\nThese consumer groups were deleted successfully: {}",
            deleted.join(", ")
        )),
    }
}

fn known(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

fn identity(member: Option<&GroupMember>) -> [String; 3] {
    let host = member.map(|member| format!("/{}", member.host));
    [
        known(member.map(|member| &member.id)),
        known(host),
        known(member.map(|member| &member.client_id)),
    ]
}

async fn offsets(client: &Client, name: &str, group: &Group) -> Result {
    let (_, committed) = groups::find(client, name, GroupType::Classic).await?;
    let assigned = group.members.iter().flat_map(|member| &member.partitions);
    let partitions: BTreeSet<&PartitionName> = committed.keys().chain(assigned).collect();
    let extents = extent::read(
        client,
        &Vec::from_iter(partitions.into_iter().cloned()),
        Isolation::ReadUncommitted,
    )
    .await?;
    let rows = extents.iter().map(|(partition, extent)| {
        let offset = committed.get(partition).map(|position| position.offset);
        let lag = extent.end.zip(offset).map(|(end, offset)| end - offset);
        let [id, host, client_id] =
            identity(group.members.iter().find(|member| member.partitions.contains(partition)));
        let (topic, index) = (partition.topic.to_string(), partition.partition.to_string());
        [
            name.to_owned(),
            topic,
            index,
            known(offset),
            known(extent.end),
            known(lag),
            id,
            host,
            client_id,
        ]
    });
    let columns = [
        ("GROUP", 15),
        ("TOPIC", 15),
        ("PARTITION", 10),
        ("CURRENT-OFFSET", 15),
        ("LOG-END-OFFSET", 15),
        ("LAG", 15),
        ("CONSUMER-ID", 15),
        ("HOST", 15),
        ("CLIENT-ID", 0),
    ];
    print_table(columns, &rows.collect::<Vec<_>>())
}

fn members(name: &str, group: &Group) -> Result {
    let rows = group.members.iter().map(|member| {
        let [id, host, client_id] = identity(Some(member));
        [name.to_owned(), id, host, client_id, member.partitions.len().to_string()]
    });
    let columns =
        [("GROUP", 15), ("CONSUMER-ID", 15), ("HOST", 15), ("CLIENT-ID", 15), ("#PARTITIONS", 0)];
    print_table(columns, &rows.collect::<Vec<_>>())
}

async fn state(client: &Client, name: &str, group: &Group) -> Result {
    let address = client.coordinator(name).await?.address().clone();
    let brokers = client.metadata(Topics::None).await?.brokers;
    let id = known(brokers.iter().find(|broker| broker.address == address).map(|broker| broker.id));
    let assignor = known(Some(&group.assignor).filter(|name| !name.is_empty()));
    let row = [
        name.to_owned(),
        format!("{address}  ({id})"),
        assignor,
        group.state.clone(),
        group.members.len().to_string(),
    ];
    print_table(
        [
            ("GROUP", 15),
            ("COORDINATOR (ID)", 25),
            ("ASSIGNMENT-STRATEGY", 20),
            ("STATE", 20),
            ("#MEMBERS", 0),
        ],
        &[row],
    )
}
