//! Encoding of keys and values with the schemas of a registry.
//!
//! **Invariant:** a file is registered only with `--register`, and only after a record has been encoded with it.

use std::path::PathBuf;

use chronik_client::Record;
use chronik_records::{
    formats::{Format, Formats},
    tombstones::KeyEncoding,
};
use chronik_registry_client::{
    Encoder, Part, Registry, Version, file::SchemaFile, registration as register,
};
use chronik_schema::framing::SchemaId;
use clap::Args;

use crate::{
    completion,
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::plain,
    records::decode::format_parser,
    schema::{self, file_options::FileOptions, parse_subject},
};

/// The options of `produce` for schemas and formats.
#[derive(Args, Debug)]
#[command(next_help_heading = "Schemas and formats")]
#[command(group = clap::ArgGroup::new("any_schema").args(["schema", "key_schema"]).multiple(true))]
pub(super) struct EncodingArgs {
    /// Encode each value, which is JSON, with the latest version of its subject, an ID or a registered file
    #[arg(long, alias = "value-schema", value_name = "latest|ID|FILE", value_parser = parse_choice)]
    #[arg(conflicts_with = "tombstone", value_hint = clap::ValueHint::FilePath)]
    schema: Option<Choice>,
    /// The subject of the values [default: TOPIC-value]
    #[arg(long, requires = "schema", value_parser = parse_subject)]
    #[arg(add = clap_complete::ArgValueCandidates::new(completion::subjects))]
    subject: Option<String>,
    /// The Protobuf message of the values [default: the first of the file]
    #[arg(long, value_name = "NAME", requires = "schema")]
    message: Option<String>,
    /// Encode each key with this schema
    #[arg(long, value_name = "latest|ID|FILE", value_parser = parse_choice)]
    #[arg(value_hint = clap::ValueHint::FilePath)]
    key_schema: Option<Choice>,
    /// The subject of the keys [default: TOPIC-key]
    #[arg(long, value_name = "SUBJECT", requires = "key_schema", value_parser = parse_subject)]
    #[arg(add = clap_complete::ArgValueCandidates::new(completion::subjects))]
    key_subject: Option<String>,
    /// The Protobuf message of the keys
    #[arg(long, value_name = "NAME", requires = "key_schema")]
    key_message: Option<String>,
    /// Write each value in this format of Kafka's serializers
    #[arg(long, value_name = "FORMAT", value_parser = format_parser())]
    #[arg(conflicts_with_all = ["schema", "tombstone"])]
    value_format: Option<Format>,
    /// Write each key in this format of Kafka's serializers
    #[arg(long, value_name = "FORMAT", value_parser = format_parser(), conflicts_with = "key_schema")]
    key_format: Option<Format>,
    /// Register a schema file that its subject does not have
    #[arg(long)]
    register: bool,
    #[command(flatten)]
    files: FileOptions,
}

#[derive(Clone, Debug)]
enum Choice {
    Latest,
    Id(i32),
    File(PathBuf),
}

fn parse_choice(text: &str) -> Result<Choice, &'static str> {
    match text.parse() {
        _ if text == "latest" => Ok(Choice::Latest),
        Ok(id @ 0..) => Ok(Choice::Id(id)),
        _ if text.is_empty() || text == "-" => Err("expected latest, an ID or a file"),
        _ => Ok(Choice::File(text.into())),
    }
}

impl EncodingArgs {
    pub fn has_keys(&self) -> bool {
        self.key_schema.is_some()
    }

    pub fn has_values(&self) -> bool {
        self.schema.is_some()
    }

    pub fn formats(&self) -> Formats {
        Formats { key: self.key_format, value: self.value_format }
    }

    /// Whether the user has said how to encode a part.
    pub fn is_named(&self, part: Part) -> bool {
        let has_schema = if part == Part::Key { self.has_keys() } else { self.has_values() };
        has_schema || self.formats().of(part).is_some()
    }

    pub fn key_encoding(&self) -> KeyEncoding {
        match (&self.key_schema, self.key_format) {
            (Some(Choice::Latest), _) => KeyEncoding::LatestSchema,
            (Some(_), _) => KeyEncoding::CertainSchema,
            (None, Some(_)) => KeyEncoding::Format,
            (None, None) => KeyEncoding::Unnamed,
        }
    }
}

/// The schemas of the keys and values.
pub(super) struct Encoding<'a> {
    context: &'a Context,
    registry: Registry,
    parts: Vec<PartEncoding>,
    is_dry_run: bool,
}

struct PartEncoding {
    part: Part,
    encoder: Encoder,
    id: i32,
    /// The file, while it has no ID.
    unregistered: Option<SchemaFile>,
}

