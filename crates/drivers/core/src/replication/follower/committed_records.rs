//! Protection of the committed records of a follower against a leader that lacks them.
//!
//! **Invariants**
//! - A follower discards committed records only after an unclean election, which it reports as an event.
//! - Otherwise the follower keeps its log, and has the controller compare the logs of all replicas.
//!
//! After a crash, the high watermark is some seconds old. The removal of later records is usual, and only an event.
//!
//! **Not here:** which records a response would discard (`chronik-replication`), the election (`unclean_recovery`).

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use chronik_controller::{ReportIncompleteLeader, Request, Response};
use chronik_types::{Backoff, BrokerEpoch, BrokerId, Offset};

use crate::Core;
use crate::event::{Event, Severity};
use crate::partition::Partition;

const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(5);
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(200), Duration::from_secs(5));

/// Whether the follower may discard the `committed` records of its log.
pub(super) fn may_discard(core: &Core, partition: &Partition, committed: &Range<Offset>) -> bool {
    let image = core.image();

    // An election before the last of these records was written cannot have given it up.
    let record_epoch = partition.log.epoch_at(Offset(committed.end.0 - 1));
    let unclean_epoch = image.partition(partition.tp).and_then(|state| state.unclean_epoch());
    unclean_epoch.is_some_and(|epoch| epoch > record_epoch)
}

/// Adds the event of a follower that discards `committed` records.
pub(super) fn report_discarded(
    core: &Core,
    partition: &Partition,
    leader: BrokerId,
    committed: &Range<Offset>,
) {
    tracing::warn!(tp = %partition.tp, %leader, ?committed, "discarding committed records that the leader lacks");
    add_event(core, partition, leader, committed, "discards them");
}

/// Adds the event of a follower that keeps `committed` records, and reports its leader until the role term ends.
pub(super) fn report_leader(
    core: &Arc<Core>,
    partition: &Arc<Partition>,
    leader: BrokerId,
    committed: &Range<Offset>,
) {
    tracing::warn!(tp = %partition.tp, %leader, ?committed, "keeping committed records that the leader lacks");
    let action = "keeps them, and requests the election of the best log";
    add_event(core, partition, leader, committed, action);

    let task_core = Arc::clone(core);
    let partition = Arc::clone(partition);
    core.spawn(async move {
        tokio::select! {
            biased;
            () = partition.until_ended() => {}
            () = send_report(&task_core, &partition) => {}
        }
    });
}

/// Adds an event if a truncation to `end` removes records that can have been committed just before this node stopped.
pub(super) fn report_uncertain(core: &Core, partition: &Partition, leader: BrokerId, end: Offset) {
    let is_above_committed = end >= partition.log.high_watermark();
    let Some(removed) = partition.recovered_from(end).filter(|_| is_above_committed) else {
        return;
    };

    let node = core.options.node_id;
    let topic = &partition.topic;
    let text = format!(
        "Node {node} removes the records at offsets {} to {} of {topic}-{}, which it had before its start and which the \
         leader, node {leader}, lacks. They were not acknowledged with acks=all, unless a disk has lost synced writes \
         or was restored.",
        removed.start,
        removed.end.0 - 1,
        partition.tp.partition,
    );
    let about = vec![format!("topic/{topic}"), format!("node/{node}")];
    core.add_event(Event { about, severity: Severity::Info, text });
}

async fn send_report(core: &Arc<Core>, partition: &Partition) {
    let mut retry = core.retry("report a leader that lacks committed records", BACKOFF);
    loop {
        let broker_epoch = *core.controller.broker_epoch().borrow();
        let request = Request::ReportIncompleteLeader(ReportIncompleteLeader {
            broker_id: core.options.node_id,
            broker_epoch: broker_epoch.unwrap_or(BrokerEpoch::NONE),
            tp: partition.tp,
            leader_epoch: partition.leader_epoch(),
        });

        let failure = match core.controller.send(request, core.after(CONTROLLER_TIMEOUT)).await {
            Ok(Response::ReportIncompleteLeader(Ok(()))) => return,
            Ok(Response::ReportIncompleteLeader(Err(error))) => error.to_string(),
            Ok(_) => "unexpected response".to_owned(),
            Err(error) => error.to_string(),
        };
        retry.failed(failure).await;
    }
}

fn add_event(
    core: &Core,
    partition: &Partition,
    leader: BrokerId,
    committed: &Range<Offset>,
    action: &str,
) {
    let node = core.options.node_id;
    let topic = &partition.topic;
    let text = format!(
        "The leader of {topic}-{}, node {leader}, lacks the committed records at offsets {} to {}. Node {node} {action}.",
        partition.tp.partition,
        committed.start,
        committed.end.0 - 1,
    );
    let about = vec![format!("topic/{topic}"), format!("node/{node}"), format!("node/{leader}")];
    core.add_event(Event { about, severity: Severity::Bad, text });
}
