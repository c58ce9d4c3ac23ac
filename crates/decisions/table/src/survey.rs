//! Counts the rows that can falsify a query: error rows, and rows with values in a fallback column.
//!
//! The counts come from the files of the current snapshot. So they also cover the tables of earlier releases, and end
//! when the rows leave. A table without such rows and columns needs no read.

mod error_cause;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use chronik_config_keys::TablePartitioning;
use parquet::data_type::ByteArrayType;

pub use self::error_cause::ErrorCause;
use crate::columns::id;
pub use crate::columns::{FallbackColumn, FallbackReason};
use crate::parquet_file::{Selection, Stored};
use crate::partitions::KnownPartitions;
use crate::{Content, DataFile, Result, State};

/// The share of errors is also measured in the newest files with this many rows. In a large table, the share among all
/// rows stays low for weeks after each new record has begun to fail.
const NEWEST_ROWS: u64 = 10_000;
/// The name under which an operator accepts partitions by the timestamps of the records.
const TIMESTAMP_COLUMN: &str = "_kafka_timestamp";

/// What an operator has accepted.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Tolerance {
    /// `table.error.percent.max`.
    pub error_percent_max: f64,
    /// `table.accepted.columns`.
    pub accepted_columns: Vec<String>,
}

/// What is beyond the [`Tolerance`].
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Findings {
    /// Whether some files are not counted yet.
    pub is_partial: bool,
    /// Too many error rows.
    pub errors: Option<ErrorRows>,
    /// Fallback columns with the number of their rows, the highest first.
    pub columns: Vec<(FallbackColumn, u64)>,
    /// Rows that should have a partition.
    pub unpartitioned: Option<Unpartitioned>,
    /// The length of the history, if the limit of snapshots shortens it.
    pub limited_history_ms: Option<i64>,
}

/// The error rows of a table.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ErrorRows {
    /// Their number.
    pub rows: u64,
    /// Their share among all rows or the newest ones, whichever is higher.
    pub percent: f64,
    /// Whether they are most rows of the table.
    pub is_majority: bool,
    /// The most frequent cause.
    pub cause: ErrorCause,
}

/// Rows in files without a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unpartitioned {
    /// Their number.
    pub rows: u64,
    /// The column of the partitions.
    pub column: String,
    /// The number of partitions that the table has reached; `None` if it has no suitable column.
    pub limit: Option<usize>,
}

/// The counts of one file, without its deleted rows.
#[derive(Clone, Debug, Default)]
pub struct FileCounts {
    errors: BTreeMap<ErrorCause, u64>,
    by_column: BTreeMap<i32, u64>,
}

/// What must be counted in one file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileQuestion {
    /// The data file.
    pub data: DataFile,
    /// Its delete file.
    pub deletes: Option<DataFile>,
    column_ids: Vec<i32>,
}

impl FileQuestion {
    /// The bytes that the file lacks for [`Self::count`].
    #[must_use]
    pub fn ranges(&self, file: &Stored) -> Vec<Range<u64>> {
        file.missing(self.column_ids.iter().copied(), &Selection::All)
    }

    /// `deleted` has the sorted positions of the delete file.
    ///
    /// # Errors
    /// If the file is damaged.
    pub fn count(&self, file: &Stored, deleted: &[u64]) -> Result<FileCounts> {
        let mut counts = FileCounts::default();
        for &id in &self.column_ids {
            counts.by_column.insert(id, file.count_rows_with(id, deleted)?);
        }
        if self.column_ids.contains(&id::ERROR) {
            file.visit_values::<ByteArrayType>(id::ERROR, |position, text| {
                if deleted.binary_search(&position).is_err() {
                    let cause = ErrorCause::of(text.as_utf8().unwrap_or_default());
                    *counts.errors.entry(cause).or_default() += 1;
                }
            })?;
        }
        Ok(counts)
    }
}

/// The counted files of one table.
#[derive(Default)]
pub struct Survey {
    /// By the name of the data file.
    counted: BTreeMap<String, CountedFile>,
}

struct CountedFile {
    /// The number of its deleted rows when it was counted.
    deleted_rows: u64,
    counts: FileCounts,
}

impl CountedFile {
    /// Whether the count of a column is still right. Further deletions cannot change a count of zero.
    fn is_current(&self, column_id: i32, deleted_rows: u64) -> bool {
        let count = self.counts.by_column.get(&column_id);
        count.is_some_and(|rows| *rows == 0 || self.deleted_rows == deleted_rows)
    }
}

impl Survey {
    /// The files that are not counted, the last added first. Forgets those that have left the table.
    pub fn questions(&mut self, state: &State, tolerance: &Tolerance) -> Vec<FileQuestion> {
        let columns = tolerance.fallbacks(state);
        let can_have_too_many_errors =
            error_percent(state, DataFile::error_rows) > tolerance.error_percent_max;

        let mut earlier = std::mem::take(&mut self.counted);
        let mut questions = Vec::new();
        for (data, deletes) in state.data_files() {
            let mut column_ids: Vec<_> = columns
                .iter()
                .filter(|column| applies(column, data))
                .map(|column| column.id)
                .collect();
            if can_have_too_many_errors && data.error_rows() > 0 {
                column_ids.push(id::ERROR);
            }

            let known = earlier.remove_entry(&data.name);
            let is_known = |id: &i32| {
                let Some((_, counted)) = &known else { return false };
                counted.is_current(*id, deleted_rows(deletes))
            };
            if !column_ids.iter().all(is_known) {
                questions.push(FileQuestion {
                    data: data.clone(),
                    deletes: deletes.cloned(),
                    column_ids,
                });
            }
            self.counted.extend(known);
        }

        questions.sort_by_key(|question| Reverse(question.data.sequence));
        questions
    }

