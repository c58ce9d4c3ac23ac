//! Tables in a map, read back with the row reader of `parquet`.

mod change_events;
mod columns;
mod commits;
mod erasure;
mod first_rows;
mod formats;
mod numbers;
mod partitions;

use std::collections::BTreeMap;

use bytes::Bytes;
use chronik_config_keys::{TablePartitioning, TableValueFormat};
use chronik_metadata::record::TablePointer;
use chronik_schema::framing::{Framed, SchemaId};
use chronik_schema::{Checks, Format, Schema};
use chronik_types::Uuid;
use parquet::file::reader::{FileReader as _, SerializedFileReader};
use parquet::record::{Field, Row};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use crate::maintenance::{self, Job, Rules, Task};
use crate::names::Namer;
use crate::parquet_file::{Downloaded, Selection, Stored};
use crate::survey::{Findings, Survey, Tolerance};
use crate::*;

const DAY_MS: i64 = 86_400_000;
const MERGE_BYTES: u64 = 1 << 20;

/// Schemas with the IDs from 0.
#[derive(Default)]
struct Registry(Vec<Schema>);

impl Registry {
    /// The value with its ID, for a new schema.
    fn encode(&mut self, format: Format, schema: &str, value: &str) -> Vec<u8> {
        let schema = Schema::parse(format, schema, &[], Checks::New).unwrap();
        let bytes = [
            SchemaId::Id(self.0.len() as i32).to_bytes(format, &[]),
            schema.encode(&[], value).unwrap(),
        ]
        .concat();
        self.0.push(schema);
        bytes
    }
}

impl Schemas for Registry {
    fn of(&mut self, _: Part, framed: &Framed<'_>) -> Result<Schema, String> {
        let SchemaId::Id(id) = framed.id else { return Err("a GUID".to_owned()) };
        self.0.get(id as usize).cloned().ok_or_else(|| "unknown".to_owned())
    }
}

struct Table {
    store: BTreeMap<String, Bytes>,
    pointer: TablePointer,
    mode: TableMode,
    registry: Registry,
    memory: usize,
    now_ms: i64,
    value_format: TableValueFormat,
    latest: Option<Schema>,
    history_ms: i64,
    /// The bytes of indexes and columns that searches for keys have read.
    searched_bytes: u64,
}

impl Table {
    fn new(mode: TableMode) -> Self {
        let partition_by = if mode.is_keyed() { "none" } else { "day" }.to_owned();
        let pointer = TablePointer {
            name: "a.b".to_owned(),
            table_id: Uuid([1; 16]).into(),
            partition_by,
            ..TablePointer::default()
        };
        Self {
            store: BTreeMap::new(),
            pointer,
            mode,
            registry: Registry::default(),
            memory: 1 << 30,
            now_ms: 100 * DAY_MS,
            value_format: TableValueFormat::Auto,
            latest: None,
            history_ms: DAY_MS,
            searched_bytes: 0,
        }
    }

    /// From the files, as a new writer has it.
    fn state(&self) -> State {
        let name = &self.pointer.metadata_file;
        if name.is_empty() {
            return State::new(&self.pointer, "s3://bucket/tables");
        }
        let (metadata, _) = Metadata::read(name, self.store[name].clone()).unwrap();
        let manifests = self.manifests(metadata.manifest_lists().next_back().unwrap());
        State::of(metadata, manifests.into_iter().map(Into::into).collect()).unwrap()
    }

    fn manifests(&self, list: &str) -> Vec<Manifest> {
        let read =
            |file: ManifestFile| Manifest::read(file.clone(), &self.store[&file.name]).unwrap();
        ManifestFile::read_list(list, &self.store[list]).unwrap().into_iter().map(read).collect()
    }

    /// Gives the current metadata file the name that format 1 has for it.
    fn name_as_format_1(&mut self) {
        let bytes = self.store[&self.pointer.metadata_file].clone();
        let crc = chronik_types::crc32c(&bytes);
        let name = self.namer().next(names::FileType::UnnumberedMetadata, crc, 0);
        self.store.insert(name.clone(), bytes);
        self.pointer.metadata_file = name;
        assert_eq!(names::format_of(&self.pointer), Some(TableFormat::V1));
    }

    fn partitioning(&self) -> TablePartitioning {
        TablePartitioning::parse(&self.pointer.partition_by).unwrap()
    }

    fn namer(&self) -> Namer {
        Namer {
            pointer: self.pointer.clone(),
            cluster: Uuid([251; 16]),
            catalog: 7,
            random: self.pointer.generation << 32,
        }
    }

    fn stored(&self, file: &DataFile) -> Stored {
        Stored::open(&file.name, file.bytes, self.store[&file.name].clone()).unwrap()
    }

    fn deleted(&self, deletes: Option<&DataFile>) -> Vec<u64> {
        deletes.map(|file| self.stored(file).deleted_positions().unwrap()).unwrap_or_default()
    }

