//! ShareFetch: applies the acknowledgements of a member, and acquires records of the partitions in its session. The
//! response is deferred until there are records.
//!
//! Records are acquired after the acknowledgements are replicated, so that their locks do not run while the response
//! waits. Meanwhile, other members can use the room in the window.

mod response;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use chronik_config_keys::OffsetReset;
use chronik_core::Core;
use chronik_core::partition::latch::Latch;
use chronik_features::queues::acquire::{AcquiredBatches, FetchBudget};
use chronik_features::queues::driver::{Readiness, ShareDriver};
use chronik_features::queues::{READ_CONFIRMATION_TIMEOUT, ShareSettings};
use chronik_log::{LogRead, ReadLimit};
use chronik_monitoring::metrics::phases::Phase;
use chronik_protocol::messages::{ShareFetchRequest, ShareFetchResponse};
use chronik_security::acl::Operation;
use chronik_share::{AcquireLimits, FINAL_EPOCH, SessionHandle, SessionPartition, SessionUpdate};
use chronik_types::{ErrorCode, Monotonic, Offset, TopicId, TopicPartition};

use super::share_acknowledge::{self, AppliedAcknowledgements, Requested, check_partition};
use crate::request::context::RequestContext;
use crate::request::handler::Deferred;

/// The values of `ShareAcquireMode` (KIP-1206).
const BATCH_OPTIMIZED: i8 = 0;
const RECORD_LIMIT: i8 = 1;
/// The time for which a waiting request keeps a confirmation of the leader. Each new record wakes all waiting members, and
/// most of them get nothing.
const CONFIRMATION_LIFETIME: Duration = Duration::from_millis(500);

/// A request whose session is updated.
struct ShareFetch {
    session: SessionHandle,
    settings: ShareSettings,
    min_bytes: usize,
    budget: FetchBudget,
    partitions: Vec<FetchedPartition>,
}

/// The result for one partition of the session.
struct FetchedPartition {
    of_session: SessionPartition,
    /// `None` if this broker cannot read the partition for the client, or the request can acquire nothing.
    driver: Option<Arc<ShareDriver>>,
    error: ErrorCode,
    acquired: AcquiredBatches,
    /// The time at which this request has last asked the replicas with success.
    confirmed_at: Option<Monotonic>,
}

/// A partition that has records for the request.
struct ReadyPartition<'f> {
    part: &'f mut FetchedPartition,
    driver: Arc<ShareDriver>,
    /// The first available record.
    next: Offset,
    readable: Range<Offset>,
}

/// Handles ShareFetch.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: ShareFetchRequest<'_>,
) -> Deferred<impl Future<Output = ShareFetchResponse<'static>> + Send + use<>> {
    let deadline = ctx.broker.deadline(request.max_wait_ms);
    let begun = begin(ctx, &request);
    let ctx = ctx.clone();
    Deferred::Response(async move {
        let code = match begun {
            Ok((mut fetch, applied)) => {
                let acknowledged = applied.results(&ctx).await;
                match fetch.run(&ctx, deadline).await {
                    Ok(()) => return response::response(&ctx, fetch, acknowledged),
                    Err(code) => code,
                }
            }
            Err(code) => code,
        };

        if code == ErrorCode::ShareSessionLimitReached {
            ctx.broker.features.queues.count_refusal(ctx.received);
            // As in Kafka, because clients retry at once.
            ctx.broker.until(deadline, std::future::pending()).await;
            ctx.phase_ended(Phase::Wait);
        }
        ShareFetchResponse { error_code: code.code(), ..Default::default() }
    })
}

