use super::{parse, record};
use crate::{Checks, Format, Policy, Schema};

fn differences(reader: &str, writer: &str) -> Vec<String> {
    let found = parse(reader).differences(&parse(writer), Policy::Strict).unwrap();
    found.iter().map(|one| format!("{} {}", one.error_type, one.with_names("v2", "v1"))).collect()
}

#[test]
fn a_difference_names_the_path_and_the_reason() {
    let order = |fields: &str| {
        let item = record("Item", fields);
        record("Order", &format!("{{'name':'items','type':{{'type':'array','items':{item}}}}}"))
    };
    let old = order(
        "{'name':'price','type':'double'},{'name':'note','type':['null','string']},
         {'name':'tags','type':{'type':'map','values':{'type':'enum','name':'E','symbols':['A','B','C']}}},
         {'name':'hash','type':{'type':'fixed','name':'n.Md5','size':16}}",
    );
    let new = order(
        "{'name':'price','type':'float'},{'name':'note','type':'string'},{'name':'count','type':'int'},
         {'name':'tags','type':{'type':'map','values':{'type':'enum','name':'E','symbols':['B']}}},
         {'name':'hash','type':{'type':'fixed','name':'Sha','size':20}}",
    );
    assert_eq!(
        differences(&new, &old),
        [
            "READER_FIELD_MISSING_DEFAULT_VALUE items[].count: the field has no default in v2, and is missing in v1",
            "TYPE_MISMATCH items[].price: v2 has the type float, which cannot read the type double of v1",
            "TYPE_MISMATCH items[].note: v2 has the type string, which cannot read the type null of v1",
            "MISSING_ENUM_SYMBOLS items[].tags.*: the enum of v2 has no default, and lacks A, C of v1",
            "NAME_MISMATCH items[].hash: v2 has the type fixed Sha, which cannot read the type fixed n.Md5 of v1; it needs the alias n.Md5",
            "FIXED_SIZE_MISMATCH items[].hash: v2 has a size of 20 bytes, v1 of 16",
        ]
    );
}

#[test]
fn a_difference_inside_a_union_has_its_own_path() {
    let envelope = |id: &str| {
        let row = record("Row", &format!("{{'name':'id','type':'{id}'}}"));
        record("Change", &format!("{{'name':'after','type':['null',{row}]}}"))
    };
    assert!(differences(&envelope("long"), &envelope("int")).is_empty());
    assert_eq!(
        differences(&envelope("int"), &envelope("long")),
        [
            "MISSING_UNION_BRANCH after.id: v2 has the type int, which cannot read the type long of v1"
        ]
    );
}

#[test]
fn one_readable_type_of_a_union_suffices() {
    let row = |name: &str, id: &str| record(name, &format!("{{'name':'id','type':'{id}'}}"));
    let union = |id: &str| format!("[{},{}]", row("a.R", "int"), row("b.R", id));
    assert!(differences(&union("long"), &row("R", "long")).is_empty());
    assert_eq!(differences(&union("string"), &row("R", "long")).len(), 1);
}

#[test]
fn a_fault_in_a_cycle_is_reported_once() {
    let cycle = |id: &str| {
        let inner = record("B", "{'name':'a','type':['null','A']}");
        record("A", &format!("{{'name':'b','type':{inner}}},{{'name':'id','type':'{id}'}}"))
    };
    assert!(differences(&cycle("long"), &cycle("int")).is_empty());
    let found = differences(&cycle("int"), &cycle("long"));
    assert!(found.len() == 1 && found[0].starts_with("TYPE_MISMATCH id: "), "{found:?}");
}

#[test]
fn another_format_is_incompatible() {
    let json = Schema::parse(Format::Json, "{}", &[], Checks::New).unwrap();
    let found = json.differences(&parse("'int'"), Policy::Strict).unwrap();
    assert_eq!(found[0].reason, "the reader has the format JSON, the writer AVRO");
    assert!(!json.is_equivalent(&parse("'int'")));
}
