//! Joining the metadata quorum: a node sends join requests to the leader until its own copy of the
//! log lists it as a member.
//!
//! **Invariants**
//! - A join request is idempotent: each one makes the leader perform the next missing step
//!   (`membership`).
//! - A node whose membership entry is up to date sends requests only while no leader contacts it, because the
//!   leader can lack its address. These requests replace another directory only if an operator has given it up.

use std::time::Duration;

use chronik_peer::{Channel, Identity, Message};
use chronik_types::{BrokerId, DirectoryId};
use openraft::async_runtime::watch::WatchReceiver as _;

use crate::duplicates::DuplicateError;
use crate::foreign_log;
use crate::membership::{MembershipError, RequestedRole};
use crate::network::messages::{
    JoinRequestHead, JoinResponseHead, MessageError, decode_head, directory, encode_message, kind,
    parse_directory,
};
use crate::node::MetadataNode;
use crate::reachability::Reachability;
use crate::type_config::{Member, broker_of, node_of};

const RETRY_INTERVAL: Duration = Duration::from_millis(300);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The first log line about a pending join comes after this delay, because a starting cluster
/// must first elect a leader.
const FIRST_LOG_DELAY: Duration = Duration::from_secs(3);
const LOG_INTERVAL: Duration = Duration::from_secs(10);
/// The start of the refusal that needs an operator.
const REPLACED: &str = "another data directory has replaced this member";
/// A member sends its address after this time without a request from a leader.
const CONTACT_TIMEOUT: Duration = Duration::from_secs(3);

fn needs_operator(refusal: &str) -> bool {
    refusal.starts_with(REPLACED) || refusal.starts_with(foreign_log::REFUSAL)
}

/// Only a confirmed duplicate ends. A suspected one repeats its request.
fn duplicate_response(error: &DuplicateError) -> Result<Message, MessageError> {
    match error {
        DuplicateError::Confirmed { .. } => {
            let response = JoinResponseHead {
                error: error.to_string(),
                is_duplicate: true,
                ..Default::default()
            };
            Ok(encode_message(kind::JOIN_RESPONSE, &response))
        }
        DuplicateError::Suspected(_) => Err(MessageError(error.to_string())),
    }
}

impl MetadataNode {
    /// Starts the task that sends join requests while the membership entry of this node differs
    /// from its configuration.
    pub(crate) fn spawn_join_task(&self) {
        tokio::spawn(self.clone().run_join_task());
    }

    async fn run_join_task(self) {
        let mut metrics = self.raft.server_metrics();
        let mut next_log_at = self.env.clock.monotonic().after(FIRST_LOG_DELAY);
        let mut next_warning_at = self.started;
        let (mut attempt, mut named_leader) = (0, None);
        loop {
            if self.is_joined() && self.has_leader_contact() {
                self.end_address_check();
            }
            if self.is_joined() && !self.lacks_contact() {
                tokio::select! {
                    biased;
                    changed = metrics.changed() => if changed.is_err() { return },
                    () = tokio::time::sleep(CONTACT_TIMEOUT), if !self.is_elected() => {}
                }
                continue;
            }
            let result = self.request_join(attempt, &mut named_leader).await;
            attempt += 1;
            let now = self.env.clock.monotonic();
            match result {
                Err(error) if needs_operator(&error) && now >= next_warning_at => {
                    next_warning_at = now.after(LOG_INTERVAL);
                    tracing::warn!("{error}");
                }
                // A response that only names the leader would hide the reason of the leader, which comes next.
                Err(error) if now >= next_log_at && named_leader.is_none() => {
                    next_log_at = now.after(LOG_INTERVAL);
                    tracing::info!(error, "waiting to join the metadata quorum");
                }
                _ => {}
            }
            tokio::select! {
                biased;
                changed = metrics.changed() => if changed.is_err() { return },
                () = tokio::time::sleep(RETRY_INTERVAL) => {}
            }
        }
    }

