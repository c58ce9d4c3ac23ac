//! Addresses of the other members: the configured ones, and those in the membership.
//!
//! **Invariants**
//! - A stored address never replaces a configured one.
//! - A node uses stored addresses only while its own entry has its address. Otherwise its disk can be a copy, and
//!   the addresses belong to the original cluster.
//! - A member with an intact log waits for no bootstrap server. It asks them only until a leader has reached it.
//! - A leader that has moved replaces all stored addresses before any other change: by the configured ones, or by
//!   none. Members without an address then send a join request.
//!
//! **Not here:** the refusal of a new address while the member responds at its current one (`duplicates`).

use std::collections::BTreeMap;
use std::time::Duration;

use chronik_peer::{Address, Peers};
use chronik_types::BrokerId;
use futures_util::future::BoxFuture;
use openraft::async_runtime::watch::WatchReceiver as _;

use crate::bootstrap::Voter;
use crate::endpoint::{format_endpoint, parse_endpoint};
use crate::membership::{Changes, MembershipError};
use crate::mutations;
use crate::node::MetadataNode;
use crate::type_config::{Member, node_of};

const CONTACT_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Passes the addresses that a bootstrap server has named to the network layer, and returns the IDs.
pub(crate) fn use_discovered(peers: &Peers, me: BrokerId, voters: Vec<Voter>) -> Vec<BrokerId> {
    for voter in voters.iter().filter(|voter| voter.node_id != me) {
        if let Some((host, port)) = parse_endpoint(&voter.endpoint) {
            peers.set_address(voter.node_id, Address { host, port, directory_id: None });
        }
    }
    voters.into_iter().map(|voter| voter.node_id).collect()
}

impl MetadataNode {
    /// Whether the membership has another address for this node. Its other addresses are then suspect too.
    #[must_use]
    pub fn has_moved(&self) -> bool {
        self.member(self.node_id).is_some_and(|own| own.member.endpoint != self.own_endpoint())
    }

    /// The endpoints in the membership, if this node can use them.
    pub(crate) fn stored_endpoints(&self) -> BTreeMap<BrokerId, String> {
        let members = self.members().into_iter();
        let mut endpoints: BTreeMap<_, _> =
            members.map(|known| (known.node_id, known.member.endpoint)).collect();
        let is_current = endpoints.remove(&self.node_id) == Some(self.own_endpoint());
        if is_current || mutations::stored_address_wins() { endpoints } else { BTreeMap::new() }
    }

    /// Uses `endpoint` for `node`, unless the configuration names that node.
    pub(crate) fn learn_address(&self, node: BrokerId, endpoint: &str) {
        if let Some((host, port)) = parse_endpoint(endpoint)
            && node != self.node_id
            && (!self.is_configured(node) || mutations::stored_address_wins())
        {
            self.peers.set_address(node, Address { host, port, directory_id: None });
        }
    }

    fn is_configured(&self, node: BrokerId) -> bool {
        self.voters_are_configured && self.voters.lock().contains(&node)
    }

    /// Starts the task that asks the bootstrap servers, because the stored voters can have moved or been replaced.
    pub(crate) fn spawn_discovery(&self, discovery: BoxFuture<'static, Vec<Voter>>) {
        let node = self.clone();
        tokio::spawn(async move {
            // From then on, the log of this node is more current than that of a bootstrap server that returns.
            let contact = async {
                while !node.has_leader_contact() {
                    tokio::time::sleep(CONTACT_CHECK_INTERVAL).await;
                }
            };
            tokio::select! {
                biased;
                () = node.stopped() => {}
                () = contact => {}
                voters = discovery => *node.voters.lock() = use_discovered(&node.peers, node.node_id, voters),
            }
        });
    }

    /// Starts the task that passes changes of the stored addresses to the network layer.
    pub(crate) fn spawn_address_updates(&self) {
        let node = self.clone();
        tokio::spawn(async move {
            let mut metrics = node.raft.server_metrics();
            let mut own = node.own.subscribe();
            // The addresses that bootstrap servers have provided are newer than those in the log.
            let mut seen = node.stored_endpoints();
            seen.retain(|id, _| {
                node.voters.lock().contains(id) && !mutations::stored_address_wins()
            });

            loop {
                let stored = node.stored_endpoints();
                for (id, endpoint) in &stored {
                    if seen.get(id) != Some(endpoint) {
                        node.learn_address(*id, endpoint);
                    }
                }
                seen = stored;
                tokio::select! {
                    biased;
                    changed = metrics.changed() => if changed.is_err() { return },
                    _ = own.changed() => {}
                }
            }
        });
    }

    /// Replaces the stored addresses if this leader has moved.
    pub(crate) async fn record_move(&self) -> Result<(), MembershipError> {
        let _guard = self.membership.lock().await;
        if !self.has_moved() {
            return Ok(());
        }

        // These contain no stored address from before the move.
        let addresses = self.peers.addresses();
        let members = self.members().into_iter().map(|known| {
            let endpoint = match addresses.get(&known.node_id) {
                _ if known.node_id == self.node_id => self.own_endpoint(),
                Some(address) => format_endpoint(&address.host, address.port),
                None => String::new(),
            };
            (node_of(known.node_id), Member { endpoint, ..known.member })
        });
        self.change(Changes::SetNodes(members.collect())).await
    }
}
