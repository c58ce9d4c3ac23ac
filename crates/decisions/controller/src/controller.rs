//! Controller state: the committed, speculative and acknowledged images, and the proposed batches.

use std::time::Duration;

use chronik_metadata::record::{BrokerIdAndEpoch, Change};
use chronik_metadata::{MetadataBatch, MetadataImage};
use chronik_types::{BrokerId, Monotonic, Timestamp};

use crate::acknowledged::acknowledged;
use crate::auto_rebalance::AutoRebalance;
use crate::default_replicas::{ExpectedBrokers, Voter};
use crate::durability::{Durability, Release, required};
use crate::handlers::Handlers;
use crate::metadata_update::MetadataUpdate;
use crate::migration::{self, MigrationRefusal, check_migration};
use crate::mutation_quota::MutationQuotas;
use crate::options::Options;
use crate::proposals::Proposals;
use crate::request::{Context, Request, Response};
use crate::sessions::{Ending, Sessions};
use crate::topic_configs::TopicConfigs;
use crate::{balance, broker_lifecycle, disk_faults, mutations, outage, request_bytes};

/// Time between two rounds of leader balancing when one round was not enough.
const REBALANCE_BACKOFF: Duration = Duration::from_millis(100);
/// The time in which a controller suspects itself only once, unless it hears the brokers in between. If it is active
/// again so soon, another one did no better.
const SUSPICION_INTERVAL: Duration = Duration::from_secs(60);

/// A response and the condition for sending it.
#[derive(Clone, Debug, PartialEq)]
pub struct Outcome {
    /// The response.
    pub response: Response,
    /// The condition for sending it.
    pub release: Release,
}

/// This node is not the active controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this node is not the active controller")]
pub struct NotActive;

/// The controller of a cluster; active while this node leads the metadata quorum. The crate
/// documentation shows how a driver uses it.
#[derive(Debug)]
pub struct Controller {
    options: Options,
    committed: MetadataImage,
    acknowledged: MetadataImage,
    /// The committed image with all proposed records. Only requests are checked against it.
    speculative: MetadataImage,
    /// `None` while this node is not the active controller.
    proposals: Option<Proposals>,
    /// The last term in which this controller was active, and the highest sequence that it used in that
    /// term.
    used: (u64, u64),
    sessions: Sessions,
    topic_configs: TopicConfigs,
    mutation_quotas: MutationQuotas,
    /// The time of the next leader balancing; `None` if it is disabled.
    balance_at: Option<Monotonic>,
    auto_rebalance: AutoRebalance,
    /// The last time at which [`Self::suspects_itself`] held.
    suspected_at: Option<Monotonic>,
}

impl Controller {
    /// An inactive controller.
    #[must_use]
    pub fn new(options: Options, committed: MetadataImage) -> Self {
        let sessions = Sessions::new(options.session_timeout, Monotonic::default());
        Self {
            acknowledged: committed.clone(),
            speculative: committed.clone(),
            committed,
            proposals: None,
            used: (0, 0),
            sessions,
            topic_configs: TopicConfigs::default(),
            mutation_quotas: MutationQuotas::new(&options),
            balance_at: None,
            auto_rebalance: AutoRebalance::default(),
            suspected_at: None,
            options,
        }
    }

    /// The options.
    #[must_use]
    pub fn options(&self) -> &Options {
        &self.options
    }

    /// The term in which the controller is active.
    #[must_use]
    pub fn term(&self) -> Option<u64> {
        self.proposals.as_ref().map(Proposals::term)
    }

    /// The committed image, as of the last [`Self::applied`].
    #[must_use]
    pub fn committed(&self) -> &MetadataImage {
        &self.committed
    }

    /// The committed image with the topic changes that were acknowledged on the leader's own sync.
    /// Clients of this node see this state of topics.
    #[must_use]
    pub fn acknowledged(&self) -> &MetadataImage {
        &self.acknowledged
    }

    /// The acknowledged image, while it has topic changes that are not committed yet.
    #[must_use]
    pub fn acknowledged_ahead(&self) -> Option<&MetadataImage> {
        let is_ahead = self.proposals.as_ref()?.has_acknowledged_changes();
        is_ahead.then_some(&self.acknowledged)
    }

