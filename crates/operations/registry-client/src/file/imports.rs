//! The imports in the text of a schema, and their files.
//!
//! **Invariant:** a schema cannot make the command send any file to a registry. A JSON Schema is read only below the
//! directory of the named file and those of `--include`; other formats only from files with their extension.

use std::{
    collections::BTreeMap,
    path::{Component, Path, PathBuf},
};

use chronik_admin::failure::{Failure, FailureKind, Result};
use chronik_env::Env;
use chronik_schema::{
    Format,
    json::{self, Comments, Json, Value},
};
use regex::Regex;

use super::{content::read_text, invalid};

/// The files of Protobuf that registries and clients contain.
const BUILT_IN: [&str; 3] = ["google/protobuf/", "google/type/", "confluent/"];
/// A comment, an import or another string.
const PROTOBUF_TOKEN: &str = r#"(?s)//[^\n]*|/\*.*?\*/|\bimport\s*(?:public|weak)?\s*["']([^"'\n]*)["']|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'"#;
const AVRO_TYPES: &str =
    "null boolean int long float double bytes string record error enum fixed array map";
/// Limit of the files in a directory that are searched for an Avro type.
const FILES_MAX: usize = 2_000;

/// The names that a text uses but does not define, each once. The parser reports a text that is invalid.
pub(super) fn names(format: Format, text: &str) -> Vec<String> {
    let mut used = Vec::new();
    let mut defined = Vec::new();
    match format {
        Format::Avro => {
            if let Ok(tree) = json::parse(text, Comments::Accepted) {
                avro_names(&tree, "", &mut used, &mut defined);
            }
        }
        Format::Json => {
            if let Ok(tree) = json::parse(text, Comments::Accepted) {
                json_names(&tree, &mut used);
            }
        }
        Format::Protobuf => used = protobuf_names(text),
    }

    let mut seen: std::collections::BTreeSet<String> = defined.into_iter().collect();
    used.retain(|name| !name.is_empty() && seen.insert(name.clone()));
    used
}

fn protobuf_names(text: &str) -> Vec<String> {
    let Ok(tokens) = Regex::new(PROTOBUF_TOKEN) else { return Vec::new() };
    let imports = tokens.captures_iter(text).filter_map(|token| Some(token.get(1)?.as_str()));
    let own = imports.filter(|name| !BUILT_IN.iter().any(|start| name.starts_with(start)));
    own.map(str::to_owned).collect()
}

fn qualified(name: &str, namespace: &str) -> String {
    match name.contains('.') || namespace.is_empty() {
        true => name.to_owned(),
        false => format!("{namespace}.{name}"),
    }
}

/// The full name that a record, enum or fixed type defines.
fn avro_name(tree: &Json, outer: &str) -> Option<String> {
    let kind = tree.get("type")?.as_str()?;
    let name = tree.get("name")?.as_str()?;
    let namespace = tree.get("namespace").and_then(Json::as_str).unwrap_or(outer);
    ["record", "error", "enum", "fixed"].contains(&kind).then(|| qualified(name, namespace))
}

fn avro_names(tree: &Json, namespace: &str, used: &mut Vec<String>, defined: &mut Vec<String>) {
    match &tree.value {
        Value::String(name) if AVRO_TYPES.split(' ').any(|known| known == name) => {}
        Value::String(name) => used.push(qualified(name, namespace)),
        Value::Array(items) => {
            items.iter().for_each(|item| avro_names(item, namespace, used, defined))
        }
        _ => {
            let name = avro_name(tree, namespace);
            let inner =
                name.as_ref().map(|name| name.rsplit_once('.').map_or("", |(start, _)| start));
            for part in
                ["type", "items", "values", "fields"].into_iter().filter_map(|key| tree.get(key))
            {
                avro_names(part, inner.unwrap_or(namespace), used, defined);
            }
            defined.extend(name);
        }
    }
}

fn json_names(tree: &Json, used: &mut Vec<String>) {
    let target =
        tree.get("$ref").and_then(Json::as_str).and_then(|target| target.split('#').next());
    used.extend(target.filter(|name| !name.contains("://json-schema.org/")).map(str::to_owned));
    let members = tree.as_object().unwrap_or_default().iter().map(|(_, member)| member);
    members.chain(tree.as_array().unwrap_or_default()).for_each(|part| json_names(part, used));
}

/// The absolute path without `.` and `..`.
pub(super) fn normalized(path: &Path) -> PathBuf {
    let mut result = PathBuf::new();
    for part in std::path::absolute(Path::new(".").join(path)).unwrap_or_default().components() {
        match part {
            Component::ParentDir => _ = result.pop(),
            part => result.push(part),
        }
    }
    result
}

fn directory_of(file: &Path) -> &Path {
    file.parent().unwrap_or(Path::new(""))
}

/// Finds the files of imports.
pub(super) struct Finder<'a> {
    env: &'a Env,
    format: Format,
    /// The directories of `--include`, and then that of the named file.
    roots: Vec<PathBuf>,
    /// The Avro files in the roots by the name of their type, once they are needed.
    types: Option<BTreeMap<String, Vec<PathBuf>>>,
}

