//! Patterns with the results of RE2/J 1.8, and the limits.

use proptest::prelude::*;

use super::{PatternError, TopicPattern};

#[test]
fn patterns_match_whole_names_as_in_re2j() {
    let cases = [
        ("orders", "orders", "orders2 my-orders"),
        ("a|ab", "a ab", "abb b"),
        (r"orders\..*?", "orders. orders.eu", "orders orders-eu"),
        (r"\Qa.b\E+", "a.b a.bb", "axb a.ba.b"),
        (r"x\Q.y", "x.y", "xay"),
        (r"\141\x62\x{63}\055", "abc-", "abc"),
        ("a{2,3}|b{,2}|c{02}", "aa aaa", "a aaaa b bb cc"),
        ("[a&&b]", "a b", "c"),
        ("[+--]", "-", "."),
        ("[[a]b", "ab", "b"),
        ("[]a-]", "a -", "b"),
        (r"[^\d[:upper:]]", "a _", "1 A"),
        (r"\pL\p{^Lu}\PN\P{Greek}", "Ab.1", "AB.1 Ab11"),
        ("a(?i)b|c", "ab aB C", "Ab"),
        ("(?i:a)b((?i)c)d", "AbCd", "ABcd abcD"),
        ("(?i)[^a]\u{212a}", "bk BK", "Ak"),
        (r"^(?P<x>a)\b-\B-(?<y>b)$", "a--b", "a-b"),
        ("é*a", "a", "ea"),
        ("", "", "a"),
    ];
    for (text, matching, others) in cases {
        let pattern = TopicPattern::compile(text).unwrap();
        let mut matcher = pattern.matcher();
        for name in matching.split_whitespace() {
            assert!(matcher(name) && pattern.is_match(name), "{text} does not match {name}");
        }
        for name in others.split_whitespace() {
            assert!(!matcher(name), "{text} matches {name}");
        }
    }
}

#[test]
fn invalid_patterns_get_the_description_of_re2j() {
    let cases = [
        ("missing closing )", "(a ((a)"),
        ("regexp/syntax: internal error", "a)|(b"),
        ("missing closing ]", "[ [] [a- [^]"),
        ("invalid character class range", r"[b-a] [[:foo:]] \p{Foo} \p \p{latin} \p{Latn}"),
        ("invalid escape sequence", r"\1 \8 \C \Z \E \xg0 \x{110000} \x{+1} [\b]"),
        ("invalid named capture", "(?P<>a) (?<a (?<=a)b>"),
        ("duplicate capture group name", "(?P<n>a)(?P<n>b)"),
        ("invalid or unsupported Perl syntax", "(?x)a (?=a) (?!a) (?-) (?i"),
        ("invalid nested repetition operator", "a** a++ a{2}{3} {*"),
        ("invalid repeat count", "a{1001} a{2,1} a{99999999999}"),
        ("missing argument to repetition operator", "* a|+ (?i)* {1}"),
        ("trailing backslash at end of expression", r"a\"),
    ];
    for (description, patterns) in cases {
        for pattern in patterns.split(' ') {
            let error = TopicPattern::compile(pattern).unwrap_err();
            assert_eq!(error.to_string(), description, "{pattern}");
        }
    }
}

#[test]
fn large_patterns_of_real_use_are_accepted() {
    let name = |number: u64| format!("{:x}.events", number.wrapping_mul(0x9e37_79b9) % (1 << 32));
    let names: Vec<_> = (1..=300).map(name).collect();
    let cases = [
        (names.join("|"), name(300)),
        (format!(".*({}).*", names[..20].join("|")), format!("eu.{}.v2", name(20))),
        (r"[\w.-]{1,249}".to_owned(), "x".repeat(249)),
        (r".*-\pL{200}".to_owned(), format!("a-{}", "x".repeat(200))),
        (r"^.*\.orders\..{1,64}".to_owned(), "eu.orders.orders.paid".to_owned()),
        (r".*\.orders\..{1,249}".to_owned(), "eu.orders.paid".to_owned()),
        (".*-.{36}".to_owned(), format!("a-{}", "-".repeat(36))),
    ];
    for (pattern, name) in cases {
        assert!(TopicPattern::compile(&pattern).unwrap().is_match(&name), "{pattern}");
    }
}

#[test]
fn expensive_patterns_are_rejected() {
    let patterns = [
        "((a{1000}){1000}){1000}".to_owned(),
        ".*a.{700}".to_owned(),
        "a".repeat(40_000),
        "(".repeat(30_000),
        format!("{}a{}", "(".repeat(65), ")".repeat(65)),
        format!("a{}", "*(?i)".repeat(5000)),
    ];
    for pattern in patterns {
        assert_eq!(TopicPattern::compile(&pattern).unwrap_err(), PatternError::TooComplex);
    }
}

proptest! {
    #[test]
    fn any_text_is_compiled_or_rejected(bytes in proptest::collection::vec(0..32_usize, 0..12)) {
        let alphabet: Vec<char> = r"\\(()[]{}|*+?.^$-:,<>019QEPpxiaé".chars().collect();
        let text: String = bytes.into_iter().map(|index| alphabet[index]).collect();
        if let Ok(pattern) = TopicPattern::compile(&text) {
            // Topic names have no spaces.
            prop_assert!(!pattern.is_match("a a"));
        }
    }
}
