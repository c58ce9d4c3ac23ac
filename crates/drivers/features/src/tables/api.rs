//! The APIs of tables. Their rights are those on the name of the topic, also after it was deleted.

use std::time::Duration;

use chronik_controller::{ApiError, TableChange, has_running_table};
use chronik_core::audit;
use chronik_core::feature::Caller;
use chronik_metadata::MetadataImage;
use chronik_protocol::messages::{
    AlterTableRequest, AlterTableResponse, DescribeTablesRequest, DescribeTablesResponse,
    DescribedColumn, DescribedTable, TableFault,
};
use chronik_security::acl::Operation;
use chronik_tier::{Cause, CauseKind};
use chronik_types::ErrorCode;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, stream};

use super::damage::{self, Fault};
use super::messages::{self, AskWriter};
use super::progress::{self, CatchUp, ReadPositions};
use super::{CONTROLLER_TIMEOUT, Tables, commit, files, first_rows};

/// The tables whose leaders are asked at the same time.
const DESCRIBED_AT_ONCE: usize = 32;
/// The wait for the columns, which are in the store.
const COLUMNS_TIMEOUT: Duration = Duration::from_secs(3);
/// The longest wait of one request for a table.
const SYNC_TIMEOUT_MAX: Duration = Duration::from_secs(3600);

pub(super) fn require(
    caller: &dyn Caller,
    operation: Operation,
    name: &str,
) -> Result<(), ApiError> {
    if caller.may(operation, name) {
        return Ok(());
    }
    let message = format!("This needs the right {operation:?} on the topic {name}.");
    Err(ApiError::new(ErrorCode::TopicAuthorizationFailed, message))
}

fn not_running(name: &str) -> ApiError {
    let message = format!("The table {name} is paused, or its topic is deleted.");
    ApiError::new(ErrorCode::PolicyViolation, message)
}

pub(super) fn not_found(name: &str) -> ApiError {
    let message = format!(
        "There is no table {name}. `chronik topic alter {name} -c table.enable=true` creates it."
    );
    ApiError::new(ErrorCode::ResourceNotFound, message)
}

pub fn alter<'a>(
    tables: &'a Tables,
    caller: &'a dyn Caller,
    request: &'a AlterTableRequest<'a>,
) -> BoxFuture<'a, Result<AlterTableResponse<'static>, ApiError>> {
    Box::pin(async move {
        let name = &*request.name;
        match request.action {
            AlterTableRequest::SYNC => {
                require(caller, Operation::Read, name)?;
                let timeout =
                    Duration::from_millis(request.timeout_ms.max(0).unsigned_abs().into());
                sync(tables, name, timeout).await?;
                Ok(AlterTableResponse::default())
            }
            AlterTableRequest::DROP | AlterTableRequest::REBUILD => {
                require(caller, Operation::Delete, name)?;
                drop_table(tables, caller, request).await?;
                Ok(AlterTableResponse::default())
            }
            AlterTableRequest::VERIFY => {
                require(caller, Operation::Read, name)
                    .or_else(|_| require(caller, Operation::Delete, name))?;
                let response = verify(tables, request).await?;
                if !response.faults.is_empty() {
                    let_writer_check(tables, name).await;
                }
                Ok(response)
            }
            AlterTableRequest::GIVE_UP => {
                require(caller, Operation::Delete, name)?;
                give_up(tables, caller, request).await
            }
            other => Err(ApiError::new(
                ErrorCode::InvalidRequest,
                format!("The action {other} is unknown."),
            )),
        }
    })
}

/// Drops or rebuilds a table. Both remove its pointer, but the writer creates a running table again.
///
/// A rebuild needs no pause, which would let retention delete records that the new table needs.
async fn drop_table(
    tables: &Tables,
    caller: &dyn Caller,
    request: &AlterTableRequest<'_>,
) -> Result<(), ApiError> {
    let name = &*request.name;
    let core = &tables.core;
    let image = core.image();
    let table_id = image.table(name).ok_or_else(|| not_found(name))?.pointer.table_id.into();

    let is_rebuild = request.action == AlterTableRequest::REBUILD;
    let is_running = image
        .topic_named(name)
        .is_some_and(|topic| has_running_table(topic) && image.table_of(topic).is_some());
    if is_rebuild && !is_running {
        return Err(not_running(name));
    }
    if !is_rebuild && is_running {
        let message = format!(
            "The table {name} is running. Pause it first: \
             `chronik topic alter {name} -c table.enable=false`."
        );
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }
    if request.validate_only {
        return Ok(());
    }

    // The ID keeps a late request from dropping a newer table of this name.
    let change = super::request(core, TableChange::Drop { name: name.to_owned(), table_id });
    super::outcome(caller.change(change, core.after(CONTROLLER_TIMEOUT)).await)
}

