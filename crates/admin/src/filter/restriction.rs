//! Filters of other users: a subset of jq, in which every result counts against a budget.

use chronik_client::ConsumedRecord;
use jaq_core::{
    load::{
        self,
        lex::StrPart,
        parse::{BinaryOp, Def, Term},
    },
    ops::Math,
    path::Part,
};

use super::{Filter, budget};

/// Limit of a record. Decoded values can need 100 times as much memory.
const RECORD_BYTES_MAX: usize = 2 << 20;
/// Limit of a program.
const CODE_BYTES_MAX: usize = 2_000;
/// Limit of nested terms. The budget adds up to two levels to each.
const DEPTH_MAX: usize = 50;
/// Limit of the characters between names and numbers. Each level of a program needs one, and uses up to 4 KiB of stack.
const SEPARATORS_MAX: usize = 200;

/// The allowed functions. Others repeat, read the environment, or are not useful to select records.
const FUNCTIONS: &[&str] = &[
    "abs",
    "add",
    "all",
    "any",
    "ascii_downcase",
    "ascii_upcase",
    "ceil",
    "contains",
    "empty",
    "endswith",
    "false",
    "first",
    "floor",
    "fromdate",
    "fromjson",
    "has",
    "isempty",
    "keys",
    "last",
    "length",
    "ltrimstr",
    "map",
    "max",
    "min",
    "not",
    "now",
    "null",
    "round",
    "rtrimstr",
    "select",
    "split",
    "startswith",
    "test",
    "todate",
    "tojson",
    "tonumber",
    "tostring",
    "trim",
    "true",
    "type",
    "values",
];
/// Functions that are replaced by definitions in `budget.jq`.
const REPLACEMENTS: &[&str] = &["_contains", "_has", "_max", "_min", "_test"];

/// A program of another user. It cannot run without end, use unlimited memory, or read the environment.
#[derive(Debug)]
pub struct RestrictedFilter(Filter);

impl RestrictedFilter {
    /// Compiles a program.
    ///
    /// # Errors
    /// The program is invalid, or uses a part of jq that is not allowed.
    pub fn compile(code: &str) -> Result<Self, String> {
        let separators = code.chars().filter(|c| !c.is_alphanumeric()).count();
        if code.len() > CODE_BYTES_MAX || separators > SEPARATORS_MAX {
            return Err(format!(
                "more than {CODE_BYTES_MAX} bytes or {SEPARATORS_MAX} spaces and punctuation marks; `chronik consume --filter` accepts longer filters"
            ));
        }
        // The compiler explains invalid programs. Only the checked term runs, never this result.
        Filter::compile(code)?;
        let mut body =
            load::parse(code, |parser| parser.term()).ok_or("modules are not allowed here")?;
        restrict(&mut body, DEPTH_MAX)?;
        let mut definitions =
            load::parse(budget::DEFINITIONS, |parser| parser.defs()).unwrap_or_default();
        definitions.push(Def { name: "_main", args: Vec::new(), body });
        Filter::compile_with(definitions, "_main").map(Self)
    }

    /// Whether the record matches; `None` if it is too large, or the program exceeds its budget. A value that the
    /// program does not fit, such as text instead of JSON, does not match.
    #[must_use]
    pub fn matches(&self, consumed: &ConsumedRecord) -> Option<bool> {
        if consumed.memory_bytes() > RECORD_BYTES_MAX {
            return None;
        }
        budget::within(|| self.0.matches(consumed).unwrap_or(false))
    }
}

/// Checks that a term is allowed, and makes each of its results count against the budget.
fn restrict(term: &mut Term<&str>, levels: usize) -> Result<(), String> {
    let levels = levels.checked_sub(1).ok_or("the filter has too many levels")?;
    // An access such as `.value.id` does not read the rest of its input.
    let is_access = matches!(&*term, Term::Path(base, path)
        if matches!(**base, Term::Id) && path.0.iter().all(|(part, _)| matches!(part, Part::Index(_))));
    for operand in operands(term)? {
        if is_access {
            *operand = call("_charge_step");
        } else {
            restrict(operand, levels)?;
        }
    }
    let replaced = match std::mem::take(term) {
        Term::Call(name, arguments) => {
            let replacement =
                REPLACEMENTS.iter().find(|other| other.strip_prefix('_') == Some(name));
            let name = replacement.copied().unwrap_or(name);
            pipe(call("_charge"), Term::Call(name, arguments))
        }
        // The difference of arrays sorts them, which can panic: jaq's numbers have no total order.
        Term::BinOp(left, BinaryOp::Math(Math::Sub), right) => {
            Term::BinOp(left, BinaryOp::Math(Math::Sub), Box::new(pipe(*right, call("_scalar"))))
        }
        other => other,
    };
    *term = pipe(replaced, call("_charge"));
    Ok(())
}

