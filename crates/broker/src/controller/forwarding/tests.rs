//! Tests of the encoding: round trips of requests and outcomes, and malformed messages.

mod samples;

use samples::{Samples, request, response};

use chronik_controller::AllocateProducerIds;
use chronik_types::BrokerId;

use super::*;
use crate::testing::Cluster;

const REQUESTS: usize = 18;
const TIMEOUT: Duration = Duration::from_millis(1500);

fn authorized(request: Request) -> AuthorizedRequest {
    AuthorizedRequest { request, acls: Some(7), principal: Some("User:ann".into()) }
}

fn completed(response: Response) -> ForwardOutcome {
    ForwardOutcome::Completed { response, visible_at: Offset(9) }
}

#[test]
fn every_kind_of_request_and_response_has_a_sample() {
    let kinds = |n| {
        let request = format!("{:?}", request(n, &mut Samples::new(1)));
        let response = format!("{:?}", response(n, &mut Samples::new(1)));
        (request, response)
    };
    let name = |text: &str| text.split(['(', ' ']).next().unwrap_or_default().to_owned();
    let mut names: Vec<_> = (0..REQUESTS).map(|n| name(&kinds(n).0)).collect();
    for (n, request) in names.iter().enumerate() {
        assert_eq!(*request, name(&kinds(n).1), "sample {n}");
    }
    names.sort();
    names.dedup();
    assert_eq!(names.len(), REQUESTS);
}

#[tokio::test]
pub(crate) async fn a_node_cannot_act_for_another_broker() {
    let cluster = Cluster::start(1, Duration::from_secs(30)).await;
    let broker = cluster.broker(1);
    let broker_id = broker.options.node_id;
    let broker_epoch = broker.controller.broker_epoch().borrow().unwrap();
    let request = Request::AllocateProducerIds(AllocateProducerIds { broker_id, broker_epoch });
    let message =
        encode_request(&AuthorizedRequest { request, acls: None, principal: None }, TIMEOUT);
    let outcome = async |from| {
        decode_outcome(&broker.controller.handle_forwarded(BrokerId(from), &message).await)
    };
    while outcome(1).await == ForwardOutcome::NotController {
        // The metadata quorum of the test elects its leader.
        tokio::task::yield_now().await;
    }
    assert!(matches!(outcome(1).await, ForwardOutcome::Completed { .. }));
    assert_eq!(outcome(2).await, ForwardOutcome::Unsupported);
}

#[test]
fn a_request_with_an_unknown_kind_or_field_does_not_decode() {
    let mut unknown_kind = 1u64.to_bytes();
    unknown_kind.push(200);
    assert!(decode_request(&Message::new(FORWARD, unknown_kind)).is_err());
    let heartbeat = encode_request(&authorized(request(7, &mut Samples::new(1))), TIMEOUT);
    // The number of fields follows the timeout and the kind of the request.
    let mut more_fields = heartbeat.head.to_vec();
    more_fields[9] += 1;
    more_fields.push(1);
    assert!(decode_request(&Message::new(FORWARD, more_fields)).is_err());
    assert!(decode_request(&Message { kind: FORWARDED, ..heartbeat }).is_err());
}

#[test]
fn the_head_of_a_request_does_not_depend_on_its_principal() {
    let message = encode_request(&authorized(request(1, &mut Samples::new(1))), TIMEOUT);
    let (received, _) = decode_request(&Message::new(FORWARD, message.head.clone())).unwrap();
    assert_eq!(received.principal, None);
    assert_eq!(encode_request(&received, TIMEOUT).head, message.head);
}

#[test]
fn an_outcome_that_does_not_decode_is_unknown() {
    for head in [&[][..], &[1], &[2, 0], &[0xFF]] {
        let message = Message::new(FORWARDED, head.to_vec());
        assert_eq!(decode_outcome(&message), ForwardOutcome::Unknown);
    }
    let valid = encode_outcome(&ForwardOutcome::NotController);
    assert_eq!(decode_outcome(&valid), ForwardOutcome::NotController);
    assert_eq!(decode_outcome(&Message { kind: FORWARD, ..valid }), ForwardOutcome::Unknown);
}

#[test]
fn throttled_responses_are_not_nested() {
    let throttled =
        |response| Response::Throttled { response: Box::new(response), throttle_time_ms: 5 };
    let one = completed(throttled(Response::Bootstrap));
    assert_eq!(decode_outcome(&encode_outcome(&one)), one);
    let two = completed(throttled(throttled(Response::Bootstrap)));
    assert_eq!(decode_outcome(&encode_outcome(&two)), ForwardOutcome::Unknown);
}

proptest::proptest! {
    #[test]
    fn messages_decode_as_they_were_encoded(seed: u64, n in 0..REQUESTS) {
        let sent = authorized(request(n, &mut Samples::new(seed)));
        let (received, timeout) = decode_request(&encode_request(&sent, TIMEOUT)).expect("decode");
        assert_eq!(format!("{received:?}"), format!("{sent:?}"));
        assert_eq!(timeout, TIMEOUT);
        let outcome = completed(response(n, &mut Samples::new(seed)));
        assert_eq!(decode_outcome(&encode_outcome(&outcome)), outcome);
    }

    #[test]
    fn arbitrary_bytes_cause_no_panic(
        bytes in proptest::collection::vec(proptest::prelude::any::<u8>(), 0..200),
    ) {
        let _ = decode_request(&Message::new(FORWARD, bytes.clone()));
        let _ = decode_outcome(&Message::new(FORWARDED, bytes));
    }

    #[test]
    fn a_changed_byte_causes_no_panic(seed: u64, n in 0..REQUESTS, at: usize, with: u8) {
        let change = |head: &[u8]| {
            let mut head = head.to_vec();
            let at = at % head.len();
            head[at] = with;
            head
        };
        let sent = encode_request(&authorized(request(n, &mut Samples::new(seed))), TIMEOUT);
        let _ = decode_request(&Message::new(FORWARD, change(&sent.head)));
        let outcome = encode_outcome(&completed(response(n, &mut Samples::new(seed))));
        let _ = decode_outcome(&Message::new(FORWARDED, change(&outcome.head)));
    }

    #[test]
    fn a_message_that_is_cut_short_does_not_decode(seed: u64, n in 0..REQUESTS, at: usize) {
        let head = encode_request(&authorized(request(n, &mut Samples::new(seed))), TIMEOUT).head;
        let short = head.slice(..at % head.len());
        assert!(decode_request(&Message::new(FORWARD, short)).is_err());
    }
}
