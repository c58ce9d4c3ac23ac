//! The kinds of texts in `_kafka_error`. The texts themselves can have values, which a problem must not show.

/// Why a record is an error row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ErrorCause {
    /// Its schema is not in the subject that the strategy of the topic gives.
    OtherSubject,
    /// Its schema is in the subject of `RecordNameStrategy` instead.
    RecordSubject,
    /// Its schema is in the subject of `TopicRecordNameStrategy` instead.
    TopicRecordSubject,
    /// The registry lacks its schema.
    UnknownSchema,
    /// Its value does not decode with its schema, or has further fields.
    Mismatch,
    /// Its value is text, but not JSON.
    NotJson,
    /// Its value is not text, and has no schema ID.
    NotText,
    /// It has no key, in a keyed table.
    NoKey,
    /// It is no change event, in the mode `debezium`.
    NoChangeEvent,
    /// Its change event lacks the row.
    NoRow,
    /// Its change event lacks an unchanged large value.
    Placeholder,
    /// A release before 0.13.0 had no column for a field.
    NoColumn,
    /// A field occurs twice.
    RepeatedField,
    /// Any other cause.
    Other,
}

impl ErrorCause {
    /// The rows of all releases have these texts, so they must not change.
    pub(super) fn of(text: &str) -> Self {
        const BY_PART: [(&str, ErrorCause); 14] = [
            ("the value does not match", ErrorCause::Mismatch),
            ("by TopicRecordNameStrategy", ErrorCause::TopicRecordSubject),
            ("by RecordNameStrategy", ErrorCause::RecordSubject),
            ("is not registered under", ErrorCause::OtherSubject),
            ("the registry has no schema", ErrorCause::UnknownSchema),
            ("the value is not JSON", ErrorCause::NotJson),
            ("the value is not UTF-8", ErrorCause::NotText),
            ("the record has no key", ErrorCause::NoKey),
            ("is no change event", ErrorCause::NoChangeEvent),
            ("has no row in", ErrorCause::NoRow),
            ("has only a placeholder", ErrorCause::Placeholder),
            ("the limit of columns", ErrorCause::NoColumn),
            ("occurs twice", ErrorCause::RepeatedField),
            ("has no field", ErrorCause::Mismatch),
        ];
        BY_PART
            .iter()
            .find(|(part, _)| text.contains(part))
            .map_or(Self::Other, |(_, cause)| *cause)
    }
}
