//! Consumer groups (KIP-848): heartbeats, descriptions and offsets.

use chronik_protocol::api::ApiKey;
use chronik_protocol::messages::*;
use chronik_types::Uuid;

use super::offsets::{commit, fetch_group};
use super::setup::{
    await_no_topic, await_partitions, brief, coordinator, names, topic, transaction_coordinator,
    until, versions,
};
use super::transactions::Producer;
use crate::session::{Failure, Session};

type Heartbeat = ConsumerGroupHeartbeatRequest<'static>;

/// A member, with what it has learned from its responses.
#[derive(Clone, Debug, Default)]
pub struct Consumer {
    pub group: String,
    pub id: String,
    pub epoch: i32,
    pub assigned: Vec<HeartbeatTopicPartitions>,
}

impl Consumer {
    pub fn new(group: &str, id: &str) -> Self {
        Self { group: group.to_owned(), id: id.to_owned(), ..Self::default() }
    }

    /// A heartbeat without optional fields.
    pub fn with_epoch(&self, member_epoch: i32) -> Heartbeat {
        let group_id = self.group.clone().into();
        let member_id = self.id.clone().into();
        Heartbeat { group_id, member_id, member_epoch, ..Default::default() }
    }

    /// Joins with the assignor `range`, whose result is defined for several members too.
    pub fn join(&self, topics: &[&str]) -> Heartbeat {
        Heartbeat {
            rebalance_timeout_ms: 300_000,
            subscribed_topic_names: Some(names(topics)),
            server_assignor: Some("range".into()),
            topic_partitions: Some(Vec::new()),
            ..self.with_epoch(0)
        }
    }

    /// A heartbeat that confirms the last assignment.
    pub fn confirm(&self) -> Heartbeat {
        Heartbeat { topic_partitions: Some(self.assigned.clone()), ..self.with_epoch(self.epoch) }
    }

    /// Sends a heartbeat and adopts its response, which is recorded if there is a label.
    pub fn send(
        &mut self,
        s: &mut Session,
        label: Option<&str>,
        request: impl FnOnce(&Self) -> Heartbeat,
    ) -> Result<(), Failure> {
        let reply = match label {
            Some(label) => s.call(label, 1, &request(self))?,
            None => s.prepare(1, &request(self))?,
        };
        let response = reply.read::<Heartbeat>()?;
        if response.error_code == 0 {
            self.epoch = response.member_epoch;
            if let Some(assignment) = response.assignment {
                self.assigned = assignment.topic_partitions;
            }
        }
        Ok(())
    }

    /// Sends heartbeats until the member has this number of partitions.
    fn await_assignment(&mut self, s: &mut Session, count: usize) -> Result<(), Failure> {
        until(s, &format!("{} has {count} partitions", self.group), |s| {
            self.send(s, None, Self::confirm)?;
            Ok(self.assigned.iter().map(|topic| topic.partitions.len()).sum::<usize>() == count)
        })?;
        self.send(s, None, Self::confirm)
    }
}

pub fn describe(groups: &[&str]) -> ConsumerGroupDescribeRequest<'static> {
    ConsumerGroupDescribeRequest { group_ids: names(groups), include_authorized_operations: true }
}

/// Creates a topic, and waits until the group coordinator has it and all earlier changes of the metadata. In Kafka, it
/// learns of them last.
pub fn known_topic(s: &mut Session, name: &str, partitions: usize) -> Result<Uuid, Failure> {
    coordinator(s, name)?;
    let id = topic(s, name, partitions as i32, &[])?;
    let mut probe = Consumer::new(&format!("probe-{name}"), "a");
    probe.send(s, None, |probe| probe.join(&[name]))?;
    probe.await_assignment(s, partitions).map(|()| id)
}

