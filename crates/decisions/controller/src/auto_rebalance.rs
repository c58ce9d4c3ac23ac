//! Automatic moves of replicas (`auto.partition.rebalance.enable`): a new broker receives its share, and the replicas of
//! a dead broker are replaced.
//!
//! The state of each broker is a configuration key, so the next controller continues where this one stops:
//!
//! ```text
//!  first registration ──► waiting ──► moving ──► (none)
//!                          ▲  ▲ └───► partly-moving ─┐   more moves than one round starts
//!                          │  └──────────────────────┘
//!  dead for long ──► replacing                           it receives its share again if it returns
//! ```
//!
//! **Invariants**
//! - No partition loses a replica without a replacement.
//! - A drained broker stays empty, unless it replaces a dead one.
//! - The throttle keys belong to the operator. Brokers limit their new replicas by themselves, while
//!   [`has_automatic_moves`] holds.
//! - Timers start again at each activation, so a broker is never replaced too early.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chronik_metadata::{ConfigResource, MetadataImage};
use chronik_planner::{Broker, Goal, Partition, State};
use chronik_types::{BrokerId, Monotonic};

use crate::handlers::{
    AlterPartitionReassignments, ReassignPartition, config_record, reassign_all,
};
use crate::metadata_update::MetadataUpdate;
use crate::options::Options;

/// The key of a broker that contains its [`RebalanceState`].
pub const REBALANCE_STATE: &str = "auto.partition.rebalance.state";
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The moves of one round share an entry of the metadata log.
const MOVES_MAX: usize = 10_000;

/// The part of a broker in automatic moves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RebalanceState {
    /// It receives its share when it is active.
    Waiting,
    /// It is receiving its share.
    Moving,
    /// It is receiving a part of its share.
    PartlyMoving,
    /// It is dead, and other brokers are receiving its replicas.
    Replacing,
}

impl RebalanceState {
    /// The state of a broker.
    #[must_use]
    pub fn of(image: &MetadataImage, id: BrokerId) -> Option<Self> {
        let configs = image.configs(&ConfigResource::Broker(id));
        let name = configs.get(REBALANCE_STATE)?.trim();
        let all = [Self::Waiting, Self::Moving, Self::PartlyMoving, Self::Replacing];
        all.into_iter().find(|state| state.name() == name)
    }

    fn name(self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::Moving => "moving",
            Self::PartlyMoving => "partly-moving",
            Self::Replacing => "replacing",
        }
    }
}

/// The timers of one activation.
#[derive(Debug, Default)]
pub(crate) struct AutoRebalance {
    check_at: Monotonic,
    /// The active brokers at the last check.
    active: BTreeSet<BrokerId>,
    /// The time at which that set last changed.
    active_changed_at: Monotonic,
    inactive_since: BTreeMap<BrokerId, Monotonic>,
    /// The last search for replacements.
    replaced_at: Option<Monotonic>,
}

/// Marks a broker that has registered for the first time.
pub(crate) fn on_new_broker(options: &Options, update: &mut MetadataUpdate, id: BrokerId) {
    if update.image().partition_count() > 0 && is_enabled(options, update.image()) {
        set_state(update, id, Some(RebalanceState::Waiting));
    }
}

fn is_enabled(options: &Options, image: &MetadataImage) -> bool {
    options.dynamic_flag(image, "auto.partition.rebalance.enable")
}

/// Whether moves that the controller has started are in progress.
#[must_use]
pub fn has_automatic_moves(image: &MetadataImage) -> bool {
    let mut states = image.brokers().filter_map(|broker| RebalanceState::of(image, broker.id));
    states.any(|state| state != RebalanceState::Waiting)
}

impl AutoRebalance {
    pub(crate) fn new(now: Monotonic) -> Self {
        Self { check_at: now.after(CHECK_INTERVAL), ..Self::default() }
    }

    pub(crate) fn next_deadline(&self) -> Monotonic {
        self.check_at
    }

    /// Starts the moves that are due. Returns true if moves have ended, so that their leaders can be elected.
    pub(crate) fn on_deadline(
        &mut self,
        options: &Options,
        update: &mut MetadataUpdate,
        now: Monotonic,
    ) -> bool {
        if now < self.check_at {
            return false;
        }
        self.check_at = now.after(CHECK_INTERVAL);

        self.observe(update.image(), now);
        if finish_moves(update) {
            return true;
        }
        if !is_enabled(options, update.image()) {
            return false;
        }

        let configured_time = |key| {
            let millis = options.dynamic_number(update.image(), key)?;
            u64::try_from(millis).ok().map(Duration::from_millis)
        };
        let delay = configured_time("auto.partition.rebalance.delay.ms").unwrap_or_default();
        let dead_after =
            configured_time("auto.partition.rebalance.dead.broker.ms").unwrap_or(Duration::MAX);

        let dead = self.inactive_since.iter().filter(|(_, since)| now.since(**since) >= dead_after);
        let dead: BTreeSet<BrokerId> = dead.map(|(id, _)| *id).collect();
        // The loss of half of the brokers is more likely a fault of the network, and would overload the others.
        let has_majority = self.active.len() > self.inactive_since.len();
        let is_due = self.replaced_at.is_none_or(|at| now.since(at) >= delay);
        if !dead.is_empty() && has_majority && is_due {
            self.replaced_at = Some(now);
            replace_dead_brokers(options, update, &dead);
        }

        if now.since(self.active_changed_at) >= delay {
            fill_waiting_brokers(options, update);
        }
        false
    }

