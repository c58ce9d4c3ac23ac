//! Reasons why a share group is behind, from the states of its records at the partition leaders.

use super::{Finding, enumerate};
use crate::{
    groups::{Queue, QueuePartition},
    units::plural,
};

/// What [`findings_of_queue`] checks.
pub const QUEUE_CHECKS: &[&str] = &["dead letters", "lock windows", "retries"];

/// The reasons why records of a share group are not delivered or not completed, the most urgent ones first.
#[must_use]
pub fn findings_of_queue(group: &str, queue: &Queue) -> Vec<Finding> {
    let names = |is_selected: fn(&QueuePartition) -> bool| {
        let selected = queue.partitions.iter().filter(|state| is_selected(state));
        let names: Vec<_> =
            selected.map(|state| format!("{}-{}", state.topic, state.partition)).collect();
        (!names.is_empty()).then(|| enumerate(names.into_iter()))
    };
    let records =
        |count: Option<i64>| plural(usize::try_from(count.unwrap_or(0)).unwrap_or(0), "record");
    let target = format!("group/{group}");

    let mut findings = Vec::new();
    let error = queue.partitions.iter().find_map(|state| state.dead_letter_error.as_ref());
    if let (Some(names), Some(error)) = (names(|state| state.dead_letter_error.is_some()), error) {
        let finding = Finding::new(format!("Dead letters of {names} cannot be written."));
        let evidence = format!("The last attempt failed: {}.", error.trim_end_matches('.'));
        findings.push(finding.evidence(evidence).command(&["events", "--about", &target]));
    }

    if let Some(names) = names(|state| state.is_window_full && state.records.waiting > Some(0)) {
        let text =
            format!("New records of {names} are not delivered, because the lock window is full.");
        let evidence = format!(
            "The members have locked {}. The window has share.partition.max.record.locks \
             offsets, and moves when its oldest record is done.",
            records(queue.total.in_flight)
        );
        let key = "share.partition.max.record.locks";
        findings
            .push(Finding::new(text).evidence(evidence).command(&["config", "get", &target, key]));
    }

    if let Some(names) = names(|state| state.records.retried > Some(0)) {
        let text = format!("The group retries {} of {names}.", records(queue.total.retried));
        let evidence = "A member released them or ended, or its work took longer than \
                        share.record.lock.duration.ms.";
        let finding = Finding::new(text).evidence(evidence.to_owned());
        findings.push(finding.command(&["config", "show", &target]));
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::groups::QueueCounts;

    #[test]
    fn each_state_has_its_finding() {
        let texts = |one: QueuePartition| {
            let one = QueuePartition { topic: "jobs".to_owned(), ..one };
            let found = findings_of_queue(
                "g",
                &Queue { total: one.records, partitions: vec![one], ..Queue::default() },
            );
            found.into_iter().map(|finding| finding.text).collect::<Vec<_>>()
        };
        // A full window without waiting records delays nothing.
        let full = || QueuePartition { is_window_full: true, ..QueuePartition::default() };
        assert!(texts(full()).is_empty());
        let records = QueueCounts { waiting: Some(1), retried: Some(2), ..QueueCounts::default() };
        let expected = [
            "Dead letters of jobs-0 cannot be written.",
            "New records of jobs-0 are not delivered, because the lock window is full.",
            "The group retries 2 records of jobs-0.",
        ];
        let dead_letter_error = Some("no leader".to_owned());
        assert_eq!(texts(QueuePartition { records, dead_letter_error, ..full() }), expected);
    }
}