/// Valid and invalid first heartbeats, each in a group of its own.
pub fn joining(s: &mut Session) -> Result<(), Failure> {
    let topic_id = known_topic(s, "joined", 2)?;
    let owned = vec![HeartbeatTopicPartitions { topic_id, partitions: vec![0] }];
    let join = || Consumer::new("", "a").join(&["joined"]);
    let topics = |topics| Heartbeat { subscribed_topic_names: topics, ..join() };
    let cases = [
        ("ordinary", join()),
        ("default assignor", Heartbeat { server_assignor: None, ..join() }),
        ("unknown assignor", Heartbeat { server_assignor: Some("sticky".into()), ..join() }),
        ("empty assignor", Heartbeat { server_assignor: Some("".into()), ..join() }),
        ("no member ID", Heartbeat { member_id: "".into(), ..join() }),
        ("blank member ID", Heartbeat { member_id: " ".into(), ..join() }),
        ("empty instance ID", Heartbeat { instance_id: Some("".into()), ..join() }),
        ("empty rack", Heartbeat { rack_id: Some("".into()), ..join() }),
        ("rack", Heartbeat { rack_id: Some("east".into()), ..join() }),
        ("no rebalance timeout", Heartbeat { rebalance_timeout_ms: -1, ..join() }),
        ("negative rebalance timeout", Heartbeat { rebalance_timeout_ms: -5, ..join() }),
        ("null subscription", topics(None)),
        ("empty subscription", topics(Some(Vec::new()))),
        ("odd topics", topics(Some(names(&["no-such-topic", "", "a b", "joined", "joined"])))),
        ("null partitions", Heartbeat { topic_partitions: None, ..join() }),
        ("owned partitions", Heartbeat { topic_partitions: Some(owned), ..join() }),
        ("epoch 1", Heartbeat { member_epoch: 1, ..join() }),
        ("epoch -1", Heartbeat { member_epoch: -1, ..join() }),
        ("epoch -2", Heartbeat { member_epoch: -2, ..join() }),
        ("epoch -3", Heartbeat { member_epoch: -3, ..join() }),
    ];
    for version in versions(ApiKey::ConsumerGroupHeartbeat) {
        for (label, request) in &cases {
            let group = format!("consumers {label} v{version}");
            s.call(
                &group,
                version,
                &Heartbeat { group_id: group.clone().into(), ..request.clone() },
            )?;
            s.call(&format!("{group} described"), version, &describe(&[&group]))?;
        }
        for group in ["", " "] {
            let request = Heartbeat { group_id: group.into(), ..join() };
            s.call(&format!("group {group:?} v{version}"), version, &request)?;
        }
        let twice = "consumers ordinary v0";
        let request = describe(&[twice, "no-such-group", "", twice]);
        s.call(&format!("several described v{version}"), version, &request)?;
        let none = ConsumerGroupDescribeRequest::default();
        s.call(&format!("none described v{version}"), version, &none)?;
    }
    Ok(())
}

/// Stale, future and foreign epochs, and changes of a subscription and of its topics.
pub fn epochs(s: &mut Session) -> Result<(), Failure> {
    let topic_id = known_topic(s, "fenced", 2)?;
    known_topic(s, "fenced-more", 1)?;
    let mut a = Consumer::new("fenced", "a");
    a.send(s, Some("joins"), |a| a.join(&["fenced"]))?;
    a.send(s, Some("confirms"), Consumer::confirm)?;
    a.send(s, Some("without changes"), |a| a.with_epoch(a.epoch))?;
    let previous = a.clone();
    let both = ["fenced", "fenced-more"];
    a.send(s, Some("subscribes to more"), |a| Heartbeat {
        subscribed_topic_names: Some(names(&both)),
        ..a.confirm()
    })?;
    s.call("previous epoch with its partitions", 1, &previous.confirm())?;
    s.call("previous epoch without partitions", 1, &a.with_epoch(previous.epoch))?;
    let foreign = Some(vec![HeartbeatTopicPartitions { topic_id, partitions: vec![0, 7, -1] }]);
    let request = Heartbeat { topic_partitions: foreign.clone(), ..previous.confirm() };
    s.call("previous epoch with other partitions", 1, &request)?;
    s.call("other partitions", 1, &Heartbeat { topic_partitions: foreign, ..a.confirm() })?;
    for epoch in [1, a.epoch + 1, i32::MAX, i32::MIN] {
        s.call(&format!("epoch {epoch}"), 1, &Heartbeat { member_epoch: epoch, ..a.confirm() })?;
    }
    for epoch in [a.epoch, -1] {
        let unknown = Consumer::new("fenced", "unknown").with_epoch(epoch);
        s.call(&format!("unknown member with epoch {epoch}"), 1, &unknown)?;
    }
    a.send(s, Some("all fields again"), |a| Heartbeat {
        member_epoch: a.epoch,
        topic_partitions: Some(a.assigned.clone()),
        ..a.join(&both)
    })?;
    a.send(s, Some("joins again"), |a| a.join(&both))?;
    let grown = CreatePartitionsTopic { name: "fenced".into(), count: 3, assignments: None };
    s.prepare(
        3,
        &CreatePartitionsRequest { topics: vec![grown], timeout_ms: 5000, validate_only: false },
    )?;
    await_partitions(s, "fenced", 3)?;
    a.await_assignment(s, 4)?;
    s.call("after new partitions", 1, &describe(&["fenced"]))?;
    let topic_names = names(&["fenced-more"]);
    s.prepare(5, &DeleteTopicsRequest { topic_names, timeout_ms: 5000, ..Default::default() })?;
    await_no_topic(s, "fenced-more")?;
    a.await_assignment(s, 3)?;
    s.call("after a deleted topic", 1, &describe(&["fenced"]))?;
    a.send(s, Some("leaves"), |a| a.with_epoch(-1))?;
    s.call("leaves again", 1, &a.with_epoch(-1))?;
    s.call("empty", 1, &describe(&["fenced"])).map(|_| ())
}

