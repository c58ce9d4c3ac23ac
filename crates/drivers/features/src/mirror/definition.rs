//! Definition of a mirror: its checks, and the encryption of its credentials.

use std::sync::Arc;
use std::time::Duration;

use chronik_client::{Client, Options, Topics};
use chronik_config::NodeAuthentication;
use chronik_controller::{ApiError, MirrorChange};
use chronik_core::Core;
use chronik_metadata::record;
use chronik_mirror::{Cause, CauseKind, Selection};
use chronik_protocol::messages::AlterMirrorRequest;
use chronik_protocol::records::{decode_versioned, encode_versioned};
use chronik_security::envelope;
use chronik_types::{Backoff, ErrorCode, Secret};
use futures_util::future::join_all;

use super::Context;
use super::source::connection_options;

/// Limit of the addresses, certificates and keys. The authorities of an operating system have about 150 KB.
const SOURCE_BYTES_MAX: usize = 400 << 10;
const ADDRESSES_MAX: usize = 100;
/// Limit of all patterns together.
const PATTERN_BYTES_MAX: usize = 100 << 10;
const CLUSTER_ID_BYTES_MAX: usize = 255;
const RETRY: Duration = Duration::from_secs(10);

/// The values of `cluster.secret` on this node.
fn secrets(core: &Core) -> &[Secret] {
    match &core.options.node_authentication {
        NodeAuthentication::Secret { secrets, .. } => secrets,
        _ => &[],
    }
}

/// Whether the credentials of mirrors are encrypted. While the secret is optional, another node may lack it.
pub(crate) fn encrypts(core: &Core) -> bool {
    matches!(core.options.node_authentication, NodeAuthentication::Secret { optional: false, .. })
}

fn seal(core: &Core, content: &[u8]) -> Option<Vec<u8>> {
    let secrets = if encrypts(core) { secrets(core) } else { &[] };
    envelope::seal(secrets, core.env.rng.bytes(), content)
}

/// The options for connections to the source, which accept no broker of another cluster.
pub(super) fn client_options(core: &Core, mirror: &record::Mirror) -> Result<Options, Cause> {
    let unusable = |reason: &dyn std::fmt::Display| {
        CauseKind::Credentials.because(format!(
            "Node {} cannot use the stored login: {reason}.",
            core.options.node_id
        ))
    };
    let content = envelope::open(secrets(core), &mirror.sealed_source);
    let content =
        content.ok_or_else(|| unusable(&"it is encrypted with another cluster.secret"))?;
    let stored: AlterMirrorRequest<'_> =
        decode_versioned(&content).map_err(|error| unusable(&error))?;

    let source = stored.source.unwrap_or_default();
    let connection = connection_options(Some(mirror.source_cluster_id.clone()));
    Options::from_source(&source, connection).map_err(|error| unusable(&error))
}

/// Encrypts the credentials again when `cluster.secret` has changed, which requires a restart.
pub(super) async fn follow_secrets(ctx: Arc<Context>) {
    let secrets = secrets(&ctx.core);
    let sealed = &ctx.definition.sealed_source;
    if !encrypts(&ctx.core) || envelope::is_sealed_for(secrets, sealed) {
        return;
    }
    let Some(content) = envelope::open(secrets, sealed) else { return };
    let Some(sealed_source) = seal(&ctx.core, &content) else { return };

    let new = record::Mirror { sealed_source, ..next_version(&ctx.definition) };
    let mut retry =
        ctx.core.retry("encrypt the login of a mirror again", Backoff::new(RETRY, RETRY));
    loop {
        // After a success, the tasks of the next version replace this one.
        let sent = ctx.send(MirrorChange::Define(Box::new(new.clone()))).await;
        retry.wait(sent.map(drop).map_err(|cause| cause.text), RETRY).await;
    }
}

pub(crate) fn next_version(old: &record::Mirror) -> record::Mirror {
    record::Mirror { version: old.version + 1, ..old.clone() }
}

