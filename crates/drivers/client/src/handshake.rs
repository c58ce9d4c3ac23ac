//! The requests that prepare a connection: ApiVersions, and the login.
//!
//! A broker can limit the session of a login. The client then logs in again on the same connection (KIP-368).

use std::{collections::BTreeMap, io, time::Duration};

use bytes::Bytes;
use chronik_protocol::{
    codec::{DecodeError, Request, Versioned},
    header,
    messages::{
        ApiVersionsRequest, MetadataRequest, SaslAuthenticateRequest, SaslHandshakeRequest,
    },
};
use chronik_security::sasl::{ClientCredentials, ClientExchange, Mechanism, NONCE_BYTES};
use chronik_types::ErrorCode;

use crate::Security;
use crate::error::{ConnectFailure, Rejection};

/// Versions of ApiVersions, in the order of the attempts. Version 3 transmits the name of the client;
/// brokers before Kafka 2.4 do not support it.
const API_VERSIONS_VERSIONS: [i16; 2] = [3, 0];
/// The first version of SaslHandshake after which the messages of the mechanism are in SaslAuthenticate requests.
const HANDSHAKE_VERSION: i16 = 1;
/// The first version of SaslAuthenticate with the length of the session.
pub(crate) const SESSION_VERSION: i16 = 1;
/// Responses are assigned by their order, so these requests need no IDs of their own.
const CORRELATION_ID: i32 = 0;

/// The reason if a broker neither accepts nor refuses a token.
const TOKEN_NOT_VERIFIED: &str = "the broker closed the connection before it verified the token; \
    it does so while it cannot read the keys of the identity provider";

/// Minimum and maximum supported version, by API key.
pub(crate) type SupportedVersions = BTreeMap<i16, (i16, i16)>;

/// A connection on which no other request is sent meanwhile.
pub(crate) trait Transport: Send {
    /// Sends a request, and returns its response.
    fn round_trip(&mut self, frame: Bytes) -> impl Future<Output = io::Result<Bytes>> + Send;
}

/// Sends the requests of a handshake.
pub(crate) struct Handshake<'a, T> {
    pub transport: &'a mut T,
    pub client_id: &'a str,
}

