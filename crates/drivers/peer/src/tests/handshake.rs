//! Handshakes: accepted and rejected peers.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use chronik_types::{BrokerId, DirectoryId, Uuid};
use proptest::prelude::*;
use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

use super::support::{
    CLUSTER, ECHO, TestNode, TestService, hello, identity, message, send_hello, serve,
};
use crate::{
    Authentication, CallError, ConnectionPurpose, HandshakeRejection, Hello, Identity, OpenError,
    Options, RejectionCode, Release, VERSIONS, VersionRange,
    handshake::{self, HandshakeError},
    hello_codec::{
        HelloError, HelloResponse, ServerHello, decode_hello, decode_hello_response, encode_hello,
        encode_hello_response, take_envelope,
    },
};

/// The response of node 1.
async fn server_response(hello: &Hello) -> HelloResponse {
    let (mut io, local_io) = duplex(4096);
    let (service, _streams) = TestService::new();
    let task = tokio::spawn(serve(local_io, service, Options::default()));
    let response = send_hello(&mut io, hello).await;
    if matches!(response, HelloResponse::Rejected(_)) {
        assert_eq!(io.read(&mut [0]).await.unwrap(), 0, "a rejection ends the connection");
        task.await.unwrap();
    }
    response
}

/// The result on node 2 when the other node responds with `server_hello`.
async fn client_result(hello: Hello, server_hello: ServerHello) -> Result<(), HandshakeError> {
    let (io, mut peer) = duplex(4096);
    peer.write_all(&encode_hello_response(&HelloResponse::Accepted(server_hello))).await.unwrap();
    handshake::connect(Box::new(io), &hello, &Authentication::None).await.map(|_| ())
}

fn server_hello(identity: Identity, version: u32) -> ServerHello {
    let release = Release::default();
    ServerHello { identity, version, keepalive_timeout: Duration::from_secs(2), release }
}

/// Rejected pairs: the hello of node 2, the identity of node 1, and the reason.
fn mismatches() -> Vec<(Hello, Identity, RejectionCode)> {
    let hello_to_first = || hello(2, 1, ConnectionPurpose::Calls);
    let elsewhere = Identity { cluster_id: Some(Uuid([9; 16])), ..identity(1) };
    let directory = DirectoryId(Uuid([1; 16]));
    let replaced = Identity { directory_id: DirectoryId(Uuid([9; 16])), ..identity(1) };
    vec![
        (hello_to_first(), elsewhere, RejectionCode::ClusterMismatch),
        (hello(2, 3, ConnectionPurpose::Calls), identity(1), RejectionCode::NodeMismatch),
        (
            Hello { expected_directory: Some(directory), ..hello_to_first() },
            replaced,
            RejectionCode::DirectoryMismatch,
        ),
        (hello(1, 1, ConnectionPurpose::Calls), identity(1), RejectionCode::DuplicateNodeId),
        (
            Hello { versions: VersionRange { min: VERSIONS.max + 1, max: 9 }, ..hello_to_first() },
            identity(1),
            RejectionCode::UnsupportedVersion,
        ),
    ]
}

#[tokio::test]
async fn the_server_rejects_mismatches() {
    for (hello, me, code) in mismatches() {
        let (mut io, local_io) = duplex(4096);
        let (service, _streams) = TestService::new();
        let options = Options::default();
        let server =
            handshake::accept(Box::new(local_io), Bytes::new(), &me, &options, &*service, VERSIONS);
        let (response, received) = tokio::join!(send_hello(&mut io, &hello), server);
        let HelloResponse::Rejected(rejection) = response else { panic!("{code:?} is accepted") };
        assert_eq!(rejection.code, code, "{rejection}");
        assert!(matches!(received, Err(HandshakeError::Rejected(mine)) if mine == rejection));
    }
}

#[tokio::test]
async fn the_client_rejects_mismatches() {
    for (hello, found, code) in mismatches() {
        let result = client_result(hello, server_hello(found, VERSIONS.max)).await;
        assert!(
            matches!(&result, Err(HandshakeError::Rejected(rejection)) if rejection.code == code),
            "{result:?}"
        );
    }
    client_result(hello(2, 1, ConnectionPurpose::Calls), server_hello(identity(1), VERSIONS.max))
        .await
        .unwrap();
}

#[tokio::test]
async fn versions_are_negotiated_and_unknown_clusters_are_accepted() {
    let newer = Hello {
        versions: VersionRange { min: 1, max: VERSIONS.max + 1 },
        ..hello(2, 1, ConnectionPurpose::Calls)
    };
    let HelloResponse::Accepted(server_hello) = server_response(&newer).await else {
        panic!("rejected")
    };
    assert_eq!((server_hello.identity, server_hello.version), (identity(1), VERSIONS.max));
    let empty = Identity { cluster_id: None, ..identity(2) };
    let empty = Hello { identity: empty, ..hello(2, 1, ConnectionPurpose::Calls) };
    assert!(matches!(server_response(&empty).await, HelloResponse::Accepted(_)));
}

#[tokio::test]
async fn a_rejection_by_the_service_is_returned_to_the_caller() {
    let (one, two) = (TestNode::start(1).await, TestNode::start(2).await);
    one.set_address_of(&two);
    let rejection = HandshakeRejection::not_admitted("not a member");
    two.service.set_rejection(Some(rejection.clone()));
    assert_eq!(one.call(&two, ECHO).await, Err(CallError::Rejected(rejection.clone())));
    assert_eq!(one.open(&two).await.unwrap_err(), OpenError::Rejected(rejection));
    two.service.set_rejection(None);
    assert_eq!(one.call(&two, ECHO).await, Ok(message(ECHO)));
}

