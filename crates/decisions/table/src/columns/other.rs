//! Fields without a column of their own: the limit of what one record adds, and the column that has them as JSON.
//!
//! That column belongs to a field without a name. No record can reach it, and earlier releases keep it as any other.

use chronik_schema::typed::{Datum, Member, Origin};

use super::{Column, Columns, Field, Fields, Kind, UNDECLARED_MAX};

const OTHER: &str = "_kafka_other";
/// The fields without a schema that one record adds to a table that has columns already.
const ADDED_BY_RECORD_MAX: usize = 100;

/// The fields without a schema that the current record may still add.
#[derive(Clone, Copy, Default)]
pub(crate) enum Allowance {
    /// Only the limits of the table apply.
    #[default]
    Unlimited,
    Fields(usize),
}

impl Allowance {
    pub fn of_record(columns: &Columns) -> Self {
        let is_first = columns.fields.by_name.is_empty();
        Self::Fields(if is_first { UNDECLARED_MAX } else { ADDED_BY_RECORD_MAX })
    }

    /// Whether the new fields of a struct get columns. All or none do: columns are never removed, and a record with
    /// too many is probably a mistake, such as data in the names of fields.
    pub fn admits(&mut self, fields: &Fields, members: &[Member<'_>]) -> bool {
        let Self::Fields(left) = self else { return true };
        let new = members.iter().filter(|member| fields.lacks_undeclared(member, 0)).count();
        let fits = new <= *left && fields.by_name.len() + new <= UNDECLARED_MAX;
        if fits {
            *left -= new;
        }
        fits
    }
}

impl Fields {
    /// Whether a value without a schema needs a new field. `probable` is the index that is tried first.
    pub fn lacks_undeclared(&self, member: &Member<'_>, probable: usize) -> bool {
        member.origin == Origin::Undeclared
            && !matches!(member.value, Datum::Null)
            && self.find(member, probable).is_none()
    }
}

impl Columns {
    pub(crate) fn other(&self) -> Option<&Column> {
        self.fields.all.get(self.fields.other?)?.columns.first()
    }

    /// The ID of the column for other fields, which is added if necessary.
    pub(crate) fn add_other(&mut self) -> Option<i32> {
        if self.other().is_none() {
            let name = self.fields.free_name(OTHER)?;
            self.counters.last_id += 1;
            self.counters.version += 1;

            let column = Column::new(self.counters.last_id, &name, Kind::Json);
            self.fields.other = Some(self.fields.all.len());
            self.fields.all.push(Field { names: Vec::new(), number: None, columns: vec![column] });
        }
        self.other().map(|column| column.id)
    }
}