    /// The image that requests are checked against. Clients never see it.
    #[must_use]
    pub fn speculative(&self) -> &MetadataImage {
        &self.speculative
    }

    /// Activates the controller: this node leads the metadata quorum in `term`, and the blank entry of
    /// that term is committed and applied, so `committed` has every earlier change. After
    /// [`Self::deactivate`] it can be activated again in the same term.
    pub fn activate(&mut self, now: Monotonic, term: u64, committed: MetadataImage) {
        let used = if self.used.0 == term { self.used.1 } else { 0 };
        self.proposals = Some(Proposals::new(term, committed.last_batch(), used));
        self.used = (term, used);
        self.speculative = committed.clone();
        self.acknowledged = committed.clone();
        self.committed = committed;
        self.sessions = Sessions::new(self.options.session_timeout, now);
        self.sessions.expected_brokers = ExpectedBrokers::new(&self.committed);
        self.balance_at = self.options.balance_interval.map(|interval| now.after(interval));
        self.auto_rebalance = AutoRebalance::new(now);
    }

    /// Adds the migration of an earlier release's metadata to the next batch. `members` is the number of voters and
    /// observers of the quorum.
    ///
    /// # Errors
    /// See [`MigrationRefusal`]. The controller must then handle no request.
    pub fn migrate(&mut self, members: usize) -> Result<(), MigrationRefusal> {
        let Some(proposals) = self.proposals.as_mut() else { return Ok(()) };
        check_migration(&self.options, &self.speculative, members)?;

        let mut update = MetadataUpdate::new(std::mem::take(&mut self.speculative));
        migration::migrate(&self.options, &mut update);
        add_to_batch(proposals, &mut self.speculative, update, Durability::Committed);
        Ok(())
    }

    /// Sets the last contact with the previous quorum leader, right after the first activation in a
    /// term. If that node is a broker, its session starts at the last contact, but at least half of the
    /// session timeout remains, so that a former leader that is still running can send a heartbeat to
    /// this controller.
    pub fn set_previous_leader(&mut self, leader: BrokerId, last_contact: Monotonic) {
        self.sessions.set_previous_leader(leader, last_contact);
    }

    /// Sets the voters of the quorum. The driver calls it after each activation, and before [`Self::on_deadline`].
    pub fn set_voters(&mut self, now: Monotonic, voters: &[Voter]) {
        self.sessions.expected_brokers.set_voters(&self.options, now, voters);
    }

    /// Deactivates the controller: this node no longer leads, or a proposal was rejected or lost. This
    /// drops the speculative image and all proposals; the outcome of pending responses is unknown.
    pub fn deactivate(&mut self) {
        if let Some(proposals) = self.proposals.take() {
            self.used = (proposals.term(), proposals.used());
        }
        self.speculative = self.committed.clone();
        self.acknowledged = self.committed.clone();
    }

    /// Restarts all broker sessions, because the leader lease had expired and heartbeats may have been
    /// missed. The driver calls it when the lease is valid again.
    pub fn lease_returned(&mut self, now: Monotonic) {
        self.sessions.restart(now);
    }

    /// Handles a request. Its records are part of the next batch ([`Self::next_batch`]).
    ///
    /// # Errors
    /// [`NotActive`] if this node is not the active controller; the request must be sent to the active
    /// controller.
    pub fn handle(&mut self, context: &Context, request: Request) -> Result<Outcome, NotActive> {
        self.handle_with_author(context, request, None)
    }

