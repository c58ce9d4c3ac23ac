//! Fault script of a run: faults with their times, created before the run.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use chronik_env::{CrashKind, Rng};

use super::firewall::Rule;
use super::history::NodeId;
use super::node::host_name;
use super::plan::between;

/// A fault, or its end.
#[derive(Clone, Debug, PartialEq)]
pub enum Fault {
    /// The process is killed, or the machine loses power.
    Crash { nodes: Vec<NodeId>, kind: CrashKind },
    /// Crash after this number of disk writes.
    CrashAfterCalls { node: NodeId, calls: u64, kind: CrashKind },
    /// Start of nodes that are not running.
    Start { nodes: Vec<NodeId> },
    /// An orderly stop.
    Stop { node: NodeId },
    /// Multiplies the latency of the disk; 1 is the normal latency.
    SlowDisk { node: NodeId, factor: u32 },
    /// The wall clock jumps.
    ClockJump { node: NodeId, millis: i64 },
    /// All timers are late, as after a suspension of the machine.
    Pause { node: NodeId, millis: u64 },
    /// Packets between the hosts are lost: in both directions if `both`, otherwise only from `from` to `to`.
    NetworkPartition { from: Vec<Host>, to: Vec<Host>, both: bool },
    /// Packets between the hosts are delayed until the network heals.
    Hold { from: Vec<Host>, to: Vec<Host> },
    /// Packets between the hosts are delivered again.
    HealNetwork { from: Vec<Host>, to: Vec<Host> },
    /// Minimum latency between the hosts; 0 is the normal latency.
    SlowLink { from: Vec<Host>, to: Vec<Host>, millis: u64 },
    /// The machine refuses new connections of other nodes, or accepts them again.
    RefuseConnections { node: NodeId, refuses: bool },
    /// These faults happen only if the node leads the metadata quorum.
    IfLeader { node: NodeId, faults: Vec<Fault> },
    /// Restart with an empty disk.
    Wipe { node: NodeId },
    /// Replaces the rules of the packet filter.
    Firewall { rules: Vec<Rule> },
    /// All faults end, before the time of the plan.
    EndAll,
}

/// A machine on the network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Host {
    Node(NodeId),
    Clients(u64),
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(node) => f.write_str(&host_name(*node)),
            Self::Clients(number) => write!(f, "clients-{number}"),
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// Faults in the order of their times.
pub type Script = Vec<(Duration, Fault)>;

