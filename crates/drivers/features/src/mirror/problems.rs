//! Faults of mirrors. They do not name the node, so that all nodes report the same one.

use std::collections::BTreeMap;

use chronik_core::kinds;
use chronik_core::problem::Problem;
use chronik_mirror::CauseKind;

use crate::mirror::Mirrors;

kinds! {
    MIRROR_UNREACHABLE: "mirror_unreachable", Warn,
        "Start the source, or correct its address or login with `chronik mirror alter --from`. If the source is lost, fail over \
         (docs/migrating.md).";
    MIRROR_STOPPED: "mirror_stopped", Warn,
        "The status of the mirror has the cause and the remedy for each partition.";
    MIRROR_SOURCE_WRITTEN: "mirror_source_written", Bad,
        "Stop the producers that still use the source, and copy their records by hand. Then delete the mirror.";
}

pub(super) fn of(mirrors: &Mirrors) -> Vec<Problem> {
    let mut problems = Vec::new();
    for mirror in mirrors.all() {
        let name = &mirror.name;
        let causes = mirror.causes(&mirrors.core.image(), mirrors.core.now());
        let mut topics: BTreeMap<_, Vec<&str>> = BTreeMap::new();
        for cause in causes.iter().filter(|cause| !cause.kind.is_notice()) {
            let affected = topics.entry(cause.kind).or_default();
            if !cause.topic.is_empty() {
                affected.push(cause.topic.as_str());
            }
        }
        // Offsets that are not copied are only a consequence of an unreachable source.
        if topics.contains_key(&CauseKind::SourceUnreachable) {
            topics.remove(&CauseKind::GroupOffsets);
        }

        for (cause, topics) in topics {
            let (kind, text) = match cause {
                CauseKind::Skipped => continue,
                CauseKind::SourceUnreachable => {
                    (&MIRROR_UNREACHABLE, format!("The mirror {name} does not reach its source."))
                }
                CauseKind::Credentials => {
                    (&MIRROR_UNREACHABLE, format!("The mirror {name} cannot log in to its source."))
                }
                CauseKind::SourceWritten => (
                    &MIRROR_SOURCE_WRITTEN,
                    format!(
                        "The source of the mirror {name} has received records after the cutover."
                    ),
                ),
                _ => (
                    &MIRROR_STOPPED,
                    format!("The mirror {name} does not copy everything ({}).", cause.name()),
                ),
            };

            let mut problem = Problem::new(kind, text).subject(name).subject(cause.name());
            problem.objects.push(format!("mirror/{name}"));
            problem.command = Some(format!("chronik mirror status {name}"));
            problems.push(problem.topics(topics));
        }
    }
    problems
}
