use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;

use super::*;
use crate::ErrorKind;
use crate::limits::DEPTH_MAX;
use crate::protobuf::wire::Output;

#[track_caller]
fn assert_limit<T: std::fmt::Debug>(result: Result<T, Error>) {
    let error = result.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Limit, "{error}");
}

/// `content` in `levels` messages, each of which is this field of the next and begins with `start`.
fn wrapped(start: &[u8], number: u32, levels: usize, content: &[u8]) -> Vec<u8> {
    (0..levels).fold(content.to_vec(), |inner, _| {
        let mut out = Output(start.to_vec());
        out.bytes(number, inner);
        out.0
    })
}

#[test]
fn a_text_nests_up_to_the_limit_in_all_forms() {
    let forms: [fn(usize) -> String; 4] = [
        |levels| "message A {".repeat(levels) + &"}".repeat(levels),
        |n| {
            format!(
                "message A {{ {} }}",
                "optional group G = 1 {".repeat(n - 1) + &"}".repeat(n - 1)
            )
        },
        |levels| format!("option (o) = {}1{};", "{ o: [".repeat(levels), "]}".repeat(levels)),
        |levels| format!("option (o){} = 1;", ".o".repeat(levels)),
    ];
    let option = "message O { optional O o = 1; } extend google.protobuf.FileOptions { optional O o = 5000; }";
    for form in forms {
        let deepest = schema(&(form(DEPTH_MAX) + option));
        for text in [deepest.canonical(), deepest.normalized(), serialized(&deepest)] {
            assert!(schema(&text).differences(&deepest, crate::Policy::Strict).unwrap().is_empty());
        }
        assert_limit(parse(&form(DEPTH_MAX + 1), &[], Checks::None));
        assert_limit(parse(&form(100_000), &[], Checks::None));
    }
    parse(&format!("option a = {}", "[".repeat(100_000)), &[], Checks::None).unwrap_err();
}

#[test]
fn a_descriptor_nests_up_to_the_limit() {
    let name = [10, 1, b'A'];
    let file =
        |levels| BASE64_STANDARD.encode(wrapped(&[], 4, 1, &wrapped(&name, 3, levels, &name)));
    schema(&file(DEPTH_MAX - 1));
    assert_limit(parse(&file(DEPTH_MAX), &[], Checks::None));
    assert_limit(parse(&file(5_000), &[], Checks::None));
}

#[test]
fn a_short_text_cannot_expand_without_bounds() {
    let long = "p".repeat(4_000);
    let messages: String = (0..20_000).map(|n| format!("message M{n} {{}}")).collect();
    assert_limit(parse(&format!("package {long}; {messages}"), &[], Checks::None));
    assert_limit(parse(&format!("package {long}.{long};"), &[], Checks::None));
    assert_limit(parse(&format!("message A {{ oneof {long} {{}} }}"), &[], Checks::None));
    let ranges = format!("message A {{ extensions 1{} [a = '{long}']; }}", ", 1".repeat(1_000));
    assert_limit(parse(&ranges, &[], Checks::None));
    let indented = format!("option a = {}[{}", "{a:".repeat(99), "1,".repeat(50_000));
    assert_limit(parse(&indented, &[], Checks::None));
}

#[test]
fn a_payload_nests_up_to_the_limit() {
    let schema = proto3("message A { A a = 1; }");
    let deepest = wrapped(&[], 1, DEPTH_MAX - 1, &[]);
    assert_eq!(schema.encode(&[], &schema.decode(&first(&deepest)).unwrap()).unwrap(), deepest);
    for bytes in [wrapped(&[], 1, DEPTH_MAX, &[]), wrapped(&[], 1, 5_000, &[]), vec![19; 100_000]] {
        assert_limit(schema.validate(&first(&bytes)));
        assert_limit(schema.decode(&first(&bytes)));
    }
    let any = proto3("message A { google.protobuf.Any a = 1; }");
    let nested = wrapped(b"\n\x13google.protobuf.Any", 2, 1_000, &[]);
    assert!(any.decode(&first(&wrapped(&[], 1, 1, &nested))).unwrap().contains("type_url"));
}

#[test]
fn defaults_cannot_expand_a_payload_without_bounds() {
    let schema =
        proto3(&format!("message A {{ repeated A a = 1; bool {} = 2; }}", "b".repeat(1_000)));
    let bytes = [10, 0].repeat(17_000);
    schema.validate(&first(&bytes)).unwrap();
    assert_limit(schema.decode(&first(&bytes)));
}
