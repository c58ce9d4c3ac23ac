//! Streams groups (KIP-1071): modern groups whose members run the tasks of one Kafka Streams topology.
//!
//! ```text
//!  topology, existing topics ─► layout ─► tasks ─► sticky ─► target ─► reconciliation ─► assigned tasks
//!                                 └─► missing internal topics, which the broker creates
//! ```
//!
//! **Invariants**
//! - A member gets an active task only if no other member has it or still has to revoke it.
//! - A member gets a task in any role only if no other member of its process has it.
//! - The topology of the first member stays until the group is deleted.

mod describe;
mod endpoints;
mod heartbeat;
mod layout;
mod reconciliation;
mod record;
mod status;
mod sticky;
mod target;
mod tasks;
#[cfg(test)]
mod tests;
mod topology;
mod validation;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use chronik_metadata::Topic;
use chronik_protocol::messages::StreamsEndpoint;
use chronik_protocol::records::RecordKey;
use chronik_types::PartitionId;
pub use describe::DescribeStreamsGroup;
pub use heartbeat::StreamsHeartbeatOutcome;
use layout::Layout;
use reconciliation::{Holders, Ownership};
use target::AssignorSettings;
use tasks::{Role, Task, TaskId, TaskOffsets, Tasks};
use topology::Topology;

use super::call::Call;
use super::modern::{
    self, Current, Decoded, MemberMetadata, ModernGroup, Protocol, RecordKinds, SubscribedTopics,
    topic_names,
};
use super::{GroupType, MemberId};
use crate::ReplayError;
use crate::persistent_map::PersistentMap;

type StreamsGroup = ModernGroup<Streams>;
type Member = modern::Member<Streams>;

/// The state of a streams group beside its epochs and members. Only the first three fields have records.
#[derive(Clone, Debug, Default)]
pub(super) struct Streams {
    topology: Option<Arc<Topology>>,
    /// The epoch of the topology, if its topics were ready at the group epoch.
    validated_epoch: Option<i32>,
    /// The settings at the group epoch.
    settings: Arc<AssignorSettings>,
    /// The topics of the topology and their layout, while the group has members.
    topics: Option<Arc<LaidOutTopics>>,
    holders: Holders,
    /// What the members have reported about their state stores since the load.
    offsets: PersistentMap<MemberId, ReportedOffsets>,
    /// The first member that has requested all instances to stop. The request ends with the last member.
    shutdown_requester: Option<MemberId>,
    /// Members with another epoch get the list of endpoints.
    endpoints_epoch: i32,
    /// Whether the list has changed since `endpoints_epoch` was incremented.
    has_new_endpoints: bool,
}

#[derive(Clone, Debug)]
struct LaidOutTopics {
    names: SubscribedTopics,
    /// The hash of the topics from which `layout` is derived.
    hash: i64,
    /// The error is the reason why the topology is invalid.
    layout: Arc<Result<Layout, String>>,
}

#[derive(Clone, Debug, Default)]
struct ReportedOffsets {
    current: Arc<TaskOffsets>,
    end: Arc<TaskOffsets>,
}

/// What a member reports about the instance of the application in which it runs.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Instance {
    topology_epoch: i32,
    process_id: Arc<str>,
    /// The address for interactive queries.
    endpoint: Option<StreamsEndpoint<'static>>,
    tags: Arc<BTreeMap<String, String>>,
}

impl Streams {
    /// The topology with its layout, if its tasks can be assigned.
    fn ready_layout(&self) -> Option<(&Topology, &Layout)> {
        let layout = (*self.topics.as_ref()?.layout).as_ref().ok()?;
        if !layout.is_ready() {
            return None;
        }
        Some((self.topology.as_deref()?, layout))
    }
}

impl Protocol for Streams {
    const TYPE: GroupType = GroupType::Streams;
    const KINDS: RecordKinds = RecordKinds {
        member: RecordKey::STREAMS_GROUP_MEMBER_METADATA,
        target_epoch: RecordKey::STREAMS_GROUP_TARGET_ASSIGNMENT_METADATA,
        target: RecordKey::STREAMS_GROUP_TARGET_ASSIGNMENT_MEMBER,
        current: RecordKey::STREAMS_GROUP_CURRENT_MEMBER_ASSIGNMENT,
    };

    type Subscription = Instance;
    type Target = Tasks;
    type Assignment = Ownership;

