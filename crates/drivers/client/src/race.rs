//! Staggered attempts: the first success wins (RFC 8305).

use std::time::Duration;

use futures_util::{StreamExt, stream::FuturesUnordered};

/// Time after which the next attempt starts although the previous one has not failed.
const STAGGER: Duration = Duration::from_millis(250);

/// Runs the attempts in order until one succeeds. The next attempt starts when one fails, or after
/// [`STAGGER`], so that an address that does not respond delays the others only briefly.
///
/// # Errors
/// The errors of all attempts.
pub(crate) async fn first_success<T, E>(
    attempts: Vec<impl Future<Output = Result<T, E>>>,
) -> Result<T, Vec<E>> {
    let mut waiting = attempts.into_iter();
    let mut running = FuturesUnordered::new();
    let mut errors = Vec::new();
    loop {
        let started = waiting.next().map(|attempt| running.push(attempt)).is_some();
        let ended = match started {
            true => tokio::time::timeout(STAGGER, running.next()).await,
            false => Ok(running.next().await),
        };
        match ended {
            Ok(Some(Ok(value))) => return Ok(value),
            Ok(Some(Err(error))) => errors.push(error),
            Ok(None) => return Err(errors),
            Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use futures_util::future::Either;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_later_attempt_can_win() {
        let silent = || Either::Left(pending::<Result<i32, &str>>());
        let attempts =
            vec![Either::Right(ready(Err("refused"))), silent(), Either::Right(ready(Ok(3)))];
        assert_eq!(first_success(attempts).await, Ok(3));
    }

    #[tokio::test(start_paused = true)]
    async fn all_errors_are_returned() {
        let attempts = vec![ready(Err::<(), _>("a")), ready(Err("b"))];
        assert_eq!(first_success(attempts).await, Err(vec!["a", "b"]));
        assert_eq!(
            first_success(Vec::<std::future::Ready<Result<(), &str>>>::new()).await,
            Err(vec![])
        );
    }
}
