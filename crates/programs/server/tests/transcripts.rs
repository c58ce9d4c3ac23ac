//! Transcripts: the commands in documents, run against a node. Each must print what the document shows.
//!
//! A transcript is a code block of type `console`. A line that begins with `$ ` is a command for bash; its
//! output follows, and `? N` if its exit code is not 0. Times, IDs, durations and ports can differ.
//! `UPDATE=1 cargo test-crate chronik-server transcripts::` writes the current output to the documents.
//!
//! `BROKER=kafka` runs the same commands against Apache Kafka. `transcripts/kafka.md` contains the output that differs
//! there, with the reason.

use std::{collections::HashMap, path::Path, time::Duration};

use regex::Regex;

use crate::program::{Directory, Node, Output};
use crate::wait::Wait;

/// Parts of the output that differ from run to run, and what replaces them.
const VARIABLE: &[(&str, &str)] = &[
    (r"\d\d:\d\d:\d\d\.\d{3}", "12:00:00.000"),
    (r"\b[A-Za-z0-9_-]{22}\b", "kqiXcF8sSWK9j2nTsqYc0w"),
    (r"\b\d+(\.\d+)? (ms|s|min)\b", "1 s"),
    (r#""timestamp":\d+"#, r#""timestamp":1767225600000"#),
    (r"metadata log end \d+", "metadata log end 9"),
    (r"epoch \d+", "epoch 1"),
    (r"\d+ records/s", "1 records/s"),
    (r"[\d.]+ [kMGT]B are free", "1 GB are free"),
    (r" +", " "),
];

fn normalized(text: &str) -> String {
    let mut text = text.to_owned();
    for (pattern, replacement) in VARIABLE {
        text = Regex::new(pattern).unwrap().replace_all(&text, *replacement).into_owned();
    }
    text.lines().map(str::trim_end).collect::<Vec<_>>().join("\n")
}

/// Replaces the output of each command in a document. `output` receives the command and its output in the document.
fn rewrite(document: &str, mut output: impl FnMut(&str, &str) -> String) -> String {
    let mut current = String::new();
    let mut lines = document.lines().peekable();
    let mut in_transcript = false;
    while let Some(line) = lines.next() {
        current.push_str(line);
        current.push('\n');
        match line {
            "```console" => in_transcript = true,
            "```" => in_transcript = false,
            _ => {}
        }
        if let Some(command) = line.strip_prefix("$ ").filter(|_| in_transcript) {
            let mut known = String::new();
            while let Some(line) = lines.next_if(|line| *line != "```" && !line.starts_with("$ ")) {
                known.push_str(line);
                known.push('\n');
            }
            current.push_str(&output(command, &known));
        }
    }
    current
}

/// Commands without effects. Apache Kafka shows changes some time after it has confirmed them.
const READS: &str = r"^chronik (\w+ (describe|diff|get|list|status|health)|why) ";
/// Commands whose output follows another cluster.
const FOLLOWS: &str = "chronik mirror status ";
const TIMEOUT: Duration = Duration::from_secs(30);
/// The output of commands that are not run.
const NOT_RUN: &str = "not run\n";

/// Runs the commands of a document. Returns the document with their current output.
fn run(document: &str, mut shell: impl FnMut(&str) -> Output) -> String {
    let reads = Regex::new(READS).unwrap();
    rewrite(document, |command, expected| {
        if expected == NOT_RUN {
            return expected.to_owned();
        }

        let observe = || {
            let output = shell(command);
            match output.code {
                0 => output.text,
                code => format!("{}? {code}\n", output.text),
            }
        };
        let is_late = (is_kafka() && reads.is_match(command)) || command.starts_with(FOLLOWS);
        let is_final = |text: &String| !is_late || normalized(text) == normalized(expected);
        Wait::new(command).timeout(TIMEOUT).try_until(observe, is_final).unwrap_or_else(|last| last)
    })
}

pub fn is_kafka() -> bool {
    std::env::var_os("BROKER").is_some_and(|broker| broker == "kafka")
}

/// The document with the output that Apache Kafka causes.
fn with_differences(document: &str) -> String {
    let mut differences = HashMap::new();
    rewrite(include_str!("transcripts/kafka.md"), |command, output| {
        differences.insert(command.to_owned(), output.to_owned());
        String::new()
    });
    rewrite(document, |command, known| {
        let Some(output) = differences.get(command) else { return known.to_owned() };
        assert_ne!(normalized(output), normalized(known), "{command}: there is no difference");
        output.clone()
    })
}

/// Compares a document with the behavior of the program, on a broker without topics.
fn check(path: &str) {
    check_with(path, Node::start);
}

/// The same with the schema registry of the node. Apache Kafka has none.
fn check_with_registry(path: &str) {
    if !is_kafka() {
        check_with(path, Node::start_with_registry);
    }
}

fn check_with(path: &str, start: fn(&Path) -> Node) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(path);
    let mut document = std::fs::read_to_string(&path).unwrap();
    let name = path.file_stem().unwrap().to_string_lossy().into_owned();
    let directory = Directory::new(&format!("transcript-{name}"));
    let work = directory.0.join("work");
    std::fs::create_dir_all(&work).unwrap();
    let data = directory.0.join("data");
    let node = if is_kafka() {
        document = with_differences(&document);
        Node::start_kafka(&data)
    } else {
        start(&data)
    };
    compare(&path, &document, |command| node.shell(command, &work));
}

/// Compares the document at `path` with the output of its commands, or updates it.
pub fn compare(path: &Path, document: &str, shell: impl FnMut(&str) -> Output) {
    let current = run(document, shell);
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(path, current).unwrap();
        return;
    }
    let (expected, found) = (normalized(document), normalized(&current));
    let lines = || expected.lines().zip(found.lines()).enumerate();
    if let Some((number, (expected, found))) = lines().find(|(_, (a, b))| a != b) {
        panic!(
            "{}, line {}:\nexpected {expected}\nfound    {found}\n\n{current}",
            path.display(),
            number + 1
        );
    }
    assert_eq!(expected, found);
}

#[test]
fn the_reference_shows_the_current_output() {
    check("../../../docs/command-line.md");
}

#[test]
fn the_page_about_records_shows_the_current_output() {
    check("../../../docs/records.md");
}

#[test]
fn the_example_of_a_queue_shows_the_current_output() {
    check("../../../docs/queues.md");
}

#[test]
fn failures_have_exit_codes_and_suggestions() {
    check("tests/transcripts/failures.md");
}

#[test]
fn the_page_about_schemas_shows_the_current_output() {
    check_with_registry("../../../docs/schemas.md");
}

#[test]
fn mistakes_with_schemas_have_a_cause_and_a_remedy() {
    check_with_registry("tests/transcripts/schema-mistakes.md");
}
