//! Whether a cluster owns its ID in the store, according to the listings of one broker.
//!
//! **Invariant:** a broker uploads and deletes only while its last listing has a catalog of its image, which it could
//! read, and none of another cluster.

use chronik_metadata::MetadataImage;
use chronik_metadata::record::TierCatalog;
use chronik_types::Monotonic;

use crate::catalog::{foreign, is_own};

/// The catalogs under the ID of this cluster.
#[derive(Debug, Default)]
pub struct Listing {
    /// In order. Those of other clusters remain, because a listing can omit objects.
    pub catalogs: Vec<TierCatalog>,
    /// Whether this broker could read a catalog of its cluster.
    pub has_read: bool,
    /// The time of the first of the latest listings that had no own catalog.
    pub without_own_since: Option<Monotonic>,
    /// How often a listing lacked the newest own catalog of the one before. The store can then have
    /// lost other objects too.
    pub setbacks: u64,
}

impl Listing {
    /// Applies a new listing. Returns its newest own catalog.
    pub fn update(
        &mut self,
        image: &MetadataImage,
        mut listed: Vec<TierCatalog>,
        now: Monotonic,
    ) -> Option<TierCatalog> {
        if self.newest(image).is_some_and(|last| !listed.contains(&last)) {
            self.setbacks += 1;
        }

        listed.extend(foreign(image, &self.catalogs));
        listed.sort_unstable();
        listed.dedup();
        self.catalogs = listed;

        let own = self.newest(image);
        self.without_own_since = own.is_none().then(|| self.without_own_since.unwrap_or(now));
        own
    }

    /// The newest catalog of this cluster that the store is known to have.
    #[must_use]
    pub fn newest(&self, image: &MetadataImage) -> Option<TierCatalog> {
        self.catalogs.iter().rfind(|catalog| is_own(image, catalog)).copied()
    }

    /// Whether this broker may upload and delete.
    #[must_use]
    pub fn is_owner(&self, image: &MetadataImage) -> bool {
        self.has_read
            && self.without_own_since.is_none()
            && foreign(image, &self.catalogs).is_none()
    }

    /// Whether this broker may write a catalog.
    #[must_use]
    pub fn may_write(&self, image: &MetadataImage) -> bool {
        if foreign(image, &self.catalogs).is_some() {
            return false;
        }
        if self.without_own_since.is_none() {
            return true;
        }

        // The address of the store is fixed while a broker runs. So a store that had a catalog is
        // away, and this one can be its empty mount point.
        if self.has_read {
            return false;
        }

        // A store without a catalog of this cluster is not the one that has its objects. So only a
        // cluster without objects may begin to use it.
        image.pointers().all(|pointer| pointer.newest.is_none())
            && image.tables().all(|table| table.pointer.generation == 0)
    }
}
