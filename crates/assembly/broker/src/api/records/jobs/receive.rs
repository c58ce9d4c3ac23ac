//! ReceiveJobs: locks the records that are available now, or waits for some without locking them.
//!
//! A worker waits at several leaders at once. If those locked records for it, it would get more than it has asked for.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use chronik_config_keys::OffsetReset;
use chronik_core::metrics::racks::TrafficKind;
use chronik_core::partition::latch::Latch;
use chronik_features::queues::driver::{Readiness, ShareDriver};
use chronik_features::queues::jobs::{Job, JobDelivery, JobLimits};
use chronik_features::queues::{READ_CONFIRMATION_TIMEOUT, ShareSettings};
use chronik_protocol::codec::Records;
use chronik_protocol::messages::{ReceiveJobsRequest, ReceiveJobsResponse, ReceivedJob};
use chronik_security::acl::Operation;
use chronik_security::quota::Quota;
use chronik_share::{Counts, ReceiptHolder};
use chronik_types::{ErrorCode, Monotonic, Offset, TopicId, TopicPartition, Uuid};

use super::{existing_partitions, find_topic};
use crate::request::context::RequestContext;
use crate::request::handler::Deferred;
use crate::request::quotas::millis;

const RECORDS_MAX: i32 = 10_000;

/// One request.
struct Receive {
    ctx: RequestContext,
    group: Arc<str>,
    settings: ShareSettings,
    partitions: Vec<TopicPartition>,
    /// A driver that has ended is no longer listed, but has the error of its load.
    drivers: BTreeMap<TopicPartition, Arc<ShareDriver>>,
    delivery_id: Uuid,
    /// `None` if the request only waits.
    delivery: Option<JobDelivery>,
}

/// What a partition can offer.
enum Supply {
    Nothing,
    Available(ReadyPartition),
    /// It is not known yet, and the latch opens when it is.
    Pending,
}

/// A partition that has available records.
struct ReadyPartition {
    driver: Arc<ShareDriver>,
    /// The first of them.
    next: Offset,
    readable: Range<Offset>,
}

/// The result of one pass over the partitions, besides jobs.
#[derive(Default)]
struct Pass {
    has_available: bool,
    /// Whether the latch will open with news of a partition.
    is_pending: bool,
    /// Whether the replicas of a partition have not confirmed this leader.
    is_unconfirmed: bool,
    /// The first one.
    error: Option<ErrorCode>,
}

/// Handles ReceiveJobs.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: ReceiveJobsRequest<'_>,
) -> Deferred<impl Future<Output = ReceiveJobsResponse<'static>> + Send + use<>> {
    let deadline = ctx.broker.deadline(request.max_wait_ms);
    let begun = Receive::begin(ctx, &request);
    Deferred::Response(async move {
        match begun {
            Ok(mut receive) => {
                let error = receive.run(deadline).await;
                receive.respond(error)
            }
            Err(code) => ReceiveJobsResponse { error_code: code.code(), ..Default::default() },
        }
    })
}

impl Receive {
    fn begin(ctx: &RequestContext, request: &ReceiveJobsRequest<'_>) -> Result<Self, ErrorCode> {
        let broker = &ctx.broker;
        let topic = find_topic(ctx, TopicId(request.topic_id), Operation::Read)?;
        ctx.uses_topic(&topic.name);

        // Each partition is sometimes the first, so that none is left behind.
        let mut partitions = existing_partitions(&topic, &request.partitions)?;
        let first = broker.env.rng.below(partitions.len().max(1) as u64);
        partitions.rotate_left(first as usize);

        let max_bytes = usize::try_from(request.max_bytes).unwrap_or(0);
        let limits = JobLimits {
            records: request.max_records.min(RECORDS_MAX).into(),
            bytes: max_bytes.min(broker.options.fetch_max_bytes).min(ctx.fetch_bytes_max()),
            is_first: !request.follows_other_records,
            first_bytes: usize::try_from(request.first_max_bytes).unwrap_or(usize::MAX),
        };
        let queues = &broker.features.queues;
        let settings = ShareSettings::of(queues, &request.group_id);
        let delivery_id = broker.env.rng.uuid();
        let holder = ReceiptHolder::new(delivery_id, ctx.principal().as_str());
        let delivery =
            (limits.records > 0).then(|| JobDelivery::new(queues, settings, holder, limits));

        let group = Arc::from(&*request.group_id);
        Ok(Self {
            ctx: ctx.clone(),
            group,
            settings,
            partitions,
            drivers: BTreeMap::new(),
            delivery_id,
            delivery,
        })
    }