/// Creates the script of a run. The classes of faults and their frequency follow from the seed.
pub fn script(rng: &Rng, ids: Range<NodeId>, clients: u64, chaos: Duration) -> Script {
    let nodes = ids.end - ids.start;
    let mut script = Script::new();
    let end = chaos.as_millis() as u64;
    // Few classes show each fault alone; many classes show combinations.
    let share = 0.2 + 0.15 * rng.below(5) as f64;
    let mut class = |name: &str, write: &mut dyn FnMut(&Rng, u64, &mut Script)| {
        let rng = rng.fork(name);
        if !rng.chance(share) {
            return;
        }
        let mean = between(&rng, 800, 8_000);
        let mut at = rng.below(mean * 2);
        while at < end {
            write(&rng, at, &mut script);
            at += 1 + rng.below(mean * 2);
        }
    };
    let millis = Duration::from_millis;
    let pick = |rng: &Rng| ids.start + rng.below(nodes);
    let kind = |rng: &Rng| {
        if rng.chance(0.6) { CrashKind::PowerCut } else { CrashKind::Process }
    };
    class("crash", &mut |rng, at, script| {
        // Sometimes all nodes, as when a rack loses power.
        let nodes = match rng.below(5) {
            0 => ids.clone().collect(),
            1 => ids.clone().filter(|_| rng.chance(0.5)).collect(),
            _ => vec![pick(rng)],
        };
        script.push((millis(at), Fault::Crash { nodes: nodes.clone(), kind: kind(rng) }));
        script.push((millis(at + between(rng, 1, 3_000)), Fault::Start { nodes }));
    });
    class("crash inside", &mut |rng, at, script| {
        let node = pick(rng);
        let calls = rng.below(60);
        script.push((millis(at), Fault::CrashAfterCalls { node, calls, kind: kind(rng) }));
        script.push((millis(at + between(rng, 500, 3_000)), Fault::Start { nodes: vec![node] }));
    });
    class("stop", &mut |rng, at, script| {
        let node = pick(rng);
        script.push((millis(at), Fault::Stop { node }));
        script.push((millis(at + between(rng, 500, 3_000)), Fault::Start { nodes: vec![node] }));
    });
    class("slow disk", &mut |rng, at, script| {
        let node = pick(rng);
        let factor = 1 << between(rng, 2, 7);
        script.push((millis(at), Fault::SlowDisk { node, factor }));
        let end = at + between(rng, 100, 4_000);
        script.push((millis(end), Fault::SlowDisk { node, factor: 1 }));
    });
    class("clock", &mut |rng, at, script| {
        let back = rng.chance(0.5);
        let jump = 1_i64 << between(rng, 0, 24);
        let millis_jumped = if back { -jump } else { jump };
        script.push((millis(at), Fault::ClockJump { node: pick(rng), millis: millis_jumped }));
    });
    class("pause", &mut |rng, at, script| {
        let pause = between(rng, 50, 12_000);
        script.push((millis(at), Fault::Pause { node: pick(rng), millis: pause }));
    });
    let hosts: Vec<Host> =
        ids.clone().map(Host::Node).chain((0..clients).map(Host::Clients)).collect();
    let sides = |rng: &Rng| {
        if rng.chance(0.5) {
            // One isolated node, with or without clients that reach it.
            let alone = pick(rng);
            hosts.iter().partition(|host| match host {
                Host::Node(node) => *node == alone,
                Host::Clients(_) => rng.chance(0.3),
            })
        } else {
            hosts.iter().partition::<Vec<Host>, _>(|_| rng.chance(0.5))
        }
    };
    class("cut", &mut |rng, at, script| {
        let (from, to) = sides(rng);
        let both = rng.chance(0.6);
        script.push((
            millis(at),
            Fault::NetworkPartition { from: from.clone(), to: to.clone(), both },
        ));
        script.push((millis(at + between(rng, 100, 6_000)), Fault::HealNetwork { from, to }));
    });
    class("alone", &mut |rng, at, script| {
        // Clients still reach a node that is isolated from the other nodes.
        let alone = pick(rng);
        let from = vec![Host::Node(alone)];
        let to: Vec<Host> = ids.clone().filter(|node| *node != alone).map(Host::Node).collect();
        script.push((
            millis(at),
            Fault::NetworkPartition { from: from.clone(), to: to.clone(), both: true },
        ));
        script.push((millis(at + between(rng, 100, 6_000)), Fault::HealNetwork { from, to }));
    });
    class("hold", &mut |rng, at, script| {
        let (from, to) = sides(rng);
        script.push((millis(at), Fault::Hold { from: from.clone(), to: to.clone() }));
        script.push((millis(at + between(rng, 100, 3_000)), Fault::HealNetwork { from, to }));
    });
    class("slow link", &mut |rng, at, script| {
        let (from, to) = sides(rng);
        let slow = between(rng, 10, 400);
        let fault = |millis| Fault::SlowLink { from: from.clone(), to: to.clone(), millis };
        script.push((millis(at), fault(slow)));
        script.push((millis(at + between(rng, 200, 4_000)), fault(0)));
    });
    class("refuse", &mut |rng, at, script| {
        if nodes == 1 {
            return;
        }
        let node = pick(rng);
        script.push((millis(at), Fault::RefuseConnections { node, refuses: true }));
        if rng.chance(0.7) {
            // A connection with a lost packet ends, so that the other nodes must connect again.
            let from = ids.clone().filter(|other| *other != node).map(Host::Node).collect();
            let to = vec![Host::Node(node)];
            let loss = |from: &Vec<Host>| Fault::NetworkPartition {
                from: from.clone(),
                to: to.clone(),
                both: false,
            };
            script.push((millis(at), loss(&from)));
            script.push((millis(at + between(rng, 1, 50)), Fault::HealNetwork { from, to }));
        }
        let end = at + between(rng, 100, 8_000);
        script.push((millis(end), Fault::RefuseConnections { node, refuses: false }));
    });
    class("refuse at the leader", &mut |rng, at, script| {
        if nodes < 3 || rng.chance(0.5) {
            return;
        }
        // A proxy before a live leader fails. The others elect while the leader still has its lease and its clients.
        let (healed, end) = (at + between(rng, 50, 600), at + between(rng, 2_500, 4_000));
        for node in ids.clone() {
            let others = ids.clone().filter(|other| *other != node).map(Host::Node);
            let (from, to): (Vec<_>, _) = (others.collect(), vec![Host::Node(node)]);
            let loss = Fault::NetworkPartition { from: from.clone(), to: to.clone(), both: false };
            let faults = vec![Fault::RefuseConnections { node, refuses: true }, loss];
            script.push((millis(at), Fault::IfLeader { node, faults }));
            script.push((millis(healed), Fault::HealNetwork { from, to }));
            script.push((millis(end), Fault::RefuseConnections { node, refuses: false }));
        }
    });
    // At most once: acknowledged records are on at least two disks.
    let wipe = rng.fork("wipe");
    if nodes >= 3 && wipe.chance(share / 2.0) {
        let node = pick(&wipe);
        script.push((millis(wipe.below(end)), Fault::Wipe { node }));
    }
    script.sort_by_key(|(at, _)| *at);
    script
}

