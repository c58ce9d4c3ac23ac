//! Requests to the console of a node, for measurements that Kafka's protocol does not contain.

use chronik_env::http::ConsoleSession;
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    security::tokens::is_confidential,
};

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

    let mut session = ConsoleSession::new(url);
    let path: Vec<String> = path.iter().map(|part| (*part).to_owned()).collect();
    let document = chronik_env::blocking(move || {
        let Some(login) = login else { return session.get(&path) };
        session.post(
            "login",
            &json!({"user": login.user, "password": login.password.expose()}).to_string(),
        )?;
        let document = session.get(&path);
        // A session that remains expires after an hour.
        let _ = session.post("logout", "");
        document
    });
    let parsed = document
        .await
        .and_then(|json| serde_json::from_slice(&json).map_err(|error| error.to_string()));
    parsed.map_err(|reason| {
        Failure::other(format!("the console at {url} cannot be read: {reason}"))
            .help("Only Chronik Stream has these measurements. `--console URL` selects the admin listener of a node.")
    })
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
