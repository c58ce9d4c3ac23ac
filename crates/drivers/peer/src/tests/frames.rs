//! Frame encoding: frames of all sizes split at any position, invalid data, and memory use.

use std::{
    collections::VecDeque,
    io,
    pin::Pin,
    task::{Context, Poll, Waker},
};

use bytes::{Bytes, BytesMut};
use proptest::prelude::*;
use tokio::io::{AsyncRead, ReadBuf};

use crate::{
    Message,
    frame::{EncodedFrame, FrameHeader, FrameType, HEADER_BYTES, MessageTooLarge, ReceivedFrame},
    frame_reader::{FrameReader, ReadError, STEP_BYTES},
};

const LIMIT: usize = 64 << 20;

/// A socket that returns the bytes in the given chunks.
struct ChunkedSocket(VecDeque<Bytes>);

impl ChunkedSocket {
    fn new(bytes: impl Into<Bytes>, splits: &[usize]) -> Self {
        let mut rest = bytes.into();
        let mut chunks: VecDeque<_> =
            splits.iter().map(|split| rest.split_to((*split).min(rest.len()))).collect();
        chunks.push_back(rest);
        chunks.retain(|chunk| !chunk.is_empty());
        Self(chunks)
    }
}

impl AsyncRead for ChunkedSocket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if let Some(mut chunk) = self.0.pop_front() {
            let now = chunk.split_to(chunk.len().min(buffer.remaining()));
            buffer.put_slice(&now);
            if !chunk.is_empty() {
                self.0.push_front(chunk);
            }
        }
        Poll::Ready(Ok(()))
    }
}

/// Reads all frames from `io`, and the final error.
fn read_all(mut io: ChunkedSocket, limit: usize) -> (Vec<ReceivedFrame>, Option<ReadError>) {
    let mut reader = FrameReader::new(BytesMut::new(), limit);
    let mut frames = Vec::new();
    loop {
        match reader.poll_frame(&mut Context::from_waker(Waker::noop()), &mut io) {
            Poll::Ready(Ok(Some(frame))) => frames.push(frame),
            Poll::Ready(Ok(None)) => return (frames, None),
            Poll::Ready(Err(error)) => return (frames, Some(error)),
            Poll::Pending => unreachable!("the socket never blocks"),
        }
    }
}

fn encode(frame: &ReceivedFrame) -> EncodedFrame {
    EncodedFrame::new(frame.frame_type, frame.id, &frame.message, LIMIT).unwrap()
}

fn to_bytes(encoded: &EncodedFrame) -> Vec<u8> {
    encoded.parts().flatten().copied().collect()
}

/// The frame as a receiver decodes it: the payload in one part.
fn as_received(frame: ReceivedFrame) -> ReceivedFrame {
    let body = frame.message.payload.concat();
    let payload = if body.is_empty() { vec![] } else { vec![body.into()] };
    ReceivedFrame { message: frame.message.with_payload(payload), ..frame }
}

fn filled(bytes: usize, seed: u8) -> Bytes {
    (0..bytes).map(|n| (n as u8).wrapping_mul(31).wrapping_add(seed)).collect::<Vec<_>>().into()
}

fn frame_type() -> impl Strategy<Value = FrameType> {
    use FrameType::{GoAway, Ping, Request, Response, StreamEnd, StreamMessage};
    prop::sample::select(vec![Ping, Request, Response, StreamMessage, StreamEnd, GoAway])
}

/// Sizes around all thresholds: copied or not, one step, several steps.
fn part() -> impl Strategy<Value = Bytes> {
    let size = prop_oneof![
        8 => 0usize..100,
        4 => 1_000usize..1_050,
        2 => 4_000usize..4_200,
        2 => 16_000usize..16_800,
        1 => 65_000usize..66_000,
        1 => 300_000usize..300_100,
    ];
    (size, any::<u8>()).prop_map(|(size, seed)| filled(size, seed))
}

