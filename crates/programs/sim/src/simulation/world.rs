//! Simulated environment: machines, network and time, and the execution of the fault script.

use std::cell::Cell;
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime};

use chronik_env::net::{ConnectionFault, enable_connection_faults, set_connection_fault};
use chronik_env::store::SimStore;
use chronik_env::{CrashKind, DiskLatency, Rng};
use turmoil::{Builder, Sim};

use super::args::Args;
use super::checks;
use super::damage;
use super::faults::{Fault, Host};
use super::firewall::Firewall;
use super::history::mirror::FIRST_TARGET_TOKEN;
use super::history::{History, NodeId};
use super::node::{self, Machine, State, host_name};
use super::plan::mirror::MirrorPlan;
use super::plan::past::{FORMER_NODE, PastPlan};
use super::plan::{GroupKind, Part, Plan};
use super::replicas;
use super::trace;
use super::workload::mirror::Mirror;
use super::workload::tier::Tier;
use super::workload::{self, Past, Phase, Stage};

/// Length of a simulation step.
const TICK: Duration = Duration::from_millis(1);
/// Limit of simulated time, in milliseconds.
const END: u64 = 900_000;

/// Result of a run.
pub enum Verdict {
    Passed,
    /// No violation, but too little happened to be meaningful.
    TooLittle(String),
    Found(String),
}

/// The minimum value of each counter in a meaningful run.
fn required_counts(plan: &Plan, has_mirror: bool) -> Vec<(&'static str, u64)> {
    let crashes = plan.script.iter().filter(|(_, fault)| matches!(fault, Fault::Crash { .. }));
    let crashes = crashes.count() as u64;
    vec![
        ("acked", 20),
        ("seen", 20),
        ("topics", 1),
        ("elected", 1),
        ("damaged_files", u64::from(plan.has_damage)),
        ("transactions", plan.transactional.len().min(1) as u64),
        ("assignments", plan.groups.kinds.len() as u64),
        ("acknowledged", 20 * u64::from(plan.groups.kinds.contains(&GroupKind::Share))),
        ("schemas_registered", 10 * u64::from(plan.schemas.is_some())),
        ("copied", 20 * u64::from(has_mirror)),
        ("written", u64::from(has_mirror)),
        ("objects", 20 * u64::from(plan.tier.is_some())),
        ("restored", u64::from(plan.tier.is_some())),
        ("table_snapshots", 2 * u64::from(!plan.tables.is_empty())),
        ("crashed", crashes.min(3) / 2),
        ("started", plan.nodes + crashes.min(3) / 2),
    ]
}

struct World<'a> {
    sim: Sim<'a>,
    /// The usual clients of the first cluster. Its plan has the faults of all clusters.
    stage: Rc<Stage>,
    mirror: Option<Rc<Mirror>>,
    tier: Option<Rc<Tier>>,
    machines: Vec<Rc<Machine>>,
    /// Scheduled crash of each machine, caused by its disk losing power.
    pending: BTreeMap<NodeId, CrashKind>,
    firewall: Firewall,
    now: u64,
}

pub fn run(args: &Args) -> Verdict {
    let mut world = World::new(args);
    let verdict = world.run();
    if matches!(verdict, Verdict::Passed) && trace::violated().is_none() {
        checks::check_history(&world.stage.plan, &world.stage.history);
        let target = world.mirror.as_ref().map(|mirror| &mirror.target);
        for stage in [&world.stage].into_iter().chain(target) {
            if trace::violated().is_none() {
                replicas::compare(&stage.machines, &stage.history, &stage.plan);
                checks::check_schema_logs(&stage.history);
            }
        }
    }
    for machine in &world.machines {
        let digest = machine.disk.borrow().digest();
        trace::note(&host_name(machine.id), format_args!("disk {digest:016x}"));
    }
    if let Some(what) = trace::violated() {
        return Verdict::Found(what);
    }
    match verdict {
        Verdict::Passed => {
            let missing = required_counts(&world.stage.plan, world.mirror.is_some())
                .into_iter()
                .filter(|(what, least)| trace::counted(what) < *least)
                .map(|(what, least)| format!("{what} {} of {least}", trace::counted(what)))
                .collect::<Vec<_>>();
            if missing.is_empty() { verdict } else { Verdict::TooLittle(missing.join(", ")) }
        }
        other => other,
    }
}

/// Calls `act` with the names of every pair of different hosts.
fn each_link(from: &[Host], to: &[Host], act: impl Fn(&str, &str)) {
    for a in from {
        for b in to.iter().filter(|b| *b != a) {
            act(&a.to_string(), &b.to_string());
        }
    }
}

