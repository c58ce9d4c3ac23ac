//! Faults of tiered storage, and a restore that is not complete.

use std::collections::BTreeMap;

use chronik_core::kinds;
use chronik_core::problem::Problem;
use chronik_tier::{Cause, CauseKind};

use crate::tier::{Tier, report};

kinds! {
    TIER_UNAVAILABLE: "tier_unavailable", Warn,
        "Run this command, and follow the remedy that it prints for the error of the object store.", "chronik tier status";
    TIER_BEHIND: "tier_behind", Warn,
        "Correct the errors that this command shows. Abort the transactions in `chronik transaction list --hanging`. \
         If producers write faster than remote.log.manager.copy.max.bytes.per.second, raise that key.", "chronik tier status";
    TIER_DAMAGED: "tier_damaged", Bad,
        "Put the object back, or give up its records.", "chronik tier status";
    TIER_FOREIGN_CATALOG: "tier_foreign_catalog", Bad,
        "After a takeover, shut this cluster down. Otherwise stop the other cluster with this ID, \
         and claim the store.", "chronik tier status";
    TIER_NOT_COMPACTED: "tier_not_compacted", Warn,
        "Set cleanup.policy=delete again, or delete the records that are only in the object store.",
        "chronik tier status";
    RESTORE_INCOMPLETE: "restore_incomplete", Warn,
        "Wait: the restore continues by itself.", "chronik tier status";
}

/// The restore of a topic is a problem after this time. Most take a few seconds.
const SLOW_RESTORE_MS: i64 = 60_000;

/// One problem for each kind of cause, with the text of its first cause and the topics of all.
pub(super) fn of(tier: &Tier) -> Vec<Problem> {
    let node = tier.core.options.node_id;
    let image = &tier.core.image();
    let mut by_kind: BTreeMap<CauseKind, (Cause, Vec<&str>)> = BTreeMap::new();
    for (tp, cause) in report::causes(tier, image) {
        let topic = tp.and_then(|tp| image.topic(tp.topic_id)).map(|topic| &*topic.name);
        let (_, topics) = by_kind.entry(cause.kind).or_insert((cause, Vec::new()));
        topics.extend(topic);
    }

    let mut problems = Vec::new();
    for (Cause { kind: cause, text }, topics) in by_kind.into_values() {
        let (kind, text) = match cause {
            CauseKind::NoStore
            | CauseKind::StoreFailed
            | CauseKind::Denied
            | CauseKind::NoCatalog => (&TIER_UNAVAILABLE, text),
            CauseKind::ForeignCatalog => (&TIER_FOREIGN_CATALOG, text),
            CauseKind::DamagedObject | CauseKind::Gap => (&TIER_DAMAGED, text),
            CauseKind::Behind => {
                (&TIER_BEHIND, "Records wait too long for their upload.".to_owned())
            }
            CauseKind::NotCompacted => {
                let text = "Topics with records in the object store are not compacted, against \
                            their cleanup.policy.";
                (&TIER_NOT_COMPACTED, text.to_owned())
            }
            CauseKind::RestoreFailed => (&RESTORE_INCOMPLETE, text),
        };
        let (name, remedy) = cause.describe();
        let problem = Problem::of_node(kind, node, format!("Node {node}: {text}"))
            .subject(name)
            .topics(topics);
        problems.push(Problem { remedy: remedy.to_owned(), ..problem });
    }

    if image.running_restore().is_some() {
        let text = "A restore is running, so topics accept no writes.";
        problems.push(Problem::new(&RESTORE_INCOMPLETE, text.to_owned()));
    }

    let now_ms = tier.core.env.clock.wall().0;
    let slow = image
        .topic_restores()
        .filter(|one| one.is_running() && now_ms - one.began_ms > SLOW_RESTORE_MS);
    let topics: Vec<_> =
        slow.filter_map(|one| image.topic(one.topic_id.into())).map(|topic| &*topic.name).collect();
    if !topics.is_empty() {
        let text =
            "The restore of a topic is still running, so clients can neither read nor write it.";
        problems.push(
            Problem::new(&RESTORE_INCOMPLETE, text.to_owned()).subject("topic").topics(topics),
        );
    }
    problems
}
