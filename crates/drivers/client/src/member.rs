//! Member of a classic consumer group: membership, assignment, heartbeats and commits.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use chronik_protocol::{
    messages::{
        HeartbeatRequest, JoinGroupRequest, JoinGroupRequestProtocol, JoinGroupResponse,
        LeaveGroupRequest, MemberIdentity, SyncGroupRequest, SyncGroupRequestAssignment,
    },
    records::{
        ConsumerProtocolAssignment, ConsumerProtocolSubscription, ConsumerProtocolTopicPartition,
        decode_consumer_protocol, encode_versioned,
    },
};
use chronik_types::ErrorCode;
use tokio::task::JoinHandle;

use crate::{
    assignor,
    client::{Client, Topics},
    connection::Connection,
    error::{Error, Rejection},
    groups::{GroupOffsets, assigned},
    metadata::PartitionName,
    retry::Retry,
    routing::Results,
};

/// The coordinator removes a member this long after its last heartbeat.
const SESSION_TIMEOUT: Duration = Duration::from_secs(45);
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(3);
/// The coordinator waits this long for members during a rebalance.
const REBALANCE_TIMEOUT: Duration = Duration::from_secs(60);
const PROTOCOL_TYPE: &str = "consumer";
/// Version of subscriptions and assignments; the range strategy needs no later one.
const CONSUMER_PROTOCOL_VERSION: i16 = 0;
/// The leader of a group looks for new partitions at every so many heartbeats.
const HEARTBEATS_PER_CHECK: u64 = 3;

/// The number of partitions of each topic.
type PartitionCounts = BTreeMap<String, i32>;

/// What a commit says about its consumer. The default is that of one which assigns its partitions itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Generation {
    /// The name of the member in the group.
    pub member_id: String,
    /// It grows by one with each rebalance.
    pub id: i32,
}

impl Default for Generation {
    fn default() -> Self {
        Self { member_id: String::new(), id: -1 }
    }
}

/// A member of a consumer group.
pub struct Member {
    /// The subscription of the next [`Member::join`].
    pub topics: Vec<String>,
    /// The session timeout of the next [`Member::join`]. If the cluster forbids it, Kafka's default replaces it.
    pub session_timeout: Duration,
    client: Client,
    group: String,
    member_id: String,
    generation: i32,
    /// What this member has divided as the leader of the group; otherwise empty.
    divided: PartitionCounts,
    /// Ends when the member must join again.
    heartbeats: Option<JoinHandle<()>>,
}

impl Member {
    /// A member that subscribes to these topics. It is not part of the group before [`Member::join`].
    #[must_use]
    pub fn new(client: &Client, group: &str, topics: Vec<String>) -> Self {
        Self {
            client: client.with_own_connections(),
            group: group.to_owned(),
            topics,
            session_timeout: SESSION_TIMEOUT,
            member_id: String::new(),
            generation: -1,
            divided: PartitionCounts::new(),
            heartbeats: None,
        }
    }

