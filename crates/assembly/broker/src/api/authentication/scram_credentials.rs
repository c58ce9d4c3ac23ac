//! DescribeUserScramCredentials and AlterUserScramCredentials: the users of SCRAM.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chronik_controller::{AlterScramCredentials, Request, Response, ScramChange};
use chronik_core::controller::code_of;
use chronik_protocol::messages::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse,
    AlterUserScramCredentialsResult, DescribeUserScramCredentialsRequest,
    DescribeUserScramCredentialsResponse, DescribeUserScramCredentialsResult, ScramCredentialInfo,
};
use chronik_security::sasl::{ScramCredential, ScramMechanism};
use chronik_types::ErrorCode;

use crate::api::lockouts;
use crate::request::context::RequestContext;

/// Time limit, because the request has no timeout field: the default `request.timeout.ms` of Kafka's clients.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Handles DescribeUserScramCredentials.
pub(crate) async fn describe(
    ctx: &RequestContext,
    request: DescribeUserScramCredentialsRequest<'_>,
) -> DescribeUserScramCredentialsResponse<'static> {
    let image = ctx.broker.image();
    let mut users: BTreeMap<String, Vec<ScramCredentialInfo>> = BTreeMap::new();
    for (user, credential) in image.scram_credentials() {
        users.entry(user.name.to_string()).or_default().push(ScramCredentialInfo {
            mechanism: user.mechanism.code(),
            iterations: credential.iterations,
        });
    }
    let requested = request.users.unwrap_or_default();
    let results = if requested.is_empty() {
        let all = users.into_iter();
        all.map(|(user, credential_infos)| described(user, Ok(credential_infos))).collect()
    } else {
        let mut seen = BTreeSet::new();
        let duplicates: BTreeSet<_> =
            requested.iter().map(|user| &user.name).filter(|name| !seen.insert(*name)).collect();
        let describe = |name: &Cow<'_, str>| {
            let result = match users.get(&**name) {
                _ if duplicates.contains(name) => Err((
                    ErrorCode::DuplicateResource,
                    format!(
                        "Cannot describe SCRAM credentials for the same user twice in a single request: {name}"
                    ),
                )),
                Some(infos) => Ok(infos.clone()),
                None => Err((
                    ErrorCode::ResourceNotFound,
                    format!("Attempt to describe a user credential that does not exist: {name}"),
                )),
            };
            described(name.to_string(), result)
        };
        seen.iter().map(|name| describe(name)).collect()
    };
    DescribeUserScramCredentialsResponse { results, ..Default::default() }
}

fn described(
    user: String,
    result: Result<Vec<ScramCredentialInfo>, (ErrorCode, String)>,
) -> DescribeUserScramCredentialsResult<'static> {
    let (code, message, credential_infos) = match result {
        Ok(infos) => (ErrorCode::None, Some("".into()), infos),
        Err((code, message)) => (code, Some(message.into()), Vec::new()),
    };
    DescribeUserScramCredentialsResult {
        user: user.into(),
        error_code: code.code(),
        error_message: message,
        credential_infos,
    }
}

/// Handles AlterUserScramCredentials. Only the keys that are derived from a password leave this node.
pub(crate) async fn alter(
    ctx: &RequestContext,
    request: AlterUserScramCredentialsRequest<'_>,
) -> AlterUserScramCredentialsResponse<'static> {
    let broker = &ctx.broker;
    let deletions = request.deletions.into_iter().map(|deletion| ScramChange {
        user: deletion.name.into_owned(),
        mechanism: deletion.mechanism,
        credential: None,
    });
    let upsertions = request.upsertions.into_iter().map(|upsertion| {
        // The controller rejects an unknown mechanism.
        let mechanism = ScramMechanism::from_code(upsertion.mechanism);
        let credential = ScramCredential::new(
            mechanism.unwrap_or(ScramMechanism::Sha256),
            upsertion.salt.into_owned(),
            upsertion.iterations,
            &upsertion.salted_password,
        );
        ScramChange {
            user: upsertion.name.into_owned(),
            mechanism: upsertion.mechanism,
            credential: Some(credential),
        }
    });
    let mut changes: Vec<_> = deletions.chain(upsertions).collect();
    let last_administrators = lockouts::last_administrators(ctx, &changes);
    changes.retain(|change| !last_administrators.contains(&change.user));

    let users: BTreeSet<_> = changes.iter().map(|change| change.user.clone()).collect();
    let unknown_user_key = broker.env.rng.bytes::<32>().to_vec();
    let request = AlterScramCredentials { changes, unknown_user_key };
    let deadline = ctx.received.after(TIMEOUT);
    let response = ctx.send_change(Request::AlterScramCredentials(request), deadline).await;
    let results: Vec<_> = match response {
        Ok(Response::AlterScramCredentials(results)) => results
            .into_iter()
            .map(|(user, result)| match result {
                Ok(()) => (user, ErrorCode::None, None),
                Err(error) => (user, error.code, error.message),
            })
            .collect(),
        other => users.into_iter().map(|user| (user, code_of(&other), None)).collect(),
    };
    let refusals = last_administrators.into_iter().map(|user| {
        let reason = "No administrator could log in after this deletion. Give another one a password first; \
                      with an authorizer, it must be in super.users.";
        (user, ErrorCode::PolicyViolation, Some(reason.to_owned()))
    });
    let results = results.into_iter().chain(refusals).map(|(user, code, message)| {
        AlterUserScramCredentialsResult {
            user: user.into(),
            error_code: code.code(),
            error_message: message.map(Into::into),
        }
    });
    AlterUserScramCredentialsResponse { results: results.collect(), ..Default::default() }
}
