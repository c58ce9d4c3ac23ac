//! The problems and the audit records of Kafka Connect clusters, which the program watches and changes beside the broker.
//!
//! **Invariant:** these problems are notices, so Connect affects neither readiness, health nor the check before a restart.

use std::net::IpAddr;

use chronik_core::audit::{Change, Kind, Outcome};
use chronik_core::problem::{Problem, by_count};
use chronik_monitoring::problems::kinds::{CONNECT_UNREACHABLE, CONNECTOR_FAILED};
use chronik_security::{Principal, acl::Operation};

use crate::Node;

/// Limit of the connectors in a sentence, and of the characters of each name.
const NAMES_MAX: usize = 5;
const NAME_CHARS_MAX: usize = 100;

impl Node {
    /// Whether this is the active broker with the lowest ID, which watches the Connect clusters for all.
    #[must_use]
    pub fn watches_connect(&self) -> bool {
        let image = self.broker.image();
        let active = image.brokers().filter(|broker| !broker.fenced).map(|broker| broker.id);
        active.min() == Some(self.id())
    }

    /// Reports why no worker of a cluster answers, or ends that problem.
    pub fn report_unreachable_connect(&self, cluster: &str, reason: Option<&str>) {
        let problem = reason.map(|reason| {
            Problem::new(&CONNECT_UNREACHABLE, format!("{}.", reason.trim_end_matches('.')))
        });
        self.report_connect(CONNECT_UNREACHABLE.name, cluster, problem);
    }

    /// Reports the connectors of a cluster that have failed or have a failed task. Without any, that problem ends.
    pub fn report_failed_connectors(&self, cluster: &str, names: &[String]) {
        // Users choose the names, and terminals show the sentence.
        let printable = |name: &String| {
            name.chars()
                .filter(|letter| !letter.is_control())
                .take(NAME_CHARS_MAX)
                .collect::<String>()
        };
        let mut named = Vec::from_iter(names.iter().take(NAMES_MAX).map(printable)).join(", ");
        if names.len() > NAMES_MAX {
            named = format!("{named} and {} more", names.len() - NAMES_MAX);
        }

        let noun = by_count(names.len(), "connector", "connectors");
        let text = format!("Connect cluster {cluster} has a failure in {noun} {named}.");
        let problem = (!names.is_empty()).then(|| Problem::new(&CONNECTOR_FAILED, text));
        self.report_connect(CONNECTOR_FAILED.name, cluster, problem);
    }

    fn report_connect(&self, kind: &str, cluster: &str, problem: Option<Problem>) {
        let about_cluster = |problem: Problem| Problem {
            objects: vec![format!("connect/{cluster}")],
            ..problem.subject(cluster)
        };
        self.broker.reported_problems.set(&format!("{kind}/{cluster}"), problem.map(about_cluster));
    }

    /// Records the change of a connector. `is_done` is `None` if Connect has not confirmed it.
    pub fn audit_connector(
        &self,
        principal: &Principal,
        address: IpAddr,
        verb: &str,
        object: &str,
        is_done: Option<bool>,
    ) {
        let outcome = match is_done {
            Some(true) => Outcome::Done,
            Some(false) => Outcome::Unchanged,
            None => Outcome::Unknown,
        };
        let change = Change::new(&format!("{verb} connector"), [object]);
        self.broker.audit_change(principal.as_str(), address, &change, outcome);
    }

    /// Records that a user lacks this right on the cluster for a change of a connector.
    pub fn audit_connect_denial(
        &self,
        principal: &Principal,
        address: IpAddr,
        operation: Operation,
    ) {
        let action =
            format!("Kafka Connect: {operation:?} Cluster:{}", chronik_security::acl::CLUSTER);
        self.broker.audit(Kind::Denied, principal.as_str(), address, &action);
    }
}
