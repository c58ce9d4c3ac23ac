//! Plan of the past of a cluster: the changes of its nodes before the usual workload and faults.

use chronik_env::Rng;

use super::{Part, Plan, TopicPlan, between, min_isr};
use crate::simulation::args::Args;
use crate::simulation::history::NodeId;
use crate::simulation::node::QuorumSetting;

/// The node that a shrunk cluster has lost. The IDs above those of the first cluster belong to other clusters.
pub const FORMER_NODE: NodeId = 0;
/// The topic that exists during the whole past. Groups and transactions use the topics with `fixed-` in their names.
pub const OLD_TOPIC: &str = "old-fixed-topic";

/// The changes of nodes that a cluster goes through before the workload and the faults begin.
pub struct PastPlan {
    /// In the order in which they happen.
    pub changes: Vec<Part>,
    /// The first node of a grown cluster.
    pub founder: Option<NodeId>,
    /// Whether nodes crash in the middle of a change.
    pub has_crashes: bool,
    /// The cluster with all nodes that it has ever had, and its first topic.
    pub cluster: Plan,
}

impl PastPlan {
    /// `None` if the run begins with a new cluster.
    pub fn drawn(args: &Args, usual: &Plan) -> Option<Self> {
        let changes: Vec<Part> = args.mix.past().collect();
        if changes.is_empty() {
            return None;
        }

        let mut cluster = usual.clone();
        if args.mix.has(Part::Shrunk) {
            cluster.first_node = FORMER_NODE;
            cluster.nodes += 1;
            cluster.voters += 1;
            cluster.layout.quorum = QuorumSetting::Voters(cluster.node_ids().collect());
        }

        // In a cluster that has also shrunk, the founder is the node that has left, or one that stays.
        let rng = Rng::from_seed(args.seed).fork("plan of past");
        let founder = args.mix.has(Part::Grown).then(|| between(&rng, cluster.first_node, 1));
        cluster.topics = vec![TopicPlan {
            name: OLD_TOPIC.to_owned(),
            partitions: 2,
            replication: if founder.is_some() { 1 } else { 3 },
            configs: min_isr(2),
        }];

        let has_crashes = args.mix.has(Part::Faults) && rng.chance(0.6);
        Some(Self { changes, founder, has_crashes, cluster })
    }
}
