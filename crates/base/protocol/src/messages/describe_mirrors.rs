//! DescribeMirrors API (private): definitions, states and lag of the mirrors of a cluster.

use std::borrow::Cow;

use crate::codec::messages;
use crate::messages::{MirrorAcl, MirrorCause, MirrorMember};

messages! {
    api DescribeMirrors: DescribeMirrorsRequest<'a> => DescribeMirrorsResponse<'r>;

    /// One mirror, or all if the name is null.
    struct DescribeMirrorsRequest<'a> {
        name: Option<Cow<'a, str>>;
    }

    /// The mirrors, ordered by name. A mirror that does not exist is missing.
    struct DescribeMirrorsResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        mirrors: Vec<DescribedMirror<'a>>;
    }

    /// A mirror without its credentials. It has ended when all topics were cut over at once; it then copies no new
    /// topics, ACLs or quotas. `remaining_ms` is -1 while the lag does not decrease. `notices` name what the
    /// copy leaves out without a fault. The exempt rights are those that an earlier release has kept or left out.
    struct DescribedMirror<'a> {
        name: Cow<'a, str>;
        bootstrap: Vec<Cow<'a, str>>;
        source_cluster_id: Cow<'a, str>;
        uses_tls: bool;
        mechanism: Cow<'a, str>;
        include: Vec<Cow<'a, str>>;
        exclude: Vec<Cow<'a, str>>;
        max_bytes_per_second: i64;
        copies_acls: bool;
        is_paused: bool;
        has_ended: bool;
        created_ms: i64;
        bytes_per_second: i64;
        remaining_ms: i64, default -1;
        copied_acls: i32;
        copied_quotas: i32;
        causes: Vec<MirrorCause<'a>>;
        topics: Vec<DescribedMirrorTopic<'a>>;
        notices: Vec<MirrorCause<'a>>, tag 0;
        moved_principals: Vec<Cow<'a, str>>, tag 1;
        moved_groups: Vec<Cow<'a, str>>, tag 2;
        exempt_acls: Vec<MirrorAcl<'a>>, tag 3;
        exempt_members: Vec<MirrorMember<'a>>, tag 4;
    }

    /// A topic, whose state is `copying`, `stopping` or `promoted`. `lowered_offsets` counts the committed offsets that
    /// were above the final offset of their partition.
    struct DescribedMirrorTopic<'a> {
        name: Cow<'a, str>;
        state: Cow<'a, str>;
        is_failover: bool;
        lowered_offsets: i32;
        partitions: Vec<DescribedMirrorPartition>;
    }

    /// The local log start offset, and the high watermarks of both clusters; -1 if unknown. After the cutover,
    /// `source_end` is the last known one, and `end` the end of the copied records. The markers of the aborted
    /// transactions follow up to `final_offset`.
    struct DescribedMirrorPartition {
        index: i32;
        start: i64, default -1;
        end: i64, default -1;
        source_end: i64, default -1;
        lag_ms: i64, default -1;
        final_offset: i64, default -1;
        aborted_transactions: i32;
    }
}