    fn put(&mut self, new: NewFile, changes: &mut Changes) {
        assert_eq!(self.store.insert(new.file.name.clone(), new.bytes), None);
        changes.added.push(new.file);
    }

    fn commit(&mut self, mut state: State, changes: Changes, mut namer: Namer) {
        let files;
        (self.pointer, files) =
            state.commit(changes, &mut namer, self.now_ms, self.history_ms).unwrap();
        self.store.extend(files);
        assert_eq!(self.state(), state);
    }

    /// `removed` are the offsets of partition 0 whose rows a check deletes.
    fn round(&mut self, records: &[Record<'_>], removed: Option<std::ops::Range<i64>>) {
        let mut state = self.state();
        let settings = RowSettings {
            mode: self.mode,
            value_format: self.value_format.clone(),
            partitioning: self.partitioning(),
        };
        let decoder = Decoder::new(state.columns.clone(), settings, self.latest.clone()).unwrap();
        let options =
            BatchOptions { memory_bytes: self.memory, now_ms: self.now_ms, topic_partitions: 3 };
        let mut batch = Batch::new(&state, decoder, options);
        removed.iter().for_each(|offsets| batch.remove(0, offsets.clone()));
        records.iter().for_each(|record| batch.add(record, &mut self.registry).unwrap());
        if let Some(columns) = batch.widened_columns() {
            self.widen(state, columns.clone());
            return self.round(records, removed);
        }

        let mut namer = self.namer();
        let mut changes = Changes::default();
        let Encoded { files, mut outdated, columns, keys, mut removals, removal_file, .. } =
            batch.finish(&mut namer).unwrap();
        files.into_iter().for_each(|new| self.put(new, &mut changes));

        let mut deletions = Vec::new();
        for (data, deletes) in state.data_files().into_iter().filter(|_| !keys.is_empty()) {
            let matches = self.find(&keys, &data.name);
            outdated.extend(matches.outdated);
            deletions.push((data.clone(), deletes, matches.replaced));
        }
        removals
            .files
            .iter()
            .for_each(|file| outdated.extend(self.find(&keys, &file.name).outdated));
        let own = changes.added.iter().zip(positions_by_file(&changes.added, &outdated));
        deletions.extend(own.map(|(data, positions)| (data.clone(), None, positions)));

        for (data, deletes, positions) in deletions {
            let uri = state.metadata.uri(&data.name);
            let deletion = Deletion {
                data,
                uri,
                positions,
                earlier: deletes.cloned(),
                earlier_positions: self.deleted(deletes),
            };
            let outcome = deletion.encode(&mut namer, self.now_ms).unwrap();
            changes.removed.extend(outcome.removed);
            outcome.added.into_iter().for_each(|new| self.put(new, &mut changes));
        }
        if let Some(NewFile { file, bytes }) = removal_file {
            self.store.insert(file.name.clone(), bytes);
            removals.files.push(RemovalFile {
                name: file.name,
                bytes: file.bytes,
                rows: file.rows,
                begun_ms: self.now_ms,
            });
        }

        state.columns = columns;
        state.removals = removals;
        self.commit(state, changes, namer);
    }

    /// Has only the footer and the ranges that the keys ask for.
    fn find(&mut self, keys: &Keys, name: &str) -> Matches {
        let whole = self.store[name].clone();
        let slice =
            |range: &std::ops::Range<u64>| whole.slice(range.start as usize..range.end as usize);
        let mut download = |ranges: Vec<std::ops::Range<u64>>, parts: &mut Downloaded| {
            for range in ranges {
                self.searched_bytes += range.end - range.start;
                parts.add(range.start, slice(&range));
            }
        };
        let size = whole.len() as u64;
        let footer = slice(&(size - parquet_file::footer_bytes(&whole).unwrap()..size));
        let mut file = Stored::open(name, size, footer).unwrap();

        let mut replaced = Vec::new();
        let mut selection = Selection::All;
        if let Some(location) = file.index.filter(|_| !keys.needs_scan()) {
            let index = KeyIndex::read(location, &slice(&location.directory())).unwrap();
            download(keys.index_ranges(&index), &mut file.parts);
            let matches = keys.look_up(&index, &file.parts).unwrap();
            replaced = matches.replaced;
            selection = Selection::Rows(matches.undecided);
        }

        download(keys.scan_ranges(&file, &selection), &mut file.parts);
        let mut matches = keys.scan(&file, &selection).unwrap();
        matches.replaced.extend(replaced);
        matches
    }

    fn widen(&mut self, mut state: State, columns: Columns) {
        let widening = Widening::between(&state.columns, &columns);
        let affected =
            state.data_files().into_iter().filter(|(data, _)| widening.affects(&self.stored(data)));
        let jobs: Vec<_> =
            affected.map(|files| Job::new(&[files], Purpose::Widen(widening.clone()))).collect();

        let mut namer = self.namer();
        let changes = match self.rewrite(&jobs, &mut namer) {
            Err(Error::Misfit(misfit)) => {
                state.columns.learn(misfit);
                Changes::default()
            }
            rewritten => {
                state.columns = columns;
                rewritten.unwrap()
            }
        };
        self.commit(state, changes, namer);
    }

    fn rewrite(&mut self, jobs: &[Job], namer: &mut Namer) -> Result<Changes> {
        let options = RewriteOptions::new(self.mode, &self.state().columns, MERGE_BYTES);
        let mut changes = Changes::default();
        for job in jobs {
            let inputs = job.files.iter().map(|(data, deletes)| {
                RewriteInput::new(self.stored(data), &self.deleted(deletes.as_ref()))
            });
            let mut rewrite = Rewrite::new(
                &job.files[0].0,
                inputs.collect(),
                job.purpose.clone(),
                options.clone(),
            )?;
            while let Some(new) = rewrite.next_file(namer)? {
                self.put(new, &mut changes);
            }
            changes.removed.extend(job.names());
        }
        Ok(changes)
    }

    fn findings(&self, accepted: &[&str]) -> Findings {
        let state = self.state();
        let tolerance = Tolerance {
            error_percent_max: 1.0,
            accepted_columns: accepted.iter().map(ToString::to_string).collect(),
        };
        let mut survey = Survey::default();
        for question in survey.questions(&state, &tolerance) {
            let counts = question
                .count(&self.stored(&question.data), &self.deleted(question.deletes.as_ref()));
            survey.record(question, counts.unwrap());
        }
        assert_eq!(survey.questions(&state, &tolerance), []);
        survey.findings(&state, &self.partitioning(), &tolerance)
    }

    /// The fallback columns with their rows.
    fn fallbacks(&self) -> Vec<String> {
        self.findings(&[])
            .columns
            .iter()
            .map(|(column, rows)| format!("{} {rows}", column.path))
            .collect()
    }

    /// One round with these values.
    fn add(&mut self, values: &[impl AsRef<[u8]>]) {
        let records = values.iter().map(|value| Record {
            key: Some(b"k"),
            value: Some(value.as_ref()),
            ..Record::default()
        });
        self.round(&records.collect::<Vec<_>>(), None);
    }

    fn maintain(&mut self, retention_ms: i64, finishes_partitions: bool) {
        let rules = Rules {
            now_ms: self.now_ms,
            retention_ms,
            current_ms: self.now_ms,
            mode: self.mode,
            history_ms: self.history_ms,
            partitioning: self.partitioning(),
            merge_bytes: MERGE_BYTES,
            finishes_partitions,
        };
        loop {
            let mut state = self.state();
            let mut namer = self.namer();
            let changes = match maintenance::next(&mut state, &rules) {
                None => return,
                Some(Task::Commit(changes)) => changes,
                Some(Task::Rewrite(jobs)) => {
                    Changes { is_rewrite: true, ..self.rewrite(&jobs, &mut namer).unwrap() }
                }
            };
            self.commit(state, changes, namer);
        }
    }

    fn rows(&self) -> Vec<Row> {
        let state = self.state();
        let mut rows = Vec::new();
        for (data, deletes) in state.data_files() {
            let file = SerializedFileReader::new(self.store[&data.name].clone()).unwrap();
            let deleted = self.deleted(deletes);
            // Readers find a column by its ID, so a file with a retired one would read as null.
            let schema = file.metadata().file_metadata().schema();
            for column in schema.get_fields() {
                let id = column.get_basic_info().id();
                assert!(
                    state.columns.top().iter().any(|own| own.id == id && own.name == column.name())
                );
            }
            rows.extend(
                file.get_row_iter(None)
                    .unwrap()
                    .zip(0..)
                    .filter(|(_, at)| !deleted.contains(at))
                    .map(|(row, _)| row.unwrap()),
            );
        }
        assert_eq!(rows.len() as u64, self.pointer.rows);
        rows
    }

    /// Each row with its columns that are not null and not those of the record, and with its error.
    fn texts(&self) -> Vec<String> {
        self.rows()
            .iter()
            .map(|row| {
                text(row, |name| {
                    !name.starts_with("_kafka") || ["_kafka_error", "_kafka_other"].contains(&name)
                })
            })
            .collect()
    }

    fn sorted_texts(&self) -> Vec<String> {
        let mut texts = self.texts();
        texts.sort();
        texts
    }

    fn columns(&self) -> String {
        let all = self.state().columns.describe();
        all.iter()
            .take_while(|(name, _)| name != "_kafka_partition")
            .map(|(name, of)| format!("{name} {of}"))
            .collect::<Vec<_>>()
            .join(", ")
    }
}

fn text(row: &Row, is_shown: impl Fn(&str) -> bool) -> String {
    let shown =
        row.get_column_iter().filter(|(name, value)| is_shown(name) && **value != Field::Null);
    shown.map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(" ")
}
