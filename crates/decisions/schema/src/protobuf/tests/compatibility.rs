//! The vectors have the verdicts for single files. These tests add references, and the words of the reasons.

use super::*;
use crate::Policy;

fn differences(reader: &Schema, writer: &Schema) -> Vec<String> {
    let found = reader.differences(writer, Policy::Strict).unwrap();
    found.iter().map(|difference| format!("{} {difference}", difference.error_type)).collect()
}

#[test]
fn each_rule_has_a_path_and_a_reason() {
    for (writer, reader, expected) in [
        (
            "optional int32 a = 1;",
            "optional string b = 1;",
            "FIELD_SCALAR_KIND_CHANGED A.b: field 1 is optional string in the reader and optional int32 in the writer; their encodings differ",
        ),
        (
            "map<int32, A> a = 1;",
            "map<int32, bool> a = 1;",
            "FIELD_KIND_CHANGED A.a: field 1 is map<int32, bool> in the reader and map<int32, A> in the writer; their encodings differ",
        ),
        (
            "optional A a = 1;",
            "optional B a = 1; message B {}",
            "FIELD_NAMED_TYPE_CHANGED A.a: field 1 is optional B in the reader and optional A in the writer; these are different messages",
        ),
        (
            "repeated group G = 1 { optional bool a = 1; }",
            "repeated group G = 1 { repeated bool a = 1; }",
            "FIELD_NUMERIC_LABEL_CHANGED A.G.a: field 1 is repeated bool in the reader and optional bool in the writer; a number must keep its label",
        ),
        (
            "message B { message C {} }",
            "message B {}",
            "MESSAGE_REMOVED A.B.C: the writer has this message, the reader does not",
        ),
        (
            "",
            "required bool a = 1;",
            "REQUIRED_FIELD_ADDED A.a: the reader requires field 1, which the writer can omit",
        ),
        (
            "required bool a = 1;",
            "",
            "REQUIRED_FIELD_REMOVED A.a: the writer requires field 1, which the reader does not have",
        ),
        (
            "oneof o { bool a = 1; bool b = 2; }",
            "oneof o { bool a = 1; }",
            "ONEOF_FIELD_REMOVED A.b: field 2 is in the oneof o of the writer, but not in that of the reader",
        ),
        (
            "optional bool a = 1; optional bool b = 2;",
            "oneof o { bool a = 1; bool b = 2; }",
            "MULTIPLE_FIELDS_MOVED_TO_ONEOF A.o: the writer can set both a and b, but the reader keeps only one in this oneof",
        ),
        (
            "oneof o { bool a = 1; } optional bool b = 2;",
            "oneof o { bool a = 1; bool b = 2; }",
            "FIELD_MOVED_TO_EXISTING_ONEOF A.o: the writer can set both b and another member, but the reader keeps only one in this oneof",
        ),
    ] {
        let [reader, writer] =
            [reader, writer].map(|body| schema(&format!("message A {{ {body} }}")));
        assert_eq!(differences(&reader, &writer), [expected]);
    }
    assert_eq!(
        differences(&proto3("package p;"), &proto3("")),
        ["PACKAGE_CHANGED the reader has the package p, the writer no package"]
    );
}

#[test]
fn a_map_equals_its_entry_message() {
    let map = proto3("message A { map<string, int32> m = 1; }");
    let entry = proto3(
        "message A { repeated MEntry m = 1;
           message MEntry { option map_entry = true; string key = 1; int64 value = 2; } }",
    );
    assert!(differences(&map, &entry).is_empty() && differences(&entry, &map).is_empty());
}

#[test]
fn referenced_messages_are_compared_where_they_are_used() {
    let version = |inner: &str, unused: &str| {
        let inner =
            format!("package r; message Inner {{ optional Inner next = 1; {inner} }} {unused}");
        let outer = "package r; import 'inner'; message Outer { map<bool, Inner> all = 1; }";
        let text = "import 'outer'; message A { optional r.Outer outer = 1; }";
        with_references(text, &[("inner", &inner), ("outer", outer)])
    };
    let old = version("optional int32 x = 2;", "message Unused {}");
    assert!(differences(&version("optional int64 y = 2;", ""), &old).is_empty());
    assert_eq!(
        differences(&version("optional float x = 2;", ""), &old),
        [
            "FIELD_SCALAR_KIND_CHANGED r.Inner.x: field 2 is optional float in the reader and optional int32 in the writer; their encodings differ",
            "FIELD_NAMED_TYPE_CHANGED A.outer: its type r.Outer in the reader cannot read that of the writer"
        ]
    );
}

#[test]
fn a_long_chain_of_referenced_messages_needs_no_stack() {
    let version = |last: &str| {
        let link =
            |n| format!("message M{n} {{ optional M{0} a = 1; optional M{0} b = 2; }}", n + 1);
        let chain =
            (0..3_000).map(link).collect::<String>() + &format!("message M3000 {{ {last} }}");
        with_references("message A { optional M0 m = 1; }", &[("chain", &chain)])
    };
    assert_eq!(differences(&version("required bool b = 1;"), &version("")).len(), 2);
}
