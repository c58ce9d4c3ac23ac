//! Golden file of the records of streams groups.

use chronik_golden::check;
use chronik_protocol::messages::{StreamsEndpoint, StreamsKeyValue};

use super::{Heartbeat, harness, heartbeat, join, send};
use crate::group::tests::harness::Logged;

#[test]
fn records() {
    let mut h = harness();
    h.advance(7);
    h.configure_group("g", "streams.num.standby.replicas", "1");
    h.configure_group("g", "streams.rack.aware.assignment.tags", "zone,host");
    h.create_topic("r", 3);
    h.create_topic("c", 3);
    let pair = |key: &'static str| vec![StreamsKeyValue { key: key.into(), value: "value".into() }];
    let with_configs = |member| {
        let mut request = join(member, "t,>r/u,<r:3,+c,&");
        let changelog =
            &mut request.topology.as_mut().unwrap().subtopologies[1].state_changelog_topics[0];
        changelog.replication_factor = 2;
        changelog.topic_configs = pair("key");
        request
    };
    let first = Heartbeat {
        instance_id: Some("instance".into()),
        rack_id: Some("rack".into()),
        user_endpoint: Some(StreamsEndpoint { host: "host".into(), port: 8 }),
        client_tags: Some(pair("zone")),
        ..with_configs("a")
    };
    for request in [first, with_configs("b"), heartbeat("a", 2)] {
        assert_eq!(send(&mut h, &request).error_code, 0);
    }
    for (offset, record) in h.log.iter().filter_map(Logged::record).enumerate() {
        check("coordinator/streams-group-0", &format!("key {offset}"), &record.key);
        let value = record.value.as_deref().unwrap_or_default();
        check("coordinator/streams-group-0", &format!("value {offset}"), value);
    }
    h.check_log();
}
