//! Authentication with a cluster secret, over sockets and against scripted attackers.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use chronik_types::{Secret, mutations::is_detected_by};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};

use super::support::{ECHO, TestNode, TestService, hello, identity, message};
use crate::{
    Authentication, CallError, ClusterSecret, ConnectionPurpose, Options, RejectionCode,
    cluster_secret::tests::{
        a_proof_is_valid_for_one_secret_role_session_and_hello,
        during_a_rotation_either_secret_is_sufficient,
    },
    handshake::{self, HandshakeError, read_envelope},
    hello_codec::{
        HelloResponse, ServerHello, encode_hello, encode_hello_response, encode_proofs,
        encode_tls_request,
    },
    mutations,
    secure_channel::{self, BoxedSocket},
};

fn options(secrets: &[&str], optional: bool) -> Options {
    let secrets: Vec<_> = secrets.iter().map(|text| Secret::new(*text)).collect();
    let authentication = match secrets.is_empty() {
        true => Authentication::None,
        false => Authentication::Secret(ClusterSecret::new(&secrets, optional)),
    };
    Options { authentication, ..Options::default() }
}

/// The result of a call and of a stream from a node to another one, each with its secrets.
async fn connect(client: Options, server: Options) -> Result<(), RejectionCode> {
    let one = TestNode::start_as(identity(1), client).await;
    let mut two = TestNode::start_as(identity(2), server).await;
    one.set_address_of(&two);
    match one.call(&two, ECHO).await {
        Ok(response) => assert_eq!(response, message(ECHO)),
        Err(CallError::Rejected(rejection)) => {
            assert!(one.open(&two).await.is_err());
            assert!(two.service.calls().is_empty() && two.streams.try_recv().is_err());
            return Err(rejection.code);
        }
        Err(error) => panic!("{error}"),
    }
    let mut stream = one.open(&two).await.unwrap();
    let (_, first, mut accepted) = two.streams.recv().await.unwrap();
    accepted.sender.send(first).await.unwrap();
    assert_eq!(stream.receiver.next().await, Some(message(ECHO)));
    drop(accepted);
    assert_eq!(stream.receiver.next().await, None, "the end of a stream is received");
    Ok(())
}

#[tokio::test]
async fn nodes_need_the_same_secret() {
    use RejectionCode::{NoClusterSecret, NotAuthenticated};
    for (client, server, expected) in [
        (&["one"][..], &["one"][..], Ok(())),
        (&["one"], &["two"], Err(NotAuthenticated)),
        (&[], &["one"], Err(NotAuthenticated)),
        (&["one"], &[], Err(NoClusterSecret)),
        (&["old"], &["new", "old"], Ok(())),
        (&["new", "old"], &["old"], Ok(())),
        (&["old"], &["new"], Err(NotAuthenticated)),
    ] {
        let result = connect(options(client, false), options(server, false)).await;
        assert_eq!(result, expected, "{client:?} to {server:?}");
    }
}

#[tokio::test]
async fn an_optional_secret_accepts_nodes_without_one_but_no_other_secret() {
    let (none, optional) = (&[][..], &["one"][..]);
    for (client, server, expected) in [
        (options(none, false), options(optional, true), Ok(())),
        (options(optional, true), options(none, false), Ok(())),
        (options(optional, true), options(optional, false), Ok(())),
        (options(optional, false), options(optional, true), Ok(())),
        (options(&["two"], true), options(optional, true), Err(RejectionCode::NotAuthenticated)),
    ] {
        assert_eq!(connect(client, server).await, expected);
    }
}

/// Node 1 with a secret, which serves `socket` until the end of the handshake.
async fn server(socket: DuplexStream) -> Result<(), HandshakeError> {
    let (service, _streams) = TestService::new();
    let options = options(&["secret"], false);
    let me = identity(1);
    let peer = handshake::accept(
        Box::new(socket),
        Bytes::new(),
        &me,
        &options,
        &*service,
        crate::VERSIONS,
    );
    peer.await.map(|_| ())
}

/// Node 2 with a secret, which connects to node 1.
async fn client(socket: DuplexStream) -> Result<(), HandshakeError> {
    let authentication = options(&["secret"], false).authentication;
    let hello = hello(2, 1, ConnectionPurpose::Calls);
    handshake::connect(Box::new(socket), &hello, &authentication).await.map(|_| ())
}

fn is_not_authenticated(result: &Result<(), HandshakeError>) -> bool {
    matches!(result, Err(HandshakeError::Rejected(rejection))
        if rejection.code == RejectionCode::NotAuthenticated)
}

