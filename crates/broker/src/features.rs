//! The list of all features.

use std::sync::Arc;

use crate::coordinator::Coordinators;
use crate::mirror::Mirrors;
use crate::repair::Repairs;
use crate::schema_registry::Registry;
use crate::share::Queues;
use crate::tier::Tier;
use crate::{Core, TierOptions};

/// The features of a node.
pub(crate) struct Features {
    pub repairs: Arc<Repairs>,
    pub registry: Arc<Registry>,
    pub queues: Arc<Queues>,
    pub mirrors: Arc<Mirrors>,
    pub tier: Arc<Tier>,
}

impl Features {
    /// Creates all features, and registers them with the core.
    pub fn new(core: &Arc<Core>, coordinators: &Arc<Coordinators>, tier: TierOptions) -> Self {
        let repairs = Arc::new(Repairs::new(coordinators));
        let registry = Arc::new(Registry::new(core));
        let queues = Arc::new(Queues::new(coordinators));
        let mirrors = Arc::new(Mirrors::new(coordinators, &registry));
        let tier = Arc::new(Tier::new(coordinators, tier));
        // The write mode of a restore replaces that of a mirror.
        core.features.set(&[
            Arc::clone(&repairs) as _,
            Arc::clone(&registry) as _,
            Arc::clone(&queues) as _,
            Arc::clone(&mirrors) as _,
            Arc::clone(&tier) as _,
        ]);
        Self { repairs, registry, queues, mirrors, tier }
    }
}
