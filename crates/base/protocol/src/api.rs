//! Supported APIs and their versions. Version negotiation, header versions and message schemas use
//! this table.

/// The versions of one API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Api {
    /// The lowest supported version.
    pub min: i16,
    /// The highest supported version.
    pub max: i16,
    /// The lowest version in ApiVersions responses. Differs from `min` only if clients derive the
    /// support of a feature from an old version.
    pub advertised_min: i16,
    /// The first flexible version (KIP-482); `None` if there is none.
    pub flexible_from: Option<i16>,
}

impl Api {
    const fn new(min: i16, max: i16, flexible_from: Option<i16>) -> Self {
        Self { min, max, advertised_min: min, flexible_from }
    }

    /// librdkafka compresses only if the broker advertises Produce versions 0 to 2. Kafka 4 therefore
    /// advertises version 0, although it supports only 3 and later (KAFKA-18659).
    const fn advertised_from(self, advertised_min: i16) -> Self {
        Self { advertised_min, ..self }
    }

    /// Whether `version` is supported.
    #[must_use]
    pub const fn supports(&self, version: i16) -> bool {
        self.min <= version && version <= self.max
    }
}

macro_rules! apis {
    (
        { $($kafka:ident = $kafka_key:literal: $kafka_api:expr;)+ }
        private { $($private:ident = $private_key:literal: $private_api:expr;)+ }
    ) => {
        apis! { $($kafka = $kafka_key: $kafka_api;)+ $($private = $private_key: $private_api;)+ }

        /// The supported APIs of Kafka, ordered by key, as listed in ApiVersions responses.
        pub const SUPPORTED_APIS: &[(ApiKey, Api)] = &[$((ApiKey::$kafka, $kafka_api),)+];

        impl ApiKey {
            /// Whether only Chronik has this API. ApiVersions responses do not list it.
            #[must_use]
            pub const fn is_private(self) -> bool {
                matches!(self, $(Self::$private)|+)
            }
        }
    };
    ($($name:ident = $key:literal: $api:expr;)+) => {
        /// A supported API. Variants have the names of Kafka's `ApiKeys`.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(i16)]
        #[allow(missing_docs, reason = "see Kafka's documentation")]
        pub enum ApiKey {
            $($name = $key,)+
        }

        impl ApiKey {
            /// All APIs, ordered by key.
            pub const ALL: &[Self] = &[$(Self::$name,)+];

            /// The position in [`Self::ALL`].
            #[must_use]
            pub const fn index(self) -> usize {
                enum Index {
                    $($name,)+
                }
                match self {
                    $(Self::$name => Index::$name as usize,)+
                }
            }

            /// The API with this key; `None` if it is not supported.
            #[must_use]
            pub const fn from_i16(key: i16) -> Option<Self> {
                match key {
                    $($key => Some(Self::$name),)+
                    _ => None,
                }
            }

            /// The name of the API.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$name => stringify!($name),)+
                }
            }

            /// The supported versions.
            #[must_use]
            pub const fn api(self) -> Api {
                match self {
                    $(Self::$name => $api,)+
                }
            }
        }
    };
}

