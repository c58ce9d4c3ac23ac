//! Records and offsets of transactions, before and after the end of the transaction.

use chronik_protocol::api::ApiKey;
use chronik_protocol::messages::*;

use super::setup::{
    coordinator, produce_request, topic, topic_id, transaction_coordinator, versions,
};
use super::transactions::Producer;
use crate::batches;
use crate::mask::now_ms;
use crate::session::{Failure, Session};

/// A committed and an aborted transaction, as the brokers and both isolation levels see them. Producers add partitions
/// themselves before version 12.
pub fn records(s: &mut Session) -> Result<(), Failure> {
    topic(s, "isolated", 2, &[])?;
    transaction_coordinator(s)?;
    for (produce, end) in [(11, 4), (12, 5)] {
        for committed in [true, false] {
            let verb = if committed { "committed" } else { "aborted" };
            let mut producer = Producer::start(s, &format!("{verb}-records-v{produce}"))?;
            // Kafka starts a new segment if the marker is much newer than the records, and fetches return one segment.
            let batch = batches::transactional(now_ms(), producer.id, producer.epoch, 2);
            let request = |name: Option<&str>| ProduceRequest {
                transactional_id: name.map(|name| name.to_owned().into()),
                ..produce_request("isolated", 0, &batch)
            };
            s.call(&format!("without an id {verb} v{produce}"), produce, &request(None))?;
            s.call(&format!("not added {verb} v{produce}"), 11, &request(Some(&producer.name)))?;
            if produce < 12 {
                let add = producer.add(3, &[("isolated", &[0])], false);
                s.call(&format!("added {verb}"), 3, &add)?;
            }
            for attempt in ["first", "duplicate"] {
                let label = format!("{attempt} {verb} v{produce}");
                s.call(&label, produce, &request(Some(&producer.name)))?;
            }
            read(s, &format!("{verb} v{produce}, open"))?;
            producer.finish(s, end, committed, &format!("{verb} records"))?;
            read(s, &format!("{verb} v{produce}, ended"))?;
            if produce < 12 && !committed {
                s.call("added after an abort", 3, &producer.add(3, &[("isolated", &[0])], false))?;
                s.call("sequence of an aborted batch", produce, &request(Some(&producer.name)))?;
                producer.finish(s, end, false, "reused sequence")?;
            }
        }
    }
    Ok(())
}

fn read(s: &mut Session, label: &str) -> Result<(), Failure> {
    for isolation_level in [0, 1] {
        let partition = FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() };
        let topic = FetchTopic {
            topic: "isolated".into(),
            partitions: vec![partition],
            ..Default::default()
        };
        let fetch = FetchRequest { isolation_level, topics: vec![topic], ..Default::default() };
        s.call(&format!("{label}, isolation {isolation_level}"), 12, &fetch)?;
        let partition = ListOffsetsPartition { timestamp: -1, ..Default::default() };
        let topics =
            vec![ListOffsetsTopic { name: "isolated".into(), partitions: vec![partition] }];
        let end =
            ListOffsetsRequest { replica_id: -1, isolation_level, topics, ..Default::default() };
        s.call(&format!("{label}, end with isolation {isolation_level}"), 7, &end)?;
    }
    Ok(())
}

/// Offsets that belong to a transaction.
pub fn offsets(s: &mut Session) -> Result<(), Failure> {
    topic(s, "consumed", 2, &[])?;
    transaction_coordinator(s)?;
    coordinator(s, "processors")?;
    for version in versions(ApiKey::AddOffsetsToTxn) {
        let producer = Producer::start(s, &format!("adds-offsets-v{version}"))?;
        for group in ["processors", ""] {
            let label = format!("adds {group:?} v{version}");
            s.call(&label, version, &producer.add_offsets(group))?;
        }
        let older = Producer { epoch: producer.epoch - 1, ..producer };
        let label = format!("adds with an older epoch v{version}");
        s.call(&label, version, &older.add_offsets("processors"))?;
    }
    for version in versions(ApiKey::TxnOffsetCommit) {
        for committed in [true, false] {
            let verb = if committed { "commits" } else { "aborts" };
            transaction(s, version, committed, verb)?;
        }
    }
    Ok(())
}

fn transaction(s: &mut Session, version: i16, committed: bool, verb: &str) -> Result<(), Failure> {
    let mut producer = Producer::start(s, &format!("{verb}-offsets-v{version}"))?;
    let offset = i64::from(version) * 2 + i64::from(committed);
    let topics: &[(&str, &[i32])] = &[("consumed", &[0, 2]), ("nowhere", &[0])];
    if version < 5 {
        let request = producer.commit_offsets("processors", topics, offset);
        send(s, &format!("{verb} without the group v{version}"), version, request)?;
        s.call(
            &format!("{verb} with the group v{version}"),
            3,
            &producer.add_offsets("processors"),
        )?;
    }
    for group in ["processors", "", "processors"] {
        let request = producer.commit_offsets(group, topics, offset);
        send(s, &format!("{verb} offsets of {group:?} v{version}"), version, request)?;
    }
    if version >= 3 {
        let mut request = producer.commit_offsets("processors", topics, offset);
        request.generation_id = 4;
        request.member_id = "no-such-member".into();
        send(s, &format!("{verb} offsets of a member v{version}"), version, request)?;
    }
    fetch(s, &format!("{verb} v{version}, open"))?;
    let end = if version < 5 { 4 } else { 5 };
    producer.finish(s, end, committed, &format!("{verb} offsets of v{version}"))?;
    fetch(s, &format!("{verb} v{version}, ended"))
}

/// Sends a commit, with topic IDs in the versions that have them.
fn send(
    s: &mut Session,
    label: &str,
    version: i16,
    mut request: TxnOffsetCommitRequest<'_>,
) -> Result<(), Failure> {
    if version >= 6 {
        for topic in &mut request.topics {
            topic.topic_id = topic_id(s, &topic.name)?;
        }
    }
    s.call(label, version, &request).map(|_| ())
}

/// Committed offsets, with and without those of open transactions.
fn fetch(s: &mut Session, label: &str) -> Result<(), Failure> {
    for require_stable in [false, true] {
        let topic = OffsetFetchRequestTopics {
            name: "consumed".into(),
            partition_indexes: vec![0, 1],
            ..Default::default()
        };
        let group = OffsetFetchRequestGroup {
            group_id: "processors".into(),
            topics: Some(vec![topic]),
            ..Default::default()
        };
        let request =
            OffsetFetchRequest { groups: vec![group], require_stable, ..Default::default() };
        s.call(&format!("{label}, stable {require_stable}"), 8, &request)?;
    }
    Ok(())
}
