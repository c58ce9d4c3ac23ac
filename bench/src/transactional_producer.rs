//! Producer that writes transactions of one batch, with the protocol of new clients (KIP-890): the batch adds its
//! partition to the transaction, and EndTxn returns the identity for the next one.

use std::net::SocketAddr;
use std::time::Duration;

use chronik_client::Connection;
use chronik_protocol::batch::BatchBuilder;
use chronik_protocol::messages::{EndTxnRequest, InitProducerIdRequest};
use chronik_types::{ProducerEpoch, ProducerId};

use crate::cluster::{self, Leader};
use crate::failed::{Failed, Retries, check_code};
use crate::produce;

const INIT_PRODUCER_ID_VERSION: i16 = 5;
const END_TXN_VERSION: i16 = 5;

pub struct TransactionalProducer {
    transactional_id: String,
    topic: String,
    partition: usize,
    coordinator: Connection,
    leader: Connection,
    id: ProducerId,
    epoch: ProducerEpoch,
}

impl TransactionalProducer {
    /// The name of the topic is also a part of the transactional ID.
    pub async fn new(
        bootstrap: SocketAddr,
        leader: &Leader,
        topic: &str,
        partition: usize,
    ) -> Result<Self, Failed> {
        let transactional_id = format!("{topic}-{partition}");
        let coordinator =
            cluster::coordinator(bootstrap, cluster::TRANSACTION, &transactional_id).await?;
        let coordinator = cluster::connect(&coordinator.address).await?;
        let retries = Retries::new();
        let (id, epoch) = loop {
            match init_producer_id(&coordinator, &transactional_id).await {
                Ok(producer) => break producer,
                Err(error) => retries.after(error).await?,
            }
        };
        Ok(Self {
            transactional_id,
            topic: topic.to_owned(),
            partition,
            coordinator,
            leader: cluster::connect(&leader.address).await?,
            id,
            epoch,
        })
    }

    /// Writes a batch, and commits or aborts it.
    pub async fn write(
        &mut self,
        records: usize,
        value: &[u8],
        committed: bool,
    ) -> Result<(), Failed> {
        let mut builder = BatchBuilder::new().producer(self.id, self.epoch, 0).transactional();
        for _ in 0..records {
            builder.append(produce::now()?, None, Some(value), &[])?;
        }
        let batch = builder.build()?;
        let mut request = produce::request(&self.topic, self.partition, -1, &batch)?;
        request.transactional_id = Some(self.transactional_id.as_str().into());
        let request = self.leader.encode(produce::PRODUCE_VERSION, &request)?;
        // A broker can reject the batch until the previous transaction is complete.
        produce::write_with_retries(&self.leader, &request).await?;
        let request = EndTxnRequest {
            transactional_id: self.transactional_id.as_str().into(),
            producer_id: self.id.0,
            producer_epoch: self.epoch.0,
            committed,
        };
        let reply = self.coordinator.call_up_to(END_TXN_VERSION, &request, Duration::ZERO).await?;
        let response = reply.decode()?;
        check_code("EndTxn", response.error_code)?;
        self.id = ProducerId(response.producer_id);
        self.epoch = ProducerEpoch(response.producer_epoch);
        Ok(())
    }
}

/// Requests a new epoch. This ends a transaction of the previous one.
pub async fn init_producer_id(
    coordinator: &Connection,
    transactional_id: &str,
) -> Result<(ProducerId, ProducerEpoch), Failed> {
    let request = InitProducerIdRequest {
        transactional_id: Some(transactional_id.into()),
        transaction_timeout_ms: 60_000,
        ..Default::default()
    };
    let reply = coordinator.call_up_to(INIT_PRODUCER_ID_VERSION, &request, Duration::ZERO).await?;
    let response = reply.decode()?;
    check_code("InitProducerId", response.error_code)?;
    Ok((ProducerId(response.producer_id), ProducerEpoch(response.producer_epoch)))
}
