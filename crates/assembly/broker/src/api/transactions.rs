//! APIs for transactions. The responses to producers are deferred: they can wait for the end of the previous
//! transaction without delaying later requests of the connection.

pub(crate) mod add_to_transaction;
pub(crate) mod end_txn;
pub(crate) mod transaction_admin;
pub(crate) mod txn_offset_commit;

use std::fmt::Debug;

use chronik_coordinator::transaction::Rejection;
use chronik_coordinator_runtime::coordinator::PendingResponse;
use chronik_types::ErrorCode;

use crate::late_requests;
use crate::request::context::RequestContext;

/// A request to the transaction coordinator, or the reason why it was not sent.
type Submitted<T> = Result<PendingResponse<Result<T, Rejection>>, ErrorCode>;

/// Waits for the response of the transaction coordinator. If it rejects the connection, the connection is closed,
/// which drops the request.
pub(crate) async fn completed<T: Debug + Send + 'static>(
    ctx: &RequestContext,
    submitted: Submitted<T>,
) -> Result<T, ErrorCode> {
    match submitted?.response().await? {
        Ok(response) => Ok(response),
        Err(Rejection::Code(code)) => Err(code),
        Err(Rejection::SupersededConnection) => late_requests::discard(ctx).await,
    }
}

/// The error code for a client. Versions before `fenced_from` do not know PRODUCER_FENCED.
pub(crate) fn client_code<T>(result: &Result<T, ErrorCode>, version: i16, fenced_from: i16) -> i16 {
    let code = match result {
        Ok(_) => ErrorCode::None,
        Err(ErrorCode::ProducerFenced) if version < fenced_from => ErrorCode::InvalidProducerEpoch,
        Err(code) => *code,
    };
    code.code()
}
