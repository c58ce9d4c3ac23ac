//! Users with SCRAM passwords, which the cluster stores.

use std::{collections::BTreeMap, num::NonZeroU32};

use chronik_client::{Client, Rejection};
use chronik_protocol::messages::{
    AlterUserScramCredentialsRequest, DescribeUserScramCredentialsRequest, ScramCredentialDeletion,
    ScramCredentialUpsertion,
};
use chronik_security::sasl::{ITERATIONS_MIN, ScramMechanism, base_36, salt_password};
use chronik_types::{ErrorCode, Secret};
use serde::Serialize;
use utoipa::ToSchema;

use crate::Result;

/// The number of iterations that Kafka's tools use.
pub const ITERATIONS: NonZeroU32 = NonZeroU32::new(ITERATIONS_MIN.unsigned_abs()).unwrap();
/// The mechanism of new users.
pub const DEFAULT_MECHANISM: ScramMechanism = ScramMechanism::Sha512;

/// The mechanisms of each user.
pub type Users = BTreeMap<String, Vec<ScramMechanism>>;

/// A user in the output.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct User {
    /// The name.
    pub user: String,
    /// The names of the mechanisms.
    pub mechanisms: Vec<&'static str>,
}

impl User {
    /// The users in their order.
    #[must_use]
    pub fn list(users: Users) -> Vec<Self> {
        let user = |(user, mechanisms): (String, Vec<ScramMechanism>)| Self {
            user,
            mechanisms: mechanisms.into_iter().map(ScramMechanism::name).collect(),
        };
        users.into_iter().map(user).collect()
    }
}

/// Requests all users.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn read(client: &Client) -> Result<Users> {
    let users = read_with_iterations(client).await?.into_iter();
    Ok(users
        .map(|(user, all)| (user, all.into_iter().map(|(mechanism, _)| mechanism).collect()))
        .collect())
}

/// The same, with the iterations of each mechanism.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn read_with_iterations(
    client: &Client,
) -> Result<BTreeMap<String, Vec<(ScramMechanism, i32)>>> {
    let request = DescribeUserScramCredentialsRequest { users: None };
    let reply = client.call(&request).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejection.about("users"))?;
    let users = response.results.iter().map(|user| {
        let mechanisms = user.credential_infos.iter();
        let mechanisms = mechanisms
            .filter_map(|info| Some((ScramMechanism::from_code(info.mechanism)?, info.iterations)));
        (user.user.to_string(), mechanisms.collect())
    });
    Ok(users.collect())
}

/// The mechanisms of an existing user.
///
/// # Errors
/// See [`chronik_client::Error`]. A missing user is rejected with `RESOURCE_NOT_FOUND`.
pub async fn mechanisms(client: &Client, user: &str) -> Result<Vec<ScramMechanism>> {
    let missing = || Rejection::from(ErrorCode::ResourceNotFound).about(format!("user {user}"));
    read(client).await?.remove(user).ok_or_else(missing)
}

/// Checks that a user does not exist.
///
/// # Errors
/// See [`chronik_client::Error`]. An existing user is rejected with `DUPLICATE_RESOURCE`.
pub async fn check_new(client: &Client, user: &str) -> Result<()> {
    match read(client).await?.contains_key(user) {
        true => Err(Rejection::from(ErrorCode::DuplicateResource).about(format!("user {user}"))),
        false => Ok(()),
    }
}

/// Creates a user or changes the password. The cluster does not receive it, but only the salted password.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn set_password(
    client: &Client,
    user: &str,
    password: &Secret,
    mechanisms: &[ScramMechanism],
) -> Result<()> {
    set_password_with(client, user, password, mechanisms, ITERATIONS).await
}

/// The same, with this number of iterations.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn set_password_with(
    client: &Client,
    user: &str,
    password: &Secret,
    mechanisms: &[ScramMechanism],
    iterations: NonZeroU32,
) -> Result<()> {
    // A cluster accepts one change of a user in each request.
    for mechanism in mechanisms {
        let salt = base_36(&client.env().rng.bytes::<32>());
        let salted = salt_password(*mechanism, password, &salt, iterations);
        let upsertions = vec![ScramCredentialUpsertion {
            name: user.into(),
            mechanism: mechanism.code(),
            iterations: iterations.get().cast_signed(),
            salt: salt.into(),
            salted_password: salted.into(),
        }];
        alter(client, AlterUserScramCredentialsRequest { upsertions, ..Default::default() })
            .await?;
    }
    Ok(())
}

/// Deletes the passwords of a user, who is then disconnected.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn delete(client: &Client, user: &str, mechanisms: &[ScramMechanism]) -> Result<()> {
    for mechanism in mechanisms {
        let deletions =
            vec![ScramCredentialDeletion { name: user.into(), mechanism: mechanism.code() }];
        alter(client, AlterUserScramCredentialsRequest { deletions, ..Default::default() }).await?;
    }
    Ok(())
}

async fn alter(client: &Client, request: AlterUserScramCredentialsRequest<'_>) -> Result<()> {
    let reply = client.call_controller(&request).await?;
    for result in &reply.decode()?.results {
        Rejection::check(result.error_code, result.error_message.as_deref())
            .map_err(|rejection| rejection.about(format!("user {}", result.user)))?;
    }
    Ok(())
}
