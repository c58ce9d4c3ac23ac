//! Preparations of the scenarios, whose responses are not compared.

use std::borrow::Cow;
use std::thread;
use std::time::Duration;

use chronik_protocol::api::ApiKey;
use chronik_protocol::codec::Records;
use chronik_protocol::messages::*;
use chronik_types::Uuid;

use crate::session::{Failure, Session};

/// Maximum number of attempts when waiting for a state.
const ATTEMPTS: usize = 500;
/// Pause between two attempts.
const PAUSE: Duration = Duration::from_millis(20);

/// All served versions of an API.
pub fn versions(key: ApiKey) -> impl Iterator<Item = i16> + Clone {
    key.api().min..=key.api().max
}

/// The first and the last version, and those where the wire form changes between them.
pub fn ends(key: ApiKey) -> Vec<i16> {
    let api = key.api();
    let mut versions = vec![api.min, api.max];
    versions.extend(api.flexible_from.filter(|at| api.supports(*at)));
    versions.sort_unstable();
    versions.dedup();
    versions
}

/// A text as part of a step's label: its beginning and its length.
pub fn brief(text: &str) -> String {
    let start: String = text.chars().take(12).collect();
    format!("{start:?} of {}", text.len())
}

/// Names as a list of a request.
pub fn names(names: &[&str]) -> Vec<Cow<'static, str>> {
    names.iter().map(|name| (*name).to_owned().into()).collect()
}

/// Creates a topic and waits until its partitions are writable.
pub fn topic(
    s: &mut Session,
    name: &str,
    partitions: i32,
    configs: &[(&str, &str)],
) -> Result<Uuid, Failure> {
    let configs = configs
        .iter()
        .map(|(name, value)| CreatableTopicConfig {
            name: (*name).into(),
            value: Some((*value).into()),
        })
        .collect();
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: partitions,
        replication_factor: 1,
        configs,
        ..Default::default()
    };
    let request = CreateTopicsRequest { topics: vec![topic], ..Default::default() };
    let reply = s.prepare(7, &request)?;
    let response = reply.read::<CreateTopicsRequest<'_>>()?;
    let result = response.topics.first().ok_or(Failure::NoResponse)?;
    if result.error_code != 0 {
        return Err(Failure::Preparation(format!(
            "creating {name}: {} {:?}",
            result.error_code, result.error_message
        )));
    }
    let id = result.topic_id;
    s.masks.add_topic(id, name);
    await_partitions(s, name, partitions)?;
    Ok(id)
}

/// The ID of a topic; an unused ID if it does not exist.
pub fn topic_id(s: &mut Session, name: &str) -> Result<Uuid, Failure> {
    if name.is_empty() {
        return Ok(Uuid::ZERO);
    }
    let reply = s.prepare(12, &metadata_of(name, false))?;
    let response = reply.read::<MetadataRequest<'_>>()?;
    let id = response.topics.first().ok_or(Failure::NoResponse)?.topic_id;
    if id == Uuid::ZERO {
        return Ok(Uuid([7; 16]));
    }
    s.masks.add_topic(id, name);
    Ok(id)
}

/// Waits until every partition of a topic has a leader that accepts requests.
pub fn await_partitions(s: &mut Session, name: &str, partitions: i32) -> Result<(), Failure> {
    until(s, &format!("{name} has {partitions} partitions"), |s| {
        let reply = s.prepare(12, &metadata_of(name, false))?;
        let response = reply.read::<MetadataRequest<'_>>()?;
        let led = response.topics.first().is_some_and(|topic| {
            i32::try_from(topic.partitions.len()) == Ok(partitions)
                && topic.partitions.iter().all(|p| p.error_code == 0)
        });
        Ok(led && leads(s, name, partitions)?)
    })
}

fn leads(s: &mut Session, name: &str, partitions: i32) -> Result<bool, Failure> {
    let partitions = (0..partitions)
        .map(|partition_index| ListOffsetsPartition {
            partition_index,
            timestamp: -1,
            ..Default::default()
        })
        .collect();
    let topics = vec![ListOffsetsTopic { name: name.into(), partitions }];
    let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
    let reply = s.prepare(7, &request)?;
    let response = reply.read::<ListOffsetsRequest<'_>>()?;
    Ok(response.topics.iter().all(|topic| topic.partitions.iter().all(|p| p.error_code == 0)))
}

