//! Release of a node, as sent in the response to a hello.

/// The version of the program and its feature levels. Empty with protocol version 1.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Release {
    /// Such as `0.2.0`.
    #[prost(string, tag = "1")]
    pub version: String,
    /// The features that it supports.
    #[prost(message, repeated, tag = "2")]
    pub features: Vec<FeatureLevels>,
}

/// The supported levels of a feature.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct FeatureLevels {
    /// Such as `metadata.version`.
    #[prost(string, tag = "1")]
    pub name: String,
    /// The lowest level.
    #[prost(int32, tag = "2")]
    pub min: i32,
    /// The highest level.
    #[prost(int32, tag = "3")]
    pub max: i32,
}
