//! Moves of replicas from their checks to their end, with a limit of the traffic, for all commands that move replicas.

pub mod resize;

use std::time::Duration;

use chronik_client::{Client, PartitionName, Rejection, Topics};

use crate::{
    failure::{Failure, FailureKind, Result},
    lookup::Unchecked,
    observer::Observer,
    reassignments::{self, Reassignment, Results},
    throttle,
    units::{bytes, ids, plural},
};

/// Pause between two progress requests.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The time without progress after which the user gets a hint.
const STALL: Duration = Duration::from_secs(30);
const CONTINUES: &str = "The same command shows the progress again. `chronik cluster rebalance --cancel` cancels all moves.";

/// The moves of a command.
pub struct Moves<'a> {
    observer: &'a dyn Observer,
    client: &'a Client,
    moves: Vec<Reassignment>,
    /// The limit in bytes per second.
    rate: Option<u64>,
    /// One for each partition that was taken out of `moves`.
    failures: Vec<Failure>,
    /// The node of a drain. Any result without it is a success.
    pub leaving: Option<i32>,
}

impl<'a> Moves<'a> {
    /// Moves that need no check.
    pub fn new(
        observer: &'a dyn Observer,
        client: &'a Client,
        moves: Vec<Reassignment>,
        rate: Option<u64>,
    ) -> Self {
        Self { observer, client, moves, rate, failures: Vec::new(), leaving: None }
    }

    /// Sets aside the moves that could not end.
    ///
    /// # Errors
    /// No other move is left.
    pub async fn checked(
        observer: &'a dyn Observer,
        client: &'a Client,
        mut moves: Vec<Reassignment>,
        rate: Option<u64>,
    ) -> Result<Self> {
        let metadata = client.metadata(Topics::All).await?;
        let mut failures = Vec::new();
        moves.retain(|one| {
            let Some(obstacle) = one.obstacle(&metadata) else { return true };
            let text = format!("{} cannot move: {obstacle}", one.name);
            failures.push(Failure::new(FailureKind::ConditionNotMet, text));
            false
        });
        if moves.is_empty() {
            let total = failures.len();
            Failure::summary(std::mem::take(&mut failures), total)?;
        }
        let mut unchecked = Unchecked::default();
        let blocked = reassignments::blocked_by_copies(client, &moves, &mut unchecked).await?;
        observer.warn(&unchecked.warnings());
        let pauses =
            |one: &&Reassignment| blocked.contains(&one.name) && one.copies().next().is_some();
        if let count @ 1.. = moves.iter().filter(pauses).count() {
            observer.note(&format!(
                "Records with acks=all are rejected in {} until the copies are in sync, because min.insync.replicas is \
                 above the present number of replicas.",
                plural(count, "partition")
            ));
        }
        Ok(Self { observer, client, moves, rate, failures, leaving: None })
    }

    /// One line for each partition.
    pub fn plan(&self) -> String {
        plan(&self.moves)
    }

    /// Such as `3 partitions`.
    pub fn partitions(&self) -> String {
        plural(self.moves.len(), "partition")
    }

    /// The result so far.
    ///
    /// # Errors
    /// A partition does not move.
    pub fn result(self) -> Result<()> {
        let total = self.moves.len() + self.failures.len();
        Failure::summary(self.failures, total)
    }

    /// Starts the moves.
    ///
    /// # Errors
    /// The cluster rejects all of them.
    pub async fn start(mut self) -> Result<Self> {
        if let Some(rate) = self.rate {
            throttle::set(self.client, &self.moves, rate).await.map_err(|error| {
                let failure = Failure::from(error);
                let rate = bytes(i64::try_from(rate).unwrap_or(i64::MAX));
                let message = format!("the limit of {rate}/s cannot be set: {}", failure.message);
                Failure { message, ..failure }
            })?;
        }
        let mut results = reassignments::start(self.client, &self.moves).await?;
        results.retain(|(_, result)| result.is_err());
        results.sort_by(|a, b| a.0.cmp(&b.0));
        self.moves.retain(|one| results.binary_search_by(|(name, _)| name.cmp(&one.name)).is_err());
        self.failures.extend(failures(results));
        if self.moves.is_empty() {
            if self.rate.is_some() {
                end_throttle(self.observer, self.client).await?;
            }
            let total = self.failures.len();
            Failure::summary(std::mem::take(&mut self.failures), total)?;
        }
        Ok(self)
    }

