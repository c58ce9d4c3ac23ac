//! Handover: a leader whose repair takes long lets an intact replica serve the clients.

use std::time::Duration;

use chronik_controller::{Request, Response, TransferLeadership};
use chronik_types::{Offset, TopicPartition};

use crate::repair::{Repairs, messages};

/// The time for which clients wait for a repair. Most repairs of small segments end earlier.
const DELAY: Duration = Duration::from_secs(2);
/// The time limit for the response of a replica. A slower one is no better leader.
const REPLICA_TIMEOUT: Duration = Duration::from_secs(1);
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(5);

/// Gives up the leadership of `tp` whenever this broker has it, and another replica is intact.
pub(super) async fn run(repairs: &Repairs, tp: TopicPartition) -> std::convert::Infallible {
    loop {
        tokio::time::sleep(DELAY).await;
        attempt(repairs, tp).await;
    }
}

async fn attempt(repairs: &Repairs, tp: TopicPartition) {
    let me = repairs.core.options.node_id;
    let image = repairs.core.image();
    let Some(state) = image.partition(tp).filter(|state| state.leader == me) else { return };
    let broker_epoch = *repairs.core.controller.broker_epoch().borrow();
    let Some(broker_epoch) = broker_epoch else { return };

    for &to in state.isr.iter().filter(|id| **id != me && image.is_active(**id)) {
        // A read without offsets returns only the state of the replica.
        let nothing = Offset::ZERO..Offset::ZERO;
        let replica = messages::read(repairs, to, tp, &nothing, 1, REPLICA_TIMEOUT).await;
        if replica.is_none_or(|(replica, _)| replica.is_suspect) {
            continue;
        }

        // An in-sync replica has all committed records. This image can be outdated, so the
        // controller checks the leader epoch and the in-sync set again.
        let request = Request::TransferLeadership(TransferLeadership {
            broker_id: me,
            broker_epoch,
            topic_id: tp.topic_id,
            partition: tp.partition,
            leader_epoch: state.leader_epoch,
            to,
        });
        let deadline = repairs.core.after(CONTROLLER_TIMEOUT);
        match repairs.core.controller.send(request, deadline).await {
            Ok(Response::TransferLeadership(Ok(()))) => {
                tracing::warn!(%tp, %to, "leadership handed over because the log is damaged");
                repairs.metrics.handovers.inc();
                return;
            }
            refused => tracing::debug!(%tp, %to, ?refused, "leadership not handed over"),
        }
    }
}
