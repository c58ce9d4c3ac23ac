//! AlterMirror API (private): creates, changes, cuts over and deletes a mirror of another cluster.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api AlterMirror: AlterMirrorRequest<'a> => AlterMirrorResponse<'r>;

    /// One action. A field that is null or -1 keeps its value, or has its default in a new mirror.
    struct AlterMirrorRequest<'a> {
        name: Cow<'a, str>;
        action: i8;
        validate_only: bool;
        source: Option<MirrorSource<'a>>;
        include: Option<Vec<Cow<'a, str>>>;
        exclude: Option<Vec<Cow<'a, str>>>;
        max_bytes_per_second: i64, default -1;
        copies_acls: i8, default -1;
        topics: Vec<Cow<'a, str>>;
        deletes_topics: bool;
        group: Cow<'a, str>, tag 0;
        keeps_offsets: bool, tag 1;
        principals: Vec<Cow<'a, str>>, tag 2;
        groups: Vec<Cow<'a, str>>, tag 3;
    }

    /// Addresses, TLS and login of the source. Certificates and keys are DER; without trusted certificates, those of the
    /// operating system apply. The mechanism is empty without a login. With `token_url` or `aws_region`, the user and
    /// the password are those with which tokens are requested or signed.
    struct MirrorSource<'a> {
        bootstrap: Vec<Cow<'a, str>>;
        uses_tls: bool;
        any_host_name: bool;
        trusted: Option<Vec<Cow<'a, [u8]>>>;
        keys: Vec<MirrorKey<'a>>;
        mechanism: Cow<'a, str>;
        user: Cow<'a, str>;
        password: Cow<'a, str>;
        token_url: Cow<'a, str>, tag 0;
        token_scope: Cow<'a, str>, tag 1;
        token_extensions: Cow<'a, str>, tag 2;
        aws_region: Cow<'a, str>, tag 3;
        aws_credentials: Cow<'a, str>, tag 4;
        aws_session_token: Cow<'a, str>, tag 5;
    }

    /// A private key with its certificates.
    struct MirrorKey<'a> {
        key: Cow<'a, [u8]>;
        chain: Vec<Cow<'a, [u8]>>;
    }

    /// The affected topics. A promotion with obstacles has no error, and has changed nothing. A cutover of some topics
    /// names the rights that it makes local, and those of the same users that still follow the source.
    struct AlterMirrorResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        topics: Vec<Cow<'a, str>>;
        obstacles: Vec<MirrorCause<'a>>;
        warnings: Vec<Cow<'a, str>>;
        kept_acls: Vec<MirrorAcl<'a>>, tag 0;
        kept_members: Vec<MirrorMember<'a>>, tag 1;
        following_acls: Vec<MirrorAcl<'a>>, tag 2;
        groups: Vec<Cow<'a, str>>, tag 3;
    }

    /// An access control entry, with the codes of CreateAcls.
    struct MirrorAcl<'a> {
        resource_type: i8;
        pattern_type: i8;
        resource: Cow<'a, str>;
        principal: Cow<'a, str>;
        host: Cow<'a, str>;
        operation: i8;
        permission: i8;
    }

    /// A member of a role.
    struct MirrorMember<'a> {
        role: Cow<'a, str>;
        member: Cow<'a, str>;
    }

    /// The reason why a copy has stopped or a promotion waits. The topic is empty if it concerns the whole mirror, and
    /// the partition -1 if it concerns the whole topic. The group is empty unless it concerns one.
    struct MirrorCause<'a> {
        kind: Cow<'a, str>;
        topic: Cow<'a, str>;
        partition: i32, default -1;
        text: Cow<'a, str>;
        remedy: Cow<'a, str>;
        group: Cow<'a, str>, tag 0;
    }
}

impl AlterMirrorRequest<'_> {
    /// Creates the mirror; requires `source`. With `validate_only`, this broker only connects to all brokers of the
    /// source.
    pub const CREATE: i8 = 1;
    /// Changes the source, the patterns, the rate (0 for no limit) or whether ACLs are copied (0 or 1).
    pub const ALTER: i8 = 2;
    /// Stops all requests to the source.
    pub const PAUSE: i8 = 3;
    /// Ends a pause.
    pub const RESUME: i8 = 4;
    /// Deletes the local `topics`, so that they are copied again. The response has the groups that have committed
    /// offsets in the copies.
    pub const RESYNC: i8 = 5;
    /// Cuts over `topics`, or the whole mirror, if nothing can be lost. Takes 10 s unless there are obstacles. With
    /// `validate_only`, returns the current obstacles at once. With `keeps_offsets`, groups can be behind those of the source.
    pub const PROMOTE: i8 = 6;
    /// Cuts over `topics`, or the whole mirror, without the source.
    pub const FAILOVER: i8 = 7;
    /// Deletes the mirror. With `deletes_topics`, also its topics that are not promoted.
    pub const DELETE: i8 = 8;
    /// Replaces the offsets that `group` has committed in the copies by those of the source. Needs the coordinator of the
    /// group. The warnings describe the changes.
    pub const FOLLOW: i8 = 9;
    /// Declares `principals` and `groups` as moved, and promotes `topics`. As `PROMOTE`, but no topics mean none, and the
    /// groups must be idle in the source.
    pub const MOVE: i8 = 10;
    /// Lets the rights of `principals` follow the source again.
    pub const FOLLOW_RIGHTS: i8 = 11;
}
