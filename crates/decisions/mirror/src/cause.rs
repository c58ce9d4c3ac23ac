//! Causes: why a copy has stopped or a promotion waits, with the remedy.

/// Texts contain names and messages of another cluster.
const TEXT_CHARS_MAX: usize = 400;

macro_rules! kinds {
    ($($kind:ident: $name:literal, $remedy:literal;)+) => {
        /// The kind of a [`Cause`].
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum CauseKind {
            $(#[doc = $remedy] $kind,)+
        }

        impl CauseKind {
            /// The name in responses and in the metadata log; never changes.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$kind => $name,)+
                }
            }

            /// The kind with this name.
            #[must_use]
            pub fn from_name(name: &str) -> Option<Self> {
                [$(Self::$kind),+].into_iter().find(|kind| kind.name() == name)
            }

            /// What an operator can do.
            #[must_use]
            pub fn remedy(self) -> &'static str {
                match self {
                    $(Self::$kind => $remedy,)+
                }
            }
        }
    };
}

kinds! {
    SourceUnreachable: "source_unreachable",
        "Check the source and the network from each broker; `chronik mirror alter MIRROR --from SOURCE` changes the addresses. \
         If the source is lost, run `chronik mirror failover MIRROR`.";
    Credentials: "credentials", "Pass the login and the certificates again with `chronik mirror alter MIRROR --from SOURCE`.";
    Denied: "denied", "Give the user of the mirror this right in the source; `chronik mirror check --from SOURCE` lists the rights.";
    Unprotected: "unprotected",
        "Set authorizer.class.name on all nodes. If the copies may be open, run `chronik mirror alter MIRROR --no-acls`.";
    Conflict: "conflict", "Delete the local topic, or leave it out with `chronik mirror alter MIRROR --exclude TOPIC`.";
    NotCreated: "not_created",
        "Remove the cause in this cluster or in the source, or leave a topic out with `chronik mirror alter MIRROR --exclude TOPIC`.";
    Diverged: "diverged",
        "This can be the only copy of these records. Keep it with `chronik mirror failover MIRROR`, or delete it and copy \
         the topic again with `chronik mirror resync MIRROR TOPIC`.";
    Stale: "stale",
        "Copy the topic again with `chronik mirror resync MIRROR TOPIC`. If the copy takes longer than delete.retention.ms, \
         increase that in the source first.";
    SourceTopicDeleted: "source_topic_deleted",
        "This is the only copy of the old topic. Keep it with `chronik mirror failover MIRROR`, or delete it with \
         `chronik mirror resync MIRROR TOPIC`.";
    OldFormat: "old_format",
        "Wait for the retention of these records, or leave the topic out and copy it with MirrorMaker.";
    CorruptBatch: "corrupt_batch",
        "Let another replica of the source lead the partition, or repair the source. The copy then continues.";
    BatchTooLarge: "batch_too_large", "Increase journal.max.bytes on all nodes. The copy then continues.";
    ProducerIdConflict: "producer_id_conflict",
        "Both clusters assign the same producer IDs. Copy the topic into a new cluster.";
    LocalPartition: "local_partition", "Resolve the problems that `chronik cluster health` shows.";
    SourcePartition: "source_partition",
        "Run `chronik why partition` for it with -b and the address of the source, and follow that remedy.";
    GroupOffsets: "group_offsets",
        "Start the brokers of the source that are down. Until its group coordinators respond, \
         a failover lets groups read records again.";
    Skipped: "skipped", "The copy continues. To keep up, increase the retention in the source, or --max-rate.";
    SourceWritten: "source_written",
        "These records are not in this cluster. Stop their producers, and copy the records by hand. \
         `chronik mirror delete MIRROR` ends the watch.";
    NotOffered: "not_offered", "The rest is copied. Before the clients move, set up here by hand what they need.";
    GroupBehind: "group_behind",
        "If that was a rehearsal, stop its consumers here, and run `chronik mirror follow MIRROR GROUP`. To let the \
         group read these records again, promote with --keep-offsets.";
    GroupAhead: "group_ahead",
        "If its consumers have moved, run `chronik mirror move MIRROR --group GROUP --keep-offsets`. If it was a \
         rehearsal, the group would skip records: stop its consumers here, and run `chronik mirror follow MIRROR GROUP`.";
    GroupNotMoved: "group_not_moved",
        "Start its consumers with the address of this cluster. `chronik mirror move MIRROR --group GROUP` first takes \
         its last offsets.";
    RightsKept: "rights_kept",
        "If the change of the source applies here too, make it with `chronik acl revoke`, `chronik acl grant` or \
         `chronik role`.";
    Paused: "paused", "Run `chronik mirror resume MIRROR`.";
    NotCopied: "not_copied", "Wait; new topics, partitions and rights follow within 10 s.";
    Lag: "lag", "Wait until the copy has caught up.";
    Comparing: "comparing",
        "Wait: after an interruption, the mirror fetches one batch of each partition again, within --max-rate. If that \
         does not end, raise that rate, or check the object store of the source.";
    Writes: "writes",
        "Stop the producers. To be certain, deny Write on the topic to User:* in the source.";
    OpenTransaction: "open_transaction", "Wait for its end or its timeout, or abort it in the source.";
    GroupMembers: "group_members", "Stop these consumers, or move them to this cluster.";
    GroupCommits: "group_commits", "Stop the consumers of the group that assign partitions themselves, such as Flink jobs.";
    GroupInUse: "group_in_use",
        "If its consumers have moved already, add --keep-offsets. To continue at the offsets of the source, stop its \
         consumers here, run `chronik group forget GROUP --topic TOPIC` in this cluster, and repeat the move.";
    GroupUnknown: "group_unknown", "Correct its name, or leave it out. `chronik mirror plan MIRROR` lists the groups.";
    DifferentRecords: "different_records", "Run `chronik mirror verify MIRROR`; `chronik mirror resync MIRROR TOPIC` copies the topic again.";
}

