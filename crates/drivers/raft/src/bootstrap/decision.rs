//! Bootstrap decisions, without network or disk access.

use std::collections::{BTreeMap, BTreeSet};

use chronik_types::{BrokerId, DirectoryId, Uuid};

use crate::mutations;
use crate::type_config::Member;

/// A configured voter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Voter {
    /// The node id.
    pub node_id: BrokerId,
    /// `host:port` of its controller listener.
    pub endpoint: String,
}

/// The state of a data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DirectoryState {
    /// It belongs to no cluster.
    Empty,
    /// It has a cluster id, but neither a vote nor an entry of the metadata log.
    Formatted(Uuid),
    /// It has a vote or entries of the metadata log.
    Member(Uuid),
}

impl DirectoryState {
    /// The cluster id, if the directory has one.
    #[must_use]
    pub fn cluster_id(self) -> Option<Uuid> {
        match self {
            Self::Empty => None,
            Self::Formatted(id) | Self::Member(id) => Some(id),
        }
    }
}

/// The role in which a node starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QuorumRole {
    /// It initializes the quorum with these voters.
    Initialize(BTreeMap<BrokerId, Member>),
    /// It is a voter, or becomes one when the quorum is initialized; the leader contacts it.
    Voter,
    /// It requests to join the quorum.
    Observer,
}

/// The result of the bootstrap.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BootstrapDecision {
    /// The cluster id.
    pub cluster_id: Uuid,
    /// The role in which the node starts.
    pub role: QuorumRole,
}

/// Probe response of a voter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ProbeResponse {
    pub directory_state: DirectoryState,
    pub directory: DirectoryId,
    /// The voters in its configuration.
    pub voters: BTreeSet<BrokerId>,
}

/// The next action of the bootstrap.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum BootstrapStep {
    /// Probe the voters again, for this reason.
    Probe(String),
    /// Write `meta.properties` with this cluster id, or with a new one, then call
    /// [`BootstrapState::formatted`].
    Format(Option<Uuid>),
    /// The bootstrap is complete.
    Done(BootstrapDecision),
}

/// The bootstrap state of one node.
pub(crate) struct BootstrapState {
    node_id: BrokerId,
    own: Member,
    voters: BTreeMap<BrokerId, String>,
    /// Voters that an operator has declared lost.
    excluded_voters: BTreeSet<BrokerId>,
    directory_state: DirectoryState,
    responses: BTreeMap<BrokerId, ProbeResponse>,
    /// Whether the cluster existed before this directory was formatted. The node then starts as an
    /// observer.
    cluster_exists: bool,
}

impl BootstrapState {
    pub fn new(
        node_id: BrokerId,
        own: Member,
        voters: &[Voter],
        excluded_voters: BTreeSet<BrokerId>,
        directory_state: DirectoryState,
    ) -> Self {
        let voters = voters.iter().map(|v| (v.node_id, v.endpoint.clone())).collect();
        Self {
            node_id,
            own,
            voters,
            excluded_voters,
            directory_state,
            responses: BTreeMap::new(),
            cluster_exists: false,
        }
    }

    /// Records the response of a voter.
    pub fn on_probe_response(&mut self, from: BrokerId, response: ProbeResponse) {
        self.responses.insert(from, response);
    }

    /// Records that `meta.properties` is written and synced.
    pub fn formatted(&mut self, cluster_id: Uuid) {
        self.directory_state = DirectoryState::Formatted(cluster_id);
    }

    pub fn directory_state(&self) -> DirectoryState {
        self.directory_state
    }

