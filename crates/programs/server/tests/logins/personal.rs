//! `chronik login` and `chronik logout`, at a provider with a private authority.

use std::{os::unix::fs::PermissionsExt as _, path::PathBuf, sync::Arc};

use serde_json::{Value, json};

use super::{assert_output, start};
use crate::{
    identity_provider::{
        AUTHORITY, CLIENT_ID, CLIENT_SECRET, IdentityProvider, PUBLIC_CLIENT_ID, login_module,
    },
    program::{Directory, Node, Output, free_port},
};

/// A node that accepts the tokens of the provider, and a profile for it.
pub(super) struct Person {
    pub provider: Arc<IdentityProvider>,
    node: Node,
    console: String,
    directory: Directory,
}

impl Person {
    pub fn new(name: &str) -> Self {
        let provider = IdentityProvider::start_with_tls();
        let console = format!("127.0.0.1:{}", free_port());
        let mut settings = provider.settings();
        settings.push(format!("admin.listener={console}"));
        settings.push(format!("schema.registry.listener=127.0.0.1:{}", free_port()));
        let settings: Vec<&str> = settings.iter().map(String::as_str).collect();

        let directory = Directory::new(name);
        let node = start(&directory, "SASL_PLAINTEXT", &settings);
        let profile = "chronik profile set p --set security.protocol=SASL_PLAINTEXT";
        assert_output(node.shell(profile, &directory.0), 0, "");
        Self { provider, node, console, directory }
    }

    pub fn run(&self, command: &str) -> Output {
        self.node.shell(&format!("chronik -P p {command}"), &self.directory.0)
    }

    pub fn log_in(&self, client: &str) -> Output {
        let issuer = &self.provider.issuer;
        self.run(&format!("login --issuer {issuer} --client-id {client} --ca {AUTHORITY}"))
    }

    fn file(&self) -> PathBuf {
        self.directory.0.join(".config/chronik/logins/p.json")
    }

    pub fn let_the_token_expire(&self) {
        let mut saved: Value =
            serde_json::from_slice(&std::fs::read(self.file()).unwrap()).unwrap();
        saved["access_token"] = json!("expired");
        saved["expiry_ms"] = json!(0);
        saved["renewal_ms"] = json!(0);
        std::fs::write(self.file(), saved.to_string()).unwrap();
    }
}

#[test]
fn a_login_is_renewed_once_for_all_commands_until_the_logout() {
    let person = Person::new("login");
    person.provider.change(|behavior| behavior.device_error = Some("authorization_pending"));
    assert_output(person.log_in(PUBLIC_CLIENT_ID), 0, "the code ABCD-EFGH");

    person.let_the_token_expire();
    std::thread::scope(|threads| {
        for _ in 0..4 {
            threads.spawn(|| assert_output(person.run("topic list"), 0, ""));
        }
    });
    assert_eq!([person.provider.issued(), person.provider.replays()], [2, 0]);
    assert_eq!(person.file().metadata().unwrap().permissions().mode() & 0o777, 0o600);

    let schemas = format!("schema list --registry {}", person.node.registry);
    assert_output(person.run(&schemas), 7, "");
    let inherit = "-X basic.auth.credentials.source=SASL_INHERIT";
    assert_output(person.run(&format!("{schemas} {inherit}")), 0, "");
    let why = format!("why latency -f json --console http://{}", person.console);
    assert_output(person.run(&why), 0, r#""about": "cluster""#);
    assert_output(person.run("login --print-token"), 0, "eyJ");
    assert_output(person.run("mirror check --from p"), 2, "a mirror cannot use");
    let other_client = "topic list -X sasl.oauthbearer.client.id=other";
    assert_output(person.run(other_client), 7, "not logged in");

    assert_output(person.run("logout"), 0, "Logged out");
    assert!(!person.file().exists());
    assert_eq!(person.provider.end_logins(), 0, "the refresh token is revoked");
    assert_output(person.run("topic list"), 7, "not logged in");

    assert_output(person.run("login"), 0, "Logged in");
    person.provider.end_logins();
    person.let_the_token_expire();
    assert_output(person.run("topic list"), 7, "your login has expired");
    assert_output(person.run("profile delete p"), 0, "");
    assert!(!person.file().exists());
}

#[test]
fn a_failed_login_names_its_cause() {
    let person = Person::new("login-failures");
    let issuer = &person.provider.issuer;
    assert_output(person.run(&format!("login --issuer {issuer} --client-id a")), 1, "--ca FILE");
    assert_output(person.log_in("unknown"), 3, "invalid_client");
    for (error, expected) in [("access_denied", "access_denied"), ("expired_token", "has expired")]
    {
        person.provider.change(|behavior| behavior.device_error = Some(error));
        assert_output(person.log_in(PUBLIC_CLIENT_ID), 7, expected);
    }
    // These attempts have not changed the profile.
    assert_output(person.run("login"), 2, "has no identity provider");

    person.provider.change(|behavior| behavior.audience = "mail");
    assert_output(person.log_in(PUBLIC_CLIENT_ID), 7, "sasl.oauthbearer.expected.audience");

    assert_output(person.run("profile set p --set sasl.mechanism=SCRAM-SHA-512"), 0, "");
    assert_output(person.log_in(PUBLIC_CLIENT_ID), 2, "has another login");
}

#[test]
fn the_login_module_of_a_client_names_the_authority() {
    let person = Person::new("login-module");
    let command = format!(
        "topic list -X sasl.mechanism=OAUTHBEARER -X sasl.oauthbearer.scope=kafka \
         -X sasl.oauthbearer.token.endpoint.url={}/token -X sasl.oauthbearer.client.id={CLIENT_ID} \
         -X 'sasl.oauthbearer.client.secret={CLIENT_SECRET}'",
        person.provider.issuer
    );
    assert_output(person.run(&command), 7, "certificate");

    let module = login_module();
    assert_output(person.run(&format!("{command} -X 'sasl.jaas.config={module}'")), 0, "");
}
