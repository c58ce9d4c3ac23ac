//! The setting `min.insync.replicas`, and the number of in-sync replicas that it demands of a partition.

/// The value of `min.insync.replicas` for a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MinIsr {
    /// No value is set. An acknowledged record is on two disks, wherever that still lets one replica fail.
    Unset,
    /// A value that is set for the topic or for the cluster.
    Set(usize),
}

impl MinIsr {
    /// The key, for topics and for brokers.
    pub const KEY: &str = "min.insync.replicas";

    /// The number of in-sync replicas that `acks=all` needs in a partition with this number of replicas.
    #[must_use]
    pub fn of(self, replicas: usize) -> usize {
        self.shown(replicas).min(replicas)
    }

    /// The value that clients see for a topic with this number of replicas.
    #[must_use]
    pub fn shown(self, replicas: usize) -> usize {
        match self {
            Self::Set(value) => value,
            Self::Unset if replicas >= 3 => 2,
            Self::Unset => 1,
        }
    }

    /// The same setting with a lower bound.
    #[must_use]
    pub fn at_least(self, lowest: usize) -> Self {
        match self {
            Self::Set(value) => Self::Set(value.max(lowest)),
            Self::Unset if lowest > 1 => Self::Set(lowest),
            Self::Unset => Self::Unset,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn minimums(setting: MinIsr) -> [usize; 4] {
        [1, 2, 3, 5].map(|replicas| setting.of(replicas))
    }

    #[test]
    fn an_unset_value_is_two_from_three_replicas_on() {
        assert_eq!(minimums(MinIsr::Unset), [1, 1, 2, 2]);
    }

    #[test]
    fn a_set_value_is_limited_only_by_the_replicas() {
        assert_eq!(minimums(MinIsr::Set(1)), [1, 1, 1, 1]);
        assert_eq!(minimums(MinIsr::Set(4)), [1, 2, 3, 4]);
    }

    #[test]
    fn a_lower_bound_never_lowers_the_minimum() {
        assert_eq!(minimums(MinIsr::Unset.at_least(1)), [1, 1, 2, 2]);
        assert_eq!(minimums(MinIsr::Unset.at_least(2)), [1, 2, 2, 2]);
        assert_eq!(minimums(MinIsr::Set(3).at_least(2)), [1, 2, 3, 3]);
    }
}
