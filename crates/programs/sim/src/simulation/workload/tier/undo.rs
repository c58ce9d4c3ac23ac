//! Client that deletes a topic and restores it, again and again. Sometimes it creates the topic again in between.
//!
//! Each acknowledged record must return at its offset, unless the plan of the restore has named it as missing. Those of
//! the newer topic must follow in their order.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_protocol::messages::{
    DeleteTopicState, DeleteTopicsRequest, RestoreTopicRequest, RestoreTopicResponse,
    UnsavedOffsets,
};
use chronik_types::{Acks, ErrorCode, TopicPartition};

use super::{REQUEST_TIMEOUT, TOKENS, Tier};
use crate::checkers::Checked;
use crate::simulation::cluster::Cluster;
use crate::simulation::history::log::Log;
use crate::simulation::history::{History, Outcome, Sent, Token};
use crate::simulation::plan::tier::TierPlan;
use crate::simulation::plan::{TopicPlan, between};
use crate::simulation::trace;
use crate::simulation::workload::batch::{Batch, BatchSize};
use crate::simulation::workload::log_reader::fetch;
use crate::simulation::workload::settle::end_of;
use crate::simulation::workload::{Stage, admin, note, pause};

const WHO: &str = "undo";
/// A deletion can be restored for only a few seconds here, so a refusal can be final.
const REFUSALS_MAX: u32 = 10;
/// A restore waits for the upload of the newer topic.
const RESTORE_TIMEOUT: Duration = Duration::from_secs(60);

/// Tokens by offset.
type Contents = BTreeMap<i64, Token>;

struct Client {
    tier: Rc<Tier>,
    stage: Rc<Stage>,
    cluster: Cluster,
    topic: TopicPlan,
}

pub async fn run(tier: Rc<Tier>, rng: Rng) {
    // A scenario can lose acknowledged records, and begins only when no partition has a problem.
    if !tier.usual.plan.scenarios.is_empty() {
        return;
    }

    let plan = TierPlan::undone(&rng.fork("plan"), &tier.usual.plan);
    let stage = Stage::new(plan, History::after(7 * TOKENS), tier.usual.machines.clone());
    let topic = tier.losing.plan.topics[0].clone();
    let mut client = Client { cluster: stage.client(&rng, WHO), tier, stage, topic };

    for number in 0.. {
        if !client.tier.usual.is_working() {
            return;
        }
        client.topic.name = format!("undone-{number}");
        client.undo_until_refused(&rng).await;
    }
}

impl Client {
    async fn undo_until_refused(&mut self, rng: &Rng) {
        let mut tp = self.create().await;
        let mut expected = Contents::new();
        while self.tier.usual.is_working() {
            expected.extend(self.write(tp, rng).await);
            self.delete(tp).await;

            let mut newer = None;
            if rng.chance(0.4) {
                let newer_tp = self.create().await;
                newer = Some((newer_tp, self.write(newer_tp, rng).await));
            }
            let Some(missing) = self.restore(tp, newer.is_some()).await else {
                return trace::count("undo_refusals");
            };
            let is_missing = |offset: i64| {
                missing.iter().any(|it| it.first <= offset && (it.end < 0 || offset < it.end))
            };
            expected.retain(|offset, _| !is_missing(*offset));

            let (newer_tp, newer) = newer.unwrap_or((tp, Contents::new()));
            tp = self.find(&[tp, newer_tp]).await;
            let found = self.read(tp).await;
            trace::check(
                compare(&expected, &newer, &found)
                    .map_err(|what| format!("the restored {tp}: {what}")),
            );
            trace::count("undone_deletions");
            expected = found;
        }
    }

    async fn create(&mut self) -> TopicPartition {
        loop {
            admin::create(&self.stage, &mut self.cluster, WHO, &self.topic).await;
            self.cluster.refresh().await;
            match self.cluster.partition_of(&self.topic.name) {
                Some(tp) if !self.was_deleted(tp) => return tp,
                _ => self.tier.wait("the creation of a topic to restore").await,
            }
        }
    }

    fn was_deleted(&self, tp: TopicPartition) -> bool {
        self.stage.history.deletion_requested(tp)
    }

    /// Waits for a topic of this name that is none of the earlier ones.
    async fn find(&mut self, replaced: &[TopicPartition]) -> TopicPartition {
        for tp in replaced {
            self.stage.history.topics.borrow_mut().entry(tp.topic_id.0).or_default().delete_sent =
                true;
        }
        loop {
            self.cluster.refresh().await;
            match self.cluster.partition_of(&self.topic.name) {
                Some(tp) if !self.was_deleted(tp) => return tp,
                _ => self.tier.wait("the metadata of a restored topic").await,
            }
        }
    }

