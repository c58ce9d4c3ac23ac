//! Schema files, with the files and subjects that they import.
//!
//! An imported file belongs to the subject with the name of the import, as with Confluent's serializers.

mod content;
mod imports;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use chronik_admin::{
    explanation::Cause,
    failure::{Failure, Result},
    text::plain,
};
use chronik_env::Env;
use chronik_registry::api::{Reference, SchemaBody};
use chronik_schema::{
    Checks, Format, Schema,
    limits::{DEPTH_MAX, REFERENCES_MAX},
};

use self::imports::Finder;
use crate::{Dependency, Registry, Version, context_of};

/// The version of a reference that stands for the latest.
pub const LATEST: i32 = -1;

/// What a user can add to the name of a file.
#[derive(Debug, Default)]
pub struct ReadOptions {
    /// `None` recognizes the format by the content.
    pub format: Option<Format>,
    /// Further directories with imported files.
    pub includes: Vec<PathBuf>,
    /// Imports that come from the registry. Their version can be [`LATEST`].
    pub references: Vec<Reference>,
}

/// A file that the user has named.
pub struct SchemaFile {
    /// The file itself.
    pub main: Source,
    /// The files that it imports, each after its own imports.
    pub(super) imports: Vec<Source>,
    /// The imports that come from the registry, by name.
    pub(super) references: BTreeMap<String, Reference>,
}

/// One valid file.
pub struct Source {
    /// The path, for messages.
    pub file: String,
    /// The subject that it belongs to.
    pub subject: String,
    /// Its content, with its imports resolved.
    pub schema: Schema,
    /// The name under which it is imported.
    pub(super) name: String,
    text: String,
    /// The names of its imports.
    uses: Vec<String>,
}

impl Source {
    /// The request for this schema; `None` if one of its imports has no version yet.
    pub(super) fn body(&self, references: &BTreeMap<String, Reference>) -> Option<SchemaBody> {
        let references = self.uses.iter().map(|name| references.get(name).cloned());
        Some(SchemaBody {
            schema_type: Some(self.schema.format().name().to_owned()),
            references: references.collect::<Option<_>>()?,
            schema: self.text.clone(),
            ..SchemaBody::default()
        })
    }

    /// The reference to a version of this import, from the same context.
    pub(super) fn reference(&self, version: i32) -> Reference {
        Reference { name: self.name.clone(), subject: subject_of(&self.name).to_owned(), version }
    }
}

fn subject_of(import: &str) -> &str {
    import.trim_start_matches("./").trim_start_matches("../")
}

/// An error in a file.
fn invalid(file: &Path, cause: impl std::fmt::Display) -> Failure {
    Failure::other(plain(&format!("{}: {cause}", file.display())))
}

impl SchemaFile {
    /// Its subject, and those of its imports.
    pub fn subjects(&self) -> impl Iterator<Item = &str> {
        let own = self.imports.iter().chain([&self.main]).map(|source| source.subject.as_str());
        own.chain(self.references.values().map(|reference| reference.subject.as_str()))
    }

    /// Reads and checks the file for a subject. Imports without a file are searched in the registry.
    ///
    /// # Errors
    /// The file or one of its imports is missing or invalid.
    pub async fn read(
        env: &Env,
        registry: Option<&Registry>,
        path: &Path,
        subject: &str,
        options: impl Into<ReadOptions>,
    ) -> Result<Self> {
        let options = options.into();
        let content = content::read(env, path, options.format)?;
        let mut reader = Reader {
            env,
            registry,
            context: context_of(subject),
            format: content.format,
            finder: Finder::new(env, content.format, path, &options.includes)?,
            open: Vec::new(),
            paths: BTreeMap::new(),
            imports: Vec::new(),
            references: BTreeMap::new(),
            dependencies: Vec::new(),
        };

        let named: Vec<_> = options.references.iter().chain(&content.references).collect();
        for reference in &named {
            let added = reader.add_reference(Reference::clone(reference)).await;
            added.map_err(|error| error.about(format!("reference {}", reference.name)))?;
        }

        let mut main = reader.source(path, content.text).await?;
        // The name of a reference need not appear in the text, as with the `$id` of a JSON Schema.
        for Reference { name, .. } in named {
            if !reader.imports.iter().chain([&main]).any(|source| source.uses.contains(name)) {
                main.uses.push(name.clone());
            }
        }

        subject.clone_into(&mut main.subject);
        Ok(Self { main, imports: reader.imports, references: reader.references })
    }
}

