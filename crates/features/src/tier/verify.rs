//! Checks for operators: of the objects of a partition, and of the permissions of this broker.

use std::time::Duration;

use bytes::Bytes;
use chronik_env::store::{StoreError, StoreErrorKind};
use chronik_metadata::record::TierPointer;
use chronik_tier::{Cause, CauseKind, Objects};

use super::store::Operation;
use crate::tier::Tier;

/// The time after which a request checks no further object.
const TIME_MAX: Duration = Duration::from_secs(5);
const FAULTS_MAX: usize = 100;
/// The time limit of each step of a probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(12);

/// The result of a part of a verification.
#[derive(Default)]
pub(crate) struct Verified {
    pub objects: u64,
    pub bytes: u64,
    pub faults: Vec<Cause>,
    /// The offset at which the next part begins.
    pub next: Option<i64>,
}

/// Reads the trailers of the objects from an offset on, and if it `is_deep` their blocks, without the caches.
///
/// # Errors
/// If the store fails, which says nothing about the objects.
pub(crate) async fn objects(
    tier: &Tier,
    pointer: &TierPointer,
    from: i64,
    is_deep: bool,
) -> Result<Verified, Cause> {
    let (tp, remote, clock) = (pointer.tp(), &tier.objects, &tier.core.env.clock);
    let (mut objects, mut verified, began) =
        (Objects::new(pointer, from), Verified::default(), clock.monotonic());
    while let Some(object) = objects.first() {
        let check = async {
            let trailer = remote.read_trailer(tp, object).await?;
            let ranges: Vec<_> = trailer.ranges().filter(|_| is_deep && !object.is_list).collect();
            for blocks in ranges {
                remote.read_blocks(tp, object, blocks).await?;
            }
            Ok::<_, Cause>(trailer)
        };
        match check.await {
            Ok(trailer) if object.is_list => {
                objects.expand(&trailer);
                continue;
            }
            Ok(_) => {}
            Err(cause) if cause.kind == CauseKind::DamagedObject => verified.faults.push(cause),
            Err(cause) => return Err(cause),
        }
        objects.skip();
        (verified.objects, verified.bytes) =
            (verified.objects + 1, verified.bytes.saturating_add(object.bytes));
        if clock.monotonic().since(began) >= TIME_MAX || verified.faults.len() >= FAULTS_MAX {
            verified.next = objects.first().map(|_| object.end);
            break;
        }
    }
    Ok(verified)
}

/// Tries each type of request. A read is not tried after a failed write.
pub(crate) async fn probe(tier: &Tier) -> Vec<(Operation, Result<(), StoreError>)> {
    async fn limited<T>(
        request: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<(), StoreError> {
        let late = || StoreError { kind: StoreErrorKind::Other, message: "no response".to_owned() };
        tokio::time::timeout(PROBE_TIMEOUT, request).await.map_err(|_| late())?.map(drop)
    }
    let (store, folder) = (&tier.store, format!("{}/probes", tier.core.cluster_id));
    // One name for each broker, so that a key without the permission to delete leaves one object.
    let name = format!("{folder}/{}", tier.core.options.node_id);
    let put = limited(store.put(&name, vec![Bytes::from_static(b"probe")])).await;
    let mut results = vec![(Operation::Put, put.clone())];
    if put.is_ok() {
        results.push((Operation::Get, limited(store.get(&name, Some(0..5))).await));
    }
    results.push((Operation::List, limited(store.list(&folder, None)).await));
    results.push((Operation::Delete, limited(store.delete(&name)).await));
    results
}
