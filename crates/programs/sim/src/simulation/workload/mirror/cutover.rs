//! The operator: creates the mirror, checks the causes that it reports, and cuts over.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use chronik_env::{CrashKind, Rng};
use chronik_protocol::messages::{
    AlterMirrorRequest, DescribeMirrorsRequest, DescribedMirrorTopic, MirrorCause, MirrorSource,
};
use chronik_types::ErrorCode;
use tokio::time::{Instant, sleep};

use super::Mirror;
use crate::simulation::cluster::Cluster;
use crate::simulation::faults::Fault;
use crate::simulation::history::mirror::MirroredTopic;
use crate::simulation::node::{CLIENT_PORT, host_name};
use crate::simulation::plan::between;
use crate::simulation::plan::mirror::{COMPACTED, Cutover, FIXED, PATTERN, RECREATED, UNCLEAN};
use crate::simulation::trace;
use crate::simulation::workload::{note, pause};

const NAME: &str = "old";
const WHO: &str = "operator";
/// A promotion takes 10 s.
const PROMOTION_TIMEOUT: Duration = Duration::from_secs(20);
const TIMEOUT: Duration = Duration::from_secs(5);
/// The causes that last until a topic is copied again or failed over.
const HALTS: [&str; 4] = ["diverged", "different_records", "stale", "source_topic_deleted"];

/// The response to DescribeMirrors.
pub struct Status {
    has_ended: bool,
    pub topics: BTreeMap<String, MirroredTopic>,
}

impl Status {
    pub fn is_complete(&self) -> bool {
        self.has_ended && self.topics.values().all(|topic| topic.is_promoted)
    }
}

/// The response to AlterMirror.
struct Altered {
    code: Option<ErrorCode>,
    /// Whether it has affected a topic.
    has_topics: bool,
    /// The topics with an obstacle that lasts.
    halted: BTreeSet<String>,
}

pub struct Operator {
    mirror: Rc<Mirror>,
    cluster: Cluster,
}

impl Operator {
    pub fn new(mirror: Rc<Mirror>, rng: &Rng) -> Self {
        Self { cluster: mirror.target.client(rng, WHO), mirror }
    }

    pub async fn create(&mut self) {
        let address = |node| Cow::from(format!("{}:{CLIENT_PORT}", host_name(node)));
        let bootstrap = self.mirror.source.plan.node_ids().map(address).collect();
        let request = AlterMirrorRequest {
            source: Some(MirrorSource { bootstrap, ..MirrorSource::default() }),
            max_bytes_per_second: self.mirror.plan.max_bytes_per_second,
            include: Some(vec![PATTERN.into()]),
            copies_acls: 1,
            ..request(AlterMirrorRequest::CREATE, None)
        };
        loop {
            let code = self.alter(&request).await.and_then(|altered| altered.code);
            if matches!(code, Some(ErrorCode::None | ErrorCode::DuplicateResource)) {
                return;
            }
            self.mirror.wait(format!("the mirror cannot be created: {code:?}")).await;
        }
    }

    /// Requests the status until this time, and until the copy has begun.
    pub async fn watch_until(&mut self, end: Instant) {
        let mut has_begun = false;
        while !has_begun || Instant::now() < end {
            let status = self.describe().await;
            let topic = status.as_ref().and_then(|status| status.topics.get(FIXED));
            has_begun |= topic.is_some_and(|topic| topic.partitions.iter().any(|it| it.end > 0));
            self.mirror.wait("the copy does not begin").await;
            pause(&self.cluster.rng, Duration::from_millis(200)).await;
        }
    }

    /// Returns when all topics are promoted.
    pub async fn cut_over(&mut self) {
        let mirror = Rc::clone(&self.mirror);
        let rng = self.cluster.rng.clone();
        note(WHO, format_args!("begins the cutover: {:?}", mirror.plan.cutover));
        mirror.has_cutover_begun.set(true);
        if mirror.plan.cutover == Cutover::Disaster {
            mirror.is_source_destroyed.set(true);
            let nodes = mirror.source.plan.node_ids().collect();
            mirror
                .usual
                .faults
                .borrow_mut()
                .push(Fault::Crash { nodes, kind: CrashKind::PowerCut });
            pause(&rng, Duration::from_millis(500)).await;
        }
        let action = match mirror.plan.cutover {
            Cutover::Promotion => AlterMirrorRequest::PROMOTE,
            Cutover::Disaster | Cutover::Failover => AlterMirrorRequest::FAILOVER,
        };
        let mut crashes = mirror.plan.crashes_in_cutover;
        while !self.describe().await.is_some_and(|status| status.is_complete()) {
            let Some(altered) = self.alter(&request(action, None)).await else {
                mirror.wait("the cutover gets no response").await;
                continue;
            };
            if altered.has_topics && std::mem::take(&mut crashes) {
                self.crash_node().await;
            }
            for topic in altered.halted {
                self.resolve(&topic).await;
            }
            sleep(Duration::from_millis(300)).await;
        }
        note(WHO, "all topics are promoted");
    }