/// Waits until a topic is deleted.
pub fn await_no_topic(s: &mut Session, name: &str) -> Result<(), Failure> {
    until(s, &format!("{name} is gone"), |s| {
        let reply = s.prepare(12, &metadata_of(name, false))?;
        let response = reply.read::<MetadataRequest<'_>>()?;
        Ok(response.topics.iter().all(|topic| topic.error_code == 3))
    })
}

/// A metadata request for one topic.
pub fn metadata_of(name: &str, create: bool) -> MetadataRequest<'_> {
    let topic = MetadataRequestTopic { name: Some(name.into()), ..Default::default() };
    MetadataRequest {
        topics: Some(vec![topic]),
        allow_auto_topic_creation: create,
        ..Default::default()
    }
}

/// Waits until the coordinator of a group is available.
pub fn coordinator(s: &mut Session, group: &str) -> Result<(), Failure> {
    until(s, &format!("{group} has a coordinator"), |s| {
        let find =
            FindCoordinatorRequest { coordinator_keys: vec![group.into()], ..Default::default() };
        let reply = s.prepare(4, &find)?;
        let response = reply.read::<FindCoordinatorRequest<'_>>()?;
        if response.coordinators.iter().any(|found| found.error_code != 0) {
            return Ok(false);
        }
        let heartbeat = HeartbeatRequest {
            group_id: group.into(),
            generation_id: 1,
            member_id: "no-such-member".into(),
            group_instance_id: None,
        };
        let reply = s.prepare(4, &heartbeat)?;
        let error = reply.read::<HeartbeatRequest<'_>>()?.error_code;
        Ok(!(14..=16).contains(&error))
    })
}

/// Waits until the coordinator of all transactional IDs is available. There is one, because the topic has one partition.
pub fn transaction_coordinator(s: &mut Session) -> Result<(), Failure> {
    producer_ids(s)?;
    until(s, "transactions have a coordinator", |s| {
        let find = FindCoordinatorRequest {
            key_type: 1,
            coordinator_keys: vec!["any".into()],
            ..Default::default()
        };
        let reply = s.prepare(4, &find)?;
        let response = reply.read::<FindCoordinatorRequest<'_>>()?;
        if response.coordinators.iter().any(|found| found.error_code != 0) {
            return Ok(false);
        }
        let reply = s.prepare(0, &super::transactions::describe(&["any"]))?;
        let response = reply.read::<DescribeTransactionsRequest<'_>>()?;
        Ok(response.transaction_states.iter().all(|state| !(14..=16).contains(&state.error_code)))
    })
}

/// Waits until producer IDs are available: a new Kafka broker must request a block first.
pub fn producer_ids(s: &mut Session) -> Result<(), Failure> {
    until(s, "producer ids are given out", |s| {
        let request = InitProducerIdRequest { transactional_id: None, ..Default::default() };
        let reply = s.prepare(4, &request)?;
        Ok(reply.read::<InitProducerIdRequest<'_>>()?.error_code == 0)
    })
}

/// Appends one batch.
pub fn produce(s: &mut Session, topic: &str, partition: i32, batch: &[u8]) -> Result<(), Failure> {
    let reply = s.prepare(9, &produce_request(topic, partition, batch))?;
    let response = reply.read::<ProduceRequest<'_>>()?;
    let result = response
        .responses
        .first()
        .and_then(|topic| topic.partition_responses.first())
        .ok_or(Failure::NoResponse)?;
    match result.error_code {
        0 => Ok(()),
        code => Err(Failure::Preparation(format!(
            "producing to {topic}: {code} {:?}",
            result.error_message
        ))),
    }
}

/// One batch for one partition, acknowledged by all.
pub fn produce_request<'a>(topic: &'a str, partition: i32, batch: &'a [u8]) -> ProduceRequest<'a> {
    let data = PartitionProduceData { index: partition, records: Records::Borrowed(batch) };
    ProduceRequest {
        transactional_id: None,
        acks: -1,
        timeout_ms: 5000,
        topic_data: vec![TopicProduceData {
            name: topic.into(),
            partition_data: vec![data],
            ..Default::default()
        }],
    }
}

/// Repeats a request until `state` is reached.
pub fn until(
    s: &mut Session,
    what: &str,
    mut state: impl FnMut(&mut Session) -> Result<bool, Failure>,
) -> Result<(), Failure> {
    for _ in 0..ATTEMPTS {
        if state(s)? {
            return Ok(());
        }
        thread::sleep(PAUSE);
    }
    Err(Failure::Preparation(format!("waited in vain until {what}")))
}
