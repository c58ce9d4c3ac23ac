//! Simulation of the bootstrap with random starts, probes, crashes and lost disks: exactly one
//! cluster is formed.

use std::collections::{BTreeMap, BTreeSet};

use chronik_env::Rng;
use chronik_types::{BrokerId, DirectoryId, Uuid};

use super::decision::{
    BootstrapState, BootstrapStep, DirectoryState, ProbeResponse, QuorumRole, Voter,
};
use crate::type_config::Member;

/// One data directory and the process on it, if one runs.
struct Node {
    directory_state: DirectoryState,
    directory: DirectoryId,
    process: Option<BootstrapState>,
    role: Option<QuorumRole>,
}

struct ClusterModel {
    rng: Rng,
    voters: Vec<Voter>,
    nodes: BTreeMap<BrokerId, Node>,
    /// Probe responses that are not delivered yet: prober, responder, response.
    in_flight: Vec<(BrokerId, BrokerId, ProbeResponse)>,
    /// Clusters that were formed.
    formed: BTreeSet<Uuid>,
    replaced_disks: u64,
}

impl ClusterModel {
    fn new(seed: u64) -> Self {
        let rng = Rng::from_seed(seed);
        let voter = |id| Voter { node_id: BrokerId(id), endpoint: format!("host{id}:9093") };
        let voters: Vec<Voter> = (1..=3).map(voter).collect();
        let node = |voter: &Voter| {
            let directory = DirectoryId(rng.uuid());
            let node = Node {
                directory_state: DirectoryState::Empty,
                directory,
                process: None,
                role: None,
            };
            (voter.node_id, node)
        };
        let nodes = voters.iter().map(node).collect();
        let (in_flight, formed) = (Vec::new(), BTreeSet::new());
        Self { rng, voters, nodes, in_flight, formed, replaced_disks: 0 }
    }

    fn random_node(&self) -> BrokerId {
        BrokerId(1 + i32::try_from(self.rng.below(3)).unwrap())
    }

    fn random_action(&mut self, faults: bool) {
        let id = self.random_node();
        match self.rng.below(100) {
            0..15 => self.start(id),
            15..40 => self.probe(id),
            40..65 => self.deliver_response(),
            65..92 => self.step(id),
            92..98 if faults => self.nodes.get_mut(&id).unwrap().process = None,
            98.. if faults => self.replace_disk(id),
            _ => self.start(id),
        }
    }

    fn start(&mut self, id: BrokerId) {
        let voters = self.voters.clone();
        let node = self.nodes.get_mut(&id).unwrap();
        if node.process.is_none() {
            let own =
                Member { directory: node.directory, endpoint: String::new(), promotable: true };
            let start =
                BootstrapState::new(id, own, &voters, BTreeSet::new(), node.directory_state);
            (node.process, node.role) = (Some(start), None);
        }
    }

    fn probe(&mut self, from: BrokerId) {
        let to = self.random_node();
        let node = &self.nodes[&to];
        if from == to || node.process.is_none() || self.nodes[&from].process.is_none() {
            return;
        }
        let voters = self.voters.iter().map(|voter| voter.node_id).collect();
        let response = ProbeResponse {
            directory_state: node.directory_state,
            directory: node.directory,
            voters,
        };
        self.in_flight.push((from, to, response));
    }

    fn deliver_response(&mut self) {
        if self.in_flight.is_empty() {
            return;
        }
        let index = self.rng.below(self.in_flight.len() as u64) as usize;
        let (prober, of, response) = self.in_flight.swap_remove(index);
        if let Some(process) = &mut self.nodes.get_mut(&prober).unwrap().process {
            process.on_probe_response(of, response);
        }
    }

    fn step(&mut self, id: BrokerId) {
        let node = self.nodes.get_mut(&id).unwrap();
        let Some(process) = &mut node.process else { return };
        match process.step() {
            BootstrapStep::Probe(_) => {}
            BootstrapStep::Format(cluster) => {
                let cluster = cluster.unwrap_or_else(|| self.rng.uuid());
                node.directory_state = DirectoryState::Formatted(cluster);
                process.formatted(cluster);
            }
            BootstrapStep::Done(decision) => {
                assert_eq!(node.directory_state.cluster_id(), Some(decision.cluster_id));
                if node.role.is_none()
                    && let QuorumRole::Initialize(members) = &decision.role
                    && !matches!(node.directory_state, DirectoryState::Member(_))
                {
                    assert_eq!(members[&id].directory, node.directory);
                    self.formed.insert(decision.cluster_id);
                    node.directory_state = DirectoryState::Member(decision.cluster_id);
                    // Voters with the directories of the initial membership elect it.
                    let members = members.clone();
                    self.elect(&members, decision.cluster_id);
                }
                self.nodes.get_mut(&id).unwrap().role = Some(decision.role);
            }
        }
    }

