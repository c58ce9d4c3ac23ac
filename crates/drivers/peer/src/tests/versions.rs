//! Protocol versions: golden files, and connections with nodes of the previous release.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use chronik_env::net::{self, TcpListener};
use chronik_types::{BrokerId, DirectoryId, Uuid};
use tokio::io::AsyncWriteExt;

use super::support::{
    ECHO, ScriptedPeer, TestNode, address_of, hello, identity, message, test_deadline,
};
use crate::{
    Address, Authentication, CallError, Channel, ConnectionPurpose, FeatureLevels,
    HandshakeRejection, Hello, Message, Options, Release, VERSIONS, VersionRange,
    frame::{EncodedFrame, FrameType},
    handshake::{self, read_envelope},
    hello_codec::{
        HelloResponse, ServerHello, encode_hello, encode_hello_response, encode_proofs,
        encode_tls_request,
    },
    secure_channel::BoxedSocket,
};

fn release() -> Release {
    let features = vec![FeatureLevels { name: "a.version".to_owned(), min: 1, max: 4 }];
    Release { version: "7.8.9".to_owned(), features }
}

fn accepted(version: u32) -> HelloResponse {
    let (identity, keepalive_timeout) = (identity(2), Duration::from_secs(2));
    HelloResponse::Accepted(ServerHello {
        identity,
        version,
        keepalive_timeout,
        release: release(),
    })
}

fn hello_up_to(max: u32) -> Hello {
    Hello { versions: VersionRange { min: 1, max }, ..hello(2, 1, ConnectionPurpose::Calls) }
}

/// Node 2 with the previous protocol version, which echoes calls.
async fn earlier_node() -> Address {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = address_of(listener.local_addr().unwrap());
    let serve = move |mut socket: BoxedSocket| async move {
        read_envelope(&mut socket, &mut BytesMut::new()).await.unwrap();
        socket.write_all(&encode_hello_response(&accepted(VERSIONS.min))).await.unwrap();
        let mut peer = ScriptedPeer::new(socket);
        while let Ok(Some(frame)) = peer.receive().await {
            if frame.frame_type == FrameType::Request {
                peer.send(FrameType::Response, frame.id, &frame.message).await;
            }
        }
    };
    tokio::spawn(async move {
        loop {
            tokio::spawn(serve(Box::new(listener.accept().await.unwrap().0)));
        }
    });
    address
}

/// The version of the response from node 2, and the version for which the request was encoded.
async fn call_two(one: &TestNode) -> Result<(u32, u8), CallError> {
    let encode = |version| Message::new(ECHO, vec![version as u8]);
    let response = one.peers.call_with(BrokerId(2), Channel::Control, encode, test_deadline());
    response.await.map(|response| (response.version, response.head[0]))
}

/// Connects to `one` as node 2 with protocol versions up to `max`.
async fn connect_up_to(max: u32, one: &TestNode) -> Result<BoxedSocket, String> {
    let socket = net::connect(&one.address.host, one.address.port).await.unwrap();
    let peer = handshake::connect(Box::new(socket), &hello_up_to(max), &Authentication::None).await;
    peer.map(|peer| peer.socket).map_err(|error| error.to_string())
}

#[test]
fn handshakes_and_frames_match_the_golden_file_of_each_version() {
    for version in VERSIONS.min..=VERSIONS.max {
        let check = |name, bytes: &[u8]| {
            chronik_golden::check(&format!("messages/connection-{version}"), name, bytes);
        };
        let expected_directory = Some(DirectoryId(Uuid([5; 16])));
        check("hello", &encode_hello(&Hello { expected_directory, ..hello_up_to(version) }));
        check("acceptance", &encode_hello_response(&accepted(version)));
        let rejection = HelloResponse::Rejected(HandshakeRejection::not_admitted("why"));
        check("rejection", &encode_hello_response(&rejection));
        check("TLS request", &encode_tls_request());
        check("TLS accepted", &encode_hello_response(&HelloResponse::TlsAccepted));
        check("proofs", &encode_proofs(vec![Bytes::from_static(&[6; 32])]));
        let frame = EncodedFrame::new(FrameType::Request, 7, &message(0x0201), 100).unwrap();
        let mut bytes = Vec::new();
        for part in frame.parts() {
            bytes.extend_from_slice(part);
        }
        check("frame", &bytes);
    }
}

#[tokio::test]
async fn calls_are_encoded_for_the_version_of_each_connection() {
    let one = TestNode::start(1).await;
    let two = TestNode::start(2).await;
    one.set_address_of(&two);
    assert_eq!(call_two(&one).await, Ok((VERSIONS.max, VERSIONS.max as u8)));

    // The node goes back to the previous release.
    two.stop().await;
    one.peers.set_address(BrokerId(2), earlier_node().await);
    let mut outcome = call_two(&one).await;
    if outcome.is_err() {
        // The first call can be sent on the closed connection.
        outcome = call_two(&one).await;
    }
    assert_eq!(outcome, Ok((VERSIONS.min, VERSIONS.min as u8)));
}

#[tokio::test]
async fn a_call_of_the_previous_release_has_its_version() {
    let one = TestNode::start(1).await;
    one.peers.set_address(BrokerId(2), earlier_node().await);
    let mut two = ScriptedPeer::new(connect_up_to(VERSIONS.min, &one).await.unwrap());
    two.send(FrameType::Request, 1, &message(ECHO)).await;
    two.expect(FrameType::Response).await;
    assert_eq!(one.service.calls()[0].1.version, VERSIONS.min);
}

#[tokio::test]
async fn the_previous_release_is_refused_in_both_directions_after_the_upgrade() {
    let one = TestNode::start(1).await;
    one.peers.set_address(BrokerId(2), earlier_node().await);
    one.peers.require_version(VERSIONS.max);
    let inbound = connect_up_to(VERSIONS.min, &one).await.unwrap_err();
    let outbound = call_two(&one).await.unwrap_err().to_string();
    for error in [inbound, outbound] {
        assert!(error.contains("no common protocol version"), "{error}");
    }
}

#[tokio::test]
async fn a_node_reports_its_release() {
    let one = TestNode::start(1).await;
    let two = TestNode::start_as(identity(2), Options { release: release(), ..Options::default() });
    let two = two.await;
    assert_eq!(one.peers.release_of(two.id(), &two.address, test_deadline()).await, Ok(release()));
}

#[tokio::test]
async fn a_release_before_the_previous_one_is_refused_with_the_advice() {
    let one = TestNode::start(1).await;
    let error = connect_up_to(VERSIONS.min - 1, &one).await.unwrap_err();
    assert!(error.contains("docs/upgrading.md"), "{error}");
}