prop_compose! {
    fn frame()(
        frame_type in frame_type(),
        id in any::<u64>(),
        kind in any::<u16>(),
        head in part(),
        payload in prop::collection::vec(part(), 0..4),
    ) -> ReceivedFrame {
        ReceivedFrame { frame_type, id, message: Message::new(kind, head).with_payload(payload) }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn frames_are_decoded_from_any_chunks(
        frames in prop::collection::vec(frame(), 1..6),
        splits in prop::collection::vec(prop_oneof![1usize..30, 1usize..70_000], 0..60),
    ) {
        let bytes: Vec<u8> = frames.iter().flat_map(|frame| to_bytes(&encode(frame))).collect();
        let (decoded, error) = read_all(ChunkedSocket::new(bytes, &splits), LIMIT);
        prop_assert!(error.is_none(), "{error:?}");
        let expected: Vec<_> = frames.into_iter().map(as_received).collect();
        prop_assert!(decoded == expected);
    }

    #[test]
    fn arbitrary_bytes_are_rejected(
        noise in prop::collection::vec(any::<u8>(), 0..300),
        splits in prop::collection::vec(1usize..30, 0..20),
    ) {
        let (frames, error) = read_all(ChunkedSocket::new(noise.clone(), &splits), LIMIT);
        prop_assert!(frames.is_empty());
        prop_assert!(error.is_some() || noise.is_empty());
    }

    #[test]
    fn a_flipped_bit_is_detected(frame in frame(), at in any::<prop::sample::Index>(), bit in 0u8..8) {
        let mut bytes = to_bytes(&encode(&frame));
        let at = at.index(bytes.len());
        bytes[at] ^= 1 << bit;
        let (frames, error) = read_all(ChunkedSocket::new(bytes, &[]), LIMIT);
        prop_assert!(frames.is_empty());
        prop_assert!(error.is_some());
    }
}

#[test]
fn frames_are_decoded_from_single_bytes() {
    let frame = ReceivedFrame {
        frame_type: FrameType::Request,
        id: 7,
        message: Message::new(3, filled(20, 1)).with_payload(vec![filled(50, 2), filled(1, 3)]),
    };
    let bytes = [to_bytes(&encode(&frame)), to_bytes(&encode(&frame))].concat();
    let (decoded, error) = read_all(ChunkedSocket::new(bytes, &[1; 200]), LIMIT);
    assert!(error.is_none());
    assert_eq!(decoded, [as_received(frame.clone()), as_received(frame)]);
}

/// A socket that stays open after its last chunk.
struct OpenSocket(ChunkedSocket);

impl AsyncRead for OpenSocket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.0.0.is_empty() {
            Poll::Pending
        } else {
            Pin::new(&mut self.0).poll_read(cx, buffer)
        }
    }
}

#[test]
fn memory_is_bounded_by_received_and_not_by_announced_bytes() {
    let frame = |bytes| ReceivedFrame {
        frame_type: FrameType::StreamMessage,
        id: 0,
        message: Message::new(0, Bytes::new()).with_payload(vec![filled(bytes, 1)]),
    };
    let large = to_bytes(&encode(&frame(4_000_000)));
    let allocated = |before: usize, arrived: usize| {
        let mut reader = FrameReader::new(BytesMut::new(), LIMIT);
        let mut bytes = if before > 0 { to_bytes(&encode(&frame(before))) } else { vec![] };
        bytes.extend(&large[..arrived]);
        let mut io = OpenSocket(ChunkedSocket::new(bytes, &[]));
        let mut cx = Context::from_waker(Waker::noop());
        while reader.poll_frame(&mut cx, &mut io).is_ready() {}
        reader.allocated()
    };
    for arrived in [1, HEADER_BYTES, 1000, STEP_BYTES, 100_000, 1_000_000] {
        let limit = (4 * arrived).max(STEP_BYTES);
        assert!(allocated(0, arrived) <= limit, "{arrived}: {}", allocated(0, arrived));
    }
    // For an announced frame, the size of the previous complete frame can be allocated at once.
    assert_eq!(allocated(500_000, STEP_BYTES), HEADER_BYTES + 500_000);
    assert_eq!(allocated(0, 2_000_000), large.len(), "a large frame gets its own buffer");
}

