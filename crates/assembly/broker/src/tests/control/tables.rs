//! Samples of the messages about tables.

use chronik_controller::{AlterTable, Request, Response, TableChange};
use chronik_core::control::kind;
use chronik_core::controller::forwarding::ForwardedRequest;
use chronik_features::tables::messages::{
    AskWriter, PartitionRead, PartitionRequest, ReadForTable,
};
use chronik_metadata::record::{TablePosition, TableTokenKey};
use chronik_types::{BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, TopicId, Uuid};

use super::{Sample, completed, sample, variant};

pub(super) fn samples(version: u32) -> Vec<Sample> {
    let topic_id = TopicId(Uuid([7; 16]));
    let next = TablePosition {
        partition: 1,
        offset: 2,
        epoch: 3,
        purged_end: 4,
        replica: 5,
        has_own_rows: true,
        given_up_start: 6,
        given_up_end: 7,
        unchecked: 8,
    };
    let partitions = vec![PartitionRequest {
        partition: 1,
        leader_epoch: LeaderEpoch(2),
        position: Some(next),
        end: 3,
    }];
    let read = PartitionRead {
        from: 1,
        lost: 2,
        has_diverged: true,
        is_check: true,
        next,
        purged_end: 3,
        replica: 4,
        stable_end: 5,
        bytes: 6,
        waiting_bytes: 7,
    };
    let changes = [
        TableChange::Commit(Box::default()),
        TableChange::Restore(Box::default()),
        TableChange::Drop { name: "t".to_owned(), table_id: topic_id.0 },
        TableChange::TokenKey(TableTokenKey { key: vec![1] }),
    ];
    let requests = changes.map(|change| {
        let name = format!("AlterTable {}", variant(&change));
        let request = Request::AlterTable(AlterTable {
            broker_id: BrokerId(1),
            broker_epoch: BrokerEpoch(2),
            change,
        });
        sample(
            kind::FORWARD,
            &name,
            &ForwardedRequest { timeout_ms: 1500, acls: None, request },
            version,
        )
    });
    let others = [
        sample(kind::FORWARDED, "AlterTable", &completed(Response::AlterTable(Ok(()))), version),
        sample(
            kind::READ_FOR_TABLE,
            "",
            &ReadForTable { topic_id, is_keyed: true, max_bytes: 9, partitions },
            version,
        ),
        sample(
            kind::TABLE_RECORDS,
            "",
            &vec![Ok(read), Err(ErrorCode::NotLeaderOrFollower)],
            version,
        ),
        sample(
            kind::ASK_TABLE_WRITER,
            "",
            &AskWriter { topic_id, starts_round: true, checks_files: true },
            version,
        ),
        sample(kind::TABLE_WRITER, "", &Some("cause".to_owned()), version),
    ];
    requests.into_iter().chain(others).collect()
}
