//! Patterns with the results of Java, and the limits.

use proptest::prelude::*;

use super::*;

const STEPS: usize = 1_000_000;

/// The verdict, on which both engines must agree.
fn finds(regex: &JavaRegex, text: &str) -> bool {
    let verdict = regex.finds(text, &mut { STEPS }).unwrap();
    assert_eq!(regex.groups_at(text, 0, &mut { STEPS }).unwrap().is_some(), verdict);
    verdict
}

/// The results are those of Java 25.
#[test]
fn patterns_have_the_meaning_of_java() {
    for (pattern, matching, other) in [
        (r"[\w-.]+", "a-b.c_1", "a,b"),
        (r"[\w.-]+|[-a]|[a-c-e]", "a-.", "ä"),
        (r"\w\d\s", "a1 ", "a١ "),
        (r"\W", "ä", "a"),
        (r"(?i)cn=ä", "CN=ä", "CN=Ä"),
        (r"(?i)[j-l][^a]", "KB", "\u{212a}B"),
        (r"(?i)[^a]", "b", "A"),
        (r"((?i)a|b)c", "Bc", "BC"),
        (r"[[:alpha:]]+", ":alph", "b"),
        (r"[]a]}", "]}", "b}"),
        (r"[a-z&&[^b]]", "a", "b"),
        (r"[^a[b]]", "c", "b"),
        (r"[+--~~]+", ",~", "a"),
        (r"\<a\>\=\,\/\ \é", "<a>=,/ é", "a=,/ é"),
        (r"\Qa.b\E+\Q(", "a.bb(", "axb("),
        (r"\p{Alpha}\p{L}\P{Digit}\pL\p{IsLatin}", "aäxяé", "ääxяé"),
        (r"\x41\u00e4\0101\x{1F600}\h", "AäA😀\u{a0}", "AäA😀x"),
        (r"\A(?<cn>a{2,3}?)\b\Z", "aaa", "a"),
        (r"^CN=(.*?)(?=,|$).*$", "CN=a,O=b", "O=b"),
        (r"(?!\s*$).+", " a", "  "),
        (r"\w+(?<=\d)-(?<!0-)x", "a1-x", "a0-x"),
        (r"(?i)(?<q>[ab])x\k<q>\1", "axAa", "axba"),
        (r"a*+b|(?>c|cd)e", "aab", "cde"),
        (r"(a*)*b{0}(c|)+", "aacc", "aab"),
        (r"(?iu)ä", "Ä", "a"),
        ("a$\r\n|b.|(?s:c.)|(?m:d$\n^e)", "d\ne", "b\n"),
        (r"[\uD83D\uDE00-\uD83D\uDE4F][^\uD800-\uDFFF]\cJ", "😀a\n", "aa\n"),
        (r"\p{sc=Greek}\p{Letter}", "αa", "aa"),
    ] {
        let regex = JavaRegex::whole(pattern).unwrap();
        assert_eq!([matching, other].map(|text| finds(&regex, text)), [true, false], "{pattern}");
    }
}

#[test]
fn a_final_line_break_needs_no_backtracking() {
    let text = "a".repeat(100_000) + " END\n";
    for (pattern, expected) in
        [(".*END", true), (r"^(.|\n)*$", true), ("a+b", false), ("^a+ END$", true)]
    {
        assert_eq!(
            JavaRegex::new(pattern).unwrap().finds(&text, &mut 1_000_000),
            Ok(expected),
            "{pattern}"
        );
    }
}

#[test]
fn groups_are_those_of_java() {
    for (pattern, text, expected) in [
        ("(a|ab)(c|bcd)(d*)", "xabcd", "abcd a bcd "),
        ("(?:(a)|b)*", "ab", "ab a"),
        ("(a*)*b", "aab", "aab "),
        ("(.{2,}?)(?=(é+))(x)?", "äöüéé", "äöü äöü éé -"),
        ("a$", "a\n", "a"),
    ] {
        let groups = JavaRegex::new(pattern).unwrap().groups_at(text, 0, &mut { STEPS });
        let groups = groups.unwrap().unwrap().into_iter();
        let groups: Vec<_> =
            groups.map(|at| at.and_then(|at| text.get(at)).unwrap_or("-")).collect();
        assert_eq!(groups.join(" "), expected, "{pattern}");
    }
}

#[test]
fn patterns_without_a_translation_are_rejected() {
    let deep = "(".repeat(100_000);
    let large = r"\pL".repeat(1_000);
    let patterns = r"\k<a> (?U)\w (?x)a a** a{,2} a{2,1} a{ *a (a a) (?<a>)(?<a>) [a [b-a] [a-\w] [a&&b] [\1]
        \R \G \y \p{InGreek} \p{javaLowerCase} (?i)\p{Lu} \x{110000} a\";
    for pattern in patterns.split_whitespace().chain([&*deep, &*large]) {
        assert!(JavaRegex::new(pattern).is_err(), "{pattern}");
    }
}

#[test]
fn a_search_costs_the_work_that_it_does() {
    let text = "word ".repeat(14_000);
    let cost = |pattern, text: &str| {
        let mut steps = STEPS;
        JavaRegex::new(pattern).unwrap().finds(text, &mut steps).map(|_| STEPS - steps)
    };
    assert!(cost(r"^(?!\s*$)", &text).unwrap() < 10);
    assert!(cost(r"^(?!\s*$).+", &text).unwrap() < text.len());
    assert!(cost(r"^(?:(?!secret).)*$", &text).unwrap() < 3 * text.len());
    assert_eq!(cost(r"^(\w+ ?)*!", &text), Ok(text.len()));
    for pattern in [r"(?=.*!)", r"^(\w+ ?)*(?=!)", r"(?:(?:(?=)){999}){999}(.{999})+\1!"] {
        assert_eq!(cost(pattern, &text), Err(OutOfSteps), "{pattern}");
    }
}

proptest! {
    #[test]
    fn both_engines_agree(
        pattern in r"(a|é|\.|\[\^a\]|\(|\(|\)|\)|\||\*|\+|\?|\{2\}|\^|\$|\\b|\(\?=|\(\?<!|\\1){0,9}",
        text in "[aé \n]{0,6}",
    ) {
        if let Ok(regex) = JavaRegex::new(&pattern) {
            finds(&regex, &text);
        }
    }
}
