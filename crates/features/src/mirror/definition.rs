//! Definition of a mirror: its checks, and the encryption of its credentials.

use std::sync::Arc;
use std::time::Duration;

use chronik_client::{Client, Options, Topics};
use chronik_config::NodeAuthentication;
use chronik_controller::{ApiError, MirrorChange, check_recovery_level};
use chronik_core::Core;
use chronik_core::tasks::Backoff;
use chronik_metadata::record;
use chronik_mirror::{Cause, CauseKind, Selection};
use chronik_protocol::messages::AlterMirrorRequest;
use chronik_protocol::records::{decode_versioned, encode_versioned};
use chronik_security::envelope;
use chronik_types::{ErrorCode, Secret};
use futures_util::future::join_all;

use super::Context;
use super::source::connection_options;

/// Limit of the addresses, certificates and keys. The authorities of an operating system have about 150 KB.
const SOURCE_BYTES_MAX: usize = 400 << 10;
const ADDRESSES_MAX: usize = 100;
/// Limit of all patterns together.
const PATTERN_BYTES_MAX: usize = 100 << 10;
const RETRY: Duration = Duration::from_secs(10);

/// The secrets of this node, and whether all nodes have one of them.
fn secrets(core: &Core) -> (&[Secret], bool) {
    match &core.options.node_authentication {
        NodeAuthentication::Secret { secrets, optional } => (secrets, !optional),
        _ => (&[], false),
    }
}

/// Whether the credentials of mirrors are encrypted.
pub(crate) fn encrypts(core: &Core) -> bool {
    secrets(core).1
}

fn seal(core: &Core, content: &[u8]) -> Option<Vec<u8>> {
    let secrets = if encrypts(core) { secrets(core).0 } else { &[] };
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
    let content = envelope::open(secrets(core).0, &mirror.sealed_source);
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
    let secrets = secrets(&ctx.core).0;
    let sealed = &ctx.definition.sealed_source;
    let is_outdated = encrypts(&ctx.core) && !envelope::is_sealed_for(secrets, sealed);
    let content = envelope::open(secrets, sealed).filter(|_| is_outdated);
    let Some(sealed_source) = content.and_then(|content| seal(&ctx.core, &content)) else {
        return;
    };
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
    let invalid = |message: String| ApiError::new(ErrorCode::InvalidRequest, message);
    for (stored, new) in
        [(&mut mirror.include, &request.include), (&mut mirror.exclude, &request.exclude)]
    {
        if let Some(patterns) = new {
            *stored = patterns.iter().map(|pattern| pattern.to_string()).collect();
        }
    }
    if mirror.include.iter().chain(&mirror.exclude).map(|pattern| pattern.len() + 1).sum::<usize>()
        > PATTERN_BYTES_MAX
    {
        return Err(invalid(format!(
            "The patterns have more than {PATTERN_BYTES_MAX} bytes. Use shorter ones."
        )));
    }
    Selection::new(&mirror.include, &mirror.exclude).map_err(|error| invalid(error.to_string()))?;
    if request.max_bytes_per_second >= 0 {
        mirror.max_bytes_per_second = request.max_bytes_per_second;
    }
    if request.copies_acls >= 0 {
        mirror.copies_acls = request.copies_acls > 0;
    }
    let Some(source) = &request.source else {
        let is_new = mirror.sealed_source.is_empty();
        return if is_new {
            Err(invalid("A new mirror needs a source.".to_owned()))
        } else {
            Ok(())
        };
    };
    if !source.token_url.is_empty() || !source.aws_region.is_empty() {
        check_recovery_level(&core.image(), "A login whose tokens are renewed").map_err(invalid)?;
    }
    let stored = AlterMirrorRequest { source: Some(source.clone()), ..Default::default() };
    let content = encode_versioned(&stored, 0).map_err(|error| invalid(error.to_string()))?;
    if content.len() > SOURCE_BYTES_MAX || source.bootstrap.len() > ADDRESSES_MAX {
        return Err(invalid(format!(
            "A source has at most {ADDRESSES_MAX} addresses and {SOURCE_BYTES_MAX} bytes of certificates. Pass only \
             the authority of its brokers."
        )));
    }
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

/// Connects to all brokers of a source. Returns its cluster ID.
async fn probe(core: &Core, options: Options) -> Result<String, String> {
    let failed = |error: chronik_client::Error| {
        format!(
            "{error}. Check the address, the login and the advertised listeners of the source from this node."
        )
    };
    let client = Client::connect(&core.env, options).await.map_err(failed)?;
    let metadata = client.metadata(Topics::None).await.map_err(failed)?;
    let id = metadata
        .cluster_id
        .filter(|id| (1..=255).contains(&id.len()))
        .ok_or("it has no cluster ID.")?;
    if id == core.cluster_id.to_string() {
        return Err("it is this cluster. Pass the address of the other one.".to_owned());
    }
    let attempts: Vec<_> = metadata.brokers.iter().map(|one| client.broker(one.id)).collect();
    join_all(attempts)
        .await
        .into_iter()
        .try_for_each(|attempt| attempt.map(drop))
        .map_err(failed)?;
    Ok(id)
}
