//! Catch-up of replicas that are not in sync, measured while a page shows their topic.

use std::{collections::BTreeMap, time::Duration};

use chronik_admin::{
    lookup::{Lookup, Unchecked},
    replicas::{self, Replica, Sizes},
};
use chronik_client::{Client, Partition};
use chronik_types::Monotonic;

/// The time over which the speed is measured.
const PERIOD: Duration = Duration::from_secs(10);
/// The page does not wait longer for a node that does not respond.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

/// The sizes of the replicas of one topic at the begin of a period.
#[derive(Default)]
pub(crate) struct CatchUp {
    topic: String,
    begin: Monotonic,
    sizes: Sizes,
}

impl CatchUp {
    /// The reports of the active nodes about their replicas of these partitions.
    pub async fn measure(
        &mut self,
        client: &Client,
        topic: &str,
        partitions: &[Partition],
        is_active: impl Fn(i32) -> bool,
        unchecked: &mut Unchecked,
    ) -> BTreeMap<i32, Replica> {
        let sizes = async {
            Lookup::Known(
                replicas::read_sizes(client, topic, partitions, is_active, unchecked).await,
            )
        };
        let sizes = Lookup::within(REQUEST_TIMEOUT, sizes).await;
        let Some(sizes) = sizes.or_note("the progress of the replicas", unchecked) else {
            return BTreeMap::new();
        };
        let now = client.env().clock.monotonic();
        let age = now.since(self.begin);
        // Older sizes are from an earlier visit of the page.
        let is_recent = self.topic == topic && age < PERIOD * 2;
        let earlier = is_recent.then_some((&self.sizes, age));
        let reports = replicas::compare(partitions, &sizes, earlier);
        if !is_recent || age >= PERIOD {
            *self = Self { topic: topic.to_owned(), begin: now, sizes };
        }
        reports
    }
}
