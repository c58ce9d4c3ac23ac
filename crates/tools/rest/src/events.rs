//! The committed records of a topic as server-sent events.
//!
//! **Invariant:** the ID of an event has the positions after it, so a client that reconnects to any node misses no record
//! without an event `gap`.

mod position;

use std::{
    collections::{BTreeMap, VecDeque},
    convert::Infallible,
    sync::Arc,
    time::Duration,
};

use axum::{
    body::Body,
    extract::{Path, Query, State},
    http::{
        HeaderMap, HeaderName,
        header::{ACCEPT, CACHE_CONTROL, CONTENT_TYPE},
    },
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use chronik_client::{ConsumedRecord, PartitionName, Topic};
use chronik_security::acl::Operation;
use chronik_types::Monotonic;
use serde::{Deserialize, Serialize};
use serde_json::json;
use utoipa::ToSchema;

use self::position::{PARTITIONS_MAX, Positions};
use crate::{
    Proxy, body,
    error::{ApiError, Result, code},
    follower::{self, Cursor, Fetched, Follower, Part},
    format::Format,
    memory::Reservation,
    sessions::{ReaderPlace, Session},
    shown::View,
};

const MEDIA_TYPE: &str = "text/event-stream";
/// The time between two comments, which keep balancers from closing the stream, and between two checks of the topic.
const CHECK_INTERVAL: Duration = Duration::from_secs(15);
/// The time after which a browser reconnects.
const RETRY: &str = "retry: 1000\n";
/// A stream holds a response of each leader, also while its client reads nothing. This is their limit together.
const FETCH_BYTES: usize = 256 << 10;
/// The size from which events are sent.
const CHUNK_BYTES: usize = 16 << 10;

#[derive(Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct Parameters {
    /// `start`, `end` (the default), or `@` with a time in milliseconds.
    from: Option<String>,
    #[serde(default)]
    #[param(inline)]
    format: Format,
    /// Adds `timestamp` and `headers` to each record.
    #[serde(default)]
    details: bool,
}

/// The offset `from` does not exist, and the stream continues at `to`. The numbers are null if the topic was created again.
#[derive(Serialize, ToSchema)]
pub(crate) struct Gap<'t> {
    topic: &'t str,
    #[schema(required)]
    partition: Option<i32>,
    #[schema(required)]
    from: Option<i64>,
    #[schema(required)]
    to: Option<i64>,
}

/// Streams the committed records of all partitions as server-sent events.
///
/// The event `start` has the `topic`, and `message` a Record. `binary` has a Record in Base64 whose value does not have the format.
///
/// `gap` has a Gap. `failure` has an Error and ends the stream; with `Accept: text/event-stream`, each temporary error is one.
#[utoipa::path(
    get, path = "/topics/{topic}/events", operation_id = "streamEvents",
    params(
        Parameters,
        ("Last-Event-ID" = Option<String>, Header, nullable = false, description = "The stream continues after this event."),
    ),
    responses((status = OK, body = String, content_type = MEDIA_TYPE))
)]
pub(crate) async fn open(
    State(proxy): State<Arc<Proxy>>,
    session: Result<Session>,
    Path(topic): Path<String>,
    Query(parameters): Query<Parameters>,
    headers: HeaderMap,
) -> Response {
    let last_id = headers.get("last-event-id").map(|id| String::from_utf8_lossy(id.as_bytes()));
    let begun =
        async { Stream::begin(proxy, session?, &topic, parameters, last_id.as_deref()).await };
    let is_event_source = headers.get(ACCEPT).is_some_and(|accepted| accepted == MEDIA_TYPE);

    let body = match begun.await {
        Ok(stream) => {
            Body::from_stream(futures_util::stream::unfold(stream, async |mut stream| {
                Some((Ok::<_, Infallible>(stream.next_chunk().await?), stream))
            }))
        }
        // After any other status than 200, a browser never connects again.
        Err(error) if error.is_temporary() && is_event_source => {
            [RETRY.into(), event("failure", None, &error)].concat().into()
        }
        Err(error) => return error.into_response(),
    };
    // nginx would collect the events in its buffer.
    let unbuffered = (HeaderName::from_static("x-accel-buffering"), "no");
    ([(CONTENT_TYPE, MEDIA_TYPE), (CACHE_CONTROL, "no-store"), unbuffered], body).into_response()
}

fn event(name: &str, id: Option<&Positions>, data: &impl Serialize) -> Vec<u8> {
    let mut text = Vec::new();
    append_event(&mut text, name, id, data, body::json_length(data));
    text
}

/// JSON of this crate has no line break, so users' data cannot begin another field.
fn append_event(
    text: &mut Vec<u8>,
    name: &str,
    id: Option<&Positions>,
    data: &impl Serialize,
    data_length: usize,
) {
    let name = if name.is_empty() { String::new() } else { format!("event: {name}\n") };
    let id = id.map(|positions| format!("id: {positions}\n")).unwrap_or_default();
    text.extend(format!("{name}{id}data: ").as_bytes());
    body::append_json(text, data, data_length);
    text.extend(b"\n\n");
}

struct Stream {
    proxy: Arc<Proxy>,
    session: Session,
    topic: Arc<str>,
    view: View,
    follower: Follower,
    positions: Positions,
    /// The records that are fetched and not sent, with their memory.
    fetched: VecDeque<ConsumedRecord>,
    reservation: Option<Reservation>,
    /// The events that precede those records.
    output: Vec<u8>,
    next_check: Monotonic,
    has_ended: bool,
    _place: ReaderPlace,
}

