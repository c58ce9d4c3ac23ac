use chronik_client::{ConsumedRecord, PartitionName, Record};
use chronik_env::Rng;
use chronik_schema::{Checks, Format, Schema, framing::Framed};

use super::*;
use crate::{
    export::CsvColumns,
    load::{
        Layout,
        tests::{Collected, load},
    },
};

fn with(options: CsvOptions) -> Layout {
    Layout::Csv(Box::new(options))
}

fn csv() -> Layout {
    with(CsvOptions::default())
}

const ORDERS: [&str; 2] = [
    r#"{"id":1,"zip":"12345","name":"Zoë; \"Z\", Ann","total":1234.5,"paid":true}"#,
    r#"{"id":2,"zip":"007","name":null,"total":-3,"paid":false}"#,
];
const PLAIN: &str =
    "id,zip,name,total,paid\n1,12345,\"Zoë; \"\"Z\"\", Ann\",1234.5,true\n2,007,,-3,false\n";

#[test]
fn files_of_spreadsheets_give_the_same_records() {
    let german =
        "id;zip;name;total;paid\r\n1;12345;\"Zoë; \"\"Z\"\", Ann\";1.234,5;TRUE\r\n2;007;;-3;FALSE";
    let variants = [
        PLAIN.to_owned(),
        format!("\u{feff}{PLAIN}"),
        PLAIN.replace('\n', "\r"),
        PLAIN.replace('\n', ",,\n\n,,,,,,\n"),
        format!("Orders\nExported on Monday\nBy the shop\nAll regions\n\n{PLAIN}"),
        format!("Orders,,,,\n,,,,\n{PLAIN}"),
        PLAIN.replace("\n2,", "\n\u{feff}id,zip,name,total,paid\n2,"),
        german.to_owned(),
        format!("sep=;\r\n{german}"),
        format!("Orders, all regions\r\n{german}"),
        "id\tzip\tname\ttotal\tpaid\n1\t12345\tZoë; \"Z\", Ann\t1,234.5\ttrue\n2\t007\t\t-3\tfalse\n".to_owned(),
    ];
    for text in &variants {
        assert_eq!(load(text, &csv()).unwrap(), ORDERS, "{text}");
    }

    let utf16: Vec<u8> =
        format!("\u{feff}{PLAIN}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(load(utf16, &csv()).unwrap(), ORDERS);

    let (western, ..) = encoding_rs::WINDOWS_1252.encode(PLAIN);
    assert!(load(&western, &csv()).unwrap_err().starts_with("line 2: the text is not UTF-8"));
    let options = CsvOptions { encoding: Some("latin1".to_owned()), ..CsvOptions::default() };
    assert_eq!(load(&western, &with(options)).unwrap(), ORDERS);
}

#[test]
fn a_doubtful_file_is_refused_with_line_and_cause() {
    for (text, expected) in [
        ("a,b\nx,\"two\nlines\"\ny,\"open\n", "line 4: a quote is not closed"),
        ("a,b,c\nx,\"Ann,5\ny,\"Bob\",6\n", "line 2: a quote is not closed"),
        ("a,b\nx,y\nx,y\nx,y,z\n", "line 4: cell 3 has no name"),
        ("a,b\r\nx,y\r\n\r\nx\r\n", "line 4: the row has 1 cell"),
        ("a,a\nx,y\n", "line 1: the header has the name a twice"),
        ("1,ann\n2,bob\n", "line 1: this is no header"),
        ("amount\n1,5\n2,5\n", "line 1: this can be a title"),
        ("name\nSmith, John\nDoe, Jane\n", "line 1: this can be a title"),
        ("a,b\n\"12,50\",1.250\n", "line 2: 1.250 in the column b"),
        ("a;b\nx;1.234\n", "line 2: 1.234 in the column b can have a fraction or thousands"),
        ("a,b\nx,\"1,234\"\n", "line 2: 1,234 in the column b"),
        ("a\tb\nx\t1.250\ny\t980\n", "line 2: 1.250 in the column b"),
        ("a,b\nx,\"5 inch\ny,z\nx,\"7 inch\n", "line 2: a quote is not closed"),
        ("a,b\nx,\"say \\\"hi\\\"\"\n", "line 2: a quote is not closed"),
        ("id;n\n1;5\n2;7\nYhteensä;12\n", "line 4: the last row begins with Yhteensä"),
        ("name,n\nAnn,5\nTotal:,5\n\n", "line 3: the last row begins with Total:"),
        ("PK\u{3}\u{4}", "the input is not CSV, but a workbook"),
        ("\n", "the input has no header"),
    ] {
        let error = load(text, &csv()).unwrap_err();
        assert!(error.starts_with(expected), "{text:?}: {error}");
    }
}

#[test]
fn other_columns_and_options_decide_what_a_number_is() {
    let first = |text: &str, options| load(text, &with(options)).unwrap().remove(0);
    assert_eq!(first("a;b\n1.234;0,5\n", CsvOptions::default()), r#"{"a":1234,"b":0.5}"#);
    assert_eq!(
        first("a,b\n1.234,192.168.100.200\n", CsvOptions::default()),
        r#"{"a":1.234,"b":"192.168.100.200"}"#
    );

    assert_eq!(
        first("Name:,Mail\nAnn,a\n", CsvOptions::default()),
        r#"{"Name:":"Ann","Mail":"a"}"#
    );
    assert_eq!(
        first("Account:;DE12\n\nday;n\nMonday;5\n", CsvOptions::default()),
        r#"{"day":"Monday","n":5}"#
    );

    let options = CsvOptions {
        decimal_mark: Some(DecimalMark::Comma),
        text_columns: vec!["2027".to_owned()],
        header_line: Some(1),
        ..CsvOptions::default()
    };
    assert_eq!(first("a;2027\n1.234;5\n", options), r#"{"a":1234,"2027":"5"}"#);
}

/// The values, the notes and the error of a load.
struct Outcome {
    values: Vec<String>,
    notes: String,
    error: Option<String>,
}

fn run(text: &str, options: &CsvOptions, is_pipe: bool) -> Outcome {
    let source = Source::Bytes(text.as_bytes());
    let mut collected = Collected::default();
    let result = match is_pipe {
        true => {
            Table::open(source, options).and_then(|table| read_pipe(table, options, &mut collected))
        }
        false => read_file(source, options, &mut collected),
    };
    let values = collected.entries.into_iter().map(|entry| String::from_utf8(entry.bytes).unwrap());
    Outcome {
        values: values.collect(),
        notes: collected.notes.join("\n"),
        error: result
            .err()
            .map(|error| format!("{} | {}", error.message, error.help.unwrap_or_default())),
    }
}

fn encoder(format: Format, text: &str) -> (Schema, CsvOptions) {
    let schema = Schema::parse(format, text, &[], Checks::New).unwrap();
    let encoder = Encoder::new(schema.clone(), None).unwrap();
    (schema, CsvOptions { schema: Some(encoder), ..CsvOptions::default() })
}

fn avro(fields: &str) -> (Schema, CsvOptions) {
    encoder(Format::Avro, &format!(r#"{{"type":"record","name":"r","fields":[{fields}]}}"#))
}

/// The values as a consumer reads them.
fn stored(text: &str, (schema, options): &(Schema, CsvOptions)) -> Result<Vec<String>, String> {
    let values = load(text, &with(options.clone()))?;
    let decoded = values.iter().map(|value| {
        let bytes = options.schema.as_ref().unwrap().encode(1, value).unwrap();
        let framed = Framed::read(None, &bytes).unwrap();
        schema.decode(&framed.payload(schema.format()).unwrap()).unwrap()
    });
    Ok(decoded.collect())
}

#[test]
fn a_column_that_can_be_lists_stays_text_and_changes_no_other() {
    let first = |text: &str| run(text, &CsvOptions::default(), false);
    let refused = first("ids\tprice\n3,7\t1.799\n").error.unwrap();
    assert!(
        refused.starts_with("line 2: 1.799 in the column price")
            && refused.contains("--decimal-mark")
    );

    for (text, value, option) in [
        (
            "ids\tprice\n3,7\t1.799\n1,2\t2.5\n",
            r#"{"ids":"3,7","price":1.799}"#,
            "`--decimal-mark comma`",
        ),
        ("ids,n\n\"3,7\",1\n", r#"{"ids":"3,7","n":1}"#, "`--decimal-mark comma`"),
        ("codes|n\n200,404,500|1\n", r#"{"codes":"200,404,500","n":1}"#, "`--decimal-mark point`"),
        ("people|n\n200,404,500|1\n1,000|2\n", r#"{"people":200404500,"n":1}"#, ""),
        ("a;b\n3,7;1.799\n", r#"{"a":3.7,"b":1799}"#, ""),
        ("a\tb\tc\n3,7\t1.799\t1.000,50\n", r#"{"a":3.7,"b":1799,"c":1000.50}"#, ""),
    ] {
        let Outcome { values, notes, .. } = first(text);
        assert_eq!(values[0], value);
        assert_eq!(notes.contains("stays text"), !option.is_empty(), "{notes}");
        assert!(notes.contains(option), "{notes}");
    }
}

#[test]
fn a_quote_that_encloses_no_cell_of_tsv_is_text() {
    let late = "1\tx\n".repeat(100_000);
    for filler in ["", &late] {
        for stray in ["\"Heroes\" live", "\"5 inch"] {
            let text = format!("id\tname\n2\t\"Low\"\n{filler}3\t{stray}\n4\ty\n");
            let Outcome { values, notes, .. } = run(&text, &CsvOptions::default(), false);
            assert_eq!(values[0], r#"{"id":2,"name":"\"Low\""}"#);
            assert_eq!(values[values.len() - 2], format!(r#"{{"id":3,"name":{stray:?}}}"#));
            assert!(notes.contains("ordinary characters"));
        }
    }

    let piped = run(&format!("id\tname\n{late}3\t\"a\" b\n"), &CsvOptions::default(), true);
    assert!(piped.error.unwrap().contains("`--no-quoting`"));
    assert_eq!(
        load("id\tname\n1\t\"a\tb\"\"\"\n", &csv()).unwrap(),
        [r#"{"id":1,"name":"a\tb\""}"#]
    );
    assert!(
        load("\"id\"\t\"name\"\n1\t\"a\\\"b\"\n", &csv())
            .unwrap_err()
            .contains("a quote is not closed")
    );
}

#[test]
fn a_pipe_stops_at_the_row_at_which_the_file_is_refused() {
    for rows in [5, 999, 1_000, 1_001, 3_000] {
        for last in ["Total;5", "2;1,500", "3"] {
            let text = format!("id;kg\n{}{last}\n", "1;5\n".repeat(rows));
            let file = run(&text, &CsvOptions::default(), false);
            let pipe = run(&text, &CsvOptions::default(), true);
            assert!(file.error.as_ref().unwrap().starts_with(&format!("line {}:", rows + 2)));
            assert_eq!(pipe.error, file.error);
            assert!(file.values.is_empty() && [0, rows].contains(&pipe.values.len()));
        }
    }
}

#[test]
fn a_pipe_has_the_values_of_the_file_or_says_so() {
    let cells = [
        "", "5", "2.5", "2,5", "1.250", "1,250", "1.250,5", "1,250.5", "007", "x", "true",
        "100,200",
    ];
    let rng = Rng::from_seed(92);
    let cell = || cells[rng.below(cells.len() as u64) as usize];
    let mut silent_loads = 0;
    for _ in 0..300 {
        let delimiter = [',', ';', '\t'][rng.below(3) as usize];
        let row = || format!("k{delimiter}\"{}\"{delimiter}\"{}\"\n", cell(), cell());
        let first = row();
        let late = row() + &row();
        let text = format!("k{delimiter}a{delimiter}b\n{}{late}", first.repeat(SAMPLE_ROWS));
        let options = CsvOptions { delimiter: Some(delimiter as u8), ..CsvOptions::default() };

        let file = run(&text, &options, false);
        let pipe = run(&text, &options, true);
        if pipe.error.is_none() && !pipe.notes.contains("stays text") {
            assert!(
                file.values == pipe.values,
                "{first}{late}{:?}\n{}\n{}",
                file.error,
                file.notes,
                pipe.notes
            );
            silent_loads += 1;
        }
    }
    assert!(silent_loads > 10, "{silent_loads}");
}

#[test]
fn a_schema_decides_the_types_and_the_empty_cells() {
    let schema = avro(
        r#"{"name":"id","type":"string"},{"name":"note","type":"string"},{"name":"city","type":"string","default":"Rome"},
        {"name":"age","type":["null","int"]},{"name":"tags","type":{"type":"array","items":"int"}}"#,
    );
    let values = stored("id,note,city,age,tags\n7,,,,\"[1, 2]\"\n", &schema).unwrap();
    assert_eq!(values, [r#"{"id":"7","note":"","city":"Rome","age":null,"tags":[1,2]}"#]);
}

#[test]
fn the_files_of_databases_and_pandas_load_with_each_kind_of_schema() {
    let schemas = [
        avro(
            r#"{"name":"is_paid","type":"boolean"},{"name":"n","type":["null","long"]},
            {"name":"at","type":{"type":"long","logicalType":"timestamp-micros"}}"#,
        ),
        encoder(
            Format::Protobuf,
            "syntax = 'proto3'; import 'google/protobuf/timestamp.proto';
            message R { bool is_paid = 1; optional int64 n = 2; google.protobuf.Timestamp at = 3; }",
        ),
        encoder(
            Format::Json,
            r#"{"type":"object","required":["n"],"properties":{"is_paid":{"type":"boolean"},
            "n":{"oneOf":[{"type":"null"},{"type":"integer"}]},"at":{"type":"string","format":"date-time"}}}"#,
        ),
    ];
    for schema in &schemas {
        let text = "is_paid,n,at\nt,3.0,2026-01-31 10:00:00+00\nFalse,,2026-01-31 10:00:00.5+00:00\n0,\\N,2026-01-31T10:00:00Z\n1,007,2026-01-31 10:00Z\n";
        let values = stored(text, schema).unwrap();
        let read = |row: usize, name: &str| {
            serde_json::from_str::<serde_json::Value>(&values[row]).unwrap()[name].to_string()
        };

        assert_eq!(
            [0, 1, 2, 3].map(|row| read(row, "is_paid")),
            ["true", "false", "false", "true"]
        );
        assert_eq!([0, 1, 2, 3].map(|row| read(row, "n")), ["3", "null", "null", "7"]);
        assert!(
            read(0, "at").starts_with("\"2026-01-31T10:00:00") && read(0, "at").ends_with("Z\"")
        );
        assert!(read(1, "at").starts_with("\"2026-01-31T10:00:00.5"));

        let error =
            stored("is_paid,n,at\nt,1,2026-01-31T10:00:00Z\nt,3.5,2026-01-31T10:00:00Z\n", schema);
        assert!(error.unwrap_err().starts_with("line 3: the value does not fit its schema"));
    }
}

/// The stored value of one cell.
fn time(avro_type: &str, cell: &str, format: &str, zone: &str) -> Result<String, String> {
    let (schema, mut options) =
        avro(&format!(r#"{{"name":"id","type":"int"}},{{"name":"t","type":{avro_type}}}"#));
    options.time_formats.extend(TimeFormat::of_column(&format!("t={format}")));
    options.time_zone = Some(zone.to_owned()).filter(|zone| !zone.is_empty());

    let value = stored(&format!("id;t\n1;{cell}\n"), &(schema, options))?.remove(0);
    Ok(value.trim_start_matches(r#"{"id":1,"t":"#).trim_matches(['"', '}']).to_owned())
}

const DATE: &str = r#"{"type":"int","logicalType":"date"}"#;
const MILLIS: &str = r#"["null",{"type":"long","logicalType":"timestamp-millis"}]"#;
const LOCAL: &str = r#"{"type":"long","logicalType":"local-timestamp-millis"}"#;
const DEBEZIUM: &str = r#"{"type":"long","connect.name":"io.debezium.time.MicroTimestamp"}"#;

#[test]
fn a_time_is_the_one_that_the_file_means() {
    for (avro_type, cell, format, zone, expected) in [
        (DATE, "20260131", "", "", "2026-01-31"),
        (DATE, "0\n2;2026-01-31", "unix-days", "", "1970-01-01"),
        (DATE, "00010101", "", "", "0001-01-01"),
        (DATE, "99991231", "", "", "9999-12-31"),
        (DATE, "20484", "", "", "2026-01-31"),
        (DATE, "20484.0", "", "", "2026-01-31"),
        (DATE, "-1", "", "", "1969-12-31"),
        (DATE, "2026-01-31 00:00:00", "", "", "2026-01-31"),
        (DATE, "46053", "excel", "", "2026-01-31"),
        (DATE, "46053", "unix-days", "", "2096-02-02"),
        (DATE, "1769814000", "unix-seconds", "+01:00", "2026-01-31"),
        (MILLIS, "1769853600000", "", "", "2026-01-31T10:00:00.000Z"),
        (MILLIS, "0", "", "", "1970-01-01T00:00:00.000Z"),
        (MILLIS, "1769853600.25", "unix-seconds", "", "2026-01-31T10:00:00.250Z"),
        (MILLIS, "46053,4166666667", "excel", "-03:30", "2026-01-31T13:30:00.000Z"),
        (MILLIS, "20260131100000", "yyyymmdd", "UTC", "2026-01-31T10:00:00.000Z"),
        (MILLIS, "2026-01-31 10:00:00+0530", "", "", "2026-01-31T04:30:00.000Z"),
        (MILLIS, "1890-01-31 10:00:00+00:53:28", "", "", "1890-01-31T09:06:32.000Z"),
        (MILLIS, "9999-12-31 23:59:59+00", "", "", "9999-12-31T23:59:59.000Z"),
        (LOCAL, "1769853600000", "", "+01:00", "2026-01-31T10:00:00.000"),
        (DEBEZIUM, "2026-01-31 10:00:00", "", "", "1769853600000000"),
    ] {
        assert_eq!(time(avro_type, cell, format, zone).as_deref(), Ok(expected), "{cell}");
    }
}

#[test]
fn a_doubtful_time_is_refused_with_the_option_that_decides() {
    for (avro_type, cell, format, expected) in [
        (DATE, "46053", "", "With `--time-format t=excel`, it is 2026-01-31."),
        (DATE, "20260231", "", "`--time-format t=unix-days` takes it"),
        (DATE, "00000000", "", "begins with a zero"),
        (DATE, "0\n2;2026-01-31", "", "`--time-format t=unix-days`, 0 is the start"),
        (MILLIS, "2026-01-31T10:00:00Z\n2;0", "", "line 3: the column t has written dates, and 0"),
        (DATE, "010226", "", "begins with a zero"),
        (DATE, "20260131\n2;0", "", "line 3: the column t has dates such as 20260131, and other"),
        (DATE, "46053.5", "excel", "has a time of day"),
        (DATE, "60", "excel", "is no time in the format"),
        (
            MILLIS,
            "1769853600",
            "",
            "With `--time-format t=unix-seconds`, it is 2026-01-31T10:00:00.",
        ),
        (MILLIS, "1769853600000000", "", "t=unix-micros`, it is 2026"),
        (MILLIS, "202601311000", "", "t=yyyymmdd`, it is 2026"),
        (MILLIS, "2026-01-31 10:00:00", "", "`--time-zone UTC`"),
        (MILLIS, "2026-01-31 10:00:00.0001+00", "", "more than 3 digits"),
        (MILLIS, "31.01.2026", "", "expected a timestamp"),
        (MILLIS, &"9".repeat(38), "unix-nanos", "is no time in the format"),
        (LOCAL, "2026-01-31 10:00:00+01", "", "has a zone"),
        (DEBEZIUM, "1769853600000", "", "t=unix-millis`, it is 2026"),
        (r#""int""#, "1", "excel", "has no field for a time"),
    ] {
        let error = time(avro_type, cell, format, "").unwrap_err();
        assert!(error.contains(expected), "{cell}: {error}");
    }
}

#[test]
fn a_skipped_column_is_only_in_the_whole_row() {
    let (_, mut options) = avro(r#"{"name":"n","type":"int"}"#);
    let text = ",the id,n\n0,\"1,234\",5\n";
    let error = load(text.replace("1,234", "x"), &with(options.clone())).unwrap_err();
    assert!(error.contains("`--skip index --skip 'the id'`"), "{error}");

    options.skipped_columns = vec!["index".to_owned(), "the id".to_owned()];
    let mut collected = Collected::default();
    read(Source::Bytes(text.as_bytes()), &options, &mut collected).unwrap();
    assert_eq!(collected.entries[0].bytes, br#"{"n":5}"#);
    assert_eq!(
        collected.entries[0].whole_row.as_deref(),
        Some(&br#"{"index":0,"the id":"1,234","n":5}"#[..])
    );
}

#[test]
fn an_export_loads_with_its_schema() {
    let schema = avro(
        r#"{"name":"s","type":["null","string"]},{"name":"x","type":"double"},{"name":"b","type":"bytes"},
        {"name":"d","type":{"type":"int","logicalType":"date"}},{"name":"m","type":{"type":"map","values":"string"}}"#,
    );
    let values = [
        r#"{"s":"+49 30;-1","x":-1.125,"b":{"base64":"AP8="},"d":"2026-01-31","m":{"a":"x;=1"}}"#,
        r#"{"s":"'=1","x":"-Infinity","b":{"base64":""},"d":"1969-01-01","m":{}}"#,
        r#"{"s":"","x":"NaN","b":{"base64":""},"d":"1969-01-01","m":{}}"#,
        r#"{"s":"\\N","x":0.5,"b":{"base64":""},"d":"1969-01-01","m":{}}"#,
        r#"{"s":null,"x":1.25,"b":{"base64":"YQ=="},"d":"9999-12-31","m":{}}"#,
    ];
    let export = |values: &[Option<&'static str>]| {
        let records = Vec::from_iter(values.iter().map(|value| ConsumedRecord {
            partition: PartitionName::new("t", 0),
            offset: 0,
            record: Record {
                key: Some("k".into()),
                value: value.map(Into::into),
                ..Record::default()
            },
            is_transactional: false,
        }));
        let mut columns = CsvColumns::new(true);
        records.iter().for_each(|record| columns.survey(record));
        columns.header()
            + &String::from_iter(records.iter().map(|record| columns.row(record, "now")))
    };

    assert_eq!(stored(&export(&values.map(Some)), &schema).unwrap(), values);
    for (other, cause) in [(None, "can be a tombstone"), (Some("text"), "_kafka_value")] {
        let error = stored(&export(&[Some(values[0]), other]), &schema).unwrap_err();
        assert!(error.starts_with("line 3") && error.contains(cause), "{error}");
    }
}

#[test]
fn a_key_has_its_cell_as_it_is_written() {
    let (_, options) =
        avro(&format!(r#"{{"name":"d","type":{DATE}}},{{"name":"t","type":{MILLIS}}}"#));
    let mut collected = Collected::default();
    read(Source::Bytes(b"d,t\n20484,2026-01-31T10:00:00.000Z\n"), &options, &mut collected)
        .unwrap();
    let whole_row = collected.entries.remove(0).whole_row.unwrap();
    assert_eq!(whole_row, br#"{"d":20484,"t":"2026-01-31T10:00:00.000Z"}"#);
}

#[test]
fn a_default_does_not_replace_null_silently() {
    let (_, options) = avro(
        r#"{"name":"consent","type":["boolean","null"],"default":true},{"name":"n","type":["null","int"],"default":null}"#,
    );
    for is_pipe in [false, true] {
        let text = format!("consent,n\n{},1\n,2\n", "f,\n".repeat(SAMPLE_ROWS));
        let notes = run(&text, &options, is_pipe).notes;
        assert_eq!(notes.matches("get the default").count(), 1, "{notes}");
        assert!(notes.contains("line 1002: empty cells in the column consent"), "{notes}");
    }

    let export =
        "_kafka_partition,_kafka_offset,_kafka_timestamp,_kafka_key,consent,n\n0,0,now,,,1\n";
    assert!(run(export, &options, false).error.unwrap().contains("empty or the default"));
}

#[test]
fn the_escapes_of_a_database_are_not_stored_as_text() {
    let schema = avro(r#"{"name":"s","type":["null","string"]},{"name":"b","type":"bytes"}"#);
    let values = stored("s\tb\n\\N\t\\\\x0102\n", &schema).unwrap();
    assert_eq!(values, [r#"{"s":null,"b":{"base64":"AQI="}}"#]);

    let unproven = run("s\tb\nC:\\new\tx\n", &schema.1, false);
    assert!(unproven.error.is_none() && unproven.notes.contains("backslashes stay as they are"));
    let error = stored("s\tb\na\\nb\tx\n\\N\tx\n", &schema).unwrap_err();
    assert!(error.starts_with("line 2: a backslash can be an escape"), "{error}");
}

#[test]
fn thousands_that_only_another_column_shows_get_a_warning() {
    let notes = |text: &str| run(text, &CsvOptions::default(), false).notes;
    assert!(notes("load\tports\n1.5\t80,443\n").contains("`--text ports` keeps a list"));
    assert!(!notes("load\tsum\n1.5\t80,443\n2\t1,250.5\n").contains("keeps a list"));
}

#[test]
fn the_schema_of_a_key_converts_its_times() {
    let (_, of_days) = avro(&format!(r#"{{"name":"d","type":{DATE}}}"#));
    let (_, scalar) = encoder(Format::Avro, DATE);
    let key_row = |options: &CsvOptions, key_options: &CsvOptions, cell: &str| {
        let options = CsvOptions { key_schema: key_options.schema.clone(), ..options.clone() };
        let mut collected = Collected::default();
        read(Source::Bytes(format!("d\n{cell}\n").as_bytes()), &options, &mut collected)
            .map_err(|error| error.message)?;
        let entry = collected.entries.remove(0);
        Ok::<_, String>(String::from_utf8(entry.whole_row.unwrap_or(entry.bytes)).unwrap())
    };

    let day = r#"{"d":"2026-01-31"}"#;
    for of_values in [&of_days, &CsvOptions::default()] {
        assert_eq!(key_row(of_values, &of_days, "20260131").unwrap(), day);
        assert!(key_row(of_values, &of_days, "46053").unwrap_err().contains("several times"));
    }
    assert_eq!(key_row(&of_days, &scalar, "20260131").unwrap(), day);
    assert_eq!(key_row(&of_days, &scalar, "20484").unwrap(), r#"{"d":20484}"#);
}

#[test]
fn a_cell_that_can_lose_its_type_is_reported() {
    let (_, options) = avro(
        r#"{"name":"s","type":["null","string"]},{"name":"u","type":["null","string","long"]}"#,
    );
    assert!(run("s,u\n\"\",x\n", &options, false).notes.contains("To keep empty text"));
    assert!(!run("s,u\n,x\n", &options, false).notes.contains("To keep empty text"));

    let export = "_kafka_partition,_kafka_offset,_kafka_timestamp,_kafka_key,s,u\n0,0,now,,a,12\n";
    assert!(run(export, &options, false).error.unwrap().contains("12 in the column u can be text"));
}
