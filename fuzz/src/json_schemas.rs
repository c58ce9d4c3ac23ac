//! JSON Schemas and their payloads.

use std::sync::LazyLock;

use chronik_schema::framing::Payload;
use chronik_schema::{Checks, Format, Policy, Schema};

use crate::schemas::schema_text;

/// Schemas, each with a valid value.
const SAMPLES: [(&str, &str); 2] = [
    (
        r##"{"$id":"https://example.com/a.json","type":"object","required":["id"],"properties":{
            "id":{"type":["integer","null"],"minimum":-1.5e3,"multipleOf":0.5,"default":null},
            "state":{"type":"string","enum":["a","b"],"pattern":"^(?!c)[a-z]+$"},
            "parts":{"oneOf":[{"type":"null"},{"$ref":"a.json#/definitions/l"}]}},
            "patternProperties":{"^x-":false},"dependencies":{"state":["id"],"id":{"maxProperties":9}},
            "definitions":{"l":{"type":"array","items":[{"$ref":"#"}],"additionalItems":{"const":1}}}}"##,
        r#"{"id":7,"state":"a","parts":[{"id":null},1]}"#,
    ),
    (
        r##"{"$schema":"https://json-schema.org/draft/2020-12/schema","$dynamicAnchor":"n",
            "prefixItems":[{"not":{"$ref":"#s"}}],"contains":true,"maxContains":4,"uniqueItems":true,
            "anyOf":[{"items":{"$dynamicRef":"#n"}},{"if":{"minItems":2},"then":true}],
            "allOf":[{"properties":{"a":{}}}],"unevaluatedProperties":false,
            "$defs":{"s":{"$anchor":"s","type":"string","maxLength":3}}}"##,
        r#"[1e2,[{"a":"é"}]]"#,
    ),
];

static SCHEMAS: LazyLock<[Schema; 2]> = LazyLock::new(|| {
    SAMPLES.map(|(text, _)| Schema::parse(Format::Json, text, &[], Checks::New).expect("a schema"))
});

/// Parses a JSON Schema, compares it, and checks values with it. It must be compatible with itself.
pub fn json_schemas(data: &[u8]) {
    let Some(schema) = schema_text(Format::Json, data) else { return };
    assert_eq!(schema.differences(&schema, Policy::Strict).unwrap_or_default(), []);
    for (other, (_, value)) in SCHEMAS.iter().zip(SAMPLES) {
        for (reader, writer) in [(&schema, other), (other, &schema)] {
            let [strict, lenient] =
                [Policy::Strict, Policy::Lenient].map(|policy| reader.differences(writer, policy));
            if let (Ok(strict), Ok(lenient)) = (strict, lenient) {
                assert!(!strict.is_empty() || lenient.is_empty(), "{lenient:?}");
            }
        }
        let _ = schema.encode(&[], value);
    }
}

/// Decodes and validates a payload. Encoding its decoded text must have the same verdict.
pub fn json_payloads(bytes: &[u8]) {
    let payload = Payload { message: Vec::new(), bytes };
    for schema in SCHEMAS.iter() {
        crate::tables::add_row(schema, bytes);
        let encoded = schema.decode(&payload).and_then(|text| schema.encode(&[], &text));
        assert_eq!(encoded.is_ok(), schema.validate(&payload).is_ok());
    }
}

pub(crate) fn samples(name: &str) -> Vec<Vec<u8>> {
    let select = |(schema, value)| if name == "json_schemas" { schema } else { value };
    SAMPLES.into_iter().map(select).map(|text: &str| text.as_bytes().to_vec()).collect()
}
