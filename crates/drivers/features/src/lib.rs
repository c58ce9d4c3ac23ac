//! The features of a broker, one module each, their list, and the object store that they share.
//!
//! **Invariants**
//! - A feature has the core and the handles that [`Features::new`] gives it, never the whole broker.
//! - Its tasks, own APIs, rights, messages, problems and metrics are in its module, and the tags of its requests to the
//!   controller in [`controller_requests`]. The core and monitoring know only [`chronik_core::feature::Feature`].
//!
//! **Not here:** decisions and formats (`chronik-tier`, `chronik-table`, `chronik-mirror`, `chronik-share`, `chronik-registry`).

#![allow(
    missing_docs,
    reason = "only the crates of the broker use these items, and most names say enough"
)]

mod committed;
pub mod controller_requests;
pub mod mirror;
mod mutations;
pub mod queues;
pub mod registry;
pub mod repair;
pub mod sessions;
pub mod store;
pub mod store_replication;
pub mod tables;
pub mod tier;

use std::sync::Arc;

use chronik_coordinator_runtime::Coordinators;
use chronik_core::Core;

use crate::mirror::Mirrors;
use crate::queues::Queues;
use crate::registry::Registry;
use crate::repair::Repairs;
use crate::sessions::Sessions;
use crate::store::{Store, StoreOptions};
use crate::store_replication::StoreReplication;
use crate::tables::{TableOptions, Tables};
use crate::tier::{Tier, TierOptions};

/// The options of the store, and of the features that have some.
#[derive(Clone, Default)]
pub struct FeatureOptions {
    pub store: StoreOptions,
    pub tier: TierOptions,
    pub tables: TableOptions,
}

/// The features of a node, and its object store.
pub struct Features {
    pub store: Arc<Store>,
    pub repairs: Arc<Repairs>,
    pub registry: Arc<Registry>,
    pub queues: Arc<Queues>,
    pub mirrors: Arc<Mirrors>,
    pub tier: Arc<Tier>,
    pub tables: Arc<Tables>,
    pub sessions: Arc<Sessions>,
    pub store_replication: Arc<StoreReplication>,
}

impl Features {
    /// Creates all features, and registers them with the core.
    pub fn new(
        core: &Arc<Core>,
        coordinators: &Arc<Coordinators>,
        options: FeatureOptions,
    ) -> Self {
        // Each node gets here before it handles a forwarded request, also one that is only a controller.
        controller_requests::register();

        let store = Arc::new(Store::new(core, options.store));

        let repairs = Arc::new(Repairs::new(coordinators));
        let registry = Arc::new(Registry::new(core));
        let queues = Arc::new(Queues::new(coordinators));
        let mirrors = Arc::new(Mirrors::new(coordinators, &registry));
        let tier = Arc::new(Tier::new(coordinators, &store, &registry, options.tier));
        let tables = Arc::new(Tables::new(core, &store, &registry, options.tables));
        let sessions = Arc::new(Sessions::new(core));
        let store_replication = Arc::new(StoreReplication::new(core, &store));

        // The tier follows the mirrors, so that the write mode of a restore replaces that of a mirror.
        core.features.set(&[
            Arc::clone(&repairs) as _,
            Arc::clone(&registry) as _,
            Arc::clone(&queues) as _,
            Arc::clone(&mirrors) as _,
            Arc::clone(&tier) as _,
            Arc::clone(&tables) as _,
            Arc::clone(&sessions) as _,
            Arc::clone(&store_replication) as _,
        ]);
        Self {
            store,
            repairs,
            registry,
            queues,
            mirrors,
            tier,
            tables,
            sessions,
            store_replication,
        }
    }
}