/// The part of the request that must follow the order of its connection.
fn begin(
    ctx: &RequestContext,
    request: &ShareFetchRequest<'_>,
) -> Result<(ShareFetch, AppliedAcknowledgements), ErrorCode> {
    let group = request.group_id.as_deref();
    let member = request.member_id.as_deref();
    let key = share_acknowledge::session_request(ctx, group, member, request.share_session_epoch)?;
    let budget = budget(ctx, request)?;

    let tp = |id, partition| TopicPartition { topic_id: TopicId(id), partition };
    let requested = request.topics.iter().flat_map(|topic| {
        let partitions = topic.partitions.iter();
        partitions.map(move |part| {
            (tp(topic.topic_id, part.partition_index), &*part.acknowledgement_batches)
        })
    });
    let requested: Requested<'_> = requested.collect();
    let forgotten = request.forgotten_topics_data.iter();
    let forgotten = forgotten
        .flat_map(|topic| topic.partitions.iter().map(move |index| tp(topic.topic_id, *index)));
    let has_acknowledgements = requested.values().any(|batches| !batches.is_empty());
    let update = SessionUpdate {
        connection: ctx.connection.id,
        added: &requested.keys().copied().collect::<Vec<_>>(),
        forgotten: &forgotten.collect::<Vec<_>>(),
        has_acknowledgements,
    };

    let queues = &ctx.broker.features.queues;
    let (session, mut partitions) = queues.sessions.lock().begin_fetch(key, update)?;
    let settings = ShareSettings::of(queues, &session.group);
    let applied = if has_acknowledgements {
        share_acknowledge::apply(ctx, &session, &requested, request.is_renew_ack, &settings.config)
    } else {
        AppliedAcknowledgements::default()
    };
    if key.epoch == FINAL_EPOCH {
        queues.close_session(&session);
    }

    // A request that renews locks acquires no records.
    if request.is_renew_ack {
        partitions.clear();
    }
    let partitions = partitions.into_iter().map(|of_session| FetchedPartition {
        of_session,
        driver: None,
        error: ErrorCode::None,
        acquired: AcquiredBatches::default(),
        confirmed_at: None,
    });
    let min_bytes = usize::try_from(request.min_bytes).unwrap_or(0).min(budget.max_bytes);
    let partitions = partitions.collect();
    Ok((ShareFetch { session, settings, min_bytes, budget, partitions }, applied))
}

fn budget(ctx: &RequestContext, request: &ShareFetchRequest<'_>) -> Result<FetchBudget, ErrorCode> {
    let &ShareFetchRequest { max_bytes, min_bytes, max_records, max_wait_ms, .. } = request;
    if request.is_renew_ack && [max_bytes, min_bytes, max_records, max_wait_ms] != [0; 4] {
        return Err(ErrorCode::InvalidRequest);
    }
    let is_exact = match request.share_acquire_mode {
        BATCH_OPTIMIZED => false,
        RECORD_LIMIT => true,
        // As in Kafka.
        _ => return Err(ErrorCode::UnknownServerError),
    };

    let max_records = if max_bytes == 0 { 0 } else { max_records.into() };
    let limits = AcquireLimits { max_records, is_exact, batch_size: request.batch_size.into() };
    let max_bytes = usize::try_from(max_bytes).unwrap_or(0);
    let max_bytes = max_bytes.min(ctx.broker.options.fetch_max_bytes).min(ctx.fetch_bytes_max());
    Ok(FetchBudget { limits, max_bytes, is_empty: true })
}

impl ShareFetch {
    /// Acquires records. Waits for them until the deadline, unless the client must look for another leader.
    async fn run(&mut self, ctx: &RequestContext, deadline: Monotonic) -> Result<(), ErrorCode> {
        let broker = &ctx.broker;
        if self.budget.limits.max_records <= 0 {
            for part in &mut self.partitions {
                part.error =
                    check_partition(ctx, part.of_session.tp).err().unwrap_or(ErrorCode::None);
            }
            return Ok(());
        }

        let mut is_last = false;
        while broker.features.queues.sessions.lock().is_open(&self.session) {
            // The rights can change while the request waits.
            if !ctx.allows_group(Operation::Read, &self.session.group) {
                ctx.audit_denial();
                return Err(ErrorCode::GroupAuthorizationFailed);
            }

            is_last |= broker.now() >= deadline;
            let latch = Arc::new(Latch::new(1));
            self.attempt(ctx, &latch, is_last).await;

            let has_moved = |part: &FetchedPartition| {
                part.driver.is_none() && part.error == ErrorCode::NotLeaderOrFollower
            };
            let is_futile = self.partitions.iter().all(|part| part.driver.is_none());
            let has_records = !self.budget.is_empty;
            if has_records || is_last || is_futile || self.partitions.iter().any(has_moved) {
                break;
            }

            ctx.phase_ended(Phase::Process);
            // The latch is already open while a long run of aborted records is skipped.
            tokio::task::coop::consume_budget().await;
            is_last = !broker.until(deadline, latch.opened()).await;
            ctx.phase_ended(Phase::Wait);
        }

        // A leader that is cut off can neither load nor check the state. Without an error, its clients would stay with it.
        if self.budget.is_empty {
            let awaits_state = |part: &&mut FetchedPartition| {
                part.driver.as_ref().is_some_and(|driver| driver.awaits_state())
            };
            let waiting = self.partitions.iter_mut().filter(awaits_state).collect();
            refuse_unconfirmed(broker, waiting).await;
        }
        Ok(())
    }

