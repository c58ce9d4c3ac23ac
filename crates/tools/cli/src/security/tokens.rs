//! The client properties for tokens that the client gets by itself.

use std::path::Path;

use chronik_admin::tls::read_store;
use chronik_client::{AwsLogin, PersonalLogin, TokenSource, oidc::OidcClient};
use chronik_env::{Env, env_var, store::AwsKey};
use chronik_security::{key_store::parse_store, sasl::LoginParameters};
use chronik_types::Secret;

use super::{expand_login_module, invalid};
use chronik_env::http::{is_exposed, web_url};

use crate::{failure::Result, profile::login_file, properties::Properties};

pub(crate) const ISSUER: &str = "sasl.oauthbearer.issuer";
pub(crate) const URL: &str = "sasl.oauthbearer.token.endpoint.url";
pub(crate) const CLIENT_ID: &str = "sasl.oauthbearer.client.id";
pub(crate) const CLIENT_SECRET: &str = "sasl.oauthbearer.client.secret";
pub(crate) const SCOPE: &str = "sasl.oauthbearer.scope";
pub(crate) const PARAMETERS: &str = "sasl.oauthbearer.login.parameters";
pub(crate) const EXTENSIONS: &str = "sasl.oauthbearer.extensions";
/// The options `ssl.truststore.*` of the login module are stored under these names.
pub(crate) const TRUST_STORE: &str = "sasl.oauthbearer.ssl.truststore.location";
pub(crate) const TRUST_PASSWORD: &str = "sasl.oauthbearer.ssl.truststore.password";
pub(crate) const TRUST_PEM: &str = "sasl.oauthbearer.ssl.truststore.certificates";
pub(crate) const AWS_REGION: &str = "sasl.aws.region";
pub(crate) const AWS_CREDENTIALS: &str = "sasl.aws.credentials";

/// `None` for a login with a password or a fixed token.
pub(super) fn resolve(
    env: &Env,
    properties: &Properties,
    profile: Option<&str>,
) -> Result<Option<TokenSource>> {
    let mut properties = properties.clone();
    let mechanism =
        properties.get("sasl.mechanism").map(|name| name.to_ascii_uppercase()).unwrap_or_default();
    let provider_key = if properties.contains_key(ISSUER) { ISSUER } else { URL };
    let is_used = mechanism == "AWS_MSK_IAM" || properties.contains_key(provider_key);
    if !is_used {
        return Ok(None);
    }

    expand_login_module(&mut properties)?;
    let value = |key: &str| properties.get(key).filter(|value| !value.is_empty()).cloned();
    if mechanism == "AWS_MSK_IAM" {
        return msk(&value).map(Some);
    }

    if mechanism != "OAUTHBEARER" {
        return Err(invalid(format!(
            "{provider_key} has no effect without sasl.mechanism=OAUTHBEARER"
        )));
    }
    if provider_key == ISSUER {
        return personal(env, &value, profile).map(Some);
    }

    if value(PARAMETERS).is_some() {
        return Err(invalid(format!("{PARAMETERS} applies only to `chronik login`")));
    }
    let url = value(URL).filter(|url| web_url(url).is_some());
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
        authorities: authorities(env, &value)?,
    }))
}

/// The tokens of `chronik login`.
fn personal(
    env: &Env,
    value: &dyn Fn(&str) -> Option<String>,
    profile: Option<&str>,
) -> Result<TokenSource> {
    let help = "Run `chronik -P NAME login --issuer URL --client-id ID`.";
    let profile =
        profile.ok_or_else(|| invalid(format!("{ISSUER} applies only in a profile")).help(help))?;
    let id = value(CLIENT_ID)
        .ok_or_else(|| invalid("the ID of the OAuth client is missing").help(help))?;
    let issuer = value(ISSUER).filter(|url| is_confidential(url)).ok_or_else(|| {
        invalid("the issuer must begin with https://, unless the provider is on this machine")
    })?;

    let parameters = LoginParameters::parse(&value(PARAMETERS).unwrap_or_default());
    let client = OidcClient {
        issuer,
        id,
        secret: value(CLIENT_SECRET).map(Secret::new),
        scope: value(SCOPE).unwrap_or_else(|| "openid".to_owned()),
        parameters: parameters.map_err(|error| invalid(format!("{PARAMETERS}: {error}")))?,
        authorities: authorities(env, value)?,
    };
    let login = PersonalLogin { client, file: login_file(env, profile)? };
    let extensions = value(EXTENSIONS).unwrap_or_default();
    Ok(TokenSource::Personal { login: Box::new(login), extensions })
}

/// The certificates in the trust store for the provider, in DER.
fn authorities(env: &Env, value: &dyn Fn(&str) -> Option<String>) -> Result<Vec<Vec<u8>>> {
    let unusable =
        |reason: String| invalid(format!("the trust store for the identity provider: {reason}"));
    // `probe` is librdkafka's word for the certificates of the operating system.
    let bytes = match (value(TRUST_STORE).filter(|path| path != "probe"), value(TRUST_PEM)) {
        (Some(path), _) => read_store(env, Path::new(&path))
            .map_err(|error| unusable(format!("{path}: {error}")))?,
        (None, Some(text)) => text.into_bytes(),
        (None, None) => return Ok(Vec::new()),
    };

    let password = value(TRUST_PASSWORD).map(Secret::new);
    let store = parse_store(&bytes, password.as_ref(), None);
    let store = store.map_err(|error| unusable(error.to_string()))?;
    Ok(store.into_trusted().map(|certificate| certificate.to_vec()).collect())
}

/// Whether other machines cannot read the requests to a URL.
pub(crate) fn is_confidential(url: &str) -> bool {
    web_url(url).is_some_and(|url| !is_exposed(&url))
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
