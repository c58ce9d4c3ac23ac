//! Receives records of a queue.
//!
//! A round asks one leader after the other without waiting there, because several leaders at once could lock more records
//! than the request wants. Between two rounds, the request waits until a leader has some.

use std::{collections::BTreeSet, time::Duration};

use axum::{
    body::Body,
    extract::{Path, Query},
    http::HeaderMap,
    response::Response,
};
use chronik_client::{
    Topic,
    jobs::{Demand, LedPartitions},
};
use chronik_security::acl::Operation;
use chronik_types::Monotonic;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use serde::Deserialize;
use serde_json::{Map, Value};
use tokio::{
    task::JoinHandle,
    time::{sleep, timeout},
};

use super::{
    connections::Turn,
    jobs::{self, Job, Taken, Unsent},
    settle::Worker,
};
use crate::{
    body,
    error::{ApiError, Result, code},
    format::Format,
    list,
    openapi::RECORDS,
    sessions::{TOKEN_MS_MIN, token_expiry},
    shown::View,
};

const RECORDS_MAX: i32 = 500;
/// Limit of the keys, values and headers of a response, except for its first record.
const RESPONSE_BYTES: usize = 1 << 20;
/// The time after which a round goes on to the next leader. A later answer still counts while the request waits.
const LEADER_TIMEOUT: Duration = Duration::from_secs(1);
/// The time that a leader has to load the state of its partitions.
const LOAD_WAIT: Duration = Duration::from_millis(800);
/// The longest time between two rounds. A round finds new partitions and leaders, and a revoked right.
const ROUND_INTERVAL_MAX: Duration = Duration::from_secs(2);
/// The pause after a round in which another worker was faster.
const MISS_PAUSE: Duration = Duration::from_millis(20);
/// The pause after a failed round.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

#[derive(Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct Parameters {
    /// From 1 (the default) to 500.
    max_records: Option<i32>,
    /// The milliseconds to wait for a record: 1,000 by default, and at most 30,000.
    timeout: Option<i64>,
    /// Adds `timestamp` and `headers` to each record.
    #[serde(default)]
    details: bool,
}

/// One request.
struct Receiver {
    worker: Worker,
    topic: String,
    /// What the request can still take.
    demand: Demand,
    taken: Vec<Taken>,
    /// Dropping a handle does not cancel its task, so late jobs return to their leader.
    questions: FuturesUnordered<JoinHandle<(i32, Taken)>>,
    /// The leaders of those questions.
    asked: BTreeSet<i32>,
    round: Round,
}

/// What the leaders have said since a round has begun, besides jobs.
#[derive(Default)]
struct Round {
    /// Whether a leader has answered without a failure.
    has_answer: bool,
    needs_opening: bool,
    failure: Option<ApiError>,
}