/// The terms in an allowed term, except for constant indexes.
fn operands<'t, 's>(term: &'t mut Term<&'s str>) -> Result<Vec<&'t mut Term<&'s str>>, String> {
    let forbidden = |what: &str| format!("{what} not allowed here");
    let mut all: Vec<&'t mut Term<&'s str>> = Vec::new();
    match term {
        Term::Id | Term::Num(_) | Term::Arr(None) => {}
        Term::Str(None, parts) => {
            for part in parts {
                if let StrPart::Term(inner) = part {
                    all.push(inner);
                }
            }
        }
        Term::Arr(Some(inner)) | Term::Neg(inner) | Term::TryCatch(inner, None) => {
            all.push(inner.as_mut())
        }
        Term::Obj(entries) => {
            for (key, value) in entries {
                all.push(key);
                all.extend(value.as_mut());
            }
        }
        Term::BinOp(_, BinaryOp::Math(Math::Mul), _) => {
            return Err(forbidden("multiplication repeats strings and is"));
        }
        Term::BinOp(
            left,
            BinaryOp::Pipe(None)
            | BinaryOp::Comma
            | BinaryOp::Alt
            | BinaryOp::Or
            | BinaryOp::And
            | BinaryOp::Cmp(_)
            | BinaryOp::Math(_),
            right,
        ) => all.extend([left.as_mut(), right.as_mut()]),
        Term::IfThenElse(cases, otherwise) => {
            for (condition, then) in cases {
                all.extend([condition, then]);
            }
            all.extend(otherwise.as_deref_mut());
        }
        Term::Call(name, arguments) => {
            let name: &str = name;
            if !FUNCTIONS.contains(&name) {
                return Err(forbidden(&format!("the function {name} is")));
            }
            if name == "split" && arguments.len() > 1 {
                return Err(forbidden("split with a regular expression is"));
            }
            all.extend(arguments.iter_mut());
        }
        Term::Path(base, path) => {
            let is_allowed = path.0.iter().all(|(part, _)| match part {
                Part::Index(index) => is_constant(index),
                Part::Range(from, to) => from.iter().chain(to).all(is_constant),
            });
            if !is_allowed {
                return Err(forbidden("computed indexes are"));
            }
            all.push(base.as_mut());
        }
        _ => return Err(forbidden("definitions, variables, assignments, loops and formats are")),
    }
    Ok(all)
}

fn is_constant(term: &Term<&str>) -> bool {
    match term {
        Term::Num(_) => true,
        Term::Neg(inner) => matches!(**inner, Term::Num(_)),
        Term::Str(None, parts) => !parts.iter().any(|part| matches!(part, StrPart::Term(_))),
        _ => false,
    }
}

fn call(name: &str) -> Term<&str> {
    Term::Call(name, Vec::new())
}

