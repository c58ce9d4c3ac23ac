//! Membership in a share group: heartbeats in the background, which return the assignment.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use chronik_protocol::messages::ShareGroupHeartbeatRequest;
use chronik_types::{ErrorCode, TopicId};
use tokio::{sync::watch, task::JoinSet};

use super::{PartitionKey, is_lasting};
use crate::{
    client::Client,
    connection::Connection,
    error::{Error, Rejection},
    retry::Retry,
    tasks::join_next,
};

const JOIN_EPOCH: i32 = 0;
const LEAVE_EPOCH: i32 = -1;
/// The first pause of a member without partitions, and after an error. It grows to the interval of the coordinator.
const PAUSE_MIN: Duration = Duration::from_millis(50);
/// The longest pause after an error.
const ERROR_PAUSE_MAX: Duration = Duration::from_secs(1);

pub(super) type Assignment = BTreeSet<PartitionKey>;

/// The identity and the subscription of a member, which never change.
pub(super) struct Member {
    pub group: String,
    pub id: String,
    pub topics: Vec<String>,
}

pub(super) struct Heartbeats {
    client: Client,
    member: Arc<Member>,
    assignment: watch::Receiver<Assignment>,
    /// Ends with a lasting error.
    task: JoinSet<Error>,
}

impl Heartbeats {
    /// Joins the group.
    pub async fn start(client: &Client, group: &str, topics: Vec<String>) -> Result<Self, Error> {
        let id = client.env().rng.uuid().to_string();
        let member = Arc::new(Member { group: group.to_owned(), id, topics });
        let (sender, assignment) = watch::channel(Assignment::new());
        let mut state = Sender::new(client, &member, JOIN_EPOCH, sender);

        let mut retry = Retry::new(client.env(), client.timeout());
        let interval = loop {
            match state.send().await {
                Err(error) if error.is_retriable() && retry.pause().await => {}
                result => break result?,
            }
        };

        let mut task = JoinSet::new();
        task.spawn(state.run(interval));
        Ok(Self { client: client.clone(), member, assignment, task })
    }

    pub fn member(&self) -> Arc<Member> {
        Arc::clone(&self.member)
    }

    pub fn assignment(&self) -> Assignment {
        self.assignment.borrow().clone()
    }

    /// Waits for a new assignment.
    pub async fn changed(&mut self) -> Result<(), Error> {
        if self.assignment.changed().await.is_ok() {
            return Ok(());
        }
        let ended = || Rejection::from(ErrorCode::InvalidRequest).about("the ended membership");
        Err(join_next(&mut self.task).await.unwrap_or_else(ended))
    }

    /// Leaves the group. After an error the membership expires.
    pub async fn leave(&mut self) {
        self.task.shutdown().await;
        let assignment = watch::Sender::default();
        let _ = Sender::new(&self.client, &self.member, LEAVE_EPOCH, assignment).send().await;
    }
}

struct Sender {
    client: Client,
    member: Arc<Member>,
    epoch: i32,
    assignment: watch::Sender<Assignment>,
    /// `None` at first and after an error.
    coordinator: Option<Connection>,
}

impl Sender {
    fn new(
        client: &Client,
        member: &Arc<Member>,
        epoch: i32,
        assignment: watch::Sender<Assignment>,
    ) -> Self {
        let client = client.clone();
        let member = Arc::clone(member);
        Self { client, member, epoch, assignment, coordinator: None }
    }

    async fn run(mut self, mut interval: Duration) -> Error {
        let mut backoff = PAUSE_MIN;
        loop {
            // The first partitions of a group are assigned after the initialization of their state.
            let pause = match &self.coordinator {
                None => backoff.min(ERROR_PAUSE_MAX),
                Some(_) if self.assignment.borrow().is_empty() => backoff.min(interval),
                Some(_) => {
                    backoff = PAUSE_MIN;
                    interval
                }
            };
            tokio::time::sleep(pause).await;
            backoff = (backoff * 3 / 2).min(interval);

            match self.send().await {
                Ok(next) => interval = next,
                Err(error) if self.epoch != JOIN_EPOCH && is_removal(&error) => {
                    self.epoch = JOIN_EPOCH;
                }
                Err(error) if is_lasting(&error) => return error,
                Err(_) => {}
            }
        }
    }

    /// Sends one heartbeat. Returns the time until the next one.
    async fn send(&mut self) -> Result<Duration, Error> {
        let Member { group, id, topics } = &*self.member;
        // After an error, a response can be lost. With the subscription, the coordinator repeats the assignment.
        let is_full = self.coordinator.is_none() && self.epoch != LEAVE_EPOCH;
        let coordinator = match self.coordinator.take() {
            Some(coordinator) => coordinator,
            None => self.client.coordinator(group).await?,
        };

        let request = ShareGroupHeartbeatRequest {
            group_id: group.as_str().into(),
            member_id: id.as_str().into(),
            member_epoch: self.epoch,
            subscribed_topic_names: is_full
                .then(|| topics.iter().map(|topic| topic.as_str().into()).collect()),
            ..Default::default()
        };
        let reply = coordinator.call(&request).await?;
        let response = reply.decode()?;

        let check = Rejection::check(response.error_code, response.error_message.as_deref());
        check.map_err(|mut rejection| {
            // A missing group would have been created.
            if rejection.code == ErrorCode::GroupIdNotFound && self.epoch == JOIN_EPOCH {
                rejection.code = ErrorCode::InconsistentGroupProtocol;
            }
            rejection.about(format!("group {group}"))
        })?;

        self.epoch = response.member_epoch;
        self.coordinator = Some(coordinator);
        if let Some(assignment) = &response.assignment {
            let partitions = assignment.topic_partitions.iter().flat_map(|topic| {
                topic.partitions.iter().map(|index| (TopicId(topic.topic_id), *index))
            });
            self.assignment.send_replace(partitions.collect());
        }

        let interval = u64::try_from(response.heartbeat_interval_ms).unwrap_or(0);
        Ok(Duration::from_millis(interval).max(PAUSE_MIN))
    }
}

/// Whether the member must join again.
fn is_removal(error: &Error) -> bool {
    matches!(
        error.code(),
        Some(
            ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch | ErrorCode::GroupIdNotFound
        )
    )
}
