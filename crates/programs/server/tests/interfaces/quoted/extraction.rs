//! Extraction of command lines from pages, scripts and source code.

use std::sync::LazyLock;

use clap::Command;
use regex::Regex;

macro_rules! pattern {
    ($pattern:literal) => {
        LazyLock::new(|| Regex::new($pattern).unwrap())
    };
}

/// A part of a word for which the reader or the program inserts a value: `NAME`, `{name}` or `$name`.
pub static PLACEHOLDER: LazyLock<Regex> =
    pattern!(r"\$?\{[^{}]*\}|\$\w+|\b[A-Z][A-Z_]+\b|^[A-Z](=[A-Z])?$");

static CONTINUED_LINE: LazyLock<Regex> = pattern!(r"\\\n\s*");
static RUST_COMMENT: LazyLock<Regex> = pattern!(r"(?m)^\s*//[/!]?(.*)");
static CODE_BLOCK: LazyLock<Regex> = pattern!(r"(?s)```.*?```");
static CODE_SPAN: LazyLock<Regex> = pattern!(r"`([^`]+)`");
static COMMAND_SPAN: LazyLock<Regex> = pattern!(r"`(chronik\s[^`]+)`");
/// A string literal of Rust, or a character literal that would begin one.
static STRING: LazyLock<Regex> = pattern!(r#"'"'|"((?:[^"\\]|\\.)*)""#);
/// The name of the program where a shell or a message expects a command.
static PROGRAM: LazyLock<Regex> = pattern!(
    r"(?:^|[|;&(:$]|\s--|\b(?:if|until|do|then|exec|sudo|time)|=\S*\s)\s*(?:\S*(?:bin|debug|release)/)?\bchronik(?:-server)? +"
);
/// The next word, unless an operator or a comment comes first. In help texts, a wide gap begins a comment.
static WORD: LazyLock<Regex> =
    pattern!(r#"^\s{0,2}((?:'[^']*'|"(?:[^"\\]|\\.)*"|\$\([^)]*\)|[^\s'"|&;<>()#`])+)(>?)"#);
/// A call of the functions that quote words for the shell, in Rust and in JavaScript.
static WORD_LIST: LazyLock<Regex> = pattern!(r#"\bcommand\((?:&\[)?\s*""#);

/// A command line in a text.
pub struct Quote {
    pub text: String,
    /// The first one is `chronik`.
    pub words: Vec<String>,
    /// A sentence can mention a command without its arguments.
    pub is_in_prose: bool,
    /// Whether an ellipsis or a computed list stands for further words.
    pub has_gap: bool,
}

/// The commands in the file with this name.
pub fn quotes(name: &str, text: &str, parser: &Command) -> Vec<Quote> {
    let text = CONTINUED_LINE.replace_all(text, "");
    match name.rsplit('.').next() {
        Some("md") => in_page(&text, parser),
        Some("rs") => in_rust(&text),
        _ => in_script(&text).chain(in_spans(&text)).chain(in_word_lists(&text)).collect(),
    }
}

fn in_page(text: &str, parser: &Command) -> Vec<Quote> {
    let mut quotes = Vec::new();
    for block in CODE_BLOCK.find_iter(text) {
        quotes.extend(in_script(block.as_str()).chain(in_spans(block.as_str())));
    }

    // Tables escape the bar.
    let prose = CODE_BLOCK.replace_all(text, "").replace("\\|", "|");
    for span in CODE_SPAN.captures_iter(&prose) {
        let first_word = span[1].split_once(' ').map_or("", |(first, _)| first);
        let program = if parser.find_subcommand(first_word).is_some() { "chronik " } else { "" };
        quotes.extend(in_prose(&format!("{program}{}", &span[1])));
    }
    quotes
}

fn in_rust(text: &str) -> Vec<Quote> {
    let source = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or(text);
    let with_comments = RUST_COMMENT.replace_all(source, "$1");
    let code = RUST_COMMENT.replace_all(source, "");
    let unescaped =
        |text: &str| text.replace("\\\\", "").replace("\\n", "\n").replace("\\\"", "\"");

    let mut quotes: Vec<_> =
        in_spans(&unescaped(&with_comments)).chain(in_word_lists(&code)).collect();
    for string in STRING.captures_iter(&code).filter_map(|literal| literal.get(1)) {
        quotes.extend(in_script(&unescaped(string.as_str())));
    }
    quotes
}

fn in_spans(text: &str) -> impl Iterator<Item = Quote> {
    COMMAND_SPAN.captures_iter(text).flat_map(|span| in_prose(&span[1]))
}

fn in_prose(span: &str) -> Vec<Quote> {
    let line = Vec::from_iter(span.split_whitespace()).join(" ");
    in_script(&line).map(|quote| Quote { is_in_prose: true, ..quote }).collect()
}

fn in_script(text: &str) -> impl Iterator<Item = Quote> {
    let lines = text.lines().filter(|line| line.contains("chronik"));
    let arguments = lines.flat_map(|line| PROGRAM.find_iter(line).map(|name| &line[name.end()..]));
    arguments.map(split_words)
}

fn split_words(arguments: &str) -> Quote {
    let mut words = vec!["chronik".to_owned()];
    let mut has_gap = false;
    let mut rest = arguments;
    // The word before `>` is the number of a file descriptor.
    while let Some(found) = WORD.captures(rest).filter(|found| found[2].is_empty()) {
        rest = &rest[found[0].len()..];
        // Brackets mark what is optional.
        let word = found[1].trim_matches(['[', ']']).trim_matches(['\'', '"']);
        if ["…", "...", "$@"].contains(&word) {
            has_gap = true;
            break;
        }
        words.push(word.trim_end_matches('…').to_owned());
    }
    Quote { text: words.join(" "), words, is_in_prose: false, has_gap }
}

fn in_word_lists(source: &str) -> impl Iterator<Item = Quote> {
    WORD_LIST.find_iter(source).map(|call| {
        let expressions = expressions(&source[call.end() - 1..]).into_iter().enumerate();
        let words = expressions.map(|(index, expression)| match expression {
            _ if expression.starts_with("...") || expression.contains("null") => "…".to_owned(),
            _ if expression.starts_with('"') && expression.ends_with('"') => expression.to_owned(),
            _ => format!("{{{index}}}"),
        });
        split_words(&Vec::from_iter(words).join(" "))
    })
}

/// The elements of a list, up to its closing bracket.
fn expressions(list: &str) -> Vec<&str> {
    let mut expressions = Vec::new();
    let mut start = 0;
    let mut depth = 0;
    for (at, character) in list.char_indices() {
        depth += i32::from("([{".contains(character)) - i32::from(")]}".contains(character));
        if depth < 0 || (depth == 0 && character == ',') {
            expressions.push(list[start..at].trim());
            start = at + 1;
        }
        if depth < 0 {
            break;
        }
    }
    expressions.retain(|expression| !expression.is_empty());
    expressions
}
