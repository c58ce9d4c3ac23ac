//! Reading as a member of a share group.
//!
//! **Invariant:** a record gets its outcome only after it was written to standard output. All others are released.

use std::{collections::BTreeSet, pin::pin, time::Duration};

use chronik_admin::groups::{self, Destination};
use chronik_client::{
    Client, Confirmations, Delivery, Error, GroupType, Outcome, PartitionName, ShareConsumer,
    ShareOptions,
};
use chronik_types::ErrorCode;
use clap::ValueEnum;

use super::{Consumption, Sink};
use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::closed_pipe,
    position::Place,
    records::print::Remarks,
    units::plural,
};

/// The size from which on records are written. If the output is closed during a write, all its records are released.
const WRITE_BYTES: usize = 4 << 10;
/// The shortest time between two renewals of locks.
const RENEWAL_PAUSE_MIN: Duration = Duration::from_millis(100);

/// The outcome of printed records.
#[derive(Clone, Copy, Debug, Default, ValueEnum)]
pub(super) enum Ack {
    /// The record is done
    #[default]
    Accept,
    /// The record is delivered again, until it has no attempts left
    Release,
    /// The record is given up, and becomes a dead letter if the group has a topic for them
    Reject,
}

/// Prints the records that the group delivers to this member, and acknowledges them.
pub(super) async fn run(consumption: &mut Consumption<'_>, group: &str) -> Result<()> {
    let partitions = consumption.locator().partitions(&[]).await?;
    let Consumption { context, args, client, sink } = consumption;
    let start = match &args.from {
        None => None,
        Some(Place::Start) => Some(Destination::Start),
        Some(Place::End) => Some(Destination::End),
        Some(_) => {
            let help = "It applies to partitions without a start offset. `chronik group seek` \
                        moves a group.";
            return Err(Failure::usage("with --share, --from can only be start or end").help(help));
        }
    };
    if sink.left == 0 {
        return Ok(());
    }

    if let Some(start) = start {
        set_start(context, client, group, partitions, start).await?;
    }

    let outcome = match args.ack.unwrap_or_default() {
        Ack::Accept => Outcome::Accept,
        Ack::Release => Outcome::Release,
        Ack::Reject => Outcome::Reject,
    };
    // A record that is acquired but not printed loses an attempt.
    let options = ShareOptions { is_exact: args.number.is_some(), ..ShareOptions::default() };
    let mut consumer = ShareConsumer::join(client, group, args.topics.clone(), options).await?;
    let mut member = Member { context, consumer: &mut consumer, sink, outcome, failed: 0 };

    let ended = tokio::select! {
        // A write that has completed comes before the end of the reader.
        biased;
        ended = member.read() => ended,
        () = crate::signals::interrupted() => Ok(()),
        () = closed_pipe() => Ok(()),
    };

    let failed = member.failed + report(context, consumer.close().await);
    match ended {
        Err(failure) if failure.exit != Exit::Done => Err(failure),
        _ if failed == 0 => Ok(()),
        _ => {
            let text =
                format!("the outcome of {} was not confirmed", plural(failed, "printed record"));
            Err(Failure::new(Exit::Partial, text).help("The group can deliver them again."))
        }
    }
}

/// Sets the start offsets of the partitions that have none, which is possible while the group has no members.
async fn set_start(
    context: &Context,
    client: &Client,
    group: &str,
    mut partitions: Vec<PartitionName>,
    start: Destination,
) -> Result<()> {
    let (kind, positions) = groups::find(client, group, GroupType::Share).await?;
    if kind != GroupType::Share {
        // The coordinator rejects the member with the reason.
        return Ok(());
    }

    let all = partitions.len();
    let known: BTreeSet<_> = positions.keys().map(|name| &name.topic).collect();
    // The broker starts the partitions that were added to a known topic at their first record.
    let is_added =
        |name: &PartitionName| matches!(start, Destination::End) && known.contains(&name.topic);
    partitions.retain(|name| !positions.contains_key(name) && !is_added(name));
    let mut is_applied = partitions.len() == all;

    if !partitions.is_empty() {
        let moves = groups::plan_seek(client, start, &partitions, &positions).await??;
        match groups::commit(client, group, kind, &moves).await {
            Err(error) if error.code() == Some(ErrorCode::NonEmptyGroup) => is_applied = false,
            results => {
                for (partition, result) in results? {
                    result.map_err(|rejection| rejection.about(partition.to_string()))?;
                }
            }
        }
    }

    if !is_applied {
        context.output.note(
            "The group continues at its start offsets, not at --from. `chronik group seek` \
             moves them.",
        );
    }
    Ok(())
}

struct Member<'a> {
    context: &'a Context,
    consumer: &'a mut ShareConsumer,
    sink: &'a mut Sink,
    outcome: Outcome,
    /// The printed records whose acknowledgement has failed.
    failed: usize,
}

impl Member<'_> {
    /// Prints records until the limit is reached.
    async fn read(&mut self) -> Result<()> {
        while self.sink.left > 0 {
            let options = &mut self.consumer.options;
            options.max_records =
                options.max_records.min(i32::try_from(self.sink.left).unwrap_or(i32::MAX));
            let next = self.consumer.next().await;
            self.failed += report(self.context, self.consumer.take_confirmations());
            match next {
                Ok(deliveries) => self.print(&deliveries).await?,
                Err(error) if error.is_retriable() || matches!(error, Error::Unreachable(_)) => {
                    self.context.output.note(&format!("{error}; trying again"));
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    /// A slow reader of the output does not cost the records their locks.
    async fn print(&mut self, mut rest: &[Delivery]) -> Result<()> {
        let pause = (self.consumer.lock_duration() / 3).max(RENEWAL_PAUSE_MIN);
        let mut renewal = pin!(tokio::time::sleep(pause));
        while !rest.is_empty() && self.sink.left > 0 {
            let mut count = 0;
            for delivery in rest.iter().take(self.sink.left) {
                // A share consumer has no conditions.
                if let Some((shown, remarks)) =
                    self.sink.prepare(&delivery.consumed, |_| Ok(())).await?
                {
                    let delivery_count = Some(delivery.delivery_count);
                    self.sink.printer.add(&shown, Remarks { delivery_count, ..remarks })?;
                }
                count += 1;
                if self.sink.printer.buffered_bytes() >= WRITE_BYTES {
                    break;
                }
            }

            let mut written = pin!(self.sink.printer.flush_in_background());
            loop {
                tokio::select! {
                    biased;
                    result = &mut written => break result?,
                    () = &mut renewal => {
                        self.consumer.renew(rest).await?;
                        renewal.set(tokio::time::sleep(pause));
                    }
                }
            }

            // Only now are the records in the output, so that their acknowledgement loses none.
            let (printed, later) = rest.split_at_checked(count).unwrap_or_default();
            self.consumer.acknowledge(printed, self.outcome);
            rest = later;
            self.sink.left -= count;
        }
        Ok(())
    }
}

/// Prints a failure. Returns the number of its records.
fn report(context: &Context, Confirmations { failed, reason, .. }: Confirmations) -> usize {
    let failed = usize::try_from(failed).unwrap_or(usize::MAX);
    if let Some(reason) = reason {
        let records = plural(failed, "record");
        context.output.note(&format!("The acknowledgement of {records} failed: {reason}"));
    }
    failed
}
