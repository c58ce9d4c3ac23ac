//! The options of commands that read schema files.

use std::path::PathBuf;

use chronik_registry::api::Reference;
use chronik_registry_client::{
    Version,
    file::{LATEST, ReadOptions},
};
use chronik_schema::Format;
use clap::{Args, ValueEnum};

/// Options of commands that read schema files.
#[derive(Args, Debug, Default, PartialEq, Eq)]
pub(crate) struct FileOptions {
    /// The format of the schema file [default: by its content]
    #[arg(long = "type", value_name = "FORMAT", ignore_case = true)]
    file_format: Option<FileFormat>,
    /// Also search this directory for imported files; can be repeated
    #[arg(short = 'I', long = "include", value_name = "DIR")]
    includes: Vec<PathBuf>,
    /// Take an import from the registry, by default its latest version; can be repeated
    #[arg(long = "reference", value_name = "NAME=SUBJECT[:VERSION]", value_parser = parse_reference)]
    references: Vec<Reference>,
}

/// The value of `--type`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum FileFormat {
    Avro,
    #[value(alias = "proto")]
    Protobuf,
    #[value(aliases = ["json-schema", "jsonschema"])]
    Json,
}

impl From<&FileOptions> for ReadOptions {
    fn from(options: &FileOptions) -> Self {
        let format = options.file_format.map(|format| match format {
            FileFormat::Avro => Format::Avro,
            FileFormat::Protobuf => Format::Protobuf,
            FileFormat::Json => Format::Json,
        });
        Self { format, includes: options.includes.clone(), references: options.references.clone() }
    }
}

fn parse_reference(text: &str) -> Result<Reference, &'static str> {
    let parts = text.split_once('=').filter(|(name, rest)| !name.is_empty() && !rest.is_empty());
    let (name, rest) = parts.ok_or("expected NAME=SUBJECT or NAME=SUBJECT:VERSION")?;
    let (subject, version) =
        match rest.rsplit_once(':').map(|(subject, end)| (subject, end.parse())) {
            Some((subject, Ok(Version::Number(number)))) => (subject, number),
            Some((subject, Ok(Version::Latest))) => (subject, LATEST),
            _ => (rest, LATEST),
        };
    Ok(Reference { name: name.to_owned(), subject: subject.to_owned(), version })
}