    /// The same with `author`: the principal of the client and the time, which are stored with the records.
    ///
    /// # Errors
    /// As for [`Self::handle`].
    pub fn handle_with_author(
        &mut self,
        context: &Context,
        mut request: Request,
        author: Option<(&str, Timestamp)>,
    ) -> Result<Outcome, NotActive> {
        let proposals = self.proposals.as_mut().ok_or(NotActive)?;
        self.sessions.observe(context.now);
        if let Some(response) = request_bytes::check(&request) {
            return Ok(Outcome { response, release: Release::Now });
        }
        let heartbeat_of = match &mut request {
            Request::BrokerHeartbeat(heartbeat) => {
                disk_faults::defer_new_stall(&self.committed, heartbeat);
                self.sessions.disk_checks.committed = self.committed.last_batch();
                Some(heartbeat.broker_id)
            }
            _ => None,
        };
        let durability = required(self.options.metadata_acks(&self.committed), &request);
        let validate_only = request.is_validate_only();
        // A request that can change the image gets the only reference to it, so that the image changes
        // in place.
        let image = if validate_only {
            self.speculative.clone()
        } else {
            std::mem::take(&mut self.speculative)
        };
        let mut update = MetadataUpdate::new(image);
        let handlers = Handlers {
            options: &self.options,
            sessions: &mut self.sessions,
            topic_configs: &mut self.topic_configs,
            mutation_quotas: &mut self.mutation_quotas,
            author: author.unwrap_or(("", Timestamp(0))),
        };
        let response = handlers.handle(&mut update, context, request);
        if !validate_only {
            let start = proposals.record_count();
            add_to_batch(proposals, &mut self.speculative, update, durability);
            if let Some((principal, time)) = author {
                proposals.set_author(start, principal, time);
            }
        }
        // A response without records depends on earlier proposals as well: "topic already exists" is
        // true only when the creation is committed.
        // But a broker that stays active sends no heartbeat while it waits, so a slow commit would end its session.
        let stays_active = |id| self.committed.is_active(id) && self.speculative.is_active(id);
        let is_final = matches!(response, Response::BrokerHeartbeat(Ok(_)))
            && heartbeat_of.is_some_and(stays_active);
        let release = match proposals.last_uncommitted().filter(|_| !is_final) {
            None => Release::Now,
            Some(sequence) => Release::After { sequence, durability },
        };
        Ok(Outcome { response, release })
    }

    /// Whether a session has expired because of a fault of this node: most other brokers send no heartbeats, although
    /// they are `responding` to the requests of this node. All sessions then restart, and the driver transfers the
    /// leadership of the quorum. It calls this before [`Self::on_deadline`] if another voter could lead.
    pub fn suspects_itself(&mut self, now: Monotonic, responding: &[BrokerId]) -> bool {
        self.sessions.observe(now);
        if self.sessions.expired(&self.speculative, now).is_empty()
            || mutations::never_suspect_the_controller()
        {
            return false;
        }
        let unfenced = self.speculative.brokers().filter(|broker| !broker.fenced);
        let others = unfenced.map(|broker| broker.id).filter(|id| *id != self.options.node_id);
        let recent = self.suspected_at.filter(|at| now.since(*at) < SUSPICION_INTERVAL);
        let is_new = |id| recent.is_none_or(|at| self.sessions.has_contact_after(id, at));
        let (unheard, rest): (Vec<_>, Vec<_>) = others.partition(|id| {
            self.sessions.is_silent(*id, now) && responding.contains(id) && is_new(*id)
        });
        let is_suspect = unheard.len() > rest.len();
        if is_suspect {
            self.suspected_at = Some(now);
            self.sessions.restart(now);
        }
        is_suspect
    }

    /// Fences the brokers whose sessions have expired, and balances leaders and replicas when it is due. The
    /// driver calls it at [`Self::next_deadline`]; earlier calls are harmless.
    pub fn on_deadline(&mut self, now: Monotonic) {
        let Some(proposals) = self.proposals.as_mut() else { return };
        self.sessions.observe(now);
        let dead = self.sessions.dead(&self.speculative, now);
        let fenced = outage::fenced_together(&self.speculative, &self.sessions, now, &dead);
        self.sessions.set_fencing_postponed(fenced.is_none(), now);

        let mut update = MetadataUpdate::new(std::mem::take(&mut self.speculative));
        broker_lifecycle::fence(&self.options, &mut update, &fenced.unwrap_or_default());
        if self.auto_rebalance.on_deadline(&self.options, &mut update, now) {
            self.balance_at = self.balance_at.and(Some(now));
        }
        if let Some(interval) = self.options.balance_interval
            && self.balance_at.is_some_and(|at| at <= now)
        {
            let has_more = balance::run_round(&self.options, &mut update);
            self.balance_at = Some(now.after(if has_more { REBALANCE_BACKOFF } else { interval }));
        }
        add_to_batch(proposals, &mut self.speculative, update, Durability::Committed);
    }

