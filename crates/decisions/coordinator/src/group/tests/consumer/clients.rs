//! Model of consumers with both protocols, for property tests. A client starts to read a partition at once, and
//! revokes one in a later step.

use std::collections::{BTreeMap, BTreeSet};

use chronik_protocol::messages::*;
use chronik_protocol::records::{ConsumerProtocolSubscription, decode_consumer_protocol};
use chronik_types::{ErrorCode, TopicPartition};

use super::{heartbeat, join_heartbeat, list, listed};
use crate::group::JoinGroup;
use crate::group::tests::harness::{Event, Harness, join_request};

/// The subscriptions: names, and a pattern that only the consumer protocol has.
pub(super) const SUBSCRIPTIONS: [(&[&str], &str); 4] =
    [(&["t"], ""), (&["t", "u"], ""), (&["u", "v"], ""), (&[], "[tv]")];

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Protocol {
    #[default]
    Consumer,
    Eager,
    Cooperative,
}

/// The next request of a classic member.
#[derive(Clone, Debug, Default, PartialEq)]
enum Next {
    #[default]
    Join,
    /// With the members, if it is the group leader.
    Sync(Vec<JoinGroupResponseMember<'static>>),
    Heartbeat,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Client {
    /// Different for each process.
    pub name: String,
    pub protocol: Protocol,
    pub instance: Option<String>,
    pub subscription: usize,
    pub member: String,
    pub epoch: i32,
    /// The partitions that the client reads.
    pub owned: BTreeSet<TopicPartition>,
    assigned: BTreeSet<TopicPartition>,
    /// The subscription and the partitions of the last heartbeat, if it has succeeded.
    sent: Option<(usize, BTreeSet<TopicPartition>)>,
    next: Next,
}

impl Client {
    pub fn start(
        name: String,
        protocol: Protocol,
        instance: Option<String>,
        subscription: usize,
    ) -> Self {
        let member = if protocol == Protocol::Consumer { name.clone() } else { String::new() };
        Self { name, protocol, instance, subscription, member, ..Self::default() }
    }

    pub fn subscribe(&mut self, subscription: usize) {
        self.subscription = subscription;
        self.next = Next::Join;
    }

    /// Stops reading the partitions that are no longer assigned.
    pub fn revoke(&mut self) {
        if self.owned != self.assigned {
            self.owned.clone_from(&self.assigned);
            self.next = Next::Join;
        }
    }

    pub fn lose_partitions(&mut self) {
        self.owned.clear();
        self.assigned.clear();
    }

    /// Sends the next request, unless one is waiting. The caller passes the response to [`Self::receive`].
    pub fn poll(&mut self, harness: &mut Harness) -> Vec<Event> {
        if harness.clients.waiting.values().any(|name| *name == self.name) {
            return Vec::new();
        }
        let group_instance_id = self.instance.as_deref().map(Into::into);
        let group_id = "g".into();
        let generation_id = self.epoch;
        let member_id = self.member.as_str().into();
        match (self.protocol, self.next.clone()) {
            (Protocol::Consumer, _) => self.beat(harness),
            (_, Next::Join) => self.join(harness),
            (_, Next::Sync(members)) => {
                let assignments = assign(harness, &members);
                let request = SyncGroupRequest {
                    group_id,
                    generation_id,
                    member_id,
                    group_instance_id,
                    assignments,
                    ..Default::default()
                };
                harness.send(&self.name, 3, &request)
            }
            (_, Next::Heartbeat) => harness.send(
                &self.name,
                4,
                &HeartbeatRequest { group_id, generation_id, member_id, group_instance_id },
            ),
        }
    }

    fn beat(&mut self, harness: &mut Harness) -> Vec<Event> {
        let (topics, pattern) = SUBSCRIPTIONS[self.subscription];
        let mut request = heartbeat(&self.member, self.epoch);
        let sent = self.sent.take();
        if sent.as_ref().is_none_or(|(subscription, _)| *subscription != self.subscription) {
            request = ConsumerGroupHeartbeatRequest {
                member_epoch: self.epoch,
                topic_partitions: None,
                ..join_heartbeat(&self.member, topics)
            };
            request.subscribed_topic_regex = Some(pattern.into());
        }
        if sent.is_none_or(|(_, owned)| owned != self.owned) {
            request.topic_partitions = Some(list(&Vec::from_iter(self.owned.clone())));
        }
        request.instance_id = self.instance.as_deref().map(Into::into);
        harness.beat(&self.name, &request)
    }

    fn join(&mut self, harness: &mut Harness) -> Vec<Event> {
        if self.protocol == Protocol::Eager {
            self.lose_partitions();
        }
        let mut request = join_request("g", &self.member, &[("assignor", &[])]);
        let owned = Vec::from_iter(self.owned.clone());
        request.protocols[0].metadata =
            harness.classic_subscription(SUBSCRIPTIONS[self.subscription].0, &owned).into();
        request.group_instance_id = self.instance.as_deref().map(Into::into);
        let member_uuid = harness.uuid();
        harness.send(&self.name, 9, &JoinGroup { request: &request, member_uuid })
    }

    /// Stops the client in an orderly way.
    pub fn leave(&mut self, harness: &mut Harness) -> Vec<Event> {
        self.lose_partitions();
        if self.protocol == Protocol::Consumer {
            let mut request =
                heartbeat(&self.member, if self.instance.is_some() { -2 } else { -1 });
            request.instance_id = self.instance.as_deref().map(Into::into);
            return harness.beat("leaving", &request);
        }
        let request = LeaveGroupRequest {
            group_id: "g".into(),
            member_id: self.member.as_str().into(),
            ..Default::default()
        };
        if self.instance.is_some() { Vec::new() } else { harness.send("leaving", 2, &request) }
    }

    pub fn receive(&mut self, harness: &Harness, event: &Event) {
        let code = |code| ErrorCode::from_code(code).unwrap();
        let error = if let Some(crate::group::HeartbeatOutcome::Response(response, _)) =
            event.response()
        {
            if response.error_code == 0 {
                assert!(
                    response.member_epoch >= self.epoch,
                    "{response:?} after epoch {}",
                    self.epoch
                );
                self.epoch = response.member_epoch;
                self.sent = Some((self.subscription, self.owned.clone()));
                response
                    .assignment
                    .iter()
                    .for_each(|one| self.assign(listed(&one.topic_partitions)));
            }
            code(response.error_code)
        } else if let Some(response) = event.response::<JoinGroupResponse<'static>>() {
            if [ErrorCode::None, ErrorCode::MemberIdRequired].contains(&code(response.error_code)) {
                self.member = response.member_id.to_string();
            }
            if response.error_code == 0 {
                let members = response.members.iter().filter(|_| !response.skip_assignment);
                self.epoch = response.generation_id;
                self.next = Next::Sync(members.cloned().collect());
            }
            code(response.error_code)
        } else if let Some(response) = event.response::<SyncGroupResponse<'static>>() {
            if response.error_code == 0 {
                self.assign(harness.decode_assignment(&response.assignment));
                self.next = Next::Heartbeat;
            }
            code(response.error_code)
        } else {
            code(event.response::<HeartbeatResponse>().unwrap().error_code)
        };
        self.handle_error(error);
    }