impl<'a> Finder<'a> {
    pub fn new(env: &'a Env, format: Format, file: &Path, includes: &[PathBuf]) -> Result<Self> {
        for directory in includes {
            let failed =
                |error| Failure { kind: FailureKind::NotFound, ..invalid(directory, error) };
            env.disk.read_dir(directory).map_err(failed)?;
        }
        let roots = includes.iter().cloned().chain([directory_of(file).to_owned()]).collect();
        Ok(Self { env, format, roots, types: None })
    }

    /// The file that `importer` means with a name.
    pub fn find(&mut self, importer: &Path, name: &str) -> Result<Option<PathBuf>> {
        match self.format {
            Format::Avro => self.find_type(importer, name),
            Format::Json => self.find_document(importer, name),
            Format::Protobuf => Ok(self.find_proto(importer, name)),
        }
    }

    /// Imports are relative to the root of a project, which is usually above the file.
    fn find_proto(&self, importer: &Path, name: &str) -> Option<PathBuf> {
        let is_below =
            Path::new(name).components().all(|part| matches!(part, Component::Normal(_)));
        if !is_below || !name.ends_with(".proto") {
            return None;
        }

        let absolute = normalized(importer);
        let above = importer.ancestors().skip(1).chain(absolute.ancestors().skip(1));
        let mut paths =
            self.roots.iter().map(PathBuf::as_path).chain(above).map(|root| root.join(name));
        paths.find(|path| self.env.disk.exists(path))
    }

    fn find_document(&self, importer: &Path, name: &str) -> Result<Option<PathBuf>> {
        // A URL names no local file.
        if name.contains(':') {
            return Ok(None);
        }

        let directories = std::iter::once(directory_of(importer));
        let directories = directories.chain(self.roots.iter().map(PathBuf::as_path));
        let mut paths = directories.map(|directory| directory.join(name));
        let Some(path) = paths.find(|path| self.env.disk.exists(path)) else {
            return Ok(None);
        };

        let absolute = normalized(&path);
        if self.roots.iter().any(|root| absolute.starts_with(normalized(root))) {
            return Ok(Some(path));
        }
        Err(invalid(importer, format!("{name} is outside the directory of the schema"))
            .help("`-I DIR` allows the files below another directory."))
    }

    fn find_type(&mut self, importer: &Path, name: &str) -> Result<Option<PathBuf>> {
        let env = self.env;
        let roots = &self.roots;
        let types = self.types.get_or_insert_with(|| avro_files(env, roots));
        let files = types.get(name).map(Vec::as_slice).unwrap_or_default();

        let short = name.rsplit('.').next().unwrap_or(name);
        let is_named = |path: &&PathBuf| {
            let stem = path.file_stem().unwrap_or_default();
            stem.eq_ignore_ascii_case(name) || stem.eq_ignore_ascii_case(short)
        };
        match (files.iter().find(is_named), files) {
            (Some(file), _) | (None, [file]) => Ok(Some(file.clone())),
            (None, []) => Ok(None),
            (None, [one, other, ..]) => {
                let one = one.display();
                let other = other.display();
                Err(invalid(importer, format!("both {one} and {other} define {name}"))
                    .help("Name the right file after the type, or use `--reference NAME=SUBJECT`."))
            }
        }
    }
}

/// The files in the directories by the Avro type that they define. Others are ignored.
fn avro_files(env: &Env, roots: &[PathBuf]) -> BTreeMap<String, Vec<PathBuf>> {
    let mut types: BTreeMap<String, Vec<PathBuf>> = BTreeMap::new();
    for root in roots {
        let entries = env.disk.read_dir(&Path::new(".").join(root)).unwrap_or_default();
        let paths = entries.iter().map(|entry| root.join(&entry.name));
        let is_schema = |path: &PathBuf| {
            let extension = path.extension().unwrap_or_default();
            extension.eq_ignore_ascii_case("avsc") || extension.eq_ignore_ascii_case("json")
        };
        for path in paths.filter(is_schema).take(FILES_MAX) {
            let text = read_text(env, &path).unwrap_or_default();
            let name =
                json::parse(&text, Comments::Accepted).ok().and_then(|tree| avro_name(&tree, ""));
            let Some(name) = name else { continue };
            let known = types.entry(name).or_default();
            if !known.iter().any(|other| normalized(other) == normalized(&path)) {
                known.push(path);
            }
        }
    }
    types
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_that_the_text_lacks_are_imports() {
        let avro = r#"{"type":"record","name":"A","namespace":"n","fields":[
            {"name":"a","type":["null","A","B","m.C"],"default":"D"},
            {"name":"b","type":{"type":"array","items":{"type":"record","name":"o.E","fields":[
                {"name":"c","type":{"type":"map","values":"F"}},{"name":"d","type":"n.B"}]}}},
            {"name":"e","type":"o.E"}]}"#;
        assert_eq!(names(Format::Avro, avro), ["n.B", "m.C", "o.F"]);
        let protobuf = "// import \"no.proto\";\n/* import 'no.proto'; */ import public 'a/b.proto';\n\
            import\"c.proto\"; import \"google/protobuf/any.proto\"; option o = \"import 'no.proto'\";";
        assert_eq!(names(Format::Protobuf, protobuf), ["a/b.proto", "c.proto"]);
        let json = r##"{"oneOf":[{"$ref":"#/a"},{"$ref":"b.json#/c"},{"$ref":"b.json"},
            {"$ref":"http://json-schema.org/draft-07/schema#"}],"properties":{"$ref":{}}}"##;
        assert_eq!(names(Format::Json, json), ["b.json"]);
    }
}
