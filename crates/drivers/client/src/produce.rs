//! Produce request to one leader.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use chronik_protocol::{
    codec::Records,
    messages::{PartitionProduceData, ProduceRequest, TopicProduceData},
};
use chronik_types::{Acks, Timestamp};

use crate::{
    connection::Connection,
    error::{Error, Rejection},
    metadata::PartitionName,
    routing::Results,
};

/// The last version of Produce that identifies topics by name.
const BY_NAME: i16 = 12;

/// What a leader says about records that it has stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Appended {
    /// The offset of the first record; `None` if the leader does not return it.
    pub offset: Option<i64>,
    /// The time that has replaced the timestamps of the records, in a topic with `LogAppendTime`.
    pub append_time: Option<Timestamp>,
    /// The time for which the leader reads no further request, because the client has exceeded a quota.
    pub throttle: Duration,
}

/// Sends one batch for each partition.
pub(crate) async fn produce(
    leader: Connection,
    batches: Vec<(PartitionName, Bytes)>,
    acks: Acks,
    timeout: Duration,
) -> Result<Results<PartitionName, Appended>, Error> {
    let mut topic_data: Vec<TopicProduceData<'_>> = Vec::new();
    for (name, batch) in &batches {
        let data = PartitionProduceData {
            index: name.partition,
            records: Records::Chunks(vec![batch.clone()]),
        };
        match topic_data.last_mut().filter(|topic| *topic.name == *name.topic) {
            Some(topic) => topic.partition_data.push(data),
            None => topic_data.push(TopicProduceData {
                name: (&*name.topic).into(),
                partition_data: vec![data],
                ..Default::default()
            }),
        }
    }
    let request = ProduceRequest {
        transactional_id: None,
        acks: match acks {
            Acks::None => 0,
            Acks::Leader => 1,
            Acks::All => -1,
        },
        timeout_ms: i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX),
        topic_data,
    };
    if acks == Acks::None {
        leader.send(BY_NAME, &request).await?;
        return Ok(batches.into_iter().map(|(name, _)| (name, Ok(Appended::default()))).collect());
    }
    let reply = leader.call_up_to(BY_NAME, &request, timeout).await?;
    let response = reply.decode()?;
    let throttle = Duration::from_millis(u64::try_from(response.throttle_time_ms).unwrap_or(0));
    let mut results = Vec::with_capacity(batches.len());
    for topic in &response.responses {
        let name: Arc<str> = (*topic.name).into();
        for one in &topic.partition_responses {
            let of_record = one
                .record_errors
                .first()
                .and_then(|error| error.batch_index_error_message.as_deref());
            let message = of_record.or(one.error_message.as_deref());
            let result = Rejection::check(one.error_code, message).map(|()| Appended {
                offset: Some(one.base_offset).filter(|offset| *offset >= 0),
                append_time: Some(one.log_append_time_ms).filter(|time| *time >= 0).map(Timestamp),
                throttle,
            });
            results.push((PartitionName::new(Arc::clone(&name), one.index), result));
        }
    }
    Ok(results)
}
