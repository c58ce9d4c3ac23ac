//! Carries out rewrites: downloads their files, and stores the new ones.

use chronik_table::maintenance::Job;
use chronik_table::names::Namer;
use chronik_table::{Changes, DataFile, Purpose, Rewrite, RewriteInput, RewriteOptions};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use super::Tables;
use super::error::WriteError;
use super::files::{self, REQUESTS_MAX, RemoteFile};

/// Adds the result of a job to `changes`, which stay as they are after an error.
pub(super) async fn run(
    tables: &Tables,
    job: &Job,
    options: RewriteOptions,
    namer: &mut Namer,
    changes: &mut Changes,
) -> Result<(), WriteError> {
    let Some((first, _)) = job.files.first() else { return Ok(()) };
    let _turn = tables.rounds.acquire().await;

    let reads: Vec<_> =
        job.files.iter().map(|(data, deletes)| download(tables, data, deletes.as_ref())).collect();
    let inputs = stream::iter(reads).buffered(REQUESTS_MAX).try_collect().await?;
    let added = store(tables, first, inputs, job.purpose.clone(), options, namer).await?;

    // The new files are stored, and have all rows of the old ones that are not deleted.
    changes.added.extend(added);
    changes.removed.extend(job.names());
    Ok(())
}

async fn download(
    tables: &Tables,
    data: &DataFile,
    deletes: Option<&DataFile>,
) -> Result<RewriteInput, WriteError> {
    let deleted = files::deleted_positions(tables, deletes).await?;
    Ok(RewriteInput::new(RemoteFile::of(tables, data).whole().await?, &deleted))
}

/// Stores the new files for inputs that have the schema and the partition of `first`.
pub(super) async fn store(
    tables: &Tables,
    first: &DataFile,
    inputs: Vec<RewriteInput>,
    purpose: Purpose,
    options: RewriteOptions,
    namer: &mut Namer,
) -> Result<Vec<DataFile>, WriteError> {
    let failed = |error| WriteError::Rewrite(first.name.clone(), error);
    let model = first.clone();
    let begun = tables.compute(move || Rewrite::new(&model, inputs, purpose, options)).await;
    let mut rewrite = begun.map_err(failed)?;

    let mut stored = Changes::default();
    loop {
        let (next, rest) =
            tables.encode(namer, move |namer| (rewrite.next_file(namer), rewrite)).await;
        let Some(new) = next.map_err(failed)? else { return Ok(stored.added) };
        files::add(tables, vec![new], &mut stored).await?;
        rewrite = rest;
    }
}
