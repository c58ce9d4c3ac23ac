//! Execution of a scenario against one broker: sends requests and records the responses.

use std::collections::HashMap;
use std::fmt::Debug;
use std::net::SocketAddr;
use std::time::Duration;

use chronik_protocol::api::{self, ApiKey};
use chronik_protocol::codec::{Decode, DecodeError, EncodeError, Reader, Request};
use chronik_protocol::header;
use chronik_protocol::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};

use crate::client::{Connection, Received};
use crate::mask::Masks;
use crate::transcript::Transcript;
use crate::tree;

/// Client ID of every request.
pub const CLIENT_ID: &str = "differential";
/// Correlation ID of every request and response.
pub const CORRELATION_ID: i32 = 0x0C0F_FEE0;

/// Error that ends a scenario, caused by the test or its environment.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// No connection.
    #[error("cannot connect: {0}")]
    Connect(#[from] std::io::Error),
    /// The request cannot be encoded in this version.
    #[error("cannot encode the request: {0}")]
    Encode(#[from] EncodeError),
    /// A response that later steps need is missing.
    #[error("a required response is missing")]
    NoResponse,
    /// A response that later steps need cannot be decoded.
    #[error("cannot decode the response: {0}")]
    Decode(#[from] DecodeError),
    /// A preparation failed.
    #[error("{0}")]
    Preparation(String),
}

/// The response frame, which later steps can decode.
#[derive(Debug)]
pub struct Reply {
    frame: Option<Vec<u8>>,
    version: i16,
}

impl Reply {
    /// Decodes the response.
    ///
    /// # Errors
    /// If there is no valid response.
    pub fn read<'r, 'q, M: Request<'q>>(&'r self) -> Result<M::Response<'r>, Failure> {
        let frame = self.frame.as_ref().ok_or(Failure::NoResponse)?;
        Ok(decode::<M>(frame, self.version)?.1)
    }
}

/// Translates a response into lines of the transcript, each with its place.
type LinesOf = fn(&mut Session, &[u8], i16) -> Vec<(String, String)>;

/// A response that has not been received yet.
#[derive(Debug)]
pub struct Awaited {
    version: i16,
    lines: LinesOf,
}

/// Sends the requests of a scenario to one broker, and records the responses.
#[derive(Debug)]
pub struct Session {
    target: SocketAddr,
    /// The user as which new connections log in, with SASL PLAIN.
    user: Option<String>,
    connections: HashMap<u8, Connection>,
    transcript: Transcript,
    /// Masks for values of this broker.
    pub masks: Masks,
}

impl Session {
    /// Starts a scenario.
    pub fn new(target: SocketAddr) -> Self {
        Self {
            target,
            user: None,
            connections: HashMap::new(),
            transcript: Transcript::default(),
            masks: Masks::new(target.port()),
        }
    }

    /// The recorded responses.
    pub fn into_transcript(self) -> Transcript {
        self.transcript
    }

    /// Continues as another user, on new connections.
    pub fn log_in(&mut self, user: &str) {
        self.user = Some(user.to_owned());
        self.connections.clear();
    }

    /// Records a step that summarizes several responses.
    pub fn record_fields(&mut self, label: &str, fields: Vec<(String, String)>) {
        self.transcript.step(label, fields);
    }

    /// Sends a request without waiting for its response.
    ///
    /// # Errors
    /// Same as [`Session::call`].
    pub fn submit<'q, M>(&mut self, version: i16, request: &M) -> Result<Awaited, Failure>
    where
        M: Request<'q>,
        for<'r> M::Response<'r>: Debug,
    {
        self.send(0, version, request)?;
        Ok(Awaited { version, lines: Self::lines::<M> })
    }

    /// Returns the fields of the next response without recording them.
    ///
    /// # Errors
    /// Same as [`Session::call`].
    pub fn fields_of(&mut self, awaited: &Awaited) -> Result<Vec<(String, String)>, Failure> {
        Ok(match self.connection(0)?.receive() {
            Received::Frame(frame) => (awaited.lines)(self, &frame, awaited.version),
            Received::Closed | Received::Timeout => {
                vec![("outcome".to_owned(), "closed".to_owned())]
            }
        })
    }

    /// Sends a request and records its response as step `label`.
    ///
    /// # Errors
    /// [`Failure::Connect`], [`Failure::Encode`].
    pub fn call<'q, M>(&mut self, label: &str, version: i16, request: &M) -> Result<Reply, Failure>
    where
        M: Request<'q>,
        for<'r> M::Response<'r>: Debug,
    {
        self.send(0, version, request)?;
        self.receive::<M>(0, label, version)
    }

