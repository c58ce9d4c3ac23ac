//! The reset or deletion of a group whose workers are no members. Only the partition leaders know of them.

use std::time::Duration;

use chronik_coordinator_runtime::share_groups;
use chronik_core::control::{self, kind};
use chronik_peer::Message;
use chronik_share::SharePartition;
use chronik_types::{BrokerId, ErrorCode};
use futures_util::future::join_all;

use crate::queues::Queues;

/// A silent leader does not prevent the change, as in Kafka. Its next write of the state fails, and ends its locks.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Carries out a change of the stored state of a group, at its coordinator.
///
/// # Errors
/// NON_EMPTY_GROUP while a worker has a receipt of the group, or the error of the change.
pub async fn unless_locked<T>(
    queues: &Queues,
    group: &str,
    change: impl Future<Output = Result<T, ErrorCode>>,
) -> Result<T, ErrorCode> {
    let can_have_receipts = queues.core.has_release_14_level()
        && share_groups::initialized(&queues.coordinators, group).await.is_ok();
    if !can_have_receipts {
        return change.await;
    }
    if check_everywhere(queues, group).await > 0 {
        return Err(ErrorCode::NonEmptyGroup);
    }

    let result = change.await;
    // The next request of a worker must see the change.
    check_everywhere(queues, group).await;
    result
}

/// The sum of [`check`] at all brokers.
async fn check_everywhere(queues: &Queues, group: &str) -> u64 {
    let core = &queues.core;
    let image = core.image();
    let is_other = |id: &BrokerId| *id != core.options.node_id;
    let others = image.brokers().filter(|broker| !broker.fenced).map(|broker| broker.id);

    let group_id = group.to_owned();
    let deadline = core.after(TIMEOUT);
    let ask = |node| {
        core.ask::<u64>(node, (kind::CHECK_RECEIPTS, &group_id), kind::RECEIPT_LOCKS, deadline)
    };
    let questions = Vec::from_iter(others.filter(is_other).map(ask));
    let of_others: u64 = join_all(questions).await.into_iter().flatten().sum();
    of_others + check(queues, group)
}

/// Handles [`kind::CHECK_RECEIPTS`]; `None` if the message is malformed.
pub(crate) fn handle(queues: &Queues, message: &Message) -> Option<Message> {
    let group: String = control::decode_request(kind::CHECK_RECEIPTS, message).ok()?;
    Some(control::encode(kind::RECEIPT_LOCKS, &check(queues, &group), message.version))
}

/// Makes the share partitions with such workers compare their state with the stored one. Returns their locked records.
fn check(queues: &Queues, group: &str) -> u64 {
    let mut drivers = Vec::from_iter(queues.drivers.read().values().cloned());
    drivers.retain(|driver| *driver.key.group == *group && driver.has_served_receipts());

    let mut locks = 0;
    for driver in drivers {
        driver.request_check();
        locks += driver.read(SharePartition::receipt_locks).unwrap_or(0);
    }
    locks
}
