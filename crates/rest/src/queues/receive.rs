//! Receives records of a queue.
//!
//! A request asks one leader after the other without waiting there. A fetch that waits would hold up the acknowledgements of
//! its session, and several of them could lock more records than the request wants.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use axum::{
    body::Body,
    extract::{Path, Query, State},
    http::{HeaderMap, header::CONTENT_TYPE},
    response::{IntoResponse as _, Response},
};
use chronik_client::{Delivery, PartitionName, Topic};
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use tokio::time::{sleep, timeout};

use super::{
    Queue, QueueName,
    leader_session::{Taken, Unsent},
    receipt::Receipt,
};
use crate::{
    Proxy,
    arrivals::{Ends, Watched},
    body, delivery,
    error::{ApiError, Result, code},
    format::Format,
    list,
    sessions::{Session, check_group_name, token_expiry},
    shown::{ShownRecord, View},
};

const RECORDS_MAX: i32 = 500;
/// The longest time between two rounds. Nothing announces a record that is released, or whose lock or retry delay has ended.
const ROUND_INTERVAL_MAX: Duration = Duration::from_millis(500);
/// The shortest time between two rounds. A new record wakes all waiting workers, and only one of them gets it.
const ROUND_INTERVAL_MIN: Duration = Duration::from_millis(50);
/// A round asks no further leader when its records have this size.
const RESPONSE_BYTES: usize = 1 << 20;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Parameters {
    max_records: Option<i32>,
    /// The time to wait for a record, in milliseconds.
    timeout: Option<u64>,
    #[serde(default)]
    details: bool,
}

#[derive(Serialize)]
struct Job<'r> {
    #[serde(flatten)]
    record: ShownRecord<'r>,
    receipt: Receipt,
    delivery_count: i16,
    lock_duration_ms: u64,
    /// Why key and value are Base64. A failed request would use up the attempts of its records, and no worker would see them.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error_code: Option<u32>,
}

/// One request.
struct Receiver {
    proxy: Arc<Proxy>,
    session: Session,
    queue: Arc<Queue>,
    max_records: i32,
    /// Where the partitions of each leader ended before the last round.
    seen: BTreeMap<i32, Ends>,
}

