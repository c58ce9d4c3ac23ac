//! Quotas: their names, the entities that have them, and the measurement of rates.
//!
//! A client has at most one limit for each quota, that of the most specific entity ([`QuotaIndex::limit`]). All clients
//! of that entity share a bucket ([`Buckets`]), which measures their rate.
//!
//! **Not here:** the throttling of connections (`chronik-net`, `chronik-broker`).

mod buckets;
mod entity;
mod index;
mod rate;
mod token_bucket;

use std::time::Duration;

pub use buckets::{Bucket, BucketKey, Buckets};
pub use entity::{EntityName, EntityPart, InvalidEntity, QuotaEntity};
pub use index::{Limit, QuotaIndex};
pub use rate::Rate;
pub use token_bucket::TokenBucket;

/// What a quota limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Quota {
    /// Bytes per second of produce requests.
    ProducerByteRate,
    /// Bytes per second of fetch responses.
    ConsumerByteRate,
    /// Processing time of requests, in percent of one thread.
    RequestPercentage,
    /// Created and deleted partitions per second.
    ControllerMutationRate,
    /// Accepted connections per second, for addresses.
    ConnectionCreationRate,
}

/// A quota value that cannot be set. The message is Kafka's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "see the error messages")]
pub enum InvalidQuota {
    #[error("Invalid configuration key {0}")]
    UnknownKey(String),
    #[error("Quota {0} must be greater than 0")]
    NotPositive(&'static str),
    #[error("Proposed value for {0} is too large for {1}.")]
    TooLarge(&'static str, &'static str),
    #[error("{0} cannot be a fractional value.")]
    Fractional(&'static str),
}

impl Quota {
    /// All quotas.
    pub const ALL: [Self; 5] = [
        Self::ProducerByteRate,
        Self::ConsumerByteRate,
        Self::RequestPercentage,
        Self::ControllerMutationRate,
        Self::ConnectionCreationRate,
    ];

    /// Kafka's configuration key.
    #[must_use]
    pub fn key(self) -> &'static str {
        match self {
            Self::ProducerByteRate => "producer_byte_rate",
            Self::ConsumerByteRate => "consumer_byte_rate",
            Self::RequestPercentage => "request_percentage",
            Self::ControllerMutationRate => "controller_mutation_rate",
            Self::ConnectionCreationRate => "connection_creation_rate",
        }
    }

    /// The quota with this key.
    #[must_use]
    pub fn from_key(key: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|quota| quota.key() == key)
    }

    /// The quota with this key, if `entity` can have it.
    ///
    /// # Errors
    /// [`InvalidQuota::UnknownKey`]
    pub fn of_entity(entity: &QuotaEntity, key: &str) -> Result<Self, InvalidQuota> {
        let is_address = matches!(entity, QuotaEntity::Address(_));
        Self::from_key(key)
            .filter(|quota| (*quota == Self::ConnectionCreationRate) == is_address)
            .ok_or_else(|| InvalidQuota::UnknownKey(key.to_owned()))
    }

    /// Checks a value as Kafka does, which stores some quotas as integers.
    ///
    /// # Errors
    /// [`InvalidQuota`]
    pub fn check(self, value: f64) -> Result<(), InvalidQuota> {
        let key = self.key();
        if value.is_nan() || value <= 0.0 {
            return Err(InvalidQuota::NotPositive(key));
        }
        let (max, type_name) = match self {
            Self::ProducerByteRate | Self::ConsumerByteRate => (i64::MAX as f64, "a LONG"),
            Self::ConnectionCreationRate => (f64::from(i32::MAX), "an INT"),
            Self::RequestPercentage | Self::ControllerMutationRate => return Ok(()),
        };
        if value > max {
            Err(InvalidQuota::TooLarge(key, type_name))
        } else if value % 1.0 > 1e-6 {
            Err(InvalidQuota::Fractional(key))
        } else {
            Ok(())
        }
    }
}

/// The windows in which rates are measured, such as `quota.window.num` and `quota.window.size.seconds`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Windows {
    /// The number of windows, including the current one.
    pub count: u32,
    /// The length of one window.
    pub length: Duration,
}

impl Windows {
    /// The length of all windows.
    #[must_use]
    pub fn total(&self) -> Duration {
        self.length.saturating_mul(self.count)
    }

    /// The amount that a client can use at once without exceeding `limit`, if it has used nothing before.
    #[must_use]
    pub fn burst(&self, limit: f64) -> f64 {
        limit * self.length.saturating_mul(self.count.saturating_sub(1)).as_secs_f64()
    }
}

impl Default for Windows {
    fn default() -> Self {
        Self { count: 11, length: Duration::from_secs(1) }
    }
}

#[cfg(test)]
mod tests;
