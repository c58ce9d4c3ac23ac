//! Requests for leaders and coordinators wait for a failover that is about to happen.
//!
//! A client loses its connection to a crashed broker at the same time as this node, and at once asks for
//! the new leader. If it gets the old one, librdkafka asks again only with its timer of one second
//! (`rd_kafka_broker_fail`, `rd_kafka_topic_scan_all`), and the Java client after its backoff.

use std::time::Duration;

use chronik_env::Clock;
use chronik_peer::Suspicions;
use chronik_raft::CommittedImage;
use tokio::sync::watch;

use crate::librdkafka::is_librdkafka;
use crate::request::context::RequestContext;

/// The longest wait after a disconnection. It includes the election of a controller.
const WAIT_MAX: Duration = Duration::from_millis(500);

/// The time in which this node sees the end of a process that a client has already seen.
const NOTICE_TIME: Duration = Duration::from_millis(5);

impl RequestContext {
    /// Waits until each active broker that has just disconnected is fenced, or accepts connections.
    pub async fn await_pending_failover(&self) {
        let broker = &self.broker;
        // An ending process closes one socket after the other, and librdkafka asks within microseconds.
        if self.connection.software().is_some_and(is_librdkafka)
            && broker.committed.borrow().image.brokers().nth(1).is_some()
        {
            tokio::time::sleep(NOTICE_TIME).await;
        }
        wait(&*broker.env.clock, broker.metadata.suspicions(), broker.committed.clone()).await;
    }
}

async fn wait(
    clock: &dyn Clock,
    mut suspicions: Suspicions,
    mut committed: watch::Receiver<CommittedImage>,
) {
    let began = clock.monotonic();
    loop {
        let disconnected_at = {
            let suspicions = suspicions.borrow_and_update();
            let now = committed.borrow_and_update();
            let active = suspicions.iter().filter(|(id, _)| now.image.is_active(**id));
            active.filter_map(|(_, suspicion)| suspicion.disconnected_at).max()
        };
        let Some(disconnected_at) = disconnected_at else { return };

        let left = disconnected_at.min(began).after(WAIT_MAX).since(clock.monotonic());
        tokio::select! {
            biased;
            () = tokio::time::sleep(left) => return,
            Ok(()) = suspicions.changed() => {}
            Ok(()) = committed.changed() => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::pin::pin;

    use chronik_env::ManualClock;
    use chronik_metadata::record::{Change, RegisterBroker};
    use chronik_peer::Suspicion;
    use chronik_types::{BrokerId, Timestamp};
    use futures_util::FutureExt;

    use super::*;

    fn image(fenced: bool) -> CommittedImage {
        let mut committed = CommittedImage::default();
        let record = RegisterBroker { broker_id: 2, fenced, ..Default::default() };
        committed.image.replay(&Change::RegisterBroker(record).into()).unwrap();
        committed
    }

    #[tokio::test(start_paused = true)]
    async fn the_wait_ends_with_the_fencing_a_false_alarm_or_its_limit() {
        let clock = ManualClock::new(Timestamp(0));
        let suspected = |disconnected_at| {
            BTreeMap::from([(BrokerId(2), Suspicion { disconnected_at, refusing_since: None })])
        };
        for end in ["fenced", "listens", "only refused", "limit"] {
            let suspicions = watch::Sender::new(suspected(Some(clock.monotonic())));
            let committed = watch::Sender::new(image(false));
            let mut waiting = pin!(wait(&clock, suspicions.subscribe(), committed.subscribe()));
            assert_eq!(waiting.as_mut().now_or_never(), None);
            match end {
                "fenced" => _ = committed.send_replace(image(true)),
                "listens" => _ = suspicions.send_replace(BTreeMap::new()),
                "only refused" => _ = suspicions.send_replace(suspected(None)),
                _ => tokio::time::sleep(WAIT_MAX * 2).await,
            }
            assert_eq!(waiting.now_or_never(), Some(()), "{end}");
        }
    }
}