// The stable versions of Kafka 4.4.
apis! {{
    Produce = 0: Api::new(3, 13, Some(9)).advertised_from(0);
    Fetch = 1: Api::new(4, 18, Some(12));
    ListOffsets = 2: Api::new(1, 11, Some(6));
    Metadata = 3: Api::new(0, 13, Some(9));
    OffsetCommit = 8: Api::new(2, 10, Some(8));
    OffsetFetch = 9: Api::new(1, 10, Some(6));
    FindCoordinator = 10: Api::new(0, 6, Some(3));
    JoinGroup = 11: Api::new(0, 9, Some(6));
    Heartbeat = 12: Api::new(0, 4, Some(4));
    LeaveGroup = 13: Api::new(0, 5, Some(4));
    SyncGroup = 14: Api::new(0, 5, Some(4));
    DescribeGroups = 15: Api::new(0, 6, Some(5));
    ListGroups = 16: Api::new(0, 5, Some(3));
    SaslHandshake = 17: Api::new(0, 1, None);
    ApiVersions = 18: Api::new(0, 5, Some(3));
    CreateTopics = 19: Api::new(2, 7, Some(5));
    DeleteTopics = 20: Api::new(1, 6, Some(4));
    DeleteRecords = 21: Api::new(0, 2, Some(2));
    InitProducerId = 22: Api::new(0, 5, Some(2));
    OffsetForLeaderEpoch = 23: Api::new(2, 4, Some(4));
    AddPartitionsToTxn = 24: Api::new(0, 5, Some(3));
    AddOffsetsToTxn = 25: Api::new(0, 4, Some(3));
    EndTxn = 26: Api::new(0, 5, Some(3));
    WriteTxnMarkers = 27: Api::new(1, 2, Some(1));
    TxnOffsetCommit = 28: Api::new(0, 6, Some(3));
    DescribeAcls = 29: Api::new(1, 3, Some(2));
    CreateAcls = 30: Api::new(1, 3, Some(2));
    DeleteAcls = 31: Api::new(1, 3, Some(2));
    DescribeConfigs = 32: Api::new(1, 4, Some(4));
    AlterConfigs = 33: Api::new(0, 2, Some(2));
    AlterReplicaLogDirs = 34: Api::new(1, 2, Some(2));
    DescribeLogDirs = 35: Api::new(1, 5, Some(2));
    SaslAuthenticate = 36: Api::new(0, 2, Some(2));
    CreatePartitions = 37: Api::new(0, 3, Some(2));
    DeleteGroups = 42: Api::new(0, 3, Some(2));
    ElectLeaders = 43: Api::new(0, 2, Some(2));
    IncrementalAlterConfigs = 44: Api::new(0, 1, Some(1));
    AlterPartitionReassignments = 45: Api::new(0, 1, Some(0));
    ListPartitionReassignments = 46: Api::new(0, 0, Some(0));
    OffsetDelete = 47: Api::new(0, 0, None);
    DescribeClientQuotas = 48: Api::new(0, 1, Some(1));
    AlterClientQuotas = 49: Api::new(0, 1, Some(1));
    DescribeUserScramCredentials = 50: Api::new(0, 0, Some(0));
    AlterUserScramCredentials = 51: Api::new(0, 0, Some(0));
    DescribeQuorum = 55: Api::new(0, 2, Some(0));
    UpdateFeatures = 57: Api::new(0, 2, Some(0));
    DescribeCluster = 60: Api::new(0, 2, Some(0));
    DescribeProducers = 61: Api::new(0, 0, Some(0));
    UnregisterBroker = 64: Api::new(0, 0, Some(0));
    DescribeTransactions = 65: Api::new(0, 0, Some(0));
    ListTransactions = 66: Api::new(0, 2, Some(0));
    ConsumerGroupHeartbeat = 68: Api::new(0, 1, Some(0));
    ConsumerGroupDescribe = 69: Api::new(0, 1, Some(0));
    ListConfigResources = 74: Api::new(0, 1, Some(0));
    DescribeTopicPartitions = 75: Api::new(0, 0, Some(0));
    ShareGroupHeartbeat = 76: Api::new(1, 1, Some(0));
    ShareGroupDescribe = 77: Api::new(1, 1, Some(0));
    ShareFetch = 78: Api::new(1, 2, Some(0));
    ShareAcknowledge = 79: Api::new(1, 2, Some(0));
    AddRaftVoter = 80: Api::new(0, 1, Some(0));
    RemoveRaftVoter = 81: Api::new(0, 0, Some(0));
    StreamsGroupHeartbeat = 88: Api::new(0, 1, Some(0));
    StreamsGroupDescribe = 89: Api::new(0, 1, Some(0));
    DescribeShareGroupOffsets = 90: Api::new(0, 1, Some(0));
    AlterShareGroupOffsets = 91: Api::new(0, 0, Some(0));
    DeleteShareGroupOffsets = 92: Api::new(0, 0, Some(0));
    StreamsGroupTopologyDescriptionUpdate = 93: Api::new(0, 0, Some(0));
} private {
    AlterMirror = 0x4349: Api::new(0, 0, Some(0));
    DescribeMirrors = 0x434A: Api::new(0, 0, Some(0));
    AlterTier = 0x434B: Api::new(0, 0, Some(0));
    DescribeTier = 0x434C: Api::new(0, 0, Some(0));
    AlterTable = 0x434D: Api::new(0, 0, Some(0));
    DescribeTables = 0x434E: Api::new(0, 0, Some(0));
    AlterRole = 0x434F: Api::new(0, 0, Some(0));
    DescribeRoles = 0x4350: Api::new(0, 0, Some(0));
    DescribeOwnRights = 0x4351: Api::new(0, 0, Some(0));
    DescribeDecision = 0x4352: Api::new(0, 0, Some(0));
    DescribeDeletedTopics = 0x4353: Api::new(0, 0, Some(0));
    RestoreTopic = 0x4354: Api::new(0, 0, Some(0));
    EraseRows = 0x4355: Api::new(0, 0, Some(0));
    OpenQueue = 0x4356: Api::new(0, 0, Some(0));
    ReceiveJobs = 0x4357: Api::new(0, 0, Some(0));
    SettleJobs = 0x4358: Api::new(0, 0, Some(0));
    CountJobs = 0x4359: Api::new(0, 0, Some(0));
}}