    /// Returns the error of a partition, if there is one.
    async fn run(&mut self, deadline: Monotonic) -> Option<ErrorCode> {
        let broker = Arc::clone(&self.ctx.broker);
        loop {
            let latch = Arc::new(Latch::new(1));
            let Pass { has_available, is_pending, error, .. } = self.pass(&latch).await;
            let is_done = match &self.delivery {
                Some(delivery) => {
                    delivery.is_complete() || !delivery.jobs().is_empty() || !is_pending
                }
                None => has_available || error.is_some(),
            };
            if is_done {
                return error;
            }

            // The latch is already open while a long run of aborted records is skipped.
            tokio::task::coop::consume_budget().await;
            if broker.now() >= deadline || !broker.until(deadline, latch.opened()).await {
                return error.or(is_pending.then_some(ErrorCode::RequestTimedOut));
            }
        }
    }

    /// Takes the jobs of the partitions, unless the request only waits. `latch` opens when they can offer more.
    async fn pass(&mut self, latch: &Arc<Latch>) -> Pass {
        let mut pass = Pass::default();
        let mut ready = Vec::new();
        for tp in self.partitions.clone() {
            match self.visit(tp, latch).await {
                Ok(Supply::Nothing) => {}
                Ok(Supply::Available(partition)) => {
                    pass.has_available = true;
                    ready.push(partition);
                }
                Ok(Supply::Pending) => pass.is_pending = true,
                Err(code) => pass.error = pass.error.or(Some(code)),
            }

            // One confirmation serves as many partitions as the request can need.
            let wanted = self.delivery.as_ref().map(JobDelivery::wanted_records);
            if wanted.is_some_and(|wanted| ready.len() as i64 >= wanted) {
                self.take(std::mem::take(&mut ready), latch, &mut pass).await;
                // Each further confirmation could take its whole time limit, too.
                if pass.is_unconfirmed
                    || self.delivery.as_ref().is_some_and(JobDelivery::is_complete)
                {
                    break;
                }
            }
        }
        self.take(ready, latch, &mut pass).await;
        pass
    }

    /// Takes jobs from those partitions whose replicas confirm this leader. A successor can have completed the others.
    async fn take(&mut self, ready: Vec<ReadyPartition>, latch: &Arc<Latch>, pass: &mut Pass) {
        let Some(delivery) = &mut self.delivery else { return };
        let led = Vec::from_iter(ready.iter().map(|one| &*one.driver.partition));
        let confirmed = self.ctx.broker.confirm_leaderships(&led, READ_CONFIRMATION_TIMEOUT).await;

        for ReadyPartition { driver, next, readable } in ready {
            if delivery.is_complete() {
                break;
            }
            if !confirmed.contains(&driver.key.tp) {
                pass.is_unconfirmed = true;
                pass.error = pass.error.or(Some(ErrorCode::NotLeaderOrFollower));
                continue;
            }

            let end = readable.end;
            match (delivery.take(&driver, readable, latch).await, driver.readiness()) {
                (Err(code), _) => pass.error = pass.error.or(Some(code)),
                // The records are being downloaded.
                (Ok(true), _) => pass.is_pending = true,
                // The offsets had no records for the group, and later ones can.
                (Ok(false), Readiness::At(now)) if now > next && now < end => {
                    latch.count_down();
                    pass.is_pending = true;
                }
                (Ok(false), _) => {}
            }
        }
    }

