//! TLS with the stores in `tests/stores`, which `create.sh` there creates.

use std::{
    net::SocketAddr,
    path::Path,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use chronik_config::{ClientAuth, Store, Tls, TlsVersions};
use chronik_env::{Disk, Env, SimDisk, net::TcpStream};
use chronik_security::key_store::{StoreContents, StoreError, parse_store};
use chronik_security::{Principal, PrincipalMapping};
use chronik_types::{Secret, mutations::is_detected_by};
use rustls::{
    ClientConfig, HandshakeKind, RootCertStore,
    client::WebPkiServerVerifier,
    crypto::aws_lc_rs,
    pki_types::{CertificateDer, ServerName},
    sign::{CertifiedKey, SingleCertAndKey},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    sync::oneshot,
    time::timeout,
};
use tokio_rustls::{TlsConnector, client::TlsStream};

use super::{listener::Reload, *};
use crate::{
    CloseReason, ListenerOptions, Metrics, Options, Server, mutations,
    open_connections::OpenConnections,
    tests::support::{Behavior, TestService, connection_from, expect_ids, request, send},
};

macro_rules! stores {
    ($($name:literal),+ $(,)?) => {
        /// The stores by file name.
        const STORES: &[(&str, &[u8])] =
            &[$(($name, include_bytes!(concat!("tests/stores/", $name)))),+];
    };
}

stores! {
    "alice.pem", "ca.pem", "client-v1.pem", "expired.pem", "other-ca.pem", "public-ca.pem",
    "self-signed.pem", "server-only.pem",
    "server-encrypted.pem", "server-keytool.p12", "server-legacy.p12", "server-openssl.p12",
    "server-v1.pem", "server.jks", "server.pem", "trust.jks", "trust.p12",
}

fn bytes(name: &str) -> &'static [u8] {
    STORES.iter().find(|(known, _)| *known == name).unwrap().1
}

fn parse(name: &str, password: &str) -> Result<StoreContents, StoreError> {
    parse_store(bytes(name), Some(&Secret::new(password)), None)
}

/// A simulated disk with all stores.
fn env() -> Env {
    let disk: Arc<dyn Disk> = Arc::new(SimDisk::new(1));
    disk.create_dir_all(Path::new("/stores")).unwrap();
    let env = Env { disk, ..Env::real() };
    for (name, content) in STORES {
        replace(&env, name, content);
    }
    env
}

fn replace(env: &Env, name: &str, content: &[u8]) {
    env.disk.write_atomically(&Path::new("/stores").join(name), content).unwrap();
}

fn store(name: &str) -> Store {
    let path = Path::new("/stores").join(name);
    Store::File { path, password: Some(Secret::new("secret")) }
}

fn settings(keys: &str, trusted: &str, client_auth: ClientAuth) -> Tls {
    Tls {
        key_store: store(keys),
        key_password: None,
        trust_store: Some(store(trusted)),
        client_auth,
        versions: TlsVersions { tls12: true, tls13: true },
        cipher_suites: Vec::new(),
        principal_mapping: PrincipalMapping::parse("RULE:^.*CN=([a-z-]+)$/$1/").unwrap(),
    }
}

struct TestServer {
    address: SocketAddr,
    metrics: Arc<Metrics>,
    _stop: oneshot::Sender<()>,
}

impl TestServer {
    async fn start(tls: Tls) -> Self {
        Self::with_handshake_timeout(tls, Duration::from_secs(60)).await
    }

    async fn with_handshake_timeout(tls: Tls, handshake_timeout: Duration) -> Self {
        let listener = ListenerOptions {
            name: "SSL".into(),
            host: "127.0.0.1".into(),
            port: 0,
            advertised_host: "localhost".into(),
            advertised_port: 0,
            internal: false,
            controller: false,
            tls: Some(Arc::new(tls)),
            nodes: None,
            sasl: false,
        };
        let options =
            Options { listeners: vec![listener], handshake_timeout, ..Options::default() };
        let server = Server::bind(options, &env()).await.unwrap();
        let (address, metrics) = (server.listeners()[0].address, server.metrics());
        let (stop, stopped) = oneshot::channel();
        tokio::spawn(server.serve(Arc::<TestService>::default(), async {
            let _ = stopped.await;
        }));
        Self { address, metrics, _stop: stop }
    }