    /// Same as [`Session::call`], but records only the fields whose paths contain one of `parts`.
    ///
    /// # Errors
    /// Same as [`Session::call`].
    pub fn call_for<'q, M>(
        &mut self,
        parts: &[&str],
        label: &str,
        version: i16,
        request: &M,
    ) -> Result<(), Failure>
    where
        M: Request<'q>,
        for<'r> M::Response<'r>: Debug,
    {
        let awaited = self.submit(version, request)?;
        let mut fields = self.fields_of(&awaited)?;
        fields
            .retain(|(path, _)| path == "outcome" || parts.iter().any(|part| path.contains(part)));
        self.record_fields(label, fields);
        Ok(())
    }

    /// Same as [`Session::call`], for a request that can remain without a response.
    ///
    /// # Errors
    /// Same as [`Session::call`].
    pub fn call_with_short_timeout<'q, M>(
        &mut self,
        label: &str,
        version: i16,
        request: &M,
    ) -> Result<(), Failure>
    where
        M: Request<'q>,
        for<'r> M::Response<'r>: Debug,
    {
        self.send(0, version, request)?;
        let received = self.connection(0)?.receive_within(Duration::from_secs(5));
        self.record::<M>(0, label, version, received);
        Ok(())
    }

    /// Sends a request without recording the response.
    ///
    /// # Errors
    /// Same as [`Session::call`].
    pub fn prepare<'q, M: Request<'q>>(
        &mut self,
        version: i16,
        request: &M,
    ) -> Result<Reply, Failure> {
        self.send(0, version, request)?;
        let frame = match self.connection(0)?.receive() {
            Received::Frame(frame) => Some(frame),
            Received::Closed | Received::Timeout => self.hang_up(0),
        };
        Ok(Reply { frame, version })
    }

    /// Sends a request over a numbered connection. [`Session::receive`] receives its response.
    ///
    /// # Errors
    /// Same as [`Session::call`].
    pub fn send<'q, M: Request<'q>>(
        &mut self,
        connection: u8,
        version: i16,
        request: &M,
    ) -> Result<(), Failure> {
        let bytes = header::encode_request(CORRELATION_ID, Some(CLIENT_ID), version, request)?;
        self.connection(connection)?.send(&bytes);
        Ok(())
    }

    /// Records the next response of a connection.
    ///
    /// # Errors
    /// Same as [`Session::call`].
    pub fn receive<'q, M>(
        &mut self,
        connection: u8,
        label: &str,
        version: i16,
    ) -> Result<Reply, Failure>
    where
        M: Request<'q>,
        for<'r> M::Response<'r>: Debug,
    {
        let received = self.connection(connection)?.receive();
        Ok(self.record::<M>(connection, label, version, received))
    }

    fn record<'q, M>(
        &mut self,
        connection: u8,
        label: &str,
        version: i16,
        received: Received,
    ) -> Reply
    where
        M: Request<'q>,
        for<'r> M::Response<'r>: Debug,
    {
        let frame = match received {
            Received::Frame(frame) => {
                let lines = self.lines::<M>(&frame, version);
                self.transcript.step(label, lines);
                Some(frame)
            }
            Received::Closed => {
                self.transcript.outcome(label, "closed");
                self.hang_up(connection)
            }
            Received::Timeout => {
                self.transcript.outcome(label, "no answer");
                self.hang_up(connection)
            }
        };
        Reply { frame, version }
    }

    fn lines<'q, M>(&mut self, frame: &[u8], version: i16) -> Vec<(String, String)>
    where
        M: Request<'q>,
        for<'r> M::Response<'r>: Debug,
    {
        match decode::<M>(frame, version) {
            Ok((CORRELATION_ID, response)) => {
                let mut tree = tree::parse(&format!("{response:#?}"));
                self.masks.apply(M::KEY, &mut tree);
                let mut lines = tree::flatten(&tree);
                lines.extend(order(M::KEY, &tree));
                lines
            }
            Ok((other, _)) => vec![("correlation_id".into(), format!("{other:#x}"))],
            Err(error) => vec![("undecodable".into(), error.to_string())],
        }
    }

    /// Sends a malformed frame over a separate connection and records only the outcome.
    ///
    /// # Errors
    /// [`Failure::Connect`].
    pub fn send_malformed(
        &mut self,
        label: &str,
        bytes: &[u8],
        timeout: Duration,
    ) -> Result<(), Failure> {
        let outcome = self.outcome_of(bytes, timeout)?;
        self.transcript.outcome(label, &outcome);
        Ok(())
    }

    /// The outcome of sending these bytes: `closed`, `no answer` or `answer`.
    ///
    /// # Errors
    /// [`Failure::Connect`].
    pub fn outcome_of(&mut self, bytes: &[u8], timeout: Duration) -> Result<String, Failure> {
        let connection = self.connection(RAW)?;
        connection.send(bytes);
        Ok(match connection.receive_within(timeout) {
            Received::Frame(frame) => match frame.first_chunk() {
                Some(id) if *id == CORRELATION_ID.to_be_bytes() => "answer".to_owned(),
                _ => {
                    self.hang_up(RAW);
                    "answer with another correlation id".to_owned()
                }
            },
            Received::Closed => {
                self.hang_up(RAW);
                "closed".to_owned()
            }
            Received::Timeout => {
                self.hang_up(RAW);
                "no answer".to_owned()
            }
        })
    }

    /// Removes the last step, to repeat it.
    pub fn discard_step(&mut self) {
        self.transcript.steps.pop();
    }

    /// Records an outcome.
    pub fn note(&mut self, label: &str, outcome: &str) {
        self.transcript.outcome(label, outcome);
    }

    /// Closes a connection. The next use of its number opens a new one.
    pub fn hang_up(&mut self, connection: u8) -> Option<Vec<u8>> {
        self.connections.remove(&connection);
        None
    }

    /// The connection with this number. Opens it if necessary.
    ///
    /// # Errors
    /// [`Failure::Connect`].
    pub fn connection(&mut self, number: u8) -> Result<&mut Connection, Failure> {
        if !self.connections.contains_key(&number) {
            let mut connection = Connection::open(self.target)?;
            if let Some(user) = &self.user {
                log_in(&mut connection, user)?;
            }
            self.connections.insert(number, connection);
        }
        self.connections.get_mut(&number).ok_or(Failure::NoResponse)
    }
}

