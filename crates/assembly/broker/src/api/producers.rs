//! APIs for idempotent and transactional producers.

pub(crate) mod describe_producers;
pub(crate) mod init_producer_id;
pub(crate) mod write_txn_markers;
