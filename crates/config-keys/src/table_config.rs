//! The settings of the table of a topic.

/// The rows of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TableMode {
    /// One for each record.
    Append,
    /// The last one of each key.
    Latest,
    /// The state after the change events of each key.
    Debezium,
}

impl TableMode {
    /// The value of `table.mode`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Append => "append",
            Self::Latest => "latest",
            Self::Debezium => "debezium",
        }
    }

    /// The mode with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        [Self::Append, Self::Latest, Self::Debezium].into_iter().find(|one| one.name() == name)
    }

    /// Whether a record replaces the row of its key.
    #[must_use]
    pub fn is_keyed(self) -> bool {
        self != Self::Append
    }
}

/// The partitions of a table, by the timestamps of its records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TablePartitioning {
    /// One for each day in UTC.
    Day,
    /// One for each hour.
    Hour,
    /// No partitions.
    None,
}

impl TablePartitioning {
    /// The value of `table.partition.by`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Day => "day",
            Self::Hour => "hour",
            Self::None => "none",
        }
    }

    /// The partitioning with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        [Self::Day, Self::Hour, Self::None].into_iter().find(|one| one.name() == name)
    }
}

/// The topic keys `table.*`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TableConfig {
    /// `table.enable`.
    pub enable: bool,
    /// The mode of a new table.
    pub mode: TableMode,
    /// The partitions of a new table with the mode `append`.
    pub partition_by: TablePartitioning,
    /// `table.commit.interval.ms`.
    pub commit_interval_ms: i64,
    /// `table.retention.ms`.
    pub retention_ms: i64,
}
