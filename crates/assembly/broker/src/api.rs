//! Kafka APIs by subject, one file per API.

pub(crate) mod acls;
pub(crate) mod authentication;
pub(crate) mod cluster;
pub(crate) mod configs;
pub(crate) mod features;
pub(crate) mod groups;
mod lockouts;
pub(crate) mod producers;
pub(crate) mod quotas;
pub(crate) mod records;
pub(crate) mod rights;
pub(crate) mod roles;
pub(crate) mod topics;
pub(crate) mod transactions;
