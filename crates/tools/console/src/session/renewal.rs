//! Renewal of the access token of a session, by the node that first needs it.
//!
//! **Invariant:** a request stores a claim in the session before it uses the refresh token. Providers can accept that
//! token only once, and end the login when two nodes present it.

use std::{sync::Arc, time::Duration};

use axum::http::StatusCode;
use chronik_types::Timestamp;
use tokio::time::{sleep, timeout};

use super::{
    Sessions, not_logged_in,
    proof::Proof,
    state::{SessionState, after},
    store::PutOutcome,
};
use crate::{
    failure::{ApiError, Result},
    provider::Tokens,
};

/// The time after which another node takes over a renewal. It covers two requests to the provider and a commit.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(20);
/// A request whose token is still valid waits this long for the next one.
const EARLY_RENEWAL_TIMEOUT: Duration = Duration::from_secs(1);
/// The time after a failed renewal until the next attempt.
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// The time between two looks at a session that another request renews, or between two attempts to store one.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The status of a session that cannot be renewed now. At 503, a proxy would try the same on each other node, and then
/// take all of them away from all users.
const NOT_RENEWED: StatusCode = StatusCode::BAD_GATEWAY;

/// The next step of a request.
#[derive(Debug, PartialEq, Eq)]
enum Step {
    Use,
    Renew,
    /// The token has expired, and another request gets the next one.
    Wait,
    /// The token has expired, and the last renewal has failed. A later one can succeed.
    Unavailable,
    Expired,
}

fn step(tokens: &Tokens, now: Timestamp) -> Step {
    if tokens.refresh.is_some() && tokens.renewal_ms <= now.0 {
        Step::Renew
    } else if now.0 < tokens.expiry_ms {
        Step::Use
    } else if tokens.is_claimed {
        Step::Wait
    } else if tokens.refresh.is_some() {
        Step::Unavailable
    } else {
        Step::Expired
    }
}

/// The session with an access token that has not expired, if it has tokens of the provider.
pub(super) async fn keep_valid(
    sessions: &Arc<Sessions>,
    mut session: SessionState,
) -> Result<SessionState> {
    let clock = &sessions.env.clock;
    let deadline = clock.monotonic().after(CLAIM_TIMEOUT * 2);
    while clock.monotonic() < deadline {
        let Proof::Provider(tokens) = session.content.proof.clone() else { return Ok(session) };
        match step(&tokens, clock.wall()) {
            Step::Use => return Ok(session),
            Step::Expired => break,
            Step::Unavailable => return Err(unavailable(&sessions.provider()?.host())),
            Step::Wait => sleep(POLL_INTERVAL).await,
            Step::Renew => {
                let expiry_ms = tokens.expiry_ms;
                // The new refresh token must be stored also if the browser cancels its request.
                let mut task = tokio::spawn(renew(Arc::clone(sessions), session.clone(), tokens));
                let ended = match timeout(EARLY_RENEWAL_TIMEOUT, &mut task).await {
                    Ok(ended) => ended,
                    Err(_) if clock.wall().0 < expiry_ms => return Ok(session),
                    Err(_) => task.await,
                };
                match ended.map_err(|_| not_renewed("the console is stopping"))? {
                    Ok(Some(renewed)) => return Ok(renewed),
                    Ok(None) => {}
                    Err(_) if clock.wall().0 < expiry_ms => return Ok(session),
                    Err(error) => return Err(not_renewed(error.text())),
                }
            }
        }
        session = sessions.find(&session.key).await?.ok_or_else(not_logged_in)?;
    }

    let text = format!("your login at {} has expired", sessions.provider()?.host());
    Err(ApiError::new(StatusCode::UNAUTHORIZED, text).hint("Log in again."))
}

/// The session with a new token. `None` if the stored session decides the next step, because another request was
/// first or the provider has issued no token.
async fn renew(
    sessions: Arc<Sessions>,
    session: SessionState,
    tokens: Tokens,
) -> Result<Option<SessionState>> {
    let provider = sessions.provider()?;
    let clock = &sessions.env.clock;

    // The wait for a slow provider must not use up the time of the claim.
    let _permit = sessions.renewals.acquire().await;
    let claim_end_ms = after(clock.wall(), CLAIM_TIMEOUT);
    let claim = Tokens { renewal_ms: claim_end_ms, is_claimed: true, ..tokens.clone() };
    let claimed = session.next_version(Proof::Provider(claim), clock.wall());
    if sessions.put(&claimed).await? == PutOutcome::Outdated {
        return Ok(None);
    }

    let response = provider.refresh(tokens.refresh.clone().unwrap_or_default()).await;
    let is_renewed = matches!(response, Ok(Some(_)));
    let tokens = match response {
        Ok(Some(renewed)) => renewed,
        Ok(None) => Tokens { refresh: None, is_claimed: false, ..tokens },
        Err(error) => {
            tracing::warn!(reason = error.text(), "access token not renewed");
            Tokens { renewal_ms: after(clock.wall(), RETRY_PAUSE), is_claimed: false, ..tokens }
        }
    };

    // Only this task has the new refresh token, so it waits through a change of the controller.
    let next = claimed.next_version(Proof::Provider(tokens), clock.wall());
    loop {
        match sessions.put(&next).await {
            Ok(PutOutcome::Stored) => return Ok(is_renewed.then_some(next)),
            Ok(PutOutcome::Outdated) => return Ok(None),
            Err(error) if claim_end_ms <= clock.wall().0 => return Err(error),
            Err(_) => sleep(POLL_INTERVAL).await,
        }
    }
}

fn unavailable(host: &str) -> ApiError {
    let text = format!("your login cannot be renewed, because the request to {host} has failed");
    ApiError::new(NOT_RENEWED, text)
        .hint("The console keeps trying. The logs of the nodes contain the reason.")
}

fn not_renewed(reason: &str) -> ApiError {
    let text = format!("your login cannot be renewed, because {reason}");
    ApiError::new(NOT_RENEWED, text).hint("Reload the page, and log in again.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_keeps_other_requests_from_the_provider_until_it_ends() {
        let fresh = Tokens {
            access: String::new(),
            refresh: Some(String::new()),
            expiry_ms: 20,
            renewal_ms: 10,
            is_claimed: false,
        };
        let claimed = Tokens { renewal_ms: 30, is_claimed: true, ..fresh.clone() };
        let failed = Tokens { renewal_ms: 30, ..fresh.clone() };
        let refused = Tokens { refresh: None, ..fresh.clone() };

        let steps = |tokens: &Tokens| [0, 10, 20, 30].map(|now| step(tokens, Timestamp(now)));
        assert_eq!(steps(&fresh), [Step::Use, Step::Renew, Step::Renew, Step::Renew]);
        assert_eq!(steps(&claimed), [Step::Use, Step::Use, Step::Wait, Step::Renew]);
        assert_eq!(steps(&failed), [Step::Use, Step::Use, Step::Unavailable, Step::Renew]);
        assert_eq!(steps(&refused), [Step::Use, Step::Use, Step::Expired, Step::Expired]);
    }
}
