//! Verdicts and error types beyond those of the vectors.

use std::collections::BTreeSet;

use super::{chain, parse, parse_with, rows};
use crate::{Checks, ErrorKind, Policy};

/// The sorted error types, or `-`.
fn error_types(old: &str, new: &str, policy: Policy) -> String {
    let differences = parse(new).differences(&parse(old), policy).unwrap();
    let types: BTreeSet<_> = differences.iter().map(|one| one.error_type).collect();
    if types.is_empty() { "-".to_owned() } else { Vec::from_iter(types).join(" ") }
}

fn reasons(old: &str, new: &str) -> Vec<String> {
    let differences = parse(new).differences(&parse(old), Policy::Strict).unwrap();
    differences.iter().map(ToString::to_string).collect()
}

#[test]
fn each_kind_of_difference_has_its_verdict_in_both_directions() {
    let table = "
        {'maxLength':5} | {'maxLength':4} | MAX_LENGTH_DECREASED | -
        {'minLength':1} | {'minLength':2} | MIN_LENGTH_INCREASED | -
        {'pattern':'a'} | {'pattern':'b'} | PATTERN_CHANGED | PATTERN_CHANGED
        {'type':'string'} | {'type':'string','format':'uuid','title':'a'} | - | -
        {'maximum':2,'minimum':0} | {'maximum':1.5,'minimum':1} | MAXIMUM_DECREASED MINIMUM_INCREASED | -
        {'exclusiveMaximum':2} | {'exclusiveMaximum':1,'minimum':0} | EXCLUSIVE_MAXIMUM_DECREASED MINIMUM_ADDED | -
        {'exclusiveMinimum':0} | {'exclusiveMinimum':1,'exclusiveMaximum':5} | EXCLUSIVE_MAXIMUM_ADDED EXCLUSIVE_MINIMUM_INCREASED | -
        {'multipleOf':0.1} | {'multipleOf':0.30} | MULTIPLE_OF_EXPANDED | -
        {'multipleOf':2} | {'multipleOf':3} | MULTIPLE_OF_CHANGED | MULTIPLE_OF_CHANGED
        {'enum':[1,{'a':1,'b':2}]} | {'enum':[{'b':2,'a':1}]} | ENUM_ARRAY_NARROWED | -
        {'enum':[1,2]} | {'enum':[2,3]} | ENUM_ARRAY_CHANGED | ENUM_ARRAY_CHANGED
        {'const':1} | {'const':2} | ENUM_ARRAY_CHANGED | ENUM_ARRAY_CHANGED
        {'maxProperties':3,'minProperties':1} | {'maxProperties':2,'minProperties':2} | MAX_PROPERTIES_DECREASED MIN_PROPERTIES_INCREASED | -
        {'type':'object'} | {'minProperties':1} | MIN_PROPERTIES_ADDED | -
        {'dependencies':{'a':['b']}} | {'dependencies':{'a':['b','c']}} | DEPENDENCY_ARRAY_EXTENDED | -
        {'dependencies':{'a':['b']}} | {MODERN,'dependentRequired':{'a':['c']}} | DEPENDENCY_ARRAY_CHANGED | DEPENDENCY_ARRAY_CHANGED
        {'type':'object'} | {'dependencies':{'a':{'minProperties':2}}} | DEPENDENCY_SCHEMA_ADDED | -
        {'dependencies':{'a':{'minProperties':2}}} | {'dependencies':{'a':{'minProperties':3}}} | MIN_PROPERTIES_INCREASED | -
        {'type':'object'} | {'properties':{'a':{}},'required':['a','b']} | - | -
        {'additionalProperties':{'type':'number'}} | {'additionalProperties':{'type':'integer'}} | TYPE_NARROWED | -
        {'additionalProperties':false} | {'additionalProperties':false,'properties':{'a':false}} | - | -
        {'patternProperties':{'^a':{'type':'number'}}} | {'patternProperties':{'^a':{'type':'number'}},'properties':{'ab':{'type':'integer'}}} | PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL TYPE_NARROWED | -
        {'additionalProperties':{'type':'integer'},'properties':{'a':{'type':'number'}}} | {'additionalProperties':{'type':'integer'}} | PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL TYPE_NARROWED | -
        {MODERN,'type':'object'} | {MODERN,'unevaluatedProperties':false} | UNEVALUATED_PROPERTIES_REMOVED | -
        {MODERN,'type':'object'} | {MODERN,'unevaluatedProperties':{'type':'null'}} | UNEVALUATED_PROPERTIES_NARROWED | -
        {MODERN,'unevaluatedProperties':false} | {MODERN,'unevaluatedProperties':false,'properties':{'a':{'type':'null'}}} | - | PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL
        {'maxItems':3} | {'maxItems':2,'minItems':1} | MAX_ITEMS_DECREASED MIN_ITEMS_ADDED | -
        {'minItems':1} | {'minItems':2,'additionalItems':{'type':'null'}} | ADDITIONAL_ITEMS_NARROWED MIN_ITEMS_INCREASED | -
        {'items':[],'additionalItems':{'type':'number'}} | {'items':[{'type':'integer'}],'additionalItems':{'type':'number'}} | ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL TYPE_NARROWED | -
        {'items':[{'type':'number'}],'additionalItems':{'type':'integer'}} | {MODERN,'prefixItems':[],'items':{'type':'integer'}} | ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL TYPE_NARROWED | -
        {MODERN,'type':'array'} | {MODERN,'unevaluatedItems':false} | UNEVALUATED_ITEMS_REMOVED | -
        {MODERN,'type':'array'} | {MODERN,'contains':{},'maxContains':2} | MAX_CONTAINS_ADDED MIN_CONTAINS_ADDED | -
        {MODERN,'contains':{},'maxContains':3} | {MODERN,'contains':{},'minContains':2,'maxContains':2} | MAX_CONTAINS_DECREASED MIN_CONTAINS_INCREASED | -
        {'not':{'type':'integer'}} | {'not':{'type':'number'}} | NOT_TYPE_EXTENDED | -
        {'allOf':[{'minLength':1},{'type':'null'}]} | {'allOf':[{'type':'null'},{'minLength':1},{'minimum':1}]} | PRODUCT_TYPE_EXTENDED | -
        {'oneOf':[{'type':'null'},{'type':'null'}]} | {'oneOf':[{'type':'null'}]} | - | -
        {'anyOf':[{'maxLength':1},{'maxLength':5}]} | {'anyOf':[{'maxLength':6},{'maxLength':2}]} | - | COMBINED_TYPE_SUBSCHEMAS_CHANGED
        {'allOf':[{'type':'null'}]} | {'type':'null'} | - | -
        {'if':{'type':'null'},'then':true} | {'if':{'type':'string'},'then':false} | - | -
        {'type':'string','connect.type':'bytes'} | {'type':'number','connect.type':'bytes'} | - | -
        {'$ref':'#/definitions/a','maximum':1,'definitions':{'a':{'type':'string'}}} | {'type':'string'} | - | -
        {MODERN,'$ref':'#/$defs/a','maxLength':1,'$defs':{'a':{'type':'string'}}} | {'type':'string'} | - | TYPE_CHANGED";
    for row in rows(table) {
        let one = row[0];
        let other = row[1];
        let found =
            [error_types(one, other, Policy::Strict), error_types(other, one, Policy::Strict)];
        assert_eq!(found, [row[2], row[3]], "{one} {other}");
        assert_eq!(error_types(one, one, Policy::Strict), "-");
    }
}

