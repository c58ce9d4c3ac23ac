//! Planner: the moves of replicas that drain a broker, change the number of replicas or even out a cluster. Pure: the
//! same input has the same plan. The command line, the console and the controller use it.
//!
//! A plan is made in steps, and no step undoes the result of an earlier one:
//!
//! ```text
//!  required   replace the replicas of leaving brokers; add and remove replicas
//!  racks      spread the replicas of each partition over the racks
//!  replicas   move replicas until no broker can pass one to a broker with two less
//!  bytes      exchange large replicas for small ones
//!  leaders    reorder replicas until no broker can pass a leadership to a broker with two less
//! ```
//!
//! Each step first redirects the copies that are planned already, which costs nothing.
//!
//! **Invariants**
//! - Only active brokers receive replicas, and no broker has two replicas of a partition.
//! - A partition has fewer replicas than requested only if no active broker is left for it.
//!
//! **Not here:** reading the cluster and carrying out the plan (`chronik-admin`, `chronik-controller`).

mod bytes;
mod counts;
mod layout;
mod required;

use counts::Share;
use layout::Layout;

/// Kafka's limit for the value of a configuration key.
const VALUE_CHARS_MAX: usize = i16::MAX as usize;

/// A broker. Those that occur only in the replicas of partitions are [`State::Absent`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broker {
    /// The ID.
    pub id: i32,
    /// The location. All brokers without one count as one rack.
    pub rack: Option<String>,
    /// Its part in the plan.
    pub state: State,
}

/// The part of a broker in a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// It gives and receives replicas.
    Active,
    /// It receives no replicas, and its partitions move only if they must.
    Absent,
    /// All its replicas move to other brokers.
    Leaving,
}

/// A partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Partition {
    /// A number for its topic. The partitions of a topic follow each other.
    pub topic: usize,
    /// The brokers with a replica; the first is the preferred leader.
    pub replicas: Vec<i32>,
    /// The replicas that are not in sync. They are the first to be removed.
    pub out_of_sync: Vec<i32>,
    /// The size of one replica.
    pub bytes: u64,
    /// Whether it moves only if it must, for example because it is moving already.
    pub is_fixed: bool,
    /// The requested number of replicas, if it changes.
    pub replica_count: Option<usize>,
}

/// The extent of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Goal {
    /// Only the copies that leaving brokers and new numbers of replicas require.
    Required,
    /// Also those that even out racks, replicas and bytes, and even leaders.
    Even,
}

/// The future replicas of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    /// The position of the partition in the input.
    pub partition: usize,
    /// The brokers; the first is the preferred leader.
    pub replicas: Vec<i32>,
}

/// The partitions whose replicas change, in the order of the input.
#[must_use]
pub fn plan(brokers: &[Broker], partitions: &[Partition], goal: Goal) -> Vec<Move> {
    let mut layout = Layout::new(brokers, partitions);
    required::apply(&mut layout, partitions, goal);
    counts::even_out(&mut layout, Share::PlannedCopies);
    match goal {
        Goal::Required => {
            bytes::even_out(&mut layout, goal);
            counts::even_out(&mut layout, Share::ReplacedLeaders);
        }
        Goal::Even => {
            counts::even_out(&mut layout, Share::Replicas);
            bytes::even_out(&mut layout, goal);
            counts::even_out(&mut layout, Share::MovingLeaders);
            counts::even_out(&mut layout, Share::Leaders);
        }
    }
    layout.moves()
}

/// The value of the topic keys `leader.replication.throttled.replicas` and `follower.replication.throttled.replicas` for
/// pairs of a partition index and a broker. A list that would be too long becomes `*`.
#[must_use]
pub fn throttled_replicas(replicas: &[(i32, i32)]) -> String {
    let each = replicas.iter().map(|(partition, broker)| format!("{partition}:{broker}"));
    let list = each.collect::<Vec<_>>().join(",");
    if list.len() > VALUE_CHARS_MAX { "*".to_owned() } else { list }
}

#[cfg(test)]
mod tests;