    /// Shows the progress until the moves have ended or until an interruption, removes their limit, and checks their result.
    ///
    /// # Errors
    /// A move has not ended, or has ended with other replicas.
    pub async fn complete(mut self) -> Result<()> {
        if self.moves.is_empty() {
            return self.result();
        }
        let waited = tokio::select! {
            result = self.wait() => result,
            () = self.observer.interrupted() => Err(Failure::other("interrupted")),
        };
        waited.map_err(|failure| {
            Failure::new(FailureKind::Partial, format!("{}; the moves continue", failure.message))
                .help(CONTINUES)
        })?;
        let ended = async {
            if self.rate.is_some() {
                clear_throttle(self.observer, self.client).await?;
            }
            self.set_aside_cancelled().await
        };
        ended.await.map_err(|failure| failure.after_changes(true))?;
        let text = format!("Moved {}.", self.partitions());
        self.observer.report(&text)?;
        self.result()
    }

    async fn wait(&self) -> Result<()> {
        let clock = &self.client.env().clock;
        let progress = self.observer.progress_of_bytes("Copying");
        let mut least = u64::MAX;
        let mut advanced = Some(clock.monotonic());
        let mut responded = clock.monotonic();

        loop {
            let begin = clock.monotonic();
            match reassignments::ongoing(self.client).await {
                Ok(ongoing) if !self.moves.iter().any(|one| ongoing.contains_key(&one.name)) => {
                    return Ok(());
                }
                Ok(_) => responded = begin,
                // Moves outlast the failure of a node.
                Err(error) if error.is_retriable() && begin.since(responded) < STALL => {}
                Err(error) => return Err(error.into()),
            }
            if let Ok(transfer) = reassignments::transfer(self.client, &self.moves).await {
                progress(transfer.copied_bytes, transfer.total_bytes);
                let missing = transfer.total_bytes.saturating_sub(transfer.copied_bytes);
                if missing < least {
                    least = missing;
                    advanced = Some(begin);
                }
            }
            if advanced.take_if(|at| begin.since(*at) > STALL).is_some() {
                self.observer.note(
                    "The copies do not catch up. A node with a replica can be down (`chronik cluster health`), or the \
                     throttle is below the rate of new records.",
                );
            }
            // The sizes of many partitions are expensive for the brokers.
            tokio::time::sleep(CHECK_INTERVAL.max(clock.monotonic().since(begin) * 4)).await;
        }
    }

    /// Counts the moves as failed that have ended with other replicas. A broker can show the result a little later than
    /// the controller.
    async fn set_aside_cancelled(&mut self) -> Result<()> {
        const CHECKS: usize = 6;
        for check in 1..=CHECKS {
            let metadata = self.client.metadata(Topics::All).await?;
            let differs = |one: &Reassignment| {
                reassignments::state(&metadata, &one.name).is_some_and(|state| match self.leaving {
                    Some(node) => state.replicas.contains(&node),
                    None => state.replicas != one.to,
                })
            };
            if check == CHECKS || !self.moves.iter().any(differs) {
                let cancelled = self.moves.extract_if(.., |one| differs(one));
                self.failures.extend(cancelled.map(|one| {
                    Failure::other(format!("{}: the move was cancelled or replaced", one.name))
                }));
                break;
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
        Ok(())
    }
}

/// One line for each partition.
pub fn plan(moves: &[Reassignment]) -> String {
    let line =
        |Reassignment { name, from, to }: &_| format!("{name}: {} -> {}\n", ids(from), ids(to));
    moves.iter().map(line).collect()
}

/// The partitions that the cluster has rejected.
pub fn failures(results: Results) -> Vec<Failure> {
    let failure = |(name, result): (PartitionName, Result<(), Rejection>)| {
        Some(Failure::from(result.err()?.about(name.to_string())))
    };
    results.into_iter().filter_map(failure).collect()
}

/// Removes all limits, and returns whether there were any.
///
/// # Errors
/// The cluster refuses a request, or does not respond.
pub async fn clear_throttle(observer: &dyn Observer, client: &Client) -> Result<bool> {
    let mut unchecked = Unchecked::default();
    let was_throttled = throttle::clear(client, &mut unchecked).await?;
    observer.warn(&unchecked.warnings());
    Ok(was_throttled)
}

/// Removes the limit that an interrupted command has left.
///
/// # Errors
/// As [`clear_throttle`].
pub async fn end_throttle(observer: &dyn Observer, client: &Client) -> Result<()> {
    if clear_throttle(observer, client).await? {
        observer.note("Removed the throttle of earlier moves.");
    }
    Ok(())
}
