//! `--format parquet`: the records with the columns of a table, as one file. They are read twice, first to find the columns.

use std::{collections::BTreeMap, io, sync::Arc};

use chronik_admin::{
    explanation::Cause,
    schemas::{self, Version},
};
use chronik_client::{ConsumedRecord, Range};
use chronik_schema::{
    Schema,
    framing::{Framed, SchemaId},
};
use chronik_table::{Columns, Decoder, Export, Part, Record, RowSettings, Schemas};

use super::{ConsumeArgs, Consumption, merge::Merge};
use crate::{
    context::Context,
    failure::{Failure, Result},
    units::plural,
};

/// Checks the arguments before anything is read.
pub(super) fn check(context: &Context, args: &ConsumeArgs) -> Result<()> {
    let reason = if !args.is_bounded() {
        "needs an end: --all or --to"
    } else if args.topics.len() > 1 {
        "takes one topic"
    } else if args.decode.is_some() || args.schema.is_some() || args.number.is_some() {
        "cannot be combined with --decode, --schema or --number"
    } else if context.output.is_terminal() {
        "writes a binary file; add `> FILE.parquet`"
    } else {
        return Ok(());
    };
    Err(Failure::usage(format!("--format parquet {reason}")))
}

/// The schemas of one record.
#[derive(Default)]
struct Found(BTreeMap<Part, Result<Schema, String>>);

impl Schemas for Found {
    fn of(&mut self, part: Part, framed: &Framed<'_>) -> Result<Schema, String> {
        self.0
            .remove(&part)
            .unwrap_or_else(|| Err(format!("schema {} needs a schema registry", framed.id)))
    }
}

fn failed(error: chronik_table::Error) -> Failure {
    Failure::other(format!("the Parquet file is incomplete: {error}"))
}

impl Consumption<'_> {
    pub(super) async fn write_parquet(&mut self, ranges: Vec<Range>) -> Result<()> {
        let Some(topic) = self.args.topics.first().map(|name| Arc::<str>::from(name.as_str()))
        else {
            return Ok(());
        };
        let found = self.context.optional_registry()?;
        let mut latest = None;
        if let Some(found) = &found {
            let subject = schemas::Part::Value.subject(&topic);
            match found.registry.version(&subject, Version::Latest).await {
                // Without it, JSON would get other columns.
                Ok(body) => {
                    latest = Some(
                        found.registry.load(&body).await.map_err(|error| error.about(&subject))?,
                    )
                }
                Err(error) if error.cause == Cause::NotFound || found.is_guessed => {}
                Err(error) => return Err(error.into()),
            }
        }
        let is_guessed = found.as_ref().is_none_or(|found| found.is_guessed);
        let decoder = found
            .map(|found| schemas::Decoder::new(found.registry, self.context.env.clock.clone()));
        let schema = async |part: schemas::Part, id: SchemaId| match decoder
            .as_ref()?
            .schema((Arc::clone(&topic), part), id)
            .await
        {
            // Numbers look like schema IDs, and most clusters have no registry at a guessed address.
            Err(error) if error.is_outage() && (part == schemas::Part::Value || !is_guessed) => {
                Some(Err(error))
            }
            result => Some(Ok(result.map_err(|error| format!("schema {id}: {error}")))),
        };
        let row_decoder = Decoder::new(Columns::default(), RowSettings::default(), latest);
        let mut export = Export::new(row_decoder.map_err(failed)?);
        let mut counts = [(0, 0); 2];
        let mut completeness = Ok(());
        for (pass, (rows, errors)) in counts.iter_mut().enumerate() {
            if pass > 0 {
                export.write_to(io::stdout()).map_err(failed)?;
            }
            let mut merge = Merge::new(&self.client, ranges.clone(), self.args.read_options());
            while let Some(consumed) = merge.next().await? {
                if !self.sink.selects(&consumed).await? {
                    continue;
                }
                let ConsumedRecord { partition, offset, record, .. } = &consumed;
                let headers: Vec<_> = record
                    .headers
                    .iter()
                    .map(|header| (&*header.key, header.value.as_deref()))
                    .collect();
                let partition = partition.partition;
                let key = record.key.as_deref();
                let value = record.value.as_deref();
                let row = Record {
                    partition,
                    offset: *offset,
                    timestamp: record.timestamp.0,
                    key,
                    value,
                    headers: &headers,
                };
                let mut found = Found::default();
                for (part, of_registry) in
                    [(Part::Key, schemas::Part::Key), (Part::Value, schemas::Part::Value)]
                {
                    if let Some(framed) = row.framed(part) {
                        found.0.extend(
                            schema(of_registry, framed.id)
                                .await
                                .transpose()?
                                .map(|schema| (part, schema)),
                        );
                    }
                }
                *errors += usize::from(export.add(&row, &mut found).map_err(failed)?);
                *rows += 1;
            }
            // The file is finished in any case, so that its rows are readable.
            completeness = merge.check_complete();
        }
        io::Write::flush(&mut export.finish().map_err(failed)?)?;
        let [_, (rows, errors)] = counts;
        let with_errors = if errors > 0 {
            format!(", {errors} of them with a cause in _kafka_error")
        } else {
            String::new()
        };
        self.context.output.note(&format!("Wrote {}{with_errors}.", plural(rows, "row")));
        completeness
    }
}
