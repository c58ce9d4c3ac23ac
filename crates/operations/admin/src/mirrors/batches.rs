//! Batches of one partition as its leader stores them.

use std::time::Duration;

use bytes::Bytes;
use chronik_client::{Client, Connection, PartitionName, Rejection};
use chronik_protocol::{
    codec::Records,
    messages::{FetchPartition, FetchRequest, FetchTopic},
};
use chronik_types::ErrorCode;

use crate::Result;

/// The position of the format version in a batch. The base offset, the length and the leader epoch precede it.
pub(super) const MAGIC_AT: usize = 16;
/// The last version of Fetch that identifies topics by name.
pub(super) const BY_NAME: i16 = 12;
/// The additional time for a broker that applies a quota.
const THROTTLE_MAX: Duration = Duration::from_secs(30);

/// The batches from the one with `offset` on, with markers and aborted records. The first is complete even if it is
/// larger than `max_bytes`; the last can be incomplete. A broker can also return nothing.
pub(super) async fn fetch(
    client: &Client,
    name: &PartitionName,
    offset: i64,
    max_bytes: i32,
) -> Result<Bytes> {
    let send = |leader: Connection, _| async move {
        let partition = FetchPartition {
            partition: name.partition,
            fetch_offset: offset,
            partition_max_bytes: max_bytes,
            ..Default::default()
        };
        let topic = FetchTopic {
            topic: (&*name.topic).into(),
            partitions: vec![partition],
            ..Default::default()
        };
        let request = FetchRequest { max_bytes, topics: vec![topic], ..Default::default() };

        let reply = leader.call_up_to(BY_NAME, &request, THROTTLE_MAX).await?;
        let response = reply.decode()?;
        let data = response.responses.first().and_then(|topic| topic.partitions.first());
        let bytes = match data.map(|data| &data.records) {
            Some(Records::Borrowed(bytes)) => reply.frame().slice_ref(bytes),
            _ => Bytes::new(),
        };
        let code = data.map_or(response.error_code, |data| data.error_code);
        Ok(vec![(name.clone(), Rejection::check(code, None).map(|()| bytes))])
    };

    let result = client.call_leaders(vec![(name.clone(), ())], send).await?.pop();
    let result = result.map_or(Err(ErrorCode::UnknownServerError.into()), |(_, result)| result);
    result.map_err(|rejection| rejection.about(name.to_string()))
}
