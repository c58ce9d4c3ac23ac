//! Logins at imitations of the providers that deviate from Keycloak. `docs/logins.md` lists them.

use std::time::Duration;

use super::{assert_output, consoles::Consoles, personal::Person};
use crate::{
    console::Browser,
    identity_provider::{CLIENT_ID, CLIENT_SECRET, IdentityProvider, PUBLIC_CLIENT_ID, Vendor},
    wait::wait_until,
};

fn start_console(provider: &IdentityProvider, further: &[&str]) -> Browser {
    let mut of_provider = provider.settings();
    of_provider.retain(|setting| !setting.contains("ssl.truststore"));
    let mut settings = vec!["listeners=SASL_PLAINTEXT://127.0.0.1:0"];
    settings.extend(of_provider.iter().map(String::as_str).chain(further.iter().copied()));
    Browser::start("vendor", &settings)
}

#[test]
fn the_command_line_logs_in_and_renews_at_each_provider() {
    let person = Person::new("vendors");
    let with_secret =
        format!("profile set p --set 'sasl.oauthbearer.client.secret={CLIENT_SECRET}'");
    for vendor in
        [Vendor::Entra, Vendor::Google, Vendor::FewerScopes, Vendor::Dex, Vendor::SecretInHeader]
    {
        let has_secret = matches!(vendor, Vendor::Dex | Vendor::SecretInHeader);
        if has_secret {
            assert_output(person.run(&with_secret), 0, "");
        }
        person.provider.change(|behavior| behavior.vendor = vendor);
        assert_output(
            person.log_in(if has_secret { CLIENT_ID } else { PUBLIC_CLIENT_ID }),
            0,
            "/confirm",
        );

        person.let_the_token_expire();
        assert_output(person.run("topic list"), 0, "");
    }
}

#[test]
fn an_opaque_token_is_named_and_a_parameter_gets_a_signed_one() {
    let person = Person::new("auth0");
    person.provider.change(|behavior| behavior.vendor = Vendor::Auth0);
    assert_output(person.log_in(PUBLIC_CLIENT_ID), 7, "the token is opaque");
    assert_output(person.run("login --parameters scope=other"), 3, "belongs to the login itself");
    assert_output(person.run("login --parameters audience=kafka"), 0, "Logged in");
    assert_output(person.run("login"), 0, "Logged in");

    let provider = IdentityProvider::start();
    provider.change(|behavior| behavior.vendor = Vendor::Auth0);
    let refused = start_console(&provider, &[]).log_in_at(&provider).json();
    assert!(refused["error"].to_string().contains("is opaque"), "{refused}");
    assert!(refused["hint"].to_string().contains("console.oidc.parameters=audience="), "{refused}");
    let mut browser = start_console(&provider, &["console.oidc.parameters=audience=kafka"]);
    assert_eq!(browser.log_in_at(&provider).json()["user"], "alice");
}

#[test]
fn the_console_renews_with_the_scope_that_entra_needs() {
    let provider = IdentityProvider::start();
    provider.change(|behavior| {
        (behavior.vendor, behavior.lifetime) = (Vendor::Entra, Duration::from_secs(2))
    });
    let mut browser = start_console(&provider, &[]);
    assert_eq!(browser.log_in_at(&provider).status, 200);
    wait_until("the token is renewed", || {
        browser.get("/session")["user"] == "alice" && provider.issued() >= 2
    });
}

#[test]
fn a_client_learns_why_its_token_is_refused() {
    let person = Person::new("token-causes");
    let list = |token: String| {
        person.run(&format!("topic list -X sasl.mechanism=OAUTHBEARER -X sasl.password={token}"))
    };
    assert_output(list(person.provider.sign("mail", "")), 7, r#"has the audience ["mail"]"#);
    assert_output(list(person.provider.sign_expired()), 7, "the token has expired");
}

#[test]
fn doctor_names_the_super_users_whose_names_the_provider_can_issue() {
    let provider = IdentityProvider::start();
    let mut settings = provider.settings();
    settings.retain(|setting| !setting.contains("ssl.truststore"));
    settings.push("sasl.enabled.mechanisms=OAUTHBEARER".to_owned());
    settings.push("sasl.oauthbearer.sub.claim.name=preferred_username".to_owned());
    settings.push("super.users=User:ANONYMOUS;User:admin;User:local:root".to_owned());
    let consoles = Consoles::start("plain-super-users", settings);

    consoles.cluster.wait_for_output("doctor", "if the claim preferred_username is admin\n");
}
