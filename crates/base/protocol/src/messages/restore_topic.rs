//! RestoreTopic API (private): restores one topic from the backup, or prepares that before a trim.

use std::borrow::Cow;

use chronik_types::Uuid;

use super::UnsavedOffsets;
use crate::codec::messages;

messages! {
    api RestoreTopic: RestoreTopicRequest<'a> => RestoreTopicResponse<'r>;

    /// One action on the topic `name`. A zero `topic_id` means its last deletion, and an `at_ms` of -1 its last state.
    /// A dry run with `keeps_newer` has the present positions of the groups in the topic that it would replace.
    struct RestoreTopicRequest<'a> {
        action: i8;
        name: Cow<'a, str>;
        new_name: Cow<'a, str>;
        topic_id: Uuid;
        at_ms: i64;
        keeps_newer: bool;
        validate_only: bool;
        newer_positions: Vec<NewerPosition<'a>>;
        configs: Vec<RestoredSetting<'a>>, 0+ ignorable, tag 0;
    }

    /// A setting of the new topic.
    struct RestoredSetting<'a> {
        key: Cow<'a, str>;
        value: Cow<'a, str>;
    }

    /// The offset of a group in one partition.
    struct NewerPosition<'a> {
        group: Cow<'a, str>;
        partition: i32;
        offset: i64;
    }

    /// The state of the action. Only the response that plans or begins a restore has its `plan`. `time_ms` is that of a
    /// stored catalog. A check of the backup has the `unsaved` offsets, and the `obstacle` to their upload if it knows one.
    struct RestoreTopicResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        state: i8;
        partitions_left: i32;
        time_ms: i64;
        plan: Option<TopicRestorePlan<'a>>;
        unsaved: Vec<UnsavedOffsets>, 0+ ignorable, tag 0;
        obstacle: Cow<'a, str>, 0+ ignorable, tag 1;
    }

    /// What a restore brings back. `time_ms` is that of the deletion or of the catalog, and `newest_ms` that of the newest
    /// record. `groups` lacks those that the client may not describe. `configs` are all own settings of the new topic,
    /// by which retention removes `expired_offsets` in its first round.
    struct TopicRestorePlan<'a> {
        topic_id: Uuid;
        time_ms: i64;
        newest_ms: i64;
        partitions: i32;
        offsets: i64;
        download_bytes: i64;
        has_table: bool;
        has_final_positions: bool;
        missing: Vec<UnsavedOffsets>;
        groups: Vec<ResumedGroup<'a>>;
        hidden_groups: i32;
        faults: Vec<Cow<'a, str>>;
        configs: Vec<RestoredSetting<'a>>, 0+ ignorable, tag 0;
        expired_offsets: i64, 0+ ignorable, tag 1;
    }

    /// A group with the restored offsets that it has not read, and the newer ones that it reads a second time.
    struct ResumedGroup<'a> {
        name: Cow<'a, str>;
        unread: i64;
        read_again: i64;
    }
}

impl RestoreTopicRequest<'_> {
    /// Begins the restore, or returns the state of the one that has begun. Needs READ on `name`, and CREATE for `new_name`.
    /// With `keeps_newer`, it also needs DELETE.
    pub const RESTORE: i8 = 1;
    /// Refuses a protected topic, and uploads the partitions that this broker leads. Needs DELETE.
    pub const PREPARE_TRIM: i8 = 2;
    /// Stores a catalog with these uploads. Needs DELETE.
    pub const STORE_CATALOG: i8 = 3;
    /// Uploads the partitions that this broker leads for a few seconds, and reports what the store lacks. Needs DELETE.
    pub const CHECK_BACKUP: i8 = 4;
}

impl RestoreTopicResponse<'_> {
    /// The request has only validated.
    pub const PLANNED: i8 = 1;
    /// The action has not ended for `partitions_left`, or for the groups.
    pub const RUNNING: i8 = 2;
    /// The action has ended.
    pub const DONE: i8 = 3;
    /// The topic has no backup that a trim could prepare.
    pub const NO_BACKUP: i8 = 4;
}