/// Locks records of a queue.
///
/// It returns as soon as it has a record, and with an empty list after the timeout. `Accept` selects the format.
#[utoipa::path(
    post, path = "/queues/{group}/topics/{topic}/receive", operation_id = "receive",
    params(Parameters),
    responses((status = OK, body = Vec<Job>, content_type = RECORDS))
)]
pub(super) async fn records(
    worker: Worker,
    Path((_group, topic)): Path<(String, String)>,
    Query(parameters): Query<Parameters>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response> {
    let Worker { proxy, session, .. } = &worker;
    session.require_on_topic(Operation::Read, &topic).await?;
    let fields: Map<String, Value> =
        body::read_object(proxy, body, body::SETTINGS_BYTES_MAX).await?;
    if !fields.is_empty() {
        let text = "This request has no body; its options are parameters, as in ?max_records=10.";
        return Err(ApiError::new(code::UNPROCESSABLE, text));
    }
    let format = Format::accepted(&headers)?;
    let max_records = parameters.max_records.unwrap_or(1);
    if !(1..=RECORDS_MAX).contains(&max_records) {
        let text = format!("`max_records` must be between 1 and {RECORDS_MAX}.");
        return Err(ApiError::bad_request(text));
    }
    let _place = proxy.sessions.add_reader(session)?;

    // The connections of a request end with its token, and would take locked jobs along.
    let mut wait = list::wait_of(parameters.timeout, list::WAIT);
    if let Some(expiry) = token_expiry(&session.caller) {
        let left_ms = expiry.millis_since(proxy.env.clock.wall()) - TOKEN_MS_MIN;
        wait = wait.min(Duration::from_millis(u64::try_from(left_ms).unwrap_or(0)));
    }

    let receiver = Receiver::new(worker.clone(), topic, max_records);
    let taken = receiver.first_jobs(proxy.now().after(wait)).await?;
    jobs::respond(&worker, &View::new(proxy, session, format, parameters.details), taken).await
}

impl Receiver {
    fn new(worker: Worker, topic: String, max_records: i32) -> Self {
        let demand = Demand {
            max_records,
            max_bytes: RESPONSE_BYTES,
            first_max_bytes: RESPONSE_BYTES,
            follows_other_records: false,
            wait: LOAD_WAIT,
        };
        Self {
            worker,
            topic,
            demand,
            taken: Vec::new(),
            questions: FuturesUnordered::new(),
            asked: BTreeSet::new(),
            round: Round::default(),
        }
    }

    /// None after the deadline.
    async fn first_jobs(mut self, deadline: Monotonic) -> Result<Vec<Taken>> {
        let worker = self.worker.clone();
        let proxy = &worker.proxy;
        let mut turn: Option<Turn> = None;
        while self.taken.is_empty() {
            let topic = worker.session.topic(&self.topic).await?;
            let woken_by = turn.as_ref().map(|turn| turn.leader);
            self.ask_all(&topic, woken_by).await;
            if self.round.needs_opening && self.taken.is_empty() {
                self.ask_all(&topic, woken_by).await;
            }
            drop(turn.take());

            let has_lasting_error =
                self.round.failure.as_ref().is_some_and(|error| !error.is_temporary());
            if !self.taken.is_empty() || has_lasting_error || proxy.now() >= deadline {
                break;
            }
            let pause = match (&self.round.failure, woken_by) {
                (Some(_), _) => RETRY_PAUSE,
                (None, Some(_)) => MISS_PAUSE,
                (None, None) => Duration::ZERO,
            };
            tokio::select! {
                next = next_turn(&worker, &topic, pause) => turn = next,
                () = self.next_answer(), if !self.questions.is_empty() => {}
                () = sleep(deadline.since(proxy.now())) => break,
                () = proxy.stopping() => return Err(ApiError::stopping()),
            }
        }

        // If all leaders are slow, only this wait lets a request with a short timeout get a job.
        while !self.round.has_answer && self.taken.is_empty() && !self.questions.is_empty() {
            self.next_answer().await;
        }
        if self.taken.is_empty() {
            self.round.into_result()?;
        }
        Ok(self.taken)
    }

    /// One round. Without `first`, it begins at a random leader, so that no partition is left behind.
    async fn ask_all(&mut self, topic: &Topic, first: Option<i32>) {
        let Worker { proxy, session, group, .. } = self.worker.clone();
        self.round = Round::default();
        if let Err(error) = proxy.queues.open.ensure(&session.client, &group, topic).await {
            return self.round.fail(error);
        }

        let mut leaders = LedPartitions::of(topic);
        let first = leaders.iter().position(|led| Some(led.leader) == first);
        let random = || proxy.env.rng.below(leaders.len().max(1) as u64) as usize;
        let first = first.unwrap_or_else(random);
        leaders.rotate_left(first);

        for led in leaders {
            if self.demand.max_records > 0 && self.asked.insert(led.leader) {
                let leader = led.leader;
                let question = ask(self.worker.clone(), led, self.demand);
                self.questions.push(tokio::spawn(question));
                let _ = timeout(LEADER_TIMEOUT, self.answer_of(leader)).await;
            }
        }
        if self.round.needs_opening {
            proxy.queues.open.forget(&group, topic);
        }
    }

    async fn answer_of(&mut self, leader: i32) {
        while self.asked.contains(&leader) && !self.questions.is_empty() {
            self.next_answer().await;
        }
    }

    async fn next_answer(&mut self) {
        let Some(Ok((leader, mut taken))) = self.questions.next().await else { return };
        self.asked.remove(&leader);
        self.round.needs_opening |= taken.needs_opening;
        match taken.failure.take() {
            Some(error) => self.round.fail(error),
            None => self.round.has_answer = true,
        }

        // A late answer can have more than the request still needs.
        let records = taken.jobs.len() as i32;
        if !(1..=self.demand.max_records).contains(&records) {
            return;
        }
        let bytes: usize = taken.jobs.iter().map(|job| job.consumed.memory_bytes()).sum();
        self.demand.max_bytes = self.demand.max_bytes.saturating_sub(bytes);
        self.demand.follows_other_records = true;
        let is_complete = taken.is_complete || self.demand.max_bytes == 0;
        self.demand.max_records = if is_complete { 0 } else { self.demand.max_records - records };
        self.taken.push(taken);
    }
}

impl Round {
    /// Keeps the failure that is most important for the worker.
    fn fail(&mut self, error: ApiError) {
        if self.failure.as_ref().is_none_or(|known| known.error_code == code::UNAVAILABLE) {
            self.failure = Some(error);
        }
    }

    /// The result of a request without jobs. An outage counts only if no leader has answered.
    fn into_result(self) -> Result<()> {
        match self.failure {
            Some(error) if !self.has_answer || error.error_code != code::UNAVAILABLE => Err(error),
            None if !self.has_answer => {
                Err(ApiError::new(code::UNAVAILABLE, "No partition of the topic has a leader."))
            }
            _ => Ok(()),
        }
    }
}

async fn ask(worker: Worker, led: LedPartitions, demand: Demand) -> (i32, Taken) {
    let unsent = Unsent::new(worker.clone());
    let mut reservation = worker.proxy.memory.reservation();
    let result = jobs::take(&worker, &led, demand, &mut reservation).await;
    let taken = result.unwrap_or_else(|error| Taken { failure: Some(error), ..Taken::default() });
    (led.leader, unsent.guard(taken).reserved(reservation))
}

/// Completes when the next round is due, with a turn if a leader has woken the request.
async fn next_turn(worker: &Worker, topic: &Topic, pause: Duration) -> Option<Turn> {
    if !pause.is_zero() {
        sleep(pause).await;
    }

    let connections = worker.session.queues.of_group(&worker.session.client, &worker.group);
    timeout(ROUND_INTERVAL_MAX, connections.wait_for_jobs(&LedPartitions::of(topic))).await.ok()
}
