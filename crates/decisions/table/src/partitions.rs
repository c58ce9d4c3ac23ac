//! The partitions of a table, and their limit.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

use chronik_config_keys::PartitionTransform;

use crate::{Content, State};

pub(crate) const DAY_MS: i64 = 86_400_000;
const HOUR_MS: i64 = 3_600_000;
/// Each partition has files of its own, so random times or unique values would make a file of each row.
const TIMES_MAX: usize = 10_000;
const VALUES_MAX: usize = 1_000;
/// Times of this age get their partitions also beyond the limit, so an old table continues.
const RECENT_MS: i64 = 366 * DAY_MS;

/// The value that all rows of a file share.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Partition {
    /// Days or hours since 1970.
    Time(i32),
    Long(i64),
    Boolean(bool),
    Text(Arc<str>),
}

impl Partition {
    pub fn of_time(time_ms: i64, transform: PartitionTransform) -> Option<Self> {
        i32::try_from(time_ms.div_euclid(length_ms(transform)?)).ok().map(Self::Time)
    }

    pub fn end_ms(&self, transform: PartitionTransform) -> Option<i64> {
        let Self::Time(number) = self else { return None };
        Some((i64::from(*number) + 1) * length_ms(transform)?)
    }
}

fn length_ms(transform: PartitionTransform) -> Option<i64> {
    match transform {
        PartitionTransform::Day => Some(DAY_MS),
        PartitionTransform::Hour => Some(HOUR_MS),
        PartitionTransform::Identity => None,
    }
}

/// The partitions that have files.
pub(crate) struct KnownPartitions {
    all: BTreeSet<Partition>,
    pub limit: usize,
    recent: Option<RangeInclusive<Partition>>,
}

impl KnownPartitions {
    pub fn of(state: &State, transform: Option<PartitionTransform>, now_ms: i64) -> Self {
        let at = |time_ms| Partition::of_time(time_ms, transform?);
        let recent = at(now_ms - RECENT_MS).zip(at(now_ms + DAY_MS));
        Self {
            all: state.files(Content::Data).filter_map(|file| file.partition.clone()).collect(),
            limit: if transform == Some(PartitionTransform::Identity) {
                VALUES_MAX
            } else {
                TIMES_MAX
            },
            recent: recent.map(|(first, last)| first..=last),
        }
    }

    pub fn is_full(&self) -> bool {
        self.all.len() >= self.limit
    }

    /// Whether a row can have this partition.
    pub fn admit(&mut self, partition: &Partition) -> bool {
        if self.all.contains(partition) {
            return true;
        }
        let is_recent = self.recent.as_ref().is_some_and(|recent| recent.contains(partition));
        if self.is_full() && !is_recent {
            return false;
        }
        self.all.insert(partition.clone());
        true
    }
}