    fn observe(&mut self, image: &MetadataImage, now: Monotonic) {
        let (active, inactive): (BTreeSet<_>, BTreeSet<_>) =
            image.brokers().map(|broker| broker.id).partition(|id| image.is_active(*id));
        if active != self.active {
            self.active = active;
            self.active_changed_at = now;
        }

        self.inactive_since.retain(|id, _| inactive.contains(id));
        for id in inactive {
            self.inactive_since.entry(id).or_insert(now);
        }
    }
}

/// Advances the states of the brokers when all moves have ended. Returns whether it did.
fn finish_moves(update: &mut MetadataUpdate) -> bool {
    let image = update.image();
    let state = |id| Some((id, RebalanceState::of(image, id)?));
    let mut busy: Vec<_> = image.brokers().filter_map(|broker| state(broker.id)).collect();
    busy.retain(|(_, state)| *state != RebalanceState::Waiting);
    if busy.is_empty() || image.partitions().any(|(_, _, partition)| partition.is_reassigning()) {
        return false;
    }

    let image = image.clone();
    for (id, state) in busy {
        let has_share = state == RebalanceState::Moving && image.is_active(id);
        let next = if has_share { None } else { Some(RebalanceState::Waiting) };
        set_state(update, id, next);
    }
    true
}

/// Gives the waiting brokers their share, when nothing else moves and all brokers with replicas are active and have space.
fn fill_waiting_brokers(options: &Options, update: &mut MetadataUpdate) {
    let image = update.image();
    let is_waiting = |id: &BrokerId| {
        image.is_active(*id)
            && RebalanceState::of(image, *id) == Some(RebalanceState::Waiting)
            && !image.is_cordoned(*id)
    };
    let waiting: Vec<_> = image.brokers().map(|broker| broker.id).filter(is_waiting).collect();
    if waiting.is_empty() {
        return;
    }

    let mut used = BTreeSet::from_iter(waiting.iter().copied());
    for (_, _, partition) in image.partitions() {
        if partition.is_reassigning() {
            return;
        }
        used.extend(partition.replicas.iter().copied());
    }
    if !used.iter().all(|id| image.accepts_records(*id)) {
        return;
    }

    let state = |id| {
        if used.contains(&id) && !image.is_cordoned(id) { State::Active } else { State::Absent }
    };
    let moves = plan(image, state, Goal::Even);
    let state = match moves.len() {
        0 => None,
        1..=MOVES_MAX => Some(RebalanceState::Moving),
        _ => Some(RebalanceState::PartlyMoving),
    };
    start_moves(options, update, moves);
    for id in waiting {
        set_state(update, id, state);
    }
}

fn replace_dead_brokers(options: &Options, update: &mut MetadataUpdate, dead: &BTreeSet<BrokerId>) {
    let image = update.image().clone();
    let state = |id| match image.accepts_records(id) && !image.is_cordoned(id) {
        true => State::Active,
        false if dead.contains(&id) => State::Leaving,
        false => State::Absent,
    };
    let moves = plan(&image, state, Goal::Required);
    if moves.is_empty() {
        return;
    }
    start_moves(options, update, moves);

    let all = update.image().partitions();
    let removed: BTreeSet<_> =
        all.flat_map(|(_, _, partition)| partition.removing_replicas().to_vec()).collect();
    for id in dead.intersection(&removed) {
        set_state(update, *id, Some(RebalanceState::Replacing));
    }
}

/// The moves that keep the number of replicas and have a leader to copy from. The controller does not know sizes.
fn plan(
    image: &MetadataImage,
    state: impl Fn(BrokerId) -> State,
    goal: Goal,
) -> Vec<ReassignPartition> {
    let brokers = image.brokers().map(|broker| Broker {
        id: broker.id.0,
        rack: broker.rack.clone(),
        state: state(broker.id),
    });

    let mut names = Vec::new();
    let mut partitions = Vec::new();
    for (number, topic) in image.topics_by_name().enumerate() {
        for (index, partition) in
            topic.partitions.iter().filter(|(_, partition)| image.is_active(partition.leader))
        {
            let mut replicas = partition.replicas.to_wire();
            replicas.retain(|id| !partition.removing_replicas().contains(&BrokerId(*id)));
            names.push((&topic.name, index, replicas.len()));
            let is_fixed = partition.is_reassigning();
            partitions.push(Partition { topic: number, replicas, is_fixed, ..Default::default() });
        }
    }
    let moves = chronik_planner::plan(&brokers.collect::<Vec<_>>(), &partitions, goal);

    let mut reassignments = Vec::new();
    for planned in moves {
        let Some(&(topic, partition, replica_count)) = names.get(planned.partition) else {
            continue;
        };
        // Each replica that a move removes must have a replacement.
        if planned.replicas.len() == replica_count {
            reassignments.push(ReassignPartition {
                topic: topic.to_string(),
                partition,
                replicas: Some(planned.replicas.into_iter().map(BrokerId).collect()),
            });
        }
    }
    reassignments
}

fn start_moves(
    options: &Options,
    update: &mut MetadataUpdate,
    mut partitions: Vec<ReassignPartition>,
) {
    if partitions.is_empty() {
        return;
    }

    partitions.truncate(MOVES_MAX);
    let request =
        AlterPartitionReassignments { partitions, allow_replication_factor_change: false };
    reassign_all(options, update, &request);
}

fn set_state(update: &mut MetadataUpdate, id: BrokerId, state: Option<RebalanceState>) {
    if RebalanceState::of(update.image(), id) != state {
        let name = state.map(|state| state.name().to_owned());
        update.push(config_record(&ConfigResource::Broker(id), REBALANCE_STATE, name.as_ref()));
    }
}

#[cfg(test)]
mod tests;
