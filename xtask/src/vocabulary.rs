//! Vocabulary check: words that engineers would not search for, each with the term to use instead.
//!
//! The terms are defined in `docs/glossary.md`.

use std::path::Path;

use crate::tree;

/// Words in lower case match in any case and inside identifiers (`is_told`, `ToldAgain`); words with a capital
/// letter match as they are written.
const WORDS: &[(&str, &str)] = &[
    ("anew", "again, from the start"),
    ("anybody", "name the subject: a client, a waiter, a follower"),
    ("ask_there", "forward_to_controller"),
    ("Asked", "name the request"),
    ("attendance", "departed_voters"),
    ("Cut", "Truncation"),
    ("everybody", "name the subject: all clients, all nodes"),
    ("Fate", "ForwardOutcome"),
    ("Followed", "FollowerPartition"),
    ("Follows", "LeaderLinks"),
    ("Front", "ConnectionDispatcher"),
    ("Gathering", "RequestBatcher"),
    ("Gone", "DepartedVoters"),
    ("Ground", "LeaseBasis"),
    ("heir", "transfer target"),
    ("heirs", "transfer targets"),
    ("journal_room", "journal_reclaim"),
    ("lag_max", "replica_lag_time_max"),
    ("Leading", "LeaderRuntime"),
    ("Led", "LeaderPartition"),
    ("Met", "HandshakePeer"),
    ("nobody", "name the subject: no client, no broker"),
    ("Parked", "PendingResponses"),
    ("patience", "timeout"),
    ("planted bug", "mutation"),
    ("planted bugs", "mutations"),
    ("Progress", "OffsetWaiters, or which progress"),
    ("reign", "leadership term, ActiveController"),
    ("reigns", "epochs"),
    ("Said", "PartitionResult"),
    ("Sight", "InspectItem"),
    ("somebody", "name the subject: a client, a broker"),
    ("Strays", "OrphanedLogs"),
    ("tell_durable", "notify_durable"),
    ("tenure", "leadership term"),
    ("told", "notified, sent, received"),
    ("Trouble", "WriterError"),
    ("Wanted", "FetchPartition, or what is requested"),
    ("whoever", "name the subject: the caller, the client"),
    ("Wish", "RequestedRole"),
    ("Words", "PendingControlMessages"),
];

/// First words of a module doc that make it a clause instead of a name for the thing.
const CLAUSES: &[&str] = &["How", "What", "When", "Where", "Which", "Who", "Whom", "Whose", "Why"];

const ENDINGS: &[&str] =
    &["go", "java", "js", "md", "properties", "proto", "py", "rs", "sh", "toml", "txt", "yml"];

pub fn findings(root: &Path) -> Vec<String> {
    let mut findings = Vec::new();
    for (path, text) in tracked_texts(root) {
        if path == "xtask/src/vocabulary.rs" {
            continue;
        }
        let opening = text.lines().find_map(|line| line.strip_prefix("//! "));
        let first = opening.and_then(|doc| doc.split_whitespace().next()).unwrap_or_default();
        if CLAUSES.contains(&first) {
            findings
                .push(format!("{path}: begin the module doc with a noun phrase, not {first:?}"));
        }
        // Few words occur in a file at all, and only those are searched in each line.
        let folded = text.to_ascii_lowercase();
        let occurring: Vec<_> =
            WORDS.iter().filter(|(word, _)| folded.contains(&word.to_ascii_lowercase())).collect();
        for (number, line) in text.lines().enumerate() {
            for (word, instead) in occurring.iter().filter(|(word, _)| contains(line, word)) {
                findings.push(format!("{path}:{}: {word:?}: write {instead}", number + 1));
            }
        }
    }
    findings
}

/// Whether `line` has `word` as a whole word, or as a part of an identifier if it is in lower case.
fn contains(line: &str, word: &str) -> bool {
    let exact = word.chars().any(char::is_uppercase);
    let folded = if exact { line.to_owned() } else { line.to_ascii_lowercase() };
    folded.match_indices(word).any(|(at, _)| {
        let before = line[..at].chars().next_back();
        let mut rest = line[at..].chars();
        let first = rest.next();
        let after = line[at + word.len()..].chars().next();
        let joins = |c: char| c.is_alphanumeric() || (exact && c == '_');
        let starts = before.is_none_or(|c| !joins(c))
            || (!exact
                && first.is_some_and(char::is_uppercase)
                && before.is_some_and(char::is_lowercase));
        let ends =
            after.is_none_or(|c| !joins(c)) || (!exact && after.is_some_and(char::is_uppercase));
        // A path can name an item of a library. Our own items are found at their definition.
        starts
            && ends
            && !(exact && ["::", "strings."].iter().any(|path| line[..at].ends_with(path)))
    })
}

/// The text files under version control.
pub fn tracked_texts(root: &Path) -> Vec<(String, String)> {
    let is_text = |path: &&str| {
        let ending = path.rsplit_once('.').map_or("", |(_, ending)| ending);
        ENDINGS.contains(&ending) || !path.rsplit('/').next().unwrap_or_default().contains('.')
    };
    let read = |path: &str| {
        let text = std::fs::read_to_string(root.join(path)).ok()?;
        Some((path.to_owned(), text))
    };
    tree::tracked(root).iter().map(String::as_str).filter(is_text).filter_map(read).collect()
}

#[cfg(test)]
mod tests {
    use super::contains;

    #[test]
    fn words_match_whole_and_inside_identifiers() {
        assert!(contains("if nobody waits", "nobody") && contains("Nobody waits", "nobody"));
        assert!(contains("fn is_told(", "told") && contains("struct ToldAgain", "told"));
        assert!(!contains("untold", "told") && !contains("a threshold", "hold"));
        assert!(contains("struct Led {", "Led") && !contains("led by", "Led"));
        assert!(!contains("LedPartition", "Led") && !contains("CORE_Core_x", "Core"));
    }
}