    /// Makes the fencing of a broker due before its session expires, because its process has ended: since `since`, its
    /// address refuses connections. Returns `false` if that is known already, or if it has sent a request
    /// after that time.
    pub fn on_broker_crash(&mut self, now: Monotonic, id: BrokerId, since: Monotonic) -> bool {
        let Some(proposals) = self.proposals.as_mut() else { return false };
        self.sessions.observe(now);
        if !self.speculative.is_active(id) || self.sessions.has_contact_after(id, since) {
            return false;
        }
        if mutations::stop_refusing_brokers()
            && let Some(broker) = self.speculative.broker(id)
        {
            let event = BrokerIdAndEpoch { broker_id: id.0, broker_epoch: broker.epoch.0 };
            let mut update = MetadataUpdate::new(std::mem::take(&mut self.speculative));
            broker_lifecycle::fence(&self.options, &mut update, &[id]);
            update.push(Change::BrokerInControlledShutdown(event));
            add_to_batch(proposals, &mut self.speculative, update, Durability::Committed);
        }
        self.sessions.end(id, Ending::Crash, now)
    }

    /// The time of the next call of [`Self::on_deadline`]; `None` while inactive.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Monotonic> {
        self.proposals.as_ref()?;
        let sessions = self.sessions.next_deadline(&self.speculative);
        let next = sessions.min(self.auto_rebalance.next_deadline());
        Some(self.balance_at.map_or(next, |balance| balance.min(next)))
    }

    /// The next batch to propose, with the records of all requests since the previous batch; `None`
    /// without records. The driver must propose batches in this order.
    pub fn next_batch(&mut self) -> Option<MetadataBatch> {
        self.proposals.as_mut()?.next_batch(&self.speculative)
    }

    /// Records that the journal of this node has synced the batches up to `sequence`. With
    /// `metadata.acks=leader`, their topic changes become part of the acknowledged image.
    pub fn leader_synced(&mut self, sequence: u64) {
        let Some(proposals) = self.proposals.as_mut() else { return };
        let mut has_changes = false;
        for batch in proposals.in_flight_mut().filter(|batch| batch.sequence <= sequence) {
            has_changes |= !batch.leader_synced && !batch.topic_records.is_empty();
            batch.leader_synced = true;
        }
        if has_changes {
            self.acknowledged = acknowledged(&self.committed, proposals);
        }
    }

    /// Sets the new committed image. Returns whether the controller is still active: it deactivates
    /// itself if the log contains a batch that it did not propose in this activation.
    #[must_use]
    pub fn applied(&mut self, image: &MetadataImage) -> bool {
        let before = self.committed.last_batch();
        self.committed = image.clone();
        let Some(proposals) = self.proposals.as_mut() else {
            self.speculative = image.clone();
            self.acknowledged = image.clone();
            return false;
        };
        let at = image.last_batch();
        let is_ours =
            at == before || (at.term == proposals.term() && proposals.committed(at.sequence));
        if !is_ours {
            self.deactivate();
            return false;
        }
        self.acknowledged = acknowledged(image, proposals);
        if proposals.is_empty() {
            // Hashing takes time in proportion to the image, so only small images are compared.
            debug_assert!(
                image.partition_count() > 1_000 || image.hash() == self.speculative.hash(),
                "the speculative and the committed image differ"
            );
            self.speculative = image.clone();
        }
        true
    }
}

/// Replaces the speculative image by the image of `update`, and adds its records to the next batch.
fn add_to_batch(
    proposals: &mut Proposals,
    speculative: &mut MetadataImage,
    update: MetadataUpdate,
    durability: Durability,
) {
    let (image, records) = update.into_parts();
    *speculative = image;
    proposals.add(records, durability == Durability::LeaderSynced);
}

#[cfg(test)]
mod scale_tests;
#[cfg(test)]
mod tests;
