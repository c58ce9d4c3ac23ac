//! The column of `table.partition.by`, and its value in a row.
//!
//! **Invariant:** a row has a partition only if that column has its value. Readers skip files by their partition.

use std::ops::Range;

use chronik_config_keys::PartitionTransform;
use chronik_schema::typed::{Datum, Member};

use super::numbers::Number;
use super::{Column, Columns, Kind, column_name};
use crate::partitions::{DAY_MS, Partition};

/// The size of an integer tells its unit. Milliseconds begin in 1973, and the other units in 2001. All end before
/// 2287, so that 20240101120000 is no time.
const SECONDS: Range<i64> = 10_i64.pow(9)..10_i64.pow(10);
const MILLIS: Range<i64> = 10_i64.pow(11)..10_i64.pow(13);
const MICROS: Range<i64> = 10_i64.pow(15)..10_i64.pow(16);
const NANOS: Range<i64> = 10_i64.pow(18)..i64::MAX;
/// Each manifest entry has the value of its partition.
const TEXT_BYTES_MAX: usize = 1024;

impl Columns {
    pub(crate) fn partition_source(&self) -> Option<&Column> {
        self.fields.columns().find(|column| column.partition.is_some())
    }

    /// The value for the column with this name, and the type of that column, which is created if necessary.
    pub(crate) fn partition_value<'m, 'a>(
        &mut self,
        name: &str,
        transform: PartitionTransform,
        members: &'m mut [Member<'a>],
    ) -> Option<(&Kind, &'m mut Datum<'a>)> {
        self.fields.free_reused_names(members);
        if self.partition_source().is_none() {
            let member = members.iter().find(|member| column_name(&member.name) == name)?;
            self.add_partition_source(member, transform)?;
        }

        // A renamed field keeps its column, so the name of a member does not decide.
        members.iter_mut().enumerate().find_map(|(place, member)| {
            let field = self.fields.all.get(self.fields.find(member, place)?)?;
            let column = field.columns.first().filter(|column| column.partition.is_some())?;
            Some((&column.kind, &mut member.value))
        })
    }

    fn add_partition_source(
        &mut self,
        member: &Member<'_>,
        transform: PartitionTransform,
    ) -> Option<()> {
        use PartitionTransform::{Day, Hour, Identity};

        // An earlier value has given the field a type that has no partitions.
        if self.fields.find(member, 0).is_some() {
            return None;
        }
        let value = match (transform, member.value.typed()) {
            // A later promotion of `int` would change the type of the partitions.
            (
                Identity,
                Datum::Int(_)
                | Datum::Long(_)
                | Datum::Integer(_)
                | Datum::Decimal { scale: 0, .. },
            ) => Datum::Long(0),
            (
                Day | Hour,
                Datum::String(_) | Datum::Long(_) | Datum::Integer(_) | Datum::Double(_),
            ) => Datum::timestamp(0, true)?,
            (Identity, value @ (Datum::Boolean(_) | Datum::String(_)))
            | (Identity | Day, value @ Datum::Date(_))
            | (Day | Hour, value @ Datum::Timestamp { .. }) => value.clone(),
            _ => return None,
        };

        let sample = Member { name: member.name.clone(), origin: member.origin, value };
        let column = self.fields.column_for(&sample, &mut 0, &mut self.counters)?;
        column.partition = Some(transform.name().to_owned());
        Some(())
    }
}

impl Kind {
    /// The partition of a value in a column of this type. Text and integers become timestamps for it.
    pub fn partition_of(
        &self,
        value: &mut Datum<'_>,
        transform: PartitionTransform,
    ) -> Option<Partition> {
        match (self, value.typed()) {
            (Self::Timestamp | Self::Timestamptz, typed) => {
                let micros = micros_of(typed)?;
                *value = Datum::Timestamp { micros, has_zone: *self == Self::Timestamptz };
                Partition::of_time(micros.div_euclid(1000), transform)
            }
            (Self::Date, Datum::Date(days)) => Some(Partition::Time(*days)),
            (Self::Boolean, Datum::Boolean(flag)) => Some(Partition::Boolean(*flag)),
            (Self::String, Datum::String(text)) if text.len() <= TEXT_BYTES_MAX => {
                Some(Partition::Text((**text).into()))
            }
            (Self::Long, typed) => Number::of(typed)?.to_long().map(Partition::Long),
            _ => None,
        }
    }
}

fn micros_of(value: &Datum<'_>) -> Option<i64> {
    match value {
        Datum::Timestamp { micros, .. } => Some(*micros),
        Datum::Date(days) => Some(i64::from(*days) * DAY_MS * 1000),
        Datum::String(text) => micros_of(&Datum::parse_time(text)?),
        Datum::Double(seconds) if SECONDS.contains(&(*seconds as i64)) => {
            Some((seconds * 1e6).round() as i64)
        }
        Datum::Long(number) | Datum::Integer(number) => match *number {
            seconds if SECONDS.contains(&seconds) => Some(seconds * 1_000_000),
            millis if MILLIS.contains(&millis) => Some(millis * 1000),
            micros if MICROS.contains(&micros) => Some(micros),
            nanos if NANOS.contains(&nanos) => Some(nanos / 1000),
            _ => None,
        },
        _ => None,
    }
}
