//! Groups with members: starts the processes of each member, one after the other.
//!
//! While faults happen, members also misbehave: they crash, stall, revoke slowly and lose responses.
//! Afterwards they follow the protocol, so that their group must become stable.

mod classic;
mod commits;
mod heartbeat;
mod member;
mod requests;
pub mod settle;
mod share_consumer;
mod share_session;

use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_types::ErrorCode;

use self::member::Member;
use super::admin::{self, GROUP_RESOURCE};
use super::{Phase, Stage, pause};
use crate::simulation::cluster::Cluster;
use crate::simulation::history::Protocol;
use crate::simulation::plan::{DEAD_LETTER_TOPIC, GroupKind, between};
use crate::simulation::trace;

/// Time limit of a request. The network delays none for longer, so no request overtakes another.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// Runs the member with this number.
pub async fn run(stage: Rc<Stage>, rng: Rng, kind: GroupKind, number: u64) {
    let name = format!("{kind}-member-{number}");
    let is_static = kind != GroupKind::Share && rng.chance(0.35);
    let lifetime = stage.plan.groups.lifetime;
    // The members of a converting group change their protocol at about the same time.
    let delay = rng.below(lifetime / 2);
    for process in 0.. {
        pause(&rng, Duration::from_millis(100)).await;
        let wave = (trace::now() + delay) / lifetime;
        let protocol = match kind {
            GroupKind::Converting if wave.is_multiple_of(2) => Protocol::Classic,
            GroupKind::Converting | GroupKind::Consumer => Protocol::Consumer,
            GroupKind::Share => Protocol::Share,
            GroupKind::Streams => Protocol::Streams,
        };
        let ends_at = match kind {
            GroupKind::Converting => (wave + 1) * lifetime - delay,
            _ => trace::now() + between(&rng, 1, 2 * lifetime),
        };
        let identity = member::Identity {
            kind,
            protocol,
            number,
            name: name.clone(),
            id: format!("{name}-{process}"),
            instance: is_static.then(|| name.clone()),
        };
        let mut member = Member::start(&stage, &rng, identity.clone(), ends_at);
        match protocol {
            Protocol::Classic => classic::run(&mut member).await,
            Protocol::Consumer | Protocol::Streams => heartbeat::run(&mut member).await,
            Protocol::Share => tokio::select! {
                biased;
                () = heartbeat::run(&mut member) => {}
                () = share_consumer::run(&stage, &rng, &identity) => {}
            },
        }
    }
}

/// Sets the configuration of the share group. Returns whether this has succeeded.
pub async fn configure(stage: &Stage, cluster: &mut Cluster) -> bool {
    let plan = &stage.plan.groups;
    let rng = cluster.rng.clone();
    let isolation = if plan.reads_committed { "read_committed" } else { "read_uncommitted" };
    let mut configs =
        vec![("share.auto.offset.reset", "earliest"), ("share.isolation.level", isolation)];
    if plan.has_dead_letters() {
        configs.push(("errors.deadletterqueue.topic.name", DEAD_LETTER_TOPIC));
    }
    if rng.chance(0.5) {
        configs.push(("errors.deadletterqueue.copy.record.enable", "true"));
    }
    if rng.chance(0.3) {
        configs.extend([("share.retry.delay.ms", "50"), ("share.retry.delay.max.ms", "150")]);
    }
    admin::set_configs(cluster, "setup", (GROUP_RESOURCE, GroupKind::Share.name()), &configs).await
}

fn error(code: i16) -> ErrorCode {
    ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError)
}

/// Whether a client misbehaves now, with this probability while faults happen.
fn misbehaves(stage: &Stage, rng: &Rng, probability: f64) -> bool {
    stage.phase.get() == Phase::Chaos && rng.chance(probability)
}