#[test]
fn a_retained_payload_does_not_keep_a_larger_buffer() {
    for (bytes, retained) in [(1, 1), (1_000, 1_000), (5_000, STEP_BYTES), (1_000_000, 1_000_000)] {
        let message = Message::default().with_payload(vec![filled(bytes, 2)]);
        let frame = ReceivedFrame { frame_type: FrameType::StreamMessage, id: 0, message };
        let (mut frames, _) = read_all(ChunkedSocket::new(to_bytes(&encode(&frame)), &[]), LIMIT);
        let payload = frames.pop().and_then(|mut frame| frame.message.payload.pop()).unwrap();
        assert_eq!(payload.len(), bytes);
        let capacity = payload.try_into_mut().unwrap().capacity();
        assert!(capacity <= retained, "{bytes} bytes retain {capacity}");
    }
}

#[test]
fn large_payloads_are_not_copied() {
    let payload = vec![filled(100, 1), filled(5_000, 2), filled(100, 3), filled(2_000, 4)];
    let message = Message::new(1, filled(10, 5)).with_payload(payload.clone());
    let encoded = EncodedFrame::new(FrameType::StreamMessage, 0, &message, LIMIT).unwrap();
    let parts: Vec<_> = encoded.parts().collect();
    assert_eq!(parts.len(), 4);
    for (part, payload) in parts.iter().zip(&payload).skip(1) {
        assert_eq!(part.as_ptr(), payload.as_ptr());
    }
    assert_eq!(encoded.bytes(), parts.iter().map(|part| part.len()).sum::<usize>());
}

#[test]
fn the_frame_size_limit_is_enforced() {
    let message = Message::new(1, filled(100, 1));
    assert!(EncodedFrame::new(FrameType::Request, 1, &message, 124).is_ok());
    let error = EncodedFrame::new(FrameType::Request, 1, &message, 123).map(|_| ());
    assert_eq!(error, Err(MessageTooLarge(100)));
    let bytes = to_bytes(&EncodedFrame::new(FrameType::Request, 1, &message, 124).unwrap());
    assert!(read_all(ChunkedSocket::new(bytes.clone(), &[]), 124).1.is_none());
    assert!(read_all(ChunkedSocket::new(bytes.clone(), &[]), 123).1.is_some());
    assert!(FrameHeader::read(&bytes[..23], 124).unwrap().is_none());
}

#[test]
fn the_encoding_matches_the_documented_format() {
    let message = Message::new(0x0102, &b"head"[..]).with_payload(vec![Bytes::from_static(b"pay")]);
    let bytes = to_bytes(&EncodedFrame::new(FrameType::Request, 0x0A0B, &message, LIMIT).unwrap());
    let mut golden = vec![0xBF, 0x97, 0xBA, 0xC2]; // CRC
    golden.extend([31, 0, 0, 0]); // length
    golden.extend([2, 0, 0x02, 0x01]); // type, 0, kind
    golden.extend([4, 0, 0, 0]); // bytes of the head
    golden.extend([0x0B, 0x0A, 0, 0, 0, 0, 0, 0]); // id
    golden.extend(b"headpay");
    assert_eq!(bytes, golden);
    let ping = to_bytes(&EncodedFrame::without_message(FrameType::Ping, 0));
    assert_eq!(ping.len(), HEADER_BYTES);
    let types = [
        FrameType::Ping,
        FrameType::Request,
        FrameType::Response,
        FrameType::StreamMessage,
        FrameType::StreamEnd,
        FrameType::GoAway,
    ];
    assert_eq!(types.map(|frame_type| frame_type as u8), [1, 2, 3, 4, 5, 6]);
}

#[test]
fn a_frame_does_not_keep_the_buffer_of_a_larger_one() {
    let frame = |bytes| ReceivedFrame {
        frame_type: FrameType::StreamMessage,
        id: 0,
        message: Message::new(0, Bytes::new()).with_payload(vec![filled(bytes, 1)]),
    };
    let mut reader = FrameReader::new(BytesMut::new(), LIMIT);
    let mut receive = |bytes| {
        let mut io = ChunkedSocket::new(to_bytes(&encode(&frame(bytes))), &[]);
        let polled = reader.poll_frame(&mut Context::from_waker(Waker::noop()), &mut io);
        let Poll::Ready(Ok(Some(received))) = polled else { panic!("no frame") };
        received.message.payload[0].clone()
    };

    let large = receive(1_000_000).as_ptr().addr();
    let small = receive(5_000).as_ptr().addr();
    assert!(!(large - HEADER_BYTES..large + 1_000_000).contains(&small));
}