async fn give_up(
    tables: &Tables,
    caller: &dyn Caller,
    request: &AlterTableRequest<'_>,
) -> Result<AlterTableResponse<'static>, ApiError> {
    if request.validate_only {
        return Ok(AlterTableResponse::default());
    }

    let name = &*request.name;
    let files = request.data_files.iter().map(|file| &**file).collect();
    let result = damage::give_up(tables, name, files).await;
    if result.is_err() {
        // The commit can have succeeded without its response.
        let change = audit::Change::new("give up the file", &request.data_files);
        caller.audit_change(&change.about("topic", name), audit::Outcome::Unknown);
    }

    let faults = result.map_err(storage_error)?;
    for fault in &faults {
        let change = audit::Change::new("give up the file", [&fault.data_file]);
        caller.audit_change(&change.about("topic", name), audit::Outcome::Done);
    }
    let_writer_check(tables, name).await;

    let faults = faults.into_iter().map(wire_fault).collect();
    Ok(AlterTableResponse { faults, ..Default::default() })
}

/// Asks the writer to look for missing files now, so that the problem that it reports is current.
/// If it does not respond, its regular search follows.
async fn let_writer_check(tables: &Tables, name: &str) {
    let image = tables.core.image();
    if let Some(topic) = image.topic_named(name) {
        let request = AskWriter { topic_id: topic.id, starts_round: false, checks_files: true };
        messages::ask_writer(tables, tables.writer_of(&image, topic), request).await;
    }
}

pub(super) fn storage_error(cause: impl ToString) -> ApiError {
    ApiError::new(ErrorCode::KafkaStorageError, cause.to_string())
}

fn wire_fault(Fault { data_file, rows, text, .. }: Fault) -> TableFault<'static> {
    TableFault { data_file: Some(data_file.into()), rows: rows.cast_signed(), text: text.into() }
}

async fn verify(
    tables: &Tables,
    request: &AlterTableRequest<'_>,
) -> Result<AlterTableResponse<'static>, ApiError> {
    super::catch_up_with_quorum(&tables.core).await;
    let image = tables.core.image();
    let pointer = &image.table(&request.name).ok_or_else(|| not_found(&request.name))?.pointer;
    commit::check_store(tables, &image).map_err(storage_error)?;

    let state = match files::load(tables, pointer).await {
        Ok(state) => state,
        Err(Cause { kind: CauseKind::DamagedObject, text }) => {
            let rows = pointer.rows.cast_signed();
            let faults = vec![TableFault { data_file: None, rows, text: text.into() }];
            return Ok(AlterTableResponse { faults, ..Default::default() });
        }
        Err(cause) => return Err(storage_error(cause.text)),
    };

    let verified = damage::verify(tables, &state, &request.after, request.is_deep)
        .await
        .map_err(|cause| storage_error(cause.text))?;
    Ok(AlterTableResponse {
        files: verified.files.cast_signed(),
        bytes: verified.bytes.cast_signed(),
        faults: verified.faults.into_iter().map(wire_fault).collect(),
        last: verified.last.map(Into::into),
        ..Default::default()
    })
}

async fn sync(tables: &Tables, name: &str, timeout: Duration) -> Result<(), ApiError> {
    super::catch_up_with_quorum(&tables.core).await;
    let image = tables.core.image();
    let topic_id = image.topic_named(name).map(|topic| topic.id).unwrap_or_default();

    let mut obstacle = None;
    let catch_up = progress::catch_up(tables, topic_id, &mut obstacle);
    let outcome = tokio::time::timeout(timeout.min(SYNC_TIMEOUT_MAX), catch_up).await;
    match outcome {
        Ok(CatchUp::Current) => Ok(()),
        Ok(CatchUp::NotRunning) if image.table(name).is_none() => Err(not_found(name)),
        Ok(CatchUp::NotRunning) => Err(not_running(name)),
        Err(_) => {
            let cause = obstacle.unwrap_or_else(|| "it is still catching up".to_owned());
            Err(ApiError::new(
                ErrorCode::RequestTimedOut,
                format!("The table {name} is not current: {cause}."),
            ))
        }
    }
}

