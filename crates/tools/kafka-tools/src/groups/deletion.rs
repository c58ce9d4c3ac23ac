//! `--delete` and `--delete-offsets`. As with Kafka's tool, a group that is missing or in use is reported with exit code 0.

use std::collections::BTreeSet;

use chronik_admin::{
    groups,
    lookup::{Lookup, Unchecked},
    losses,
};
use chronik_cli::Failure;
use chronik_client::{Client, Connection, Error, PartitionName, Rejection, Results};
use chronik_protocol::messages::{
    OffsetDeleteRequest, OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use chronik_types::ErrorCode;

use super::selection::TopicSelection;
use crate::{
    Result,
    output::note_unchecked,
    output::{Row, fail_if_any, note, or_dash, print, print_table},
};

type PartitionResults = Results<PartitionName, ()>;

pub(super) async fn delete_groups(client: &Client, names: &[String]) -> Result {
    for name in names {
        match losses::of_group(client, name).await {
            Ok(loss) => note(&format!("Deleting: {loss}")),
            // The deletion fails too, and gives the reason.
            Err(error)
                if matches!(
                    error.code(),
                    Some(ErrorCode::GroupIdNotFound | ErrorCode::NonEmptyGroup)
                ) => {}
            Err(error) => {
                let mut unchecked = Unchecked::default();
                Lookup::<()>::from(Err(error))
                    .or_note("the offsets that are deleted", &mut unchecked);
                note_unchecked(&unchecked);
            }
        }
    }

    let mut deleted = Vec::new();
    let mut refusals = Vec::new();
    let mut errors = Vec::new();
    for (name, result) in groups::delete(client, names).await? {
        let Err(rejection) = result else {
            deleted.push(format!("'{name}'"));
            continue;
        };
        refusals
            .push(format!("* Group '{name}' could not be deleted due to: {}", reason(&rejection)));
        if !matches!(rejection.code, ErrorCode::NonEmptyGroup | ErrorCode::GroupIdNotFound) {
            errors.push(rejection.about(format!("group {name}")));
        }
    }

    let deleted = deleted.join(", ");
    if refusals.is_empty() {
        return print(&format!(
            "Deletion of requested consumer groups ({deleted}) was successful."
        ));
    }

    print("\nError: Deletion of some consumer groups failed:")?;
    print(&refusals.join("\n"))?;
    if !deleted.is_empty() {
        print(&format!("\nThese consumer groups were deleted successfully: {deleted}"))?;
    }
    fail_if_any(errors)
}

pub(super) async fn delete_offsets(
    client: &Client,
    groups: &[String],
    selections: &[TopicSelection],
) -> Result {
    let [group] = groups else {
        return Err(Failure::other("--delete-offsets takes one --group; run it once for each"));
    };

    let mut rows = Vec::new();
    let mut partitions = BTreeSet::new();
    for selection in selections {
        match selection.partitions(client).await {
            Ok(found) => partitions.extend(found),
            Err(Error::Rejected { rejection, .. }) => {
                rows.push(status_row(&selection.topic, None, &Err(rejection)))
            }
            Err(error) => return Err(error.into()),
        }
    }
    let lacks_topics = !rows.is_empty();

    let request = vec![(group.clone(), Vec::from_iter(partitions.iter().cloned()))];
    let response = client.call_coordinators(request, request_deletion).await?.pop();
    let results = match response
        .map_or(Err(ErrorCode::UnknownServerError.into()), |(_, result)| result)
    {
        Ok(results) if lacks_topics || results.iter().any(|(_, result)| result.is_err()) => {
            print("\nError: Encountered some partition-level error, see the follow-up details.")?;
            results
        }
        Ok(results) => {
            print(&format!("Request succeeded for deleting offsets from group {group}."))?;
            results
        }
        Err(rejection) => {
            print(&format!("\nError: {}", reason(&rejection)))?;
            partitions.into_iter().map(|name| (name, Err(rejection.clone()))).collect()
        }
    };

    for (name, result) in &results {
        rows.push(status_row(&name.topic, Some(name.partition), result));
    }
    print_table(&rows)
}

/// The partitions of each group are ordered by topic.
async fn request_deletion(
    coordinator: Connection,
    groups: Vec<(String, Vec<PartitionName>)>,
) -> Result<Results<String, PartitionResults>, Error> {
    let mut results = Vec::new();
    for (group, partitions) in groups {
        let index =
            |name: &PartitionName| OffsetDeleteRequestPartition { partition_index: name.partition };
        let topics = partitions.chunk_by(|a, b| a.topic == b.topic).filter_map(|names| {
            let name = (&*names.first()?.topic).into();
            Some(OffsetDeleteRequestTopic { name, partitions: names.iter().map(index).collect() })
        });
        let request =
            OffsetDeleteRequest { group_id: group.as_str().into(), topics: topics.collect() };
        let reply = coordinator.call(&request).await?;
        let response = reply.decode()?;

        let mut of_partitions = Vec::new();
        for topic in &response.topics {
            for one in &topic.partitions {
                let name = PartitionName::new(&*topic.name, one.partition_index);
                of_partitions.push((name, Rejection::check(one.error_code, None)));
            }
        }
        let result = Rejection::check(response.error_code, None).map(|()| of_partitions);
        results.push((group.clone(), result));
    }
    Ok(results)
}

fn status_row(topic: &str, partition: Option<i32>, result: &Result<(), Rejection>) -> Row {
    let status = match result {
        Ok(()) => "Successful".to_owned(),
        Err(rejection) => format!("Error: {}", reason(rejection)),
    };
    vec![("TOPIC", topic.to_owned()), ("PARTITION", or_dash(partition)), ("STATUS", status)]
}

/// Scripts search for Kafka's texts of the common reasons.
fn reason(rejection: &Rejection) -> String {
    match rejection.code {
        ErrorCode::NonEmptyGroup => "The group is not empty.".to_owned(),
        ErrorCode::GroupIdNotFound => "The group id does not exist.".to_owned(),
        _ => rejection.to_string(),
    }
}
