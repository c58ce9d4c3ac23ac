//! `--format parquet`: the records with the columns of a table, as one file. They are read twice, first to find the columns.

use std::{collections::BTreeMap, io, sync::Arc};

use chronik_admin::explanation::Cause;
use chronik_client::{ConsumedRecord, Range};
use chronik_records::{formats::Formats, merge::Merge};
use chronik_registry_client::{self as registry_client, Version};
use chronik_schema::{Schema, framing::Framed};
use chronik_table::{Columns, Decoder, Export, Part, Record, RowSettings, Schemas};

use super::{ConsumeArgs, Consumption};
use crate::{
    context::Context,
    failure::{Failure, Result},
    records::range::check_complete,
    registry::OptionalRegistry,
    units::plural,
};

/// Checks the arguments before anything is read.
pub(super) fn check(context: &Context, args: &ConsumeArgs) -> Result<()> {
    let reason = if !args.is_bounded() {
        "needs an end: --all or --to"
    } else if args.topics.len() > 1 {
        "takes one topic"
    } else if args.decoding.is_requested() || args.number.is_some() {
        "cannot be combined with --decode, --schema or --number"
    } else if args.decoding.formats() != Formats::default() {
        "cannot be combined with --key-format or --value-format; `-f csv` can"
    } else if context.output.is_terminal() {
        "writes a binary file; add `> FILE.parquet`"
    } else {
        return Ok(());
    };
    Err(Failure::usage(format!("--format parquet {reason}")))
}

/// The schemas of one record.
#[derive(Default)]
struct RecordSchemas(BTreeMap<Part, Result<Schema, String>>);

impl Schemas for RecordSchemas {
    fn of(&mut self, part: Part, framed: &Framed<'_>) -> Result<Schema, String> {
        self.0
            .remove(&part)
            .unwrap_or_else(|| Err(format!("schema {} needs a schema registry", framed.id)))
    }
}

fn failed(error: chronik_table::Error) -> Failure {
    Failure::other(format!("the Parquet file is incomplete: {error}"))
}

/// The latest schema of the values of a topic. Without it, JSON would get other columns.
async fn latest_schema(located: &OptionalRegistry, topic: &str) -> Result<Option<Schema>> {
    let subject = registry_client::Part::Value.subject(topic);
    let body = match located.registry.version(&subject, Version::Latest).await {
        Ok(body) => body,
        Err(error) if error.cause == Cause::NotFound || located.is_guessed => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    let schema = located.registry.load(&body).await.map_err(|error| error.about(&subject))?;
    Ok(Some(schema))
}

/// Finds the schemas of the records of one topic.
struct SchemaLookup {
    topic: Arc<str>,
    /// `None` without a registry.
    decoder: Option<registry_client::Decoder>,
    is_registry_guessed: bool,
}

impl SchemaLookup {
    /// An outage of the registry ends the export. Other errors belong to the row.
    async fn schemas_of(&self, row: &Record<'_>) -> Result<RecordSchemas> {
        let mut by_part = BTreeMap::new();
        let Some(decoder) = &self.decoder else { return Ok(RecordSchemas::default()) };

        for (part, in_registry) in
            [(Part::Key, registry_client::Part::Key), (Part::Value, registry_client::Part::Value)]
        {
            let Some(id) = row.framed(part).map(|framed| framed.id) else { continue };
            // Numeric keys look like schema IDs, and a guessed address usually has no registry.
            let needs_registry = part == Part::Value || !self.is_registry_guessed;
            let schema = match decoder.schema((Arc::clone(&self.topic), in_registry), id).await {
                Err(error) if error.is_outage() && needs_registry => return Err(error.into()),
                result => result.map_err(|error| format!("schema {id}: {error}")),
            };
            by_part.insert(part, schema);
        }
        Ok(RecordSchemas(by_part))
    }
}

/// The result of one pass over the records.
struct Pass {
    rows: usize,
    error_rows: usize,
    /// An error if not all records could be read.
    completeness: Result<()>,
}

impl Consumption<'_> {
    pub(super) async fn write_parquet(&mut self, ranges: Vec<Range>) -> Result<()> {
        let Some(topic) = self.args.topics.first().map(|name| Arc::<str>::from(name.as_str()))
        else {
            return Ok(());
        };

        let located = self.context.optional_registry()?;
        let latest = match &located {
            Some(located) => latest_schema(located, &topic).await?,
            None => None,
        };
        let is_registry_guessed = located.as_ref().is_none_or(|located| located.is_guessed);
        let decoder = located.map(|located| {
            registry_client::Decoder::new(located.registry, self.context.env.clock.clone())
        });
        let lookup = SchemaLookup { topic, decoder, is_registry_guessed };

        // The first pass only finds the columns.
        let row_decoder = Decoder::new(Columns::default(), RowSettings::default(), latest);
        let mut export = Export::new(row_decoder.map_err(failed)?);
        self.export_rows(ranges.clone(), &lookup, &mut export).await?;
        self.sink.reset_counts();

        // The file is finished even if records are missing, so that its rows are readable.
        export.write_to(io::stdout()).map_err(failed)?;
        let Pass { rows, error_rows, completeness } =
            self.export_rows(ranges, &lookup, &mut export).await?;
        io::Write::flush(&mut export.finish().map_err(failed)?)?;

        let with_errors = if error_rows > 0 {
            format!(", {error_rows} of them with a cause in _kafka_error")
        } else {
            String::new()
        };
        self.context.output.note(&format!("Wrote {}{with_errors}.", plural(rows, "row")));
        completeness
    }

    /// Reads the ranges once, and adds the selected records to `export`.
    async fn export_rows(
        &mut self,
        ranges: Vec<Range>,
        lookup: &SchemaLookup,
        export: &mut Export<io::Stdout>,
    ) -> Result<Pass> {
        let mut rows = 0;
        let mut error_rows = 0;
        let mut merge = Merge::new(&self.client, ranges, self.args.read_options());
        while let Some(consumed) = merge.next().await? {
            if !self.sink.selects(&consumed).await? {
                continue;
            }
            self.sink.transactions.mark_of(&consumed).await?;

            let ConsumedRecord { partition, offset, record, .. } = &consumed;
            let headers: Vec<_> = record
                .headers
                .iter()
                .map(|header| (&*header.key, header.value.as_deref()))
                .collect();
            let row = Record {
                partition: partition.partition,
                offset: *offset,
                timestamp: record.timestamp.0,
                key: record.key.as_deref(),
                value: record.value.as_deref(),
                headers: &headers,
            };

            let mut schemas = lookup.schemas_of(&row).await?;
            let has_error = export.add(&row, &mut schemas).map_err(failed)?;
            error_rows += usize::from(has_error);
            rows += 1;
        }
        Ok(Pass { rows, error_rows, completeness: check_complete(&merge) })
    }
}