    fn encode_group(&self, epoch: i32, metadata_hash: i64) -> Bytes {
        record::encode_group(self, epoch, metadata_hash)
    }

    fn encode_member(metadata: &MemberMetadata<Instance>) -> Bytes {
        record::encode_member(metadata)
    }

    fn encode_target(target: &Tasks) -> Bytes {
        record::encode_target(target)
    }

    fn encode_current(current: &Current<Ownership>) -> Bytes {
        record::encode_current(current)
    }

    fn decode(&mut self, kind: i16, _: &str, value: &Bytes) -> Result<Decoded<Self>, ReplayError> {
        record::decode(self, kind, value)
    }

    fn own_keys(&self) -> Vec<(i16, Option<Arc<str>>)> {
        vec![(RecordKey::STREAMS_GROUP_TOPOLOGY, None)]
    }

    fn on_member_changed(&mut self, before: Option<&Member>, after: Option<&Member>) {
        self.holders.replace(before, after);
        self.has_new_endpoints |= endpoints::differ(before, after);
        if let (Some(removed), None) = (before, after) {
            self.offsets.remove(&removed.id);
        }
    }

    fn refresh(group: &mut StreamsGroup, call: &mut Call<'_>) -> i64 {
        let Some(topology) = group.own.topology.clone() else { return 0 };
        let known = group.own.topics.take();
        let mut names = match &known {
            Some(known) => known.names.clone(),
            None => topics_of(&topology),
        };
        let hash = names.hash(call);

        let layout = match known.filter(|known| known.hash == hash) {
            Some(known) => Arc::clone(&known.layout),
            None => {
                let has_endpoints = group.members().any(|member| endpoints::of(member).is_some());
                group.own.has_new_endpoints |= has_endpoints;
                Arc::new(Layout::new(&topology, call.image))
            }
        };
        group.own.topics = Some(Arc::new(LaidOutTopics { names, hash, layout }));
        group.own.validated_epoch = group.own.ready_layout().map(|_| topology.epoch());

        if group.member_count() == 0 {
            group.own.topics = None;
            group.own.shutdown_requester = None;
        }
        hash
    }

    fn is_subscribed_to(&self, topic: &str) -> bool {
        self.topology.as_ref().is_some_and(|topology| !topology.readers(topic).is_empty())
    }

    fn assignment_epoch(
        &self,
        member: &Member,
        topic: &Topic,
        partition: PartitionId,
    ) -> Option<i32> {
        let Ownership { assigned, revoking } = &member.current.assignment;
        let topology = self.topology.as_ref()?;
        let reader = topology.subtopologies().get(*topology.readers(&topic.name).last()?)?;
        let id = TaskId { subtopology: (*reader.subtopology_id).into(), partition };
        assigned.get(&id, Role::Active).or(revoking.get(&id, Role::Active)).map(|task| task.epoch)
    }

    fn kept_while_away(ownership: &Ownership) -> Ownership {
        let assigned = ownership.assigned.iter().map(|task| Task::new(task.id.clone(), task.role));
        Ownership { assigned: assigned.collect(), revoking: Tasks::default() }
    }

    fn state_name(group: &StreamsGroup) -> Option<&'static str> {
        group.own.validated_epoch.is_none().then_some("NotReady")
    }

    fn activate(group: &mut StreamsGroup, call: &mut Call<'_>) {
        if group.member_count() > 0 {
            // This epoch is not stored. Counting from 0 again could repeat an epoch that a member
            // has from the previous coordinator, so it starts at a number from the clock.
            group.own.endpoints_epoch = call.now.wall.0.rem_euclid(i32::MAX.into()) as i32;
        }
    }

    fn on_timer(group: &mut StreamsGroup, call: &mut Call<'_>) {
        target::end_initial_delay(call, group);
    }

    #[cfg(test)]
    fn stored_text(&self) -> String {
        format!("{:?}", self.topology)
    }

    fn check(group: &StreamsGroup) {
        group.own.holders.check(group);
        assert!(group.own.offsets.keys().all(|id| group.member(id).is_some()));
    }
}

/// The input topics and the internal topics of a topology.
fn topics_of(topology: &Topology) -> SubscribedTopics {
    let internal = topology.internal_topics().map(|topic| &*topic.name);
    let mut topics = SubscribedTopics::default();
    topics.replace(None, Some(&topic_names(topology.inputs().chain(internal))));
    topics
}
