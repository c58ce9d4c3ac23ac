//! Tables in a map, read back with the row reader of `parquet`.

mod columns;
mod commits;

use std::collections::BTreeMap;

use bytes::Bytes;
use chronik_config_keys::TablePartitioning;
use chronik_metadata::record::TablePointer;
use chronik_schema::framing::{Framed, SchemaId};
use chronik_schema::{Checks, Format, Schema};
use chronik_types::Uuid;
use parquet::file::reader::{FileReader as _, SerializedFileReader};
use parquet::record::Row;

use crate::maintenance::{self, Rules, Task};
use crate::names::Namer;
use crate::parquet_file::Stored;
use crate::*;

const DAY_MS: i64 = 86_400_000;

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
        }
    }

    /// From the files, as a new writer has it.
    fn state(&self) -> State {
        let name = &self.pointer.metadata_file;
        if name.is_empty() {
            return State::new(&self.pointer, "s3://bucket/tables");
        }
        let metadata = Metadata::read(name, &self.store[name]).unwrap();
        let list = metadata.manifest_lists().next_back().unwrap();
        let read = |file: ManifestFile| {
            Manifest::read(file.clone(), &self.store[&file.name]).unwrap().into()
        };
        let manifests = ManifestFile::read_list(list, &self.store[list])
            .unwrap()
            .into_iter()
            .map(read)
            .collect();
        State { columns: metadata.columns().unwrap(), metadata, manifests }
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
        (self.pointer, files) = state.commit(changes, &mut namer, self.now_ms).unwrap();
        self.store.extend(files);
        let read = self.state();
        assert_eq!(
            (read.metadata, read.columns, read.manifests),
            (state.metadata, state.columns, state.manifests)
        );
    }

    /// `removed` are the offsets of partition 0 whose rows a check deletes.
    fn round(&mut self, records: &[Record<'_>], removed: Option<std::ops::Range<i64>>) {
        let (mut state, mut namer, mut changes) = (self.state(), self.namer(), Changes::default());
        let mut batch = Batch::new(
            Decoder::new(state.columns.clone(), self.mode, None),
            TablePartitioning::Day,
            self.memory,
        );
        removed.into_iter().for_each(|offsets| batch.remove(0, offsets));
        records.iter().for_each(|record| batch.add(record, &mut self.registry).unwrap());
        let Encoded { files, columns, keys, .. } = batch.finish(&mut namer).unwrap();
        let earlier = state.data_files().into_iter();
        let mut all: Vec<_> = earlier
            .map(|(data, deletes)| (data.clone(), deletes, keys.find(&self.stored(data)).unwrap()))
            .collect();
        for (new, replaced) in files {
            all.push((new.file.clone(), None, replaced));
            self.put(new, &mut changes);
        }
        for (data, deletes, positions) in all {
            let (path, earlier) =
                (state.metadata.uri(&data.name), deletes.map(|file| (file, self.deleted(deletes))));
            let new = changes
                .delete_rows((&data, &path, positions), earlier, (&mut namer, self.now_ms))
                .unwrap();
            new.into_iter().for_each(|new| self.put(new, &mut changes));
        }
        state.columns = columns;
        self.commit(state, changes, namer);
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
            partitioning: TablePartitioning::Day,
            merge_bytes: 1 << 20,
            finishes_partitions,
        };
        while let Some(task) = maintenance::next(&self.state(), &rules) {
            let mut namer = self.namer();
            let changes = match task {
                Task::Commit(changes) => changes,
                Task::Merge(files) => {
                    let inputs = files
                        .iter()
                        .map(|(data, deletes)| (self.stored(data), self.deleted(deletes.as_ref())))
                        .collect();
                    let (new, changes) = maintenance::merge(&files, inputs, &mut namer).unwrap();
                    self.store.insert(new.file.name, new.bytes);
                    changes
                }
            };
            self.commit(self.state(), changes, namer);
        }
    }

    fn rows(&self) -> Vec<Row> {
        let (state, mut rows) = (self.state(), Vec::new());
        for (data, deletes) in state.data_files() {
            let (file, deleted) = (
                SerializedFileReader::new(self.store[&data.name].clone()).unwrap(),
                self.deleted(deletes),
            );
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
            .map(|row| text(row, |name| !name.starts_with("_kafka") || name == "_kafka_error"))
            .collect()
    }

    fn columns(&self) -> String {
        let all = self.state().columns.describe();
        all[..all.len() - 8]
            .iter()
            .map(|(name, of)| format!("{name} {of}"))
            .collect::<Vec<_>>()
            .join(", ")
    }
}

fn text(row: &Row, is_shown: impl Fn(&str) -> bool) -> String {
    let shown = row
        .get_column_iter()
        .filter(|(name, value)| is_shown(name) && **value != parquet::record::Field::Null);
    shown.map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(" ")
}
