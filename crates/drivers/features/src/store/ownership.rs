//! Ownership: whether the catalogs in the store are those of this cluster, and the deletions that depend on it.

use std::time::Duration;

use chronik_core::Core;
use chronik_metadata::MetadataImage;
use chronik_metadata::record::TierCatalog;
use chronik_tier::catalog::foreign;
use chronik_tier::{Cause, CauseKind};
use futures_util::future::try_join_all;

use super::{Operation, Store};

/// The time for the image of this broker to learn of a listed catalog, and for a committed one to
/// appear in the store.
pub(crate) const GRACE: Duration = Duration::from_secs(5);
const DELETIONS_AT_ONCE: usize = 16;

impl Store {
    /// Increases when the store can have lost objects: at a claim, and when it is set back. All
    /// leaders and tables then check theirs.
    pub(crate) fn losses(&self, image: &MetadataImage) -> u64 {
        image.tier_state().claimed + self.listing.lock().setbacks
    }

    /// Whether this broker may upload and delete.
    pub fn is_owner(&self, image: &MetadataImage) -> bool {
        self.listing.lock().is_owner(image)
    }

    /// The reason why this broker is not the owner, unless that is a failed request.
    pub(crate) fn obstacle(&self, image: &MetadataImage) -> Option<Cause> {
        let listing = self.listing.lock();
        let url = &self.url;
        let id = self.cluster_id;
        if let Some(TierCatalog { number, .. }) = foreign(image, &listing.catalogs) {
            return Some(CauseKind::ForeignCatalog.because(format!(
                "Another cluster has written the catalog {number} under the ID {id} to {url}. It \
                 has taken over this cluster in a restore, or has the same ID. Uploads, local \
                 retention and deletions are stopped."
            )));
        }

        let since = listing.without_own_since?;
        let expects_catalog = image.catalogs().next().is_some();
        if !expects_catalog || self.clock.monotonic().since(since) < GRACE {
            return None;
        }
        Some(CauseKind::NoCatalog.because(format!(
            "{url} has no catalog of this cluster. Uploads and local retention are stopped."
        )))
    }

    /// Fails unless this broker is the owner, according to the committed image.
    pub(crate) fn check_owner(&self, core: &Core) -> Result<(), Cause> {
        if self.is_owner(&core.image()) {
            return Ok(());
        }
        Err(CauseKind::ForeignCatalog
            .because("The catalogs in the store are not those of this cluster."))
    }

    /// Deletes objects, and stops when this broker is no longer the owner.
    pub(crate) async fn delete_as_owner(&self, core: &Core, names: &[String]) -> Result<(), Cause> {
        for part in names.chunks(DELETIONS_AT_ONCE) {
            self.check_owner(core)?;
            let deletions: Vec<_> = part.iter().map(|name| self.delete(name)).collect();
            try_join_all(deletions).await.map_err(|error| self.cause(Operation::Delete, &error))?;
        }
        Ok(())
    }
}
