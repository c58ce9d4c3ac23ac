//! The requests of features to the controller: their tags in the messages between nodes.
//!
//! **Invariant:** a tag is never reused, and never gets another type. The requests share their range of tags with
//! those of the core (`control/schema.rs` in `chronik-core`).
//!
//! **Not here:** their types and handlers (`chronik-controller`).

mod encoding;

use chronik_controller::{
    AlterConsoleSession, AlterMirror, AlterTable, AlterTier, CopiedQuota, CopiedTopic, Declaration,
    ExemptionMarks, MirrorChange, PartitionFact, PartitionReport, PointerChange, PointerUpdate,
    Request, Response, RestoreTopic, RestoredPartitions, SessionVersion, TableChange, TierChange,
};
use chronik_core::control::feature_requests::{self, Variant};
use chronik_core::control::protobuf::Protobuf;
use chronik_metadata::record::{FinalOffset, Halt, TableTokenKey, TierCatalog};

use self::encoding::Encoding;

/// Lets the core encode and decode these requests and their responses. The call can be repeated.
pub fn register() {
    feature_requests::register(REQUESTS, RESPONSES);
}

/// Defines `REQUESTS` and `RESPONSES`. A response has the name and the tag of its request.
macro_rules! requests {
    ($($tag:literal = $name:ident,)+) => {
        const REQUESTS: &[Variant<Request>] = &[$(variant!($tag, Request, $name, Encoding)),+];
        const RESPONSES: &[Variant<Response>] = &[$(variant!($tag, Response, $name, Protobuf)),+];
    };
}

/// The entry for `$message::$name`, whose content implements the trait `$encoding`.
macro_rules! variant {
    ($tag:literal, $message:ident, $name:ident, $encoding:ident) => {
        Variant::<$message> {
            tag: $tag,
            matches: |message| matches!(message, $message::$name(_)),
            put: |message, out| {
                if let $message::$name(content) = message {
                    $encoding::put(content, $tag, out);
                }
            },
            get: |value| $encoding::get(value).map($message::$name),
        }
    };
}

requests! {
    27 = AlterMirror,
    28 = AlterTier,
    30 = AlterTable,
    32 = AlterConsoleSession,
}

chronik_core::messages! {
    impl Encoding;

    enum AlterConsoleSession { 1 = Put(version), 2 = Remove(id) }
    struct SessionVersion { 1 = session, 2 = now_ms }

    struct AlterMirror { 1 = name, 2 = id, 3 = change }
    enum MirrorChange {
        1 = Define(definition),
        2 = Delete,
        3 = CopyTopics(topics),
        4 = DeleteTopics(topics),
        5 = CopyAcls(acls),
        6 = CopyQuotas(quotas),
        7 = Report(reports),
        8 = Stop { topics, is_failover },
        9 = Settle { topics, shards },
        10 = CopyRoles(entries),
        11 = Declare(declaration),
        12 = Exempt(marks),
    }
    struct Declaration { 1 = principals, 2 = groups, 3 = has_moved }
    struct ExemptionMarks { 1 = acls, 2 = members, 3 = is_last }
    struct CopiedTopic {
        1 = name, 2 = topic_id, 3 = source_id, 4 = partitions, 5 = replication_factor,
        6 = leader_epoch, 7 = configs, 8 = time_ms,
    }
    struct CopiedQuota { 1 = entity, 2 = key, 3 = value }
    struct PartitionReport { 1 = tp, 2 = leader_epoch, 3 = fact }
    enum PartitionFact { 1 = SourceEpoch(epoch), 2 = CaughtUp(time), 3 = Halted(halt), 4 = Final(end) }
    struct Halt { 1 = kind, 2 = text }
    struct FinalOffset { 1 = offset, 2 = aborted, 3 = source_end }

    struct AlterTable { 1 = broker_id, 2 = broker_epoch, 3 = change }
    enum TableChange { 1 = Commit(commit), 2 = Restore(commit), 3 = Drop { name, table_id }, 4 = TokenKey(key) }
    struct TableTokenKey { 1 = key }

    struct AlterTier { 1 = broker_id, 2 = broker_epoch, 3 = change }
    enum TierChange {
        1 = Pointers(updates),
        2 = Catalog(catalog),
        3 = Forget(number),
        4 = Claim(number),
        5 = BeginRestore(restore),
        6 = Restore(parts),
        7 = EndCreation,
        8 = Settle(shards), 9 = Collect(number), 10 = Save(reports), 11 = EndClosing(topics),
        12 = CloseReplaced(topic), 13 = RestoreTopic(request), 14 = SettleTopic { topic_id, shards },
    }
    struct RestoreTopic { 1 = name, 2 = restore, 3 = definition, 4 = pointers, 5 = catalog, 6 = validate_only }
    struct PointerUpdate { 1 = tp, 2 = leader_epoch, 3 = change }
    enum PointerChange { 1 = Replace(pointer), 2 = Start(offset), 3 = Gap(offset) }
    struct TierCatalog { 1 = number, 2 = time_ms, 3 = random }
    struct RestoredPartitions {
        1 = name, 2 = topic_id, 3 = configs, 4 = replication_factor, 5 = first, 6 = count,
        7 = leader_epoch, 8 = pointers,
    }
}
