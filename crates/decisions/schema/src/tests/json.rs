use crate::ErrorKind;
use crate::json::{Comments, parse};
use crate::limits::{DEPTH_MAX, VALUES_MAX};

#[test]
fn the_tree_keeps_order_numbers_and_lines() {
    let text = "\u{feff}{\"z\": 1, // one\r\n /* two\n */ \"a\": [1.50, -0, 1E+400, {}],\n\"z\": \"\\u00e9\\/\\ud83d\\ude00\\u001f\\n\"}\n";
    let mut tree = parse(text, Comments::Accepted).unwrap();
    assert_eq!(tree.to_string(), r#"{"z":"é/😀\u001F\n","a":[1.50,-0,1E+400,{}]}"#);
    assert_eq!([tree.line, tree.get("a").unwrap().line, tree.get("z").unwrap().line], [1, 3, 4]);
    tree.sort_keys();
    assert!(tree.to_string().starts_with(r#"{"a":"#));
    let error = parse(text, Comments::Rejected).unwrap_err();
    assert_eq!(error.to_string(), "line 1: JSON allows no comments");
}

#[test]
fn errors_have_line_and_cause() {
    for (text, message) in [
        ("", "line 1: expected a JSON value, but the text ends"),
        ("{\"a\":1,\n}", "line 1: JSON allows no comma before `}`"),
        ("[1\n2]", "line 2: expected `,` or `]`, found `2]`"),
        ("[,1]", "line 1: expected a JSON value, found `,1]`"),
        ("{\n'a':1}", "line 2: expected a key in double quotes, found `'a':1}`"),
        (
            "{\u{201c}a\u{201d}:1}",
            "line 1: expected a key in double quotes, found the character U+201C",
        ),
        ("{\"a\" 1}", "line 1: expected `:` after the key, found `1}`"),
        ("\n\"a\nb\"", "line 2: a string has no closing quote on its line"),
        (r#""C:\data""#, r"line 1: a string contains an invalid escape; write a backslash as \\"),
        ("{}\n\n{}", "line 3: expected the end of the text, found `{}`"),
        ("[01]", "line 1: `01` is not a JSON number"),
        ("1 /*/", "line 1: a comment has no closing `*/`"),
    ] {
        assert_eq!(parse(text, Comments::Accepted).unwrap_err().to_string(), message);
    }
    for text in
        ["-", "1.", "1e", "1.2.3", "+1", r#""\ud83d""#, r#""\ude00""#, r#""\u+123""#, "\"\\é\""]
    {
        assert!(parse(text, Comments::Accepted).is_err(), "{text}");
    }
}

#[test]
fn limits_end_the_parser() {
    let nested = |levels: usize| "[".repeat(levels) + &"]".repeat(levels);
    assert!(parse(&nested(DEPTH_MAX), Comments::Rejected).is_ok());
    let many = format!("[{}0]", "null,".repeat(VALUES_MAX));
    for text in [nested(DEPTH_MAX + 1), "{\"a\":".repeat(100_000), "9".repeat(1_001), many] {
        assert_eq!(parse(&text, Comments::Rejected).unwrap_err().kind(), ErrorKind::Limit);
    }
}
