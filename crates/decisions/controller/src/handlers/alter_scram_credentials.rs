//! AlterUserScramCredentials: sets and deletes the SCRAM credentials of users.

use std::collections::BTreeMap;

use chronik_metadata::ScramUser;
use chronik_metadata::record::{
    Change, RemoveScramCredential, ScramCredential as ScramCredentialRecord, UnknownUserKey,
};
use chronik_security::Principal;
use chronik_security::acl::RoleEntry;
use chronik_security::sasl::{ITERATIONS_MAX, ITERATIONS_MIN, ScramCredential, ScramMechanism};
use chronik_types::ErrorCode;

use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;

/// Sets and deletes credentials.
#[derive(Clone, Debug, Default)]
pub struct AlterScramCredentials {
    /// The changes, in order. A user that occurs twice is rejected.
    pub changes: Vec<ScramChange>,
    /// Random bytes: the key for the salts of unknown users, if the cluster has none yet.
    pub unknown_user_key: Vec<u8>,
}

/// The change of one credential.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScramChange {
    /// The user.
    pub user: String,
    /// Kafka's number: 1 SCRAM-SHA-256, 2 SCRAM-SHA-512.
    pub mechanism: i8,
    /// The new credential; `None` deletes it.
    pub credential: Option<ScramCredential>,
}

/// Handles AlterUserScramCredentials. Returns the result for each user.
pub(super) fn handle(
    update: &mut MetadataUpdate,
    request: &AlterScramCredentials,
) -> Vec<(String, Result<(), ApiError>)> {
    let mut changes: BTreeMap<&str, Vec<&ScramChange>> = BTreeMap::new();
    for change in &request.changes {
        changes.entry(&change.user).or_default().push(change);
    }
    let mut results = Vec::new();
    for (user, changes) in changes {
        let result = match changes.as_slice() {
            [change] => check(update, change),
            // As in Kafka, the fault of one change is the more specific answer.
            _ => changes.iter().try_for_each(|change| check_names(change).map(drop)).and(Err(
                ApiError::new(
                    ErrorCode::DuplicateResource,
                    "A user credential cannot be altered twice in the same request",
                ),
            )),
        };
        if let (Ok(()), Some(change)) = (&result, changes.first()) {
            set(update, change, &request.unknown_user_key);
        }
        results.push((user.to_owned(), result));
    }
    results
}

/// Checks the user and the mechanism, and returns the latter.
fn check_names(change: &ScramChange) -> Result<ScramMechanism, ApiError> {
    if change.user.is_empty() {
        return Err(ApiError::new(ErrorCode::UnacceptableCredential, "Username must not be empty"));
    }
    ScramMechanism::from_code(change.mechanism).ok_or_else(|| {
        ApiError::new(ErrorCode::UnsupportedSaslMechanism, "Unknown SCRAM mechanism")
    })
}

fn check(update: &MetadataUpdate, change: &ScramChange) -> Result<(), ApiError> {
    let reject = |message: &str| Err(ApiError::new(ErrorCode::UnacceptableCredential, message));
    let mechanism = check_names(change)?;
    match &change.credential {
        Some(credential) if credential.iterations < ITERATIONS_MIN => reject("Too few iterations"),
        Some(credential) if credential.iterations > ITERATIONS_MAX => reject("Too many iterations"),
        Some(_) => Ok(()),
        None => {
            let user = ScramUser::new(&change.user, mechanism);
            if update.image().scram_credential(&user).is_some() {
                return Ok(());
            }
            let message = "Attempt to delete a user credential that does not exist";
            Err(ApiError::new(ErrorCode::ResourceNotFound, message))
        }
    }
}