    fn elect(&mut self, members: &BTreeMap<BrokerId, Member>, cluster: Uuid) {
        for (id, member) in members {
            let node = self.nodes.get_mut(id).unwrap();
            if node.directory == member.directory
                && node.directory_state == DirectoryState::Formatted(cluster)
            {
                node.directory_state = DirectoryState::Member(cluster);
            }
        }
    }

    /// Replaces the disk of one node, once a cluster exists.
    fn replace_disk(&mut self, id: BrokerId) {
        if self.replaced_disks == 0 && !self.formed.is_empty() {
            self.replaced_disks += 1;
            let directory = DirectoryId(self.rng.uuid());
            let node = Node {
                directory_state: DirectoryState::Empty,
                directory,
                process: None,
                role: None,
            };
            self.nodes.insert(id, node);
        }
    }
}

#[test]
fn random_starts_crashes_and_disk_losses_form_one_cluster() {
    for seed in 0..2_000 {
        let mut model = ClusterModel::new(seed);
        for _ in 0..400 {
            model.random_action(true);
            assert!(model.formed.len() <= 1, "SEED={seed}: two clusters");
        }
        for _ in 0..3_000 {
            model.random_action(false);
        }
        let clusters: BTreeSet<_> =
            model.nodes.values().map(|n| n.directory_state.cluster_id()).collect();
        assert_eq!(clusters.len(), 1, "SEED={seed}");
        assert_eq!(model.formed.len(), 1, "SEED={seed}: no cluster was formed");
        assert_eq!(clusters.first(), Some(&model.formed.first().copied()), "SEED={seed}");
    }
}

#[test]
fn two_voters_without_data_wait_for_the_third() {
    let cluster = Uuid([9; 16]);
    for unreachable in (1..=3).map(BrokerId) {
        let mut model = ClusterModel::new(0);
        model.nodes.get_mut(&unreachable).unwrap().directory_state =
            DirectoryState::Member(cluster);
        let mut run = |ids: &[BrokerId]| {
            for id in ids.repeat(200) {
                model.start(id);
                model.probe(id);
                model.deliver_response();
                model.step(id);
            }
            assert!(model.formed.is_empty());
            ids.iter().map(|id| model.nodes[id].directory_state.cluster_id()).collect::<Vec<_>>()
        };
        let all: Vec<_> = (1..=3).map(BrokerId).collect();
        let empty: Vec<_> = all.iter().copied().filter(|id| *id != unreachable).collect();
        assert_eq!(run(&empty), [None, None], "without node {unreachable}");
        assert_eq!(run(&all), [Some(cluster); 3], "with node {unreachable}");
    }
}

#[test]
pub(crate) fn an_empty_directory_in_an_existing_cluster_becomes_an_observer() {
    let voters: Vec<Voter> =
        (1..=3).map(|id| Voter { node_id: BrokerId(id), endpoint: String::new() }).collect();
    let cluster = Uuid([9; 16]);
    for me in 1..=3 {
        let mut state = BootstrapState::new(
            BrokerId(me),
            Member::default(),
            &voters,
            BTreeSet::new(),
            DirectoryState::Empty,
        );
        let response = ProbeResponse {
            directory_state: DirectoryState::Member(cluster),
            directory: DirectoryId(Uuid([1; 16])),
            voters: voters.iter().map(|voter| voter.node_id).collect(),
        };
        state.on_probe_response(BrokerId(1 + me % 3), response);
        assert_eq!(state.step(), BootstrapStep::Format(Some(cluster)));
        state.formatted(cluster);
        let BootstrapStep::Done(decision) = state.step() else {
            panic!("the bootstrap is not done")
        };
        assert_eq!(decision.role, QuorumRole::Observer);
    }
}
