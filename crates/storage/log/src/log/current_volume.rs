//! The volume of a log, which changes when the log moves.

use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use crate::volume::{SharedVolume, Volume};

/// The last one of the volumes that a log has had since it was opened. The list only grows, so that readers need no
/// lock.
pub(crate) struct CurrentVolume {
    volume: Volume,
    next: OnceLock<Box<Self>>,
}

impl CurrentVolume {
    pub(crate) fn new(volume: Volume) -> Self {
        Self { volume, next: OnceLock::new() }
    }

    pub(crate) fn get(&self) -> &Volume {
        &self.last().volume
    }

    /// The caller has locked the log, and no other thread is changing its files.
    pub(crate) fn set(&self, volume: Volume) {
        self.last().next.get_or_init(|| Box::new(Self::new(volume)));
    }

    fn last(&self) -> &Self {
        let mut last = self;
        while let Some(next) = last.next.get() {
            last = next;
        }
        last
    }
}

impl Deref for CurrentVolume {
    type Target = Arc<SharedVolume>;

    fn deref(&self) -> &Self::Target {
        &self.get().shared
    }
}