    /// Connects, and checks that requests are served.
    async fn connect(&self, client: &Arc<ClientConfig>) -> std::io::Result<TlsStream<TcpStream>> {
        let stream = TcpStream::connect(self.address).await?;
        let name = ServerName::try_from("localhost").unwrap();
        let mut stream = TlsConnector::from(Arc::clone(client)).connect(name, stream).await?;
        let requests = (1..=3).flat_map(|id| request(Behavior::LargeResponse, id, b""));
        stream.write_all(&requests.collect::<Vec<_>>()).await?;
        // With TLS 1.3, the client does not wait until the server has verified its certificate.
        let mut length = [0; 4];
        stream.read_exact(&mut length).await?;
        let mut first = vec![0; u32::from_be_bytes(length) as usize];
        stream.read_exact(&mut first).await?;
        expect_ids(&mut stream, &[2, 3]).await;
        Ok(stream)
    }

    async fn wait_for_closed(&self, reason: CloseReason) {
        let closed = async {
            while self.metrics.closed(reason) == 0 {
                tokio::task::yield_now().await;
            }
        };
        timeout(Duration::from_secs(30), closed).await.unwrap();
    }
}

/// A client that trusts the test authority, optionally with a certificate.
fn client(
    certificate: Option<&str>,
    version: &'static rustls::SupportedProtocolVersion,
) -> Arc<ClientConfig> {
    let mut roots = RootCertStore::empty();
    roots.add(parse("ca.pem", "").unwrap().trusted.remove(0)).unwrap();
    let provider = Arc::new(aws_lc_rs::default_provider());
    let verifier =
        WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider));
    let builder = ClientConfig::builder_with_provider(provider);
    let builder = builder.with_protocol_versions(&[version]).unwrap();
    let builder = builder.with_webpki_verifier(verifier.build().unwrap());
    Arc::new(match certificate {
        None => builder.with_no_client_auth(),
        Some(name) => {
            let entry = parse(name, "").unwrap().keys.remove(0);
            let key = aws_lc_rs::sign::any_supported_type(&entry.key).unwrap();
            let key = SingleCertAndKey::from(CertifiedKey::new(entry.chain, key));
            builder.with_client_cert_resolver(Arc::new(key))
        }
    })
}

const VERSIONS: [&rustls::SupportedProtocolVersion; 2] =
    [&rustls::version::TLS12, &rustls::version::TLS13];

#[test]
fn all_formats_contain_the_same_key_and_certificate() {
    let expected = parse("server.pem", "").unwrap().keys.remove(0);
    for name in [
        "server-encrypted.pem",
        "server-keytool.p12",
        "server-legacy.p12",
        "server-openssl.p12",
        "server.jks",
    ] {
        let mut contents = parse(name, "secret").unwrap();
        let entry = contents.keys.remove(0);
        assert_eq!(entry.chain, expected.chain, "{name}");
        let key = aws_lc_rs::sign::any_supported_type(&entry.key).unwrap();
        assert_eq!(
            key.public_key(),
            aws_lc_rs::sign::any_supported_type(&expected.key).unwrap().public_key(),
            "{name}"
        );
        assert!(parse(name, "wrong").is_err(), "{name}");
        assert!(parse_store(bytes(name), None, None).is_err(), "{name}");
        assert!(
            parse_store(&bytes(name)[..bytes(name).len() / 2], Some(&Secret::new("secret")), None)
                .is_err()
        );
    }
    let authority = parse("ca.pem", "").unwrap().trusted;
    for name in ["trust.jks", "trust.p12"] {
        assert_eq!(parse(name, "secret").unwrap().trusted, authority, "{name}");
    }
    assert_eq!(parse_store(bytes("trust.jks"), None, None).unwrap().trusted, authority);
}

#[test]
fn pem_text_can_have_spaces_instead_of_line_breaks() {
    let text = String::from_utf8(bytes("server.pem").to_vec()).unwrap().replace('\n', " ");
    let contents = parse_store(text.as_bytes(), None, None).unwrap();
    assert_eq!(contents.keys[0].chain, parse("server.pem", "").unwrap().keys[0].chain);
}

#[tokio::test]
async fn clients_are_served_and_sessions_are_not_resumed() {
    let server = TestServer::start(settings("server.jks", "ca.pem", ClientAuth::None)).await;
    for version in VERSIONS {
        let client = client(None, version);
        for _ in 0..2 {
            let stream = server.connect(&client).await.unwrap();
            let kind = stream.get_ref().1.handshake_kind().unwrap();
            assert!(kind != HandshakeKind::Resumed, "{version:?}");
        }
    }
}

#[test]
fn the_resumption_of_sessions_is_detected() {
    for mutation in mutations::ALL {
        assert!(is_detected_by(mutation, clients_are_served_and_sessions_are_not_resumed));
    }
}

