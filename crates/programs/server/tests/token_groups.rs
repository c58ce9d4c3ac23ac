//! The groups of signed tokens at a real node: on Kafka connections, for metrics and for tables.

use std::{
    io::{Read, Write},
    net::TcpStream,
    sync::Arc,
    time::Duration,
};

use chronik_protocol::codec::Request;
use chronik_protocol::header::{decode_response, encode_request};
use chronik_protocol::messages::{
    DescribeRolesRequest, SaslAuthenticateRequest, SaslHandshakeRequest,
};
use serde_json::{Value, json};

use crate::console::{Browser, Response};
use crate::identity_provider::IdentityProvider;
use crate::program::{Directory, SETTINGS};
use crate::wait::{TIMEOUT, wait_for};

const TOKEN_SECONDS: u64 = 600;

/// A node that reads Keycloak's claim, and the provider of its tokens. The group devs has the role pay.
struct Company {
    browser: Browser,
    provider: Arc<IdentityProvider>,
    _keys: Directory,
}

impl Company {
    fn start(name: &str) -> Self {
        let provider = IdentityProvider::start();
        provider.change(|behavior| behavior.lifetime = Duration::from_secs(TOKEN_SECONDS));
        let keys = Directory::new("token-keys");
        let file = provider.write_keys(&keys.0);

        let url = format!("sasl.oauthbearer.jwks.endpoint.url=file://{}", file.display());
        let settings = [
            "listeners=SASL_PLAINTEXT://127.0.0.1:0",
            "schema.registry.listener=",
            "sasl.enabled.mechanisms=SCRAM-SHA-256,OAUTHBEARER",
            "bootstrap.scram.credentials=SCRAM-SHA-256=[name=admin,password=secret]",
            "sasl.oauthbearer.groups.claim.name=realm_access.roles",
            "sasl.oauthbearer.allow.unverified.issuer=true",
            "admin.metrics.login.enable=true",
            "super.users=User:admin",
            SETTINGS[0],
            url.as_str(),
        ];
        let company = Self { browser: Browser::start(name, &settings), provider, _keys: keys };
        company.run("role create pay");
        company.run("role add pay Group:devs --yes");
        company
    }

    fn run(&self, command: &str) {
        let command = format!(
            "chronik {command} -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-256 \
             -X sasl.username=admin -X sasl.password=secret"
        );
        let output = self.browser.node.shell(&command, &self.browser.directory.0);
        assert_eq!(output.code, 0, "{command}: {}", output.text);
    }

    fn token(&self, groups: &Value) -> String {
        self.provider.sign_with_roles("ann", groups)
    }

    /// Repeats a request while the node is not ready for it.
    fn http(&self, line: &str, header: &str) -> Response {
        let headers = format!("Host: 127.0.0.1\r\n{header}\r\n");
        let request = || self.browser.request(line, &headers, "");
        wait_for(line, request, |response| response.status != 503)
    }

    fn with_token(&self, line: &str, token: &str) -> Response {
        self.http(line, &format!("Authorization: Bearer {token}"))
    }
}

fn call<R: Request<'static>>(
    mut stream: &TcpStream,
    version: i16,
    request: &R,
) -> R::Response<'static> {
    stream.write_all(&encode_request(1, Some("test"), version, request).unwrap()).unwrap();
    let mut length = [0; 4];
    stream.read_exact(&mut length).unwrap();
    let mut frame = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut frame).unwrap();
    decode_response::<R>(Vec::leak(frame), version).unwrap().1
}

/// Returns the message of a failed login.
fn log_in(stream: &TcpStream, token: &str) -> Option<String> {
    call(stream, 1, &SaslHandshakeRequest { mechanism: "OAUTHBEARER".into() });
    let auth_bytes = format!("n,,\u{1}auth=Bearer {token}\u{1}\u{1}").into_bytes().into();
    call(stream, 1, &SaslAuthenticateRequest { auth_bytes }).error_message.map(String::from)
}

#[test]
fn groups_change_with_the_next_token_and_a_refusal_names_its_cause() {
    let company = Company::start("groups-of-connections");
    company.run("acl grant Role:pay describe cluster");
    company.run("acl grant Group:interns describe cluster --deny");
    let stream = TcpStream::connect(&company.browser.node.address).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();

    for (groups, code, status) in
        [(json!(["devs"]), 0, 200), (json!(["devs", "interns"]), 31, 403), (json!([]), 31, 403)]
    {
        let token = company.token(&groups);
        assert_eq!(log_in(&stream, &token), None);
        assert_eq!(
            call(&stream, 0, &DescribeRolesRequest { only_own: false, copied_by: None }).error_code,
            code
        );
        assert_eq!(company.with_token("GET /metrics", &token).status, status, "{groups}");
    }

    let malformed = company.token(&json!(["devs", 7]));
    let cause = "neither a string nor a list";
    assert!(log_in(&stream, &malformed).unwrap().contains(cause));
    for line in ["GET /metrics", "GET /iceberg/v1/config", "POST /iceberg/v1/oauth/tokens"] {
        let response = company.with_token(line, &malformed);
        let text = String::from_utf8_lossy(&response.body);
        assert!(response.status == 401 && text.contains(cause), "{line}: {text}");
    }

    let login = json!({"user": "ann", "password": malformed});
    let refusal = company.browser.send("POST", "/login", &login).json().to_string();
    assert!(refusal.contains(cause), "{refusal}");
}

#[test]
fn tokens_for_tables_have_the_groups_and_the_end_of_the_first_token() {
    let company = Company::start("groups-of-tables");
    company.run("topic create orders -c table.enable=true");
    company.run("acl grant Role:pay read topic:orders");

    let mut token = company.token(&json!(["devs"]));
    for _ in 0..2 {
        let exchanged = company.with_token("POST /iceberg/v1/oauth/tokens", &token).json();
        assert!(exchanged["expires_in"].as_u64().unwrap() <= TOKEN_SECONDS, "{exchanged}");
        token = exchanged["access_token"].as_str().unwrap().to_owned();
    }

    let load = "GET /iceberg/v1/namespaces/topics/tables/orders";
    let table = company.with_token(load, &token).json();
    let (_, path) = table["metadata-location"].as_str().unwrap().split_once("://").unwrap();
    let file = format!("GET /iceberg/files/{path}");
    let file_token = table["config"]["s3.session-token"].as_str().unwrap();
    let header = format!("X-Amz-Security-Token: {file_token}");
    assert_eq!(company.http(&file, &header).status, 200);

    company.run("acl grant Group:devs read topic:orders --deny");
    assert_eq!(company.http(&file, &header).status, 403);
    assert_eq!(company.with_token(load, &token).status, 403);
}