pub(super) async fn records(
    State(proxy): State<Arc<Proxy>>,
    session: Session,
    Path((group, topic)): Path<(String, String)>,
    Query(parameters): Query<Parameters>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response> {
    let fields: Map<String, Value> = body::read_object(&proxy, body).await?;
    if !fields.is_empty() {
        return Err(ApiError::new(
            code::UNPROCESSABLE,
            "This request has no body; its options are parameters, as in ?max_records=10.",
        ));
    }
    let format = Format::accepted(&headers)?;
    let max_records = parameters.max_records.unwrap_or(1);
    if !(1..=RECORDS_MAX).contains(&max_records) {
        return Err(ApiError::bad_request(format!(
            "`max_records` must be between 1 and {RECORDS_MAX}."
        )));
    }
    check_group_name(&group)?;
    session.topic(&topic).await?;
    let _place = proxy.sessions.add_reader(&session)?;

    let queue =
        proxy.queues.queue(QueueName { principal: session.caller.principal.clone(), group, topic });
    queue.join(&proxy, &session).await?;
    let view = View::new(&proxy, &session, format, parameters.details);
    let mut receiver = Receiver { proxy, session, queue, max_records, seen: BTreeMap::new() };
    let taken = receiver.first_records(list::wait_of(parameters.timeout, list::WAIT)).await?;
    Ok(receiver.respond(&view, taken).await)
}

impl Receiver {
    /// None after the time. A failure counts only if no leader has answered.
    async fn first_records(&mut self, wait: Duration) -> Result<Vec<Taken>> {
        let deadline = self.proxy.now().after(wait);
        loop {
            let began = self.proxy.now();
            let leaders = by_leader(&self.session.topic(&self.queue.name.topic).await?);

            // Records that then lack their memory would have used up an attempt.
            self.proxy.memory.reservation().grow(RESPONSE_BYTES * body::COPIES)?;
            let outcome = self.round(&leaders).await;
            let is_final = match &outcome {
                Ok(taken) => !taken.is_empty(),
                Err(error) => error.error_code != code::UNAVAILABLE,
            };
            if is_final || self.proxy.now() >= deadline {
                return outcome;
            }

            let proxy = Arc::clone(&self.proxy);
            let pause = async {
                let _ = timeout(ROUND_INTERVAL_MAX, self.arrival(&leaders)).await;
                sleep(began.after(ROUND_INTERVAL_MIN).since(proxy.now())).await;
            };
            tokio::select! {
                () = pause => {}
                () = sleep(deadline.since(proxy.now())) => return outcome,
                () = proxy.stopping() => return Err(ApiError::stopping()),
            }
        }
    }

    /// Asks the leaders until the request has its records. The first is random, so that no partition is left behind.
    async fn round(&self, leaders: &[Watched]) -> Result<Vec<Taken>> {
        let first = self.proxy.env.rng.below(leaders.len().max(1) as u64) as usize;
        let mut taken: Vec<Taken> = Vec::new();
        let mut failure =
            ApiError::new(code::UNAVAILABLE, "No partition of the topic has a leader.");
        let mut has_answer = false;

        for watched in leaders.iter().cycle().skip(first).take(leaders.len()) {
            let missing =
                self.max_records - taken.iter().map(|one| one.jobs.len() as i32).sum::<i32>();
            if missing <= 0 || memory_bytes(&taken) >= RESPONSE_BYTES {
                break;
            }
            match self.take_from(watched, missing).await {
                Ok(one) => {
                    has_answer = true;
                    taken.extend((!one.jobs.is_empty()).then_some(one));
                }
                Err(error) if error.error_code != code::UNAVAILABLE && taken.is_empty() => {
                    return Err(error);
                }
                Err(error) => failure = error,
            }
        }
        if has_answer { Ok(taken) } else { Err(failure) }
    }

    async fn take_from(&self, watched: &Watched, max_records: i32) -> Result<Taken> {
        let topic_id = watched.partitions.first().map(|(_, id)| *id).unwrap_or_default();
        let session = self.proxy.queues.session(
            &self.proxy,
            &self.session,
            &self.queue,
            topic_id,
            watched.leader,
        )?;
        session.take(watched.names().cloned().collect(), max_records).await
    }

    async fn respond(&self, view: &View, taken: Vec<Taken>) -> Response {
        // A lock ends with the connection of its token.
        let now = self.proxy.env.clock.wall();
        let token_ms = token_expiry(&self.session.caller)
            .map(|expiry| u64::try_from(expiry.millis_since(now)).unwrap_or(0));

        let mut jobs = Vec::new();
        for one in &taken {
            let lock_duration_ms =
                (one.lock_duration.as_millis() as u64).min(token_ms.unwrap_or(u64::MAX));
            for (delivery, receipt) in &one.jobs {
                jobs.push(Job::new(view, delivery, *receipt, lock_duration_ms).await);
            }
        }
        self.proxy.metrics.records_read.inc_by(jobs.len() as u64);
        let text = body::to_json(&jobs);
        drop(jobs);

        // The records are locked already, so they are sent also if the memory has run out since the check before their round.
        let mut reservation = self.proxy.memory.reservation();
        let _ = reservation.grow(text.len());
        let response =
            ([(CONTENT_TYPE, view.format.media_type())], reservation.attach(text)).into_response();
        let unsent = Vec::from_iter(taken.into_iter().map(|one| one.unsent));
        delivery::then(response, async move { unsent.into_iter().for_each(Unsent::keep) })
    }

    /// Completes when a partition has new records, or when the ends of a leader become known.
    async fn arrival(&mut self, leaders: &[Watched]) {
        let Self { proxy, session, seen, .. } = self;
        let waits = FuturesUnordered::new();
        for watched in leaders {
            let before = seen.get(&watched.leader).cloned().unwrap_or_default();
            let arrivals = &proxy.arrivals;
            let session = &*session;
            waits.push(async move {
                (watched.leader, arrivals.wait(session, watched.clone(), &before).await)
            });
        }

        // The next round covers all leaders that have news by now.
        let Some(news) = waits.ready_chunks(leaders.len().max(1)).next().await else {
            return std::future::pending().await;
        };
        seen.extend(news.into_iter().filter_map(|(leader, ends)| Some((leader, ends?))));
    }
}

impl<'r> Job<'r> {
    async fn new(
        view: &View,
        delivery: &'r Delivery,
        receipt: Receipt,
        lock_duration_ms: u64,
    ) -> Self {
        let (record, error) = match view.show(&delivery.consumed).await {
            Ok(record) => (record, None),
            Err(error) => (view.show_as_base64(&delivery.consumed), Some(error)),
        };
        Self {
            record,
            receipt,
            delivery_count: delivery.delivery_count,
            lock_duration_ms,
            error_code: error.as_ref().map(|error| error.error_code),
            error: error.map(|error| error.message),
        }
    }
}

fn by_leader(topic: &Topic) -> Vec<Watched> {
    let mut led: BTreeMap<i32, Vec<_>> = BTreeMap::new();
    for partition in &topic.partitions {
        if let Some(leader) = partition.leader {
            let name = PartitionName::new(Arc::clone(&topic.name), partition.index);
            led.entry(leader).or_default().push((name, topic.id));
        }
    }
    led.into_iter()
        .map(|(leader, partitions)| Watched { leader, partitions: partitions.into() })
        .collect()
}

fn memory_bytes(taken: &[Taken]) -> usize {
    taken
        .iter()
        .flat_map(|one| &one.jobs)
        .map(|(delivery, _)| delivery.consumed.memory_bytes())
        .sum()
}
