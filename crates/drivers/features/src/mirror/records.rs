//! Copy of records: finds the partitions that this broker leads and their leaders in the source, distributes them to
//! fetchers, and reports to the controller.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use chronik_client::{Broker, LeaderEpochs, Metadata, Topics};
use chronik_controller::{MirrorChange, PartitionFact, PartitionReport};
use chronik_core::error::RequestError;
use chronik_core::partition::Partition;
use chronik_core::tasks::led_partitions::{self, LedPartitions, PartitionTask};
use chronik_metadata::record::Halt;
use chronik_metadata::{MetadataImage, Topic};
use chronik_mirror::{Cause, CauseKind, rate_share};
use chronik_types::{Backoff, HostPort, Monotonic, TopicPartition};
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::fetcher::{Assigned, Fetcher, Shared};
use super::led_copy::{LedCopy, local_error};
use super::report::{Depth, Reports, millis};
use super::source::{cause, original};
use super::state::Task;
use super::{Context, is_copying, rights};

/// The connections to one broker of the source. Its send buffer (`socket.send.buffer.bytes`, 100 KB by default) limits
/// the bytes of a connection for each round trip.
const CONNECTIONS_MAX: usize = 8;
/// The minimum time between two rounds.
const PAUSE: Duration = Duration::from_millis(50);
/// The maximum time between two rounds.
const INTERVAL: Duration = Duration::from_secs(1);
/// The minimum age of the metadata of the source at which an error renews it.
const METADATA_AGE_MIN: Duration = Duration::from_millis(200);
const METADATA_AGE_MAX: Duration = Duration::from_secs(5);
/// The interval at which the brokers divide the maximum rate again.
const RATE_INTERVAL: Duration = Duration::from_secs(2);
/// The maximum interval of the reports from which the next leader knows for how long it has been behind.
const CAUGHT_UP_INTERVAL: Duration = Duration::from_secs(600);

/// By the address of a broker of the source, and the number of the connection to it.
type Fetchers = BTreeMap<(HostPort, usize), RunningFetcher>;
/// `None` while nothing may be fetched.
type SourceMetadata = Option<Arc<(Metadata, LeaderEpochs)>>;

/// A fetcher, which ends when this is dropped.
struct RunningFetcher {
    partitions: watch::Sender<Arc<[Assigned]>>,
    _task: JoinSet<()>,
}

pub(super) async fn run(ctx: Arc<Context>) {
    let shared = Arc::new(Shared::default());
    let (metadata, receiver) = watch::channel(None);
    let follow = async {
        if !ctx.definition.is_paused {
            follow_source(&ctx, &shared, metadata).await;
        }
    };
    let report = async {
        let mut retry =
            ctx.core.retry("store the state of a mirror", Backoff::new(PAUSE, INTERVAL));
        loop {
            let _ = tokio::time::timeout(INTERVAL, shared.has_report.notified()).await;
            retry.wait(report(&ctx).await.map_err(|cause| cause.text), PAUSE).await;
        }
    };
    let copies = Arc::new(Copies { ctx: Arc::clone(&ctx), shared: Arc::clone(&shared) });
    let open = led_partitions::run(&ctx.core, copies, (PAUSE, INTERVAL));

    // The share is set before the first fetcher begins.
    tokio::join!(biased; share_rate(&ctx, &shared), open, follow, distribute(&ctx, &shared, receiver), report);
}

/// Keeps the share of the maximum rate current. Only a broker with lag asks the others what they leave unused.
async fn share_rate(ctx: &Context, shared: &Shared) {
    let total = ctx.definition.max_bytes_per_second.unsigned_abs();
    let brokers = ctx.image().brokers().filter(|broker| broker.is_active()).count();
    *shared.rate_share.lock() = 1.0 / brokers.max(1) as f64;
    if ctx.definition.max_bytes_per_second <= 0 {
        return;
    }

    loop {
        tokio::time::sleep(RATE_INTERVAL).await;
        if ctx.state.totals(ctx.core.now()).lag_records > 0 {
            let reports =
                Reports::collect(&ctx.mirrors, &ctx.image(), ctx.name(), Depth::Known).await;
            *shared.rate_share.lock() = rate_share(total, &reports.loads);
        }
    }
}

