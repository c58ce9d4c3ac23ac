//! Commands in the manual, the examples and the messages of the program: the real parser accepts each of them.

mod extraction;

use std::path::{Path, PathBuf};

use chronik_cli::Cli;
use clap::error::{ContextKind, ErrorKind};
use clap::{Command, CommandFactory};

use self::extraction::{PLACEHOLDER, Quote};
use super::in_repository;

const PLACES: &[&str] = &[
    "README.md",
    "ARCHITECTURE.md",
    "CHANGELOG.md",
    "SECURITY.md",
    "config",
    "crates",
    "docs",
    "examples",
    "packaging",
];
/// Users do not read tests, which have invalid commands on purpose. The last three are not our files.
const SKIPPED: &[&str] = &["tests", "tests.rs", "sim", "target", "vendor", "node_modules"];
/// A value of each type that the parser checks.
const SAMPLES: &[&str] = &[
    "1",
    "1s",
    "a=1",
    "a:1",
    "a-1",
    "A://a:1",
    "read",
    "topic/a",
    "topic:a",
    "user/a",
    "producer_byte_rate",
    "producer_byte_rate=1",
    "AAAAAAAAAAAAAAAAAAAAAQ",
];
/// The beginnings of texts that only look like our commands.
const OTHER_TEXTS: &[&str] = &[
    // The output of a node, and labels in formats.
    "chronik ready",
    "chronik envelope",
    "chronik node proof",
    // Spans that begin with the name of a command: an audit action, a test step, and commands of rpk.
    "chronik schema registry:",
    "chronik partition twice",
    "chronik topic produce T",
    "chronik topic alter-config T",
    "chronik cluster quotas alter",
    "chronik cluster partitions move",
    // A removed command, which the changelog names.
    "chronik topic apply",
];

fn files(path: &Path) -> Vec<PathBuf> {
    let name = path.file_name().unwrap().to_string_lossy();
    if name.starts_with('.') || SKIPPED.contains(&&*name) {
        return Vec::new();
    }
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|entry| files(&entry.unwrap().path())).collect(),
        Err(_) => vec![path.to_owned()],
    }
}

/// The parser of the program, without the variables of the shell that runs the tests.
fn without_variables(command: Command) -> Command {
    command.mut_args(|argument| argument.env(None)).mut_subcommands(without_variables)
}

/// Parses `words`. A placeholder that the parser rejects gets each sample in turn.
fn parse(parser: &mut Command, words: &[String]) -> Result<(), clap::Error> {
    let error = match parser.try_get_matches_from_mut(words) {
        Ok(matches) => return Cli::from_matches(&matches, words).map(|_| ()),
        Err(error) => error,
    };
    let Some(rejected) = rejected_placeholder(&error) else { return Err(error) };

    let valid = error.get(ContextKind::ValidValue).map(ToString::to_string).unwrap_or_default();
    let Some(at) = words.iter().position(|word| word.contains(&rejected)) else {
        return Err(error);
    };
    let samples = valid.split_terminator(", ").take(1).chain(SAMPLES.iter().copied());
    // A word such as `KEY=VALUE` needs one sample as a whole, and `topic/NAME` one for its part.
    let has_fixed_name = PLACEHOLDER.replace_all(&rejected, "").contains(char::is_alphanumeric);
    for sample in samples {
        let value =
            if has_fixed_name { PLACEHOLDER.replace_all(&rejected, sample) } else { sample.into() };
        let mut filled = words.to_vec();
        filled[at] = words[at].replace(&rejected, &value);
        match parse(parser, &filled) {
            Err(error) if error.get(ContextKind::InvalidValue).is_some() => {}
            outcome => return outcome,
        }
    }
    Err(error)
}

fn rejected_placeholder(error: &clap::Error) -> Option<String> {
    let value = error.get(ContextKind::InvalidValue)?.to_string();
    PLACEHOLDER.is_match(&value).then_some(value)
}

fn fault(parser: &mut Command, quote: &Quote) -> Option<String> {
    if OTHER_TEXTS.iter().any(|other| quote.text.starts_with(other)) {
        return None;
    }

    let error = parse(parser, &quote.words).err()?;
    let context = |kind| error.get(kind).map(ToString::to_string).unwrap_or_default();
    let may_be_incomplete = quote.has_gap || (quote.is_in_prose && has_only_names(parser, quote));

    let is_accepted = match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => true,
        ErrorKind::InvalidSubcommand => {
            PLACEHOLDER.is_match(&context(ContextKind::InvalidSubcommand))
        }
        ErrorKind::InvalidValue => {
            may_be_incomplete && context(ContextKind::InvalidValue).is_empty()
        }
        ErrorKind::MissingRequiredArgument
        | ErrorKind::MissingSubcommand
        | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => may_be_incomplete,
        _ => false,
    };
    let message = error.to_string();
    let cause = message.split("\n\n").next().unwrap_or_default();
    (!is_accepted).then(|| format!("`{}`: {cause}", quote.text))
}

/// Whether the words name a command or its options, such as `chronik topic delete --yes`, but not what it acts on.
fn has_only_names(mut command: &Command, quote: &Quote) -> bool {
    for word in &quote.words[1..] {
        match command.find_subcommand(word) {
            Some(subcommand) => command = subcommand,
            None => return word.starts_with('-'),
        }
    }
    true
}

#[test]
fn the_parser_accepts_each_quoted_command() {
    let mut parser = without_variables(Cli::command());
    let mut faults = Vec::new();
    let mut count = 0;
    for path in PLACES.iter().flat_map(|place| files(&in_repository(place))) {
        // Images have no commands.
        let Ok(text) = std::fs::read_to_string(&path) else { continue };
        let name = path.strip_prefix(in_repository("")).unwrap().to_string_lossy();
        for quote in extraction::quotes(&name, &text, &parser) {
            faults.extend(fault(&mut parser, &quote).map(|fault| format!("{name}: {fault}")));
            count += 1;
        }
    }

    assert!(faults.is_empty(), "invalid among {count} commands:\n{}", faults.join("\n"));
    assert!(count > 1200, "only {count} commands were found");
}

#[test]
fn an_invalid_command_is_found_in_each_kind_of_text() {
    let mut parser = without_variables(Cli::command());
    for (name, text) in [
        ("a.md", "Run `chronik topic\nlist --nothing`."),
        ("a.md", "Then `topic list --nothing` shows it."),
        ("a.md", "```sh\nchronik topic delete  # orders\n```"),
        ("a.md", "```console\n$ date | chronik produce a \\\n  --nothing\n```"),
        ("a.md", "`chronik cluster drain three`"),
        ("a.md", "`chronik start -b HOST:PORT`"),
        ("run", "if chronik topic describe \"$topic\" --nothing &>/dev/null; then"),
        ("a.rs", "format!(\"Use `chronik topic \\\n   trim {name}`.\")"),
        ("a.rs", "Some(\"chronik cluster repair\")"),
        ("a.rs", "finding.command(&[\"events\", \"--nothing\", &format!(\"node/{node}\")])"),
        ("a.js", "command(\"group\", \"remove\", group, ...options)"),
    ] {
        let quotes = extraction::quotes(name, text, &parser);
        assert!(quotes.iter().any(|quote| fault(&mut parser, quote).is_some()), "{text}");
    }
}