#[tokio::test]
async fn client_certificates_are_verified() {
    let required =
        TestServer::start(settings("server.pem", "trust.p12", ClientAuth::Required)).await;
    let requested =
        TestServer::start(settings("server.pem", "ca.pem", ClientAuth::Requested)).await;
    let trusted =
        TestServer::start(settings("server.pem", "self-signed.pem", ClientAuth::Required)).await;
    for version in VERSIONS {
        for (certificate, is_accepted) in [
            (Some("alice.pem"), true),
            (Some("expired.pem"), false),
            (Some("client-v1.pem"), true),
            (Some("self-signed.pem"), false),
            (None, false),
        ] {
            let client = client(certificate, version);
            let result = required.connect(&client).await;
            assert_eq!(result.is_ok(), is_accepted, "{certificate:?}: {result:?}");
            let result = requested.connect(&client).await;
            assert_eq!(result.is_ok(), is_accepted || certificate.is_none(), "{certificate:?}");
        }
        trusted.connect(&client(Some("self-signed.pem"), version)).await.unwrap();
        assert!(trusted.connect(&client(Some("alice.pem"), version)).await.is_err());
    }
}

#[tokio::test]
async fn a_client_without_a_matching_mapping_rule_is_rejected() {
    let mapping = PrincipalMapping::parse("RULE:^CN=bob$/bob/").unwrap();
    let settings = settings("server.pem", "ca.pem", ClientAuth::Required);
    let server = TestServer::start(Tls { principal_mapping: mapping, ..settings }).await;
    let alice = client(Some("alice.pem"), &rustls::version::TLS13);
    assert!(server.connect(&alice).await.is_err());
    server.wait_for_closed(CloseReason::Handshake).await;
}

#[tokio::test]
async fn clients_without_tls_and_silent_clients_are_disconnected() {
    let server = TestServer::start(settings("server.pem", "ca.pem", ClientAuth::None)).await;
    let mut plain = TcpStream::connect(server.address).await.unwrap();
    send(&mut plain, &[(Behavior::Echo, 1)]).await;
    server.wait_for_closed(CloseReason::Handshake).await;

    let settings = settings("server.pem", "ca.pem", ClientAuth::None);
    let server = TestServer::with_handshake_timeout(settings, Duration::from_millis(50)).await;
    let _silent = TcpStream::connect(server.address).await.unwrap();
    server.wait_for_closed(CloseReason::HandshakeTimeout).await;
}

#[tokio::test]
async fn a_certificate_of_version_1_is_a_valid_server_certificate() {
    TestServer::start(settings("server-v1.pem", "ca.pem", ClientAuth::None)).await;
}

#[tokio::test]
async fn unusable_settings_prevent_the_start() {
    let usable = || settings("server.pem", "ca.pem", ClientAuth::Required);
    let mismatch =
        [bytes("server.pem").split(|b| *b == b'-').next().unwrap(), bytes("alice.pem")].concat();
    let mismatch = String::from_utf8(mismatch).unwrap();
    let (key, _) = mismatch.split_once("-----BEGIN CERTIFICATE").unwrap();
    let mismatch = format!("{key}{}", std::str::from_utf8(bytes("ca.pem")).unwrap());
    for (settings, message) in [
        (settings("missing", "ca.pem", ClientAuth::None), "/stores/missing: cannot read the file"),
        (settings("ca.pem", "ca.pem", ClientAuth::None), "no private key"),
        (Tls { key_store: Store::Pem(Secret::new(mismatch)), ..usable() }, "does not belong to"),
        (
            Tls { trust_store: Some(Store::Pem(Secret::new(""))), ..usable() },
            "ssl.truststore.certificates",
        ),
        (
            Tls { cipher_suites: vec!["TLS_RSA_WITH_NULL_MD5".into()], ..usable() },
            "TLS_AES_128_GCM_SHA256",
        ),
    ] {
        let error = TlsListener::load(Arc::new(settings), "localhost", None, env().disk)
            .err()
            .unwrap()
            .to_string();
        assert!(error.contains(message), "{error}");
    }
}

#[test]
fn changed_stores_are_activated_only_if_all_are_valid() {
    let env = env();
    let settings = Arc::new(settings("server.pem", "ca.pem", ClientAuth::Required));
    let listener = TlsListener::load(settings, "localhost", None, Arc::clone(&env.disk)).unwrap();
    assert!(matches!(listener.reload(), Reload::Unchanged { valid: true }));
    replace(&env, "server.pem", &bytes("server.pem")[..100]);
    replace(&env, "ca.pem", bytes("other-ca.pem"));
    assert!(matches!(listener.reload(), Reload::Invalid(_)));
    assert!(matches!(listener.reload(), Reload::Unchanged { valid: false }));
    replace(&env, "server.pem", bytes("server-v1.pem"));
    let Reload::Replaced { previous, active } = listener.reload() else { panic!("not replaced") };
    let trusts = |name: &str, trusted: &std::collections::HashSet<CertificateDer<'static>>| {
        trusted.contains(&parse(name, "").unwrap().trusted[0])
    };
    assert!(trusts("ca.pem", &previous.trusted) && trusts("other-ca.pem", &active.trusted));
}