struct Reader<'a> {
    env: &'a Env,
    registry: Option<&'a Registry>,
    /// The context of all subjects.
    context: &'a str,
    format: Format,
    finder: Finder<'a>,
    /// The files that are being read, each imported by the one before.
    open: Vec<PathBuf>,
    /// The file of each import.
    paths: BTreeMap<String, PathBuf>,
    imports: Vec<Source>,
    references: BTreeMap<String, Reference>,
    /// The texts of both.
    dependencies: Vec<Dependency>,
}

impl Reader<'_> {
    /// Reads the imports of a text, and parses it.
    async fn source(&mut self, path: &Path, text: String) -> Result<Source> {
        if self.open.len() >= DEPTH_MAX || self.paths.len() > REFERENCES_MAX {
            let limits = format!("{REFERENCES_MAX} files or {DEPTH_MAX} levels");
            return Err(invalid(path, format!("the imports have more than {limits}")));
        }

        self.open.push(imports::normalized(path));
        let mut uses = Vec::new();
        let mut missing = Vec::new();
        for name in imports::names(self.format, &text) {
            let is_found = Box::pin(self.import(path, &name)).await?;
            if is_found {
                uses.push(name);
            } else {
                missing.push(name);
            }
        }
        self.open.pop();

        let parsed = crate::parse(self.format, &text, &self.dependencies, Checks::New);
        let schema = parsed.map_err(|error| match missing.is_empty() {
            true => invalid(path, error),
            false => invalid(path, error).help(plain(&format!(
                "No file or subject was found for {}. `-I DIR` adds a directory, and `--reference \
                 NAME=SUBJECT` a subject.",
                missing.join(", ")
            ))),
        })?;

        // The caller sets the subject and the name.
        let file = path.display().to_string();
        Ok(Source { file, subject: String::new(), schema, name: String::new(), text, uses })
    }

    /// Adds an import of the file `importer`. Returns false if it has neither a file nor a subject.
    async fn import(&mut self, importer: &Path, name: &str) -> Result<bool> {
        if self.references.contains_key(name) {
            return Ok(true);
        }
        let Some(path) = self.finder.find(importer, name)? else {
            let subject = subject_of(name).to_owned();
            let reference = Reference { name: name.to_owned(), subject, version: LATEST };
            return match self.add_reference(reference).await {
                Err(error) if error.is_outage() => {
                    Err(error.about(format!("import {name}")).into())
                }
                added => Ok(added.is_ok()),
            };
        };

        let normalized = imports::normalized(&path);
        match self.paths.get(name) {
            // A file that refers to itself needs no reference.
            _ if self.open.last() == Some(&normalized) => return Ok(false),
            _ if self.open.contains(&normalized) => {
                let cause = format!("it and {name} import each other, which subjects cannot do");
                return Err(invalid(importer, cause));
            }
            Some(known) if *known == normalized => return Ok(true),
            Some(known) => {
                let cause = format!("{name} means both {} and {}", known.display(), path.display());
                return Err(invalid(importer, cause));
            }
            None => self.paths.insert(name.to_owned(), normalized),
        };

        let text = content::read_text(self.env, &path)?;
        let source = self.source(&path, text).await?;
        self.dependencies.push(Dependency { name: name.to_owned(), text: source.text.clone() });
        let subject = format!("{}{}", self.context, subject_of(name));
        self.imports.push(Source { name: name.to_owned(), subject, ..source });
        Ok(true)
    }

    /// Adds a version of the registry, and all that it references.
    async fn add_reference(&mut self, mut reference: Reference) -> crate::Result<()> {
        let no_registry = || crate::Error::new(Cause::Other, "there is no schema registry");
        let registry = self.registry.ok_or_else(no_registry)?;
        if reference.version < 1 {
            let subject = crate::referenced_subject(self.context, &reference);
            let latest = registry.version(&subject, Version::Latest).await?;
            reference.version = latest.version.unwrap_or(LATEST);
        }
        let texts = registry.dependencies(self.context, std::slice::from_ref(&reference)).await?;
        self.dependencies.extend(texts);
        self.references.entry(reference.name.clone()).or_insert(reference);
        Ok(())
    }
}
