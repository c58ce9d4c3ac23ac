//! OpenID Connect provider on the loopback interface. It logs users in without a question, and verifies the requests of its
//! client.

use std::{
    collections::HashMap,
    io::{BufRead, BufReader, Read, Write},
    net::TcpListener,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
    thread,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use aws_lc_rs::{
    digest::{SHA256, digest},
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair},
};
use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD},
};
use chronik_security::key_store::parse_store;
use jsonwebtoken::{Algorithm, EncodingKey, Header, encode, jwk::Jwk};
use percent_encoding::percent_decode_str;
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::{Value, json};

pub const CLIENT_ID: &str = "console";
pub const CLIENT_SECRET: &str = "s3cret: &=+";
/// A client without a secret.
pub const PUBLIC_CLIENT_ID: &str = "cli";
/// The authority of a provider with TLS.
pub const AUTHORITY: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../../drivers/net/src/tls/tests/stores/ca.pem");
const KEY_ID: &str = "1";
const DEVICE_GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";

/// The habits of a provider, from its documentation, its source or public reports.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Vendor {
    Standard,
    /// Refuses a renewal without a scope, if one registration is the client and the API.
    Entra,
    /// Issues an opaque access token unless the login names an audience.
    Auth0,
    /// Names the page of a device login `verification_url`.
    Google,
    /// Reads the client of a device login only from the form.
    Dex,
    /// Refuses a secret in the form.
    SecretInHeader,
    /// Grants less than the requested scope, and so refuses that scope in a renewal.
    FewerScopes,
}

/// What the next tokens contain.
#[derive(Clone)]
pub struct Behavior {
    pub user: &'static str,
    pub audience: &'static str,
    pub lifetime: Duration,
    pub issues_refresh_tokens: bool,
    /// Another nonce than the requested one.
    pub nonce: Option<&'static str>,
    pub groups: Vec<String>,
    /// The response to the next request with a device code.
    pub device_error: Option<&'static str>,
    pub vendor: Vendor,
    /// Whether connections are closed without a response.
    pub is_down: bool,
}

pub struct IdentityProvider {
    pub issuer: String,
    pub behavior: Mutex<Behavior>,
    key: EncodingKey,
    /// The parameters of the login for each code or refresh token that was not used yet.
    grants: Mutex<HashMap<String, HashMap<String, String>>>,
    /// The number of tokens, which are also the names of codes.
    issued: Mutex<u32>,
    /// The number of requests with a code or refresh token that was no longer valid.
    replays: Mutex<u32>,
}

impl IdentityProvider {
    /// Runs until the test process ends.
    pub fn start() -> Arc<Self> {
        Self::start_with(None)
    }

    /// A provider with a certificate of [`AUTHORITY`].
    pub fn start_with_tls() -> Arc<Self> {
        let pem = include_bytes!("../../../../drivers/net/src/tls/tests/stores/server.pem");
        let entry = parse_store(pem, None, None).unwrap().keys.remove(0);
        let crypto = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let config = ServerConfig::builder_with_provider(crypto)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(entry.chain, entry.key);
        Self::start_with(Some(Arc::new(config.unwrap())))
    }

