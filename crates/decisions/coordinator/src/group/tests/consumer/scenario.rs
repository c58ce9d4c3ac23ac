//! Text scenarios of consumer groups, in `testdata/consumer`. They can use all commands of classic groups.
//!
//! `beat` sends a heartbeat with the epoch of the last response and the fields of the command; `ack` also lists
//! the last assignment as owned. The member ID is the name of the client.

use chronik_protocol::messages::*;
use chronik_protocol::records::*;
use chronik_types::TopicPartition;

use super::{heartbeat, join_heartbeat, list, listed};
use crate::group::modern::wire::partitions_of;
use crate::group::record::key_name;
use crate::group::tests::harness::Event;
use crate::group::tests::scenario::{Scenario, check, code};
use crate::group::{DescribeConsumerGroup, GroupSettings, HeartbeatOutcome, OffsetFetch};
use crate::tests::scenarios::Arguments;
use crate::{CompletedResponse, Record};

#[test]
pub(crate) fn scenarios() {
    check("consumer");
}

impl Scenario {
    pub(in crate::group::tests) fn consumer_command(
        &mut self,
        verb: &str,
        name: &str,
        mut arguments: Arguments<'_>,
    ) -> Vec<Event> {
        let count = || arguments.positional[2].parse().unwrap();
        match verb {
            "create-topic" => self.harness.create_topic(name, count()),
            "add-partitions" => self.harness.add_partitions(name, count()),
            "beat" | "ack" => self.beat(name, verb == "ack", arguments),
            "members" => self.harness.send("admin", 1, &DescribeConsumerGroup("g")),
            "fetch-as" => {
                let client = self.client(name, &mut arguments);
                let member_id = Some(client.member.into());
                let member_epoch = client.generation;
                let group = OffsetFetchRequestGroup {
                    group_id: "g".into(),
                    member_id,
                    member_epoch,
                    topics: None,
                };
                self.harness.send(name, 9, &OffsetFetch { group: &group, require_stable: false })
            }
            "configure-group" => {
                arguments
                    .pairs
                    .iter()
                    .for_each(|(key, value)| self.harness.configure_group("g", key, value));
                Vec::new()
            }
            "configure-broker" => {
                self.harness.config.settings = GroupSettings::from_iter(arguments.pairs);
                self.harness.restart()
            }
            other => panic!("no command {other}"),
        }
    }

    fn beat(&mut self, name: &str, acknowledges: bool, mut arguments: Arguments<'_>) -> Vec<Event> {
        let is_new = !self.clients.contains_key(name) && !arguments.pairs.contains_key("member");
        let client = self.client(name, &mut arguments);
        let member = if is_new { name } else { &client.member };
        let mut request = match arguments.number("epoch", client.generation) {
            0 if arguments.pairs.contains_key("pattern") => join_heartbeat(member, &[]),
            0 => join_heartbeat(member, &["t"]),
            epoch => heartbeat(member, epoch),
        };
        request.instance_id = client.instance.as_deref().map(Into::into);
        request.subscribed_topic_regex = arguments.take("pattern").map(Into::into);
        request.server_assignor = arguments.take("assignor").map(Into::into);
        if let Some(topics) = arguments.take("topics") {
            request.subscribed_topic_names =
                Some(topics.split_terminator(',').map(Into::into).collect());
        }
        let owned = arguments.take("owned").map(|owned| self.harness.partitions(owned));
        if let Some(owned) = owned.as_ref().or(acknowledges.then_some(&client.assigned)) {
            request.topic_partitions = Some(list(owned));
        }
        let events = self.harness.beat(name, &request);
        let response = super::response(&events);
        let client = self.clients.get_mut(name).unwrap();
        client.member = response.member_id.as_deref().unwrap_or(member).to_owned();
        if response.error_code == 0 {
            client.generation = response.member_epoch;
        }
        if let Some(assignment) = &response.assignment {
            client.assigned = listed(&assignment.topic_partitions);
        }
        events
    }

    pub(in crate::group::tests) fn partitions_text(
        &self,
        partitions: impl IntoIterator<Item = TopicPartition>,
    ) -> String {
        let mut all: Vec<_> = partitions.into_iter().map(|one| self.partition_text(one)).collect();
        all.sort();
        format!("[{}]", all.join(" "))
    }

    fn partition_text(&self, TopicPartition { topic_id, partition }: TopicPartition) -> String {
        let topic = self.harness.image.topic(topic_id);
        format!("{}-{partition}", topic.map_or("deleted", |topic| &topic.name))
    }

