//! Rewrites all files with a column that needs a wider type, and commits them together with that type.
//!
//! New records wait in the log meanwhile, so queries get an older answer, but never a partial one.

use chronik_metadata::record::TablePointer;
use chronik_table::maintenance::Job;
use chronik_table::{Changes, Columns, Error, Purpose, Widening};

use super::work::Work;
use crate::tables::commit::Draft;
use crate::tables::error::WriteError;
use crate::tables::files::RemoteFile;
use crate::tables::rewrite;

/// The progress of a widening. It survives a failure of the store, because a large table takes hours.
pub(super) struct PendingWidening {
    pointer: TablePointer,
    columns: Columns,
    /// The number of data files that are done, in the order of the manifests.
    done: usize,
    changes: Changes,
}

impl PendingWidening {
    pub fn new(draft: &Draft, columns: Columns) -> Self {
        // The snapshot is no `replace`. A stream would skip that, and then read null from the column that it knows.
        Self { pointer: draft.namer.pointer.clone(), columns, done: 0, changes: Changes::default() }
    }

    /// Whether the table is unchanged since the widening began.
    /// After any other commit, the collector can delete the files that are done.
    pub fn continues(&self, draft: &Draft) -> bool {
        self.pointer == draft.namer.pointer
    }
}

impl Work {
    pub async fn widen(
        &mut self,
        mut draft: Draft,
        mut pending: PendingWidening,
        history_ms: i64,
    ) -> Result<(), WriteError> {
        let rewritten = self.rewrite_files(&mut draft, &mut pending).await;
        *self.writer.delay.lock() = None;

        let changes = match rewritten {
            Ok(()) => {
                draft.state.columns = pending.columns;
                pending.changes
            }
            // The next round selects a type that also holds these numbers, or adds a further column.
            Err(WriteError::Rewrite(_, Error::Misfit(misfit))) => {
                draft.state.columns.learn(misfit);
                Changes::default()
            }
            Err(error) => {
                self.widening = Some(pending);
                return Err(error);
            }
        };
        self.state = Some(draft.commit(&self.tables, changes, Vec::new(), history_ms).await?);
        Ok(())
    }

    async fn rewrite_files(
        &self,
        draft: &mut Draft,
        pending: &mut PendingWidening,
    ) -> Result<(), WriteError> {
        let widening = Widening::between(&draft.state.columns, &pending.columns);
        if widening.is_empty() {
            return Ok(());
        }

        let options = draft.rewrite_options(&self.tables);
        let data_files = draft.state.data_files();
        while let Some(&(data, deletes)) = data_files.get(pending.done) {
            let progress = format!(
                "a column needs a wider type; {} of {} files are rewritten",
                pending.done,
                data_files.len()
            );
            *self.writer.delay.lock() = Some(progress);

            self.check_space()?;
            if widening.affects(&RemoteFile::of(&self.tables, data).footer().await?) {
                let job = Job::new(&[(data, deletes)], Purpose::Widen(widening.clone()));
                rewrite::run(
                    &self.tables,
                    &job,
                    options.clone(),
                    &mut draft.namer,
                    &mut pending.changes,
                )
                .await?;
            }
            pending.done += 1;
        }
        Ok(())
    }
}