impl CauseKind {
    /// Whether the partition stays stopped until an operator decides. The evidence can disappear from the source, so
    /// the metadata log keeps it.
    #[must_use]
    pub fn is_final(self) -> bool {
        matches!(self, Self::Diverged | Self::Stale)
    }

    /// Whether the copy works as designed, and an operator should know what it leaves out.
    #[must_use]
    pub fn is_notice(self) -> bool {
        matches!(
            self,
            Self::NotOffered
                | Self::GroupBehind
                | Self::GroupAhead
                | Self::GroupNotMoved
                | Self::RightsKept
        )
    }

    /// Whether such a cause is usual for a few seconds, for example during an election.
    #[must_use]
    pub fn is_transient(self) -> bool {
        matches!(self, Self::SourceUnreachable | Self::SourcePartition | Self::LocalPartition)
    }

    /// A cause of this kind for the whole mirror.
    #[must_use]
    pub fn because(self, text: impl AsRef<str>) -> Cause {
        let plain = |c: char| if c.is_control() { ' ' } else { c };
        let text = text.as_ref().chars().take(TEXT_CHARS_MAX).map(plain).collect();
        Cause { kind: self, topic: String::new(), partition: -1, group: String::new(), text }
    }
}

/// The reason why a copy has stopped, or a promotion waits.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Cause {
    /// The kind.
    pub kind: CauseKind,
    /// The topic; empty for the whole mirror.
    pub topic: String,
    /// The partition; -1 for the whole topic.
    pub partition: i32,
    /// The group that it concerns; otherwise empty.
    pub group: String,
    /// A sentence with the details.
    pub text: String,
}

impl Cause {
    /// The same cause for a topic.
    #[must_use]
    pub fn of_topic(self, topic: &str) -> Self {
        self.of_partition(topic, -1)
    }

    /// The same cause for a group.
    #[must_use]
    pub fn of_group(self, group: &str) -> Self {
        Self { group: group.to_owned(), ..self }
    }

    /// The same cause for a partition.
    #[must_use]
    pub fn of_partition(self, topic: &str, partition: i32) -> Self {
        Self { topic: topic.to_owned(), partition, ..self }
    }
}
