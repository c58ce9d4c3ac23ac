use chronik_schema::{Checks, Format, Schema};

use super::*;

#[derive(Default)]
pub(super) struct Collected {
    pub entries: Vec<Entry>,
    notes: Vec<String>,
}

impl Recipient for Collected {
    fn take(&mut self, entry: Entry, _: bool) -> bool {
        self.entries.push(entry);
        true
    }

    fn note(&mut self, text: String) {
        self.notes.push(text);
    }
}

/// The values, or the error with its remedy.
fn load(bytes: impl AsRef<[u8]>, layout: &Layout) -> Result<Vec<String>, String> {
    let mut collected = Collected::default();
    if let Err(error) = read(Source::Bytes(bytes.as_ref()), layout, &mut collected) {
        assert!(collected.entries.is_empty(), "records precede the error {error:?}");
        return Err(format!("{} | {}", error.message, error.help.unwrap_or_default()));
    }
    Ok(collected.entries.into_iter().map(|entry| String::from_utf8(entry.bytes).unwrap()).collect())
}

fn csv() -> Layout {
    Layout::Csv(CsvOptions::default())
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
    assert_eq!(load(&western, &Layout::Csv(options)).unwrap(), ORDERS);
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
    let first = |text: &str, options| load(text, &Layout::Csv(options)).unwrap().remove(0);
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

#[test]
fn a_schema_decides_the_types_and_the_empty_cells() {
    let text = r#"{"type":"record","name":"r","fields":[{"name":"id","type":"string"},{"name":"note","type":"string"},
        {"name":"city","type":["null","string"],"default":null},{"name":"tags","type":{"type":"array","items":"int"}}]}"#;
    let schema = Schema::parse(Format::Avro, text, &[], Checks::New).unwrap();
    let encoder = chronik_registry_client::Encoder::new(schema.clone(), None).unwrap();
    let options = CsvOptions { fields: SchemaFields::of(&encoder), ..CsvOptions::default() };

    let values = load("id,note,city,tags\n7,,,\"[1, 2]\"\n", &Layout::Csv(options)).unwrap();

    assert_eq!(values, [r#"{"id":"7","note":"","tags":[1,2]}"#]);
    schema.encode(&[], &values[0]).unwrap();
}

#[test]
fn json_values_keep_their_numbers_and_their_order() {
    let expected = [r#"{"b":1.50,"a":9007199254740993}"#, r#"{"c":"x y"}"#];
    let objects = "{\n  \"b\": 1.50,\n  \"a\": 9007199254740993\n}\n{\"c\": \"x y\"}\n";
    let array = format!("\u{feff} [{}]", objects.replace("}\n{", "},\n{"));
    assert_eq!(load(objects, &Layout::Json).unwrap(), expected);
    assert_eq!(load(objects, &Layout::Detected).unwrap(), expected);
    assert_eq!(load(&array, &Layout::Json).unwrap(), expected);

    assert_eq!(load(format!("\r\n{objects}"), &Layout::Detected).unwrap(), expected);
    assert!(
        load("{\n \"a\": 1,\n}\n", &Layout::Detected)
            .unwrap_err()
            .starts_with("line 3: invalid JSON")
    );
    assert!(load(b"{\n \"a\": \"\xfc\"\n}\n", &Layout::Detected).unwrap_err().contains("UTF-8"));
    assert!(load(&array, &Layout::Detected).unwrap_err().contains("--input json"));
    assert!(load("[1,\n2,\n]", &Layout::Json).unwrap_err().starts_with("line 3: invalid JSON"));
    assert!(load("[1]\n\n{", &Layout::JsonLines).unwrap_err().starts_with("line 3: invalid JSON"));
    assert_eq!(load("[1]\n\n[2]", &Layout::JsonLines).unwrap(), ["[1]", "[2]"]);
}

#[test]
fn lines_that_only_begin_like_json_stay_lines() {
    for text in
        ["{\"cut\":\nno JSON\n", "[INFO] started\n{}\n", "{\"a\":1}\n{\"a\":2}\n", "[1]\n[2]\n"]
    {
        assert_eq!(load(text, &Layout::Detected).unwrap(), Vec::from_iter(text.lines()));
    }
    assert_eq!(load("a\r\n\nb", &Layout::Whole).unwrap(), ["a\r\n\nb"]);
}