    /// Restarts a node of the target between two steps of the cutover.
    async fn crash_node(&self) {
        let rng = &self.cluster.rng;
        let faults = &self.mirror.usual.faults;
        let nodes = vec![self.cluster.any_node()];
        sleep(Duration::from_millis(rng.below(1 << between(rng, 1, 10)))).await;
        let kind = if rng.chance(0.5) { CrashKind::PowerCut } else { CrashKind::Process };
        faults.borrow_mut().push(Fault::Crash { nodes: nodes.clone(), kind });
        sleep(Duration::from_millis(between(rng, 2, 3_000))).await;
        faults.borrow_mut().push(Fault::Start { nodes });
    }

    /// Copies a topic again that has stopped, or keeps what it has.
    async fn resolve(&mut self, topic: &str) {
        let is_kept = self.cluster.rng.chance(0.5);
        if !is_kept {
            let mut topics = self.mirror.target.history.topics.borrow_mut();
            topics.values_mut().filter(|it| it.name == topic).for_each(|it| it.delete_sent = true);
        }
        let action =
            if is_kept { AlterMirrorRequest::FAILOVER } else { AlterMirrorRequest::RESYNC };
        self.alter(&request(action, Some(topic))).await;
    }

    async fn alter(&mut self, request: &AlterMirrorRequest<'_>) -> Option<Altered> {
        let is_promotion = request.action == AlterMirrorRequest::PROMOTE;
        let timeout = if is_promotion { PROMOTION_TIMEOUT } else { TIMEOUT };
        let mirror = &self.mirror;
        let node = self.cluster.any_node();
        let altered = self.cluster.ask(node, (0, timeout), request, |response| {
            let code = ErrorCode::from_code(response.error_code);
            let obstacles = response
                .obstacles
                .iter()
                .map(|it| format!("{} {}: {}", it.kind, it.topic, it.text));
            let text = format!(
                "action {} {:?} at {node}: {code:?} {:?} {:?} {:?}",
                request.action,
                request.topics,
                response.error_message,
                response.topics,
                obstacles.collect::<Vec<_>>()
            );
            note(WHO, &text);
            mirror.waits_for.replace(text);
            response.obstacles.iter().for_each(|cause| check_cause(mirror, cause));
            let halted = response.obstacles.iter().filter(|cause| HALTS.contains(&&*cause.kind));
            let halted = halted.map(|cause| cause.topic.to_string()).collect();
            Altered { code, has_topics: !response.topics.is_empty(), halted }
        });
        altered.await
    }

    pub async fn describe(&mut self) -> Option<Status> {
        let request = DescribeMirrorsRequest { name: Some(NAME.into()) };
        let mirror = &self.mirror;
        let node = self.cluster.any_node();
        let status = self.cluster.ask(node, (0, TIMEOUT), &request, |response| {
            let described = response.mirrors.first()?;
            for cause in &described.causes {
                let MirrorCause { kind, topic, partition, text, .. } = cause;
                note(WHO, format_args!("node {node} reports {kind} {topic} {partition}: {text}"));
                check_cause(mirror, cause);
            }
            let topic = |topic: &DescribedMirrorTopic<'_>| {
                let is_promoted = topic.state == "promoted";
                let is_failover = topic.is_failover;
                let partitions = topic.partitions.clone();
                (topic.name.to_string(), MirroredTopic { is_promoted, is_failover, partitions })
            };
            Some(Status {
                has_ended: described.has_ended,
                topics: described.topics.iter().map(topic).collect(),
            })
        });
        status.await?
    }
}

/// A request for one topic, or for the whole mirror.
fn request(action: i8, topic: Option<&str>) -> AlterMirrorRequest<'_> {
    let topics = topic.map(Cow::from).into_iter().collect();
    // The group that moves early stays behind its offsets in the source.
    AlterMirrorRequest {
        name: NAME.into(),
        action,
        topics,
        keeps_offsets: true,
        ..AlterMirrorRequest::default()
    }
}

/// Checks that the source has done what a cause states. The cutover cannot end while a temporary cause remains.
fn check_cause(mirror: &Mirror, cause: &MirrorCause<'_>) {
    let MirrorCause { kind, topic, partition, text, .. } = cause;
    let has_deleted_records = mirror.deletable(topic, *partition) > 0;
    let topics = mirror.source.history.topics.borrow();
    let is_deleted = topics.values().any(|it| it.name == *topic && it.delete_sent);
    let (counter, is_true) = match &**kind {
        "diverged" => ("diverged", topic == UNCLEAN),
        "different_records" => ("different", topic == UNCLEAN || is_deleted),
        "stale" => ("stale", has_deleted_records || (topic == COMPACTED && mirror.plan.purges)),
        "skipped" => ("skipped", has_deleted_records),
        "source_topic_deleted" | "conflict" => ("recreated", topic == RECREATED && is_deleted),
        "denied" => ("denied", mirror.plan.denial_at.is_some()),
        "credentials"
        | "old_format"
        | "corrupt_batch"
        | "batch_too_large"
        | "producer_id_conflict"
        | "paused"
        | "group_members" => ("impossible", false),
        _ => return,
    };
    trace::count(counter);
    if !is_true {
        trace::violation(format_args!(
            "the cause {kind} of {topic} {partition} is not true: {text}"
        ));
    }
}
