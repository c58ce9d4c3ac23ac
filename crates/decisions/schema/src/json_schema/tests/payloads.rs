//! Validation, decoding and encoding.

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};

use super::{chain, check, parse, rows};
use crate::framing::Payload;

#[test]
fn an_invalid_value_has_a_path_and_a_cause() {
    let table = r#"
        {'properties':{'a':{'items':{'type':['integer','null']}}}} | {'a':[1.0,null]} | {'a':[1,'x']} | a[1]: expected an integer or null, found "x"
        {'items':{'required':['id','id']}} | [{'id':1}] | [{}] | [0].id: the required property is missing
        {'properties':{'a':{}},'additionalProperties':false} | {'a':1} | {'b':1} | b: the schema allows no value here
        {'oneOf':[{'type':'null'},{'properties':{'a':{'maximum':1}},'type':'object'}]} | null | {'a':2} | a: 2 is greater than the maximum of 1
        {'oneOf':[{'properties':{'k':{'const':1}}},{'properties':{'k':{'const':2}},'required':['x']}]} | {'k':1} | {'k':2} | x: the required property is missing
        {'oneOf':[{'type':'integer'},{'type':'number'}]} | 1.5 | 1 | 1 matches more than one alternative of `oneOf`
        {'pattern':'^\\d+$','format':'email'} | '12' | '١٢' | "١٢" does not match the pattern `^\d+$`
        {'pattern':'^(?!a)\\p{L}{1,40}$'} | 'é' | 'a' | "a" does not match
        {'pattern':'^[\\w-.]+$'} | 'a-b.c' | 'a,b' | "a,b" does not match
        {'pattern':'\\Q.\\E'} | 'a.b' | 'ab' | "ab" does not match
        {'pattern':'^[[a]$'} | '[' | 'b' | "b" does not match
        {'pattern':'(?i)^a\\z'} | 'A' | 'b' | "b" does not match
        {'$schema':'http://json-schema.org/draft-04/schema#','minimum':1,'exclusiveMinimum':true} | 2 | 1 | 1 is less than or equal to
        {'items':[{'type':'null'}],'additionalItems':false} | [null] | [null,1] | [1]: the schema allows no value here
        {'dependencies':{'a':['b'],'c':{'maxProperties':1}}} | {'c':1} | {'a':1} | b: the required property is missing
        {'propertyNames':{'maxLength':1}} | {'a':1} | {'ab':1} | ab: the name does not match
        {'maximum':9007199254740992} | -1e999 | 9007199254740993 | 9007199254740993 is greater
        {'multipleOf':0.01} | 19.99 | 0.001 | 0.001 is not a multiple of 0.01
        {MODERN,'$ref':'#/$defs/a','unevaluatedProperties':false,'$defs':{'a':{'properties':{'a':{}}}}} | {'a':1} | {'a':1,'b':1} | b: the schema allows
        {MODERN,'$dynamicAnchor':'n','$ref':'t','maxItems':1,'$defs':{'t':{'$id':'t','$dynamicAnchor':'n','items':{'$dynamicRef':'#n'}}}} | [[1]] | [[1,2]] | [0]: the array has more than 1 item"#;
    for row in rows(table) {
        let schema = parse(row[0]);
        assert_eq!(check(&schema, row[1]), "ok", "{row:?}");
        let error = check(&schema, row[2]);
        assert!(error.starts_with(row[3]), "{row:?}: {error}");
    }
}

#[test]
fn payloads_are_one_line_with_exact_numbers() {
    let schema = parse("{'type':'object'}");
    let payload = |bytes| Payload { message: Default::default(), bytes };
    let text = "{\n \"b\": 12345678901234567890.10,\n \"a\": 1\n}";
    let line = r#"{"b":12345678901234567890.10,"a":1}"#;
    assert_eq!(schema.encode(&[], text).unwrap(), line.as_bytes());
    assert_eq!(schema.decode(&payload(text.as_bytes())).unwrap(), line);
    assert_eq!(schema.decode(&payload(b"[]")).unwrap(), "[]");
    for wrong in [&b"[]"[..], b"{}{}", b"", b"{\"a\":\"\xff\"}"] {
        assert!(schema.validate(&payload(wrong)).is_err());
    }
}