/// The password of all users of the secured brokers.
const PASSWORD: &str = "secret";

/// Logs in with SASL PLAIN.
fn log_in(connection: &mut Connection, user: &str) -> Result<(), Failure> {
    let mechanism = SaslHandshakeRequest { mechanism: "PLAIN".into() };
    let token = format!("\0{user}\0{PASSWORD}").into_bytes();
    let token = SaslAuthenticateRequest { auth_bytes: token.into() };
    for bytes in [
        header::encode_request(CORRELATION_ID, Some(CLIENT_ID), 1, &mechanism)?,
        header::encode_request(CORRELATION_ID, Some(CLIENT_ID), 1, &token)?,
    ] {
        connection.send(&bytes);
        // Both responses begin with the correlation ID and the error code.
        let accepted =
            matches!(connection.receive(), Received::Frame(f) if f.get(4..6) == Some(&[0, 0]));
        if !accepted {
            return Err(Failure::Preparation(format!("the login of {user} failed")));
        }
    }
    Ok(())
}

/// The connection of [`Session::send_malformed`].
const RAW: u8 = u8::MAX;

/// Decodes the correlation ID and the response, without trailing bytes. Unlike with `header::decode_response`, the lifetime
/// of the request is independent of the frame.
fn decode<'r, 'q, M: Request<'q>>(
    frame: &'r [u8],
    version: i16,
) -> Result<(i32, M::Response<'r>), DecodeError> {
    let mut r = Reader::new(frame);
    let correlation_id = r.i32()?;
    if api::response_header_version(M::KEY, version) >= 1 {
        r.tagged_fields(&mut |_, _| Ok(false))?;
    }
    let response = M::Response::decode(&mut r, version)?;
    match r.remaining() {
        0 => Ok((correlation_id, response)),
        left => Err(DecodeError::TrailingBytes(left)),
    }
}

/// The order of list elements, for responses in which Kafka guarantees it.
fn order(key: ApiKey, tree: &tree::Value) -> Option<(String, String)> {
    let list = match key {
        ApiKey::Fetch => "responses",
        ApiKey::DescribeTopicPartitions => "topics",
        ApiKey::DescribeGroups => "groups",
        _ => return None,
    };
    Some((format!("{list}.order"), tree::order_of(tree, list)?))
}
