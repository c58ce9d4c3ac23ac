//! Requests to the console of a node, for measurements that Kafka's protocol does not contain.

use chronik_client::ClientTls;
use chronik_env::http::{ConsoleSession, Document};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::json;

use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    security::tokens::is_confidential,
};

const OK: u16 = 200;
/// The HTTP statuses Unauthorized and Forbidden.
const REFUSALS: [u16; 2] = [401, 403];

/// Reads a document of the API at `url`, with the login of the command.
pub(crate) async fn get<T: DeserializeOwned>(
    context: &Context,
    url: &str,
    path: &[&str],
) -> Result<T> {
    let security = &context.connection_options().security;
    let mut login = security.login.clone();
    if login.is_some() && !is_confidential(url) {
        let text = format!("the password would be sent to {url} without encryption");
        let help =
            "Set admin.listener=https://… on the node, and use `--console https://HOST:PORT`.";
        return Err(Failure::new(Exit::Configuration, text).help(help));
    }
    if let Some((login, tokens)) = login.as_mut().zip(security.tokens.as_ref()) {
        let token = tokens.bearer().await;
        login.password = token.map_err(|reason| Failure::new(Exit::NotAuthorized, reason))?;
    }

    let invalid = |reason: String| Failure::new(Exit::Configuration, format!("{url}: {reason}"));
    let tls = security.tls.as_ref().map(ClientTls::config_for_web).transpose();
    let tls = tls.map_err(|error| invalid(error.to_string()))?;
    let mut session = ConsoleSession::new(url, tls).map_err(invalid)?;
    let path: Vec<String> = path.iter().map(|part| (*part).to_owned()).collect();
    let document = chronik_env::blocking(move || {
        let Some(login) = login else { return session.get(&path) };
        let credentials = json!({"user": login.user, "password": login.password.expose()});
        let logged_in = session.post("login", &credentials.to_string())?;
        if logged_in.status != OK {
            return Ok(logged_in);
        }

        let document = session.get(&path);
        // A session that remains expires after an hour.
        let _ = session.post("logout", "");
        document
    });

    let unreadable = |reason: String| {
        Failure::other(format!("the console at {url} cannot be read: {reason}"))
            .help("Only Chronik Stream has these measurements. `--console URL` selects the admin listener of a node.")
    };
    let document = document.await.map_err(unreadable)?;
    if let Some(failure) = refusal(&document) {
        return Err(failure);
    }

    let body = document.into_success().map_err(unreadable)?;
    serde_json::from_slice(&body).map_err(|error| unreadable(error.to_string()))
}

/// The failure if the console has refused the login or the user.
fn refusal(document: &Document) -> Option<Failure> {
    #[derive(Deserialize)]
    struct Refusal {
        error: String,
        hint: Option<String>,
    }

    if !REFUSALS.contains(&document.status) {
        return None;
    }
    let Refusal { error, hint } = serde_json::from_slice(&document.body).ok()?;
    Some(Failure { exit: Exit::NotAuthorized, message: error, help: hint })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_reach_other_machines_only_with_encryption() {
        for url in ["https://kafka-1", "http://localhost:9644/", "http://[::1]:9644"] {
            assert!(is_confidential(url), "{url}");
        }
        for url in ["http://kafka-1:9644", "kafka-1:9644", "http://localhost:1@kafka-1:9644"] {
            assert!(!is_confidential(url), "{url}");
        }
    }
}