    /// Joins the group, for the first time or after a rebalance. Returns the assigned partitions.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn join(&mut self) -> Result<Vec<PartitionName>, Error> {
        self.stop_heartbeats();
        let mut retry = Retry::new(self.client.env(), self.client.timeout());
        loop {
            let error = match self.try_to_join().await {
                Ok(partitions) => {
                    self.start_heartbeats();
                    return Ok(partitions);
                }
                Err(error) => error,
            };
            match error.code() {
                // The coordinator has assigned the ID with which the member must join.
                Some(ErrorCode::MemberIdRequired) => continue,
                Some(ErrorCode::InvalidSessionTimeout)
                    if self.session_timeout != SESSION_TIMEOUT =>
                {
                    self.session_timeout = SESSION_TIMEOUT;
                }
                Some(ErrorCode::UnknownMemberId) => self.member_id.clear(),
                Some(ErrorCode::RebalanceInProgress | ErrorCode::IllegalGeneration) => {}
                _ if error.is_retriable() => {}
                _ => return Err(error),
            }
            if !retry.pause().await {
                return Err(error);
            }
        }
    }

    async fn try_to_join(&mut self) -> Result<Vec<PartitionName>, Error> {
        let coordinator = self.client.coordinator(&self.group).await?;
        let subscription = ConsumerProtocolSubscription {
            topics: self.topics.iter().map(|topic| topic.as_str().into()).collect(),
            ..Default::default()
        };
        let metadata = encode_versioned(&subscription, CONSUMER_PROTOCOL_VERSION)
            .map_err(|error| Error::Encode { api: "JoinGroup", error })?;
        let request = JoinGroupRequest {
            group_id: self.group.clone().into(),
            session_timeout_ms: self.session_timeout.as_millis() as i32,
            rebalance_timeout_ms: REBALANCE_TIMEOUT.as_millis() as i32,
            member_id: self.member_id.clone().into(),
            protocol_type: PROTOCOL_TYPE.into(),
            protocols: vec![JoinGroupRequestProtocol {
                name: assignor::NAME.into(),
                metadata: metadata.to_vec().into(),
            }],
            ..Default::default()
        };
        let reply = coordinator.call_up_to(i16::MAX, &request, REBALANCE_TIMEOUT).await?;
        let joined = reply.decode()?;
        if !joined.member_id.is_empty() {
            self.member_id = joined.member_id.to_string();
        }
        self.check(joined.error_code)?;
        self.generation = joined.generation_id;
        self.divided.clear();
        let is_leader = joined.leader == joined.member_id && !joined.skip_assignment;
        let assignments = if is_leader { self.assign(&joined).await? } else { Vec::new() };
        self.sync(&coordinator, assignments).await
    }

    /// As leader of the group, assigns the partitions of all topics that members subscribe to.
    async fn assign(
        &mut self,
        joined: &JoinGroupResponse<'_>,
    ) -> Result<Vec<SyncGroupRequestAssignment<'static>>, Error> {
        let mut subscriptions = BTreeMap::new();
        for member in &joined.members {
            let decoded =
                decode_consumer_protocol::<ConsumerProtocolSubscription<'_>>(&member.metadata);
            let topics = decoded.map(|found| found.topics).unwrap_or_default();
            subscriptions.insert(member.member_id.to_string(), topics);
        }
        let subscriptions: BTreeMap<&str, Vec<&str>> = subscriptions
            .iter()
            .map(|(member, topics)| (member.as_str(), topics.iter().map(|name| &**name).collect()))
            .collect();
        let names: BTreeSet<&str> = subscriptions.values().flatten().copied().collect();
        let names: Vec<&str> = names.into_iter().collect();
        self.divided = count_partitions(&self.client, &names).await?;
        let counts = self.divided.iter().map(|(topic, count)| (topic.as_str(), *count));
        let assigned = assignor::assign(&subscriptions, &counts.collect());
        let encoded = assigned.into_iter().map(|(member, topics)| {
            let partitions = topics.into_iter().map(|(topic, partitions)| {
                ConsumerProtocolTopicPartition { topic: topic.into(), partitions }
            });
            let assignment = ConsumerProtocolAssignment {
                assigned_partitions: partitions.collect(),
                user_data: None,
            };
            let assignment = encode_versioned(&assignment, CONSUMER_PROTOCOL_VERSION)
                .map_err(|error| Error::Encode { api: "SyncGroup", error })?;
            Ok(SyncGroupRequestAssignment {
                member_id: member.to_owned().into(),
                assignment: assignment.to_vec().into(),
            })
        });
        encoded.collect()
    }

    async fn sync(
        &self,
        coordinator: &Connection,
        assignments: Vec<SyncGroupRequestAssignment<'static>>,
    ) -> Result<Vec<PartitionName>, Error> {
        let request = SyncGroupRequest {
            group_id: self.group.clone().into(),
            generation_id: self.generation,
            member_id: self.member_id.clone().into(),
            protocol_type: Some(PROTOCOL_TYPE.into()),
            protocol_name: Some(assignor::NAME.into()),
            assignments,
            ..Default::default()
        };
        let reply = coordinator.call_up_to(i16::MAX, &request, REBALANCE_TIMEOUT).await?;
        let synced = reply.decode()?;
        self.check(synced.error_code)?;
        // A member without partitions receives an empty assignment.
        let assignment =
            decode_consumer_protocol::<ConsumerProtocolAssignment<'_>>(&synced.assignment);
        Ok(assignment.map(|found| assigned(&found)).unwrap_or_default())
    }

    fn check(&self, code: i16) -> Result<(), Error> {
        let about = || format!("group {}", self.group);
        Rejection::check(code, None).map_err(|rejection| rejection.about(about()))
    }

    fn start_heartbeats(&mut self) {
        let client = self.client.clone();
        let (group, member_id) = (self.group.clone(), self.member_id.clone());
        let generation_id = self.generation;
        let divided = self.divided.clone();
        let session_timeout = self.session_timeout;
        let mut confirmed_at = client.env().clock.monotonic();
        self.heartbeats = Some(tokio::spawn(async move {
            for count in 1.. {
                tokio::time::sleep(HEARTBEAT_INTERVAL).await;
                // The coordinator of a classic group does not know the topics, so the leader must start that rebalance.
                if count % HEARTBEATS_PER_CHECK == 0 && is_outdated(&client, &divided).await {
                    return;
                }

                let request = HeartbeatRequest {
                    group_id: group.as_str().into(),
                    generation_id,
                    member_id: member_id.as_str().into(),
                    ..Default::default()
                };
                let send = async {
                    Ok(client.coordinator(&group).await?.call(&request).await?.decode()?.error_code)
                };
                let code: Result<i16, Error> = send.await;
                let now = client.env().clock.monotonic();
                match code.map(|code| Rejection::check(code, None)) {
                    Ok(Ok(())) => confirmed_at = now,
                    Ok(Err(rejection)) if !rejection.code.is_retriable() => return,
                    // The coordinator has given the partitions to other members.
                    _ if now.since(confirmed_at) >= session_timeout => return,
                    _ => {}
                }
            }
        }));
    }

    fn stop_heartbeats(&mut self) {
        if let Some(heartbeats) = self.heartbeats.take() {
            heartbeats.abort();
        }
    }

    /// Completes when the group rebalances, or the session has expired. The caller commits its offsets and then joins again.
    pub async fn rebalance(&mut self) {
        if let Some(heartbeats) = &mut self.heartbeats {
            let _ = heartbeats.await;
            self.heartbeats = None;
        }
    }

    /// Requests the committed offsets of the group.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn committed_offsets(&self) -> Result<GroupOffsets, Error> {
        let groups = [self.group.clone()];
        let results = self.client.committed_offsets(&groups).await?;
        let found = results.into_iter().next().map(|(_, result)| result);
        let about = || format!("group {}", self.group);
        found.unwrap_or_else(|| Ok(GroupOffsets::new())).map_err(|error| error.about(about()))
    }

    /// Commits offsets.
    ///
    /// # Errors
    /// See [`Error`]. The results can contain further errors.
    pub async fn commit(
        &self,
        offsets: &GroupOffsets,
    ) -> Result<Results<PartitionName, ()>, Error> {
        self.client.commit_progress(&self.group, &self.generation(), offsets).await
    }

    /// The generation of the last [`Member::join`].
    #[must_use]
    pub fn generation(&self) -> Generation {
        Generation { member_id: self.member_id.clone(), id: self.generation }
    }

    /// Leaves the group, so that the other members receive its partitions immediately.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn leave(mut self) -> Result<(), Error> {
        self.stop_heartbeats();
        // A join that the caller has abandoned still occupies the usual connection.
        let coordinator = self.client.with_own_connections().coordinator(&self.group).await?;
        let group_id = self.group.clone().into();
        // Version 3 and later can remove several members.
        let request = match coordinator.version::<LeaveGroupRequest<'_>>(i16::MAX) >= Some(3) {
            true => LeaveGroupRequest {
                group_id,
                members: vec![MemberIdentity {
                    member_id: self.member_id.clone().into(),
                    ..Default::default()
                }],
                ..Default::default()
            },
            false => LeaveGroupRequest {
                group_id,
                member_id: self.member_id.clone().into(),
                ..Default::default()
            },
        };
        let reply = coordinator.call(&request).await?;
        let code = reply.decode()?.error_code;
        self.check(code)
    }
}

async fn count_partitions(client: &Client, topics: &[&str]) -> Result<PartitionCounts, Error> {
    let metadata = client.metadata(Topics::Named(topics)).await?;
    let counts =
        metadata.topics.iter().map(|topic| (topic.name.to_string(), topic.partitions.len() as i32));
    Ok(counts.collect())
}

/// Whether a topic is known to have another number of partitions now.
async fn is_outdated(client: &Client, divided: &PartitionCounts) -> bool {
    let topics = Vec::from_iter(divided.keys().map(String::as_str));
    !topics.is_empty()
        && count_partitions(client, &topics).await.is_ok_and(|counts| counts != *divided)
}

impl Drop for Member {
    fn drop(&mut self) {
        self.stop_heartbeats();
    }
}
