//! Reading as a member of a consumer group.

use std::{collections::BTreeMap, time::Duration};

use chronik_client::{
    Client, Committed, Fetched, GroupOffsets, Member, PartitionName, Position, Range, ReadOptions,
    Reader,
};
use chronik_types::ErrorCode;

use super::{ConsumeArgs, Sink};
use crate::{
    context::Context,
    failure::{Failure, Result},
    output::closed_pipe,
    position::Place,
};

/// Interval of offset commits while records arrive.
const COMMIT_INTERVAL: Duration = Duration::from_secs(5);

/// Why the member stops reading its assigned partitions.
enum End {
    /// The group assigns the partitions again.
    Rebalance,
    /// The limit of records is reached, or the user ends the command.
    Done,
}

/// Prints the records of the assigned partitions, and commits the offsets of printed ones.
pub(super) async fn run(
    context: &Context,
    client: &Client,
    group: &str,
    args: &ConsumeArgs,
    sink: &mut Sink,
) -> Result<()> {
    let default = match &args.from {
        Some(Place::Start) => Position::Start,
        None | Some(Place::End) => Position::End,
        Some(_) => {
            let help = "It applies to partitions without a committed offset. `chronik group seek` moves a \
                        group.";
            return Err(Failure::usage("with --group, --from can only be start or end").help(help));
        }
    };
    if sink.left == 0 {
        return Ok(());
    }
    let mut member = Member::new(client, group, args.topics.clone());
    let end = crate::signals::interrupted();
    tokio::pin!(end);
    loop {
        let assigned = tokio::select! {
            joined = member.join() => joined?,
            _ = &mut end => break,
        };
        let names: Vec<String> = assigned.iter().map(ToString::to_string).collect();
        context.output.note(&format!("Assigned partitions: {}", names.join(", ")));
        let mut next = positions(context, client, &member, args, &assigned, default).await?;
        let reading = read(client, &mut member, args.read_options(), &mut next, sink);
        let ended = tokio::select! {
            ended = reading => ended,
            _ = &mut end => Ok(End::Done),
            () = closed_pipe() => Ok(End::Done),
        };
        sink.printer.flush()?;
        commit(&member, &next).await?;
        if matches!(ended?, End::Done) {
            break;
        }
    }
    Ok(member.leave().await?)
}

/// The committed offsets, or the start or end of partitions without one.
async fn positions(
    context: &Context,
    client: &Client,
    member: &Member,
    args: &ConsumeArgs,
    assigned: &[PartitionName],
    default: Position,
) -> Result<BTreeMap<PartitionName, i64>> {
    let committed = member.committed_offsets().await?;
    if args.from.is_some() && assigned.iter().any(|name| committed.contains_key(name)) {
        context.output.note(
            "The group continues at its committed offsets, not at --from. `chronik group seek` moves them.",
        );
    }
    let request = assigned.iter().map(|partition| (partition.clone(), default)).collect();
    let mut next = BTreeMap::new();
    for (partition, found) in client.list_offsets(request, args.isolation()).await? {
        let found = found.map_err(|rejection| rejection.about(partition.to_string()))?;
        let default = found.map_or(0, |found| found.offset);
        let offset = committed.get(&partition).map_or(default, |committed| committed.offset);
        next.insert(partition, offset);
    }
    Ok(next)
}

/// Prints records until the group rebalances or the limit is reached. `next` contains the next offset of each
/// partition.
async fn read(
    client: &Client,
    member: &mut Member,
    options: ReadOptions,
    next: &mut BTreeMap<PartitionName, i64>,
    sink: &mut Sink,
) -> Result<End> {
    let range = |(partition, from): (&PartitionName, &i64)| Range {
        partition: partition.clone(),
        from: *from,
        end: None,
    };
    let ranges = next.iter().map(range).collect();
    let mut reader = Reader::new(client, ranges, options);
    let mut commits = tokio::time::interval(COMMIT_INTERVAL);
    loop {
        let fetched = tokio::select! {
            fetched = reader.next() => fetched?,
            () = member.rebalance() => return Ok(End::Rebalance),
            _ = commits.tick() => {
                commit(member, next).await?;
                continue;
            }
        };
        match fetched {
            Some(Fetched::Records { partition, records, .. }) => {
                for record in &records {
                    let has_more = sink.print(record).await?;
                    next.insert(partition.clone(), record.offset + 1);
                    if !has_more {
                        return Ok(End::Done);
                    }
                }
                sink.printer.flush()?;
                // Markers and aborted records would remain as lag.
                next.extend(reader.next_offset(&partition).map(|offset| (partition, offset)));
            }
            Some(Fetched::Reset { partition, from, to }) => {
                sink.note_reset(&partition, from, to);
                next.insert(partition, to);
            }
            // Without assigned partitions, the member waits for the next rebalance.
            None => {
                member.rebalance().await;
                return Ok(End::Rebalance);
            }
        }
    }
}

async fn commit(member: &Member, next: &BTreeMap<PartitionName, i64>) -> Result<()> {
    let committed = |offset: i64| Committed { offset, leader_epoch: -1, metadata: String::new() };
    let offsets: GroupOffsets =
        next.iter().map(|(partition, offset)| (partition.clone(), committed(*offset))).collect();
    if offsets.is_empty() {
        return Ok(());
    }
    for (partition, result) in member.commit(&offsets).await? {
        match result {
            // The partitions already belong to other members, which read the records again.
            Err(rejection) if is_rebalance(rejection.code) => {}
            other => other.map_err(|rejection| rejection.about(partition.to_string()))?,
        }
    }
    Ok(())
}

fn is_rebalance(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::RebalanceInProgress | ErrorCode::IllegalGeneration | ErrorCode::UnknownMemberId
    )
}
