//! Users with SCRAM passwords.

use axum::{Extension, Json, extract::Path};
use chronik_admin::users::{self, DEFAULT_MECHANISM, User};
use chronik_types::Secret;
use serde::Deserialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{Caller, Change, Done};
use crate::failure::{ApiError, Result};

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(list, create)).routes(routes!(change_password, delete))
}

/// Lists the users with SCRAM passwords.
#[utoipa::path(get, path = "/users", responses((status = OK, body = Vec<User>)))]
async fn list(Extension(view): Caller) -> Result<Json<Vec<User>>> {
    Ok(Json(User::list(users::read(view.client().await?).await?)))
}

#[derive(Deserialize, ToSchema)]
#[schema(as = NewUser)]
struct Creation {
    user: String,
    password: String,
}

/// Creates a user.
#[utoipa::path(
    post, path = "/users", request_body = Creation,
    responses((status = OK, body = Done))
)]
async fn create(
    Extension(view): Caller,
    Change(intent, new): Change<Creation>,
) -> Result<Json<Done>> {
    let client = view.client().await?;
    users::check_new(client, &new.user).await?;
    let password = password(new.password)?;
    if intent.is_dry_run {
        return Ok(Json(intent.done()));
    }

    users::set_password(client, &new.user, &password, &[DEFAULT_MECHANISM]).await?;
    Ok(Json(intent.done()))
}

#[derive(Deserialize, ToSchema)]
struct Password {
    password: String,
}

/// Changes the password of a user.
#[utoipa::path(
    patch, path = "/users/{user}", request_body = Password,
    responses((status = OK, body = Done))
)]
async fn change_password(
    Extension(view): Caller,
    Path(user): Path<String>,
    Change(intent, new): Change<Password>,
) -> Result<Json<Done>> {
    let client = view.client().await?;
    let mechanisms = users::mechanisms(client, &user).await?;
    let password = password(new.password)?;
    if intent.is_dry_run {
        return Ok(Json(intent.done()));
    }

    users::set_password(client, &user, &password, &mechanisms).await?;
    Ok(Json(intent.done()))
}

/// Deletes a user.
#[utoipa::path(delete, path = "/users/{user}", responses((status = OK, body = Done)))]
async fn delete(
    Extension(view): Caller,
    Path(user): Path<String>,
    Change(intent, _): Change,
) -> Result<Json<Done>> {
    let client = view.client().await?;
    let mechanisms = users::mechanisms(client, &user).await?;
    if intent.is_dry_run {
        let effect = format!("Would delete user {user}. Its permissions and quotas stay.");
        return Ok(Json(intent.planned(effect)));
    }

    users::delete(client, &user, &mechanisms).await?;
    Ok(Json(intent.done()))
}

fn password(text: String) -> Result<Secret> {
    match text.is_empty() {
        true => Err(ApiError::invalid("the password is empty")),
        false => Ok(Secret::new(text)),
    }
}
