//! Causes: why records are not uploaded, read or restored, with the remedy.

/// Limit of the text of a cause, which can contain a message of the store.
const TEXT_CHARS_MAX: usize = 600;

/// The kind of a [`Cause`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "see the remedies")]
pub enum CauseKind {
    NoStore,
    StoreFailed,
    Denied,
    NoCatalog,
    ForeignCatalog,
    DamagedObject,
    Gap,
    Behind,
    NotCompacted,
    RestoreFailed,
}

impl CauseKind {
    /// The name in responses, which never changes, and what an operator can do.
    #[must_use]
    pub fn describe(self) -> (&'static str, &'static str) {
        match self {
            Self::NoStore => (
                "no_store",
                "Set remote.log.storage.url on this node as on the others, and restart it.",
            ),
            Self::StoreFailed => (
                "store_failed",
                "Check the store, and the URL, endpoint and region of this node with `chronik \
                 doctor`. Records stay on disk until they are uploaded or expire.",
            ),
            Self::Denied => {
                ("denied", "Check the key of this node and its permissions with `chronik doctor`.")
            }
            Self::NoCatalog => (
                "no_catalog",
                "Give all nodes the remote.log.storage.url that the cluster has used so far; a \
                 directory must be shared. If it is mounted and its content is lost, run `chronik \
                 tier claim`, which uploads the records on the disks again.",
            ),
            Self::ForeignCatalog => (
                "foreign_catalog",
                "If a restore has taken over this cluster, shut this one down, and do not claim. \
                 Otherwise stop the other cluster, such as one that was started from copied \
                 disks, and run `chronik tier claim` in the one that stays. To restore a lost \
                 cluster, start an empty one with another cluster ID instead.",
            ),
            Self::DamagedObject => (
                "damaged_object",
                "Records that the leader has on disk are uploaded again. For the others, put the \
                 object back, for example from an earlier version in the bucket, or, if its topic \
                 is tiered, run `chronik tier give-up TOPIC`. `chronik tier verify --deep` checks \
                 all objects. If a mirror copies the topic, `chronik mirror resync` gets the \
                 records from its source instead.",
            ),
            Self::Gap => (
                "gap",
                "These records are lost, unless they had expired. Consumers skip their offsets.",
            ),
            Self::Behind => (
                "behind",
                "Check the store, remote.log.manager.copy.max.bytes.per.second, and whether a \
                 transaction hangs: only decided records are uploaded.",
            ),
            Self::NotCompacted => (
                "not_compacted",
                "If the policy is only the default of the cluster, set it on the topic. If \
                 `chronik tier status` names records that are only in the store, set \
                 cleanup.policy=delete again. To compact the topic without them, then delete them \
                 with `chronik topic trim TOPIC -p PARTITION --before OFFSET`, and repeat the \
                 change. The backup continues.",
            ),
            Self::RestoreFailed => {
                ("restore_failed", "The restore continues by itself when this cause has ended.")
            }
        }
    }

    /// A cause of this kind.
    pub fn because(self, text: impl AsRef<str>) -> Cause {
        Cause { kind: self, text: text.as_ref().chars().take(TEXT_CHARS_MAX).collect() }
    }
}

/// A reason why records are not uploaded, read or restored, worded for an operator.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Cause {
    /// Selects the remedy.
    pub kind: CauseKind,
    /// One or two sentences.
    pub text: String,
}
