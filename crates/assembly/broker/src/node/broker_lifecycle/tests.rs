//! Tests of the registration, with a scripted controller.

use std::sync::atomic::{AtomicI64, Ordering};

use chronik_core::controller::forwarding::ForwardOutcome;
use chronik_core::controller::handled_by;
use chronik_types::{Offset, Uuid};

use super::*;
use crate::testing::Cluster;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_broker_whose_epoch_becomes_stale_while_it_joins_registers_again() {
    let cluster = Cluster::start(1, Duration::from_secs(300)).await;
    let broker = cluster.broker(1);
    let env = broker.env.clone();
    let metadata = broker.metadata.clone();
    let registrations = AtomicI64::new(0);
    let peers = broker.controller.peers().clone();
    let controller = handled_by(env.clone(), metadata.clone(), peers, move |authorized| {
        let response = match authorized.request {
            Request::BrokerHeartbeat(heartbeat) if heartbeat.broker_epoch == BrokerEpoch(0) => {
                Response::BrokerHeartbeat(Err(ApiError::new(ErrorCode::StaleBrokerEpoch, "stale")))
            }
            Request::BrokerHeartbeat(_) => Response::BrokerHeartbeat(Ok(BrokerHeartbeatReply {
                is_caught_up: true,
                is_fenced: false,
                should_shut_down: false,
            })),
            _ => Response::RegisterBroker(Ok(BrokerEpoch(
                registrations.fetch_add(1, Ordering::Relaxed),
            ))),
        };
        Some(ForwardOutcome::Completed { response, visible_at: Offset::ZERO })
    });
    let identity = Identity { cluster_id: Uuid([7; 16]), directories: Vec::new() };
    let incarnations = Incarnations::begin(&env, "/data".as_ref()).unwrap();
    let recovery = RecoveryReport { clean: true, lossy: false, replayed_bytes: 0, logs: 0 };
    let options = broker.options.clone();
    let lifecycle = Lifecycle::new(
        env,
        options,
        &identity,
        metadata,
        controller.clone(),
        incarnations,
        (broker.storage.clone(), recovery, Vec::new()),
    );
    let joined = tokio::time::timeout(Duration::from_secs(20), lifecycle.join()).await;
    assert_eq!(joined, Ok(Ok(())));
    assert_eq!(*controller.broker_epoch().borrow(), Some(BrokerEpoch(1)));
    cluster.stop().await;
}