    /// Finds out what a partition has now. `latch` opens when it can offer more.
    async fn visit(&mut self, tp: TopicPartition, latch: &Arc<Latch>) -> Result<Supply, ErrorCode> {
        let broker = &*self.ctx.broker;
        let queues = &broker.features.queues;
        let ShareSettings { config, isolation } = self.settings;

        let driver = match self.drivers.remove(&tp) {
            Some(known) if known.readiness() != Readiness::Ended(None) => known,
            _ => queues.driver((&self.group, tp), false, OffsetReset::Earliest)?,
        };
        self.drivers.insert(tp, Arc::clone(&driver));
        driver.serve_receipts(queues, &config);
        // This order misses no end of a load: after it, the latch opens or the readiness is current.
        let awaits_state = driver.awaits_state();
        let next = match driver.watch(queues, &config, latch) {
            Readiness::At(next) => next,
            Readiness::Blocked if awaits_state || driver.awaits_state() => {
                return Ok(Supply::Pending);
            }
            Readiness::Blocked => return Ok(Supply::Nothing),
            Readiness::Ended(Some(code)) => return Err(code),
            Readiness::Ended(None) => {
                latch.count_down();
                return Ok(Supply::Pending);
            }
        };

        let (end, offsets) = isolation.readable_end(broker, &driver.partition.log).await?;
        if next >= end {
            isolation.notify_beyond(&driver.partition, next, latch);
            return Ok(Supply::Nothing);
        }

        let start = driver.partition.log_start_with(offsets.start);
        Ok(Supply::Available(ReadyPartition { driver, next, readable: start..end }))
    }

    fn respond(self, error: Option<ErrorCode>) -> ReceiveJobsResponse<'static> {
        let Self { ctx, settings, delivery_id, delivery, .. } = self;
        let response = ReceiveJobsResponse {
            error_code: error.unwrap_or(ErrorCode::None).code(),
            lock_duration_ms: millis(settings.config.lock_duration),
            delivery_id,
            ..Default::default()
        };
        let Some(delivery) = delivery else { return response };
        if let Some(bytes) = delivery.withheld_bytes() {
            let next_job_bytes = i32::try_from(bytes).unwrap_or(i32::MAX);
            return ReceiveJobsResponse { next_job_bytes, ..response };
        }

        // A record above the burst of the quota counts as that burst, because it could never pass otherwise. The connection is
        // not throttled, since the proxy shares it between workers.
        let bytes: usize = delivery.jobs().iter().map(|job| job.batch.len()).sum();
        let charged = bytes.min(ctx.fetch_bytes_max());
        if bytes > 0 && !ctx.use_quota(Quota::ConsumerByteRate, charged as f64).is_zero() {
            return ReceiveJobsResponse { is_over_quota: true, ..response };
        }

        let is_complete = delivery.is_complete();
        let jobs = delivery.into_jobs();
        count(&ctx, &jobs, bytes);
        let received = |job: Job| ReceivedJob {
            partition: job.driver.key.tp.partition,
            delivery_count: job.delivery_count,
            batch: Records::Chunks(vec![job.batch]),
        };
        ReceiveJobsResponse {
            is_complete,
            jobs: jobs.into_iter().map(received).collect(),
            ..response
        }
    }
}

/// Adds jobs to the traffic of the node.
fn count(ctx: &RequestContext, jobs: &[Job], bytes: usize) {
    let broker = &ctx.broker;
    broker.monitoring.metrics.fetched_bytes.inc_by(bytes as u64);
    ctx.count_rack_traffic(TrafficKind::Fetch, None, bytes as u64);
    broker.features.queues.count(&Counts { acquired: jobs.len() as u64, ..Counts::default() });
    for Job { driver, batch, .. } in jobs {
        broker.metrics.traffic.consumed(
            ctx.client_id.as_deref(),
            &driver.partition,
            batch.len() as u64,
        );
    }
}