    /// The text of a record of a consumer group.
    pub(in crate::group::tests) fn consumer_record_text(
        &self,
        kind: i16,
        record: &Record,
    ) -> String {
        let label = match kind {
            3 => "epoch",
            5 => "member",
            6 => "target epoch",
            7 => "target",
            8 => "current",
            _ => "pattern",
        };
        let text =
            record.value.as_ref().map_or("tombstone".into(), |value| self.value_text(kind, value));
        format!("{label} {} {text}", key_name(&record.key)).replace("  ", " ")
    }

    fn value_text(&self, kind: i16, value: &[u8]) -> String {
        let with_epochs = |topics: &[AssignedTopicPartitions]| {
            let all = topics.iter().flat_map(|topic| {
                partitions_of(topic.topic_id, &topic.partitions)
                    .zip(topic.assignment_epochs.as_ref().unwrap())
            });
            let all = all.map(|(one, epoch)| format!("{}@{epoch}", self.partition_text(one)));
            all.collect::<Vec<_>>().join(" ")
        };
        match kind {
            3 => decode_versioned::<ConsumerGroupMetadataValue>(value).unwrap().epoch.to_string(),
            5 => {
                let value: ConsumerGroupMemberMetadataValue<'_> = decode_versioned(value).unwrap();
                let pattern = value.subscribed_topic_regex.filter(|pattern| !pattern.is_empty());
                let classic = value.classic_member_metadata.map(|_| "classic".into());
                let more = [pattern, value.server_assignor, value.instance_id, classic]
                    .into_iter()
                    .flatten();
                more.fold(format!("[{}]", value.subscribed_topic_names.join(" ")), |text, one| {
                    format!("{text} {one}")
                })
            }
            6 => decode_versioned::<ConsumerGroupTargetAssignmentMetadataValue>(value)
                .unwrap()
                .assignment_epoch
                .to_string(),
            7 => {
                let value: ConsumerGroupTargetAssignmentMemberValue =
                    decode_versioned(value).unwrap();
                self.partitions_text(
                    value
                        .topic_partitions
                        .iter()
                        .flat_map(|topic| partitions_of(topic.topic_id, &topic.partitions)),
                )
            }
            8 => {
                let value: ConsumerGroupCurrentMemberAssignmentValue =
                    decode_versioned(value).unwrap();
                let state = match value.state {
                    0 => String::new(),
                    1 => {
                        format!(" revoking [{}]", with_epochs(&value.partitions_pending_revocation))
                    }
                    _ => " waiting".to_owned(),
                };
                format!(
                    "epoch {} [{}]{state}",
                    value.member_epoch,
                    with_epochs(&value.assigned_partitions)
                )
            }
            _ => format!(
                "[{}]",
                decode_versioned::<ConsumerGroupRegularExpressionValue<'_>>(value)
                    .unwrap()
                    .topics
                    .join(" ")
            ),
        }
    }

    /// The text of a response of the consumer protocol.
    pub(in crate::group::tests) fn consumer_response_text(
        &self,
        response: &CompletedResponse,
    ) -> Option<String> {
        let error = |error_code, message: Option<&str>| {
            format!(
                "{}{}",
                code(error_code),
                message.map(|text| format!(": {text}")).unwrap_or_default()
            )
        };
        if let Some(HeartbeatOutcome::Response(r, _)) = response.get() {
            let assignment = r
                .assignment
                .as_ref()
                .map(|one| self.partitions_text(listed(&one.topic_partitions)));
            return Some(match r.error_code {
                0 => format!("epoch {} {}", r.member_epoch, assignment.unwrap_or_default())
                    .trim_end()
                    .to_owned(),
                error_code => error(error_code, r.error_message.as_deref()),
            });
        }
        let r: &ConsumerGroupDescribedGroup<'static> = response.get()?;
        if r.error_code != 0 {
            return Some(error(r.error_code, r.error_message.as_deref()));
        }
        let text = |assignment: &DescribedAssignment<'_>| {
            let topics = assignment.topic_partitions.iter();
            self.partitions_text(
                topics.flat_map(|topic| partitions_of(topic.topic_id, &topic.partitions)),
            )
        };
        let members = r.members.iter().map(|member| {
            let owned = text(&member.assignment);
            let target = text(&member.target_assignment);
            let protocol = if member.member_type == 0 { " classic" } else { "" };
            format!(
                "\n    {}{protocol} epoch {} owns {owned} target {target}",
                member.member_id, member.member_epoch
            )
        });
        let state = &r.group_state;
        let members = members.collect::<String>();
        Some(format!(
            "{state} epoch {} target epoch {} {}{members}",
            r.group_epoch, r.assignment_epoch, r.assignor_name
        ))
    }
}
