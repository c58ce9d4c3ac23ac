//! Golden file of the records of consumer groups.

use std::collections::BTreeMap;

use chronik_protocol::records::RecordKey;

use super::{heartbeat, join_heartbeat};
use crate::Record;
use crate::group::JoinGroup;
use crate::group::tests::harness::{Harness, Logged, join_request};

const FILE: &str = "coordinator/consumer-group-0";

/// The file has the last records of a group in which a static member with a pattern revokes partitions for a
/// member of the classic protocol.
#[test]
fn records_of_a_consumer_group() {
    let mut harness = Harness::new();
    harness.advance(1_000);
    let mut request = join_heartbeat("first", &["t"]);
    request.instance_id = Some("instance".into());
    request.rack_id = Some("rack".into());
    request.subscribed_topic_regex = Some("u.*".into());
    request.server_assignor = Some("range".into());
    harness.beat("client", &request);
    harness.advance(1_000);
    let request = join_request("g", "second", &[("sticky", &["t"])]);
    harness.send("classic", 9, &JoinGroup { request: &request, member_uuid: Default::default() });
    harness.beat("client", &heartbeat("first", 2));

    let last: BTreeMap<_, _> =
        harness.log.iter().filter_map(Logged::record).map(|one| (&one.key, &one.value)).collect();
    assert_eq!(last.len(), 9);
    let mut stored = Vec::new();
    for (key, value) in last {
        let kind = RecordKey::decode(key).unwrap().version();
        let name = format!("{kind} {}", crate::group::record::key_name(key));
        let [key_sample, value_sample] =
            ["key", "value"].map(|part| format!("{part} {}", name.trim_end()));
        chronik_golden::check(FILE, &key_sample, key);
        chronik_golden::check(FILE, &value_sample, value.as_ref().unwrap());
        let [key, value] =
            [key_sample, value_sample].map(|sample| chronik_golden::read(FILE, &sample).into());
        stored.push(Logged::from(Record { key, value: Some(value) }));
    }
    harness.check_loaded(&harness.loaded(crate::tests::harness::with_offsets(&stored)));
}
