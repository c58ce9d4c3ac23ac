//! Reads the files of tables as a query does, past the faults of the store.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use bytes::Bytes;
use chronik_env::store::SimStore;
use chronik_metadata::record::TablePointer;
use chronik_table::{Content, Manifest, ManifestFile, Metadata};
use parquet::file::reader::{FileReader as _, SerializedFileReader};
use parquet::record::Field;
use serde_json::Value;

use crate::checkers::Checked;
use crate::simulation::history::Token;

/// A row, with the token from its first header.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Row {
    pub partition: i32,
    pub offset: i64,
    pub token: Token,
    pub key: Option<u8>,
}

/// The contents of the files that were read. No name is used twice.
#[derive(Default)]
pub struct Files {
    metadata: Cache<Metadata>,
    lists: Cache<Vec<Rc<Manifest>>>,
    manifests: Cache<Manifest>,
    data: Cache<Vec<Row>>,
    /// The URIs of data files, and positions in them.
    deletes: Cache<Vec<(String, i64)>>,
}

type Cache<T> = RefCell<BTreeMap<String, Rc<T>>>;
type Columns = BTreeMap<String, Field>;

fn object(store: &SimStore, name: &str) -> Result<Bytes, String> {
    store.object(name).ok_or_else(|| format!("{name} is missing"))
}

fn cached<T>(
    (cache, store): (&Cache<T>, &SimStore),
    name: &str,
    read: impl FnOnce(Bytes) -> Result<T, String>,
) -> Result<Rc<T>, String> {
    if let Some(content) = cache.borrow().get(name) {
        return Ok(Rc::clone(content));
    }
    let content = Rc::new(read(object(store, name)?).map_err(|what| format!("{name}: {what}"))?);
    cache.borrow_mut().insert(name.to_owned(), Rc::clone(&content));
    Ok(content)
}

impl Files {
    /// The metadata file of a pointer that has one.
    pub fn metadata(&self, store: &SimStore, name: &str) -> Result<Rc<Metadata>, String> {
        cached((&self.metadata, store), name, |bytes| {
            Metadata::read(name, bytes)
                .map(|(metadata, _)| metadata)
                .map_err(|error| error.to_string())
        })
    }

    fn list(&self, store: &SimStore, name: &str) -> Result<Rc<Vec<Rc<Manifest>>>, String> {
        let manifest = |file: &ManifestFile| {
            cached((&self.manifests, store), &file.name, |bytes| {
                Manifest::read(file.clone(), &bytes).map_err(|error| error.to_string())
            })
        };
        cached((&self.lists, store), name, |bytes| {
            let files = ManifestFile::read_list(name, &bytes).map_err(|error| error.to_string())?;
            files.iter().map(manifest).collect()
        })
    }

    /// Checks that the files of all snapshots of a pointer exist, and returns their names.
    pub fn reached(&self, store: &SimStore, pointer: &TablePointer) -> Result<Vec<String>, String> {
        if pointer.generation == 0 {
            return Ok(Vec::new());
        }
        let metadata = self.metadata(store, &pointer.metadata_file)?;
        let lists = metadata.manifest_lists().map(|name| self.list(store, name));
        let lists = lists.collect::<Result<Vec<_>, _>>()?;
        let mut names: BTreeSet<&str> =
            metadata.earlier_files().chain(metadata.manifest_lists()).collect();
        names.insert(&pointer.metadata_file);
        for manifest in lists.iter().flat_map(|list| list.iter()) {
            if names.insert(&manifest.file.name) {
                names.extend(manifest.entries.iter().map(|file| &*file.name));
            }
        }
        names.into_iter().map(|name| object(store, name).map(|_| name.to_owned())).collect()
    }

