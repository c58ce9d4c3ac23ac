//! Tables: their limits, and the place of their files.

use std::num::NonZeroUsize;
use std::path::PathBuf;

use chronik_env::store::{Service, StoreLocation};

use super::resources::memory_at_most;
use super::tier::{self, Host, Tier};
use super::values::Values;

const ACCESS: &str = "table.access";

/// Settings of tables.
#[derive(Clone, Debug)]
pub struct Tables {
    /// `memory.table.bytes`.
    pub memory_bytes: usize,
    /// `table.threads`, if it is set.
    pub threads: Option<NonZeroUsize>,
    /// Whether `table.access` is `direct`.
    pub is_direct: bool,
    /// The URI of the store as readers see it, without a slash at its end.
    pub root: String,
    /// The store of a broker without `remote.log.storage.url`.
    pub directory: Option<PathBuf>,
}

pub(super) fn resolve(values: &mut Values<'_>, host: &Host<'_>, tier: &Tier) -> Tables {
    let bucket = match &tier.location {
        Some(StoreLocation::Bucket(bucket)) if matches!(bucket.service, Service::S3(_)) => {
            Some(bucket)
        }
        _ => None,
    };
    let is_direct = values.set_text(ACCESS).is_some_and(|access| access == "direct");
    if is_direct && bucket.is_none() && host.roles.broker {
        values.reject(
            ACCESS,
            format!(
                "readers can only use a bucket of S3; set {}=s3://BUCKET, or remove the key",
                tier::URL
            ),
        );
    }

    // A store other than S3 appears under a fixed bucket name, because a path would be wrong
    // outside a container, and after a move. AWS reserves the prefix `sthree-`, so a reader that
    // lacks the endpoint cannot reach a bucket of another account.
    let root = bucket
        .map_or("sthree-chronik".to_owned(), |bucket| format!("{}/{}", bucket.name, bucket.folder));
    let has_own_directory = values.set_text(tier::URL).is_none() && host.roles.broker;
    Tables {
        memory_bytes: memory_at_most(values, "memory.table.bytes", host.memory_bytes / 8),
        threads: values
            .set_number("table.threads")
            .and_then(|count| NonZeroUsize::new(count.try_into().ok()?)),
        is_direct,
        root: format!("s3://{}", root.trim_end_matches('/')),
        directory: if has_own_directory { tier::default_directory(host) } else { None },
    }
}