    fn assign(&mut self, partitions: Vec<TopicPartition>) {
        self.assigned = partitions.into_iter().collect();
        self.owned.extend(&self.assigned);
    }

    fn handle_error(&mut self, error: ErrorCode) {
        use ErrorCode::*;
        match error {
            None => return,
            MemberIdRequired | RebalanceInProgress | CoordinatorNotAvailable => {}
            UnknownMemberId | FencedInstanceId | FencedMemberEpoch | IllegalGeneration
            | GroupIdNotFound | UnreleasedInstanceId => {
                self.lose_partitions();
                self.epoch = 0;
                if self.protocol != Protocol::Consumer && error != IllegalGeneration {
                    self.member.clear();
                }
            }
            other => panic!("{self:?} got {other:?}"),
        }
        self.next = Next::Join;
    }
}

/// The assignment of a group leader: each partition stays with its owner, or goes to the first subscriber.
fn assign(
    harness: &Harness,
    members: &[JoinGroupResponseMember<'static>],
) -> Vec<SyncGroupRequestAssignment<'static>> {
    let sent: Vec<ConsumerProtocolSubscription<'_>> =
        members.iter().map(|member| decode_consumer_protocol(&member.metadata).unwrap()).collect();
    let mut owners = BTreeMap::new();
    for (index, subscription) in sent.iter().enumerate() {
        owners.extend(
            harness.by_id(&subscription.owned_partitions).into_iter().map(|one| (one, index)),
        );
    }
    let assignments =
        members.iter().zip(&sent).enumerate().map(|(index, (member, subscription))| {
            let subscribed = harness
                .image
                .partitions()
                .filter(|(topic, ..)| subscription.topics.iter().any(|name| **name == *topic.name));
            let partitions = subscribed
                .map(|(topic, partition, _)| TopicPartition { topic_id: topic.id, partition });
            let partitions: Vec<_> =
                partitions.filter(|one| *owners.entry(*one).or_insert(index) == index).collect();
            SyncGroupRequestAssignment {
                member_id: member.member_id.clone(),
                assignment: harness.classic_assignment(&partitions, &[]).into(),
            }
        });
    assignments.collect()
}