#[test]
fn cycles_alternatives_and_backtracking_end() {
    for cycle in
        ["{'$ref':'#'}", "{'allOf':[{'$ref':'#'}]}", "{'not':{'anyOf':[{'if':{'$ref':'#'}}]}}"]
    {
        assert!(check(&parse(cycle), "1").starts_with("more than 320 subschemas"), "{cycle}");
    }
    let doubling = parse(&chain(60, "{'oneOf':[NEXT,NEXT]}", "false"));
    assert!(check(&doubling, "1").starts_with("the input is too complex"));
    let backtracking = parse(r"{'not':{'pattern':'^(a|a?)+(?=b)\\1$'}}");
    assert!(
        check(&backtracking, &format!("'{}'", "a".repeat(60))).contains("steps of backtracking")
    );
}

#[test]
fn long_texts_pass_patterns_with_lookahead() {
    let text = format!("'{}'", "some text ".repeat(100_000));
    assert_eq!(check(&parse(r"{'pattern':'^(?!\\s*$).+'}"), &text), "ok");
}

#[test]
fn a_deep_tree_of_alternatives_is_valid() {
    let alternative = |op| {
        format!("{{'type':'object','properties':{{'left':{{'$ref':'#'}},'op':{{'const':{op}}}}}}}")
    };
    let schema =
        parse(&format!("{{'oneOf':[{},{},{{'type':'null'}}]}}", alternative(1), alternative(2)));
    let tree = |leaf| format!("{}{leaf}{}", "{'op':2,'left':".repeat(100), "}".repeat(100));
    assert_eq!(check(&schema, &tree("null")), "ok");
    assert_ne!(check(&schema, &tree("1")), "ok");
}

fn random_schema(rng: &mut StdRng, depth: usize) -> Value {
    let leaves = [
        json!(true),
        json!(false),
        json!({"type": "object"}),
        json!({"type": ["integer", "array"]}),
        json!({"const": 1}),
        json!({"required": ["a"]}),
        json!({"minItems": 2, "pattern": "a"}),
    ];
    if depth == 0 || rng.random_range(0..5) == 0 {
        return leaves[rng.random_range(0..leaves.len())].clone();
    }
    let keywords = "allOf anyOf oneOf prefixItems properties patternProperties dependentSchemas not if then else \
                    items contains additionalProperties propertyNames unevaluatedItems unevaluatedProperties";
    let keywords: Vec<_> = keywords.split(' ').collect();
    let mut schema = json!({});
    for _ in 0..rng.random_range(1..4) {
        let index = rng.random_range(0..keywords.len());
        let [one, other] = [(); 2].map(|()| random_schema(rng, depth - 1));
        schema[keywords[index]] = match index {
            0..4 => json!([one, other]),
            4..7 => json!({"a": one, "b": other}),
            _ => one,
        };
    }
    schema
}

fn random_value(rng: &mut StdRng, depth: usize) -> Value {
    let length = rng.random_range(0..4);
    match rng.random_range(0..if depth == 0 { 3 } else { 9 }) {
        0 => json!(length),
        1 => json!("a"),
        2 => json!("b"),
        3..6 => (0..length).map(|_| random_value(rng, depth - 1)).collect(),
        _ => (0..length)
            .map(|_| (["a", "b", "ab", "c"][rng.random_range(0..4)], random_value(rng, depth - 1)))
            .collect(),
    }
}

#[test]
fn the_library_agrees_on_whole_schemas() {
    for seed in 0..300 {
        let rng = &mut StdRng::seed_from_u64(seed);
        let whole = json!({
            "$schema": "https://json-schema.org/draft/2020-12/schema",
            "$ref": "#/$defs/a",
            "$defs": {"a": random_schema(rng, 3)},
            "unevaluatedProperties": seed % 4 != 0,
        });
        let own = parse(&whole.to_string());
        let library = jsonschema::validator_for(&whole).unwrap();
        assert_eq!(own.differences(&own, crate::Policy::Strict), Ok(Vec::new()), "seed {seed}");
        for _ in 0..20 {
            let value = random_value(rng, 2);
            let is_valid = check(&own, &value.to_string()) == "ok";
            assert_eq!(is_valid, library.is_valid(&value), "seed {seed}: {whole} {value}");
        }
    }
}