/// Applies the fields that a request sets. A new source is tried first.
///
/// # Errors
/// The cause and the remedy.
pub(crate) async fn apply(
    core: &Core,
    mirror: &mut record::Mirror,
    request: &AlterMirrorRequest<'_>,
) -> Result<(), ApiError> {
    for (stored, new) in
        [(&mut mirror.include, &request.include), (&mut mirror.exclude, &request.exclude)]
    {
        if let Some(patterns) = new {
            *stored = patterns.iter().map(|pattern| pattern.to_string()).collect();
        }
    }
    let patterns = mirror.include.iter().chain(&mirror.exclude);
    let pattern_bytes: usize = patterns.map(|pattern| pattern.len() + 1).sum();
    if pattern_bytes > PATTERN_BYTES_MAX {
        return Err(invalid(format!(
            "The patterns have more than {PATTERN_BYTES_MAX} bytes. Use shorter ones."
        )));
    }
    Selection::new(&mirror.include, &mirror.exclude).map_err(|error| invalid(error.to_string()))?;

    // A negative value leaves the setting as it is.
    if request.max_bytes_per_second >= 0 {
        mirror.max_bytes_per_second = request.max_bytes_per_second;
    }
    if request.copies_acls >= 0 {
        mirror.copies_acls = request.copies_acls > 0;
    }

    apply_source(core, mirror, request).await
}

fn invalid(message: String) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, message)
}

/// Stores the addresses and the login of a request, after this node has connected with them.
async fn apply_source(
    core: &Core,
    mirror: &mut record::Mirror,
    request: &AlterMirrorRequest<'_>,
) -> Result<(), ApiError> {
    let Some(source) = &request.source else {
        let is_new = mirror.sealed_source.is_empty();
        return if is_new {
            Err(invalid("A new mirror needs a source.".to_owned()))
        } else {
            Ok(())
        };
    };

    let stored = AlterMirrorRequest { source: Some(source.clone()), ..Default::default() };
    let content = encode_versioned(&stored, 0).map_err(|error| invalid(error.to_string()))?;
    if content.len() > SOURCE_BYTES_MAX || source.bootstrap.len() > ADDRESSES_MAX {
        return Err(invalid(format!(
            "A source has at most {ADDRESSES_MAX} addresses and {SOURCE_BYTES_MAX} bytes of certificates. Pass only \
             the authority of its brokers."
        )));
    }

    // An existing mirror accepts only addresses of the cluster from which it has copied so far.
    let known = Some(mirror.source_cluster_id.clone()).filter(|id| !id.is_empty());
    let options = Options::from_source(source, connection_options(known));
    let options = options.map_err(|error| invalid(format!("Invalid source: {error}.")))?;
    mirror.bootstrap = options.bootstrap.iter().map(ToString::to_string).collect();
    mirror.source_cluster_id = probe(core, options).await.map_err(|reason| {
        ApiError::new(
            ErrorCode::InvalidConfig,
            format!("Node {} cannot use the source: {reason}", core.options.node_id),
        )
    })?;

    mirror.uses_tls = source.uses_tls;
    mirror.mechanism = source.mechanism.to_string();
    mirror.sealed_source =
        seal(core, &content).ok_or_else(|| ApiError::bare(ErrorCode::UnknownServerError))?;
    Ok(())
}

/// The reason why a source cannot be used.
#[derive(Debug, thiserror::Error)]
enum ProbeError {
    #[error(
        "{0}. Check the address, the login and the advertised listeners of the source from \
         this node."
    )]
    Request(#[from] chronik_client::Error),
    #[error("it has no cluster ID.")]
    NoClusterId,
    #[error("it is this cluster. Pass the address of the other one.")]
    OwnCluster,
}

/// Connects to all brokers of a source. Returns its cluster ID.
async fn probe(core: &Core, options: Options) -> Result<String, ProbeError> {
    let client = Client::connect(&core.env, options).await?;
    let metadata = client.metadata(Topics::None).await?;
    let id = metadata
        .cluster_id
        .filter(|id| (1..=CLUSTER_ID_BYTES_MAX).contains(&id.len()))
        .ok_or(ProbeError::NoClusterId)?;
    if id == core.cluster_id.to_string() {
        return Err(ProbeError::OwnCluster);
    }

    let attempts: Vec<_> = metadata.brokers.iter().map(|broker| client.broker(broker.id)).collect();
    for attempt in join_all(attempts).await {
        attempt?;
    }
    Ok(id)
}
