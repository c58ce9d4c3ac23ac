//! The repeated requests of a cutover, until its conditions hold and its topics are promoted.

use std::time::Duration;

use chronik_admin::mirrors::{self, Action, Cause, Mirror, State};
use chronik_client::Client;

use super::{
    scope::{Cutover, Scope},
    status::{CAUSES_MAX, causes},
    warn,
};
use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
};

/// The pause before the next attempt, each of which reads the source.
const RETRY: Duration = Duration::from_secs(1);
const POLL: Duration = Duration::from_millis(200);
/// The time for a cutover that has begun, even if `--wait` has passed.
pub(super) const STOPPING_TIME: Duration = Duration::from_secs(60);

/// Repeats a cutover until its topics are promoted, for at most `wait` or until Ctrl-C.
pub(super) async fn complete(
    context: &Context,
    client: &Client,
    scope: &Scope<'_>,
    action: Action<'_>,
    wait: Duration,
) -> Result<Cutover> {
    let name = scope.name;
    let help = format!(
        "The cluster completes a check that has begun, and then makes the cutover if its conditions hold. Keep the \
         applications stopped for a minute, and then run `chronik mirror status {name}`. The same command continues."
    );
    tokio::select! {
        result = attempts(context, client, scope, action, wait) => result,
        () = crate::signals::interrupted() => Err(Failure::new(Exit::Partial, "interrupted").help(help)),
    }
}

async fn attempts(
    context: &Context,
    client: &Client,
    scope: &Scope<'_>,
    action: Action<'_>,
    wait: Duration,
) -> Result<Cutover> {
    let clock = &context.env.clock;
    let begin = clock.monotonic();
    // The time at which the cluster accepted the cutover.
    let mut accepted_at = None;
    let mut rights = None;
    let mut shown = Vec::new();
    loop {
        let attempt = attempt_once(client, scope, action, accepted_at.is_some()).await;

        let now = clock.monotonic();
        let is_late = |accepted_at: Option<_>| {
            now.since(begin) >= wait && accepted_at.is_none_or(|at| now.since(at) >= STOPPING_TIME)
        };
        let (mirror, outcome) = match attempt {
            Ok((mirror, _)) if scope.state(&mirror) == State::Promoted => {
                return Ok(Cutover { mirror, rights: rights.unwrap_or_default() });
            }
            Ok(attempt) => attempt,
            // A cutover outlasts the failure of a node.
            Err(error) if error.is_retriable() && !is_late(accepted_at) => {
                tokio::time::sleep(RETRY).await;
                continue;
            }
            Err(error) => return Err(Failure::from(error).after_changes(accepted_at.is_some())),
        };

        let obstacles = outcome.obstacles;
        if obstacles.is_empty() {
            warn(context, &outcome.warnings);
            accepted_at = accepted_at.or(Some(now));
            rights = rights.or(Some(outcome.rights));
        }
        if is_late(accepted_at) {
            return Err(unfinished(&mirror, &obstacles).after_changes(accepted_at.is_some()));
        }

        // The texts contain offsets that change with each attempt, so they are not compared.
        let mut subjects: Vec<_> =
            obstacles.iter().map(|cause| (cause.kind.clone(), cause.topic.clone())).collect();
        subjects.dedup();
        if !obstacles.is_empty() && subjects != shown {
            context.output.note(&format!(
                "Waiting:\n  {}",
                causes(&obstacles, CAUSES_MAX).trim_end().replace('\n', "\n  ")
            ));
            shown = subjects;
        }
        tokio::time::sleep(if obstacles.is_empty() { POLL } else { RETRY }).await;
    }
}

/// Reads the mirror, and requests the cutover if that is still necessary. Returns the mirror as it
/// was before the request.
async fn attempt_once(
    client: &Client,
    scope: &Scope<'_>,
    action: Action<'_>,
    is_accepted: bool,
) -> chronik_admin::Result<(Mirror, mirrors::Outcome)> {
    let name = scope.name;
    let mirror = mirrors::describe(client, name).await?;
    let needs_request = match scope.state(&mirror) {
        State::Promoted => false,
        // A failover also completes a promotion that waits for the source.
        State::Stopping => !is_accepted,
        State::Copying | State::Paused => true,
    };
    if !needs_request {
        return Ok((mirror, mirrors::Outcome::default()));
    }

    let outcome = mirrors::alter(client, name, action).await?;
    Ok((mirror, outcome))
}

fn unfinished(mirror: &Mirror, obstacles: &[Cause]) -> Failure {
    let (message, reasons, next) = match obstacles {
        [] => (
            "the cutover has begun, but is not complete",
            &*mirror.causes,
            "It continues in the cluster. If the source is lost, `chronik mirror failover` \
             completes it.",
        ),
        _ => (
            "the conditions for the cutover are not met",
            obstacles,
            "The copy continues. `--wait DURATION` waits longer.",
        ),
    };
    Failure::new(Exit::ConditionNotMet, message).help(causes(reasons, CAUSES_MAX) + next)
}
