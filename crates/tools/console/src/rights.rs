//! The check before a request that a page repeats. The broker only states the right, so it records no denial.

use axum::http::StatusCode;
use chronik_admin::rights::Right;
use chronik_client::Client;

use crate::{
    failure::{ApiError, Result},
    view::View,
};

/// The client of the user, unless it is known to lack the right. The broker still checks each request.
pub(crate) async fn client_with<'v>(view: &'v View, right: Right<'_>) -> Result<&'v Client> {
    let client = view.client().await?;
    if right.is_refused(client).await? {
        let text = format!("not authorized: this needs {right}");
        return Err(ApiError::new(StatusCode::FORBIDDEN, text).repeatable());
    }
    Ok(client)
}
