use super::{parse, parse_with, payload, quoted, record};
use crate::{Checks, Notation};

const DECIMAL: &str = "{'type':'bytes','logicalType':'decimal','precision':40,'scale':2}";
const DATE: &str = "{'type':'int','logicalType':'date'}";
const MILLIS: &str = "{'type':'long','logicalType':'timestamp-millis'}";

/// A record with the one field `a`, which takes the same bytes as its value.
fn holder(of: &str) -> String {
    record("Holder", &format!("{{'name':'a','type':{of}}}"))
}

fn logical(kind: &str, name: &str) -> String {
    format!("{{'type':'{kind}','logicalType':'{name}'}}")
}

fn fixed(size: usize, rest: &str) -> String {
    format!("{{'type':'fixed','name':'F','size':{size}{rest}}}")
}

#[track_caller]
fn check(of: &str, json: &str, bytes: &[u8]) {
    let schema = parse(&holder(of));
    let json = quoted(&format!("{{'a':{json}}}"));
    assert_eq!(schema.decode(&payload(bytes)).as_ref(), Ok(&json));
    assert_eq!(schema.encode(&[], &json).as_deref(), Ok(bytes), "{json}");
    assert_eq!(schema.validate(&payload(bytes)), Ok(()), "{json}");
    let longer = [bytes, &[0]].concat();
    for wrong in (0..bytes.len()).map(|end| &bytes[..end]).chain([longer.as_slice()]) {
        let error = schema.decode(&payload(wrong)).unwrap_err();
        assert_eq!(schema.validate(&payload(wrong)), Err(error), "{json}");
    }
}

#[test]
fn all_types_have_the_bytes_of_the_specification() {
    check("'null'", "null", b"");
    check("'boolean'", "true", b"\x01");
    check("'int'", "-2147483648", b"\xff\xff\xff\xff\x0f");
    check("'long'", "9223372036854775807", b"\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01");
    check("'float'", "0.1", b"\xcd\xcc\xcc\x3d");
    check("'float'", "'NaN'", b"\0\0\xc0\x7f");
    check("'double'", "1e300", &1e300_f64.to_le_bytes());
    check("'double'", "'-Infinity'", b"\0\0\0\0\0\0\xf0\xff");
    check("'string'", r"'é\n\u001B'", b"\x08\xc3\xa9\n\x1b");
    check("'bytes'", "{'base64':'/wA='}", b"\x04\xff\0");
    check(&fixed(2, ""), "{'base64':'/wA='}", b"\xff\0");
    check("{'type':'enum','name':'E','symbols':['A','B']}", "'B'", b"\x02");
    check("{'type':'array','items':'int'}", "[1,-1]", b"\x04\x02\x01\0");
    check("{'type':'array','items':'null'}", "[null,null]", b"\x04\0");
    check("{'type':'array','items':'int'}", "[]", b"\0");
    check("{'type':'map','values':'int'}", "{'z':1,'a':2}", b"\x04\x02z\x02\x02a\x04\0");
    check("['null','Holder']", "{'a':{'a':null}}", b"\x02\x02\0");
}

#[test]
fn logical_types_are_readable() {
    check(DECIMAL, "1.28", b"\x04\0\x80");
    check(DECIMAL, "-1.28", b"\x02\x80");
    check(DECIMAL, "-0.01", b"\x02\xff");
    check(DECIMAL, "0.00", b"\x02\0");
    check(DECIMAL, "-184467440737095516.16", b"\x12\xff\0\0\0\0\0\0\0\0");
    check(
        &fixed(12, ",'logicalType':'decimal','precision':9,'scale':4"),
        "0.0001",
        b"\0\0\0\0\0\0\0\0\0\0\0\x01",
    );
    check(&logical("bytes", "big-decimal"), "1.50", b"\x08\x04\0\x96\x04");
    check(&logical("bytes", "big-decimal"), "7e3", b"\x06\x02\x07\x05");
    check(DATE, "'1969-12-31'", b"\x01");
    check(MILLIS, "'1969-12-31T23:59:59.999Z'", b"\x01");
    check(&logical("int", "time-millis"), "'00:00:00.001'", b"\x02");
    check(&logical("long", "local-timestamp-micros"), "'1970-01-01T00:00:00.000001'", b"\x02");
    let least = b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01";
    check(&logical("long", "timestamp-nanos"), "'1677-09-21T00:12:43.145224192Z'", least);
    check(
        &fixed(16, ",'logicalType':'uuid'"),
        "'abababab-abab-abab-abab-abababababab'",
        &[0xab; 16],
    );
    let duration = "{'months':1,'days':2,'milliseconds':256}";
    check(&fixed(12, ",'logicalType':'duration'"), duration, b"\x01\0\0\0\x02\0\0\0\0\x01\0\0");
    // Without a readable form, or with an invalid logical type, the underlying type appears.
    check(MILLIS, "-9223372036854775808", least);
    check(&logical("int", "time-millis"), "-1", b"\x01");
    check(DECIMAL, "{'base64':''}", b"\0");
    check(&logical("long", "date"), "1", b"\x02");
    check(&fixed(1, ",'logicalType':'decimal','precision':3"), "{'base64':'AQ=='}", b"\x01");
}

