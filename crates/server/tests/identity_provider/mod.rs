//! OpenID Connect provider on the loopback interface. It logs users in without a question, and verifies the requests of its
//! client.

use std::{
    collections::HashMap,
    io::{BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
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
use jsonwebtoken::{Algorithm, EncodingKey, Header, encode, jwk::Jwk};
use serde_json::{Value, json};

pub const CLIENT_ID: &str = "console";
pub const CLIENT_SECRET: &str = "s3cret: &=+";

/// What the next tokens contain.
#[derive(Clone)]
pub struct Behavior {
    pub user: &'static str,
    pub audience: &'static str,
    pub lifetime: Duration,
    pub issues_refresh_tokens: bool,
    /// Another nonce than the requested one.
    pub nonce: Option<&'static str>,
}

pub struct IdentityProvider {
    pub issuer: String,
    pub behavior: Mutex<Behavior>,
    key: EncodingKey,
    /// The parameters of the login for each code or refresh token that was not used yet.
    grants: Mutex<HashMap<String, HashMap<String, String>>>,
    /// The number of tokens, which are also the names of codes.
    issued: Mutex<u32>,
}

impl IdentityProvider {
    /// Runs until the test process ends.
    pub fn start() -> Arc<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let pair = EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING).unwrap();
        let provider = Arc::new(Self {
            issuer: format!("http://{}/realm", listener.local_addr().unwrap()),
            behavior: Mutex::new(Behavior {
                user: "alice",
                audience: "kafka",
                lifetime: Duration::from_secs(600),
                issues_refresh_tokens: true,
                nonce: None,
            }),
            key: EncodingKey::from_ec_der(pair.to_pkcs8v1().unwrap().as_ref()),
            grants: Mutex::default(),
            issued: Mutex::default(),
        });
        let serving = Arc::clone(&provider);
        thread::spawn(move || {
            for stream in listener.incoming() {
                serving.serve(&stream.unwrap());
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

    /// A token of the current user.
    pub fn sign(&self, audience: &str, nonce: &str) -> String {
        let behavior = self.behavior.lock().unwrap().clone();
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
        let claims = json!({
            "iss": self.issuer, "aud": audience, "sub": behavior.user, "nonce": nonce,
            "iat": now.as_secs_f64(), "exp": (now + behavior.lifetime).as_secs_f64(),
        });
        let header = Header { kid: Some("1".to_owned()), ..Header::new(Algorithm::ES256) };
        encode(&header, &claims, &self.key).unwrap()
    }

    fn grant(&self, login: HashMap<String, String>) -> String {
        let mut grants = self.grants.lock().unwrap();
        let name = format!("grant-{}-{}", grants.len(), self.issued());
        grants.insert(name.clone(), login);
        name
    }

    fn serve(&self, mut stream: &TcpStream) {
        let mut reader = BufReader::new(stream);
        let mut head = Vec::new();
        for line in reader.by_ref().lines().map(Result::unwrap) {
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
        reader.read_exact(&mut body).unwrap();
        let path = head[0].split(' ').nth(1).unwrap();
        let response = match path.strip_prefix("/realm").unwrap() {
            "/.well-known/openid-configuration" => Ok(json!({
                "issuer": self.issuer,
                "authorization_endpoint": format!("{}/login", self.issuer),
                "token_endpoint": format!("{}/token", self.issuer),
                "jwks_uri": format!("{}/keys", self.issuer),
            })),
            "/keys" => {
                let mut key = Jwk::from_encoding_key(&self.key, Algorithm::ES256).unwrap();
                key.common.key_id = Some("1".to_owned());
                Ok(json!({ "keys": [key] }))
            }
            _ => self.tokens(&fields(&String::from_utf8(body).unwrap()), header("authorization")),
        };
        let (status, body) = match response {
            Ok(body) => (200, body),
            Err(error) => (400, json!({ "error": error })),
        };
        let body = body.to_string();
        let length = body.len();
        let head = format!("HTTP/1.1 {status} x\r\nContent-Length: {length}\r\nConnection: close");
        write!(stream, "{head}\r\n\r\n{body}").unwrap();
    }

    fn tokens(
        &self,
        form: &HashMap<String, String>,
        authorization: Option<String>,
    ) -> Result<Value, &'static str> {
        let credentials = authorization.ok_or("no authorization")?;
        let credentials = STANDARD.decode(credentials.strip_prefix("Basic ").unwrap()).unwrap();
        let credentials = String::from_utf8(credentials).unwrap();
        let (id, secret) = credentials.split_once(':').unwrap();
        if (id, decode(secret).as_str()) != (CLIENT_ID, CLIENT_SECRET) {
            return Err("invalid_client");
        }
        if form["grant_type"] == "client_credentials" {
            *self.issued.lock().unwrap() += 1;
            let Behavior { lifetime, .. } = self.behavior.lock().unwrap().clone();
            return Ok(
                json!({ "access_token": self.sign(&form["scope"], ""), "expires_in": lifetime.as_secs() }),
            );
        }
        let is_first = form["grant_type"] == "authorization_code";
        let grant = &form[if is_first { "code" } else { "refresh_token" }];
        let login = self.grants.lock().unwrap().remove(grant).ok_or("invalid_grant")?;
        if is_first {
            let challenge =
                URL_SAFE_NO_PAD.encode(digest(&SHA256, form["code_verifier"].as_bytes()));
            if challenge != login["code_challenge"] || form["redirect_uri"] != login["redirect_uri"]
            {
                return Err("invalid_grant");
            }
        }
        *self.issued.lock().unwrap() += 1;
        let behavior = self.behavior.lock().unwrap().clone();
        let sign = |audience| self.sign(audience, behavior.nonce.unwrap_or(&login["nonce"]));
        let refresh = behavior.issues_refresh_tokens.then(|| self.grant(login.clone()));
        Ok(json!({
            "access_token": sign(behavior.audience),
            "id_token": sign(CLIENT_ID),
            "refresh_token": refresh,
        }))
    }
}

/// The fields of a query or form.
pub fn fields(text: &str) -> HashMap<String, String> {
    let fields = text.split('&').filter_map(|field| field.split_once('='));
    fields.map(|(name, value)| (name.to_owned(), decode(value))).collect()
}

fn decode(text: &str) -> String {
    let mut parts = text.split('%');
    let mut bytes = parts.next().unwrap().as_bytes().to_vec();
    for part in parts {
        let (byte, rest) = part.split_at(2);
        bytes.push(u8::from_str_radix(byte, 16).unwrap());
        bytes.extend(rest.bytes());
    }
    String::from_utf8(bytes).unwrap()
}