/// Starts TLS with a node that connects.
async fn accept_tls(socket: DuplexStream) -> BoxedSocket {
    let mut socket: BoxedSocket = Box::new(socket);
    read_envelope(&mut socket, &mut BytesMut::new()).await.unwrap();
    socket.write_all(&encode_hello_response(&HelloResponse::TlsAccepted)).await.unwrap();
    secure_channel::accept(socket).await.unwrap().0
}

/// Starts TLS with a node that accepts.
async fn connect_tls(socket: DuplexStream) -> BoxedSocket {
    let mut socket: BoxedSocket = Box::new(socket);
    socket.write_all(&encode_tls_request()).await.unwrap();
    read_envelope(&mut socket, &mut BytesMut::new()).await.unwrap();
    secure_channel::connect(socket).await.unwrap().0
}

#[tokio::test]
async fn an_attacker_between_two_nodes_cannot_relay_their_proofs() {
    let (to_client, client_socket) = duplex(4096);
    let (to_server, server_socket) = duplex(4096);
    let attacker = async {
        let (mut to_client, mut to_server) =
            (accept_tls(to_client).await, connect_tls(to_server).await);
        let _ = tokio::io::copy_bidirectional(&mut to_client, &mut to_server).await;
    };
    let (from_client, from_server, ()) =
        tokio::join!(client(client_socket), server(server_socket), attacker);
    assert!(is_not_authenticated(&from_client), "{from_client:?}");
    assert!(is_not_authenticated(&from_server), "{from_server:?}");
}

#[tokio::test]
async fn the_proof_of_a_client_is_not_accepted_from_a_server() {
    let (to_client, client_socket) = duplex(4096);
    let attacker = async {
        let (mut received, mut sent) = tokio::io::split(accept_tls(to_client).await);
        let _ = tokio::io::copy(&mut received, &mut sent).await;
    };
    let (result, ()) = tokio::join!(client(client_socket), attacker);
    assert!(is_not_authenticated(&result), "{result:?}");
}

#[tokio::test]
async fn a_server_without_the_secret_is_not_accepted() {
    let (to_client, client_socket) = duplex(4096);
    let hello = ServerHello {
        identity: identity(1),
        version: 1,
        release: crate::Release::default(),
        keepalive_timeout: Duration::from_secs(2),
    };
    let response = encode_hello_response(&HelloResponse::Accepted(hello));
    let attacker = async {
        let mut to_client = accept_tls(to_client).await;
        to_client.write_all(&response).await.unwrap();
        to_client.write_all(&encode_proofs(vec![Bytes::from_static(&[0; 32])])).await.unwrap();
        to_client.flush().await.unwrap();
    };
    let (result, ()) = tokio::join!(client(client_socket), attacker);
    assert!(is_not_authenticated(&result), "{result:?}");
}

#[tokio::test]
async fn a_hello_without_proof_or_before_tls_is_not_accepted() {
    let hello = encode_hello(&hello(2, 1, ConnectionPurpose::Calls));
    let (socket, server_socket) = duplex(4096);
    let without_proof = async {
        let mut socket = connect_tls(socket).await;
        socket.write_all(&hello).await.unwrap();
        socket.shutdown().await.unwrap();
        socket.read_to_end(&mut Vec::new()).await
    };
    let (result, _) = tokio::join!(server(server_socket), without_proof);
    assert!(matches!(result, Err(HandshakeError::Disconnected)), "{result:?}");

    let (mut socket, server_socket) = duplex(4096);
    socket.write_all(&[encode_tls_request(), hello].concat()).await.unwrap();
    drop(socket);
    assert!(matches!(server(server_socket).await, Err(HandshakeError::Hello(_))));
}

#[test]
fn every_mutation_is_detected() {
    let tests: [fn(); 8] = [
        a_proof_is_valid_for_one_secret_role_session_and_hello,
        during_a_rotation_either_secret_is_sufficient,
        nodes_need_the_same_secret,
        an_optional_secret_accepts_nodes_without_one_but_no_other_secret,
        an_attacker_between_two_nodes_cannot_relay_their_proofs,
        the_proof_of_a_client_is_not_accepted_from_a_server,
        a_server_without_the_secret_is_not_accepted,
        a_hello_without_proof_or_before_tls_is_not_accepted,
    ];
    for mutation in mutations::ALL {
        let detected = tests.iter().any(|test| is_detected_by(mutation, test));
        assert!(detected, "no test detects {mutation}");
    }
}
