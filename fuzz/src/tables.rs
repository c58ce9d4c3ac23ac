//! Payloads as rows of a table. The targets for payloads call it.

use chronik_schema::Schema;
use chronik_schema::framing::{Framed, SchemaId};
use chronik_table::{Columns, Decoder, Export, Part, Record, RowSettings, Schemas};

struct Only<'s>(&'s Schema);

impl Schemas for Only<'_> {
    fn of(&mut self, _: Part, _: &Framed<'_>) -> Result<Schema, String> {
        Ok(self.0.clone())
    }
}

/// No payload fails, with its schema or without one, and a second pass needs no further column.
pub(crate) fn add_row(schema: &Schema, bytes: &[u8]) {
    let framed = [&SchemaId::Id(1).to_bytes(schema.format(), &[]), bytes].concat();
    let decoder = Decoder::new(Columns::default(), RowSettings::default(), None);
    let mut export = Export::new(decoder.expect("a format that needs no schema"));
    for pass in 0..2 {
        if pass > 0 {
            export.write_to(std::io::sink()).expect("a schema of Parquet");
        }
        for value in [&framed, bytes] {
            export
                .add(&Record { value: Some(value), ..Record::default() }, &mut Only(schema))
                .expect("a row");
        }
    }
    export.finish().expect("a file");
}