#[tokio::test]
async fn a_hello_with_an_unknown_channel_is_rejected_with_a_reason() {
    let mut bytes = BytesMut::from(&encode_hello(&hello(2, 1, ConnectionPurpose::Calls))[..]);
    let contents = take_envelope(&mut bytes).unwrap().unwrap();
    // The channel is the only field of value 2 with the tag 4.
    let channel = contents.windows(2).position(|pair| pair == [4 << 3, 2]).unwrap();
    let mut newer = contents.to_vec();
    newer[channel + 1] = 99;
    assert_eq!(decode_hello(newer.into()), Err(HelloError::Missing("a known channel")));
}

#[tokio::test(start_paused = true)]
async fn an_incomplete_hello_times_out() {
    let (mut io, local_io) = duplex(4096);
    let (service, _streams) = TestService::new();
    let before = tokio::time::Instant::now();
    let task = tokio::spawn(serve(local_io, service, Options::default()));
    io.write_all(&encode_hello(&hello(2, 1, ConnectionPurpose::Calls))[..30]).await.unwrap();
    task.await.unwrap();
    assert_eq!(before.elapsed(), Options::default().connect_timeout);
    assert_eq!(io.read(&mut [0]).await.unwrap(), 0);
}

#[test]
fn the_encoding_matches_the_documented_format() {
    let mut contents = vec![10, 56]; // identity
    contents.extend([10, 16]);
    contents.extend(CLUSTER.0);
    contents.extend([16, 2]); // node id
    contents.extend([26, 16]);
    contents.extend([2; 16]); // directory
    contents.extend([34, 16]);
    contents.extend([102; 16]); // incarnation
    contents.extend([16, 1, 24, 1, 32, 2, 40, 2, 48, 1]); // versions, channel, purpose, node
    contents.extend([58, 16]);
    contents.extend([1; 16]); // directory
    contents.extend([64, 0xD0, 0x0F]); // 2000 ms
    let mut golden = vec![0, 0, 0, u8::try_from(20 + contents.len()).unwrap()]; // length
    golden.extend([0x43, 0x48, 0, 1, 0, 0, 0, 0]); // API key, version, correlation id
    golden.extend(b"CHRONIKP");
    golden.extend(chronik_types::crc32c(&contents).to_be_bytes());
    golden.extend(contents);
    let hello = Hello {
        versions: VersionRange { min: 1, max: 1 },
        expected_directory: Some(DirectoryId(Uuid([1; 16]))),
        ..hello(2, 1, ConnectionPurpose::Stream)
    };
    assert_eq!(encode_hello(&hello), golden);
    let mut read = BytesMut::from(&golden[..]);
    assert_eq!(decode_hello(take_envelope(&mut read).unwrap().unwrap()), Ok(hello));
}

#[test]
fn responses_round_trip_and_long_texts_are_truncated() {
    let long = HandshakeRejection::not_admitted("ä".repeat(5000));
    for response in [
        HelloResponse::Accepted(server_hello(Identity { cluster_id: None, ..identity(3) }, 1)),
        HelloResponse::Rejected(HandshakeRejection {
            code: RejectionCode::Other(77),
            text: "later".into(),
        }),
        HelloResponse::Rejected(long),
    ] {
        let mut read = BytesMut::from(&encode_hello_response(&response)[..]);
        let decoded = decode_hello_response(take_envelope(&mut read).unwrap().unwrap()).unwrap();
        match (&response, &decoded) {
            (HelloResponse::Rejected(sent), HelloResponse::Rejected(received)) => {
                assert!(sent.text.starts_with(&received.text) && received.text.len() <= 1024);
                assert_eq!(sent.code, received.code);
            }
            _ => assert_eq!(decoded, response),
        }
    }
}

proptest! {
    #[test]
    fn arbitrary_bytes_are_rejected(
        noise in prop::collection::vec(any::<u8>(), 0..200),
        flip in 0usize..1000,
    ) {
        let mut read = BytesMut::from(&noise[..]);
        if let Ok(Some(contents)) = take_envelope(&mut read) {
            let _ = (decode_hello(contents.clone()), decode_hello_response(contents));
        }
        let _ = (decode_hello(noise.clone().into()), decode_hello_response(noise.into()));

        let valid = encode_hello(&hello(2, 1, ConnectionPurpose::Calls));
        let mut damaged = BytesMut::from(&valid[..]);
        let at = flip % damaged.len();
        damaged[at] ^= 1 << (flip % 8);
        // A larger length makes the reader wait, and the correlation id is ignored.
        let decoded = take_envelope(&mut damaged);
        prop_assert!(matches!(decoded, Err(_) | Ok(None)) || (8..12).contains(&at));
    }
}

#[test]
fn node_ids_can_be_any_number() {
    let mut hello_to_first = hello(2, 1, ConnectionPurpose::Calls);
    hello_to_first.identity.node_id = BrokerId(i32::MAX);
    hello_to_first.expected_node = Some(BrokerId(-1));
    let mut read = BytesMut::from(&encode_hello(&hello_to_first)[..]);
    assert_eq!(decode_hello(take_envelope(&mut read).unwrap().unwrap()), Ok(hello_to_first));
}
