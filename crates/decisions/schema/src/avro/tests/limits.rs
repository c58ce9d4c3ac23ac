//! Inputs that would take exponential time, gigabytes or the whole stack without the limits.

use super::{parse, parse_with, payload, record};
use crate::framing::write_zigzag;
use crate::limits::{DEPTH_MAX, DIFFERENCES_MAX, REFERENCES_MAX};
use crate::{Checks, Error, ErrorKind, Policy};

/// Runs a test with half of the stack that the threads of the broker have.
fn on_small_stack(test: fn()) {
    std::thread::Builder::new().stack_size(1 << 20).spawn(test).unwrap().join().unwrap();
}

#[track_caller]
fn assert_limit<T>(result: Result<T, Error>) {
    assert_eq!(result.map(drop).map_err(|error| error.kind()), Err(ErrorKind::Limit));
}

/// The records `T0` to `T{count}`; `T0` has the given fields, and each other one has `width` fields of the previous.
fn chain(count: usize, width: usize, first: &str) -> Vec<String> {
    let fields = |previous: usize| {
        let all = (0..width).map(|n| format!("{{'name':'f{n}','type':'T{previous}'}}"));
        all.collect::<Vec<_>>().join(",")
    };
    let others =
        (0..count).map(|previous| record(&format!("T{}", previous + 1), &fields(previous)));
    std::iter::once(record("T0", first)).chain(others).collect()
}

fn borrowed(texts: &[String]) -> Vec<&str> {
    texts.iter().map(String::as_str).collect()
}

#[test]
fn the_deepest_schema_works_and_a_deeper_one_is_refused() {
    on_small_stack(|| {
        let nested = |levels: usize| {
            "{'type':'array','items':".repeat(levels) + "'int'" + &"}".repeat(levels)
        };
        let schema = parse(&nested(DEPTH_MAX));
        let json = "[".repeat(DEPTH_MAX) + "1" + &"]".repeat(DEPTH_MAX);
        let bytes = schema.encode(&[], &json).unwrap();
        assert_eq!(schema.decode(&payload(&bytes)), Ok(json));
        assert_eq!(schema.validate(&payload(&bytes)), Ok(()));
        assert_eq!(schema.differences(&schema, Policy::Strict), Ok(Vec::new()));
        for levels in [DEPTH_MAX + 1, 100_000] {
            assert_limit(parse_with(&nested(levels), &[], Checks::None));
        }
    });
}

#[test]
fn a_recursive_value_ends_at_the_limit() {
    on_small_stack(|| {
        let list = parse(&record("L", "{'name':'next','type':['null','L']}"));
        let bytes = |levels: usize| [vec![2; levels - 1], vec![0]].concat();
        let json = list.decode(&payload(&bytes(DEPTH_MAX))).unwrap();
        assert_eq!(list.encode(&[], &json), Ok(bytes(DEPTH_MAX)));
        assert_eq!(list.validate(&payload(&bytes(DEPTH_MAX))), Ok(()));
        let endless = record("E", "{'name':'next','type':'E','default':{}}");
        assert_limit(parse_with(&endless, &[], Checks::New));
        let endless = parse_with(&endless, &[], Checks::None).unwrap();
        assert_limit(endless.encode(&[], "{}"));
        for (schema, bytes) in
            [(&list, bytes(DEPTH_MAX + 1)), (&list, bytes(1 << 20)), (&endless, Vec::new())]
        {
            assert_limit(schema.decode(&payload(&bytes)));
            assert_limit(schema.validate(&payload(&bytes)));
        }
    });
}

#[test]
fn a_long_chain_of_references_needs_no_recursion() {
    on_small_stack(|| {
        let [old, new] = ["long", "int"].map(|of| {
            let texts = chain(REFERENCES_MAX - 1, 1, &format!("{{'name':'id','type':'{of}'}}"));
            parse_with("'T999'", &borrowed(&texts), Checks::New).unwrap()
        });
        assert!(old.is_equivalent(&old) && !old.is_equivalent(&new));
        assert_eq!(old.differences(&new, Policy::Strict), Ok(Vec::new()));
        let found = new.differences(&old, Policy::Strict).unwrap();
        assert!(found.len() == 1 && found[0].path.len() < 1_000, "{found:?}");
        assert_limit(old.formatted("resolved"));
        assert_limit(old.validate(&payload(b"\0")));
        let mut texts = chain(REFERENCES_MAX, 1, "");
        assert_limit(parse_with("'T0'", &borrowed(&texts), Checks::None));
        // Each type is used before its definition, so the canonical text would nest them all.
        texts.reverse();
        assert_limit(parse_with(&format!("[{}]", texts.join(",")), &[], Checks::None));
    });
}

#[test]
fn values_without_bytes_are_counted() {
    let nulls = parse("{'type':'array','items':'null'}");
    let array = |count: i64| {
        let mut bytes = Vec::new();
        write_zigzag(&mut bytes, count);
        [bytes, vec![0]].concat()
    };
    for count in [2_000_000_000, i64::MAX] {
        assert_limit(nulls.decode(&payload(&array(count))));
        assert_limit(nulls.validate(&payload(&array(count))));
    }
    // A batch of such records would take hours if the validator visited each null.
    assert!((0..100_000).all(|_| nulls.validate(&payload(&array(3_000_000))).is_ok()));

    let wide = format!("{{'name':'{}','type':'null'}}", "n".repeat(10_000));
    let doubling = parse_with("'T80'", &borrowed(&chain(80, 2, &wide)), Checks::New).unwrap();
    assert_limit(doubling.validate(&payload(b"")));
    assert_limit(doubling.decode(&payload(b"")));
    assert_eq!(doubling.differences(&doubling, Policy::Strict), Ok(Vec::new()));
}

#[test]
fn ambiguous_unions_end_with_the_budget() {
    let twin = |name: &str, default: &str| {
        record(name, &format!("{{'name':'x','type':['A','B']{default}}}"))
    };
    let value = r#"{"x":"#.repeat(50) + "1" + &"}".repeat(50);
    let twins = |default: &str| format!("[{},{}]", twin("A", default), twin("B", ""));
    assert_limit(parse(&twins("")).encode(&[], &value));
    assert_limit(parse_with(&twins(&format!(",'default':{value}")), &[], Checks::New));
}

#[test]
fn a_long_namespace_is_not_copied_without_limit() {
    let fields = (0..5_000).map(|n| format!("{{'name':'f{n}','type':'R'}}")).collect::<Vec<_>>();
    let text = record(&("n".repeat(1 << 20) + ".R"), &fields.join(","));
    assert_limit(parse_with(&text, &[], Checks::None));
}

#[test]
fn a_wide_record_works_and_reports_its_first_differences() {
    let [old, new] = ["long", "int"].map(|of| {
        let fields =
            (0..5_000).map(|n| format!("{{'name':'f{n}','type':['null','{of}'],'default':null}}"));
        parse(&record("R", &fields.collect::<Vec<_>>().join(",")))
    });
    assert_eq!(old.differences(&new, Policy::Strict), Ok(Vec::new()));
    assert_eq!(new.differences(&old, Policy::Strict).unwrap().len(), DIFFERENCES_MAX);
    assert_eq!(old.encode(&[], "{}"), Ok(vec![0; 5_000]));
}
