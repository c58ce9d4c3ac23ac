//! Filter process: runs the jq filter of one search, so that no filter can end or stall a node.
//!
//! | the console sends | the process responds |
//! |---|---|
//! | the filter | the error of its compilation, or null |
//! | a number of records, and the records; text replaces what has a schema or a format | one [`Verdict`] for each, and the reason of the first failure |
//!
//! Numbers have 8 bytes. Other fields have their length first, or -1 for null. Both sides are the same program, so the
//! encoding has no version.

use std::{
    io::{self, Read, Write},
    process::ExitCode,
};

use axum::http::StatusCode;
use bytes::Bytes;
use chronik_client::{ConsumedRecord, PartitionName, Record, RecordHeader};
use chronik_env::{Child, ChildKind};
use chronik_records::{
    filter::Filter,
    select::{FilterTally, shortened},
};
use chronik_registry_client::Part;
use chronik_types::Timestamp;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, BufWriter},
    net::UnixStream,
    sync::{Semaphore, SemaphorePermit},
    time::timeout,
};

use super::{Reading, STEP_TIMEOUT_MAX, exceeded};
use crate::failure::{ApiError, Result};

const KIND: ChildKind =
    ChildKind { name: "chronik-filter", memory_bytes: 256 << 20, cpu_time: STEP_TIMEOUT_MAX };
/// Limit of the processes of all users.
const PROCESSES_MAX: usize = 4;
/// The records in one message.
const RECORDS_PER_MESSAGE: usize = 256;
/// Limit of the error of a compilation, which can repeat the filter many times.
const REASON_CHARS_MAX: usize = 1_000;
const BUFFER_BYTES: usize = 64 << 10;

static PROCESSES: Semaphore = Semaphore::const_new(PROCESSES_MAX);

/// The result of the filter for one record, as one byte.
#[derive(Clone, Copy)]
enum Verdict {
    Other,
    Match,
    Failure,
}

/// A process with a compiled filter. It is killed when this is dropped.
pub(crate) struct FilterProcess {
    /// Its results so far.
    pub tally: FilterTally,
    connection: BufWriter<UnixStream>,
    _child: Child,
    _permit: SemaphorePermit<'static>,
}

impl FilterProcess {
    /// Starts a process, if necessary after the end of another one.
    pub async fn start(code: &str) -> Result<Self> {
        let unavailable = |text| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, text);
        let Ok(Ok(permit)) = timeout(STEP_TIMEOUT_MAX, PROCESSES.acquire()).await else {
            let text = format!("{PROCESSES_MAX} other searches with a filter are running");
            return Err(unavailable(text).hint("Try again, or use `chronik consume --filter`."));
        };
        let (child, connection) = KIND.spawn().await.map_err(|error| {
            unavailable(format!("the process for the filter cannot start: {error}"))
                .hint("It needs /proc, and a limit of processes that is not reached.")
        })?;
        let connection = BufWriter::with_capacity(BUFFER_BYTES, connection);
        let mut process =
            Self { tally: FilterTally::default(), connection, _child: child, _permit: permit };
        match timeout(STEP_TIMEOUT_MAX, process.compile(code)).await {
            Ok(Ok(None)) => Ok(process),
            Ok(Ok(Some(reason))) => Err(ApiError::invalid(format!("invalid filter: {reason}"))),
            Ok(Err(_)) | Err(_) => Err(exceeded("the filter is too large or nested too deeply")),
        }
    }

    /// Removes the records that do not match, or that the filter does not fit.
    pub async fn retain(
        &mut self,
        records: &mut Vec<ConsumedRecord>,
        reading: Reading<'_>,
    ) -> Result<()> {
        let mut matches = Vec::with_capacity(records.len());
        for part in records.chunks(RECORDS_PER_MESSAGE) {
            matches.extend(self.evaluate(part, reading).await.map_err(|_| ended_at(part))?);
        }
        let mut matches = matches.into_iter();
        records.retain(|_| matches.next() == Some(true));
        Ok(())
    }

    async fn compile(&mut self, code: &str) -> io::Result<Option<String>> {
        self.send(Some(code.as_bytes())).await?;
        self.connection.flush().await?;
        self.receive_reason().await
    }

    async fn receive_reason(&mut self) -> io::Result<Option<String>> {
        let Ok(length) = u64::try_from(self.connection.read_i64().await?) else { return Ok(None) };
        let mut reason = String::new();
        (&mut self.connection).take(length).read_to_string(&mut reason).await?;
        Ok(Some(reason))
    }

    async fn evaluate(
        &mut self,
        records: &[ConsumedRecord],
        reading: Reading<'_>,
    ) -> io::Result<Vec<bool>> {
        self.connection.write_i64(records.len() as i64).await?;
        for consumed @ ConsumedRecord { partition, offset, record, .. } in records {
            let headers = record.headers.len() as i64;
            for number in [partition.partition.into(), *offset, record.timestamp.0, headers] {
                self.connection.write_i64(number).await?;
            }
            self.send(Some(partition.topic.as_bytes())).await?;
            for part in [Part::Key, Part::Value] {
                let json = reading.text(consumed, part).await.map(Bytes::from);
                self.send(json.as_ref().or(part.of(record)).map(Bytes::as_ref)).await?;
            }
            for header in &record.headers {
                self.send(Some(&header.key)).await?;
                self.send(header.value.as_deref()).await?;
            }
        }
        self.connection.flush().await?;

        let mut verdicts = vec![0; records.len()];
        self.connection.read_exact(&mut verdicts).await?;
        let reason = self.receive_reason().await?.unwrap_or_default();
        let results = verdicts.into_iter().map(|verdict| match verdict == Verdict::Failure as u8 {
            true => Err(reason.clone()),
            false => Ok(verdict == Verdict::Match as u8),
        });
        Ok(records
            .iter()
            .zip(results)
            .map(|(consumed, result)| self.tally.add(consumed, result))
            .collect())
    }

    async fn send(&mut self, bytes: Option<&[u8]>) -> io::Result<()> {
        self.connection.write_i64(bytes.map_or(-1, |bytes| bytes.len() as i64)).await?;
        self.connection.write_all(bytes.unwrap_or_default()).await
    }
}

