//! ReceiveJobs: locks the records that are available now, or waits for some without locking them.
//!
//! A worker waits at several leaders at once. If those locked records for it, it would get more than it has asked for.

use std::collections::BTreeMap;
use std::sync::Arc;

use chronik_config_keys::OffsetReset;
use chronik_core::metrics::racks::TrafficKind;
use chronik_core::partition::latch::Latch;
use chronik_features::queues::ShareSettings;
use chronik_features::queues::driver::{Readiness, ShareDriver};
use chronik_features::queues::jobs::{Job, JobDelivery, JobLimits};
use chronik_protocol::codec::Records;
use chronik_protocol::messages::{ReceiveJobsRequest, ReceiveJobsResponse, ReceivedJob};
use chronik_security::acl::Operation;
use chronik_security::quota::Quota;
use chronik_share::{Counts, ReceiptHolder};
use chronik_types::{ErrorCode, Monotonic, TopicId, TopicPartition, Uuid};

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
#[derive(Clone, Copy, PartialEq, Eq)]
enum Supply {
    Nothing,
    Available,
    /// It is not known yet, and the latch opens when it is.
    Pending,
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
            let mut error = None;
            let mut supplies = Vec::new();
            for tp in self.partitions.clone() {
                if self.delivery.as_ref().is_some_and(JobDelivery::is_complete) {
                    break;
                }
                match self.visit(tp, &latch).await {
                    Ok(supply) => supplies.push(supply),
                    Err(code) => error = error.or(Some(code)),
                }
            }

            let is_pending = supplies.contains(&Supply::Pending);
            let is_done = match &self.delivery {
                Some(delivery) => !delivery.jobs().is_empty() || !is_pending,
                None => supplies.contains(&Supply::Available) || error.is_some(),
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

    /// Takes the jobs of a partition, unless the request only waits. `latch` opens when the partition can offer more.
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
        let Some(delivery) = &mut self.delivery else { return Ok(Supply::Available) };

        let start = driver.partition.log_start_with(offsets.start);
        let is_downloading = delivery.take(&driver, start..end, latch).await?;
        let supply = match driver.readiness() {
            _ if is_downloading => Supply::Pending,
            // The offsets had no records for the group, and later ones can.
            Readiness::At(now) if now > next && now < end => {
                latch.count_down();
                Supply::Pending
            }
            _ => Supply::Nothing,
        };
        Ok(supply)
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
