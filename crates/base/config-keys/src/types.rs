//! Configuration key: name, type, default, validation rule, scope and synonyms.

use std::fmt;

/// The type of the values of a key, as in Kafka's `ConfigDef.Type`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigType {
    /// `true` or `false`, in any case.
    Bool,
    /// Any text.
    String,
    /// A 32-bit number.
    Int,
    /// A 16-bit number.
    Short,
    /// A 64-bit number.
    Long,
    /// A floating-point number; never NaN.
    Double,
    /// Strings separated by commas.
    List,
    /// The name of a Java class.
    Class,
    /// A secret, which is never shown.
    Password,
}

impl ConfigType {
    /// The type's number in DescribeConfigs.
    #[must_use]
    pub fn wire(self) -> i8 {
        match self {
            Self::Bool => 1,
            Self::String => 2,
            Self::Int => 3,
            Self::Short => 4,
            Self::Long => 5,
            Self::Double => 6,
            Self::List => 7,
            Self::Class => 8,
            Self::Password => 9,
        }
    }

    /// The name of the type in Kafka's error messages.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Bool => "BOOLEAN",
            Self::String => "STRING",
            Self::Int => "INT",
            Self::Short => "SHORT",
            Self::Long => "LONG",
            Self::Double => "DOUBLE",
            Self::List => "LIST",
            Self::Class => "CLASS",
            Self::Password => "PASSWORD",
        }
    }
}

impl fmt::Display for ConfigType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Validation rule of a key, in addition to its type. Limits are inclusive.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Check {
    /// No rule.
    Any,
    /// A minimum.
    AtLeast(i64),
    /// A minimum and a maximum.
    Between(f64, f64),
    /// 1 to 9, or -1 for the default of gzip.
    GzipLevel,
    /// One of these values.
    OneOf(&'static [&'static str]),
    /// One of these values, ignoring case.
    OneOfIgnoringCase(&'static [&'static str]),
    /// A list with only these elements.
    EachOf(&'static [&'static str]),
    /// A string that is not empty.
    NonEmpty,
    /// A [log filter](crate::is_log_filter).
    LogFilter,
    /// `*`, or a list of `partition:broker`.
    ThrottledReplicas,
    /// A list of `address:count`.
    AddressCounts,
    /// An [`OffsetReset`](crate::OffsetReset).
    OffsetReset,
    /// A [`TablePartitioning`](crate::TablePartitioning).
    TablePartitioning,
    /// A [`TableValueFormat`](crate::TableValueFormat).
    TableValueFormat,
}

/// Whether a broker key can be changed at run time, and for which brokers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DynamicScope {
    /// It can be set only at start.
    ReadOnly,
    /// Kafka changes it for single brokers. Here it is read-only, but tools can repeat its static value.
    Static,
    /// It can be changed for single brokers.
    PerBroker,
    /// It can be changed for single brokers and for the whole cluster.
    ClusterWide,
}

impl DynamicScope {
    /// Whether the key can be changed at run time.
    #[must_use]
    pub fn is_dynamic(self) -> bool {
        matches!(self, Self::PerBroker | Self::ClusterWide)
    }
}

/// A broker key with the default of a topic key or group key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Synonym {
    /// The broker key.
    pub name: &'static str,
    /// Factor that converts the unit of the broker key to that of the topic key: 3,600,000 from hours to
    /// milliseconds.
    pub factor: i64,
}

/// One configuration key.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ConfigKey {
    /// The name, as in Kafka.
    pub name: &'static str,
    /// The type of its values.
    pub config_type: ConfigType,
    /// The default value; `None` if there is none (null in Kafka).
    pub default: Option<&'static str>,
    /// The validation rule.
    pub check: Check,
    /// Whether it can be changed at run time. Topic keys can always be changed.
    pub scope: DynamicScope,
    /// For a topic or group key, the broker keys with its default, in order of precedence; empty for a broker key.
    pub synonyms: &'static [Synonym],
    /// Description for users, in one or two sentences.
    pub doc: &'static str,
}

impl ConfigKey {
    /// Whether the key has an effect. Otherwise it is only validated, and [`Self::doc`] gives the reason.
    #[must_use]
    pub fn has_effect(&self) -> bool {
        self.without_effect().is_none()
    }

    /// The reason why the key has no effect, to follow "because"; `None` if it has one.
    #[must_use]
    pub fn without_effect(&self) -> Option<&'static str> {
        self.doc.strip_prefix("Accepted for compatibility: ").map(|doc| doc.trim_end_matches('.'))
    }

    /// Whether the values are secrets, which are never shown.
    #[must_use]
    pub fn is_sensitive(&self) -> bool {
        self.config_type == ConfigType::Password
    }

    /// A value as tools and logs may show it; `None` for a secret.
    #[must_use]
    pub fn shown(&self, value: &str) -> Option<String> {
        let is_url = self.name.ends_with(".url") || self.name.ends_with(".endpoint");
        let shown = if is_url { without_credentials(value) } else { value.to_owned() };
        (!self.is_sensitive()).then_some(shown)
    }
}

/// A URL without its login and its query.
#[must_use]
pub fn without_credentials(url: &str) -> String {
    let Some((scheme, rest)) = url.split_once("://").filter(|(scheme, _)| *scheme != "file") else {
        return url.to_owned();
    };
    // A password can have unescaped slashes and question marks, so the last @ ends it.
    let address = rest.rsplit_once('@').map_or(rest, |(_, address)| address);
    let address = address.split_once('?').map_or(address, |(address, _)| address);
    format!("{scheme}://{address}")
}
