//! Changes of topics.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use chronik_client::{Client, Connection, Error, PartitionName, Rejection, Reply, Results};
use chronik_protocol::messages::{
    CreatableTopic, CreatableTopicConfig, CreatePartitionsRequest, CreatePartitionsTopic,
    CreateTopicsRequest, DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
    DeleteTopicState, DeleteTopicsRequest,
};
use chronik_types::ErrorCode;

use crate::{
    Result,
    lookup::{Lookup, Unchecked},
    settings::{self, Target},
    undo,
};

/// A broker ends the closing of a topic after 20 s.
const CLOSING_TIME: Duration = Duration::from_secs(30);
/// A new cluster waits 30 s for further brokers.
const BROKERS_WAIT: Duration = Duration::from_secs(32);
const POLL: Duration = Duration::from_millis(250);
/// Selects the default of the cluster.
const DEFAULT: i16 = -1;
/// The first version of DeleteTopics with one structure for each topic.
const WITH_STATES: i16 = 6;

/// A topic to create. Without a value, the default of the cluster applies.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewTopic {
    /// The name.
    pub name: String,
    /// The number of partitions.
    pub partitions: Option<i32>,
    /// The number of replicas.
    pub replicas: Option<i16>,
    /// Keys with their values.
    pub configs: Vec<(String, String)>,
}

/// The partitions and replicas of a created topic; `None` before Kafka 2.4.
pub type Shape = Option<(i32, i16)>;

/// Creates topics. Returns the result of each, in their order.
pub async fn create_topics(
    client: &Client,
    topics: &[NewTopic],
    validate_only: bool,
) -> Result<Vec<Result<Shape, Rejection>>> {
    let creatable = |topic: &NewTopic| CreatableTopic {
        name: topic.name.clone().into(),
        num_partitions: topic.partitions.unwrap_or(DEFAULT.into()),
        replication_factor: topic.replicas.unwrap_or(DEFAULT),
        configs: topic
            .configs
            .iter()
            .map(|(key, value)| CreatableTopicConfig {
                name: key.clone().into(),
                value: Some(value.clone().into()),
            })
            .collect(),
        ..Default::default()
    };
    let request = CreateTopicsRequest {
        topics: topics.iter().map(creatable).collect(),
        timeout_ms: client.timeout_ms(),
        validate_only,
    };
    let reply = send_until_accepted(client, &request).await?;
    let response = reply.decode()?;
    let result = |topic: &NewTopic| {
        let result = response.topics.iter().find(|result| result.name == topic.name.as_str());
        let result = result.ok_or(ErrorCode::UnknownServerError)?;
        Rejection::check(result.error_code, result.error_message.as_deref())?;
        let shape = (result.num_partitions, result.replication_factor);
        Ok(Some(shape).filter(|(partitions, replicas)| *partitions > 0 && *replicas > 0))
    };
    Ok(topics.iter().map(result).collect())
}

/// Repeats a request that the controller has postponed as a whole.
async fn send_until_accepted<'m>(
    client: &Client,
    request: &CreateTopicsRequest<'m>,
) -> Result<Reply<CreateTopicsRequest<'m>>> {
    let mut wait = std::pin::pin!(tokio::time::sleep(BROKERS_WAIT));
    loop {
        let reply = client.call_controller(request).await?;
        let is_postponed = {
            let results = reply.decode()?.topics;
            let postponed = ErrorCode::NotController.code();
            !results.is_empty() && results.iter().all(|result| result.error_code == postponed)
        };
        if !is_postponed || tokio::time::timeout(POLL, &mut wait).await.is_ok() {
            return Ok(reply);
        }
    }
}

/// What the first write to a missing topic would do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AutomaticCreation {
    /// It fails, because the brokers create no topics.
    Disabled,
    /// It creates the topic.
    Possible {
        /// The number of its partitions.
        partitions: usize,
    },
}

/// Checks the automatic creation of a topic without making it.
///
/// # Errors
/// The controller would refuse the topic.
pub async fn check_automatic_creation(
    client: &Client,
    name: &str,
    unchecked: &mut Unchecked,
) -> Result<AutomaticCreation> {
    const IS_ENABLED: &str = "auto.create.topics.enable";

    let of_broker = settings::of_any_broker(client, Some(&[IS_ENABLED])).await;
    let of_broker = of_broker.or_note("whether the brokers create missing topics", unchecked);
    let value = of_broker.as_deref().and_then(|all| settings::value(all, IS_ENABLED));
    if value.is_some_and(|value| value.eq_ignore_ascii_case("false")) {
        return Ok(AutomaticCreation::Disabled);
    }

    let topic = NewTopic { name: name.to_owned(), ..NewTopic::default() };
    let checked = create_topics(client, &[topic], true).await?.pop().transpose();
    let shape = checked.map_err(|rejection| rejection.about(format!("topic {name}")))?;

    // The response lacks the number without the right to describe the settings of the topic.
    let partitions = match shape.flatten() {
        Some((partitions, _)) => Lookup::Known(usize::try_from(partitions).unwrap_or(1)),
        None => Lookup::Unavailable("the cluster does not tell it, so 1 is assumed".to_owned()),
    };
    let partitions = partitions.or_note("the number of partitions", unchecked).unwrap_or(1);
    Ok(AutomaticCreation::Possible { partitions })
}

/// Creates one topic.
pub async fn create_topic(client: &Client, topic: NewTopic) -> Result<()> {
    let about = format!("topic {}", topic.name);
    for result in create_topics(client, &[topic], false).await? {
        result.map_err(|rejection| rejection.about(about.as_str()))?;
    }
    Ok(())
}