    fn start_with(tls: Option<Arc<ServerConfig>>) -> Arc<Self> {
        let scheme = if tls.is_some() { "https" } else { "http" };
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let pair = EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING).unwrap();
        let provider = Arc::new(Self {
            issuer: format!("{scheme}://{}/realm", listener.local_addr().unwrap()),
            behavior: Mutex::new(Behavior {
                user: "alice",
                audience: "kafka",
                lifetime: Duration::from_secs(600),
                issues_refresh_tokens: true,
                nonce: None,
                groups: Vec::new(),
                device_error: None,
                vendor: Vendor::Standard,
                is_down: false,
            }),
            key: EncodingKey::from_ec_der(pair.to_pkcs8v1().unwrap().as_ref()),
            grants: Mutex::default(),
            issued: Mutex::default(),
            replays: Mutex::default(),
        });
        let serving = Arc::clone(&provider);
        thread::spawn(move || {
            for stream in listener.incoming() {
                let stream = stream.unwrap();
                // A client can distrust the certificate, or be killed.
                let _ = match &tls {
                    Some(config) => {
                        let connection = ServerConnection::new(Arc::clone(config)).unwrap();
                        serving.serve(StreamOwned::new(connection, stream))
                    }
                    None => serving.serve(stream),
                };
            }
        });
        provider
    }

    /// The user opens this address and logs in. Returns the address to which the browser is sent.
    pub fn log_in(&self, url: &str) -> String {
        let query = url.strip_prefix(&format!("{}/login?", self.issuer)).unwrap();
        let login = fields(query);
        let text = |name: &str| login[name].as_str();
        assert_eq!([text("response_type"), text("client_id")], ["code", CLIENT_ID]);
        assert_eq!([text("scope"), text("code_challenge_method")], ["openid", "S256"]);
        let code = self.grant(login.clone());
        format!("{}?state={}&code={code}", login["redirect_uri"], login["state"])
    }

    pub fn change(&self, change: impl FnOnce(&mut Behavior)) {
        change(&mut self.behavior.lock().unwrap());
    }

    pub fn issued(&self) -> u32 {
        *self.issued.lock().unwrap()
    }

    pub fn replays(&self) -> u32 {
        *self.replays.lock().unwrap()
    }

    /// Makes all codes and refresh tokens invalid, as the deletion of their user does. Returns their number.
    pub fn end_logins(&self) -> usize {
        self.grants.lock().unwrap().drain().count()
    }

    /// The settings of a node whose listener SASL_PLAINTEXT and console trust this provider.
    pub fn settings(&self) -> Vec<String> {
        let issuer = &self.issuer;
        vec![
            "sasl.enabled.mechanisms=OAUTHBEARER".to_owned(),
            format!("sasl.oauthbearer.jwks.endpoint.url={issuer}/keys"),
            format!("sasl.oauthbearer.expected.issuer={issuer}"),
            "sasl.oauthbearer.expected.audience=kafka".to_owned(),
            "sasl.oauthbearer.groups.claim.name=groups".to_owned(),
            format!("listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config={}", login_module()),
            format!("console.oidc.issuer={issuer}"),
            format!("console.oidc.client.id={CLIENT_ID}"),
            format!("console.oidc.client.secret={CLIENT_SECRET}"),
        ]
    }

    /// A token of the current user.
    pub fn sign(&self, audience: &str, nonce: &str) -> String {
        let behavior = self.behavior.lock().unwrap().clone();
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
        let claims = json!({
            "iss": self.issuer, "aud": audience, "sub": behavior.user, "nonce": nonce,
            "groups": behavior.groups,
            "iat": now.as_secs_f64(), "exp": (now + behavior.lifetime).as_secs_f64(),
        });
        self.sign_claims(&claims)
    }

    /// A token that has expired an hour ago.
    pub fn sign_expired(&self) -> String {
        let end = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs() - 3_600;
        self.sign_claims(
            &json!({"iss": self.issuer, "aud": "kafka", "sub": "alice", "iat": 0, "exp": end}),
        )
    }

    /// A token without an issuer and an audience, with the groups in Keycloak's claim `realm_access.roles`.
    pub fn sign_with_roles(&self, user: &str, roles: &Value) -> String {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
        let end = now + self.behavior.lock().unwrap().lifetime.as_secs();
        let claims = json!({"sub": user, "iat": now, "exp": end, "realm_access": {"roles": roles}});
        self.sign_claims(&claims)
    }

    /// Writes the public keys for a node that reads them from a file. Returns the path of that file.
    pub fn write_keys(&self, directory: &Path) -> PathBuf {
        let path = directory.join("keys.json");
        std::fs::write(&path, self.public_keys().to_string()).unwrap();
        path
    }

    fn sign_claims(&self, claims: &Value) -> String {
        let header = Header { kid: Some(KEY_ID.to_owned()), ..Header::new(Algorithm::ES256) };
        encode(&header, claims, &self.key).unwrap()
    }

    fn public_keys(&self) -> Value {
        let mut key = Jwk::from_encoding_key(&self.key, Algorithm::ES256).unwrap();
        key.common.key_id = Some(KEY_ID.to_owned());
        json!({ "keys": [key] })
    }

    fn grant(&self, login: HashMap<String, String>) -> String {
        let mut grants = self.grants.lock().unwrap();
        let name = format!("grant-{}-{}", grants.len(), self.issued());
        grants.insert(name.clone(), login);
        name
    }

    fn serve(&self, mut stream: impl Read + Write) -> Option<()> {
        if self.behavior.lock().unwrap().is_down {
            return None;
        }
        let mut reader = BufReader::new(&mut stream);
        let mut head = Vec::new();
        for line in reader.by_ref().lines() {
            let line = line.ok()?;
            if line.is_empty() {
                break;
            }
            head.push(line);
        }
        let header = |name: &str| {
            let lines = head.iter().filter_map(|line| line.split_once(": "));
            let mut values = lines.filter(|(found, _)| found.eq_ignore_ascii_case(name));
            values.next().map(|(_, value)| value.to_owned())
        };
        let length = header("content-length").map_or(0, |length| length.parse().unwrap());
        let mut body = vec![0; length];
        reader.read_exact(&mut body).ok()?;
        let form = fields(&String::from_utf8(body).unwrap());
        let path = head.first()?.split(' ').nth(1).unwrap();
        let response = match path.strip_prefix("/realm").unwrap() {
            "/.well-known/openid-configuration" => Ok(json!({
                "issuer": self.issuer,
                "authorization_endpoint": format!("{}/login", self.issuer),
                "token_endpoint": format!("{}/token", self.issuer),
                "device_authorization_endpoint": format!("{}/device", self.issuer),
                "revocation_endpoint": format!("{}/revoke", self.issuer),
                "jwks_uri": format!("{}/keys", self.issuer),
            })),
            "/keys" => Ok(self.public_keys()),
            "/device" => self.device_codes(form, header("authorization")),
            "/revoke" => {
                self.grants.lock().unwrap().remove(&form["token"]);
                Ok(Value::Null)
            }
            _ => self.tokens(&form, header("authorization")),
        };
        let (status, body) = match response {
            Ok(body) => (200, body),
            Err(error) => (400, json!({ "error": error })),
        };
        let body = body.to_string();
        let length = body.len();
        let head = format!("HTTP/1.1 {status} x\r\nContent-Length: {length}\r\nConnection: close");
        write!(stream, "{head}\r\n\r\n{body}").ok()?;
        stream.flush().ok()
    }

    fn device_codes(
        &self,
        form: HashMap<String, String>,
        authorization: Option<String>,
    ) -> Result<Value, &'static str> {
        let vendor = self.behavior.lock().unwrap().vendor;
        let field = |name: &str| form.get(name).map(String::as_str);
        let is_known = match vendor {
            Vendor::Dex => {
                (field("client_id"), field("client_secret"))
                    == (Some(CLIENT_ID), Some(CLIENT_SECRET))
            }
            Vendor::SecretInHeader => {
                field("client_secret").is_none() && check_secret(authorization).is_ok()
            }
            _ => field("client_id") == Some(PUBLIC_CLIENT_ID),
        };
        if !is_known {
            return Err("invalid_client");
        }

        let page = if vendor == Vendor::Google { "verification_url" } else { "verification_uri" };
        Ok(json!({
            "device_code": self.grant(form),
            "user_code": "ABCD-EFGH",
            page: format!("{}/confirm", self.issuer),
            "expires_in": 60,
            "interval": 1,
        }))
    }

    fn tokens(
        &self,
        form: &HashMap<String, String>,
        authorization: Option<String>,
    ) -> Result<Value, &'static str> {
        if form.get("client_id").is_none_or(|id| id != PUBLIC_CLIENT_ID) {
            check_secret(authorization)?;
        }
        if form["grant_type"] == "client_credentials" {
            *self.issued.lock().unwrap() += 1;
            let Behavior { lifetime, .. } = self.behavior.lock().unwrap().clone();
            return Ok(
                json!({ "access_token": self.sign(&form["scope"], ""), "expires_in": lifetime.as_secs() }),
            );
        }
        let field = match form["grant_type"].as_str() {
            "authorization_code" => "code",
            DEVICE_GRANT => "device_code",
            _ => "refresh_token",
        };
        if field == "device_code"
            && let Some(error) = self.behavior.lock().unwrap().device_error.take()
        {
            return Err(error);
        }
        let vendor = self.behavior.lock().unwrap().vendor;
        match (vendor, field, form.contains_key("scope")) {
            (Vendor::Entra, "refresh_token", false) => return Err("invalid_request"),
            (Vendor::FewerScopes, "refresh_token", true) => return Err("invalid_scope"),
            _ => {}
        }
        let Some(login) = self.grants.lock().unwrap().remove(&form[field]) else {
            *self.replays.lock().unwrap() += 1;
            return Err("invalid_grant");
        };
        if field != "refresh_token" {
            let challenge =
                URL_SAFE_NO_PAD.encode(digest(&SHA256, form["code_verifier"].as_bytes()));
            if challenge != login["code_challenge"]
                || form.get("redirect_uri") != login.get("redirect_uri")
            {
                return Err("invalid_grant");
            }
        }
        *self.issued.lock().unwrap() += 1;
        let behavior = self.behavior.lock().unwrap().clone();
        let nonce = login.get("nonce").map_or("", String::as_str);
        let sign = |audience| self.sign(audience, behavior.nonce.unwrap_or(nonce));
        let refresh = behavior.issues_refresh_tokens.then(|| self.grant(login.clone()));
        let access = match (vendor, login.get("audience")) {
            (Vendor::Auth0, None) => "header..key.text.tag".to_owned(),
            (Vendor::Auth0, Some(audience)) => sign(audience),
            _ => sign(behavior.audience),
        };
        Ok(json!({
            "access_token": access,
            "id_token": sign(CLIENT_ID),
            "refresh_token": refresh,
            "expires_in": behavior.lifetime.as_secs(),
        }))
    }
}

/// The value of `sasl.jaas.config` that names [`AUTHORITY`], for nodes and clients.
pub fn login_module() -> String {
    let class = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule";
    format!("{class} required ssl.truststore.location=\"{AUTHORITY}\";")
}

fn check_secret(authorization: Option<String>) -> Result<(), &'static str> {
    let credentials = authorization.ok_or("no authorization")?;
    let credentials = STANDARD.decode(credentials.strip_prefix("Basic ").unwrap()).unwrap();
    let credentials = String::from_utf8(credentials).unwrap();
    let (id, secret) = credentials.split_once(':').unwrap();
    if (id, decode(secret).as_str()) != (CLIENT_ID, CLIENT_SECRET) {
        return Err("invalid_client");
    }
    Ok(())
}

/// The fields of a query or form.
pub fn fields(text: &str) -> HashMap<String, String> {
    let fields = text.split('&').filter_map(|field| field.split_once('='));
    fields.map(|(name, value)| (name.to_owned(), decode(value))).collect()
}

fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8().unwrap().into_owned()
}