/// The API key in the first frame of a connection between nodes. Not used by Kafka and its extensions,
/// and not listed in ApiVersions responses.
pub const INTERNAL_API_KEY: i16 = 0x4348;

impl ApiKey {
    /// Whether controllers support the API on their own listeners, as in Kafka.
    #[must_use]
    pub const fn is_controller_api(self) -> bool {
        matches!(
            self,
            Self::SaslHandshake
                | Self::ApiVersions
                | Self::SaslAuthenticate
                | Self::AlterClientQuotas
                | Self::DescribeUserScramCredentials
                | Self::AlterUserScramCredentials
                | Self::CreateTopics
                | Self::DeleteTopics
                | Self::CreatePartitions
                | Self::DescribeAcls
                | Self::CreateAcls
                | Self::DeleteAcls
                | Self::DescribeConfigs
                | Self::AlterConfigs
                | Self::IncrementalAlterConfigs
                | Self::ElectLeaders
                | Self::AlterPartitionReassignments
                | Self::ListPartitionReassignments
                | Self::DescribeQuorum
                | Self::UpdateFeatures
                | Self::DescribeCluster
                | Self::UnregisterBroker
                | Self::AddRaftVoter
                | Self::RemoveRaftVoter
        )
    }

    /// The API key as a number.
    #[must_use]
    pub const fn code(self) -> i16 {
        self as i16
    }
}

/// Whether `version` of the API is flexible: it has compact lengths and tagged fields (KIP-482).
#[must_use]
pub fn is_flexible(key: ApiKey, version: i16) -> bool {
    key.api().flexible_from.is_some_and(|from| version >= from)
}

/// The version of the request header: 2 with tagged fields, 1 without.
#[must_use]
pub fn request_header_version(key: ApiKey, version: i16) -> i16 {
    if is_flexible(key, version) { 2 } else { 1 }
}

/// The version of the response header: 1 with tagged fields, 0 without.
#[must_use]
pub fn response_header_version(key: ApiKey, version: i16) -> i16 {
    // ApiVersions always has response header version 0, because the client does not yet know which
    // versions the broker supports (KIP-511).
    if key != ApiKey::ApiVersions && is_flexible(key, version) { 1 } else { 0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn apis_are_ordered_and_have_valid_version_ranges() {
        assert!(SUPPORTED_APIS.is_sorted_by(|(a, _), (b, _)| a < b));
        for (key, api) in SUPPORTED_APIS {
            assert!(api.advertised_min <= api.min && api.min <= api.max, "{key:?}");
            assert_eq!(ApiKey::from_i16(key.code()), Some(*key));
            assert!(api.supports(api.min) && api.supports(api.max) && !api.supports(api.max + 1));
        }
        assert_eq!(ApiKey::from_i16(4), None);
        assert_eq!(ApiKey::from_i16(-1), None);
    }

    #[test]
    fn advertised_versions_enable_librdkafka_features() {
        let advertised = |key: ApiKey| key.api().advertised_min..=key.api().max;
        for (key, version) in [
            (ApiKey::Produce, 0),
            (ApiKey::JoinGroup, 0),
            (ApiKey::SyncGroup, 0),
            (ApiKey::Heartbeat, 0),
            (ApiKey::LeaveGroup, 0),
            (ApiKey::FindCoordinator, 0),
            (ApiKey::OffsetCommit, 2),
            (ApiKey::OffsetFetch, 1),
            (ApiKey::InitProducerId, 0),
            (ApiKey::ListOffsets, 1),
            (ApiKey::Fetch, 4),
            (ApiKey::Fetch, 10),
        ] {
            assert!(advertised(key).contains(&version), "{key:?} {version}");
        }
    }

    #[test]
    fn header_versions_follow_flexible_versions() {
        assert_eq!(response_header_version(ApiKey::ApiVersions, 4), 0);
        assert_eq!(request_header_version(ApiKey::ApiVersions, 3), 2);
        assert_eq!(request_header_version(ApiKey::ApiVersions, 2), 1);
        assert_eq!(response_header_version(ApiKey::Metadata, 9), 1);
        assert_eq!(response_header_version(ApiKey::Metadata, 8), 0);
        assert_eq!(response_header_version(ApiKey::OffsetDelete, 0), 0);
    }
}
