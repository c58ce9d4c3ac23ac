//! InitProducerId: IDs for idempotent and transactional producers.

use std::future::Future;
use std::sync::{Arc, OnceLock};

use chronik_coordinator::transaction::{InitProducerId, ProducerIdentity, Rejection};
use chronik_coordinator_runtime::coordinator::PendingResponse;
use chronik_core::audit::{Change, Outcome};
use chronik_protocol::messages::{InitProducerIdRequest, InitProducerIdResponse};
use chronik_types::{ErrorCode, ProducerEpoch, ProducerId};

use crate::api::transactions::{client_code, completed};
use crate::request::context::RequestContext;
use crate::request::handler::Deferred;

/// From this version on, clients know PRODUCER_FENCED.
const FENCED_FROM: i16 = 4;

/// Handles InitProducerId.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: InitProducerIdRequest<'_>,
) -> Deferred<impl Future<Output = InitProducerIdResponse> + Send + use<>> {
    let submitted = submit(ctx, request).await;
    let ctx = ctx.clone();
    Deferred::Response(async move {
        let producer = match submitted {
            Ok(Submission::Idempotent(id)) => Ok(ProducerIdentity::first(id)),
            Ok(Submission::Transactional(pending, takeover)) => {
                let producer = completed(&ctx, Ok(pending)).await;
                takeover.conclude(producer.is_ok());
                producer
            }
            Err(code) => Err(code),
        };
        let error_code = client_code(&producer, ctx.version, FENCED_FROM);
        let (producer_id, producer_epoch) =
            producer.map_or((-1, -1), |producer| (producer.id.0, producer.epoch.0));
        InitProducerIdResponse { error_code, producer_id, producer_epoch, ..Default::default() }
    })
}

enum Submission {
    /// The ID of a producer without transactions.
    Idempotent(ProducerId),
    /// The request to the transaction coordinator.
    Transactional(PendingResponse<Result<ProducerIdentity, Rejection>>, Box<Takeover>),
}

/// Adds a request to the audit log if it has aborted the transaction of another producer. It does so when it is dropped,
/// so that a client leaves a record also if it disconnects at once.
struct Takeover {
    ctx: RequestContext,
    transactional_id: String,
    displaced: Arc<OnceLock<ProducerId>>,
    outcome: Outcome,
}

impl Takeover {
    fn conclude(mut self, has_succeeded: bool) {
        if has_succeeded {
            self.outcome = Outcome::Done;
        }
    }
}

impl Drop for Takeover {
    fn drop(&mut self) {
        let Some(producer) = self.displaced.get() else { return };
        let verb =
            format!("abort transaction of producer {producer} by taking over transactional ID");
        self.ctx.record_change(&Change::new(&verb, [&self.transactional_id]), self.outcome);
    }
}

async fn submit(
    ctx: &RequestContext,
    request: InitProducerIdRequest<'_>,
) -> Result<Submission, ErrorCode> {
    let broker = &ctx.broker;
    let expected = match (ProducerId(request.producer_id), ProducerEpoch(request.producer_epoch)) {
        (ProducerId::NONE, ProducerEpoch::NONE) => None,
        // The ID and the epoch of a producer are valid only together.
        (ProducerId::NONE, _) | (_, ProducerEpoch::NONE) => return Err(ErrorCode::InvalidRequest),
        (id, epoch) => Some(ProducerIdentity { id, epoch }),
    };
    if request.transactional_id.as_deref() == Some("") {
        return Err(ErrorCode::InvalidRequest);
    }
    let new_id = broker.producer_ids.next(broker).await?;
    let Some(transactional_id) = request.transactional_id else {
        return Ok(Submission::Idempotent(new_id));
    };

    let takeover = Box::new(Takeover {
        ctx: ctx.clone(),
        transactional_id: transactional_id.to_string(),
        displaced: Arc::default(),
        outcome: Outcome::Unknown,
    });
    let init = InitProducerId {
        transactional_id: transactional_id.into(),
        timeout_ms: request.transaction_timeout_ms,
        expected,
        new_id,
        displaced: Arc::clone(&takeover.displaced),
    };
    let submitted = broker.coordinators.transactions.submit(
        &broker.coordinators,
        ctx.into(),
        &init.transactional_id,
        &init,
    );
    submitted.await.map(|pending| Submission::Transactional(pending, takeover))
}