#[test]
fn the_lenient_policy_permits_changes_of_optional_properties() {
    let table = "
        {'type':'object'} | {'properties':{'a':{'type':'null'}},'additionalProperties':false} | -
        {'type':'object'} | {'properties':{'a':{'type':'null','default':null}},'required':['a']} | -
        {'properties':{'a':{'type':'null'}}} | {'additionalProperties':false} | -
        {'type':['object','null']} | {'type':['object','null'],'properties':{'a':{'type':'null'}}} | -
        {'type':'object'} | {'properties':{'a':{'type':'null'}},'required':['a']} | REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL
        {'properties':{'a':{'type':'null'}}} | {'additionalProperties':{'type':'string'}} | TYPE_CHANGED
        {'type':'array'} | {'additionalItems':false} | ADDITIONAL_ITEMS_REMOVED";
    for row in rows(table) {
        assert_eq!(error_types(row[0], row[1], Policy::Lenient), row[2], "{row:?}");
        assert_ne!(error_types(row[0], row[1], Policy::Strict), "-");
    }
}

#[test]
fn differences_name_the_field_also_within_alternatives() {
    let order = |price: &str, states: &str| {
        format!(
            "{{'properties':{{'state':{{'type':'string','enum':[{states}]}},
              'items':{{'oneOf':[{{'type':'null'}},{{'items':{{'$ref':'#/definitions/item'}}}}]}}}},
              'definitions':{{'item':{{'properties':{{'price':{price}}}}}}}}}"
        )
    };
    let old = order("{'type':['number','null']}", "'new','paid'");
    let new = order("{'type':'string'}", "'new'");
    assert_eq!(
        reasons(&old, &new),
        [
            r#"state: the writer allows "paid", but the reader does not"#,
            "items[].price: the writer allows a number or null, but the reader expects a string",
        ]
    );
    assert_eq!(error_types(&old, &new, Policy::Strict), "COMBINED_TYPE_SUBSCHEMAS_CHANGED");
}

