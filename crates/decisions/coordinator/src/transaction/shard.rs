//! Transaction shard: all transactional IDs whose records are in one partition of `__transaction_state`.

use bytes::Bytes;
use chronik_types::internal_topics::TRANSACTION_STATE;
use chronik_types::{ErrorCode, Monotonic, Offset, ProducerId};

use super::call::Call;
use super::deadline::{self, Timer};
use super::state::{self, State, Transactions};
use super::waiting::WaitingRequests;
use super::{Effects, TransactionCoordinatorConfig, TransactionMarkers, TransactionalId, record};
use crate::timers::Timers;
use crate::{AppendFailure, CallContext, Phase, ReplayError, Shard};

/// All transactional IDs whose records are in one partition of `__transaction_state`.
///
/// **Invariants** (asserted by [`Shard::check`])
/// - Only an active shard has timers and waiting requests.
/// - A transaction without a deadline makes progress when its client or the leader of a partition responds.
#[derive(Debug)]
pub struct TransactionShard {
    pub(super) config: TransactionCoordinatorConfig,
    phase: Phase,
    pub(super) transactions: Transactions,
    waiting: WaitingRequests,
    timers: Timers<Timer>,
}

impl Shard for TransactionShard {
    type Config = TransactionCoordinatorConfig;
    type Action = TransactionMarkers;

    const TOPIC: &'static str = TRANSACTION_STATE;
    const LIMIT_KEY: &'static str = "transactional.id.max.count";

    fn new(config: TransactionCoordinatorConfig) -> Self {
        Self {
            config,
            phase: Phase::Loading,
            transactions: Transactions::default(),
            waiting: WaitingRequests::default(),
            timers: Timers::default(),
        }
    }

    fn phase(&self) -> Phase {
        self.phase
    }

    fn replay(
        &mut self,
        offset: Offset,
        producer: Option<ProducerId>,
        key: &[u8],
        value: Option<&Bytes>,
    ) -> Result<(), ReplayError> {
        assert_eq!(self.phase, Phase::Loading, "an active shard applies its own records");
        let (id, stored) = record::decode(key, value)?;
        if producer.is_some() {
            let error = format!("transactional ID {id} was written in a transaction");
            return Err(ReplayError::Inconsistent(error));
        }
        state::replay(&mut self.transactions, &id, stored, offset);
        self.transactions.commit();
        Ok(())
    }

    fn activate(&mut self, ctx: CallContext<'_>) -> Effects {
        assert_eq!(self.phase, Phase::Loading, "a shard is loaded once");
        self.phase = Phase::Active;
        self.call(ctx, |call| {
            let ids: Vec<_> = call.transactions.keys().cloned().collect();
            ids.iter().for_each(|id| call.activate(id));
        })
    }

    fn next_deadline(&self) -> Option<Monotonic> {
        self.timers.next_deadline()
    }

    fn on_deadline(&mut self, ctx: CallContext<'_>) -> Effects {
        self.call(ctx, |call| {
            if let Some(timer) = call.timers.pop_due(ctx.now.monotonic) {
                deadline::on_timer(call, &timer);
            }
        })
    }

    fn append_failed(
        &mut self,
        ctx: CallContext<'_>,
        effects: Effects,
        failure: AppendFailure,
    ) -> Effects {
        self.continue_call(ctx, |call| call.revert(effects, failure))
    }

    fn resign(&mut self) -> Effects {
        let mut effects = Effects::default();
        self.waiting.reject_all(&mut effects, ErrorCode::NotCoordinator);
        self.phase = Phase::Resigned;
        self.transactions.committed_mut().clear();
        self.timers.clear();
        effects
    }

    fn check(&self) {
        self.timers.check();
        if self.phase != Phase::Active {
            assert_eq!(self.timers.next_deadline(), None, "only an active shard has timers");
            assert_eq!(self.waiting.ids().count(), 0, "only an active shard has waiting requests");
            return;
        }
        let mut expected = usize::from(!self.transactions.is_empty());
        for (id, transaction) in self.transactions.iter() {
            let stored = &transaction.stored;
            let timer = Timer::Transaction(TransactionalId::clone(id));
            assert_eq!(self.timers.get(&timer), transaction.deadline);
            expected += usize::from(transaction.deadline.is_some());
            let is_prepare = stored.state.is_prepare();
            assert!(is_prepare || transaction.outstanding.is_empty(), "only Prepare has markers");
            let has_deadline = match stored.state {
                State::Ongoing => stored.timeout().is_some(),
                State::Prepare(_) => transaction.outstanding.is_empty(),
                State::Empty | State::Complete(_) => false,
            };
            assert_eq!(transaction.deadline.is_some(), has_deadline, "{transaction:?}");
        }
        for id in self.waiting.ids() {
            let is_prepare = |id| {
                self.transactions
                    .get(id)
                    .is_some_and(|t: &state::Transaction| t.stored.state.is_prepare())
            };
            assert!(is_prepare(id), "requests wait only for a transaction in Prepare");
            let timer = Timer::Wait(TransactionalId::clone(id));
            assert_eq!(self.timers.get(&timer), self.waiting.first_deadline(id));
            expected += 1;
        }
        assert_eq!(self.timers.len(), expected, "no other timer is set");
    }
}

impl TransactionShard {
    /// Runs `decide`. Returns the effects of the call.
    pub(super) fn call(
        &mut self,
        ctx: CallContext<'_>,
        decide: impl FnOnce(&mut Call<'_>),
    ) -> Effects {
        self.transactions.commit();
        self.timers.commit();
        self.continue_call(ctx, decide)
    }

    fn continue_call(
        &mut self,
        ctx: CallContext<'_>,
        decide: impl FnOnce(&mut Call<'_>),
    ) -> Effects {
        let mut call = Call {
            ctx,
            config: &self.config,
            transactions: &mut self.transactions,
            waiting: &mut self.waiting,
            timers: &mut self.timers,
            effects: Effects::default(),
        };
        decide(&mut call);
        call.effects
    }
}
