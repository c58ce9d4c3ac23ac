//! DescribeTransactions and ListTransactions: sent to the shards of the transactional IDs and merged into one
//! response.

use std::borrow::Cow;

use chronik_coordinator::transaction::unknown_states;
use chronik_protocol::messages::{
    DescribeTransactionsRequest, DescribeTransactionsResponse, ListTransactionsRequest,
    ListTransactionsResponse,
};
use chronik_types::ErrorCode;
use regex::{Regex, RegexBuilder};

use crate::request::context::RequestContext;

/// The maximum size of a compiled pattern.
const PATTERN_BYTES_MAX: usize = 1 << 20;

/// Handles DescribeTransactions.
pub(crate) async fn describe(
    ctx: &RequestContext,
    request: DescribeTransactionsRequest<'_>,
) -> DescribeTransactionsResponse<'static> {
    let broker = &ctx.broker;
    let mut response = DescribeTransactionsResponse::default();
    for id in request.transactional_ids {
        let one = DescribeTransactionsRequest { transactional_ids: vec![id.clone()] };
        let mut described = broker
            .coordinators
            .transactions
            .request(&broker.coordinators, ctx.into(), &id, &one)
            .await;
        if id.is_empty() {
            for state in &mut described.transaction_states {
                state.error_code = ErrorCode::InvalidRequest.code();
            }
        }
        response.transaction_states.extend(described.transaction_states);
    }
    response
}

/// Handles ListTransactions.
pub(crate) async fn list(
    ctx: &RequestContext,
    request: ListTransactionsRequest<'_>,
) -> ListTransactionsResponse<'static> {
    let broker = &ctx.broker;
    let error = |code: ErrorCode| ListTransactionsResponse {
        error_code: code.code(),
        ..Default::default()
    };
    let pattern = request.transactional_id_pattern.as_deref().filter(|pattern| !pattern.is_empty());
    let pattern = match pattern.map(whole_match).transpose() {
        Ok(pattern) => pattern,
        Err(_) => return error(ErrorCode::InvalidRegularExpression),
    };
    let code = |response: &ListTransactionsResponse<'_>| response.error_code;
    match broker
        .coordinators
        .transactions
        .request_all(&broker.coordinators, ctx.into(), &request, code)
        .await
    {
        Ok(responses) => {
            let listed = responses.into_iter().flat_map(|response| response.transaction_states);
            let is_match = |id: &Cow<'_, str>| pattern.as_ref().is_none_or(|p| p.is_match(id));
            ListTransactionsResponse {
                unknown_state_filters: unknown_states(&request),
                transaction_states: listed
                    .filter(|state| is_match(&state.transactional_id))
                    .collect(),
                ..Default::default()
            }
        }
        Err(code) => error(code),
    }
}

/// A regular expression that must match the whole text.
fn whole_match(pattern: &str) -> Result<Regex, regex::Error> {
    let compile = |pattern: &str| RegexBuilder::new(pattern).size_limit(PATTERN_BYTES_MAX).build();
    // An invalid pattern could become valid in the group.
    compile(pattern)?;
    compile(&format!("^(?:{pattern})$"))
}
