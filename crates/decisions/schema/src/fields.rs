//! The fields at the top level of a schema, for programs that convert text to their values.

use crate::typed::meaning::Meaning;

/// A field, with what [`Schema::encode`](crate::Schema::encode) accepts for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Field {
    /// Its name. A Protobuf field is listed with each of its two names.
    pub name: String,
    /// The type of its values, without null.
    pub kind: FieldKind,
    /// Whether it accepts null.
    pub is_nullable: bool,
    /// Whether a value can lack it.
    pub is_optional: bool,
    /// Whether a reader then gets a default that the schema declares, and that is not null.
    pub has_default: bool,
}

/// The type of a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FieldKind {
    /// `true` or `false`.
    Boolean,
    /// A number without a fraction.
    Integer,
    /// A floating-point or decimal number.
    Number,
    /// A string, or a symbol of an enum.
    Text,
    /// Binary data.
    Bytes,
    /// A day or a point in time.
    Time(TimeField),
    /// An object, an array, or a union of Avro.
    Nested,
    /// The schema allows several types.
    Any,
}

/// A field for a day or a point in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeField {
    /// What its values stand for.
    pub unit: TimeUnit,
    /// The JSON that it accepts.
    pub form: TimeForm,
}

/// What the values of a [`TimeField`] stand for. Numbers count from the start of 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeUnit {
    /// Days.
    Days,
    /// Parts of a second.
    Timestamp {
        /// The digits of the fraction of a second, such as 3 for milliseconds.
        digits: u32,
        /// False for the time on a clock in an unknown zone.
        has_zone: bool,
    },
}

/// The JSON that a [`TimeField`] accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeForm {
    /// Text of RFC 3339.
    Text,
    /// Any text. The `format` of JSON Schema only recommends RFC 3339.
    AnyText,
    /// The number of its units.
    Number,
    /// Text of RFC 3339, or that number.
    TextOrNumber,
}

impl FieldKind {
    /// The kind of a field with this logical type; `None` if that is neither a date nor a timestamp.
    pub(crate) fn of_time(meaning: Option<Meaning>, form: TimeForm) -> Option<Self> {
        let unit = match meaning? {
            Meaning::Date => TimeUnit::Days,
            Meaning::Timestamp { digits, has_zone } => TimeUnit::Timestamp { digits, has_zone },
            _ => return None,
        };
        Some(Self::Time(TimeField { unit, form }))
    }
}
