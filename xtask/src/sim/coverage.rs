//! Coverage of many runs of the simulator: the pairs of features that met, and the events that happened.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// Numbers of runs.
#[derive(Default)]
pub struct Coverage {
    pairs: BTreeMap<(String, String), u64>,
    events: BTreeMap<String, u64>,
}

impl Coverage {
    /// Adds the last line of a run, which ends with `mix=a,b event=count…`.
    pub fn add(&mut self, verdict: &str) {
        let Some((_, rest)) = verdict.rsplit_once(" mix=") else { return };
        let (mix, counts) = rest.split_once(' ').unwrap_or((rest, ""));
        for one in mix.split_terminator(',') {
            for other in mix.split_terminator(',') {
                *self.pairs.entry((one.to_owned(), other.to_owned())).or_default() += 1;
            }
        }
        for (event, _) in counts.split(' ').filter_map(|count| count.split_once('=')) {
            *self.events.entry(event.to_owned()).or_default() += 1;
        }
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: BTreeSet<&String> = self.pairs.keys().map(|(one, _)| one).collect();
        write!(f, "{:<14}", "seeds with")?;
        names.iter().try_for_each(|name| write!(f, "{name:>6.5}"))?;
        for (row, one) in names.iter().enumerate() {
            write!(f, "\n{one:<14}")?;
            for other in names.iter().take(row + 1) {
                let seeds = self.pairs.get(&((*one).clone(), (*other).clone()));
                write!(f, "{:>6}", seeds.unwrap_or(&0))?;
            }
        }
        let mut events: Vec<_> = self.events.iter().collect();
        events.sort_by_key(|(_, seeds)| **seeds);
        write!(f, "\nseeds with each event, the rarest first:")?;
        events.iter().try_for_each(|(event, seeds)| write!(f, " {event}={seeds}"))?;
        writeln!(f)
    }
}

#[cfg(test)]
mod tests {
    use super::Coverage;

    #[test]
    fn pairs_and_events_are_counted_once_for_each_seed() {
        let mut coverage = Coverage::default();
        coverage.add("SEED=1 passed trace=0f lines=9 mix=tier,damage acked=70 stale=2");
        coverage.add("SEED=2 FAILED: a=b trace=0e lines=9 mix=tier,mirror acked=50");
        coverage.add("SEED=3 FAILED: hangs");
        let expected = "seeds with     damag mirro  tier\n\
                        damage             1\n\
                        mirror             0     1\n\
                        tier               1     1     2\n\
                        seeds with each event, the rarest first: stale=1 acked=2\n";
        assert_eq!(coverage.to_string(), expected);
    }
}
