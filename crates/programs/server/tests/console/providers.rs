//! Logins to the console at an identity provider.

use super::*;
use crate::identity_provider::{Behavior, CLIENT_ID, CLIENT_SECRET};

/// A node whose users log in at this provider, with alice as administrator.
pub(super) fn start_with(provider: &IdentityProvider, name: &str) -> Browser {
    let issuer = &provider.issuer;
    let settings = [
        "listeners=SASL_PLAINTEXT://127.0.0.1:0".to_owned(),
        "sasl.enabled.mechanisms=OAUTHBEARER".to_owned(),
        format!("sasl.oauthbearer.jwks.endpoint.url={issuer}/keys"),
        format!("sasl.oauthbearer.expected.issuer={issuer}"),
        "sasl.oauthbearer.expected.audience=kafka".to_owned(),
        format!("console.oidc.issuer={issuer}"),
        format!("console.oidc.client.id={CLIENT_ID}"),
        format!("console.oidc.client.secret={CLIENT_SECRET}"),
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer".to_owned(),
        "super.users=User:alice".to_owned(),
    ];
    Browser::start(name, &settings.iter().map(String::as_str).collect::<Vec<_>>())
}

#[test]
fn users_log_in_at_an_identity_provider() {
    let provider = IdentityProvider::start();
    let mut browser = start_with(&provider, "console-provider");
    let session = browser.get("/session");
    assert_eq!(session["accepts_passwords"], json!(false));
    assert!(provider.issuer.contains(session["provider"].as_str().unwrap()));

    let callback = browser.visit(&provider);
    let state = browser.cookie.clone();
    let response = browser.send_and_keep_cookie("/login/callback", &callback);
    assert!(response.status == 200 && response.json()["user"] == "alice", "{}", response.json());
    assert!(response.head.contains("HttpOnly; SameSite=Lax"), "{}", response.head);
    assert_ne!(browser.cookie, state);
    browser.change("POST", "/topics", &json!({"topic": "t", "partitions": 1, "replicas": 1}));
    let of_alice = std::mem::replace(&mut browser.cookie, state);
    let replayed = browser.send("POST", "/login/callback", &callback);
    assert_eq!(replayed.status, 400, "{}", replayed.json());

    provider.change(|behavior| behavior.user = "ben");
    assert_eq!(browser.log_in_at(&provider).json()["user"], "ben");
    assert_eq!(browser.send("DELETE", "/topics/t", &json!({})).status, 403);
    browser.cookie = of_alice;
    assert_eq!(browser.get("/session")["user"], "alice");
}

#[test]
fn no_token_logs_in_through_a_listener_that_ignores_its_groups() {
    let provider = IdentityProvider::start();
    let listeners =
        format!("listeners=SASL_PLAINTEXT://127.0.0.1:0,STAFF://127.0.0.1:{}", free_port());
    let of_provider = provider.settings();
    let mut settings: Vec<&str> = of_provider.iter().map(String::as_str).collect();
    settings.retain(|setting| !setting.contains("groups.claim.name"));
    settings.extend([
        listeners.as_str(),
        "listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,STAFF:SASL_PLAINTEXT",
        "listener.name.staff.sasl.oauthbearer.groups.claim.name=groups",
        // With the same issuer, the node would not start.
        "listener.name.sasl_plaintext.sasl.oauthbearer.expected.issuer=https://other.example",
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:alice",
    ]);
    let mut browser = Browser::start("console-two-listeners", &settings);

    assert_eq!(browser.log_in_at(&provider).status, 200);
    for (user, deny) in [("ben", false), ("Group:blocked", true)] {
        let entry =
            json!({"user": user, "operations": ["describe"], "resource": "cluster", "deny": deny});
        browser.change("POST", "/acls", &entry);
    }

    provider.change(|behavior| behavior.user = "ben");
    for (group, status) in [("devs", 200), ("blocked", 403)] {
        provider.change(|behavior| behavior.groups = vec![group.to_owned()]);
        assert_eq!(browser.log_in_at(&provider).status, 200);
        assert_eq!(browser.send("GET", "/acls", &Value::Null).status, status, "{group}");
    }
    assert_eq!(browser.log_in("", &provider.sign("kafka", "")).status, 200);
    assert_eq!(browser.send("GET", "/acls", &Value::Null).status, 403, "a token as the password");
}

#[test]
fn foreign_responses_of_an_identity_provider_are_rejected() {
    let provider = IdentityProvider::start();
    let mut browser = start_with(&provider, "console-foreign");
    let mut callback = browser.visit(&provider);
    let state = std::mem::take(&mut browser.cookie);
    assert_eq!(browser.send("POST", "/login/callback", &callback).status, 400, "other browser");
    let of_victim = browser.visit(&provider);
    assert_eq!(browser.send("POST", "/login/callback", &callback).status, 400, "other login");
    callback["state"] = of_victim["state"].clone();
    browser.cookie = state;
    assert_eq!(browser.send("POST", "/login/callback", &callback).status, 400, "other state");
    assert_eq!(provider.issued(), 0);

    let mut reason = |change: fn(&mut Behavior)| {
        provider.change(change);
        let response = browser.log_in_at(&provider);
        assert_eq!(response.status, 401, "{}", response.json());
        assert_eq!(browser.send("GET", "/topics", &Value::Null).status, 401);
        response.json()["error"].as_str().unwrap().to_owned()
    };
    let error = reason(|behavior| behavior.nonce = Some("of another login"));
    assert!(error.contains("claim nonce"), "{error}");
    let error = reason(|behavior| (behavior.nonce, behavior.audience) = (None, "mail"));
    assert!(error.contains("cluster does not accept") && error.contains("mail"), "{error}");

    let mut denied = browser.visit(&provider);
    denied["error"] = json!("access_denied");
    let response = browser.send("POST", "/login/callback", &denied);
    assert!(
        response.status == 401 && response.json()["error"].to_string().contains("access_denied")
    );
}

#[test]
fn access_tokens_are_renewed_until_the_provider_refuses() {
    let provider = IdentityProvider::start();
    let mut browser = start_with(&provider, "console-renewal");
    provider.change(|behavior| behavior.lifetime = Duration::from_secs(1));
    // The status of a request, repeated until the condition is true.
    let wait = |browser: &Browser, condition: &dyn Fn(u16) -> bool| {
        let request = || browser.send("GET", "/settings", &Value::Null);
        // Several requests fall into the lifetime of each token.
        let wait = Wait::new("the status of the session").pause(Duration::from_millis(50));
        wait.until(request, |response| condition(response.status))
    };
    assert_eq!(browser.log_in_at(&provider).status, 200);
    wait(&browser, &|status| status == 200 && provider.issued() >= 3);
    // The cluster receives the new tokens.
    provider.change(|behavior| behavior.audience = "mail");
    wait(&browser, &|status| status == 401);

    provider
        .change(|behavior| (behavior.audience, behavior.issues_refresh_tokens) = ("kafka", false));
    assert_eq!(browser.log_in_at(&provider).status, 200);
    let response = wait(&browser, &|status| status == 401);
    assert!(
        response.json()["error"].as_str().unwrap().contains("has expired"),
        "{}",
        response.json()
    );
    let session = browser.get("/session");
    assert!(session["user"].is_null() && !session["expired"].is_null(), "{session}");
}
