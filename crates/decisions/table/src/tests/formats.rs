//! `table.value.format`, the envelope of Kafka Connect, and the findings for rows that fall back.

use super::*;
use crate::survey::ErrorCause;

const PRICE: &str = r#"{"field":"price","type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}}"#;
const VARIABLE: &str =
    r#"{"field":"n","type":"struct","name":"io.debezium.data.VariableScaleDecimal"}"#;

pub(super) fn envelope(fields: &str, payload: &str) -> String {
    format!(r#"{{"schema":{{"type":"struct","fields":[{fields}]}},"payload":{payload}}}"#)
}

fn with_format(format: &str) -> Table {
    Table {
        value_format: TableValueFormat::parse(format).unwrap(),
        ..Table::new(TableMode::Append)
    }
}

#[test]
fn an_envelope_gives_typed_columns() {
    let value = envelope(
        &format!(r#"{PRICE},{{"field":"payload","type":"int32"}}"#),
        r#"{"price":"BOI=","payload":1}"#,
    );
    for (format, others) in
        [("auto", "payload_payload int, schema string, payload string"), ("json", "payload int")]
    {
        let mut table = with_format(format);
        table.add(&[&value]);
        assert_eq!(table.columns(), format!("price decimal(38, 2), {others}"));
        assert!(table.texts()[0].starts_with("price=12.50 "));
        assert_eq!(table.findings(&[]), Findings::default());
    }
}

#[test]
fn the_logical_types_of_debezium_are_typed() {
    let named = |of: &str, name: &str| format!(r#""type":"{of}","name":"io.debezium.{name}""#);
    let decimal = |parameters: &str| {
        format!(
            r#""type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{{{parameters}}}"#
        )
    };
    for (schema, value, row) in [
        (
            named("struct", "data.VariableScaleDecimal"),
            r#"{"scale":2,"value":"BOI="}"#,
            "12.500000000",
        ),
        (named("string", "time.IsoDate"), r#""2019-07-09Z""#, "2019-07-09"),
        (
            named("string", "time.IsoTimestamp"),
            r#""2019-07-09T02:28:57.123456Z""#,
            "2019-07-09 02:28:57.123456",
        ),
        (decimal(r#""scale":"2","connect.decimal.precision":"50""#), r#""BOI=""#, "12.50"),
        (decimal(r#""scale":"-2""#), r#""BOI=""#, "125000.0"),
        (r#""type":"double""#.to_owned(), r#""-Infinity""#, "-inf"),
        (
            r#""type":"map","keys":{"type":"int32"},"values":{"type":"boolean"}"#.to_owned(),
            "[[1,true]]",
            "{1 -> true}",
        ),
    ] {
        let mut table = with_format("json");
        table.add(&[envelope(
            &format!(r#"{{"field":"f",{schema}}}"#),
            &format!(r#"{{"f":{value}}}"#),
        )]);
        assert!(table.texts()[0].starts_with(&format!("f={row}")), "{schema}: {:?}", table.texts());
        assert!(!table.columns().contains("__"), "{}", table.columns());
    }
}

#[test]
fn earlier_rows_and_columns_without_types_stay_and_are_findings() {
    let mut table = with_format("auto");
    table.add(&[r#"{"schema":{},"payload":{},"n":[]}"#]);
    table.add(&[envelope(VARIABLE, r#"{"n":{"scale":2,"value":"BOI="}}"#)]);

    assert_eq!(table.columns(), "schema string, payload string, n string");
    assert!(table.texts()[1].ends_with(r#"n="12.50""#));
    assert_eq!(table.fallbacks(), ["n 2", "payload 1"]);
    assert_eq!(table.findings(&["n", "payload"]), Findings::default());
}

#[test]
fn text_bytes_and_protobuf_need_no_schema_id() {
    let schema = "syntax = 'proto3'; message A { int32 a = 1; } message B { int64 b = 1; }";
    for (format, row) in [
        ("text", "value=\"\u{8}A\""),
        ("binary", "value=[8, 65]"),
        ("protobuf", "a=65"),
        ("protobuf:B", "b=65"),
    ] {
        let latest = Schema::parse(Format::Protobuf, schema, &[], Checks::New).ok();
        let mut table = Table { latest, ..with_format(format) };
        table.add(&[[8, 65]]);
        assert_eq!(table.texts(), [row]);
        assert!(!table.columns().contains(','));
    }

    let settings =
        RowSettings { value_format: TableValueFormat::Protobuf(None), ..RowSettings::default() };
    assert!(matches!(
        Decoder::new(Columns::default(), settings, None),
        Err(Error::NoProtobufSchema)
    ));
}

#[test]
fn a_finding_ends_with_its_rows() {
    let mut table = Table::new(TableMode::Latest);
    let keys = [[0], [1], [2], [3], [4]];
    let write = |table: &mut Table, values: &[&[u8]]| {
        let records = keys.iter().zip(values).rev().map(|(key, value)| Record {
            key: Some(key),
            value: Some(value),
            ..Record::default()
        });
        table.round(&records.collect::<Vec<_>>(), None);
    };

    write(&mut table, &[b"a line", b"another", b"\xff", b"true", b"1"]);
    let errors = table.findings(&[]).errors.unwrap();
    assert_eq!((errors.rows, errors.percent, errors.cause), (3, 60.0, ErrorCause::NotJson));
    assert!(errors.is_majority);
    assert_eq!(table.fallbacks(), ["value__boolean 1"]);

    write(&mut table, &[&b"1"[..]; 4]);
    assert_eq!(table.findings(&[]), Findings::default());
}

#[test]
fn a_split_inside_a_list_counts_each_row_once() {
    let mut table = with_format("auto");
    let schema =
        r#"{"properties":{"l":{"type":"array","items":{"properties":{"n":{"type":"integer"}}}}}}"#;
    table.latest = Schema::parse(Format::Json, schema, &[], Checks::New).ok();
    table.add(&[r#"{"l":[{"n":1},{"n":"a"},{"n":"b"}]}"#, r#"{"l":[{"n":1}]}"#, "{}"]);
    assert_eq!(table.fallbacks(), ["l.n__string 1"]);
}

#[test]
fn the_migration_finds_numbers_as_text_without_a_new_record() {
    let latest =
        Schema::parse(Format::Json, r#"{"properties":{"n":{},"any":{}}}"#, &[], Checks::New).ok();
    let mut table = Table { latest, ..with_format("auto") };
    table.add(&[r#"{"n":9.5,"any":1}"#, r#"{"n":100,"any":[]}"#]);
    table.name_as_format_1();
    table.commit(table.state(), Changes::default(), table.namer());
    assert_eq!(table.fallbacks(), ["n 2"]);
}
