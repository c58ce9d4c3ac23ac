//! Produce requests of the clients of the schema registry. Their records are not in the history.

use chronik_protocol::batch::BatchBuilder;
use chronik_protocol::codec::Records;
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::{PartitionProduceData, ProduceRequest, TopicProduceData};
use chronik_types::ErrorCode;

use super::REQUEST_TIMEOUT;
use super::client::Client;
use crate::simulation::workload::note;

/// Sends a batch to the leader of a topic with one partition. Returns the code of the response.
pub async fn produce(
    client: &mut Client,
    topic: &str,
    transactional_id: Option<&str>,
    batch: BatchBuilder,
) -> Option<ErrorCode> {
    const VERSION: i16 = 13;
    let cluster = &mut client.cluster;
    // With old metadata, the request can reach a former leader.
    if cluster.topics.is_empty() || client.rng.chance(0.5) {
        cluster.refresh().await;
    }
    let tp = cluster.partition_of(topic)?;
    let bytes = batch.build().expect("is not empty");
    let partition = PartitionProduceData { index: 0, records: Records::Borrowed(&bytes) };
    let request = ProduceRequest {
        transactional_id: transactional_id.map(Into::into),
        acks: -1,
        timeout_ms: 2_000,
        topic_data: vec![TopicProduceData {
            name: "".into(),
            topic_id: tp.topic_id.0,
            partition_data: vec![partition],
        }],
    };
    let leader = cluster.leader(tp)?;
    let frame = cluster.call(leader, VERSION, &request, REQUEST_TIMEOUT).await.ok()?;
    let (_, response) = decode_response::<ProduceRequest<'_>>(&frame, VERSION)
        .expect("the response to Produce is valid");
    let code = ErrorCode::from_code(response.responses[0].partition_responses[0].error_code);
    note(&client.name, format_args!("produces to {topic} at {leader}: {code:?}"));
    code
}
