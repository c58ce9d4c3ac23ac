//! Errors of the client.

use std::{io, time::Duration};

use chronik_protocol::codec::EncodeError;
use chronik_security::tls::describe as describe_tls;
use chronik_types::{ErrorCode, HostPort};

use crate::{metadata::PartitionName, socket::UnexpectedTls};

/// An address to which no connection can be established.
#[derive(Debug, thiserror::Error)]
#[error("{address}: {reason}")]
pub struct ConnectError {
    /// The address.
    pub address: HostPort,
    /// The reason.
    pub reason: ConnectFailure,
}

/// The reason why no connection can be established.
#[derive(Debug, thiserror::Error)]
pub enum ConnectFailure {
    /// The host name has no address.
    #[error("the host name cannot be resolved")]
    Unresolved,
    /// The connection was refused or interrupted.
    #[error("{}", io_reason(.0))]
    Io(io::Error),
    /// Nothing responded in time.
    #[error("no response within {} s", .0.as_secs_f64())]
    TimedOut(Duration),
    /// The TLS handshake failed.
    #[error("the TLS handshake failed: {}", tls_reason(.0))]
    Tls(io::Error),
    /// The broker rejected the login.
    #[error("the login failed: {0}")]
    Login(String),
    /// The listener does not offer the mechanism of the login, so it has not checked the credentials.
    #[error("the login failed: {0}")]
    Mechanism(String),
    /// The response is not that of a Kafka broker.
    #[error("the response is not that of a Kafka broker ({0})")]
    NotKafka(String),
    /// See [`ConnectionOptions::cluster_id`](crate::ConnectionOptions::cluster_id).
    #[error("the broker belongs to cluster {found}, not to {expected}")]
    OtherCluster {
        /// The ID in the options.
        expected: String,
        /// The ID in the response of the broker.
        found: String,
    },
}

impl ConnectFailure {
    /// Whether the broker responds, but the login has failed.
    #[must_use]
    pub fn is_login(&self) -> bool {
        matches!(self, Self::Login(_) | Self::Mechanism(_))
    }
}

impl From<io::Error> for ConnectFailure {
    /// With TLS 1.3, the rejection of a certificate arrives in the place of the first response.
    fn from(error: io::Error) -> Self {
        match error.get_ref() {
            Some(cause) if cause.is::<rustls::Error>() || cause.is::<UnexpectedTls>() => {
                Self::Tls(error)
            }
            _ if error.kind() == io::ErrorKind::FileTooLarge => Self::NotKafka(error.to_string()),
            _ => Self::Io(error),
        }
    }
}

fn tls_reason(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::ConnectionReset | io::ErrorKind::UnexpectedEof => {
            "the broker closed the connection; check that the listener uses TLS".to_owned()
        }
        _ => describe_tls(error, "broker"),
    }
}

/// The description of an I/O error, without the number of the operating system.
fn io_reason(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::ConnectionRefused => "connection refused".to_owned(),
        io::ErrorKind::ConnectionReset | io::ErrorKind::UnexpectedEof => {
            "the broker closed the connection".to_owned()
        }
        _ => error.to_string(),
    }
}

/// Error of a request.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// No bootstrap address accepts connections.
    #[error("{}", unreachable(.0))]
    Unreachable(Vec<ConnectError>),
    /// A broker has rejected the login, and no other one has accepted it.
    #[error(transparent)]
    Login(ConnectError),
    /// The cluster names an address for one of its brokers that this machine cannot reach.
    #[error("{via} responds, but broker {broker} has the address {error}")]
    Advertised {
        /// The broker that responds.
        via: HostPort,
        /// The ID of the other broker.
        broker: i32,
        /// The address of the other broker, and the reason.
        error: ConnectError,
    },
    /// The connection ended before the response.
    #[error("{address}: the connection was closed during a {api} request")]
    Closed {
        /// The broker.
        address: HostPort,
        /// The API of the request.
        api: &'static str,
    },
    /// The response did not arrive in time.
    #[error("{address}: no response to a {api} request within {} s", after.as_secs_f64())]
    TimedOut {
        /// The broker.
        address: HostPort,
        /// The API of the request.
        api: &'static str,
        /// The time limit.
        after: Duration,
    },
    /// The response is malformed.
    #[error("{address}: malformed {api} response: {reason}")]
    Malformed {
        /// The broker.
        address: HostPort,
        /// The API of the request.
        api: &'static str,
        /// The error of the decoder.
        reason: String,
    },
    /// The broker does not support the API, or no version that the client supports.
    #[error("{address} does not support {api} requests")]
    Unsupported {
        /// The broker.
        address: HostPort,
        /// The API of the request.
        api: &'static str,
    },
    /// The request cannot be encoded.
    #[error("invalid {api} request: {error}")]
    Encode {
        /// The API of the request.
        api: &'static str,
        /// The error of the encoder.
        error: EncodeError,
    },
    /// Records cannot be decoded.
    #[error("{partition}: the records at offset {offset} are corrupt: {reason}")]
    Corrupt {
        /// The partition.
        partition: PartitionName,
        /// The offset of the fetch.
        offset: i64,
        /// The error of the decoder.
        reason: String,
    },
    /// The log of a partition ends before the range that is read.
    #[error(
        "the result is incomplete, because {partition} now ends at offset {log_end}, not at {range_end}"
    )]
    EndedEarly {
        /// The partition.
        partition: PartitionName,
        /// The offset after its last readable record.
        log_end: i64,
        /// The end of the range.
        range_end: i64,
    },
    /// The cluster rejected the request, or a part of it.
    #[error("{about}: {rejection}")]
    Rejected {
        /// The object of the request, for example `topic orders`.
        about: String,
        /// The reason.
        rejection: Rejection,
    },
}

