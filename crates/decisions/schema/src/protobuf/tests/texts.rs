use super::*;

#[test]
fn a_file_has_one_canonical_text_however_it_is_saved() {
    let expected = with_references(SHOP, SHOP_REFERENCES).canonical();
    for saved in [
        format!("\u{feff}{SHOP}"),
        SHOP.replace('\n', "\r\n"),
        SHOP.replace('\n', "\r"),
        SHOP.replace("  ", "\t").trim_end().to_owned() + "// no line break: é \" /*",
        SHOP.replace(";\n", "; /* a /* b ** \" // */ ;// c */\n"),
        SHOP.replace("\"com.acme.shop\"", "'com.' \n \"acme\" '\\x2eshop'"),
        SHOP.replace("protobuf.Timestamp", "protobuf.\n    Timestamp"),
        SHOP.replace("= 12;", "= 0xC;").replace("= 9;", "= 011;").replace("-1", "- 1"),
        SHOP.replace("{text: {shortest: 1, longest: 20}}", "{text <shortest: 1; longest: 20,>}"),
        expected.clone(),
    ] {
        let references = [("rules.proto", &*format!("\u{feff}{}", RULES.replace('\n', "\r\n")))];
        assert_eq!(with_references(&saved, &references).canonical(), expected, "{saved}");
    }
}

#[test]
fn the_canonical_text_has_the_layout_of_confluent() {
    let text = "import public 'b'; import 'a'; package p; service S { rpc M(A) returns (A) { option x = 1; } }
        extend A { optional int32 e = 9; } enum E { option o = 1; reserved 1; X = 0; }
        message A { enum F { Y = 0; } message B { oneof o { int32 x = 1; } optional string y = 2 [json_name = 'j', default = 'it\\'s', (a).b.(c.d) = -inf]; }
          extensions 9 to 536870911; optional group G = 1 { optional bool g = 1; } option (m) = { k: 1 k: 2 n {} }; }";
    let expected = r#"package p;

import "a";
import public "b";

message A {
  option (m) = {
    k: [
      1,
      2
    ],
    n: {
    }
  };

  optional group G = 1 {
    optional bool g = 1;
  }

  extensions 9 to max;

  message B {
    optional string y = 2 [
      (a).b.(c.d) = -inf,
      default = "it\'s",
      json_name = "j"
    ];
~~
    oneof o {
      int32 x = 1;
    }
  }
  enum F {
    Y = 0;
  }
}
enum E {
  reserved 1;
  option o = 1;
  X = 0;
}

extend A {
  optional int32 e = 9;
}

service S {
  rpc M (A) returns (A) {
    option x = 1;
  };
}
"#;
    assert_eq!(schema(text).canonical(), expected.replace('~', " "));
}

#[test]
fn normalization_joins_spellings() {
    let normalized = |body: &str| {
        let text = format!("syntax = 'proto3'; package acme.shop; {body}");
        let once = with_references(&text, SHOP_REFERENCES).normalized();
        assert_eq!(with_references(&once, SHOP_REFERENCES).normalized(), once);
        once
    };
    for [one, other] in [
        ["import 'b'; import 'a'; import 'b';", "import 'a'; import 'b';"],
        [
            "message A { oneof y { A c = 4; } oneof x { A b = 3; A a = 2; } oneof z {} }",
            "message A { oneof x { .acme.shop.A a = 2; shop.A b = 3; } oneof y { A c = 4; } }",
        ],
        [
            "message A { map<string, A> a_b = 1; }",
            "message A { repeated ABEntry a_b = 1;
               message ABEntry { option map_entry = true; string key = 1; A value = 2; } }",
        ],
        [
            "message A { int32 a = 1 [(rules.limit).text.longest = 0x10, (rules.limit).ratio = 1.50,
               (rules.limit).text.shortest = 1, (rules.limit).steps = 1, (rules.limit).steps = 2]; }",
            "message A { int32 a = 1 [(.acme.rules.limit) =
               {steps: [1, 2], ratio: 15e-1, text {shortest: 1 longest: 16}, note: []}]; }",
        ],
    ] {
        assert_eq!(normalized(one), normalized(other));
    }
    let repeated = normalized("message A { int32 a = 1 [(rules.tag) = 'b', (rules.tag) = 'a']; }");
    assert!(repeated.contains("(acme.rules.tag) = \"b\",\n    (acme.rules.tag) = \"a\""));
}

#[test]
fn equivalence_ignores_spellings_but_no_change() {
    let base = proto3("message A { A a_b = 1 [(x) = 0.0001]; int32 c = 2; reserved 4, 3; }");
    let same = "message A { reserved 3; reserved 4 to 4;
        .A a_b = 1 [json_name = 'aB', (x) = 1e-4]; int32 c = 2; }";
    assert!(base.is_equivalent(&proto3(same)));
    for changed in [
        same.replace("aB", "ab"),
        same.replace("1e-4", "2e-4"),
        same.replace(", (x) = 1e-4", ""),
        same.replace("int32", "optional int32"),
        same.replace("int32 c = 2;", "").replace("reserved 3;", "reserved 3; int32 c = 2;"),
    ] {
        assert!(!base.is_equivalent(&proto3(&changed)), "{changed}");
    }
}

