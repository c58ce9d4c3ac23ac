//! DescribeTier API (private): the object store and the tiered partitions, as one broker sees them.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api DescribeTier: DescribeTierRequest<'a> => DescribeTierResponse<'r>;

    /// The topics, or all if the list is null. With `probes`, the broker writes, reads, lists and deletes a small object.
    /// `catalogs_of` lists the catalogs of one cluster in the store, or the newest one of each cluster if it is empty.
    struct DescribeTierRequest<'a> {
        topics: Option<Vec<Cow<'a, str>>>;
        probes: bool;
        catalogs_of: Option<Cow<'a, str>>;
    }

    /// The URL is empty without a store. `newest_catalog_ms` is the time of the newest catalog of this cluster that the
    /// broker has seen in the store, or -1. `restore` is null unless the cluster is the result of one. With a backup,
    /// `not_backed_up` are the topics whose new records it does not get. With `probes`, `kept_folder` is the folder of the
    /// replication objects if topics use them and the store would keep them after their deletion, or if its lifecycle rules
    /// have another fault. `lifecycle_fault` is then a sentence that describes the fault.
    struct DescribeTierResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        url: Cow<'a, str>;
        is_backup_enabled: bool;
        newest_catalog_ms: i64, default -1;
        causes: Vec<TierCause<'a>>;
        restore: Option<DescribedRestore<'a>>;
        topics: Vec<DescribedTierTopic<'a>>;
        probes: Vec<TierProbe<'a>>;
        catalogs: Vec<DescribedCatalog<'a>>;
        not_backed_up: Vec<Cow<'a, str>>, tag 0;
        kept_folder: Cow<'a, str>, tag 1;
        lifecycle_fault: Cow<'a, str>, tag 2;
    }

    /// A fault. The topic is empty and the partition -1 if it concerns the whole broker. Lost records have their offsets.
    struct TierCause<'a> {
        kind: Cow<'a, str>;
        topic: Cow<'a, str>;
        partition: i32, default -1;
        text: Cow<'a, str>;
        remedy: Cow<'a, str>;
        first_offset: i64, tag 0, default -1;
        end_offset: i64, tag 1, default -1;
    }

    /// A restore, whose state is `creating`, `loading` or `done`, with the partitions of the whole cluster that are not
    /// loaded yet and the size of their objects. This broker has `loaded_bytes` of these in its logs.
    struct DescribedRestore<'a> {
        catalog: DescribedCatalog<'a>;
        takes_over: bool;
        state: Cow<'a, str>;
        partitions_left: i32;
        bytes_left: i64;
        loaded_bytes: i64, tag 0;
    }

    /// A snapshot of the metadata in the store.
    struct DescribedCatalog<'a> {
        cluster_id: Cow<'a, str>;
        number: i64;
        time_ms: i64;
    }

    /// A topic whose mode is `tiered` or `backup`, with the partitions that this broker leads. Other topics are missing.
    struct DescribedTierTopic<'a> {
        name: Cow<'a, str>;
        mode: Cow<'a, str>;
        partitions: Vec<DescribedTierPartition>;
        partition_count: i32, tag 0;
    }

    /// The store has the offsets from `log_start` to `tier_end`, and the leader's disk those from `local_start` to
    /// `log_end`. The pending bytes are not uploaded, and the oldest of them have waited `pending_ms`. With
    /// `uploads_again`, the store can differ below `tier_end`. The running upload has taken `uploading_bytes` so far.
    struct DescribedTierPartition {
        index: i32;
        log_start: i64;
        tier_end: i64;
        local_start: i64;
        log_end: i64;
        local_bytes: i64;
        remote_bytes: i64;
        pending_bytes: i64;
        pending_ms: i64;
        uploads_again: bool, tag 0;
        uploading_bytes: i64, tag 1;
    }

    /// The result of `put`, `get`, `list` or `delete`; the error is null after a success. With `lacks_credentials`,
    /// the store was not asked.
    struct TierProbe<'a> {
        operation: Cow<'a, str>;
        error: Option<Cow<'a, str>>;
        is_denied: bool;
        lacks_credentials: bool, tag 0;
    }
}