#[test]
fn a_listener_keeps_its_certificate_if_the_new_one_names_another_host() {
    let env = env();
    let settings = Arc::new(settings("server.pem", "ca.pem", ClientAuth::None));
    let load = |host| TlsListener::load(Arc::clone(&settings), host, None, Arc::clone(&env.disk));
    let (named, unnamed) = (load("localhost").unwrap(), load("alias.example").unwrap());

    replace(&env, "server.pem", bytes("alice.pem"));
    assert!(matches!(named.reload(), Reload::Invalid(_)));
    assert!(named.rejection().unwrap().contains("advertised host localhost"));
    // Its clients do not check the name.
    assert!(matches!(unnamed.reload(), Reload::Replaced { .. }));
}

#[test]
fn a_node_keeps_its_certificate_if_other_nodes_would_reject_the_new_one() {
    let env = env();
    let settings = Arc::new(settings("server.pem", "ca.pem", ClientAuth::Required));
    replace(&env, "ca.pem", &[bytes("ca.pem"), bytes("public-ca.pem")].concat());
    let nodes = Arc::new(["User:localhost".to_owned()].into());
    let listener =
        TlsListener::load(settings, "localhost", Some(nodes), Arc::clone(&env.disk)).unwrap();

    for (store, cause) in [
        ("server-only.pem", "InvalidPurpose"),
        ("alice.pem", "not in super.users"),
        ("self-signed.pem", "UnknownIssuer"),
    ] {
        replace(&env, "server.pem", bytes(store));
        assert!(matches!(listener.reload(), Reload::Invalid(_)), "{store}");
        assert!(matches!(listener.reload(), Reload::Unchanged { valid: false }), "{store}");
        let rejection = listener.rejection().unwrap();
        assert!(rejection.contains(cause), "{rejection}");
    }

    replace(&env, "server.pem", bytes("server-v1.pem"));
    assert!(matches!(listener.reload(), Reload::Replaced { .. }));
    assert_eq!(listener.rejection(), None);
}

#[tokio::test(start_paused = true)]
async fn clients_of_a_removed_authority_are_disconnected_over_time() {
    let env = env();
    let tls = Arc::new(settings("server.pem", "ca.pem", ClientAuth::Required));
    let tls = Arc::new(TlsListener::load(tls, "localhost", None, Arc::clone(&env.disk)).unwrap());
    let (connections, metrics) = (OpenConnections::default(), Metrics::default());
    let peer = SocketAddr::from(([127, 0, 0, 1], 1));
    let listener = Arc::clone(&connection_from(0, peer).listener);
    let clients: Vec<_> = (0..60).map(|_| connections.add(peer, &listener, &*env.clock)).collect();
    for client in &clients[1..] {
        client.set_principal(Principal::authenticated("alice").unwrap());
    }
    let closing = || clients.iter().filter(|client| client.is_closing()).count();
    let watching = watch(tls, &listener, &connections, &metrics);
    let test = async {
        replace(&env, "server.pem", b"half");
        while metrics.tls_reload_failed.load(Relaxed) == 0 {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        replace(&env, "server.pem", bytes("server.pem"));
        replace(&env, "ca.pem", bytes("other-ca.pem"));
        while closing() == 0 {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        assert!(closing() <= 4 && metrics.tls_reload_failed.load(Relaxed) == 0);
        tokio::time::sleep(Duration::from_secs(300)).await;
        assert_eq!(closing(), 59, "the anonymous client stays connected");
    };
    tokio::select! {
        () = watching => {}
        () = test => {}
    }
}

#[tokio::test(start_paused = true)]
async fn an_acceptor_reports_a_removed_authority_and_no_added_one() {
    let env = env();
    let tls = Arc::new(settings("server.pem", "ca.pem", ClientAuth::Required));
    let acceptor = TlsAcceptor::load(tls, "localhost", Arc::clone(&env.disk)).unwrap();
    tokio::spawn(acceptor.clone().watch("test"));
    let mut revocation = std::pin::pin!(acceptor.next_revocation(Duration::from_secs(20)));

    replace(&env, "ca.pem", &[bytes("ca.pem"), bytes("other-ca.pem")].concat());
    assert!(timeout(Duration::from_secs(60), &mut revocation).await.is_err());
    replace(&env, "ca.pem", bytes("other-ca.pem"));
    timeout(Duration::from_secs(60), revocation).await.unwrap();
}
