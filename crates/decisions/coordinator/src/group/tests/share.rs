//! Tests of share groups, and their requests.

mod property;
mod scenario;

use chronik_protocol::messages::{
    DeleteGroupsRequest, DeleteGroupsResponse, ShareGroupHeartbeatRequest,
};
use chronik_types::ErrorCode;

use super::harness::{Event, Harness, last_response};
use crate::group::{
    ChangeSharePartitions, GroupCoordinatorConfig, GroupSettings, ShareChange, SharePartitions,
};

const GROUP: &str = "g";

type Lists = Result<SharePartitions, ErrorCode>;

fn start() -> Harness {
    let settings = GroupSettings::from_iter([("group.share.max.size", "3")]);
    Harness::with_config(GroupCoordinatorConfig { settings, ..GroupCoordinatorConfig::default() })
}

fn heartbeat<'a>(
    member: &'a str,
    member_epoch: i32,
    topics: Option<Vec<&'a str>>,
) -> ShareGroupHeartbeatRequest<'a> {
    ShareGroupHeartbeatRequest {
        group_id: GROUP.into(),
        member_id: member.into(),
        member_epoch,
        rack_id: None,
        subscribed_topic_names: topics.map(|topics| topics.into_iter().map(Into::into).collect()),
    }
}

fn change(h: &mut Harness, change: ShareChange<'_>) -> Vec<Event> {
    h.send("broker", 0, &ChangeSharePartitions { group_id: GROUP, change })
}

fn lists(h: &mut Harness) -> Lists {
    last_response::<Lists>(&change(h, ShareChange::None)).clone()
}

/// Reports all work of these lists as complete.
fn complete(h: &mut Harness, lists: &SharePartitions) -> Vec<Event> {
    let deleted = &lists.deleting[..];
    let initialized = &lists.initializing[..];
    change(
        h,
        ShareChange::Done { coordinator_epoch: lists.coordinator_epoch, deleted, initialized },
    )
}

fn delete_group(h: &mut Harness) -> Vec<Event> {
    h.send("admin", 2, &DeleteGroupsRequest { groups_names: vec![GROUP.into()] })
}

#[test]
fn records_match_the_golden_file() {
    let mut h = start();
    let request = ShareGroupHeartbeatRequest {
        rack_id: Some("r".into()),
        ..heartbeat("a", 0, Some(vec!["t", "u"]))
    };
    h.send("client", 1, &request);
    let work = lists(&mut h).unwrap();
    complete(&mut h, &work);
    h.advance(1000);
    h.send("client", 1, &heartbeat("a", 2, None));
    h.send("client", 1, &heartbeat("a", -1, None));
    change(&mut h, ShareChange::Delete(None));
    let work = lists(&mut h).unwrap();
    complete(&mut h, &work);
    assert_eq!(
        last_response::<DeleteGroupsResponse<'_>>(&delete_group(&mut h)).results[0].error_code,
        0
    );
    for (offset, record) in h.log.iter().filter_map(|entry| entry.record()).enumerate() {
        let bytes = [&record.key[..], record.value.as_deref().unwrap_or_default()].concat();
        chronik_golden::check("coordinator/share-group-0", &format!("{offset:02}"), &bytes);
    }
}