/// The reason why the cluster rejected a request, or a part of it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", describe(*.code, .message.as_deref()))]
pub struct Rejection {
    /// The error code.
    pub code: ErrorCode,
    /// The explanation of the broker.
    pub message: Option<String>,
}

/// A broker that fails the TLS handshake is reachable.
fn unreachable(errors: &[ConnectError]) -> String {
    let is_tls = errors.iter().any(|error| matches!(error.reason, ConnectFailure::Tls(_)));
    let lines: String = errors.iter().map(|error| format!("\n  {error}")).collect();
    match (errors, is_tls) {
        ([error], true) => error.to_string(),
        ([error], false) => format!("no broker is reachable: {error}"),
        (_, true) => format!("no connection can be established:{lines}"),
        (_, false) => format!("no broker is reachable:{lines}"),
    }
}

fn describe(code: ErrorCode, message: Option<&str>) -> String {
    match message.filter(|message| !message.is_empty()) {
        Some(message) => format!("{} ({code})", message.trim_end_matches('.')),
        None => code.to_string(),
    }
}

impl Error {
    /// The empty result for a broker without the API, which has no such objects. For [`Result::or_else`].
    ///
    /// # Errors
    /// Any other error.
    pub fn empty_if_unsupported<T: Default>(self) -> Result<T, Self> {
        match self {
            Self::Unsupported { .. } => Ok(T::default()),
            other => Err(other),
        }
    }

    /// The error after failed attempts at these addresses.
    #[must_use]
    pub fn of_attempts(mut errors: Vec<ConnectError>) -> Self {
        match errors.iter().position(|error| error.reason.is_login()) {
            Some(position) => Self::Login(errors.swap_remove(position)),
            None => Self::Unreachable(errors),
        }
    }

    /// The error code of the cluster, if it rejected the request.
    #[must_use]
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Rejected { rejection, .. } => Some(rejection.code),
            Self::Login(_) => Some(ErrorCode::SaslAuthenticationFailed),
            _ => None,
        }
    }

    /// Whether the cluster has rejected the request for this partition.
    #[must_use]
    pub fn is_about(&self, partition: &PartitionName) -> bool {
        matches!(self, Self::Rejected { about, .. } if *about == partition.to_string())
    }

    /// Whether the same request can succeed later, for example after the election of a leader.
    #[must_use]
    pub fn is_retriable(&self) -> bool {
        match self {
            Self::Rejected { rejection, .. } => rejection.code.is_retriable(),
            Self::Advertised { .. } | Self::Closed { .. } | Self::TimedOut { .. } => true,
            _ => false,
        }
    }
}

impl Rejection {
    /// Converts the error code and message of a response. Unknown codes become `UNKNOWN_SERVER_ERROR`.
    ///
    /// # Errors
    /// The code is not 0.
    pub fn check(code: i16, message: Option<&str>) -> Result<(), Self> {
        match ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError) {
            ErrorCode::None => Ok(()),
            code => Err(Self { code, message: message.map(str::to_owned) }),
        }
    }

    /// The error for a request about this object.
    pub fn about(self, about: impl Into<String>) -> Error {
        Error::Rejected { about: about.into(), rejection: self }
    }
}

impl From<ErrorCode> for Rejection {
    fn from(code: ErrorCode) -> Self {
        Self { code, message: None }
    }
}
