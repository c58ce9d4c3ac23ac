//! Check with a record: writing, reading and the clock of the broker.

use chronik_client::{
    Client, Fetched, PartitionName, Producer, ProducerOptions, Range, ReadOptions, Reader, Record,
};

use super::Report;
use crate::{
    context::Context,
    failure::{Failure, Result},
    topic::{NewTopic, create_topic, delete_temporary_topic},
};

/// Difference between the clocks that affects retention and searches by time.
const CLOCK_DIFFERENCE_MS: i64 = 2000;

pub(super) async fn check(
    context: &Context,
    client: &Client,
    report: &mut Report<'_>,
) -> Result<()> {
    context.confirm_change("Create a temporary topic.", false)?;
    let name = format!("chronik-doctor-{:x}", context.env.rng.u64());
    let topic = NewTopic {
        name: name.clone(),
        partitions: Some(1),
        configs: vec![("message.timestamp.type".to_owned(), "LogAppendTime".to_owned())],
        ..NewTopic::default()
    };
    if let Err(error) = create_topic(client, topic).await {
        let failure = Failure::from(error);
        let finding = format!("no topic can be created: {}", failure.message);
        return report.failed(finding, "See the log of the controller.");
    }
    let checked = write_and_read(context, client, &name, report).await;
    let deleted = delete_temporary_topic(client, &name).await;
    checked?;
    Ok(deleted?)
}

async fn write_and_read(
    context: &Context,
    client: &Client,
    topic: &str,
    report: &mut Report<'_>,
) -> Result<()> {
    let clock = &context.env.clock;
    let partition = PartitionName::new(topic, 0);
    let record =
        Record { timestamp: clock.wall(), value: Some("test".into()), ..Record::default() };
    let options =
        ProducerOptions { delivery_timeout: client.timeout(), ..ProducerOptions::default() };
    let mut producer = Producer::new(client, options).await?;
    let begin = clock.monotonic();
    producer.append(&partition, &record, ()).map_err(|error| Failure::other(error.to_string()))?;
    let acknowledged = producer.next().await.map(|acknowledgement| acknowledgement.result);
    if let Some(Err(rejection)) = acknowledged {
        let help = "`chronik cluster health` shows whether replicas are missing.";
        return report.failed(format!("a record cannot be written: {rejection}"), help);
    }
    let millis = clock.monotonic().since(begin).as_secs_f64() * 1000.0;
    let written = clock.wall();
    report.ok(format!("a record is written to all in-sync replicas in {millis:.1} ms"))?;
    let mut reader = Reader::new(
        client,
        vec![Range { partition, from: 0, end: Some(1) }],
        ReadOptions::default(),
    );
    let Some(Fetched::Records { records, .. }) = reader.next().await? else {
        return report.failed("the record cannot be read", "See the log of the broker.");
    };
    report.ok("the record can be read")?;
    let Some(read) = records.first() else { return Ok(()) };
    let difference = read.record.timestamp.millis_since(written);
    match difference.abs() > CLOCK_DIFFERENCE_MS {
        true => {
            let seconds = difference as f64 / 1000.0;
            let finding =
                format!("the clock of the broker differs by {seconds:.1} s from this machine");
            report.warning(
                finding,
                "Synchronize both with NTP: retention and searches by time use it.",
            )
        }
        false => report.ok("the clocks of the broker and this machine agree"),
    }
}