    /// Whether the membership in this node's log has its current directory, endpoint and role.
    fn is_joined(&self) -> bool {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        let id = node_of(self.node_id);
        let Some(known) = membership.get_node(&id) else { return false };
        let promoted = membership.voter_ids().any(|voter| voter == id) || !known.promotable;
        let own = self.own.borrow();
        known.directory == own.directory && known.endpoint == own.endpoint && promoted
    }

    fn lacks_contact(&self) -> bool {
        let last = self.previous_leader.last_contact().unwrap_or(self.started);
        !self.is_elected() && self.env.clock.monotonic().since(last) > CONTACT_TIMEOUT
    }

    /// Sends one request: to the leader that the last response has named, or to the next candidate.
    async fn request_join(
        &self,
        attempt: usize,
        named_leader: &mut Option<BrokerId>,
    ) -> Result<(), String> {
        let leadership = self.leadership();
        if self.is_elected() {
            let own = self.own.borrow().clone();
            let joined = self.add_and_promote(self.node_id, own).await;
            return joined.map_err(|error| error.to_string());
        }
        // The leader in the vote can have been replaced, if its successor cannot reach this node.
        let voters = self.possible_voters().into_iter().filter(|id| Some(*id) != leadership.leader);
        let others: Vec<BrokerId> =
            leadership.leader.into_iter().chain(voters).filter(|id| *id != self.node_id).collect();
        let next = others.get(attempt % others.len().max(1)).copied();
        let named = named_leader.take();
        let to = named.or(next).ok_or("controller.quorum.voters names no other voter")?;
        let response = self.send_join_request(to, REQUEST_TIMEOUT).await?;
        if response.error.is_empty() {
            *named_leader = Some(to);
            return Ok(());
        }
        // Two nodes can name each other.
        let leader = response.leader.map(BrokerId);
        *named_leader = leader.filter(|leader| named.is_none() && *leader != self.node_id);
        Err(response.error)
    }

    /// Sends a join request, and learns the address of the leader from the response.
    pub(crate) async fn send_join_request(
        &self,
        to: BrokerId,
        timeout: Duration,
    ) -> Result<JoinResponseHead, String> {
        let direct_endpoint = self.direct_endpoint(to).await;
        let own = self.own.borrow().clone();
        let request = JoinRequestHead {
            directory: directory(own.directory),
            endpoint: own.endpoint,
            direct_endpoint,
            promotable: own.promotable,
            is_member: self.is_joined(),
            given_up: self.given_up.iter().copied().map(directory).collect(),
            members: self.member_directories().into_iter().map(directory).collect(),
        };
        let deadline = self.env.clock.monotonic().after(timeout);
        let request = encode_message(kind::JOIN_REQUEST, &request);
        let response = self.peers.call(to, Channel::Raft, request, deadline).await;
        let response = response.map_err(|error| format!("node {to}: {error}"))?;
        let response: JoinResponseHead =
            decode_head(&response, kind::JOIN_RESPONSE).map_err(|error| error.to_string())?;
        if response.is_duplicate {
            self.processes.record_refusal(&response.error);
            return Err(response.error);
        }

        if let Some(leader) = response.leader {
            self.learn_address(BrokerId(leader), &response.leader_endpoint);
        }
        if response.error.is_empty() {
            self.apply_address_check(to, &response);
        }
        Ok(response)
    }