/// Adds the records of a valid change.
pub(super) fn set(update: &mut MetadataUpdate, change: &ScramChange, unknown_user_key: &[u8]) {
    let (user, mechanism) = (change.user.clone(), change.mechanism.into());
    let Some(credential) = change.credential.clone() else {
        update.push(Change::RemoveScramCredential(RemoveScramCredential { user, mechanism }));
        end_memberships(update, &change.user);
        return;
    };
    if update.image().unknown_user_key().is_empty() {
        update.push(Change::UnknownUserKey(UnknownUserKey { key: unknown_user_key.to_vec() }));
    }
    let ScramCredential { salt, iterations, stored_key, server_key } = credential;
    update.push(Change::ScramCredential(ScramCredentialRecord {
        user,
        mechanism,
        iterations,
        salt,
        stored_key,
        server_key,
    }));
}

/// Takes a user without passwords out of its roles, which a later user of that name must not inherit.
fn end_memberships(update: &mut MetadataUpdate, user: &str) {
    let image = update.image();
    let has_password =
        |mechanism| image.scram_credential(&ScramUser::new(user, mechanism)).is_some();
    if [ScramMechanism::Sha256, ScramMechanism::Sha512].into_iter().any(has_password) {
        return;
    }

    let Ok(principal) = Principal::authenticated(user) else { return };
    let deletion = |role: &str| {
        let entry = RoleEntry { role: role.into(), member: Some(principal.as_str().into()) };
        Change::DeleteRoleEntry((&entry).into())
    };
    let deletions = Vec::from_iter(image.acls().roles().of(&principal).into_iter().map(deletion));
    update.push_all(deletions);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::{Request, Response};
    use crate::testing::{Cluster, error_of};

    fn change(user: &str, mechanism: i8, iterations: Option<i32>) -> ScramChange {
        let credential = iterations.map(|iterations| {
            ScramCredential::new(ScramMechanism::Sha256, b"salt".to_vec(), iterations, b"password")
        });
        ScramChange { user: user.to_owned(), mechanism, credential }
    }

    fn alter(cluster: &mut Cluster, changes: Vec<ScramChange>) -> Vec<(String, String)> {
        let request = AlterScramCredentials { changes, unknown_user_key: vec![7; 32] };
        match cluster.commit_request(Request::AlterScramCredentials(request)) {
            Response::AlterScramCredentials(results) => results
                .into_iter()
                .map(|(user, result)| match result {
                    Ok(()) => (user, "ok".to_owned()),
                    error => (user, error_of(error).1),
                })
                .collect(),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn credentials_can_be_set_replaced_and_deleted() {
        let mut cluster = Cluster::new_cluster(&[]);
        let alice = ScramUser::new("alice", ScramMechanism::Sha256);
        for iterations in [4096, 8192] {
            alter(&mut cluster, vec![change("alice", 1, Some(iterations))]);
            let credential = cluster.committed.scram_credential(&alice).unwrap();
            assert_eq!(credential.iterations, iterations);
        }
        assert_eq!(cluster.committed.unknown_user_key(), [7; 32]);
        alter(&mut cluster, vec![change("alice", 1, None)]);
        assert!(cluster.committed.scram_credential(&alice).is_none());
    }

    #[test]
    fn invalid_changes_are_rejected_one_by_one() {
        let mut cluster = Cluster::new_cluster(&[]);
        let changes = vec![
            change("", 1, Some(4096)),
            change("a", 1, Some(4095)),
            change("b", 1, Some(16385)),
            change("c", 3, Some(4096)),
            change("d", 1, None),
            change("e", 1, Some(4096)),
            change("e", 2, Some(4096)),
            change("f", 2, Some(16384)),
        ];
        let results = alter(&mut cluster, changes);
        let messages: Vec<_> = results.iter().map(|(_, message)| message.as_str()).collect();
        assert_eq!(
            messages,
            [
                "Username must not be empty",
                "Too few iterations",
                "Too many iterations",
                "Unknown SCRAM mechanism",
                "Attempt to delete a user credential that does not exist",
                "A user credential cannot be altered twice in the same request",
                "ok",
            ]
        );
        assert_eq!(cluster.committed.scram_credentials().count(), 1);
    }
}