    /// The rows of the current snapshot, in order.
    pub fn rows(&self, store: &SimStore, pointer: &TablePointer) -> Result<Vec<Row>, String> {
        if pointer.generation == 0 {
            return Ok(Vec::new());
        }
        let metadata = self.metadata(store, &pointer.metadata_file)?;
        let current = metadata.manifest_lists().next_back().ok_or("there is no snapshot")?;
        let list = self.list(store, current)?;
        let files = |content| {
            let all = list.iter().flat_map(|manifest| &manifest.entries);
            all.filter(move |file| file.content == content)
        };
        let mut deleted = BTreeSet::new();
        let mut rows = Vec::new();
        for file in files(Content::Deletes) {
            let own = cached((&self.deletes, store), &file.name, |bytes| parquet(bytes, delete))?;
            deleted.extend(own.iter().cloned());
        }
        for file in files(Content::Data) {
            let own = cached((&self.data, store), &file.name, |bytes| parquet(bytes, row))?;
            let mut place = (metadata.uri(&file.name), 0);
            for row in own.iter() {
                rows.extend((!deleted.contains(&place)).then_some(row));
                place.1 += 1;
            }
        }
        if rows.len() as u64 != pointer.rows {
            return Err(format!("it has {} rows, but its pointer {}", rows.len(), pointer.rows));
        }
        rows.sort_unstable();
        Ok(rows)
    }
}

fn parquet<T>(bytes: Bytes, read: fn(&Columns) -> Option<T>) -> Result<Vec<T>, String> {
    let file = SerializedFileReader::new(bytes).map_err(|error| error.to_string())?;
    let mut all = Vec::new();
    for row in file.get_row_iter(None).map_err(|error| error.to_string())? {
        let columns = row.map_err(|error| error.to_string())?.into_columns().into_iter().collect();
        all.push(read(&columns).ok_or_else(|| format!("no client has written {columns:?}"))?);
    }
    Ok(all)
}

fn delete(columns: &Columns) -> Option<(String, i64)> {
    match (columns.get("file_path")?, columns.get("pos")?) {
        (Field::Str(path), Field::Long(position)) => Some((path.clone(), *position)),
        _ => None,
    }
}

fn row(columns: &Columns) -> Option<Row> {
    let [partition, offset, headers, key, value] =
        ["_kafka_partition", "_kafka_offset", "_kafka_headers", "_kafka_key", "_kafka_value"]
            .map(|name| columns.get(name));
    let (Field::Int(partition), Field::Long(offset), Field::ListInternal(headers)) =
        (partition?, offset?, headers?)
    else {
        return None;
    };
    let [Field::Group(header)] = headers.elements() else { return None };
    let (_, token) = header.get_column_iter().find(|(name, _)| *name == "value")?;
    let token = Token::from_be_bytes(binary(token).try_into().ok()?);
    let key = binary(key?).first().copied();
    let is_intact = binary(value?).iter().all(|byte| *byte == token as u8);
    is_intact.then_some(Row { partition: *partition, offset: *offset, token, key })
}

/// Empty for null.
fn binary(field: &Field) -> &[u8] {
    if let Field::Bytes(bytes) = field { bytes.data() } else { &[] }
}

/// Checks that the times in a metadata file increase, and that none is after `limit_ms`.
pub fn check_times(store: &SimStore, name: &str, limit_ms: i64) -> Checked {
    let (_, text) = Metadata::read(name, object(store, name)?).expect("was read before");
    let json: Value = serde_json::from_slice(&text).expect("was read before");
    let updated_ms = json["last-updated-ms"].as_i64();
    for list in ["snapshots", "snapshot-log", "metadata-log"] {
        let entries = json[list].as_array().into_iter().flatten();
        let times: Vec<_> = entries.map(|entry| entry["timestamp-ms"].as_i64()).collect();
        let ends = [times.last().copied().flatten(), updated_ms, Some(limit_ms)];
        if !times.is_sorted_by(|earlier, later| earlier < later) || !ends.is_sorted() {
            return Err(format!("{list} has the times {times:?}, and then {ends:?}"));
        }
    }
    Ok(())
}