    /// Handles a join request from another node.
    pub(crate) async fn handle_join(
        &self,
        from: &Identity,
        request: &Message,
    ) -> Result<Message, MessageError> {
        let request: JoinRequestHead = decode_head(request, kind::JOIN_REQUEST)?;
        let directory = parse_directory(&request.directory)?;
        if from.cluster_id != Some(self.cluster_id) || from.directory_id != directory {
            return Err(MessageError(
                "the join request has a different directory ID or cluster ID than the connection"
                    .to_owned(),
            ));
        }

        // Each node checks this, because the clone of a leader sends its requests only to followers.
        if let Err(error) = self.check_only_process(from).await {
            return duplicate_response(&error);
        }

        let members = request.members.iter().map(|id| parse_directory(id));
        let members = members.collect::<Result<Vec<_>, _>>()?;
        // Read once: a node that is elected after the checks must not add the sender unchecked.
        let is_leader = self.is_elected();
        if is_leader {
            self.check_same_log(from.node_id, &members)
                .map_err(|error| MessageError(error.to_string()))?;
        }

        let known = self.member(from.node_id).map(|known| known.member.directory);
        let given_up = request.given_up.iter().map(|id| parse_directory(id));
        let given_up = given_up.collect::<Result<Vec<_>, _>>()?;
        let other = known.filter(|known| *known != directory && !given_up.contains(known));
        if let Some(DirectoryId(other)) = other.filter(|_| request.is_member && is_leader) {
            return Err(MessageError(format!(
                "{REPLACED}, for example after a start without its disk; to keep this directory and give up the \
                 other one, start once with log.dirs.lost={other} (docs/operations.md#data-directories)"
            )));
        }
        let reachability = if is_leader && !request.direct_endpoint.is_empty() {
            self.check_addresses(from, &request.endpoint, &request.direct_endpoint).await
        } else {
            Reachability::default()
        };
        let Reachability { connect_error, direct_endpoint } = reachability;
        // An address that fails now is stored too, because a name can get its entry in the DNS later.
        let endpoint =
            if direct_endpoint.is_empty() { request.endpoint } else { direct_endpoint.clone() };
        let member = Member { directory, endpoint, promotable: request.promotable };

        let voters: Vec<_> = self.raft.voter_ids().map(|id| broker_of(id).0).collect();
        let own = self.member(self.node_id).map(|known| known.member.directory);
        let mut response = JoinResponseHead {
            abstains: self.abstention.is_active(),
            is_no_voter: !voters.contains(&self.node_id.0) || own != Some(self.own_directory()),
            voters,
            connect_error,
            direct_endpoint,
            ..Default::default()
        };
        let joined = match is_leader {
            true => self.add_and_promote(from.node_id, member).await,
            false => Err(self.not_leader()),
        };
        match joined {
            Ok(()) => {}
            Err(MembershipError::NotLeader(leader)) => {
                response.leader = leader.map(|leader| leader.0);
                response.leader_endpoint =
                    leader.and_then(|id| self.stored_endpoints().remove(&id)).unwrap_or_default();
                response.error = match leader {
                    Some(leader) => {
                        format!(
                            "not the leader of the metadata quorum; the leader is node {leader}"
                        )
                    }
                    None => {
                        "the metadata quorum has no leader; a leader election is in progress or a \
                             majority of the voters is down"
                            .to_owned()
                    }
                };
            }
            Err(error) => response.error = error.to_string(),
        }
        Ok(encode_message(kind::JOIN_RESPONSE, &response))
    }

    fn not_leader(&self) -> MembershipError {
        let other = self.leadership().leader.filter(|leader| *leader != self.node_id);
        MembershipError::NotLeader(other)
    }

    /// Performs the next membership steps for `node`, which can be this one: adds it or updates
    /// its entry, then promotes it to voter if it has caught up.
    async fn add_and_promote(&self, node: BrokerId, member: Member) -> Result<(), MembershipError> {
        if !self.is_elected() || !self.leadership_status().has_lease {
            return Err(self.not_leader());
        }
        let steps = async {
            self.record_move().await?;
            self.add_or_update(node, member, RequestedRole::Unchanged).await?;
            self.promote_if_caught_up(node).await.map(|_| ())
        };
        tokio::time::timeout(REQUEST_TIMEOUT, steps).await.unwrap_or(Err(MembershipError::TimedOut))
    }
}