    /// Adds the result of [`FileQuestion::count`].
    pub fn record(&mut self, question: FileQuestion, counts: FileCounts) {
        let deleted_rows = deleted_rows(question.deletes.as_ref());
        self.counted.insert(question.data.name, CountedFile { deleted_rows, counts });
    }

    /// The result for the state of the last [`Self::questions`].
    #[must_use]
    pub fn findings(
        &self,
        state: &State,
        partitioning: &TablePartitioning,
        tolerance: &Tolerance,
    ) -> Findings {
        let with_rows = |column: FallbackColumn| {
            let files = state.files(Content::Data).filter(|file| applies(&column, file));
            let rows: u64 = files.map(|file| self.rows_with(column.id, file)).sum();
            (rows > 0).then_some((column, rows))
        };
        let mut columns: Vec<_> =
            tolerance.fallbacks(state).into_iter().filter_map(with_rows).collect();

        // A rename does no harm once all rows have one of the two names.
        let paths: Vec<_> = columns.iter().map(|(column, _)| column.path.clone()).collect();
        columns.retain(|(column, _)| match &column.reason {
            FallbackReason::Renamed { other } => paths.contains(other),
            _ => true,
        });
        columns.sort_by_key(|(_, rows)| Reverse(*rows));

        Findings {
            is_partial: false,
            errors: self
                .error_rows(state)
                .filter(|errors| errors.percent > tolerance.error_percent_max),
            columns,
            unpartitioned: unpartitioned(state, partitioning)
                .filter(|rows| !tolerance.accepts(&rows.column)),
            limited_history_ms: state.metadata.limited_history_ms(),
        }
    }

    fn rows_with(&self, id: i32, file: &DataFile) -> u64 {
        let counts = self.counted.get(&file.name).map(|counted| &counted.counts);
        counts.and_then(|counts| counts.by_column.get(&id)).copied().unwrap_or(0)
    }

    fn error_rows(&self, state: &State) -> Option<ErrorRows> {
        let mut by_cause: BTreeMap<ErrorCause, u64> = BTreeMap::new();
        for (cause, rows) in self.counted.values().flat_map(|counted| &counted.counts.errors) {
            *by_cause.entry(*cause).or_default() += rows;
        }
        let (cause, _) = by_cause.iter().max_by_key(|(_, rows)| **rows)?;

        let percent = error_percent(state, |file| self.rows_with(id::ERROR, file));
        let rows = by_cause.values().sum();
        let live: u64 = state
            .data_files()
            .into_iter()
            .map(|(data, deletes)| data.rows.saturating_sub(deleted_rows(deletes)))
            .sum();
        Some(ErrorRows { rows, percent, is_majority: rows > live / 2, cause: *cause })
    }
}

impl Tolerance {
    fn accepts(&self, column: &str) -> bool {
        self.accepted_columns.iter().any(|accepted| accepted.eq_ignore_ascii_case(column))
    }

    fn fallbacks(&self, state: &State) -> Vec<FallbackColumn> {
        state.columns.fallbacks().into_iter().filter(|column| !self.accepts(&column.path)).collect()
    }
}

fn applies(column: &FallbackColumn, file: &DataFile) -> bool {
    match column.reason {
        FallbackReason::Envelope { typed_from } => file.tag() < typed_from.into(),
        FallbackReason::Split { .. }
        | FallbackReason::Plain
        | FallbackReason::Renamed { .. }
        | FallbackReason::OtherFields
        | FallbackReason::KeyChanged => true,
    }
}

fn deleted_rows(deletes: Option<&DataFile>) -> u64 {
    deletes.map_or(0, |file| file.rows)
}

/// The share of error rows among all rows or among the newest ones, whichever is higher.
fn error_percent(state: &State, errors_in: impl Fn(&DataFile) -> u64) -> f64 {
    let mut files = state.data_files();
    files.sort_by_key(|(data, _)| Reverse(data.times_ms().map(|times| *times.end())));

    let mut errors = 0;
    let mut rows = 0;
    let mut among_all: f64 = 0.0;
    let mut among_newest: Option<f64> = None;
    for (data, deletes) in files {
        let live = data.rows.saturating_sub(deleted_rows(deletes));
        errors += errors_in(data).min(live);
        rows += live;
        among_all = 100.0 * errors as f64 / rows.max(1) as f64;
        if among_newest.is_none() && rows >= NEWEST_ROWS {
            among_newest = Some(among_all);
        }
    }
    among_all.max(among_newest.unwrap_or(0.0))
}

fn unpartitioned(state: &State, partitioning: &TablePartitioning) -> Option<Unpartitioned> {
    let (column, has_column) = match partitioning {
        TablePartitioning::None => return None,
        TablePartitioning::Timestamp(_) => (TIMESTAMP_COLUMN, true),
        TablePartitioning::Column(_, name) => {
            (name.as_str(), state.columns.partition_source().is_some())
        }
    };
    let files = state.files(Content::Data).filter(|file| file.partition.is_none());
    let rows = files.map(|file| file.rows).sum();

    // Below the limit, these rows have null in the column.
    let known = KnownPartitions::of(state, partitioning.transform(), 0);
    let is_fault = rows > 0 && (!has_column || known.is_full());
    is_fault.then(|| Unpartitioned {
        rows,
        column: column.to_owned(),
        limit: has_column.then_some(known.limit),
    })
}