fn pipe<'s>(left: Term<&'s str>, right: Term<&'s str>) -> Term<&'s str> {
    Term::BinOp(Box::new(left), BinaryOp::Pipe(None), Box::new(right))
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, sample::select};

    use super::*;
    use crate::filter::tests::record;

    fn run(code: &str, value: &str) -> Option<bool> {
        RestrictedFilter::compile(code).unwrap().matches(&record(value))
    }

    #[test]
    fn useful_filters_are_allowed() {
        let value =
            r#"{"id": 9007199254740993, "items": [{"sku": "x", "price": 2}, {"price": 4}]}"#;
        for code in [
            r#".value.id - 1 == 9007199254740992 and (.topic | startswith("t"))"#,
            "[.value.items[].price] | add > 5 and min == 2 and max == 4",
            r#"any(.value.items[]; .sku == "x")"#,
            r#".headers.type // "none" | test("^OR[a-z]{3}$"; "gi")"#,
            r#".value | has("id") and contains({items: [{price: 4}]})"#,
            "if .offset < 5 then .value.a else .value.items[-1] end",
            ".value.items[0:1] | length == 1",
            r#"{offset} | "n\(.offset)" == "n7""#,
        ] {
            assert_eq!(run(code, value), Some(true), "{code}");
            assert_eq!(run(&format!("({code}) | not"), value), Some(false), "{code}");
        }
        assert_eq!(run(r#".value | test("b$")"#, &"a".repeat(100_000)), Some(false));
    }

    #[test]
    fn expensive_filters_exceed_the_budget() {
        let list = format!("[{}0]", "1,".repeat(50_000));
        let text = "a".repeat(500_000);
        let pairs = |pair: &str| [pair; 16].join("+");
        for (code, value) in [
            (format!("[{}]", pairs("(1,1,1)")), "1"),
            // The results are errors, which are ignored.
            (format!(".value | {}+.[]?", pairs("(.a,.a,.a)")), text.as_str()),
            (format!(".value{}", "|.+.".repeat(8)), text.as_str()),
            (format!(".value{}", r#"|"\([.,.])""#.repeat(8)), text.as_str()),
            (".value | [. + (.[] | [.])]?".to_owned(), list.as_str()),
            (".value | contains(.)".to_owned(), list.as_str()),
            (".value | has(.[25000:])".to_owned(), list.as_str()),
            (r#".value | test("(a{99}){999}b")"#.to_owned(), text.as_str()),
            (".value | test(.)".to_owned(), text.as_str()),
            ("{(0/0): 1} | keys".to_owned(), "1"),
        ] {
            assert_eq!(run(&code, value), None, "{code}");
        }
        assert_eq!(run(".offset", &"a".repeat(RECORD_BYTES_MAX)), None);
    }

    #[test]
    fn panics_of_jaq_are_avoided() {
        assert_eq!(run(r#".value | test("((a)|(b))+")"#, "ba"), Some(true));
        assert_eq!(run(".value | -. | floor", "+1.5"), Some(false));
        assert_eq!(run(".value | . - .", "[1]"), Some(false));
        assert_eq!(run(r#".value | type == "string""#, &"9".repeat(100_000)), Some(true));
    }

    /// Values at the limits of their types, as JSON and as terms.
    const EXTREMES: &[&str] = &[
        "null",
        "true",
        "0",
        "-1",
        "-0.0",
        "0.5",
        "1e308",
        "-1e999",
        "9223372036854775807",
        "-9223372036854775808",
        "-99999999999999999999",
        "253402300800",
        r#""""#,
        r#""-""#,
        r#"" é\u0000𝄞 ""#,
        r#""(é|)*$""#,
        r#""-9223372036854775808""#,
        r#""9999-12-31T23:59:60Z""#,
        "[]",
        r#"[1e999,-1,"a",null]"#,
        "[[0.5],{}]",
        r#"{"":1,"a":[]}"#,
    ];
    const OPERATORS: &[&str] = &["|", "|", ",", "+", "-", "/", "%", "<", "==", "//"];

    /// Programs of the allowed functions and operators. Some have a wrong number of arguments.
    fn programs() -> impl Strategy<Value = String> {
        let leaves = [&[".", ".[]", "0/0"][..], EXTREMES, FUNCTIONS].concat();
        let leaf = prop_oneof![Just("."), select(leaves)].prop_map(str::to_owned);
        leaf.prop_recursive(3, 8, 2, |term| {
            let index = || select(EXTREMES);
            prop_oneof![
                4 => (term.clone(), select(OPERATORS), term.clone()).prop_map(|(a, operator, b)| format!("({a}){operator}({b})")),
                2 => (select(FUNCTIONS), term.clone()).prop_map(|(name, a)| format!("{name}({a})")),
                1 => (term.clone(), term.clone()).prop_map(|(a, b)| format!("test({a};{b})")),
                1 => term.clone().prop_map(|a| format!("-({a})")),
                1 => term.clone().prop_map(|a| format!("[{a}]")),
                1 => (term.clone(), index()).prop_map(|(a, at)| format!("({a})[{at}]")),
                1 => (term, index(), index()).prop_map(|(a, from, to)| format!("({a})[{from}:{to}]")),
            ]
        })
    }

    proptest! {
        /// A panic would stop the node that serves the console.
        #[test]
        fn allowed_filters_do_not_panic(program in programs()) {
            if let Ok(filter) = RestrictedFilter::compile(&format!("[.value|{program}]")) {
                for value in EXTREMES {
                    let _ = filter.matches(&record(value));
                }
                let mut invalid_text = record("");
                invalid_text.record.value = Some(b"\xff a\xf0\x9d"[..].into());
                let _ = filter.matches(&invalid_text);
            }
        }
    }

    #[test]
    fn deep_filters_do_not_overflow_the_stack() {
        for level in ["(", "-", ".|", ".a", "try "] {
            assert!(
                RestrictedFilter::compile(&format!("{}1", level.repeat(20_000))).is_err(),
                "{level}"
            );
        }
    }

    #[test]
    fn filters_without_limit_are_rejected() {
        for code in [
            "def f: f; f",
            "repeat(1)",
            "range(1e18)",
            "last(range(1e18))",
            "..",
            "recurse(.)",
            "\"a\" * 1e10",
            "env",
            "input",
            "$ENV",
            "reduce .[] as $x (0; .)",
            ". as $x | $x",
            "module {}; halt",
            "_charge",
            ".[.]",
            "split(\"a\"; \"g\")",
            ".value = 5",
            "label $x | break $x",
            "@base64 \"x\"",
            "halt",
            "first(repeat(empty))",
            ".[repeat(1)]",
            "map(repeat(1))",
            "\"\\(repeat(1))\"",
        ] {
            assert!(RestrictedFilter::compile(code).is_err(), "{code}");
        }
    }
}