/// Keeps the metadata of the source current.
async fn follow_source(ctx: &Context, shared: &Shared, metadata: watch::Sender<SourceMetadata>) {
    let backoff = Backoff::new(INTERVAL, INTERVAL);
    let mut retry = ctx.core.retry("read the metadata of the source of a mirror", backoff);
    loop {
        let topics: BTreeSet<_> =
            ctx.state.copies().iter().map(|copy| Arc::clone(&copy.partition.topic)).collect();
        let names: Vec<&str> = topics.iter().map(|name| &**name).collect();
        let request = async {
            let client = ctx.source.client().await?;
            rights::check_protection(ctx, client).await?;
            client.metadata_with_epochs(Topics::Named(&names)).await.map_err(cause)
        };
        let response: Result<_, Cause> =
            if names.is_empty() { Ok(Default::default()) } else { request.await };

        match response {
            Ok(response) => {
                ctx.state.set_causes(Task::Records, Vec::new());
                metadata.send_replace(Some(Arc::new(response)));
                retry.succeeded();
                tokio::time::sleep(METADATA_AGE_MIN).await;
            }
            Err(cause) => {
                if cause.kind == CauseKind::Unprotected {
                    metadata.send_replace(None);
                }
                ctx.state.set_causes(Task::Records, vec![cause.clone()]);
                retry.failed(cause.text).await;
            }
        }
        let _ = tokio::time::timeout(METADATA_AGE_MAX, shared.needs_metadata.notified()).await;
    }
}

/// Keeps each partition assigned to a fetcher, and samples the progress of the copy.
async fn distribute(
    ctx: &Arc<Context>,
    shared: &Arc<Shared>,
    mut metadata: watch::Receiver<SourceMetadata>,
) {
    let mut fetchers = Fetchers::new();
    let mut sampled = Monotonic::default();
    loop {
        let source = metadata.borrow_and_update().clone();
        if let Some(source) = source {
            let (cluster, epochs) = &*source;
            let by_leader = group_by_leader(ctx, shared, &ctx.image(), cluster, epochs);
            assign(ctx, shared, by_leader, &mut fetchers);
        } else {
            fetchers.clear();
        }

        let now = ctx.core.now();
        if now.since(sampled) >= INTERVAL / 2 {
            let totals = ctx.state.totals(now);
            ctx.state.catch_up.lock().sample(now, totals.lag_records, totals.copied_bytes);
            sampled = now;
        }

        tokio::time::sleep(PAUSE).await;
        tokio::select! {
            biased;
            () = shared.has_other_copies.notified() => {}
            Ok(()) = metadata.changed() => {}
            () = tokio::time::sleep(INTERVAL) => {}
        }
    }
}

/// The copying partitions that this broker leads. The fetchers do their work.
struct Copies {
    ctx: Arc<Context>,
    shared: Arc<Shared>,
}

impl PartitionTask for Copies {
    type State = LedCopy;

    fn led(&self) -> &LedPartitions<LedCopy> {
        &self.ctx.state.copies
    }

    fn select(&self, image: &MetadataImage) -> Vec<TopicPartition> {
        self.ctx.state.remember_source_ends(image);
        let topics = image
            .mirrored_topics(self.ctx.name())
            .filter(|(_, mirror)| is_copying(mirror.record.state()));
        topics
            .flat_map(|(topic, _)| {
                topic
                    .partitions
                    .iter()
                    .map(|(partition, _)| TopicPartition { topic_id: topic.id, partition })
            })
            .collect()
    }

    fn begin(&self, image: &MetadataImage, partition: Arc<Partition>) -> Option<LedCopy> {
        let mirror = image.topic(partition.tp.topic_id)?.mirror.as_ref()?;
        Some(LedCopy::new(&self.ctx.core, partition, mirror))
    }

    async fn run(self: Arc<Self>, _: Arc<LedCopy>) {
        self.shared.needs_metadata.notify_one();
    }

    fn updated(&self, unopened: Vec<(TopicPartition, RequestError)>, has_changed: bool) {
        let image = self.ctx.image();
        let cause = |(tp, error): (TopicPartition, RequestError)| {
            let topic = image.topic(tp.topic_id)?;
            Some(local_error(error.message?).of_partition(&topic.name, tp.partition))
        };
        self.ctx.state.set_causes(Task::Logs, unopened.into_iter().filter_map(cause).collect());
        if has_changed {
            self.shared.has_other_copies.notify_one();
        }
    }
}

