//! Logins of the web console at an identity provider.

use super::*;

const LISTENER: &str = "listeners=SASL_PLAINTEXT://127.0.0.1:9092\n\
    sasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.jwks.endpoint.url=https://id.example/keys\n\
    sasl.oauthbearer.expected.issuer=https://id.example\n";

#[test]
fn the_console_is_a_client_of_the_identity_provider() {
    let config = from_file(&format!(
        "{LISTENER}console.oidc.issuer=https://id.example\nconsole.oidc.client.id=chronik"
    ));
    let client = config.oidc_client.unwrap();
    assert_eq!((client.issuer.as_str(), client.id.as_str()), ("https://id.example", "chronik"));
    assert!(client.secret.is_none() && config.exposures.is_empty());
    let unencrypted = from_file(&format!(
        "{LISTENER}console.oidc.issuer=http://id.example\nconsole.oidc.client.id=chronik"
    ));
    assert_eq!(unencrypted.exposures[0].kind, "open_token_keys");
}

#[test]
fn incomplete_identity_providers_are_rejected() {
    const ISSUER: &str = "console.oidc.issuer=https://id.example\n";
    for (settings, message) in [
        (format!("{LISTENER}{ISSUER}"), "set the ID that"),
        (format!("{LISTENER}console.oidc.client.secret=a"), "set the URL of the identity provider"),
        (
            format!("{LISTENER}console.oidc.issuer=id.example\nconsole.oidc.client.id=a"),
            "does not start with https://",
        ),
        (format!("{ISSUER}console.oidc.client.id=a"), "add OAUTHBEARER"),
    ] {
        let errors = errors_of(&settings);
        assert!(errors.contains(message), "{settings}: {errors}");
        assert_eq!(errors.lines().count(), 1, "{settings}: {errors}");
    }
}