/// Deletes topics. Returns the result of each.
pub async fn delete_topics(client: &Client, names: &[String]) -> Result<Vec<(String, Result<()>)>> {
    let mut results = request_deletion(client, names).await?;

    // The deletion of a topic with a backup waits for its last upload, which can take longer than the request.
    let is_late = |result: &Result<()>| {
        result.as_ref().is_err_and(|error| error.code() == Some(ErrorCode::RequestTimedOut))
    };
    let late: Vec<&str> =
        results.iter().filter(|(_, result)| is_late(result)).map(|(name, _)| &**name).collect();
    if late.is_empty() {
        return Ok(results);
    }
    let Lookup::Known(gone) =
        Lookup::within(CLOSING_TIME, async { wait_for_closing(client, &late).await.into() }).await
    else {
        return Ok(results);
    };

    for (_, result) in results.iter_mut().filter(|(name, _)| gone.contains(name)) {
        *result = Ok(());
    }
    Ok(results)
}

/// Waits until those of the topics that have a backup are deleted, and returns them.
async fn wait_for_closing(client: &Client, names: &[&str]) -> Result<BTreeSet<String>> {
    let before = undo::deletions(client, Some(names)).await?;
    let known: BTreeSet<&str> = before.deleted.iter().map(|topic| &*topic.id).collect();
    let mut gone = BTreeSet::new();
    while !before.saved.is_subset(&gone) {
        tokio::time::sleep(POLL).await;
        // A producer can have created the name again, so only a new entry in this list shows the deletion.
        let deleted = undo::deletions(client, Some(names)).await?.deleted;
        gone.extend(
            deleted
                .into_iter()
                .filter(|topic| !known.contains(&*topic.id))
                .map(|topic| topic.topic),
        );
    }
    Ok(gone)
}

/// Deletes a topic that this program has created for a test, although the default of the cluster can protect it.
///
/// # Errors
/// See [`Error`].
pub async fn delete_temporary_topic(client: &Client, name: &str) -> Result<()> {
    if undo::deletions(client, Some(&[name])).await?.protected.contains(name) {
        let unprotected = [("deletion.protection".to_owned(), Some("false".to_owned()))];
        settings::alter(client, &Target::Topic(name.to_owned()), &unprotected, false).await?;
    }
    delete_topics(client, &[name.to_owned()]).await?.into_iter().try_for_each(|(_, result)| result)
}

async fn request_deletion(client: &Client, names: &[String]) -> Result<Vec<(String, Result<()>)>> {
    let connection = client.controller().await?;
    let has_states = connection.version::<DeleteTopicsRequest<'_>>(i16::MAX) >= Some(WITH_STATES);
    let names = || names.iter().map(|name| name.as_str().into());
    let state = |name| DeleteTopicState { name: Some(name), ..Default::default() };
    let request = DeleteTopicsRequest {
        topics: if has_states { names().map(state).collect() } else { Vec::new() },
        topic_names: if has_states { Vec::new() } else { names().collect() },
        timeout_ms: client.timeout_ms(),
    };
    let reply = connection.call_up_to(i16::MAX, &request, client.timeout()).await?;
    let response = reply.decode()?;
    let results = response.responses.iter().map(|result| {
        let name = result.name.as_deref().unwrap_or_default().to_owned();
        let check = Rejection::check(result.error_code, result.error_message.as_deref());
        let result = check.map_err(|rejection| rejection.about(format!("topic {name}")));
        (name, result)
    });
    Ok(results.collect())
}

/// Increases the number of partitions.
pub async fn add_partitions(
    client: &Client,
    topic: &str,
    count: i32,
    validate_only: bool,
) -> Result<()> {
    let request = CreatePartitionsRequest {
        topics: vec![CreatePartitionsTopic { name: topic.into(), count, assignments: None }],
        timeout_ms: client.timeout_ms(),
        validate_only,
    };
    let reply = client.call_controller(&request).await?;
    for result in &reply.decode()?.results {
        Rejection::check(result.error_code, result.error_message.as_deref())
            .map_err(|rejection| rejection.about(format!("topic {topic}")))?;
    }
    Ok(())
}

/// Deletes the records before these offsets.
///
/// # Errors
/// See [`Error`]. The results can contain further errors.
pub async fn trim(
    client: &Client,
    ends: Vec<(PartitionName, i64)>,
) -> Result<Results<PartitionName, ()>> {
    client.call_leaders(ends, request_trim).await
}

async fn request_trim(
    leader: Connection,
    ends: Vec<(PartitionName, i64)>,
) -> Result<Results<PartitionName, ()>, Error> {
    let mut topics: BTreeMap<Arc<str>, Vec<DeleteRecordsPartition>> = BTreeMap::new();
    for (name, offset) in ends {
        let partition = DeleteRecordsPartition { partition_index: name.partition, offset };
        topics.entry(name.topic).or_default().push(partition);
    }
    let topics = topics.iter().map(|(name, partitions)| DeleteRecordsTopic {
        name: (&**name).into(),
        partitions: partitions.clone(),
    });
    let request = DeleteRecordsRequest { topics: topics.collect(), timeout_ms: 10_000 };
    let reply = leader.call(&request).await?;
    let mut results = Vec::new();
    for topic in &reply.decode()?.topics {
        for one in &topic.partitions {
            let partition = PartitionName::new(&*topic.name, one.partition_index);
            results.push((partition, Rejection::check(one.error_code, None)));
        }
    }
    Ok(results)
}