/// A partition moves to a second member, and back.
pub fn reconciliation(s: &mut Session) -> Result<(), Failure> {
    known_topic(s, "moving", 2)?;
    let mut a = Consumer::new("moving", "a");
    let mut b = Consumer::new("moving", "b");
    let described = describe(&["moving"]);
    a.send(s, Some("a joins"), |a| a.join(&["moving"]))?;
    b.send(s, Some("b joins"), |b| b.join(&["moving"]))?;
    s.call("after the join", 1, &described)?;
    let before = a.clone();
    a.send(s, Some("a must revoke"), Consumer::confirm)?;
    s.call("a still owns both", 1, &before.confirm())?;
    s.call("a says nothing", 1, &a.with_epoch(a.epoch))?;
    b.send(s, Some("b waits"), Consumer::confirm)?;
    s.call("during the revocation", 1, &described)?;
    a.send(s, Some("a has revoked"), Consumer::confirm)?;
    b.send(s, Some("b gets the partition"), Consumer::confirm)?;
    s.call("stable", 1, &described)?;
    b.send(s, Some("b leaves"), |b| b.with_epoch(-1))?;
    s.call("after the departure", 1, &described)?;
    a.send(s, Some("a gets it back"), Consumer::confirm)?;
    a.send(s, Some("a unsubscribes"), |a| Heartbeat {
        subscribed_topic_names: Some(Vec::new()),
        ..a.confirm()
    })?;
    a.send(s, Some("a has revoked all"), Consumer::confirm)?;
    s.call("without subscriptions", 1, &described).map(|_| ())
}

/// Members with an instance ID.
pub fn static_members(s: &mut Session) -> Result<(), Failure> {
    known_topic(s, "instances", 2)?;
    let of = |instance: &'static str, request| Heartbeat {
        instance_id: Some(instance.into()),
        ..request
    };
    let mut old = Consumer::new("instances", "old");
    let mut new = Consumer::new("instances", "new");
    let described = describe(&["instances"]);
    old.send(s, Some("joins"), |old| of("i", old.join(&["instances"])))?;
    s.call("its instance is in use", 1, &of("i", new.join(&["instances"])))?;
    for epoch in [old.epoch, -1, -2] {
        s.call(&format!("another member ID, epoch {epoch}"), 1, &of("i", new.with_epoch(epoch)))?;
        s.call(&format!("another instance, epoch {epoch}"), 1, &of("j", old.with_epoch(epoch)))?;
    }
    s.call("leaves for a while without its instance", 1, &old.with_epoch(-2))?;
    s.call("leaves for a while", 1, &of("i", old.with_epoch(-2)))?;
    s.call("while it is away", 1, &described)?;
    s.call("continues instead of joining", 1, &of("i", old.confirm()))?;
    new.send(s, Some("is replaced"), |new| of("i", new.join(&["instances"])))?;
    s.call("after the replacement", 1, &described)?;
    s.call("the replaced member", 1, &of("i", old.confirm()))?;
    let member = MemberIdentity { group_instance_id: Some("i".into()), ..Default::default() };
    let members = vec![member];
    let removal = LeaveGroupRequest { group_id: "instances".into(), members, ..Default::default() };
    s.call("removed by an operator", 5, &removal)?;
    s.call("the removed member", 1, &of("i", new.confirm()))?;
    s.call("empty", 1, &described).map(|_| ())
}

