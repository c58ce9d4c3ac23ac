//! The record that tells the values from the files of the nodes apart from those of an operator.

/// A value that the controller has taken from the files of the nodes. From [`crate::CURRENT_LEVEL`] on.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct AppliedDefault {
    /// `min.insync.replicas` for that setting of the cluster, or the name of an internal topic for its replication
    /// factor.
    #[prost(string, tag = "1")]
    pub name: String,
    /// `None` removes the entry.
    #[prost(uint64, optional, tag = "2")]
    pub value: Option<u64>,
}