#[test]
fn a_change_in_a_reference_is_a_difference() {
    let with = |text| parse_with("{'items':{'$ref':'a'}}", &[("a", text)], Checks::New).unwrap();
    let differences = with("{'maxLength':1}").differences(&with("{'maxLength':2}"), Policy::Strict);
    let expected = "[]: the reader has `maxLength` 1, but the writer has 2";
    assert_eq!(differences.unwrap()[0].to_string(), expected);
}

#[test]
fn a_difference_is_found_behind_a_cycle() {
    let tree = |leaf: &str| {
        format!(
            "{{'anyOf':[{{'$ref':'#/definitions/a'}},{{'type':'null'}}],'definitions':{{
              'a':{{'properties':{{'b':{{'$ref':'#/definitions/b'}},'c':{leaf}}}}},
              'b':{{'properties':{{'a':{{'$ref':'#/definitions/a'}},'root':{{'$ref':'#'}}}}}}}}}}"
        )
    };
    let narrow = tree("{'type':'integer'}");
    let wide = tree("{'type':'number'}");
    assert!(reasons(&narrow, &wide).is_empty());
    assert_eq!(
        reasons(&wide, &narrow),
        ["c: the writer allows any number, but the reader expects an integer"]
    );
}

#[test]
fn long_chains_nested_alternatives_and_long_lists_stay_within_the_budget() {
    let nested = "{'oneOf':[{'items':NEXT},{'items':NEXT,'minItems':1},{'properties':{'a':NEXT}}]}";
    for (count, link) in [(3_000, "{'properties':{'a':NEXT}}"), (60, nested)] {
        let [narrow, wide] =
            ["{'type':'integer'}", "{'type':'number'}"].map(|last| chain(count, link, last));
        assert!(reasons(&narrow, &wide).is_empty());
        let found = reasons(&wide, &narrow);
        assert!(!found.is_empty() && found.iter().all(|reason| reason.len() < 700));
    }
    let list = |range: std::ops::Range<usize>| {
        let constants: Vec<_> = range.map(|index| format!("{{'const':{index}}}")).collect();
        parse(&format!("{{'oneOf':[{}]}}", constants.join(",")))
    };
    assert_eq!(list(0..2_001).differences(&list(1..2_001), Policy::Strict), Ok(Vec::new()));
    assert_eq!(list(0..2_000).differences(&list(1..2_001), Policy::Strict).unwrap().len(), 1);
    let unrelated = list(0..2_000).differences(&list(2_000..4_000), Policy::Strict);
    assert_eq!(unrelated.unwrap_err().kind(), ErrorKind::Limit);
}
