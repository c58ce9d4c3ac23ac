//! Mix of the operations of a client of the schema registry.

use super::client::Client;
use super::validation;
use crate::checkers::schemas::{Target, Version};
use crate::simulation::history::NodeId;
use crate::simulation::samples::{CHANGING, STRICT, Subject};

impl Client {
    /// Executes a random operation at a node.
    pub async fn operate(&mut self, node: NodeId) {
        let subject = CHANGING[self.rng.below(3) as usize];
        let (is_managed, is_strict) = {
            let history = self.history();
            (history.is_managed, history.is_strict)
        };
        match self.rng.below(20) {
            0..=4 => self.add(node, subject, None).await,
            5 | 6 => self.add(node, self.plan().validated, None).await,
            7 | 8 if is_strict => self.add(node, STRICT, None).await,
            9 => {
                // The same text in the same subject, or in another one, has the same ID.
                let validated = self.plan().validated;
                let other = if subject.format == validated.format { validated } else { subject };
                let token = self.known(subject).map(|version| version.token);
                self.add(node, if self.rng.chance(0.3) { other } else { subject }, token).await;
            }
            10..=12 if is_managed => {
                let Some(version) = self.known(subject) else { return };
                let number = self.rng.chance(0.95).then_some(version.number);
                self.remove(node, subject, number, self.rng.chance(0.7)).await;
            }
            13 => {
                let level = ["NONE", "BACKWARD", "FULL"][self.rng.below(3) as usize];
                self.set_level(node, subject.name, level).await;
            }
            14 | 15 => self.read_latest(node, subject).await,
            _ => {
                let Some(version) = self.known(subject) else { return };
                self.read(node, subject, version).await;
            }
        }
    }

    /// Registers a text, a new one without `token`. Then uses the version at another node at once.
    async fn add(&mut self, node: NodeId, subject: Subject, token: Option<u64>) {
        let token = token.unwrap_or_else(|| self.history().next_token());
        let Some(version) = self.register(node, subject, token).await else { return };
        if subject == self.plan().validated {
            validation::run(self, version).await;
        } else {
            self.read(self.cluster.any_node(), subject, version).await;
        }
    }

    /// Deletes a version or a whole subject. Returns whether this is acknowledged.
    pub async fn remove(
        &self,
        node: NodeId,
        subject: Subject,
        number: Option<i32>,
        is_permanent: bool,
    ) -> bool {
        let soft = Target { subject: subject.name, number, is_permanent: false };
        let is_deleted = self.delete(node, soft).await;
        match is_permanent {
            true => self.delete(self.cluster.any_node(), Target { is_permanent, ..soft }).await,
            false => is_deleted,
        }
    }

    /// A version that a client has seen; often the one with the highest ID, or the oldest one.
    fn known(&self, subject: Subject) -> Option<Version> {
        let mut versions = self.history().registry.versions();
        versions.retain(|version| version.subject == subject.name);
        match self.rng.below(4) {
            0 => versions.into_iter().max_by_key(|version| version.id),
            1 => versions.into_iter().min_by_key(|version| version.id),
            _ => versions.get(self.rng.below(versions.len() as u64) as usize).copied(),
        }
    }
}
