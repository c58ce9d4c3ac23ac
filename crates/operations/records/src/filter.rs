//! Filters in the language of jq, for records and their values.
//!
//! A filter can loop forever, exhaust the memory or panic. A server must run it in a process of its own.

use std::fmt;

use chronik_client::ConsumedRecord;
use chronik_schema::{json, msgpack};
use jaq_core::{
    Compiler, Ctx, Vars, data,
    load::{Arena, File, Loader, lex, parse},
    native, unwrap_valr,
};
use jaq_json::{Map, Val, ValR, read};

type Data = data::JustLut<Val>;

/// As in jq, values of different types are an error. jaq answers `false`, so a search for text in objects would find nothing,
/// and not say why. The later definition of a name applies.
const STRICT_CONTAINMENT: &str = r#"
    def contains_any_type($part): contains($part);
    def contains($part):
        if type == ($part | type) then contains_any_type($part)
        else error("\(type) and \($part | type) cannot have their containment checked") end;
    def inside($whole): . as $part | $whole | contains($part);
"#;

/// A compiled jq program.
pub struct Filter(jaq_core::Filter<Data>);

impl fmt::Debug for Filter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Filter")
    }
}

impl Filter {
    /// Compiles a program.
    ///
    /// # Errors
    /// The program is invalid.
    pub fn compile(code: &str) -> Result<Self, String> {
        let own_defs = parse(STRICT_CONTAINMENT, |parser| parser.defs()).unwrap_or_default();
        let defs = jaq_core::defs().chain(jaq_std::defs()).chain(jaq_json::defs()).chain(own_defs);
        let funs = jaq_core::funs().chain(jaq_std::funs()).chain(jaq_json::funs());
        // The first function with a name applies. jaq's own `fromjson` has no depth limit.
        let run: jaq_core::RunPtr<Data> = |input| native::bome(from_json(&input.1));
        let limited = native::run::<Data>(("fromjson", native::v(0), run));
        let funs = std::iter::once(limited).chain(funs);
        let arena = Arena::default();
        let loaded = Loader::new(defs).load(&arena, File { code, path: () });
        let modules = loaded.map_err(|errors| {
            let reasons = errors.into_iter().flat_map(|(_, error)| load_reasons(error));
            reasons.collect::<Vec<_>>().join("; ")
        })?;
        let compiled = Compiler::default().with_funs(funs).compile(modules);
        let filter = compiled.map_err(|errors| {
            let undefined = errors.into_iter().flat_map(|(_, undefined)| undefined);
            let reasons =
                undefined.map(|(name, kind)| format!("undefined {} {name}", kind.as_str()));
            reasons.collect::<Vec<_>>().join("; ")
        })?;
        Ok(Self(filter))
    }

    fn run(&self, input: Val) -> Option<Result<Val, String>> {
        let context = Ctx::<Data>::new(&self.0.lut, Vars::new([]));
        let first = self.0.id.run((context, input)).map(unwrap_valr).next()?;
        Some(first.map_err(|error| error.to_string()))
    }

    /// Whether the first result is neither `false`, `null` nor missing.
    ///
    /// # Errors
    /// The program does not fit the record.
    pub fn matches(&self, record: &ConsumedRecord) -> Result<bool, String> {
        let result = self.run(object(record)).transpose()?;
        Ok(!matches!(result, None | Some(Val::Null | Val::Bool(false))))
    }

    /// The first result for a value: strings without quotation marks, others as JSON.
    ///
    /// # Errors
    /// The program does not fit the value.
    pub fn extract(&self, value: &[u8]) -> Result<Option<Vec<u8>>, String> {
        match self.run(content(value)).transpose()? {
            None | Some(Val::Null) => Ok(None),
            Some(Val::TStr(text)) => Ok(Some(text.to_vec())),
            Some(other) => Ok(Some(other.to_string().into_bytes())),
        }
    }
}

fn load_reasons(error: jaq_core::load::Error<&str>) -> Vec<String> {
    use jaq_core::load::Error;
    let place = |found: &str| match found.trim().is_empty() {
        true => "the end".to_owned(),
        false => format!("`{found}`"),
    };
    let lexed = |(expected, found): (lex::Expect<&str>, &str)| {
        format!("expected {} at {}", expected.as_str(), place(found))
    };
    let parsed = |(expected, found): (parse::Expect<&str>, &str)| {
        format!("expected {} at {}", expected.as_str(), place(found))
    };
    match error {
        Error::Lex(errors) => errors.into_iter().map(lexed).collect(),
        Error::Parse(errors) => errors.into_iter().map(parsed).collect(),
        Error::Io(errors) => errors.into_iter().map(|(_, reason)| reason).collect(),
    }
}

/// The input of a filter. Fields have the names of the JSON output; value and key are decoded if they are JSON or
/// MsgPack.
fn object(consumed: &ConsumedRecord) -> Val {
    let record = &consumed.record;
    let text = |text: &str| Val::from(text.to_owned());
    let number = |number: i64| Val::from(number as isize);
    let optional = |bytes: &Option<bytes::Bytes>| bytes.as_deref().map_or(Val::Null, content);
    let headers = record.headers.iter().map(|header| {
        (Val::utf8_str(header.key.clone()), header.value.clone().map_or(Val::Null, Val::utf8_str))
    });
    let fields = [
        ("topic", text(&consumed.partition.topic)),
        ("partition", number(i64::from(consumed.partition.partition))),
        ("offset", number(consumed.offset)),
        ("timestamp", number(record.timestamp.0)),
        ("key", optional(&record.key)),
        ("value", optional(&record.value)),
        ("headers", Val::obj(headers.collect())),
    ];
    Val::obj(fields.into_iter().map(|(name, value)| (text(name), value)).collect::<Map>())
}