impl<'a> Encoding<'a> {
    /// Finds the schemas, without a change. `None` if the command has none.
    pub async fn new(
        context: &'a Context,
        args: &EncodingArgs,
        topic: Option<&str>,
        is_dry_run: bool,
    ) -> Result<Option<Self>> {
        let is_file = |choice: &Choice| matches!(choice, Choice::File(_));
        if !args.schema.iter().chain(&args.key_schema).any(is_file)
            && (args.register || args.files != FileOptions::default())
        {
            return Err(Failure::usage(
                "--register, --type, --include and --reference need a file in --schema or \
                 --key-schema",
            ));
        }
        if !args.has_keys() && !args.has_values() {
            return Ok(None);
        }

        let mut encoding =
            Self { context, registry: context.registry()?, parts: Vec::new(), is_dry_run };
        for (part, choice, subject, message) in [
            (Part::Key, &args.key_schema, &args.key_subject, &args.key_message),
            (Part::Value, &args.schema, &args.subject, &args.message),
        ] {
            let Some(choice) = choice else { continue };
            let subject = subject.clone().or_else(|| topic.map(|topic| part.subject(topic)));
            let subject = subject.ok_or_else(|| {
                Failure::usage("a schema needs a topic on the command line, or a subject")
            })?;
            let of_part = encoding.find(part, choice, &subject, message.as_deref(), args).await?;
            encoding.parts.push(of_part);
        }
        Ok(Some(encoding))
    }

    async fn find(
        &self,
        part: Part,
        choice: &Choice,
        subject: &str,
        message: Option<&str>,
        args: &EncodingArgs,
    ) -> Result<PartEncoding> {
        let registry = &self.registry;
        let (schema, id, unregistered) = match choice {
            Choice::Latest => {
                let body = schema::require(registry, subject, Version::Latest).await?;
                (registry.load(&body).await?, body.id, None)
            }
            Choice::Id(id) => {
                let body = registry.schema(SchemaId::Id(*id), Some(subject)).await?;
                (registry.load(&body).await?, Some(*id), None)
            }
            Choice::File(path) => {
                let env = &self.context.env;
                let file =
                    SchemaFile::read(env, Some(registry), path, subject, &args.files).await?;
                let outcome = register::examine(registry, &file, false).await?;
                if !outcome.is_compatible() {
                    return Err(Failure::new(Exit::ConditionNotMet, outcome.text().trim_end()));
                }
                if outcome.id.is_none() && !args.register {
                    let text = format!("{} is not a version of {subject}", path.display());
                    return Err(Failure::new(Exit::NotFound, plain(&text)).help(
                        "`--register` adds it, and `--schema latest` uses the latest version.",
                    ));
                }
                if outcome.id.is_none() && self.is_dry_run {
                    self.context.output.note(outcome.text().trim_end());
                }
                (file.main.schema.clone(), outcome.id, outcome.id.is_none().then_some(file))
            }
        };

        let encoder = Encoder::new(schema, message);
        let encoder = encoder.map_err(|error| Failure::usage(plain(&error.to_string())))?;
        Ok(PartEncoding { part, encoder, id: id.unwrap_or_default(), unregistered })
    }

    /// The encoder of a part, if that has a schema.
    pub fn of_part(&self, part: Part) -> Option<Encoder> {
        let encoding = self.parts.iter().find(|encoding| encoding.part == part);
        encoding.map(|encoding| encoding.encoder.clone())
    }

    /// Encodes a record from this line of the input. Null remains null.
    pub async fn encode(&mut self, record: &mut Record, line: Option<u64>) -> Result<()> {
        // Encoding comes first, so that a schema is registered only if a record fits it.
        let mut encoded = self.encode_parts(record, line)?;

        let is_new = |encoding: &PartEncoding| {
            encoding.unregistered.is_some() && encoding.part.of(record).is_some()
        };
        if !self.is_dry_run && self.parts.iter().any(is_new) {
            for encoding in
                self.parts.iter_mut().filter(|encoding| encoding.part.of(record).is_some())
            {
                let Some(file) = encoding.unregistered.take() else { continue };
                let outcome = register::register(&self.registry, &file, false).await?;
                self.context.output.note(outcome.text().trim_end());
                encoding.id =
                    outcome.id.ok_or_else(|| Failure::other("the schema is not registered"))?;
            }
            encoded = self.encode_parts(record, line)?;
        }

        for (part, bytes) in encoded {
            *part.of_mut(record) = Some(bytes.into());
            // The header of a copied record would have precedence over the new ID.
            record.headers.retain(|header| header.key != part.header().as_bytes());
        }
        Ok(())
    }

    fn encode_parts(&self, record: &Record, line: Option<u64>) -> Result<Vec<(Part, Vec<u8>)>> {
        let mut encoded = Vec::new();
        for PartEncoding { part, encoder, id, .. } in &self.parts {
            let Some(bytes) = part.of(record) else { continue };
            let failed = |cause: &str| {
                let line = line.map(|number| format!("line {number}: ")).unwrap_or_default();
                let text = format!("{line}the {} does not fit its schema: {cause}", part.name());
                Failure::other(plain(&text))
            };

            // An encoded string can be valid UTF-8, and would be encoded a second time.
            let text = std::str::from_utf8(bytes).ok().filter(|text| !text.starts_with('\0'));
            let text = text.ok_or_else(|| {
                failed("it is binary, not JSON").help("`consume --json --decode auto` prints JSON.")
            })?;
            let bytes = encoder.encode(*id, text).map_err(|error| {
                // The parser counts the lines within the record.
                let text = error.to_string();
                failed(text.strip_prefix("line 1: ").unwrap_or(&text))
            })?;
            encoded.push((*part, bytes));
        }
        Ok(encoded)
    }
}