/// Interrupts one link between two nodes after the other. If both still reach the controller, they
/// keep their partitions while their requests to each other time out.
pub fn cut_links(rng: &Rng, nodes: u64, chaos: Duration) -> Script {
    let mut script = Script::new();
    let mut at = Duration::from_millis(between(rng, 1_000, 3_000));
    while at < chaos {
        let one = 1 + rng.below(nodes);
        let other = 1 + (one + rng.below(nodes - 1)) % nodes;
        let (from, to) = (vec![Host::Node(one)], vec![Host::Node(other)]);
        script
            .push((at, Fault::NetworkPartition { from: from.clone(), to: to.clone(), both: true }));
        at += Duration::from_millis(between(rng, 3_000, 9_000));
        script.push((at, Fault::HealNetwork { from, to }));
        at += Duration::from_millis(between(rng, 1, 1_500));
    }
    script
}

/// Interrupts, delays and slows down links between the nodes of two clusters.
pub fn between_clusters(rng: &Rng, clusters: [Range<NodeId>; 2], chaos: Duration) -> Script {
    let mut script = Script::new();
    let mut at = Duration::from_millis(rng.below(20_000));
    while at < chaos {
        let some = |ids: Range<NodeId>| -> Vec<Host> {
            ids.filter(|_| rng.chance(0.7)).map(Host::Node).collect()
        };
        let mut sides = clusters.clone().map(some);
        sides.rotate_left(rng.below(2) as usize);
        let [from, to] = sides;
        let heal = Fault::HealNetwork { from: from.clone(), to: to.clone() };
        let slow = |millis| Fault::SlowLink { from: from.clone(), to: to.clone(), millis };
        let (fault, end) = match rng.below(3) {
            0 => (slow(between(rng, 10, 400)), slow(0)),
            1 => (Fault::Hold { from, to }, heal),
            _ => (Fault::NetworkPartition { from, to, both: rng.chance(0.6) }, heal),
        };
        script.push((at, fault));
        at += Duration::from_millis(between(rng, 100, 6_000));
        script.push((at, end));
        at += Duration::from_millis(rng.below(10_000));
    }
    script
}

/// A node is down while the others continue. Then it starts while another one is down, so that it is the only replica
/// of the partitions that only these two have.
pub fn unclean_election(rng: &Rng, nodes: u64, chaos: Duration) -> Script {
    let behind = 1 + rng.below(nodes);
    let ahead = 1 + (behind + rng.below(nodes - 1)) % nodes;
    let crash = |node| Fault::Crash { nodes: vec![node], kind: CrashKind::Process };
    let start = |node| Fault::Start { nodes: vec![node] };
    let begin = Duration::from_millis(rng.below(chaos.as_millis() as u64 / 2));
    let swap = begin + Duration::from_millis(between(rng, 1_000, 5_000));
    let end = swap + Duration::from_millis(between(rng, 3_000, 8_000));
    vec![(begin, crash(behind)), (swap, crash(ahead)), (swap, start(behind)), (end, start(ahead))]
}
