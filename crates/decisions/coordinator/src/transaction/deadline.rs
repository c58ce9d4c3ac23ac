//! Transaction timers and their handlers: timeouts of transactions and of waiting requests, and the expiry of
//! unused transactional IDs.

use std::time::Duration;

use super::TransactionalId;
use super::call::Call;
use super::state::{State, Transaction};

/// A timer of a transaction shard.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Timer {
    /// [`Transaction::deadline`].
    Transaction(TransactionalId),
    /// The time limit of the oldest waiting request.
    Wait(TransactionalId),
    /// The next check for unused transactional IDs.
    Expiry,
}

pub(super) fn on_timer(call: &mut Call<'_>, timer: &Timer) {
    match timer {
        Timer::Transaction(id) => {
            match call.stored(id).map(|stored| (stored.state, stored.producer)) {
                // The client can continue with a new epoch.
                Some((State::Ongoing, producer)) => call.fence(id, Some(producer)),
                Some((State::Prepare(_), _)) => call.complete(id),
                _ => {}
            }
        }
        Timer::Wait(id) => call.on_wait_timer(id),
        Timer::Expiry => remove_unused_ids(call),
    }
}

/// Removes transactional IDs without a transaction that have not been used for the expiration time. A removed ID
/// can be used again, with a new producer ID.
fn remove_unused_ids(call: &mut Call<'_>) {
    let expiration_ms = i64::try_from(call.config.id_expiration.as_millis()).unwrap_or(i64::MAX);
    let now = call.ctx.now.cleanup;
    let is_unused = |transaction: &Transaction| {
        matches!(transaction.stored.state, State::Empty | State::Complete(_))
            && now.millis_since(transaction.stored.updated_at) >= expiration_ms
    };
    let unused = call.transactions.iter().filter(|(_, transaction)| is_unused(transaction));
    let max = call.config.tombstones_max.max(1);
    let unused: Vec<_> = unused.map(|(id, _)| TransactionalId::clone(id)).take(max).collect();
    let interval = match unused.len() < max {
        true => call.config.id_expiration_check_interval,
        // There can be more.
        false => Duration::ZERO,
    };
    call.timers.set(Timer::Expiry, call.ctx.now.monotonic.after(interval));
    for id in unused {
        call.append(&id, None);
    }
}