/// A JSON or MsgPack value, or a string.
fn content(bytes: &[u8]) -> Val {
    let converted = msgpack::detect(bytes);
    let text = converted.as_ref().map_or(bytes, |text| text.as_bytes());
    parse_json(text).unwrap_or_else(|| Val::utf8_str(bytes.to_vec()))
}

fn parse_json(bytes: &[u8]) -> Option<Val> {
    if json::is_within_limits(bytes) { read::parse_single(bytes).ok() } else { None }
}

/// jq's `fromjson`, which `tonumber` also uses.
fn from_json(input: &Val) -> ValR {
    // Integers such as 007 are not JSON.
    let integer =
        |text: &[u8]| std::str::from_utf8(text).ok()?.parse::<isize>().ok().map(Val::from);
    let parsed =
        if let Val::TStr(text) = input { parse_json(text).or_else(|| integer(text)) } else { None };
    parsed.ok_or_else(|| jaq_json::Error::str("expected a string that contains JSON"))
}

#[cfg(test)]
mod tests {
    use chronik_client::{PartitionName, Record, RecordHeader};
    use chronik_schema::limits::DEPTH_MAX;

    use super::*;

    fn record(value: &str) -> ConsumedRecord {
        let header = RecordHeader { key: "type".into(), value: Some("order".into()) };
        let record = Record {
            value: Some(value.to_owned().into()),
            headers: vec![header],
            ..Record::default()
        };
        ConsumedRecord {
            partition: PartitionName::new("t", 0),
            offset: 7,
            record,
            is_transactional: false,
        }
    }

    #[test]
    fn values_are_compared_exactly() {
        let matches =
            |filter: &str, value| Filter::compile(filter).unwrap().matches(&record(value));
        let json = r#"{"id": 9007199254740993, "amount": 950}"#;
        assert_eq!(matches(".value.amount > 900", json), Ok(true));
        assert_eq!(matches(".value.id == 9007199254740992", json), Ok(false));
        assert_eq!(matches(".headers.type == \"order\" and .offset == 7", json), Ok(true));
        assert_eq!(matches(".value | test(\"^te\")", "text"), Ok(true));
        assert_eq!(matches(".value.missing", json), Ok(false));
        assert!(matches(".value.amount", "text").is_err());
    }

    #[test]
    fn text_is_not_silently_absent_from_an_object() {
        let matches =
            |filter: &str| Filter::compile(filter).unwrap().matches(&record(r#"{"name": "anna"}"#));
        assert!(matches(r#".value | contains("ann")"#).unwrap_err().contains("object and string"));
        assert!(matches(r#".value as $all | "ann" | inside($all)"#).is_err());
        assert_eq!(matches(r#".value | tostring | contains("ann")"#), Ok(true));
        assert_eq!(matches(r#".value | contains({name: "bob"})"#), Ok(false));
    }

    #[test]
    fn deep_values_do_not_overflow_the_stack() {
        let extract =
            |filter: &str, value: &str| Filter::compile(filter).unwrap().extract(value.as_bytes());
        for level in ["[", "{\"a\":", "[\"]\",", r#"["\\","#, r#"["\"]","#, "[#]\n"] {
            let value = level.repeat(100_000);
            assert_eq!(extract("type", &value), Ok(Some(b"string".to_vec())), "{level}");
            assert!(extract("fromjson", &value).is_err() && extract("tonumber", &value).is_err());
        }
        let closed = "[".repeat(100_000) + &"]".repeat(100_000);
        assert_eq!(extract("type", &closed), Ok(Some(b"string".to_vec())));
        let deepest = format!("{}\"#[\"{}", "[".repeat(DEPTH_MAX), "]".repeat(DEPTH_MAX));
        assert_eq!(extract("type", &deepest), Ok(Some(b"array".to_vec())));
        assert_eq!(extract("tonumber + 1", "\"05\""), Ok(Some(b"6".to_vec())));
    }

    #[test]
    fn msgpack_is_decoded_with_exact_integers() {
        let value = b"\x81\xa2id\xcf\xff\xff\xff\xff\xff\xff\xff\xff";
        let extracted = Filter::compile(".id - 1").unwrap().extract(value);
        assert_eq!(extracted, Ok(Some(b"18446744073709551614".to_vec())));
    }

    #[test]
    fn keys_are_extracted() {
        let extract =
            |filter: &str| Filter::compile(filter).unwrap().extract(br#"{"id": 5, "name": "a"}"#);
        assert_eq!(extract(".name"), Ok(Some(b"a".to_vec())));
        assert_eq!(extract(".id"), Ok(Some(b"5".to_vec())));
        assert_eq!(extract(".other"), Ok(None));
    }

    #[test]
    fn errors_name_the_wrong_part() {
        assert!(Filter::compile(".value |").unwrap_err().contains("expected"));
        assert!(Filter::compile("valu(1)").unwrap_err().contains("valu"));
    }
}
