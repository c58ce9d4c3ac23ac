//! Restriction of filters of other users: an upper bound of their work and memory, from their syntax.
//!
//! Without definitions, variables and recursion, a filter handles each value once. Its results can still become
//! large by repetition, so the growth of every part is limited.

use jaq_core::{
    load::{
        lex::StrPart,
        parse::{BinaryOp, Term},
    },
    ops::Math,
    path::Part,
};

/// Limit of the size of a result, as a multiple of the input.
const GROWTH_MAX: u64 = 100;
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
/// Functions that add escape characters.
const ESCAPING: (&[&str], u64) = (&["tojson", "tostring"], 6);

/// The results of a term.
#[derive(Clone, Copy)]
struct Bound {
    /// Their size as a multiple of the input.
    growth: u64,
    /// Whether their number depends on the input.
    is_many: bool,
}

const ONE: Bound = Bound { growth: 1, is_many: false };

/// Checks that a valid program is allowed.
pub(super) fn check(code: &str) -> Result<(), String> {
    if code.chars().filter(|c| !c.is_alphanumeric()).count() > SEPARATORS_MAX {
        return Err(format!(
            "more than {SEPARATORS_MAX} spaces and punctuation marks; `chronik consume --filter` accepts longer filters"
        ));
    }
    // The compiler explains invalid programs.
    let Some(term) = jaq_core::load::parse(code, |parser| parser.term()) else { return Ok(()) };
    bound(&term).map(drop)
}

fn bound(term: &Term<&str>) -> Result<Bound, String> {
    let result = match term {
        Term::Id | Term::Num(_) => ONE,
        Term::Str(None, parts) => combined(parts.iter().filter_map(|part| match part {
            StrPart::Term(term) => Some(term),
            StrPart::Str(_) | StrPart::Char(_) => None,
        }))?,
        Term::Arr(None) => ONE,
        Term::Arr(Some(term)) => Bound { is_many: false, ..bound(term)? },
        Term::Obj(entries) => {
            combined(entries.iter().flat_map(|(key, value)| std::iter::once(key).chain(value)))?
        }
        Term::Neg(term) | Term::TryCatch(term, None) => bound(term)?,
        Term::BinOp(left, operator, right) => binary(left, operator, right)?,
        Term::IfThenElse(cases, otherwise) => {
            let terms = cases.iter().flat_map(|(condition, then)| [condition, then]);
            combined(terms.chain(otherwise.as_deref()))?
        }
        Term::Call(name, arguments) if FUNCTIONS.contains(name) => {
            let Bound { growth, is_many } = combined(arguments.iter())?;
            let factor = if ESCAPING.0.contains(name) { ESCAPING.1 } else { 1 };
            Bound { growth: growth.saturating_mul(factor), is_many }
        }
        Term::Call(name, _) => return Err(format!("the function {name} is not allowed here")),
        Term::Path(base, path) => {
            let mut result = bound(base)?;
            for (part, _) in &path.0 {
                match part {
                    Part::Index(index) => drop(combined([&**base, index].into_iter())?),
                    Part::Range(None, None) => result.is_many = true,
                    Part::Range(from, to) => drop(combined(from.iter().chain(to))?),
                }
            }
            result
        }
        _ => {
            return Err("definitions, variables, loops and formats are not allowed here".to_owned());
        }
    };
    match result.growth {
        0..=GROWTH_MAX => Ok(result),
        _ => Err("the filter could create values that are too large".to_owned()),
    }
}

fn binary(
    left: &Term<&str>,
    operator: &BinaryOp<&str>,
    right: &Term<&str>,
) -> Result<Bound, String> {
    let product = || -> Result<Bound, String> {
        let (left, right) = (bound(left)?, bound(right)?);
        let growth = left.growth.saturating_mul(right.growth);
        Ok(Bound { growth, is_many: left.is_many || right.is_many })
    };
    match operator {
        BinaryOp::Pipe(None) => product(),
        BinaryOp::Comma | BinaryOp::Alt => {
            let (left, right) = (bound(left)?, bound(right)?);
            let growth = left.growth.saturating_add(right.growth);
            Ok(Bound { growth, is_many: left.is_many || right.is_many })
        }
        // The results are true or false.
        BinaryOp::Or | BinaryOp::And | BinaryOp::Cmp(_) => {
            Ok(Bound { growth: 1, ..combined([left, right].into_iter())? })
        }
        BinaryOp::Math(Math::Mul) => {
            Err("multiplication is not allowed here, because it repeats strings".to_owned())
        }
        BinaryOp::Math(_) => combined([left, right].into_iter()),
        _ => Err("variables and assignments are not allowed here".to_owned()),
    }
}

/// The bound of terms whose results are combined. If several had many results, each would be combined with each.
fn combined<'t>(terms: impl Iterator<Item = &'t Term<&'t str>>) -> Result<Bound, String> {
    let mut all = Bound { growth: 0, is_many: false };
    for term in terms {
        let one = bound(term)?;
        if all.is_many && one.is_many {
            return Err("the filter combines several lists with each other".to_owned());
        }
        all.is_many |= one.is_many;
        all.growth = all.growth.saturating_add(one.growth);
    }
    Ok(Bound { growth: all.growth.max(1), ..all })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn useful_filters_are_allowed() {
        for code in [
            ".value.amount > 900",
            ".value.id == 9007199254740993 and (.key | startswith(\"a\"))",
            "[.value.items[].price] | add > 5",
            "any(.value.items[]; .sku == \"x\")",
            ".value.type == (\"a\", \"b\")",
            ".headers.type // \"none\" | test(\"^or\")",
            "if .offset < 5 then .value.a else .value.b end",
            ".value.list[0:3] | length == 3",
            ".value |",
        ] {
            assert_eq!(check(code), Ok(()), "{code}");
        }
    }

    #[test]
    fn deep_filters_do_not_overflow_the_stack() {
        for level in ["(", "-", ".|", ".a", "try "] {
            assert!(check(&format!("{}1", level.repeat(20_000))).is_err(), "{level}");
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
            "[.[] + .[]]",
            "{a: .[], b: .[]}",
            "\"\\(.[])\\(.[])\"",
            "[.,.]|[.,.]|[.,.]|[.,.]|[.,.]|[.,.]|[.,.]|tojson",
            ".+.|.+.|.+.|.+.|.+.|.+.|.+.",
            "tojson|tojson|tojson",
            ".value = 5",
            "label $x | break $x",
            "@base64 \"x\"",
            "halt",
            "first(repeat(empty))",
            ".[repeat(1)]",
            "map(repeat(1))",
            "\"\\(repeat(1))\"",
        ] {
            assert!(check(code).is_err(), "{code}");
        }
    }
}