    /// Acquires the records that are available now. Without any, `latch` opens when there can be some.
    async fn attempt(&mut self, ctx: &RequestContext, latch: &Arc<Latch>, is_last: bool) {
        let Self { session, settings, min_bytes, budget, partitions } = self;
        let broker = &*ctx.broker;
        let isolation = settings.isolation;

        let mut ready = Vec::new();
        for part in partitions {
            let Some((driver, next)) = part.watch(ctx, session, settings, latch) else {
                continue;
            };
            match isolation.readable_end(broker, &driver.partition.log).await {
                Ok((end, offsets)) if next < end => {
                    let start = driver.partition.log_start_with(offsets.start);
                    ready.push(ReadyPartition { part, driver, next, readable: start..end });
                }
                Ok(_) => isolation.notify_beyond(&driver.partition, next, latch),
                Err(code) => part.error = code,
            }
        }

        let sizes = ready.iter().map(|ReadyPartition { driver, next, readable, .. }| {
            available_bytes(driver, *next..readable.end, *min_bytes)
        });
        let is_enough = is_last || *min_bytes <= 1 || sizes.sum::<usize>() >= *min_bytes;
        if is_enough {
            let parts = ready.iter_mut().map(|one| &mut *one.part).collect();
            refuse_unconfirmed(broker, parts).await;
            ready.retain(|one| one.part.driver.is_some());
        }

        for ReadyPartition { part, driver, next, readable } in ready {
            let end = readable.end;
            if is_enough
                && budget.limits.max_records > 0
                && (budget.is_empty || budget.max_bytes > 0)
            {
                match driver
                    .acquire(&broker.features.queues, &session.member, settings, readable, budget)
                    .await
                {
                    Ok(acquired) => part.acquired = acquired,
                    Err(code) => part.error = code,
                }
            }

            if let Some(download) = part.acquired.download.take() {
                download.notify(latch);
            }
            match driver.readiness() {
                _ if !budget.is_empty => {}
                // Another member was faster, or the records were not for the group.
                Readiness::At(now) if now != next => latch.count_down(),
                _ => isolation.notify_beyond(&driver.partition, end, latch),
            }
        }
    }
}

impl FetchedPartition {
    /// The driver and its next offset, if records can be acquired. Otherwise `latch` opens when that changes.
    fn watch(
        &mut self,
        ctx: &RequestContext,
        session: &SessionHandle,
        settings: &ShareSettings,
        latch: &Arc<Latch>,
    ) -> Option<(Arc<ShareDriver>, Offset)> {
        let broker = &ctx.broker;
        let SessionPartition { tp, is_confirmed } = self.of_session;
        let known = self.driver.take();
        let is_new_reader = !is_confirmed && known.is_none();
        let known = known.filter(|driver| {
            !driver.partition.has_ended() && driver.readiness() != Readiness::Ended(None)
        });
        let find = || {
            broker.features.queues.driver(
                (&session.group, tp),
                is_new_reader,
                OffsetReset::default(),
            )
        };
        let lookup = check_partition(ctx, tp).and_then(|()| known.map_or_else(find, Ok));
        self.error = lookup.as_ref().err().copied().unwrap_or(ErrorCode::None);

        let driver = self.driver.insert(lookup.ok()?);
        match driver.watch(&broker.features.queues, &settings.config, latch) {
            Readiness::At(next) => return Some((Arc::clone(driver), next)),
            Readiness::Blocked => {}
            Readiness::Ended(None) => latch.count_down(),
            // As in Kafka. The coordinator assigns only partitions whose state it has initialized.
            Readiness::Ended(Some(ErrorCode::GroupIdNotFound)) => {
                self.error = ErrorCode::UnknownServerError;
            }
            Readiness::Ended(Some(code)) => self.error = code,
        }
        None
    }
}

/// Sends the client to another leader for each partition whose replicas do not confirm this one. A successor can have
/// completed the records.
async fn refuse_unconfirmed(core: &Core, mut parts: Vec<&mut FetchedPartition>) {
    let now = core.now();
    parts.retain(|part| part.confirmed_at.is_none_or(|at| now.since(at) >= CONFIRMATION_LIFETIME));

    let drivers = parts.iter().filter_map(|part| part.driver.as_ref());
    let led = Vec::from_iter(drivers.map(|driver| &*driver.partition));
    let confirmed = core.confirm_leaderships(&led, READ_CONFIRMATION_TIMEOUT).await;

    for part in parts {
        if confirmed.contains(&part.of_session.tp) {
            part.confirmed_at = Some(now);
        } else {
            part.driver = None;
            part.error = ErrorCode::NotLeaderOrFollower;
        }
    }
}

/// The size of the batches with these offsets, up to `enough`.
fn available_bytes(driver: &ShareDriver, offsets: Range<Offset>, enough: usize) -> usize {
    let limit = ReadLimit { max_bytes: enough, end: offsets.end, at_least_one: true };
    match driver.partition.log.read(offsets.start, limit) {
        Ok(LogRead::Memory(fetched)) if fetched.next_offset >= offsets.end => fetched.bytes,
        // Records that are no longer in memory have waited long enough.
        _ => enough,
    }
}
