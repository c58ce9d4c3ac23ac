//! Source of a mirror: its client, and its errors as causes.

use std::time::Duration;

use chronik_client::{Client, ConnectionOptions, Error, Metadata, Options, Rejection, Topic};
use chronik_core::Core;
use chronik_env::Env;
use chronik_metadata as local;
use chronik_metadata::record;
use chronik_mirror::{Cause, CauseKind, is_same_topic};
use chronik_types::ErrorCode;
use tokio::sync::OnceCell;

use super::definition;

/// The time limit of a request, except for fetches.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The last version of Fetch that identifies topics by name.
pub(super) const FETCH_BY_NAME: i16 = 12;

/// The settings of connections, without TLS and login.
pub(super) fn connection_options(cluster_id: Option<String>) -> ConnectionOptions {
    ConnectionOptions {
        cluster_id,
        ..ConnectionOptions::new(chronik_protocol::MIRROR_CLIENT_ID, TIMEOUT)
    }
}

/// The cluster from which a mirror copies. Its client connects at the first use.
pub(super) struct Source {
    env: Env,
    options: Result<Options, Cause>,
    client: OnceCell<Client>,
}

impl Source {
    pub fn new(core: &Core, mirror: &record::Mirror) -> Self {
        Self {
            env: core.env.clone(),
            options: definition::client_options(core, mirror),
            client: OnceCell::new(),
        }
    }

    pub fn options(&self) -> Result<&Options, Cause> {
        self.options.as_ref().map_err(Cause::clone)
    }

    /// The client, which connects again by itself.
    pub async fn client(&self) -> Result<&Client, Cause> {
        if let Some(client) = self.client.get() {
            return Ok(client);
        }
        // Not under the lock of the cell, so that the timeouts of several tasks do not add up.
        let client = Client::connect(&self.env, self.options()?.clone()).await.map_err(cause)?;
        Ok(self.client.get_or_init(|| async { client }).await)
    }
}

/// The cause for a failed request.
pub(super) fn cause(error: Error) -> Cause {
    let kind = match &error {
        Error::Login(_) => CauseKind::Credentials,
        Error::Advertised { error, .. } if error.reason.is_login() => CauseKind::Credentials,
        Error::Rejected { rejection, .. } => kind_of(rejection.code),
        _ => CauseKind::SourceUnreachable,
    };
    kind.because(format!("Source: {error}."))
}

/// The cause for a rejected part of a request. `what` follows "cannot".
pub(super) fn rejected(what: &str, rejection: impl Into<Rejection>) -> Cause {
    let rejection = rejection.into();
    kind_of(rejection.code).because(format!("The mirror cannot {what} in the source: {rejection}."))
}

fn kind_of(code: ErrorCode) -> CauseKind {
    match code {
        ErrorCode::TopicAuthorizationFailed
        | ErrorCode::GroupAuthorizationFailed
        | ErrorCode::ClusterAuthorizationFailed => CauseKind::Denied,
        ErrorCode::CorruptMessage => CauseKind::CorruptBatch,
        _ => CauseKind::SourcePartition,
    }
}

/// The topic in the source of which `topic` is a copy.
pub(super) fn original<'m>(
    metadata: &'m Metadata,
    topic: &local::Topic,
) -> Result<&'m Topic, Cause> {
    let stored_id = topic
        .mirror
        .as_ref()
        .map(|mirror| mirror.record.source_topic_id.into())
        .unwrap_or_default();
    let listed = metadata
        .topic(&topic.name)
        .filter(|listed| listed.error != ErrorCode::UnknownTopicOrPartition);

    let cause = match listed {
        None => CauseKind::SourceTopicDeleted.because("The source no longer has the topic."),
        Some(listed) if listed.error.is_error() => rejected("describe the topic", listed.error),
        Some(listed) if is_same_topic(stored_id, listed.id) => return Ok(listed),
        Some(_) => CauseKind::SourceTopicDeleted
            .because("The topic was deleted and created again in the source."),
    };
    Err(cause.of_topic(&topic.name))
}
