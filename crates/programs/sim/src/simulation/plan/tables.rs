//! Plan of a run with tables. They read the topics of the usual clients, and those of the tier that lose records.

use std::ops::Range;
use std::time::Duration;

use chronik_env::Rng;

use super::tier::{CACHED, EXPIRING, TRIMMED, UNCLEAN};
use super::{COMPACTED, Configs, Plan, TopicPlan, between, compacted};

/// The table of a topic. That of [`COMPACTED`] has the mode `latest`, and the others `append`.
#[derive(Clone, Debug)]
pub struct TablePlan {
    pub topic: &'static str,
    /// The settings that enable it.
    pub configs: Configs,
    /// Its pause, as times after the first fault. If that begins at zero, the table is created at its end.
    pub pause: Option<Range<Duration>>,
}

impl TablePlan {
    /// Whether the topic has records before it has a table.
    pub fn starts_late(&self) -> bool {
        self.pause.as_ref().is_some_and(|pause| pause.start.is_zero())
    }
}

impl Plan {
    /// Adds tables, and the compacted topic if it is missing.
    pub(super) fn add_tables(&mut self, rng: &Rng) {
        if !self.topics.iter().any(TopicPlan::is_compacted) {
            let fixed = self.topics[0].clone();
            let configs = [fixed.configs, compacted(rng)].concat();
            let name = COMPACTED.to_owned();
            let partitions = between(rng, 1, 2) as i32;
            self.topics.push(TopicPlan { name, partitions, configs, ..fixed });
        }
        let others = ["fixed-0", TRIMMED, EXPIRING, UNCLEAN, CACHED];
        let others = others.into_iter().filter(|_| rng.chance(0.7));
        let topics = [COMPACTED].into_iter().chain(others);
        self.tables = topics.map(|topic| table(&rng.fork(topic), topic, self.chaos)).collect();
        self.sizes.table_bytes = 1 << [16, 18, 26][rng.below(3) as usize];
    }
}

fn table(rng: &Rng, topic: &'static str, chaos: Duration) -> TablePlan {
    // The longest interval leaves records unread until retention and compaction would remove them.
    let interval_ms = [100, 300, 1_000, 3_000, 8_000][rng.below(5) as usize];
    let mut configs = vec![
        ("table.enable", "true".to_owned()),
        ("table.commit.interval.ms", interval_ms.to_string()),
        // An orphan stays until the snapshot of its generation has expired.
        ("table.history.ms", between(&rng.fork("history"), 0, 10_000).to_string()),
        // The values of the clients are not JSON.
        ("table.error.percent.max", "100".to_owned()),
    ];
    if topic != COMPACTED {
        let unit = ["day", "hour", "none"][rng.below(3) as usize];
        configs.push(("table.partition.by", unit.to_owned()));
    }
    let start_ms = if rng.chance(0.2) { 0 } else { rng.below(chaos.as_millis() as u64) };
    let end_ms = start_ms + between(rng, 500, 10_000);
    let pause = Duration::from_millis(start_ms)..Duration::from_millis(end_ms);
    TablePlan { topic, configs, pause: rng.chance(0.5).then_some(pause) }
}
