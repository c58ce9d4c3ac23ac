//! Versions of the protocol between transactional producers and brokers.

/// The protocol that a transactional producer uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionProtocol {
    /// The client adds partitions to its transactions, and keeps its epoch.
    V1,
    /// The partition leader adds partitions, and the end of each transaction returns a new epoch
    /// (KIP-890).
    V2,
}