/// Subscriptions by regular expressions. Kafka evaluates them in the background, so epochs are not compared.
pub fn patterns(s: &mut Session) -> Result<(), Failure> {
    known_topic(s, "matched-a", 2)?;
    let join = |member: &Consumer, pattern: &str| Heartbeat {
        subscribed_topic_names: None,
        subscribed_topic_regex: Some(pattern.to_owned().into()),
        ..member.join(&[])
    };
    let nested = "(".repeat(500) + &")".repeat(500);
    let long = "a|".repeat(5000);
    let invalid = ["(", "a)|(b", "[a", "*", "a{1001}", "(?x)a", r"(a)\1", "(?=a)", r"\p{No such}"];
    let unusual = ["", r"\Qa.b\E", "a{,", "[[:alpha:]&&b]", "(?i)NONE", "(x+x+)+y", &long];
    let expensive = ["(a{100}){100}", ".*a.{700}", &nested];
    for (number, pattern) in [&invalid[..], &unusual, &expensive].concat().into_iter().enumerate() {
        let member = Consumer::new(&format!("pattern-{number}"), "a");
        s.call_for(&["error"], &format!("pattern {}", brief(pattern)), 1, &join(&member, pattern))?;
    }
    let mut a = Consumer::new("matching", "a");
    let described = describe(&["matching"]);
    let parts = ["assignment.", "subscribed", "error"];
    // The pattern must match the whole name.
    known_topic(s, "matched-aa", 1)?;
    a.send(s, None, |a| join(a, "matched-."))?;
    a.await_assignment(s, 2)?;
    s.call_for(&parts, "matched", 1, &described)?;
    a.send(s, None, |a| Heartbeat {
        subscribed_topic_names: Some(names(&["matched-aa"])),
        ..a.confirm()
    })?;
    a.await_assignment(s, 3)?;
    s.call_for(&parts, "with a name", 1, &described)?;
    a.send(s, None, |a| Heartbeat { subscribed_topic_regex: Some("".into()), ..a.confirm() })?;
    a.await_assignment(s, 1)?;
    s.call_for(&parts, "without the pattern", 1, &described)
}

/// Commits, fetches and deletions of offsets with each kind of epoch.
pub fn offsets(s: &mut Session) -> Result<(), Failure> {
    let topic_id = known_topic(s, "committing", 2)?;
    let mut a = Consumer::new("committing", "a");
    let mut b = Consumer::new("committing", "b");
    a.send(s, None, |a| a.join(&["committing"]))?;
    b.send(s, None, |b| b.join(&["committing"]))?;
    // With its first epoch, a had both partitions. It keeps the first.
    a.send(s, None, Consumer::confirm)?;
    a.send(s, None, Consumer::confirm)?;
    transaction_coordinator(s)?;
    let producer = Producer::start(s, "committing")?;
    s.prepare(3, &producer.add_offsets("committing"))?;
    for (member, epoch) in
        [("a", 3), ("a", 2), ("a", 1), ("a", 4), ("a", -1), ("x", 3), ("", -1), ("", 3)]
    {
        let label = format!("{member:?} with epoch {epoch}");
        for partitions in [&[0][..], &[1], &[0, 1]] {
            let mut request = commit("committing", &[("committing", 0, 5, None)]);
            let first = request.topics[0].partitions.remove(0);
            let of = |&partition_index: &i32| OffsetCommitRequestPartition {
                partition_index,
                ..first.clone()
            };
            request.topics[0].partitions = partitions.iter().map(of).collect();
            request.member_id = member.into();
            request.generation_id_or_member_epoch = epoch;
            let mut within =
                producer.commit_offsets("committing", &[("committing", partitions)], 6);
            within.member_id = member.into();
            within.generation_id = epoch;
            request.topics[0].topic_id = topic_id;
            within.topics[0].topic_id = topic_id;
            for version in [8, 9, 10] {
                s.call(&format!("{label} commits {partitions:?} v{version}"), version, &request)?;
            }
            for version in [4, 6] {
                let label = format!("{label} commits {partitions:?} in a transaction v{version}");
                s.call(&label, version, &within)?;
            }
        }
        let member_id = (!member.is_empty()).then(|| member.into());
        let group = OffsetFetchRequestGroup {
            member_id,
            member_epoch: epoch,
            ..fetch_group("committing", None)
        };
        s.call(
            &format!("{label} fetches"),
            9,
            &OffsetFetchRequest { groups: vec![group], ..Default::default() },
        )?;
    }
    producer.clone().finish(s, 5, false, "aborted")?;
    let partitions = vec![OffsetDeleteRequestPartition { partition_index: 0 }];
    let topics = vec![OffsetDeleteRequestTopic { name: "committing".into(), partitions }];
    let deletion = OffsetDeleteRequest { group_id: "committing".into(), topics };
    s.call("deletion while subscribed", 0, &deletion)?;
    a.send(s, None, |a| a.with_epoch(-1))?;
    b.send(s, None, |b| b.with_epoch(-1))?;
    s.call("commit to the empty group", 8, &commit("committing", &[("committing", 1, 9, None)]))?;
    s.call("deletion when empty", 0, &deletion)?;
    let groups = vec![fetch_group("committing", None)];
    s.call("what remains", 9, &OffsetFetchRequest { groups, ..Default::default() }).map(|_| ())
}
