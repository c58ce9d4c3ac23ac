//! Values of each format as columns, and their evolution.

use chronik_schema::Format::{Avro, Json, Protobuf};

use super::*;

fn avro(fields: &str) -> String {
    format!(r#"{{"type":"record","name":"R","fields":[{fields}]}}"#)
}

/// A table with one round for each schema and value.
fn evolved(format: Format, versions: &[(&str, &str)]) -> Table {
    let mut table = Table::new(TableMode::Append);
    for (schema, value) in versions {
        let schema = match format {
            Avro => avro(schema),
            Protobuf => format!(
                "syntax = 'proto3'; import 'google/protobuf/timestamp.proto'; message M {{ {schema} }}"
            ),
            Json => (*schema).to_owned(),
        };
        let value = table.registry.encode(format, &schema, value);
        table.add(&[value]);
    }
    table
}

#[test]
fn plain_json_gets_a_column_for_each_field_and_type() {
    let mut table = Table::new(TableMode::Append);
    table.add(&[
        r#"{"id":12,"ID":"x","a.\"b":{"c":[1]},"_pos":true}"#,
        r#"{"id":12.5,"none":null}"#,
        r#"{"id":9007199254740993}"#,
        r#"{"id":"\u00e4"}"#,
        "[1]",
        "7",
    ]);
    let expected = "id decimal(38, 9), id__string string, id_2 string, a__b string, _pos_2 boolean, value string, value__double double";
    assert_eq!(table.columns(), expected);
    let rows = [
        r#"id=12.000000000 id_2="x" a__b="{"c":[1]}" _pos_2=true"#,
        "id=12.500000000",
        "id=9007199254740993.000000000",
        r#"id__string="ä""#,
        r#"value="[1]""#,
        "value__double=7.0",
    ];
    assert_eq!(table.texts(), rows);
}

#[test]
fn a_value_that_does_not_fit_keeps_its_bytes_and_leaves_no_column() {
    let mut table = Table::new(TableMode::Append);
    let mut cut = table.registry.encode(
        Avro,
        &avro(r#"{"name":"a","type":"int"},{"name":"b","type":"string"}"#),
        r#"{"a":1,"b":"text"}"#,
    );
    cut.pop();
    let bomb = avro(r#"{"name":"c","type":{"type":"array","items":"null"}}"#);
    let mut nulls = table.registry.encode(Avro, &bomb, r#"{"c":[]}"#);
    nulls.splice(5.., [0xfe, 0xff, 0xff, 0xff, 0x7f, 0]);
    let values =
        [cut, nulls, vec![0, 0, 0, 0, 9], br#"{"d":1,"e":"#.to_vec(), vec![0xff], Vec::new()];
    table.add(&values);
    assert_eq!(table.columns(), "");
    for (row, value) in table.rows().iter().zip(values) {
        assert_eq!(text(row, |name| name == "_kafka_value"), format!("_kafka_value={value:?}"));
        assert_ne!(text(row, |name| name == "_kafka_error"), "");
    }
    table.add(&[r#"{"f0":1,"f0":2}"#]);
    assert!(table.texts()[6].contains("the field f0 occurs twice"), "{:?}", table.texts());
}

/// A JSON object with `id`, and this number of further fields.
fn wide(prefix: &str, fields: usize) -> String {
    let further: String = (0..fields).map(|index| format!(r#","{prefix}{index}":1"#)).collect();
    format!(r#"{{"id":1{further}}}"#)
}

#[test]
fn a_record_with_too_many_new_fields_adds_none_and_keeps_its_known_ones() {
    for earlier in [vec![], vec![r#"{"id":0}"#]] {
        let mut table = Table::new(TableMode::Append);
        earlier.iter().for_each(|value| table.add(&[value]));
        table.add(&[wide("f", 250)]);
        table.add(&[r#"{"id":2,"real":"x"}"#]);

        let texts = table.texts();
        assert_eq!(table.state().columns.describe().len(), 8 + 3);
        assert_eq!(texts.last().unwrap(), r#"id=2.0 real="x""#);
        assert!(texts[earlier.len()].ends_with(r#""f248":1,"f249":1}""#), "{texts:?}");
        assert_eq!(texts[earlier.len()].starts_with("id=1.0 "), !earlier.is_empty());
        assert_eq!(
            (table.findings(&[]).errors, table.fallbacks()),
            (None, vec!["_kafka_other 1".to_owned()])
        );
    }
}

#[test]
fn a_table_at_its_limit_keeps_further_fields_as_json() {
    let mut table = Table::new(TableMode::Append);
    table.add(&[wide("a", 150), wide("b", 49), r#"{"id":3,"late":{"x": [1]}}"#.to_owned()]);
    assert_eq!(table.state().columns.describe().len(), 8 + 200 + 1);
    assert_eq!(table.texts()[2], r#"id=3.0 _kafka_other="{"late":{"x": [1]}}""#);
}

#[test]
fn avro_is_widened_and_renamed() {
    let decimal = |precision| {
        format!(
            r#"{{"name":"d","type":{{"type":"bytes","logicalType":"decimal","precision":{precision},"scale":2}}}}"#
        )
    };
    let table = evolved(
        Avro,
        &[
            (
                &format!(
                    r#"{{"name":"n","type":"int"}},{{"name":"f","type":"float"}},{}"#,
                    decimal(4)
                ),
                r#"{"n":1,"f":0.5,"d":-1.25}"#,
            ),
            (
                &format!(
                    r#"{{"name":"m","aliases":["n"],"type":"long"}},{{"name":"f","type":"double"}},{}"#,
                    decimal(30)
                ),
                r#"{"m":5000000000,"f":0.1,"d":-12345678901234567890.12}"#,
            ),
            (
                r#"{"name":"m","type":"double"},{"name":"later","type":["null","string"]}"#,
                r#"{"m":1.5,"later":null}"#,
            ),
        ],
    );
    assert_eq!(table.columns(), "n double, f double, d decimal(30, 2), later string");
    assert_eq!(
        table.texts(),
        ["n=1.0 f=0.5 d=-1.25", "n=5000000000.0 f=0.1 d=-12345678901234567890.12", "n=1.5"]
    );
}

#[test]
fn an_alias_finds_older_records_unless_another_field_has_its_name() {
    let old = r#"{"name":"n","type":"int"}"#;
    let new = r#"{"name":"m","aliases":["n"],"type":"int"}"#;
    assert_eq!(evolved(Avro, &[(new, r#"{"m":1}"#), (old, r#"{"n":2}"#)]).texts(), ["m=1", "m=2"]);
    assert_eq!(
        evolved(Avro, &[(&format!("{new},{old}"), r#"{"m":1,"n":2}"#)]).texts(),
        ["m=1 n=2"]
    );
}

#[test]
fn avro_has_structs_lists_and_maps_and_recursion_is_text() {
    let fields = r#"{"name":"l","type":{"type":"array","items":["null",{"type":"map","values":{"type":"array","items":["null","int"]}}]}},
        {"name":"u","type":["null","string","long"]},{"name":"r","type":["null","R"]},
        {"name":"t","type":{"type":"long","connect.name":"io.debezium.time.MicroTimestamp"}},
        {"name":"w","type":{"type":"long","logicalType":"timestamp-millis"}}"#;
    let value = r#"{"l":[{"a":[1,null],"b":[]},null,{}],"u":7,"r":{"l":[],"u":null,"r":null,"t":0,"w":0},"t":0,"w":9000000000000000000}"#;
    let table = evolved(Avro, &[(fields, value)]);
    let columns = "l list<map<string, list<int>>>, u struct<string: string, long: long>, r string, t timestamp, w timestamptz, w__long long";
    assert_eq!(table.columns(), columns);
    let row = &table.texts()[0];
    assert!(
        row.starts_with(
            r#"l=[{"a" -> [1, null], "b" -> []}, null, {}] u={string: null, long: 7} r="{"l":[],"#
        ),
        "{row}"
    );
    assert!(row.ends_with("w__long=9000000000000000000"), "{row}");
}

#[test]
fn a_new_avro_field_with_the_former_name_of_another_has_its_own_column() {
    let name = r#"{"name":"name","type":"int"}"#;
    let login = r#"{"name":"login","type":["null","int"]}"#;
    let renamed = (r#"{"name":"login","type":"int","aliases":["name"]}"#, r#"{"login":2}"#);
    let both = format!("{name},{login}");
    let table = evolved(
        Avro,
        &[(name, r#"{"name":1}"#), renamed, (&both, r#"{"name":3,"login":null}"#), renamed],
    );
    assert_eq!(table.texts(), ["name=1", "name=2", "name_2=3", "name=2"]);
    let back = (r#"{"name":"name","type":"int","aliases":["login"]}"#, r#"{"name":1}"#);
    let table = evolved(Avro, &[back, renamed, back, (&both, r#"{"name":3,"login":4}"#)]);
    assert_eq!(table.texts()[3], "name=3 login=4");
}

#[test]
fn names_of_readers_and_of_partition_fields_get_a_number() {
    let mut table = Table::new(TableMode::Append);
    table.add(&[r#"{"__filename":true,"_kafka_day":true}"#]);
    assert_eq!(table.columns(), "__filename_2 boolean, _kafka_day_2 boolean");
}

#[test]
fn avro_containers_of_only_nulls_are_text() {
    let fields = r#"{"name":"l","type":{"type":"array","items":"null"}},{"name":"m","type":{"type":"map","values":["null"]}}"#;
    let table = evolved(Avro, &[(fields, r#"{"l":[null],"m":{}}"#)]);
    assert_eq!(table.texts(), [r#"l="[null]" m="{}""#]);
}

#[test]
fn protobuf_fields_follow_their_numbers() {
    let mut table = evolved(
        Protobuf,
        &[
            (
                "int32 a = 1; uint64 u = 2; map<int32, string> m = 3; google.protobuf.Timestamp t = 4; oneof o { bool x = 5; M y = 6; }",
                r#"{"u":18446744073709551615,"m":{"1":"v"}}"#,
            ),
            ("int32 b = 1; string a = 7;", r#"{"b":2,"a":"new"}"#),
        ],
    );
    assert_eq!(
        table.columns(),
        "a int, u decimal(20, 0), m map<long, string>, t timestamptz, x boolean, y string, a_2 string"
    );
    table.add(&[[0, 0, 0, 0, 1, 0, 8, 3, 72, 1]]);
    let texts = table.texts();
    assert!(
        texts[0].starts_with("a=0 u=18446744073709551615") && texts[0].ends_with(r#"m={1 -> "v"}"#),
        "{texts:?}"
    );
    assert_eq!(
        texts[1..],
        [r#"a=2 a_2="new""#, r#"a=3 a_2="" _kafka_error="the message M has no field 9""#]
    );
}

#[test]
fn a_table_starts_with_the_protobuf_message_of_its_records() {
    // The order follows the customer, or is nested in it.
    for (text, message) in [
        ("message Customer { string id = 1; } MESSAGES", &[1][..]),
        ("message Customer { string id = 1; MESSAGES }", &[0, 0]),
    ] {
        let [old, latest] = [
            "message Order { int64 id = 1; }",
            "message Line { bool gift = 1; } message Order { int64 id = 1; string note = 2; }",
        ]
        .map(|messages| {
            let text = format!("syntax = 'proto3'; {}", text.replace("MESSAGES", messages));
            Schema::parse(Protobuf, &text, &[], Checks::New).unwrap()
        });
        let value = [
            SchemaId::Id(0).to_bytes(Protobuf, message),
            old.encode(message, r#"{"id":7}"#).unwrap(),
        ]
        .concat();
        let mut table = Table {
            latest: Some(latest),
            registry: Registry(vec![old]),
            ..Table::new(TableMode::Append)
        };
        table.add(&[value]);
        assert_eq!(table.columns(), "id long, note string");
    }
}

#[test]
fn json_schema_gives_types_and_other_values_keep_theirs() {
    let schema = r##"{"type":"object","properties":{"z":{"type":"integer"},"at":{"type":"string","format":"date-time"},"self":{"$ref":"#"},
        "o":{"oneOf":[{"type":"null"},{"properties":{"l":{"type":"array","items":{"type":"number"}}}}]}}}"##;
    let mut table = evolved(Json, &[(schema, r#"{"z":1,"o":{"l":[1,2.5],"more":true}}"#)]);
    table.add(&[[&[0; 5][..], br#"{"z":"x","at":"never","o":{"l":["y"]}}"#].concat()]);
    let columns = "z long, z__string string, at timestamptz, at__string string, self string, o struct<l: list<double>, l__json: string, more: boolean>";
    assert_eq!(table.columns(), columns);
    assert_eq!(table.texts()[0], "z=1 o={l: [1.0, 2.5], more: true}");
}

#[test]
fn a_json_schema_has_the_properties_of_those_that_it_extends() {
    let schema = r##"{"$defs":{"base":{"properties":{"z":{"type":"integer"},"at":{"type":"string","format":"date-time"},"n":{"minimum":0},
        "o":{"properties":{"b":{"type":"string"}}}}}},
        "allOf":[{"$ref":"#/$defs/base"},{"properties":{"z":{"minimum":0},"n":{"type":"integer"}}},{"required":["z"]}],
        "properties":{"own":{"allOf":[{"minimum":0},{"type":"integer"}]},"o":{"properties":{"a":{"type":"integer"}}}}}"##;
    let table = evolved(Json, &[(schema, r#"{"z":1}"#)]);
    assert_eq!(
        table.columns(),
        "z long, at timestamptz, n long, o struct<b: string, a: long>, own long"
    );
}

#[test]
fn an_empty_list_whose_items_bring_their_type_is_no_error() {
    let schema = "syntax = 'proto3'; import 'confluent/type/decimal.proto';
        message M { int32 id = 1; repeated confluent.type.Decimal rates = 2; map<string, confluent.type.Decimal> named = 3; }";
    let mut table = Table::new(TableMode::Append);
    let value = table.registry.encode(Protobuf, schema, r#"{"id":1}"#);
    table.add(&[value]);
    assert_eq!(table.texts(), ["id=1 rates=[] named={}"]);
}

#[test]
fn change_events_replace_and_remove_the_row_of_their_key() {
    let mut table = Table::new(TableMode::Debezium);
    table.add(&[r#"{"op":"r","after":{"n":1}}"#, r#"{"before":{"n":1},"op":"u","after":{"n":2}}"#]);
    assert_eq!(table.texts(), ["n=2.0"]);
    let price = r#"{"field":"price","type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}}"#;
    let schema = format!(
        r#"{{"type":"struct","fields":[{{"field":"after","type":"struct","fields":[{price}]}}]}}"#
    );
    table.add(&[format!(
        r#"{{"schema":{schema},"payload":{{"op":"c","after":{{"price":"BOI="}}}}}}"#
    )]);
    assert_eq!(table.texts(), ["price=12.50"]);
    table.add(&[r#"{"op":"m"}"#]);
    assert!(table.texts().concat().contains("has no row") && table.pointer.rows == 1);
    table.add(&[r#"{"op":"d","after":null}"#]);
    assert_eq!(table.pointer.files, 0);
}

#[test]
fn the_fields_of_change_events_follow_their_names() {
    let mut table = Table::new(TableMode::Debezium);
    for fields in ["int32 discount = 1; int32 price = 2;", "int32 price = 1;"] {
        let schema = format!(
            "syntax = 'proto3'; message E {{ V after = 1; string op = 2; message V {{ {fields} }} }}"
        );
        let value = table.registry.encode(Protobuf, &schema, r#"{"op":"u","after":{"price":7}}"#);
        table.add(&[value]);
    }
    assert_eq!(table.texts(), ["price=7"]);
}

#[test]
fn an_export_has_the_columns_of_its_first_pass() {
    let mut export =
        Export::new(Decoder::new(Columns::default(), RowSettings::default(), None).unwrap());
    let add = |export: &mut Export<Vec<u8>>| {
        for value in [&br#"{"a":1}"#[..], br#"{"b":true}"#] {
            let record = Record {
                value: Some(value),
                headers: &[(b"h", None), (b"\xff", Some(b"v"))],
                timestamp: -1,
                ..Record::default()
            };
            assert!(!export.add(&record, &mut Registry::default()).unwrap());
        }
    };
    add(&mut export);
    export.write_to(Vec::new()).unwrap();
    add(&mut export);
    let file = SerializedFileReader::new(Bytes::from(export.finish().unwrap())).unwrap();
    let rows: Vec<_> =
        file.get_row_iter(None).unwrap().map(|row| text(&row.unwrap(), |_| true)).collect();
    let rest = "_kafka_partition=0 _kafka_offset=0 _kafka_headers=[{key: \"h\", value: null}, {key: \"\u{fffd}\", value: [118]}]";
    assert_eq!(rows, [format!("a=1.0 {rest}"), format!("b=true {rest}")]);
}
