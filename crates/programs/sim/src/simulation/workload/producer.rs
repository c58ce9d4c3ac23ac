//! Client that produces records and registers their outcomes.

use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::InitProducerIdRequest;
use chronik_types::{ErrorCode, TopicPartition};

use super::batch::{Batch, BatchSize, Session};
use super::{Stage, note, pause, some_partition};
use crate::simulation::cluster::Cluster;
use crate::simulation::history::Sent;
use crate::simulation::plan::{ProducerPlan, between};

/// Time limit of a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// Number of attempts of an idempotent producer.
const ATTEMPTS_MAX: u32 = 12;

struct Producer {
    stage: Rc<Stage>,
    cluster: Cluster,
    name: String,
    plan: ProducerPlan,
    session: Option<Session>,
}

pub async fn run(stage: Rc<Stage>, rng: Rng, name: String, plan: ProducerPlan) {
    let cluster = stage.client(&rng, &name);
    let mut producer = Producer { stage, cluster, name, plan, session: None };
    while producer.stage.is_working() {
        pause(&rng, plan.pause).await;
        let live = producer.stage.history.live_topics();
        let Some(tp) = some_partition(&producer.cluster, |id| live.contains(id)) else {
            producer.cluster.refresh().await;
            continue;
        };
        if producer.plan.idempotent && !producer.ensure_session().await {
            continue;
        }
        producer.produce(tp).await;
    }
}

impl Producer {
    /// Requests a producer ID if there is none. Returns whether there is one.
    async fn ensure_session(&mut self) -> bool {
        const VERSION: i16 = 5;
        if self.session.is_some() {
            return true;
        }
        let request = InitProducerIdRequest { transactional_id: None, ..Default::default() };
        let node = self.cluster.any_node();
        let Ok(frame) = self.cluster.call(node, VERSION, &request, REQUEST_TIMEOUT).await else {
            return false;
        };
        let (_, response) = decode_response::<InitProducerIdRequest<'_>>(&frame, VERSION)
            .expect("the response to InitProducerId is valid");
        if response.error_code != ErrorCode::None.code() {
            return false;
        }
        let (id, epoch) = (response.producer_id, response.producer_epoch);
        note(&self.name, format_args!("producer ID {id}"));
        self.stage.history.begin_session(&self.name, id, epoch);
        self.session = Some(Session::new(id, epoch));
        true
    }

    async fn produce(&mut self, tp: TopicPartition) {
        let ProducerPlan { acks, idempotent, records_max, value_bytes_max, .. } = self.plan;
        let size =
            BatchSize { records: between(&self.cluster.rng, 1, records_max), value_bytes_max };
        let session = self.session.as_mut();
        let batch = Batch::new(&self.stage, &self.cluster.rng, Sent::new(tp, acks), session, size);
        let attempts = if idempotent { ATTEMPTS_MAX } else { 1 };
        if !batch.produce(&self.stage, &mut self.cluster, &self.name, None, attempts).await {
            // The sequence numbers have a gap now.
            self.session = None;
        }
    }
}