    /// Returns the next action.
    pub fn step(&mut self) -> BootstrapStep {
        let done = |cluster_id, role| BootstrapStep::Done(BootstrapDecision { cluster_id, role });
        let is_voter = self.voters.contains_key(&self.node_id);
        match self.directory_state {
            DirectoryState::Member(id) if is_voter => return done(id, QuorumRole::Voter),
            DirectoryState::Member(id) => return done(id, QuorumRole::Observer),
            DirectoryState::Formatted(id) if self.cluster_exists || !is_voter => {
                return done(id, QuorumRole::Observer);
            }
            DirectoryState::Formatted(_) | DirectoryState::Empty => {}
        }
        if let Some(existing) = self.existing_cluster() {
            return match self.directory_state {
                DirectoryState::Formatted(id) if id == existing => done(id, QuorumRole::Voter),
                DirectoryState::Formatted(_) | DirectoryState::Member(_) => {
                    BootstrapStep::Probe(format!(
                        "the voters belong to cluster {existing}, but the data directory of this node \
                         belongs to another one"
                    ))
                }
                DirectoryState::Empty => {
                    self.cluster_exists = !mutations::vote_with_a_new_disk();
                    BootstrapStep::Format(Some(existing))
                }
            };
        }
        let first = self.initial_voters().next();
        match (self.directory_state, first) {
            (_, Some(first)) if first == self.node_id => self.form_cluster(),
            (DirectoryState::Formatted(id), _) => done(id, QuorumRole::Voter),
            (_, Some(first)) if is_voter => {
                match self.responses.get(&first).map(|response| response.directory_state) {
                    Some(DirectoryState::Formatted(id)) => BootstrapStep::Format(Some(id)),
                    Some(_) => {
                        BootstrapStep::Probe(format!("node {first} has not formed the cluster yet"))
                    }
                    None => BootstrapStep::Probe(format!("node {first} has not responded")),
                }
            }
            _ => BootstrapStep::Probe("no voter has joined a cluster yet".to_owned()),
        }
    }

    /// The voters that form a new cluster, lowest id first.
    fn initial_voters(&self) -> impl Iterator<Item = BrokerId> {
        self.voters.keys().copied().filter(|voter| !self.excluded_voters.contains(voter))
    }

    /// The cluster of a voter that is a member.
    fn existing_cluster(&self) -> Option<Uuid> {
        let voters = self.responses.iter().filter(|(id, _)| self.voters.contains_key(id));
        voters.into_iter().find_map(|(_, response)| match response.directory_state {
            DirectoryState::Member(id) => Some(id),
            DirectoryState::Empty | DirectoryState::Formatted(_) => None,
        })
    }

    /// The next action of the voter that forms the cluster.
    fn form_cluster(&self) -> BootstrapStep {
        let own: BTreeSet<BrokerId> = self.voters.keys().copied().collect();
        let mut members = BTreeMap::from([(self.node_id, self.own.clone())]);
        let mut clusters: BTreeSet<Uuid> = self.directory_state.cluster_id().into_iter().collect();
        let mut unformatted = None;
        for voter in self.initial_voters().filter(|voter| *voter != self.node_id) {
            let Some(response) = self.responses.get(&voter) else {
                return BootstrapStep::Probe(format!("node {voter} has not responded"));
            };
            if response.voters != own {
                return BootstrapStep::Probe(format!(
                    "node {voter} has a different controller.quorum.voters setting"
                ));
            }
            clusters.extend(response.directory_state.cluster_id());
            if response.directory_state == DirectoryState::Empty {
                unformatted = Some(voter);
            }
            let endpoint = self.voters.get(&voter).cloned().unwrap_or_default();
            let member = Member { directory: response.directory, endpoint, promotable: true };
            members.insert(voter, member);
        }
        let mut clusters = clusters.into_iter();
        match (clusters.next(), clusters.next(), self.directory_state, unformatted) {
            (_, Some(_), _, _) => BootstrapStep::Probe(
                "the data directories of the voters belong to different clusters; remove the \
                 directories that hold no data"
                    .to_owned(),
            ),
            (cluster, None, DirectoryState::Empty, _) => BootstrapStep::Format(cluster),
            (Some(_), None, _, Some(voter)) => BootstrapStep::Probe(format!(
                "node {voter} has not been formatted for the cluster yet"
            )),
            (Some(cluster_id), None, _, None) => BootstrapStep::Done(BootstrapDecision {
                cluster_id,
                role: QuorumRole::Initialize(members),
            }),
            (None, None, _, _) => BootstrapStep::Format(None),
        }
    }
}
