//! Faults of tiered storage, and a restore that is not complete.

use std::collections::BTreeMap;

use chronik_metadata::MetadataImage;
use chronik_tier::{Cause, CauseKind};

use super::Problem;
use super::kinds::{
    RESTORE_INCOMPLETE, TIER_BEHIND, TIER_DAMAGED, TIER_FOREIGN_CATALOG, TIER_UNAVAILABLE,
};
use crate::Broker;
use crate::tier::report;

pub(super) fn of(broker: &Broker, image: &MetadataImage) -> Vec<Problem> {
    let node = broker.options.node_id;
    let mut by_kind: BTreeMap<CauseKind, (Cause, Vec<&str>)> = BTreeMap::new();
    for (tp, cause) in report::causes(broker, image) {
        let topic = tp.and_then(|tp| image.topic(tp.topic_id)).map(|topic| &*topic.name);
        by_kind.entry(cause.kind).or_insert((cause, Vec::new())).1.extend(topic);
    }
    let faults = by_kind.into_values().map(|(Cause { kind: cause, text }, topics)| {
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
            CauseKind::RestoreFailed => (&RESTORE_INCOMPLETE, text),
        };
        let (name, remedy) = cause.describe();
        let problem = Problem::of_node(kind, node, format!("Node {node}: {text}"))
            .subject(name)
            .topics(topics);
        Problem { remedy: remedy.to_owned(), ..problem }
    });
    let text = "A restore is running, so topics accept no writes.";
    faults
        .chain(image.running_restore().map(|_| Problem::new(&RESTORE_INCOMPLETE, text.to_owned())))
        .collect()
}