#[test]
fn a_mistake_is_reported_with_line_and_cause() {
    for (body, expected) in [
        ("message A {\n int32 a = 1\n}", "line 3: expected ';', found '}'"),
        (
            "message A {\n int32 a = 1;",
            "line 3: expected a field or '}', found the end of the text",
        ),
        ("message A { int32 a; }", "line 2: expected '=', found ';'"),
        ("message A { int32 a = 1.5; }", "line 2: expected a field number, found '1.5'"),
        ("message A { int32 my-id = 1; }", "line 2: expected a field name, found 'my-id'"),
        ("\n/* open\n\n", "line 3: the comment has no end ('*/')"),
        ("import \"a;\n", "line 2: the string has no closing quote on its line"),
        (
            "import “a”;",
            "line 2: the character '“' (U+201C) is allowed only in strings and comments",
        ),
        ("option a = '\\400';", "line 2: the string has an invalid escape sequence"),
        ("{\"type\": \"record\"}", "line 2: expected a message, enum, service, extend, option or"),
        ("message A {\n B b = 1; }", "line 3: the type B is not defined"),
        ("service S {\n rpc M(B) returns (B); }", "line 3: the type B is not defined"),
        ("enum E { X = 0; }\nextend E { int32 a = 1; }", "line 3: E is not a message"),
        (
            "message A { bool a = 1;\n bool b = 1; }",
            "line 3: the fields a and b both have the number",
        ),
        ("message A { bool a = 1;\n bool a = 2; }", "line 3: the name a is defined twice"),
        ("message A {}\nenum A { X = 0; }", "line 3: the name A is defined twice"),
        ("message A {}\nextend A { bool A = 1; }", "line 3: the name A is defined twice"),
        ("message A { bool a = 0; }", "line 2: the field a needs a number from 1 to 536870911"),
        ("message A { reserved 1 to 3;\n bool a = 2; }", "line 3: the number 2 of a is reserved"),
        ("message A { reserved 'a';\n bool a = 2; }", "line 3: the name a is reserved"),
        ("message A { reserved 3 to 1; }", "line 2: the range 3 to 1 is empty"),
        ("message A { map<float, A> a = 1; }", "line 2: the field a is a map, whose keys must be"),
        ("message A { repeated map<bool, A> a = 1; }", "line 2: a map cannot be repeated"),
        ("message A { oneof o { repeated A a = 1; } }", "line 2: a member of a oneof cannot be"),
        ("message A { required A a = 1; }", "line 2: the field a is required, which proto3"),
        (
            "message E { option map_entry = true; }\nmessage A { E e = 1; }",
            "line 3: E is the entry",
        ),
        ("enum E { X = 1; }", "line 2: the enum E needs a constant for 0 in proto3"),
    ] {
        for ending in ["\n", "\r\n", "\r"] {
            let text = format!("syntax = \"proto3\";\n{body}").replace('\n', ending);
            let error = parse(&text, &[], Checks::New).unwrap_err().to_string();
            assert!(error.starts_with(expected), "{body}: {error}");
        }
    }
    for (text, expected) in [
        (" // nothing\n", "the schema is empty"),
        ("edition = \"1999\";", "line 1: the edition must be"),
        ("syntax = \"proto4\";", "line 1: the syntax must be \"proto2\" or \"proto3\""),
        ("message A { bool a = 1; }", "line 1: the field a must be optional, required or repeated"),
        ("message A { optional int32 a = 1 [default = 1.5]; }", "line 1: the default does not fit"),
        ("abcd", "the text is base64, but not a FileDescriptorProto"),
    ] {
        let error = parse(text, &[], Checks::New).unwrap_err().to_string();
        assert!(error.starts_with(expected), "{text}: {error}");
    }
}

#[test]
fn an_import_resolves_only_to_a_reference_or_a_built_in_file() {
    // The file exists, relative to the directory in which the tests run.
    let path = "src/protobuf/tests/files/rules.proto";
    let unused = format!("syntax = 'proto3'; import '{path}'; message A {{}}");
    let used = unused.replace("{}", "{ acme.rules.Limit limit = 1; }");
    schema(&unused);
    with_references(&used, &[(path, RULES)]);
    let expected = format!(
        "line 1: the type acme.rules.Limit is not defined; the import \"{path}\" needs a reference with this name"
    );
    assert_eq!(parse(&used, &[], Checks::New).unwrap_err().to_string(), expected);
    let error = parse(&used, &[("r.proto", "\nmessage {")], Checks::New).unwrap_err();
    assert_eq!(error.to_string(), "reference r.proto: line 2: expected a message name, found '{'");
    proto3("import 'google/type/money.proto'; message A { google.type.Money price = 1; }");
}

#[test]
fn a_stored_schema_stays_usable_as_far_as_possible() {
    let text = "syntax = 'proto3'; message A { int32 a = 1; int32 b = 1; Lost c = 2; }";
    let stored = parse(text, &[], Checks::None).unwrap();
    assert_eq!(stored.decode(&first(&[8, 1])).unwrap(), r#"{"a":1}"#);
    assert_eq!(stored.differences(&stored, crate::Policy::Strict).unwrap(), []);
    let error = stored.decode(&first(&[18, 0])).unwrap_err();
    assert_eq!(error.to_string(), "c: the schema does not define the type Lost");
    let error = stored.formatted("serialized").unwrap_err();
    assert_eq!(error.to_string(), "line 1: the type Lost is not defined");
}
