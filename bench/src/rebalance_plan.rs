//! CPU time and quality of rebalance plans, without a broker.

use chronik_planner::{Broker, Goal, Partition, State, plan};

use crate::failed::Failed;
use crate::stats::cpu_time;

#[derive(Clone, Copy, clap::Args)]
pub struct Load {
    /// Partitions, each with three replicas.
    #[arg(long, default_value_t = 100_000)]
    partitions: usize,
}

const REPLICAS: usize = 3;
const PARTITIONS_PER_TOPIC: usize = 20;
/// The brokers before and after, and the racks. Broker `n` is in rack `n % racks`.
const CLUSTERS: [(usize, usize, usize); 5] =
    [(3, 4, 1), (9, 12, 3), (9, 10, 3), (30, 60, 1), (90, 99, 3)];

pub fn run(load: Load) -> Result<(), Failed> {
    println!("{} partitions with {REPLICAS} replicas, 1 MB to 4 GB each", load.partitions);
    println!("brokers   racks     time   copies  necessary  ratio  leaders min-max  GB min-max");
    for (before, after, racks) in CLUSTERS {
        let broker = |id: usize| Broker {
            id: id as i32,
            rack: Some((id % racks).to_string()),
            state: State::Active,
        };
        let brokers: Vec<_> = (0..after).map(broker).collect();
        let mut partitions: Vec<_> = (0..load.partitions).map(|n| partition(n, before)).collect();
        let necessary = necessary_copies(&partitions, after, racks);
        let begin = cpu_time();
        let moves = plan(&brokers, &partitions, Goal::Even);
        let millis = (cpu_time() - begin).as_secs_f64() * 1e3;
        let mut copies = 0;
        for one in moves {
            let replicas = &mut partitions[one.partition].replicas;
            copies += one.replicas.iter().filter(|id| !replicas.contains(id)).count();
            *replicas = one.replicas;
        }
        if necessary_copies(&partitions, after, racks) > 0 {
            return Err(Failed(format!("the plan leaves {after} brokers uneven")));
        }
        let (mut leaders, mut bytes) = (vec![0; after], vec![0; after]);
        for one in &partitions {
            leaders[one.replicas[0] as usize] += 1;
            one.replicas.iter().for_each(|id| bytes[*id as usize] += one.bytes);
        }
        let range = |all: &[u64], unit: u64| {
            let (min, max) = (all.iter().min().unwrap_or(&0), all.iter().max().unwrap_or(&0));
            format!("{}-{}", min / unit, max / unit)
        };
        println!(
            "{before:>2} -> {after:<3} {racks:>5} {millis:>5.0} ms {copies:>8} {necessary:>10} {:>6.3}  {:>15}  {}",
            copies as f64 / necessary.max(1) as f64,
            range(&leaders, 1),
            range(&bytes, 1_000_000_000),
        );
    }
    Ok(())
}

/// Consecutive brokers from a pseudo-random one on. The partitions of a topic have the same size.
fn partition(number: usize, brokers: usize) -> Partition {
    let hash =
        |value: usize| ((value as u64 + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 33) as usize;
    let topic = number / PARTITIONS_PER_TOPIC;
    let first = hash(topic) + number;
    Partition {
        topic,
        replicas: (0..REPLICAS).map(|replica| ((first + replica) % brokers) as i32).collect(),
        bytes: 1_000_000 << (hash(hash(topic)) % 13),
        ..Partition::default()
    }
}

/// The replicas above the even share of their brokers. With three racks, each rack has one replica of every partition.
fn necessary_copies(partitions: &[Partition], brokers: usize, racks: usize) -> usize {
    let mut loads = vec![0; brokers];
    partitions.iter().flat_map(|one| &one.replicas).for_each(|id| loads[*id as usize] += 1);
    let surplus = |rack| {
        let mut loads: Vec<usize> = loads.iter().copied().skip(rack).step_by(racks).collect();
        loads.sort_unstable_by(|a, b| b.cmp(a));
        let (total, count) = (loads.iter().sum::<usize>(), loads.len());
        let share = |rank| total / count + usize::from(rank < total % count);
        loads.iter().enumerate().map(|(rank, load)| load.saturating_sub(share(rank))).sum::<usize>()
    };
    (0..racks).map(surplus).sum()
}