impl Stream {
    async fn begin(
        proxy: Arc<Proxy>,
        session: Session,
        name: &str,
        parameters: Parameters,
        last_id: Option<&str>,
    ) -> Result<Self> {
        let place = proxy.sessions.add_reader(&session)?;
        let topic = find_topic(&session, name).await?;
        session.require_on_topic(Operation::Read, name).await?;

        let mut output = Vec::from(RETRY);
        let positions =
            match last_id.filter(|id| !id.is_empty()).map(str::parse::<Positions>).transpose()? {
                Some(last) if last.topic_id == topic.id => last,
                Some(_) => {
                    let gap = Gap { topic: name, partition: None, from: None, to: None };
                    output.extend(event("gap", None, &gap));
                    Positions::find(&session.client, &topic, "start").await?
                }
                None => {
                    Positions::find(
                        &session.client,
                        &topic,
                        parameters.from.as_deref().unwrap_or("end"),
                    )
                    .await?
                }
            };
        if positions.offsets.len() > topic.partitions.len() {
            return Err(ApiError::bad_request("Last-Event-ID has more partitions than the topic."));
        }

        let mut follower = Follower::new(&proxy, &session, BTreeMap::new(), FETCH_BYTES);
        follower.memory = proxy.memory.for_streams();
        let mut stream = Self {
            follower,
            next_check: proxy.now().after(CHECK_INTERVAL),
            topic: Arc::clone(&topic.name),
            fetched: VecDeque::new(),
            reservation: None,
            has_ended: false,
            _place: place,
            view: View::new(&proxy, &session, parameters.format, parameters.details),
            proxy,
            session,
            positions,
            output,
        };
        stream.read_all_partitions(&topic);

        // Without an ID before the first record, a client that reconnects would begin at a later end.
        stream.output.extend(event("start", Some(&stream.positions), &json!({"topic": name})));
        Ok(stream)
    }

    /// A partition that was added is read from its first record.
    fn read_all_partitions(&mut self, topic: &Topic) {
        let offsets = &mut self.positions.offsets;
        offsets.resize(topic.partitions.len().max(offsets.len()), 0);
        for (index, from) in (0..).zip(offsets.iter()) {
            let partition = PartitionName::new(Arc::clone(&self.topic), index);
            self.follower
                .add(partition, Cursor { topic_id: self.positions.topic_id, offset: *from });
        }
    }

    /// `None` at the end of the stream.
    async fn next_chunk(&mut self) -> Option<Bytes> {
        while self.output.is_empty() && !self.has_ended {
            if let Err(error) = self.advance().await {
                self.output.extend(event("failure", None, &error));
                self.has_ended = true;
            }
        }

        // The last chunk of a response takes its memory along, because it can wait long in the buffer of the connection.
        let output = std::mem::take(&mut self.output);
        match self.reservation.take_if(|_| self.fetched.is_empty()) {
            _ if output.is_empty() => None,
            Some(reservation) => Some(reservation.attach(output)),
            None => Some(output.into()),
        }
    }

    async fn advance(&mut self) -> Result<()> {
        if !self.fetched.is_empty() {
            return self.write_records().await;
        }

        // A busy topic must not put off the check.
        if self.next_check <= self.proxy.now() {
            return self.check_topic().await;
        }

        tokio::select! {
            biased;
            () = self.proxy.stopping() => self.has_ended = true,
            fetched = self.follower.next_before(self.next_check) => {
                if let Some(fetched) = fetched? {
                    self.accept(fetched);
                }
            }
        }
        Ok(())
    }

    fn accept(&mut self, fetched: Fetched) {
        self.reservation = Some(fetched.reservation);
        for part in fetched.parts {
            match part {
                Part::Records { records, .. } => self.fetched.extend(records),
                Part::Gap { partition, from, to } => {
                    self.positions.set(partition.partition, to);
                    let gap = Gap {
                        topic: &self.topic,
                        partition: Some(partition.partition),
                        from: Some(from),
                        to: Some(to),
                    };
                    self.output.extend(event("gap", Some(&self.positions), &gap));
                }
            }
        }
        self.reservation.take_if(|_| self.fetched.is_empty());
    }

    /// Finds new partitions. It also ends an idle stream whose login has ended.
    async fn check_topic(&mut self) -> Result<()> {
        let topic = find_topic(&self.session, &self.topic).await?;
        if topic.id != self.positions.topic_id {
            return Err(follower::created_again(&self.topic));
        }
        self.read_all_partitions(&topic);

        self.next_check = self.proxy.now().after(CHECK_INTERVAL);
        self.output.extend(b":\n\n");
        Ok(())
    }

    async fn write_records(&mut self) -> Result<()> {
        while self.output.len() < CHUNK_BYTES
            && let Some(consumed) = self.fetched.pop_front()
        {
            // A browser cannot skip a record, so one without the format gets an event of its own.
            let (name, shown) = match self.view.show(&consumed).await {
                Ok(shown) => ("", shown),
                Err(error) if error.error_code == code::UNDECODABLE => {
                    ("binary", self.view.show_as_base64(&consumed))
                }
                Err(error) => return Err(error),
            };
            let length = body::json_length(&shown);
            if let Some(reservation) = &mut self.reservation {
                reservation.grow_for_text(&consumed, length)?;
            }

            self.positions.set(consumed.partition.partition, consumed.offset + 1);
            append_event(&mut self.output, name, Some(&self.positions), &shown, length);
            self.proxy.metrics.records_read.inc();
        }
        Ok(())
    }
}

async fn find_topic(session: &Session, name: &str) -> Result<Topic> {
    let topic = session.topic(name).await?;
    if topic.partitions.len() > PARTITIONS_MAX {
        let text = format!(
            "A stream has at most {PARTITIONS_MAX} partitions; read those of {name} one by one."
        );
        return Err(ApiError::bad_request(text));
    }
    Ok(topic)
}
