//! Texts, their errors, and references.

use super::{check, parse, parse_with, rows};
use crate::{Checks, ErrorKind};

fn error(text: &str) -> String {
    parse_with(text, &[], Checks::New).unwrap_err().to_string()
}

#[test]
fn a_schema_is_the_same_however_it_is_saved() {
    let plain = parse("{'title':'Zoë','type':'number','maximum':1e3}");
    assert_eq!(plain.canonical(), r#"{"title":"Zoë","type":"number","maximum":1E+3}"#);
    assert_eq!(plain.normalized(), r#"{"maximum":1E+3,"title":"Zoë","type":"number"}"#);
    assert_eq!(plain.record_name(&[]).as_deref(), Some("Zoë"));
    let windows =
        "\u{feff}{\r\n\t'title': 'Zo\\u00eb',\r\n\t'type': 'number',\r\n\t'maximum': 1E3\r\n}\r\n";
    assert_eq!(parse(windows).canonical(), plain.canonical());
    assert!(parse("{'type':'number','maximum':1e3,'title':'Zoë'}").is_equivalent(&plain));
    assert!(!parse("{'type':'number','maximum':2e3,'title':'Zoë'}").is_equivalent(&plain));
}

#[test]
fn mistakes_have_a_line_and_a_cause() {
    let table = r"
        {~// id~} | line 2: JSON allows no comments
        {~'type':'string',~} | line 2: JSON allows no comma before `}`
        'string' | line 1: a schema is an object, true or false
        {~'type':'record'} | line 2: `type` must be array, boolean,
        {'properties':{~'a':{},~'b':'string'}} | line 3: `properties` must be an object whose values are schemas
        {'properties':{'a':{~'required':true}}} | line 2: `required` must be an array of property names; found true
        {~'exclusiveMinimum':true} | line 2: `exclusiveMinimum` must be a number
        {~'maxLength':'5'} | line 2: `maxLength` must be a whole number
        {~'multipleOf':0} | line 2: `multipleOf` must be a number above 0
        {~'pattern':'[a'} | line 2: the pattern `[a` is not a regular expression
        {'patternProperties':{~'(':{}}} | line 2: the pattern `(` is not
        {'items':{~'$ref':'#/definitions/a'}} | line 2: `$ref` names `#/definitions/a`, which does not exist
        {~'$ref':'a.json#/b'} | line 2: `$ref` names `a.json`, which is not among the references";
    for row in rows(table) {
        let message = error(&row[0].replace('~', "\r\n"));
        assert!(message.starts_with(row[1]), "{}: {message}", row[0]);
    }
    let broken = parse_with("{'$ref':'a'}", &[("a", "{\n'type':5}")], Checks::New);
    assert!(broken.unwrap_err().to_string().starts_with("reference a: line 2: `type`"));
    parse("{'definitions':{'unused':{'type':'record','$ref':'missing.json'}}}");
}

#[test]
fn references_resolve_by_name_identifier_anchor_and_pointer() {
    let table = "
        {'$ref':'a.json'} | a.json | {'type':'string'}
        {'$ref':'./a.json#/definitions/x'} | a.json | {'definitions':{'x':{'type':'string'}}}
        {'$id':'https://example.com/s/o.json','$ref':'a.json'} | a.json | {'type':'string'}
        {'$id':'https://example.com/s/o.json','$ref':'../a.json'} | https://example.com/a.json | {'type':'string'}
        {'$ref':'urn:example:a'} | other | {'$id':'urn:example:a','type':'string'}
        {'$ref':'my types.json#/$defs/x'} | my types.json | {'definitions':{'x':{'type':'string'}}}
        {'$ref':'a#x'} | a | {'definitions':{'y':{'$id':'#x','type':'string'}}}
        {'$ref':'a#/components/a~1b%20c/0'} | a | {'components':{'a/b c':[{'type':'string'}]}}
        {'$ref':'a#/components/%zz%+1%%41%'} | a | {'components':{'%zz%+1%A%':{'type':'string'}}}
        {'$ref':'a','definitions':{'x':{}}} | a | {'$ref':'#/definitions/x','definitions':{'x':{'type':'string'}}}
        {'allOf':[{'$id':'p','$ref':'#/definitions/x'}],'definitions':{'x':{'type':'string'}}} | a | {}";
    for row in rows(table) {
        let schema = parse_with(row[0], &[(row[1], row[2])], Checks::New).expect(row[0]);
        assert_eq!(
            [check(&schema, "'a'"), check(&schema, "1")],
            ["ok", "expected a string, found 1"]
        );
    }
}

#[test]
fn meta_schemas_are_built_in() {
    for path in ["draft-04", "draft-06", "draft-07", "draft/2019-09", "draft/2020-12"] {
        for scheme in ["http", "https"] {
            let schema = parse(&format!("{{'$ref':'{scheme}://json-schema.org/{path}/schema#'}}"));
            assert_eq!(check(&schema, "{'properties':{'a':{'minLength':1}}}"), "ok");
            let wrong = check(&schema, "{'properties':{'a':{'minLength':-1}}}");
            assert!(wrong.starts_with("properties.a.minLength: -1"), "{path}: {wrong}");
        }
    }
}

#[test]
#[allow(clippy::disallowed_methods, reason = "the test offers a real file")]
fn no_url_or_file_is_read() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let address = listener.local_addr().unwrap();
    let file = std::env::temp_dir().join(format!("chronik-schema-{}.json", address.port()));
    std::fs::write(&file, r#"{"type":"string"}"#).unwrap();
    let path = file.display();
    for uri in [format!("http://{address}/a.json"), format!("file://{path}"), path.to_string()] {
        for keyword in ["$ref", "$dynamicRef", "$recursiveRef"] {
            let text = format!(
                "{{'$schema':'https://json-schema.org/draft/2020-12/schema','{keyword}':'{uri}'}}"
            );
            assert!(error(&text).contains("URLs and files are never read"), "{text}");
            let stored = parse_with(&text, &[], Checks::None).unwrap();
            assert!(check(&stored, "'a'").starts_with("the schema cannot check values: line 1"));
            assert_eq!(stored.differences(&stored, crate::Policy::Strict), Ok(Vec::new()));
        }
        assert!(
            error(&format!("{{'$id':'{uri}x','items':{{'$ref':'{uri}'}}}}")).contains("never read")
        );
        assert_eq!(check(&parse(&format!("{{'$schema':'{uri}','$id':'{uri}'}}")), "1"), "ok");
        assert_eq!(
            check(
                &parse(&format!("{{'const':{{'$ref':'{uri}'}}}}")),
                &format!("{{'$ref':'{uri}'}}")
            ),
            "ok"
        );
    }
    std::fs::remove_file(file).unwrap();
    assert_eq!(listener.accept().unwrap_err().kind(), std::io::ErrorKind::WouldBlock);
}

#[test]
fn nesting_and_patterns_are_limited() {
    let nested = |levels: usize| format!("{}true{}", "{'not':".repeat(levels), "}".repeat(levels));
    assert_eq!(check(&parse(&nested(100)), "1"), "ok");
    assert_eq!(parse_with(&nested(101), &[], Checks::New).unwrap_err().kind(), ErrorKind::Limit);
    let patterns: Vec<_> = (0..5_000).map(|index| format!("{{'pattern':'^{index}'}}")).collect();
    let many = format!("{{'anyOf':[{}]}}", patterns.join(","));
    assert_eq!(parse_with(&many, &[], Checks::New).unwrap_err().kind(), ErrorKind::Limit);
}
