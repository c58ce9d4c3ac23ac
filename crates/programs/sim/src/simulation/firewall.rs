//! Packet filter between nodes, for faults that depend on the direction or the kind of a packet.
//!
//! turmoil cannot filter. A link with a rule therefore holds all packets, and each step delivers those
//! that no rule matches. The others arrive when the rules end, as after a retransmission.

use turmoil::{Protocol, Segment, SentRef, Sim};

use super::history::NodeId;
use super::node::host_name;

/// The lowest port of a connection that a host has opened.
const FIRST_EPHEMERAL_PORT: u16 = 49_152;

/// The packets that a rule drops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Packets {
    All,
    /// Those of all connections that the sender has opened.
    ToListeners,
    /// Requests for new connections.
    ConnectionRequests,
}

/// A rule for one direction of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rule {
    pub from: NodeId,
    pub to: NodeId,
    pub packets: Packets,
}

impl Rule {
    /// The rules for both directions of a link.
    pub fn both_ways(one: NodeId, other: NodeId, packets: Packets) -> Vec<Self> {
        vec![Self { from: one, to: other, packets }, Self { from: other, to: one, packets }]
    }
}

impl Packets {
    fn contain(self, packet: &SentRef<'_>) -> bool {
        match self {
            Self::All => true,
            Self::ToListeners => packet.pair().1.port() < FIRST_EPHEMERAL_PORT,
            Self::ConnectionRequests => matches!(packet.protocol(), Protocol::Tcp(Segment::Syn(_))),
        }
    }
}

/// Holds back the packets between nodes that match a rule, until the rule ends.
#[derive(Default)]
pub struct Firewall {
    rules: Vec<Rule>,
}

impl Firewall {
    pub fn set_rules(&mut self, sim: &Sim<'_>, rules: Vec<Rule>) {
        for rule in std::mem::replace(&mut self.rules, rules) {
            sim.release(host_name(rule.from), host_name(rule.to));
        }
    }

    /// Selects the packets that the next step delivers.
    pub fn filter(&self, sim: &Sim<'_>) {
        if self.rules.is_empty() {
            return;
        }
        let mut rules = Vec::new();
        for Rule { from, to, packets } in &self.rules {
            let from = sim.lookup(host_name(*from));
            let to = sim.lookup(host_name(*to));
            // In each step, because a power cut repairs the links of its machine.
            sim.hold(from, to);
            rules.push(((from, to), *packets));
        }
        let has_rule = |(a, b)| rules.iter().any(|(hosts, _)| [(a, b), (b, a)].contains(hosts));
        sim.links(|links| {
            for packet in links.filter(|link| has_rule(link.pair())).flatten() {
                let hosts = (packet.pair().0.ip(), packet.pair().1.ip());
                if !rules.iter().any(|(of, packets)| *of == hosts && packets.contain(&packet)) {
                    packet.deliver();
                }
            }
        });
    }
}