pub async fn describe(
    tables: &Tables,
    caller: &dyn Caller,
    request: &DescribeTablesRequest<'_>,
) -> Result<DescribeTablesResponse<'static>, ApiError> {
    let image = tables.core.image();
    let mut names = tables.names(&image);
    if let Some(name) = request.name.as_deref() {
        require(caller, Operation::Describe, name)?;
        names.retain(|table| table == name);
        if names.is_empty() {
            return Err(not_found(name));
        }
    }
    names.retain(|name| caller.may(Operation::Describe, name));

    let mut first_rows = Vec::new();
    if let (Some(name), Ok(wanted @ 1..)) =
        (request.name.as_deref(), usize::try_from(request.first_rows))
    {
        require(caller, Operation::Read, name)?;
        if let Some(table) = image.table(name) {
            first_rows = first_rows::describe(tables, &table.pointer, wanted).await?;
        }
    }

    let has_columns = |name: &str| request.name.is_some() && caller.may(Operation::Read, name);
    let described: Vec<_> =
        names.iter().map(|name| describe_one(tables, &image, name, has_columns(name))).collect();
    let options = &tables.options;
    Ok(DescribeTablesResponse {
        catalog_url: options.catalog_url.clone().into(),
        needs_login: options.needs_login,
        is_direct: options.is_direct,
        tables: stream::iter(described).buffered(DESCRIBED_AT_ONCE).collect().await,
        first_rows,
        ..Default::default()
    })
}

async fn describe_one(
    tables: &Tables,
    image: &MetadataImage,
    name: &str,
    has_columns: bool,
) -> DescribedTable<'static> {
    let pointer = image.table(name).cloned().unwrap_or_default().pointer;
    let mut table = DescribedTable {
        name: name.to_owned().into(),
        mode: pointer.mode.clone().into(),
        state: "no-topic".into(),
        rows: pointer.rows.cast_signed(),
        error_rows: pointer.error_rows.cast_signed(),
        lost_offsets: pointer.lost_offsets.cast_signed(),
        divergences: pointer.divergences.cast_signed(),
        files: pointer.files.cast_signed(),
        bytes: pointer.bytes.cast_signed(),
        committed_ms: if pointer.generation > 0 { pointer.committed_ms } else { -1 },
        ..Default::default()
    };

    // A table outlives its topic, so a topic of this name can be a newer one.
    if let Some(topic) = image.topic_named(name)
        && (image.table(name).is_none() || image.table_of(topic).is_some())
    {
        let progress = ReadPositions::measure(tables, image, topic).await;
        table.state = "paused".into();
        table.lag = progress.lag().unwrap_or(-1);
        table.lost_offsets += progress.lost_offsets();
        if has_running_table(topic) {
            let writer = tables.writer_of(image, topic);
            let question =
                AskWriter { topic_id: topic.id, starts_round: false, checks_files: false };
            table.state = "running".into();
            table.writer = writer.map_or(-1, |id| id.0);
            table.cause = messages::ask_writer(tables, writer, question)
                .await
                .or(progress.failure().map(|error| error.to_string()))
                .map(Into::into);
        }
    }

    if has_columns && pointer.generation > 0 {
        table.columns = describe_columns(tables, &pointer.metadata_file).await;
    }
    table
}

/// The columns in a metadata file; `None` if it cannot be read in time.
async fn describe_columns(
    tables: &Tables,
    metadata_file: &str,
) -> Option<Vec<DescribedColumn<'static>>> {
    let read = files::metadata(&tables.store, metadata_file);
    let (metadata, _) = tokio::time::timeout(COLUMNS_TIMEOUT, read).await.ok()?.ok()?;

    let columns = metadata.columns().ok()?.describe();
    let described = columns.into_iter().map(|(name, column_type)| DescribedColumn {
        name: name.into(),
        column_type: column_type.into(),
    });
    Some(described.collect())
}