#[test]
fn the_standard_notation_is_the_json_encoding_of_the_specification() {
    let decimal = "{'type':'bytes','logicalType':'decimal','precision':9,'scale':2}";
    let date = logical("int", "date");
    let union = format!("['null','string',{date},{}]", record("shop.Tag", ""));
    for (of, json, bytes) in [
        (decimal, "'12'", &b"\x0412"[..]),
        ("'bytes'", "'\\u0000ÿ'", b"\x04\x00\xff"),
        (&date, "1", b"\x02"),
        (&union, "null", b"\x00"),
        (&union, "{'string':'a'}", b"\x02\x02a"),
        (&union, "{'int':1}", b"\x04\x02"),
        (&union, "{'shop.Tag':{}}", b"\x06"),
    ] {
        let schema = parse(&format!("{{'type':'array','items':{of}}}"));
        let json = quoted(&format!("[{json}]"));
        let bytes = [b"\x02", bytes, b"\x00"].concat();
        assert_eq!(schema.decode_as(Notation::Standard, &payload(&bytes)).unwrap(), json);
        assert_eq!(schema.encode_as(Notation::Standard, &[], &json).unwrap(), bytes, "{json}");
    }

    let error = parse(decimal).encode_as(Notation::Standard, &[], r#""12.50""#).unwrap_err();
    assert!(error.to_string().contains("without quotes"), "{error}");
}

#[test]
fn a_union_takes_the_type_that_keeps_the_value() {
    check("['double','int','long']", "1", b"\x02\x02");
    check("['double','int','long']", "2147483648", b"\x04\x80\x80\x80\x80\x10");
    check("['float','double']", "0.1", b"\0\xcd\xcc\xcc\x3d");
    check(
        "['float','double']",
        "0.123456789",
        &[&[2], 0.123456789_f64.to_le_bytes().as_slice()].concat(),
    );
    check("['bytes','string']", "'x'", b"\x02\x02x");
    check(&format!("[{DATE},'long','string']"), "1", b"\x02\x02");
    check(&format!("[{DATE},'long','string']"), "'x'", b"\x04\x02x");
    let events = [("A", "int"), ("B", "string")]
        .map(|(name, of)| record(name, &format!("{{'name':'x','type':'{of}'}}")));
    check(&format!("[{}]", events.join(",")), "{'x':''}", b"\x02\0");
}

#[test]
fn an_ambiguous_value_carries_the_name_of_its_type_and_needs_it() {
    let [paid, refunded] =
        ["Paid", "shop.Refunded"].map(|name| record(name, "{'name':'order','type':'int'}"));
    let events = format!("[{paid},{refunded}]");
    check(&events, "{'Paid':{'order':1}}", b"\0\x02");
    check(&events, "{'shop.Refunded':{'order':1}}", b"\x02\x02");
    let error = parse(&events).encode(&[], r#"{"order":1}"#).unwrap_err().to_string();
    assert!(
        error.starts_with("the value fits both record Paid and record shop.Refunded"),
        "{error}"
    );
    check("['int','long']", "{'long':1}", b"\x02\x02");
    let texts = "['string',{'type':'enum','name':'E','symbols':['A']}]";
    check(texts, "{'E':'A'}", b"\x02\0");
    check(texts, "{'string':'A'}", b"\0\x02A");
    check(texts, "'B'", b"\0\x02B");
    check("['int',{'type':'map','values':'int'}]", "{'map':{'int':1}}", b"\x02\x02\x06int\x02\0");
}

#[test]
fn the_encoder_accepts_other_spellings() {
    let cases: [(&str, &str, &[u8]); 11] = [
        ("['null','int','long']", "{'a':{'long':1}}", b"\x04\x02"),
        ("['null','float']", "{'a':2}", b"\x02\0\0\0\x40"),
        ("'bytes'", r"{'a':'\u00ff'}", b"\x02\xff"),
        (DECIMAL, "{'a':'1.2'}", b"\x02\x78"),
        (DECIMAL, "{'a':1.2000e0}", b"\x02\x78"),
        (DECIMAL, "{'a':1}", b"\x02\x64"),
        (MILLIS, "{'a':'1970-01-01T01:00:00+01:00'}", b"\0"),
        (MILLIS, "\u{feff}{ 'a': 1 }\r\n", b"\x02"),
        // Defaults have the form of the underlying type.
        (&format!("{DECIMAL},'default':'1'"), "{}", b"\x021"),
        ("['null','int'],'default':1", "{}", b"\x02\x02"),
        (&(record("I", "{'name':'x','type':'int','default':3}") + ",'default':{}"), "{}", b"\x06"),
    ];
    for (of, json, bytes) in cases {
        assert_eq!(parse(&holder(of)).encode(&[], &quoted(json)).as_deref(), Ok(bytes), "{json}");
    }
}

#[test]
fn the_encoder_names_the_path_of_a_wrong_field() {
    let item = record("Item", "{'name':'count','type':'int'}");
    let items = format!("['null',{{'type':'array','items':{item}}}]");
    let events = format!("[{item},{}]", record("Other", ""));
    for (of, json, message) in [
        (items.as_str(), "[{'count':1},{'count':'2'}]", "a[1].count: expected int, found '2'"),
        (&items, "[{'count':2147483648}]", "a[0].count: expected int, found 2147483648"),
        (&items, "[{'count':1.5}]", "a[0].count: expected int, found 1.5"),
        (&items, "[{'cuont':1}]", "a[0].cuont: the schema has no such field"),
        (&items, "[{}]", "a[0].count: the field is missing, and has no default"),
        (&items, "7", "a: expected null or array, found 7"),
        (
            &events,
            "{'count':null}",
            "a: the value fits no type of the union record Item or record Other; to select",
        ),
        (&events, "{'Item':{'count':null}}", "a.count: expected int, found null"),
        ("'float'", "1e39", "a: expected float, found 1e39"),
        ("'bytes'", "'€'", "a: expected bytes as in {'base64':"),
        (&fixed(2, ""), "{'base64':'AQ=='}", "a: expected 2 bytes, found 1"),
        (
            "{'type':'enum','name':'E','symbols':['A','B']}",
            "'a'",
            "a: the enum has no symbol `a`, only A, B",
        ),
        (DECIMAL, "0.125", "a: the decimal allows 2 digits after the point"),
        (DECIMAL, "1e38", "a: the decimal allows 38 digits before the point"),
        (DECIMAL, "'1,5'", "a: expected a decimal number, found '1,5'"),
        (DATE, "'31.01.2026'", "a: expected a date such as"),
        (MILLIS, "'2026-01-31T12:00:00'", "a: expected a timestamp with a zone"),
        (
            MILLIS,
            "'2026-01-31T12:00:00.0001Z'",
            "a: '2026-01-31T12:00:00.0001Z' has more than 3 digits",
        ),
        (&logical("string", "uuid"), "'7'", "a: expected a UUID"),
    ] {
        let error =
            parse(&holder(of)).encode(&[], &quoted(&format!("{{'a':{json}}}"))).unwrap_err();
        assert!(error.to_string().starts_with(&quoted(message)), "{json}: {error}");
    }
    let stored = parse_with(&holder("'int','default':null"), &[], Checks::None).unwrap();
    let message = "a: the field is missing, and its default is invalid: expected int, found null";
    assert_eq!(stored.encode(&[], "{}").unwrap_err().to_string(), message);
}

#[test]
fn invalid_bytes_have_path_and_cause() {
    let array = "{'type':'array','items':'boolean'}";
    let cases: [(&str, &[u8], &str); 9] = [
        (array, b"\x04\0\x02\0", "a[1]: a boolean is 2, not 0 or 1"),
        (array, b"\x01\x04\0\0", "a: a block of an array or map does not have its stated size"),
        ("{'type':'map','values':'string'}", b"\x02\x02k\x02\xff\0", "a.k: a string is not UTF-8"),
        ("'string'", b"\x01", "a: a length is -1"),
        ("'bytes'", b"\xfe\xff\xff\xff\x0f", "a: the bytes end inside the value"),
        ("'int'", b"\x80\x80\x80\x80\x10", "a: 2147483648 is too large for an int"),
        ("'long'", &[0xff; 11], "a: a number has more than 64 bits"),
        ("['null','int']", b"\x04", "a: the union has no type with the index 2"),
        (
            "{'type':'enum','name':'E','symbols':['A']}",
            b"\x01",
            "a: the enum has no symbol with the index -1",
        ),
    ];
    for (of, bytes, message) in cases {
        let schema = parse(&holder(of));
        assert_eq!(schema.decode(&payload(bytes)).unwrap_err().to_string(), message);
        assert_eq!(schema.validate(&payload(bytes)).unwrap_err().to_string(), message);
    }
}

#[test]
fn arrays_can_have_several_blocks_with_sizes() {
    let schema = parse("{'type':'array','items':'int'}");
    let bytes = b"\x03\x04\x02\x04\x02\x06\0";
    assert_eq!(schema.decode(&payload(bytes)).unwrap(), "[1,2,3]");
    assert_eq!(schema.validate(&payload(bytes)), Ok(()));
}

#[test]
fn a_payload_of_the_schema_bytes_has_no_length() {
    let schema = parse("'bytes'");
    let json = r#"{"base64":"/wA="}"#;
    assert_eq!(schema.decode(&payload(b"\xff\0")).unwrap(), json);
    assert_eq!(schema.encode(&[], json).unwrap(), b"\xff\0");
    assert_eq!(schema.validate(&payload(b"\xff\0")), Ok(()));
}