/// Adds the machines of a cluster to the network.
fn add_machines(sim: &mut Sim<'_>, rng: &Rng, plan: &Plan) -> Vec<Rc<Machine>> {
    let machines = Machine::all(rng, plan);
    machines.iter().for_each(|machine| add_machine(sim, Rc::clone(machine)));
    machines
}

fn add_machine(sim: &mut Sim<'_>, machine: Rc<Machine>) {
    sim.host(host_name(machine.id), move || node::run(Rc::clone(&machine)));
}

/// Creates the topics of the features that have their own, and starts their clients.
async fn start_features(mirror: Option<Rc<Mirror>>, tier: Option<Rc<Tier>>, rng: &Rng) {
    let source = mirror.as_ref().map(|mirror| Rc::clone(&mirror.source));
    if let Some(mirror) = mirror {
        mirror.set_up(&rng.fork("mirror")).await;
        tokio::task::spawn_local(mirror.run(rng.fork("mirror")));
    }
    if let Some(tier) = tier {
        tier.set_up(&rng.fork("losing")).await;
        tokio::task::spawn_local(tier.run(rng.fork("tier"), source));
    }
}

impl World<'_> {
    fn new(args: &Args) -> Self {
        enable_connection_faults();
        let rng = Rng::from_seed(args.seed);
        let mut plan = Plan::of(args);
        let mirror = args.mix.has(Part::Mirror).then(|| MirrorPlan::drawn(args, &mut plan));
        trace::set_mix(&args.mix.names().chain(plan.features()).collect::<Vec<_>>());
        let mut sim = Builder::new()
            .rng_seed(rng.fork("network").u64())
            .epoch(SystemTime::UNIX_EPOCH)
            .tick_duration(TICK)
            .simulation_duration(Duration::from_secs(100_000))
            .min_message_latency(plan.network.0)
            .max_message_latency(plan.network.1)
            .tcp_capacity(1 << 12)
            .enable_random_order()
            .build();

        let past = PastPlan::drawn(args, &plan);
        let first_cluster =
            add_machines(&mut sim, &rng, past.as_ref().map_or(&plan, |past| &past.cluster));
        let remaining = first_cluster.iter().filter(|machine| machine.id != FORMER_NODE);
        let stage = Stage::new(plan, History::default(), remaining.cloned().collect());
        let mut machines = first_cluster.clone();

        let mirror = mirror.map(|(source, target, plan)| {
            let added = add_machines(&mut sim, &rng, &target);
            let store = target.tier.map(|_| SimStore::new(rng.fork("store of the target").u64()));
            added.iter().for_each(|machine| _ = machine.store.replace(store.clone()));
            machines.extend(added.iter().cloned());
            let target = Stage::new(target, History::after(FIRST_TARGET_TOKEN), added);
            Rc::new(Mirror::new(plan, Rc::clone(&stage), source, target))
        });
        let next_node = machines.last().expect("a cluster has a node").id + 1;
        let tier = stage.plan.tier.map(|_| Rc::new(Tier::new(args, Rc::clone(&stage), next_node)));

        // Also the node that leaves has the store.
        let store = stage.machines[0].store.borrow().clone();
        first_cluster[0].store.replace(store);
        let mut past =
            past.map(|plan| Past::new(plan, Rc::clone(&stage), first_cluster, rng.fork("past")));

        if stage.plan.has_damage {
            let (stage, machines, rng) =
                (Rc::clone(&stage), stage.machines.clone(), rng.fork("damage"));
            sim.host("damage", move || {
                damage::run(Rc::clone(&stage), machines.clone(), rng.clone())
            });
        }
        for host in 0..stage.plan.client_hosts {
            let (stage, rng) = (Rc::clone(&stage), rng.fork(&format!("clients {host}")));
            let features = if host == 0 { (mirror.clone(), tier.clone()) } else { (None, None) };
            // The first machine takes it.
            let past = Cell::new(past.take());
            sim.host(format!("clients-{host}"), move || {
                let (stage, rng, (mirror, tier)) =
                    (Rc::clone(&stage), rng.clone(), features.clone());
                let past = past.take();
                async move {
                    if let Some(past) = past {
                        past.run().await;
                    }
                    start_features(mirror, tier, &rng).await;
                    workload::run(stage, rng, host).await
                }
            });
        }
        let pending = BTreeMap::new();
        Self { sim, stage, mirror, tier, machines, pending, firewall: Firewall::default(), now: 0 }
    }

    fn run(&mut self) -> Verdict {
        let mut script: VecDeque<_> = self.stage.plan.script.iter().cloned().collect();
        let mut chaos_begin = None;
        // Nodes that join later must not run in the first step.
        self.apply_requested_faults();
        while self.stage.phase.get() != Phase::Done
            || self.mirror.as_ref().is_some_and(|mirror| mirror.source.phase.get() != Phase::Done)
            || self.tier.as_ref().is_some_and(|tier| !tier.is_done.get())
        {
            if let Err(what) = self.step() {
                return Verdict::Found(what);
            }
            if self.stage.phase.get() == Phase::Chaos {
                let begin = *chaos_begin.get_or_insert(self.now);
                let since = Duration::from_millis(self.now - begin);
                while script.front().is_some_and(|(at, _)| *at <= since) {
                    if let Some((_, fault)) = script.pop_front() {
                        self.apply(fault);
                    }
                }
                if since >= self.stage.plan.chaos && self.stage.plan.scenarios.is_empty() {
                    self.heal();
                }
            }
            for machine in self.tier.as_ref().map(|it| it.new_machines.take()).unwrap_or_default() {
                add_machine(&mut self.sim, Rc::clone(&machine));
                self.machines.push(machine);
            }
            self.apply_requested_faults();
            self.crash_machines_without_power();
            if self.stage.phase.get() > Phase::Chaos {
                self.restart_stopped_nodes();
            }
            if trace::violated().is_some() {
                return Verdict::Passed;
            }
            if self.now > END {
                return Verdict::Found("the run exceeds its time limit".to_owned());
            }
        }
        Verdict::Passed
    }

    fn step(&mut self) -> Result<(), String> {
        self.now += TICK.as_millis() as u64;
        trace::set_now(self.now);
        for machine in &self.machines {
            machine.wall.fetch_add(TICK.as_millis() as i64, Ordering::Relaxed);
        }
        self.firewall.filter(&self.sim);
        self.sim.step().map(drop).map_err(|error| error.to_string())
    }

    fn machine(&self, node: NodeId) -> &Rc<Machine> {
        self.machines.iter().find(|machine| machine.id == node).expect("the node exists")
    }

    fn note(&self, what: impl fmt::Display) {
        trace::note("WORLD", what);
    }

    fn apply_requested_faults(&mut self) {
        self.stage.faults.take().into_iter().for_each(|fault| self.apply(fault));
    }

    fn apply(&mut self, fault: Fault) {
        self.note(&fault);
        match fault {
            Fault::Crash { nodes, kind } => {
                nodes.into_iter().for_each(|node| self.crash(node, kind));
            }
            Fault::CrashAfterCalls { node, calls, kind } => {
                if self.machine(node).state.get() != State::Down {
                    self.machine(node).disk.borrow().cut_power_after(calls);
                    self.pending.insert(node, kind);
                }
            }
            Fault::Start { nodes } => nodes.into_iter().for_each(|node| self.start(node)),
            Fault::Stop { node } => {
                if matches!(self.machine(node).state.get(), State::Up | State::Starting) {
                    self.machine(node).request_stop();
                }
            }
            Fault::SlowDisk { node, factor } => {
                let DiskLatency { read, write, sync } = self.stage.plan.disk;
                let latency =
                    DiskLatency { read: read * factor, write: write * factor, sync: sync * factor };
                self.machine(node).disk.borrow().set_latency(latency);
            }
            Fault::ClockJump { node, millis } => {
                self.machine(node).wall.fetch_add(millis, Ordering::Relaxed);
            }
            Fault::Pause { node, millis } => {
                self.stage.history.suspended.borrow_mut().insert(node, self.now + 1);
                self.machine(node).suspend(Duration::from_millis(millis));
            }
            Fault::NetworkPartition { from, to, both: true } => {
                each_link(&from, &to, |a, b| self.sim.partition(a, b));
            }
            Fault::NetworkPartition { from, to, both: false } => {
                each_link(&from, &to, |a, b| self.sim.partition_oneway(a, b));
            }
            Fault::Hold { from, to } => each_link(&from, &to, |a, b| self.sim.hold(a, b)),
            Fault::HealNetwork { from, to } => each_link(&from, &to, |a, b| {
                self.sim.repair(a, b);
                self.sim.release(a, b);
            }),
            Fault::SlowLink { from, to, millis } => {
                let usual = self.stage.plan.network;
                each_link(&from, &to, |a, b| match millis {
                    0 => {
                        self.sim.set_link_latency(a, b, usual.0);
                        self.sim.set_link_max_message_latency(a, b, usual.1);
                    }
                    slow => self.sim.set_link_latency(a, b, Duration::from_millis(slow)),
                });
            }
            Fault::RefuseConnections { node, refuses } => {
                // Without a process, the machine has another fault until the next start.
                if !matches!(self.machine(node).state.get(), State::Down | State::Ended) {
                    let fault = refuses.then_some(ConnectionFault::Refused);
                    set_connection_fault(&host_name(node), fault);
                }
            }
            Fault::IfLeader { node, faults } => {
                if trace::is_last_leader(&host_name(node)) {
                    faults.into_iter().for_each(|fault| self.apply(fault));
                }
            }
            Fault::Wipe { node } => {
                self.crash(node, CrashKind::PowerCut);
                let machine = self.machine(node);
                machine.wipe();
                machine.disk.borrow().set_latency(self.stage.plan.disk);
                self.start(node);
            }
            Fault::Firewall { rules } => self.firewall.set_rules(&self.sim, rules),
            Fault::EndAll => self.heal(),
        }
    }

    /// Crashes the machines whose disks have lost power.
    fn crash_machines_without_power(&mut self) {
        for at in 0..self.machines.len() {
            let machine = &self.machines[at];
            if machine.disk.borrow().has_power() {
                continue;
            }
            if let Some(kind) = self.pending.get(&machine.id).copied() {
                let node = machine.id;
                self.note(format_args!("node {node} has no power, {kind:?}"));
                self.crash(node, kind);
            }
        }
    }

    fn crash(&mut self, node: NodeId, kind: CrashKind) {
        let machine = Rc::clone(self.machine(node));
        if machine.state.get() == State::Down {
            return;
        }
        let host = host_name(node);
        let others: Vec<String> = self.others(node);
        if kind == CrashKind::PowerCut {
            // The connections end without notice: packets that the process still sends are lost. As a side effect,
            // this restores links that were interrupted before.
            others.iter().for_each(|other| self.sim.partition(host.as_str(), other.as_str()));
        }
        self.sim.crash(host.as_str());
        let connections = match kind {
            CrashKind::Process => ConnectionFault::Refused,
            CrashKind::PowerCut => ConnectionFault::Ignored,
        };
        set_connection_fault(&host, Some(connections));
        if kind == CrashKind::PowerCut {
            others.iter().for_each(|other| self.sim.repair(host.as_str(), other.as_str()));
        }
        machine.disk.borrow().crash(kind);
        machine.state.set(State::Down);
        self.pending.remove(&node);
        trace::count("crashed");
        let digest = machine.disk.borrow().digest();
        trace::note(&host, format_args!("{kind:?}, disk {digest:016x}"));
    }

    /// The names of all other machines, including clients.
    fn others(&self, node: NodeId) -> Vec<String> {
        let nodes = self.machines.iter().filter(|machine| machine.id != node);
        let nodes = nodes.map(|machine| host_name(machine.id));
        nodes.chain((0..self.stage.plan.client_hosts).map(|at| format!("clients-{at}"))).collect()
    }

    fn start(&mut self, node: NodeId) {
        let has_left = node == FORMER_NODE && self.stage.phase.get() > Phase::Setup;
        if has_left || self.mirror.as_ref().is_some_and(|mirror| mirror.is_destroyed(node)) {
            return;
        }
        let machine = Rc::clone(self.machine(node));
        match machine.state.get() {
            State::Down => {}
            // The process has exited. Its remaining tasks end now.
            State::Ended => {
                machine.disk.borrow().crash(CrashKind::Process);
            }
            State::Up | State::Starting | State::Stopping => return,
        }
        set_connection_fault(&host_name(node), None);
        machine.state.set(State::Starting);
        self.sim.bounce(host_name(node).as_str());
    }

    /// Restarts nodes whose orderly stop ends after the last fault.
    fn restart_stopped_nodes(&mut self) {
        for at in 0..self.machines.len() {
            let machine = &self.machines[at];
            if machine.state.get() == State::Ended {
                self.start(machine.id);
            }
        }
    }

    /// Ends all faults.
    fn heal(&mut self) {
        self.note("all faults end");
        let nodes = self.machines.iter().map(|machine| Host::Node(machine.id));
        let hosts: Vec<Host> =
            nodes.chain((0..self.stage.plan.client_hosts).map(Host::Clients)).collect();
        for (at, host) in hosts.iter().enumerate() {
            let (one, others) = (vec![*host], hosts[at + 1..].to_vec());
            self.apply(Fault::SlowLink { from: one.clone(), to: others.clone(), millis: 0 });
            self.apply(Fault::HealNetwork { from: one, to: others });
        }
        for at in 0..self.machines.len() {
            let machine = Rc::clone(&self.machines[at]);
            self.pending.remove(&machine.id);
            machine.disk.borrow().set_latency(self.stage.plan.disk);
            machine.disk.borrow().cancel_power_cut();
            set_connection_fault(&host_name(machine.id), None);
            self.start(machine.id);
        }
        self.stage.phase.set(if self.mirror.is_some() { Phase::Cutover } else { Phase::Healing });
    }
}
