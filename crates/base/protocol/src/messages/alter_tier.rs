//! AlterTier API (private): restores a cluster from the object store, claims the store, verifies its objects, and gives up lost ones.

use std::borrow::Cow;

use crate::codec::messages;
use crate::messages::{DescribedCatalog, TierCause};

messages! {
    api AlterTier: AlterTierRequest<'a> => AlterTierResponse<'r>;

    /// One action. The constants name its fields.
    struct AlterTierRequest<'a> {
        action: i8;
        validate_only: bool;
        cluster_id: Cow<'a, str>;
        at_ms: i64, default -1;
        takes_over: bool;
        topic: Cow<'a, str>;
        partition: i32;
        from: i64;
        is_deep: bool;
        to: i64, tag 0;
        check_id: i64, tag 1;
        is_checked: bool, tag 2;
    }

    /// For a restore, the catalog and its content; `empty_topics` have no records in the store, because they were neither
    /// tiered nor backed up. For a verification, the checked objects, their faults, and the offset for the next request,
    /// which is -1 at the end. The faults of a restore are the objects that it needs and cannot read.
    struct AlterTierResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        catalog: Option<DescribedCatalog<'a>>;
        topics: i32;
        partitions: i32;
        empty_topics: Vec<Cow<'a, str>>;
        objects: i64;
        bytes: i64;
        faults: Vec<TierCause<'a>>;
        next: i64, default -1;
        unchecked_bytes: i64, tag 0, default -1;
    }
}

impl AlterTierRequest<'_> {
    /// Begins to fill this empty cluster from the newest catalog of `cluster_id`, or the newest one up to `at_ms`, with or
    /// without `takes_over`. A repeated request succeeds and changes nothing. With `validate_only`, only describes it.
    ///
    /// The objects are checked first, unless `is_checked` is set. With a `check_id` other than 0, a response can come
    /// before the end of that check. It then has only the catalog, the checked `bytes` and `unchecked_bytes`, and the
    /// client repeats the request for that catalog at the same broker.
    pub const RESTORE: i8 = 1;
    /// Makes this cluster the owner of the objects under its ID, which stops any other cluster with this ID.
    pub const CLAIM: i8 = 2;
    /// Checks the objects of `topic` and `partition` from the offset `from` on, for a few seconds: their trailers, and with
    /// `is_deep` all their bytes.
    pub const VERIFY: i8 = 3;
    /// Lets consumers skip those offsets of `topic` and `partition` from `from` to before `to` whose objects are missing or
    /// damaged, and that the leader's disk lacks. With `validate_only`, returns all such offsets as faults. Needs the leader.
    pub const GIVE_UP: i8 = 4;
    /// As [`Self::RESTORE`], without the records of missing and damaged objects.
    pub const RESTORE_REST: i8 = 5;
    /// Lets this broker upload the records of its partitions without waiting for the interval.
    pub const UPLOAD: i8 = 6;
    /// Stores a catalog, and returns it.
    pub const STORE_CATALOG: i8 = 7;
}