    /// Returns the acknowledged records of this partition.
    async fn write(&mut self, tp: TopicPartition, rng: &Rng) -> Contents {
        for _ in 0..between(rng, 1, 20) {
            self.cluster.refresh().await;
            let size = BatchSize { records: between(rng, 1, 3), value_bytes_max: 200 };
            let batch = Batch::new(&self.stage, rng, Sent::new(tp, Acks::All), None, size);
            batch.produce(&self.stage, &mut self.cluster, WHO, None, 1).await;
            pause(rng, Duration::from_millis(30)).await;
        }

        let mut acknowledged = Contents::new();
        for (token, sent) in
            self.stage.history.sent.borrow().iter().filter(|(_, sent)| sent.tp == tp)
        {
            if let Outcome::Acked(offset) = sent.outcome {
                acknowledged.insert(offset.0, *token);
            }
        }
        acknowledged
    }

    async fn delete(&mut self, tp: TopicPartition) {
        self.stage.history.topics.borrow_mut().entry(tp.topic_id.0).or_default().delete_sent = true;
        let topics = vec![DeleteTopicState { name: None, topic_id: tp.topic_id.0 }];
        let request = DeleteTopicsRequest { topics, topic_names: Vec::new(), timeout_ms: 2_500 };
        loop {
            let node = self.cluster.any_node();
            let code = self
                .cluster
                .ask(node, (6, REQUEST_TIMEOUT), &request, |it| it.responses[0].error_code)
                .await;
            note(WHO, format_args!("deletes {tp} at {node}: {code:?}"));
            match code.and_then(ErrorCode::from_code) {
                Some(ErrorCode::None | ErrorCode::UnknownTopicId) => return,
                _ => self.tier.wait("the deletion of a topic to restore").await,
            }
        }
    }

    /// Returns the offsets that do not return; `None` if the cluster refuses.
    async fn restore(
        &mut self,
        deleted: TopicPartition,
        keeps_newer: bool,
    ) -> Option<Vec<UnsavedOffsets>> {
        let name = self.topic.name.clone();
        let mut missing = None;
        let mut refusals = 0;
        let mut has_begun = false;
        while has_begun || refusals < REFUSALS_MAX {
            // The response that begins the restore can be lost, so a dry run first returns the plan.
            let request = RestoreTopicRequest {
                configs: Vec::new(),
                action: RestoreTopicRequest::RESTORE,
                name: name.as_str().into(),
                new_name: name.as_str().into(),
                topic_id: deleted.topic_id.0,
                at_ms: -1,
                keeps_newer,
                validate_only: missing.is_none() || has_begun,
                newer_positions: Vec::new(),
            };
            let read = |it: RestoreTopicResponse<'_>| {
                note(WHO, format_args!("restores {deleted}: {it:?}"));
                (it.error_code, it.state, it.plan.map(|plan| plan.missing))
            };
            let node = self.cluster.any_node();
            match self.cluster.ask(node, (0, RESTORE_TIMEOUT), &request, read).await {
                Some((0, RestoreTopicResponse::DONE, _)) => return missing,
                Some((0, state, planned)) => {
                    has_begun |= state == RestoreTopicResponse::RUNNING;
                    missing = missing.or(planned);
                }
                // The cluster forgets a complete restore with the backup's history, which ends during a lost request.
                Some((code, ..)) if has_begun && code == ErrorCode::ResourceNotFound.code() => {
                    return missing;
                }
                Some(_) => refusals += 1,
                None => {}
            }
            self.tier.wait(format!("the restore of {deleted}")).await;
        }
        None
    }

    async fn read(&mut self, tp: TopicPartition) -> Contents {
        let mut log = Log::default();
        loop {
            if let Some(leader) = self.cluster.leader(tp)
                && let Some((0, end)) = fetch(&mut self.cluster, leader, tp, &mut log, 300).await
            {
                if log.next >= end && self.is_end(tp, log.next).await {
                    return log.records().map(|(offset, token, _)| (offset, token)).collect();
                }
                continue;
            }
            self.tier.wait(format!("the records of the restored {tp}")).await;
            self.cluster.refresh().await;
        }
    }

    /// A new leader can have an old high watermark. ListOffsets fails until it is current.
    async fn is_end(&mut self, tp: TopicPartition, offset: i64) -> bool {
        let Some(leader) = self.cluster.leader(tp) else { return false };
        end_of(&mut self.cluster, tp, leader).await == Some(offset)
    }
}

fn compare(restored: &Contents, newer: &Contents, found: &Contents) -> Checked {
    if let Some((offset, token)) =
        restored.iter().find(|(offset, token)| found.get(offset) != Some(token))
    {
        return Err(format!(
            "offset {offset} has {:?} instead of record {token}",
            found.get(offset)
        ));
    }

    let restored_end = restored.keys().next_back().map_or(0, |last| last + 1);
    let mut following = found.range(restored_end..).map(|(_, token)| token);
    if let Some(token) = newer.values().find(|token| !following.any(|other| other == *token)) {
        return Err(format!("the newer record {token} is lost or out of order"));
    }

    let mut tokens = Vec::from_iter(found.values());
    tokens.sort_unstable();
    match tokens.windows(2).find(|pair| pair[0] == pair[1]) {
        Some(pair) => Err(format!("record {} occurs twice", pair[0])),
        None => Ok(()),
    }
}
