//! The settings of the table of a topic.

use std::fmt;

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
        [Self::Append, Self::Latest, Self::Debezium].into_iter().find(|mode| mode.name() == name)
    }

    /// Whether a record replaces the row of its key.
    #[must_use]
    pub fn is_keyed(self) -> bool {
        self != Self::Append
    }
}

/// The function that gives the partition of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionTransform {
    /// The day in UTC.
    Day,
    /// The hour.
    Hour,
    /// The value itself.
    Identity,
}

impl PartitionTransform {
    /// Its name in Iceberg and in `table.partition.by`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Day => "day",
            Self::Hour => "hour",
            Self::Identity => "identity",
        }
    }

    /// The transform with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        [Self::Day, Self::Hour, Self::Identity]
            .into_iter()
            .find(|transform| transform.name() == name)
    }
}

/// The value of `table.partition.by`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum TablePartitioning {
    /// No partitions.
    #[default]
    None,
    /// By the day or hour of the timestamps of the records.
    Timestamp(PartitionTransform),
    /// By the column with this name, which is in lower case.
    Column(PartitionTransform, String),
}

impl TablePartitioning {
    /// `None` for an invalid value.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let Some((transform, rest)) = text.split_once('(') else {
            return match text {
                "day" => Some(Self::Timestamp(PartitionTransform::Day)),
                "hour" => Some(Self::Timestamp(PartitionTransform::Hour)),
                "none" => Some(Self::None),
                _ => None,
            };
        };
        let transform = PartitionTransform::named(transform.trim())?;
        let column = rest.strip_suffix(')')?.trim().to_ascii_lowercase();

        // The name is also that of a field in the Avro schema of manifests.
        let is_valid = column.starts_with(|first: char| !first.is_ascii_digit())
            && column.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
            && !column.starts_with("_kafka_");
        is_valid.then_some(Self::Column(transform, column))
    }

    /// `None` without partitions.
    #[must_use]
    pub fn transform(&self) -> Option<PartitionTransform> {
        match self {
            Self::None => None,
            Self::Timestamp(transform) | Self::Column(transform, _) => Some(*transform),
        }
    }
}

impl fmt::Display for TablePartitioning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::None => f.write_str("none"),
            Self::Timestamp(transform) => f.write_str(transform.name()),
            Self::Column(transform, column) => write!(f, "{}({column})", transform.name()),
        }
    }
}

/// The value of `table.value.format`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum TableValueFormat {
    /// As [`Self::Json`], but the envelope of Kafka Connect also stays in the columns `schema` and `payload`.
    #[default]
    Auto,
    /// A value without a schema ID is JSON, with or without that envelope.
    Json,
    /// Each value is UTF-8.
    Text,
    /// Values are not decoded.
    Binary,
    /// A value without a schema ID is this message of the newest schema, or its first one.
    Protobuf(Option<String>),
}

impl TableValueFormat {
    /// `None` for an invalid value.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        match text {
            "auto" => Some(Self::Auto),
            "json" => Some(Self::Json),
            "text" => Some(Self::Text),
            "binary" => Some(Self::Binary),
            "protobuf" => Some(Self::Protobuf(None)),
            _ => {
                let message = text.strip_prefix("protobuf:")?.trim();
                (!message.is_empty()).then(|| Self::Protobuf(Some(message.to_owned())))
            }
        }
    }
}

/// The topic keys `table.*`.
#[derive(Clone, Debug, PartialEq)]
pub struct TableConfig {
    /// `table.enable`.
    pub enable: bool,
    /// The mode of a new table.
    pub mode: TableMode,
    /// The partitions of a new table with the mode `append`.
    pub partition_by: TablePartitioning,
    /// `table.value.format`.
    pub value_format: TableValueFormat,
    /// `table.commit.interval.ms`.
    pub commit_interval_ms: i64,
    /// `table.retention.ms`.
    pub retention_ms: i64,
    /// `table.history.ms`.
    pub history_ms: i64,
    /// `table.error.percent.max`.
    pub error_percent_max: f64,
    /// `table.accepted.columns`.
    pub accepted_columns: Vec<String>,
}