impl<T: Transport> Handshake<'_, T> {
    pub async fn supported_versions(&mut self) -> Result<SupportedVersions, ConnectFailure> {
        let request = ApiVersionsRequest {
            client_software_name: "chronik".into(),
            client_software_version: env!("CARGO_PKG_VERSION").into(),
            ..Default::default()
        };

        let mut reason = String::new();
        for version in API_VERSIONS_VERSIONS {
            let frame = self.exchange(version, &request).await?;
            // A broker that does not support the version responds in version 0.
            match header::decode_response::<ApiVersionsRequest<'_>>(&frame, version) {
                Ok((_, response)) if response.error_code == ErrorCode::None.code() => {
                    let keys = response.api_keys.iter();
                    return Ok(keys
                        .map(|key| (key.api_key, (key.min_version, key.max_version)))
                        .collect());
                }
                Ok((_, response)) => reason = format!("error code {}", response.error_code),
                Err(error) => reason = error.to_string(),
            }
        }
        Err(ConnectFailure::NotKafka(reason))
    }

    /// Logs in with this version of SaslAuthenticate.
    /// Returns the time after which the login must be repeated before the next request, if the session ends.
    pub async fn log_in(
        &mut self,
        credentials: &ClientCredentials,
        security: &Security,
        version: i16,
    ) -> Result<Option<Duration>, ConnectFailure> {
        let Some(tokens) = &security.tokens else {
            return self.authenticate(credentials, version).await;
        };

        let password =
            tokens.get().await.map_err(|error| ConnectFailure::Login(error.to_string()))?;
        let with_token = ClientCredentials { password, ..credentials.clone() };
        let result = self.authenticate(&with_token, version).await;
        if matches!(result, Err(ConnectFailure::Login(_))) {
            tokens.discard().await;
        }
        result
    }

    /// Tells the broker the mechanism of the login that follows.
    async fn select_mechanism(
        &mut self,
        credentials: &ClientCredentials,
    ) -> Result<(), ConnectFailure> {
        let mechanism = credentials.mechanism.name();
        let handshake = SaslHandshakeRequest { mechanism: mechanism.into() };
        let frame = self.exchange(HANDSHAKE_VERSION, &handshake).await?;
        let response =
            header::decode_response::<SaslHandshakeRequest<'_>>(&frame, HANDSHAKE_VERSION);
        let (_, response) = response.map_err(malformed)?;

        if response.error_code != ErrorCode::None.code() {
            let supported = response.mechanisms.join(", ");
            return Err(ConnectFailure::Mechanism(match supported.is_empty() {
                true => "the listener does not use SASL".to_owned(),
                false => format!("the listener does not support {mechanism}, but {supported}"),
            }));
        }
        Ok(())
    }

    async fn authenticate(
        &mut self,
        credentials: &ClientCredentials,
        version: i16,
    ) -> Result<Option<Duration>, ConnectFailure> {
        self.select_mechanism(credentials).await?;

        let mut nonce = [0; NONCE_BYTES];
        aws_lc_rs::rand::fill(&mut nonce).map_err(io::Error::other)?;
        let (mut exchange, mut message) = ClientExchange::begin(credentials, nonce);

        loop {
            let request = SaslAuthenticateRequest { auth_bytes: message.into() };
            let frame = self.exchange(version, &request).await.map_err(|error| {
                let has_token = credentials.mechanism == Mechanism::OAuthBearer;
                match error.kind() {
                    io::ErrorKind::UnexpectedEof if has_token => {
                        io::Error::other(TOKEN_NOT_VERIFIED)
                    }
                    _ => error,
                }
            })?;
            let response = header::decode_response::<SaslAuthenticateRequest<'_>>(&frame, version);
            let (_, response) = response.map_err(malformed)?;
            Rejection::check(response.error_code, response.error_message.as_deref())
                .map_err(|rejection| ConnectFailure::Login(rejection.to_string()))?;

            let next = exchange.step(&response.auth_bytes);
            match next.map_err(|error| ConnectFailure::Login(error.to_string()))? {
                Some(next) => message = next,
                None => return Ok(renewal_time(response.session_lifetime_ms)),
            }
        }
    }

    /// Checks that the broker belongs to the cluster with this ID.
    pub async fn check_cluster(
        &mut self,
        expected: &str,
        supported: &SupportedVersions,
    ) -> Result<(), ConnectFailure> {
        let versions = supported.get(&MetadataRequest::KEY.code());
        let version = versions.map_or(0, |(_, max)| MetadataRequest::MAX.min(*max));
        let request = MetadataRequest { topics: Some(Vec::new()), ..Default::default() };
        let frame = self.exchange(version, &request).await?;
        let (_, response) =
            header::decode_response::<MetadataRequest<'_>>(&frame, version).map_err(malformed)?;

        match response.cluster_id.unwrap_or_default() {
            found if found == expected => Ok(()),
            found => Err(ConnectFailure::OtherCluster {
                expected: expected.to_owned(),
                found: found.into_owned(),
            }),
        }
    }

    async fn exchange<'m, M: Request<'m>>(
        &mut self,
        version: i16,
        request: &M,
    ) -> io::Result<Bytes> {
        tracing::debug!(version, "request {}", M::KEY.name());
        let frame = header::encode_request(CORRELATION_ID, Some(self.client_id), version, request);
        self.transport.round_trip(frame.map_err(io::Error::other)?.freeze()).await
    }
}

fn malformed(error: DecodeError) -> ConnectFailure {
    ConnectFailure::NotKafka(error.to_string())
}

/// The version of SaslAuthenticate for a broker. Kafka has the one with sessions since 2.2.
pub(crate) fn authenticate_version(supported: &SupportedVersions) -> i16 {
    let versions = supported.get(&SaslAuthenticateRequest::KEY.code());
    versions.map_or(SESSION_VERSION, |(_, max)| SESSION_VERSION.min(*max))
}

/// The last quarter of a session is left for requests that wait behind others. 0 is a session without an end.
fn renewal_time(lifetime_ms: i64) -> Option<Duration> {
    let lifetime = u64::try_from(lifetime_ms).ok().filter(|ms| *ms > 0)?;
    Some(Duration::from_millis(lifetime) / 4 * 3)
}