/// The partitions by the address of their leader in the source. Tells each copy the epoch of that leader, and
/// stops those without one.
fn group_by_leader<'m>(
    ctx: &Context,
    shared: &Shared,
    image: &MetadataImage,
    metadata: &'m Metadata,
    epochs: &LeaderEpochs,
) -> BTreeMap<&'m HostPort, Vec<Assigned>> {
    let now = ctx.core.now();
    let mut by_leader: BTreeMap<&HostPort, Vec<Assigned>> = BTreeMap::new();
    for copy in ctx.state.copies() {
        let Some(topic) = image.topic(copy.tp().topic_id) else { continue };
        if metadata.topic(&topic.name).is_none() {
            // The topic is newer than the last request for metadata. A deleted topic is listed with an error.
            continue;
        }

        match source_leader(metadata, topic, copy.tp().partition) {
            Ok(leader) => {
                let epoch = epochs.of(&topic.name, copy.tp().partition);
                copy.state.lock().follow(epoch);
                by_leader.entry(&leader.address).or_default().push(Assigned { copy, epoch });
            }
            Err(cause) => {
                if cause.kind.is_transient() {
                    shared.needs_metadata.notify_one();
                }
                copy.stop(now, cause);
            }
        }
    }
    by_leader
}

/// The broker of the source that leads the original of a local partition.
fn source_leader<'m>(
    metadata: &'m Metadata,
    topic: &Topic,
    index: i32,
) -> Result<&'m Broker, Cause> {
    let partitions = &original(metadata, topic)?.partitions;
    let partition = usize::try_from(index).ok().and_then(|index| partitions.get(index));
    let leader = partition.and_then(|partition| metadata.broker(partition.leader?));
    leader.ok_or_else(|| {
        CauseKind::SourcePartition.because("The partition has no leader in the source.")
    })
}

/// Spreads the partitions of each leader over its fetchers. Starts missing fetchers, and ends unused ones.
fn assign(
    ctx: &Arc<Context>,
    shared: &Arc<Shared>,
    by_leader: BTreeMap<&HostPort, Vec<Assigned>>,
    fetchers: &mut Fetchers,
) {
    let mut old = std::mem::take(fetchers);
    for (address, assigned) in by_leader {
        for lane in 0..CONNECTIONS_MAX.min(assigned.len()) {
            let own: Arc<[Assigned]> =
                assigned.iter().skip(lane).step_by(CONNECTIONS_MAX).cloned().collect();
            let key = (address.clone(), lane);
            let running = old.remove(&key).unwrap_or_else(|| {
                let (partitions, receiver) = watch::channel(Arc::clone(&own));
                let fetcher = Fetcher::new(Arc::clone(ctx), Arc::clone(shared), address.clone());
                let mut task = JoinSet::new();
                task.spawn(fetcher.run(receiver));
                RunningFetcher { partitions, _task: task }
            });
            running.partitions.send_replace(own);
            fetchers.insert(key, running);
        }
    }
}

/// Sends the controller the facts about led partitions that the image lacks: epochs of the source, halts, and
/// times without lag. After a failure, the next round finds the same facts again.
async fn report(ctx: &Context) -> Result<(), Cause> {
    let image = ctx.image();
    let clock = &ctx.core.env.clock;
    let mut reports = Vec::new();
    for copy in ctx.state.copies() {
        let tp = copy.tp();
        let local = copy.observe(clock.monotonic());
        let Some(mirror) = image.topic(tp.topic_id).and_then(|topic| topic.mirror.as_ref()) else {
            continue;
        };

        let mut add =
            |fact| reports.push(PartitionReport { tp, leader_epoch: local.leader_epoch, fact });
        if let Some(epoch) = copy.raise_above.lock().filter(|epoch| *epoch >= local.leader_epoch) {
            add(PartitionFact::SourceEpoch(epoch));
        }

        let state = copy.state.lock();
        if let Some(Cause { kind, text, .. }) = state.final_cause() {
            if mirror.halt(tp.partition).is_none() {
                tracing::error!(
                    mirror = ctx.name(),
                    topic = &*copy.partition.topic,
                    partition = tp.partition,
                    "{text}"
                );
                add(PartitionFact::Halted(Halt {
                    kind: kind.name().to_owned(),
                    text: text.clone(),
                }));
            }
        } else if let Some(retention) = local.delete_retention {
            // The next leader of a compacted partition needs this time to tell whether its copy is stale.
            let caught_up_ms =
                clock.wall().0.saturating_sub(millis(state.behind_for(clock.monotonic())));
            let known = mirror.partitions.get(&tp.partition).map_or(0, |known| known.caught_up_ms);
            let interval = (retention / 4).clamp(INTERVAL, CAUGHT_UP_INTERVAL);
            if caught_up_ms.saturating_sub(known.max(mirror.record.created_ms)) >= millis(interval)
            {
                add(PartitionFact::CaughtUp(caught_up_ms));
            }
        }
    }

    ctx.send_all(&reports, MirrorChange::Report).await.map(drop)
}
