//! Whether the metadata quorum keeps a majority without a node.

use std::collections::BTreeSet;

use chronik_client::Client;
use chronik_protocol::messages::DescribeQuorumRequest;

use super::{Obstacle, ObstacleKind, wait_for};
use crate::{
    Result,
    membership::{CONTACT_CHECKS, CONTACT_INTERVAL},
    quorum::{self, Member, MetadataRole, Quorum},
    units::plural,
};

pub(super) async fn check(
    client: &Client,
    node: i32,
    impaired: &BTreeSet<i32>,
) -> Result<Option<Obstacle>> {
    let uses_zookeeper =
        client.any().await?.version::<DescribeQuorumRequest<'_>>(i16::MAX).is_none();
    if uses_zookeeper {
        return Ok(None);
    }

    let Some(first) = quorum::read(client).await? else { return Ok(Some(without_leader())) };
    let mut found = None;
    for _ in 0..CONTACT_CHECKS {
        tokio::time::sleep(CONTACT_INTERVAL).await;
        let Some(now) = quorum::read(client).await? else { return Ok(Some(without_leader())) };
        found = obstacle(&first, &now, node, impaired);

        let can_end = |obstacle: &Obstacle| !obstacle.nodes.is_subset(impaired);
        if !found.as_ref().is_some_and(can_end) {
            break;
        }
    }
    Ok(found)
}

pub(super) fn without_leader() -> Obstacle {
    let text = "The metadata quorum has no leader, so no other node can take over.";
    let remedy = "A majority of the voters must run and reach each other.";
    Obstacle::new(ObstacleKind::NoQuorum, text.to_owned(), remedy.to_owned())
}

/// A voter counts if it has responded since the `first` look, and has the entries that were committed then. An earlier
/// contact can be from a node that has just ended.
fn obstacle(first: &Quorum, now: &Quorum, node: i32, impaired: &BTreeSet<i32>) -> Option<Obstacle> {
    let leader = first.members.iter().find(|member| member.role == MetadataRole::Leader);
    let Some(began) = leader.and_then(|leader| leader.last_contact) else {
        return Some(without_leader());
    };
    let is_current = |voter: &Member| {
        voter.last_contact >= Some(began)
            && voter.log_end >= first.high_watermark
            && !impaired.contains(&voter.node)
    };

    let mut voters: Vec<_> =
        now.members.iter().filter(|member| member.role != MetadataRole::Observer).collect();
    let total = voters.len();
    let majority = total / 2 + 1;
    voters.retain(|voter| voter.node != node);
    let awaited: BTreeSet<_> =
        voters.iter().filter(|voter| !is_current(voter)).map(|voter| voter.node).collect();
    let remaining = voters.len() - awaited.len();
    if remaining >= majority {
        return None;
    }

    let text = format!(
        "The metadata quorum would keep {remaining} of its {}, and needs {majority}.",
        plural(total, "voter")
    );
    let unavoidable = awaited.is_empty();
    let remedy = match unavoidable {
        true => "A quorum needs three voters to continue without one (docs/cluster.md#metadata-quorum-membership).".to_owned(),
        false => wait_for(&awaited),
    };
    Some(Obstacle {
        nodes: awaited,
        unavoidable,
        ..Obstacle::new(ObstacleKind::NoQuorum, text, remedy)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Voters from ID 1 on, each with its last contact and its log end. The first one leads.
    fn quorum(voters: &[(i64, i64)]) -> Quorum {
        let member = |(node, &(contact, end))| Member {
            node,
            directory: chronik_types::Uuid::ZERO,
            role: if node == 1 { MetadataRole::Leader } else { MetadataRole::Voter },
            log_end: Some(end),
            lag: None,
            last_contact: Some(contact),
        };
        let members = (1..).zip(voters).map(member).collect();
        Quorum { leader: Some(1), epoch: 1, high_watermark: Some(50), log_end: Some(50), members }
    }

    #[test]
    fn only_voters_that_respond_and_have_caught_up_count() {
        const CURRENT: (i64, i64) = (1_000, 50);
        const SILENT: (i64, i64) = (999, 50);
        const BEHIND: (i64, i64) = (1_000, 49);
        let awaited = |voters: &[_], node, impaired: &[i32]| {
            let quorum = quorum(voters);
            let found = obstacle(&quorum, &quorum, node, &impaired.iter().copied().collect());
            found.map(|obstacle| Vec::from_iter(obstacle.nodes))
        };
        assert_eq!(awaited(&[CURRENT; 3], 1, &[]), None);
        assert_eq!(awaited(&[CURRENT; 3], 1, &[2]), Some(vec![2]));
        assert_eq!(awaited(&[CURRENT, CURRENT, SILENT], 2, &[]), Some(vec![3]));
        assert_eq!(awaited(&[CURRENT, CURRENT, BEHIND], 2, &[]), Some(vec![3]));
        assert_eq!(awaited(&[CURRENT, CURRENT, SILENT], 3, &[]), None);
        assert_eq!(awaited(&[CURRENT, CURRENT, SILENT], 4, &[]), None);
        assert_eq!(awaited(&[CURRENT; 5], 1, &[2]), None);
        assert_eq!(awaited(&[CURRENT; 2], 1, &[]), Some(vec![]));
    }
}