/// The error for a process that has ended while it evaluated these records.
fn ended_at(records: &[ConsumedRecord]) -> ApiError {
    let place = match records {
        [one] => format!(" at {} offset {}", one.partition, one.offset),
        [first, .., last] => {
            format!(" at {} offsets {} to {}", first.partition, first.offset, last.offset)
        }
        [] => String::new(),
    };
    let memory = KIND.memory_bytes >> 20;
    let time = KIND.cpu_time.as_secs();
    exceeded(&format!("the filter has crashed, or needs more than {memory} MiB or {time} s{place}"))
}

/// Evaluates a filter if a console has started this process for that; otherwise returns `None`. A program with a
/// console calls this first.
#[must_use]
pub fn run_filter_process() -> Option<ExitCode> {
    KIND.is_this_process().then(|| serve().map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS))
}

fn serve() -> io::Result<()> {
    let connection = KIND.enter()?;
    let mut input = io::BufReader::with_capacity(BUFFER_BYTES, &connection);
    let mut output = &connection;
    let filter = match Filter::compile(&read_text(&mut input)?) {
        Ok(filter) => filter,
        Err(reason) => {
            let reason: String = reason.chars().take(REASON_CHARS_MAX).collect();
            return write_reason(output, Some(&reason));
        }
    };
    write_reason(output, None)?;

    loop {
        let mut verdicts = Vec::new();
        let mut first_failure = None;
        for _ in 0..read_number(&mut input)? {
            let verdict = match filter.matches(&read_record(&mut input)?) {
                Ok(true) => Verdict::Match,
                Ok(false) => Verdict::Other,
                Err(reason) => {
                    first_failure.get_or_insert_with(|| shortened(&reason));
                    Verdict::Failure
                }
            };
            verdicts.push(verdict as u8);
        }
        output.write_all(&verdicts)?;
        write_reason(output, first_failure.as_deref())?;
    }
}

fn write_reason(mut output: impl Write, reason: Option<&str>) -> io::Result<()> {
    output.write_all(&reason.map_or(-1, |text| text.len() as i64).to_be_bytes())?;
    output.write_all(reason.unwrap_or_default().as_bytes())
}

fn read_record(input: &mut impl Read) -> io::Result<ConsumedRecord> {
    let partition = i32::try_from(read_number(input)?).map_err(io::Error::other)?;
    let offset = read_number(input)?;
    let timestamp = Timestamp(read_number(input)?);
    let header_count = read_number(input)?;
    let partition = PartitionName::new(read_text(input)?, partition);
    let key = read_bytes(input)?;
    let value = read_bytes(input)?;
    let header = |_| {
        Ok(RecordHeader { key: read_bytes(input)?.unwrap_or_default(), value: read_bytes(input)? })
    };
    let headers = (0..header_count).map(header).collect::<io::Result<_>>()?;
    Ok(ConsumedRecord {
        partition,
        offset,
        record: Record { timestamp, key, value, headers },
        is_transactional: false,
    })
}

fn read_number(input: &mut impl Read) -> io::Result<i64> {
    let mut bytes = [0; 8];
    input.read_exact(&mut bytes)?;
    Ok(i64::from_be_bytes(bytes))
}

fn read_bytes(input: &mut impl Read) -> io::Result<Option<Bytes>> {
    let Ok(length) = usize::try_from(read_number(input)?) else { return Ok(None) };
    let mut bytes = vec![0; length];
    input.read_exact(&mut bytes)?;
    Ok(Some(bytes.into()))
}

fn read_text(input: &mut impl Read) -> io::Result<String> {
    Ok(String::from_utf8_lossy(&read_bytes(input)?.unwrap_or_default()).into_owned())
}
