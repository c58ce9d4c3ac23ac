//! `chronik group delete` and `chronik group forget`.

use chronik_admin::groups;
use chronik_client::Rejection;
use chronik_protocol::messages::{
    OffsetDeleteRequest, OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use clap::Args;

use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    topic::find_one,
    units::plural,
};

/// Arguments of `group delete`.
#[derive(Args, Debug)]
pub struct DeleteArgs {
    /// Groups without members
    #[arg(required = true, value_name = "GROUP", add = clap_complete::ArgValueCandidates::new(crate::completion::groups))]
    groups: Vec<String>,
    /// Only show what would be deleted
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

/// Arguments of `group forget`.
#[derive(Args, Debug)]
pub struct ForgetArgs {
    /// The group, which must not read the topic
    #[arg(value_name = "GROUP", add = clap_complete::ArgValueCandidates::new(crate::completion::groups))]
    group: String,
    /// The topic
    #[arg(long)]
    topic: String,
    /// Only show what would be deleted
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

pub(super) async fn delete(context: &Context, args: &DeleteArgs) -> Result<()> {
    let client = context.client().await?;
    let mut effects = Vec::new();
    for (group, offsets) in client.committed_offsets(&args.groups).await? {
        let offsets = offsets.map_err(|rejection| rejection.about(format!("group {group}")))?;
        let partitions = plural(offsets.len(), "partition");
        effects.push(format!("Group {group} has committed offsets for {partitions}."));
    }
    let effects = effects.join("\n");
    if args.dry_run {
        return context.output.message(&format!("{effects}\nNothing was deleted.\n"));
    }
    let word = match args.groups.as_slice() {
        [group] => group.clone(),
        groups => groups.len().to_string(),
    };
    context.confirm_loss(&format!("{effects}\nDeletion cannot be undone."), &word, args.yes)?;
    let mut deleted = String::new();
    let mut failures = Vec::new();
    for (group, result) in groups::delete(&client, &args.groups).await? {
        match result {
            Ok(()) => deleted.push_str(&format!("Deleted group {group}.\n")),
            Err(rejection) => {
                failures.push(Failure::from(rejection.about(format!("group {group}"))));
            }
        }
    }
    context.output.message(&deleted)?;
    Failure::summary(failures, args.groups.len())
}

pub(super) async fn forget(context: &Context, args: &ForgetArgs) -> Result<()> {
    let client = context.client().await?;
    let topic = find_one(&client, &args.topic).await?;
    let ForgetArgs { group, topic: name, .. } = args;
    for (_, offsets) in client.committed_offsets(std::slice::from_ref(group)).await? {
        let offsets = offsets.map_err(|rejection| rejection.about(format!("group {group}")))?;
        if !offsets.keys().any(|partition| *partition.topic == **name) {
            let text = format!("group {group} has no committed offsets for {name}");
            return Err(
                Failure::new(Exit::NotFound, text).help("`chronik group list` shows all groups.")
            );
        }
    }
    let effect =
        format!("The committed offsets of group {group} for topic {name} will be deleted.");
    if args.dry_run {
        return context.output.message(&format!("{effect}\nNothing was deleted.\n"));
    }
    context.confirm_loss(&effect, "yes", args.yes)?;
    let partitions = topic.partitions.iter();
    let partitions = partitions
        .map(|partition| OffsetDeleteRequestPartition { partition_index: partition.index })
        .collect();
    let request = OffsetDeleteRequest {
        group_id: group.as_str().into(),
        topics: vec![OffsetDeleteRequestTopic { name: name.as_str().into(), partitions }],
    };
    let reply = client.coordinator(group).await?.call(&request).await?;
    let response = reply.decode()?;
    let about = |rejection: Rejection| rejection.about(format!("group {group}, topic {name}"));
    Rejection::check(response.error_code, None).map_err(about)?;
    for partition in response.topics.iter().flat_map(|topic| &topic.partitions) {
        Rejection::check(partition.error_code, None).map_err(about)?;
    }
    context.output.message(&format!("Deleted the committed offsets of group {group} for {name}.\n"))
}
