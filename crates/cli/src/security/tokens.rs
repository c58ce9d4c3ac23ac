//! The client properties for tokens that the client gets by itself.

use chronik_client::{AwsLogin, TokenSource};
use chronik_env::{env_var, store::AwsKey};
use chronik_types::Secret;

use super::{expand_login_module, invalid};
use crate::{failure::Result, properties::Properties};

pub(crate) const URL: &str = "sasl.oauthbearer.token.endpoint.url";
pub(crate) const CLIENT_ID: &str = "sasl.oauthbearer.client.id";
pub(crate) const CLIENT_SECRET: &str = "sasl.oauthbearer.client.secret";
pub(crate) const SCOPE: &str = "sasl.oauthbearer.scope";
pub(crate) const EXTENSIONS: &str = "sasl.oauthbearer.extensions";
pub(crate) const AWS_REGION: &str = "sasl.aws.region";
pub(crate) const AWS_CREDENTIALS: &str = "sasl.aws.credentials";

/// `None` for a login with a password or a fixed token.
pub(super) fn resolve(properties: &Properties) -> Result<Option<TokenSource>> {
    let mut properties = properties.clone();
    let mechanism =
        properties.get("sasl.mechanism").map(|name| name.to_ascii_uppercase()).unwrap_or_default();
    let is_used = mechanism == "AWS_MSK_IAM" || properties.contains_key(URL);
    if !is_used {
        return Ok(None);
    }

    expand_login_module(&mut properties)?;
    let value = |key: &str| properties.get(key).filter(|value| !value.is_empty()).cloned();
    if mechanism == "AWS_MSK_IAM" {
        return msk(&value).map(Some);
    }

    if mechanism != "OAUTHBEARER" {
        return Err(invalid(format!("{URL} has no effect without sasl.mechanism=OAUTHBEARER")));
    }
    let url = value(URL).filter(|url| url.starts_with("https://") || url.starts_with("http://"));
    let url = url.ok_or_else(|| invalid(format!("{URL} must begin with https:// or http://")))?;
    let (Some(client_id), Some(secret)) = (value(CLIENT_ID), value(CLIENT_SECRET)) else {
        return Err(invalid("the ID or the secret of the OAuth client is missing")
            .help(format!("Set {CLIENT_ID} and {CLIENT_SECRET}.")));
    };
    let [scope, extensions] = [SCOPE, EXTENSIONS].map(|key| value(key).unwrap_or_default());
    Ok(Some(TokenSource::Provider {
        url,
        client_id,
        secret: Secret::new(secret),
        scope,
        extensions,
    }))
}

fn msk(value: &dyn Fn(&str) -> Option<String>) -> Result<TokenSource> {
    let variable = |name: &str| env_var(name).filter(|value| !value.is_empty());
    let region = value(AWS_REGION)
        .or_else(|| variable("AWS_REGION"))
        .or_else(|| variable("AWS_DEFAULT_REGION"));
    let region = region.filter(|name| name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-'));
    let region = region.ok_or_else(|| {
        invalid("AWS_MSK_IAM needs the region of the cluster")
            .help(format!("Set {AWS_REGION} or AWS_REGION, for example to eu-west-1."))
    })?;

    let key = |id: Option<String>, secret: Option<String>, token: Option<String>| {
        Some(AwsLogin::Key(AwsKey {
            id: id?,
            secret: Secret::new(secret?),
            session_token: token.map(Secret::new),
        }))
    };
    let login = match value(AWS_CREDENTIALS).as_deref() {
        None | Some("static") => {
            key(value("sasl.username"), value("sasl.password"), None).or_else(|| {
                key(
                    variable("AWS_ACCESS_KEY_ID"),
                    variable("AWS_SECRET_ACCESS_KEY"),
                    variable("AWS_SESSION_TOKEN"),
                )
            })
        }
        Some(role @ ("web-identity" | "container" | "instance")) => {
            Some(AwsLogin::Role(role.to_owned()))
        }
        Some(_) => None,
    };

    let help = format!(
        "Set sasl.username and sasl.password to an access key, or AWS_ACCESS_KEY_ID and \
         AWS_SECRET_ACCESS_KEY, or {AWS_CREDENTIALS} to web-identity, container or instance."
    );
    Ok(TokenSource::Msk {
        region,
        login: login.ok_or_else(|| invalid("AWS_MSK_IAM has no credentials").help(help))?,
    })
}
