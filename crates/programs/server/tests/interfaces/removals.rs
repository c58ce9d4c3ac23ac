//! The removals of interfaces that the changelog announces.

use super::Entries;

/// The entries of `listed` that `current` lacks, and that the next release does not name under "Action needed".
pub fn unannounced<'a>(listed: &'a Entries, current: &Entries, changelog: &str) -> Vec<&'a str> {
    let steps = steps_of_next_release(changelog);
    let gone = listed.iter().map(String::as_str).filter(|entry| !current.contains(*entry));
    gone.filter(|entry| !is_announced(entry, current, steps)).collect()
}

/// The text under "Action needed" of the release that is in work.
fn steps_of_next_release(changelog: &str) -> &str {
    let newest = changelog.split("\n## ").nth(1).unwrap_or_default();
    if !newest.lines().next().is_some_and(|title| title.ends_with("(unreleased)")) {
        return "";
    }
    newest.split("\n### ").find(|section| section.starts_with("Action needed")).unwrap_or_default()
}

/// A step for a command, route or metric that is gone as a whole covers its parts. Otherwise each part needs its own.
fn is_announced(entry: &str, current: &Entries, steps: &str) -> bool {
    let Interface { owner, part } = Interface::of(entry);
    let spans = Vec::from_iter(steps.split('`').skip(1).step_by(2));
    let names = |name: &str| spans.iter().any(|span| contains_name(span, name));

    let names_part = match part {
        Part::Whole => false,
        Part::Name(name) => names(name),
        // Fields are ordinary words, which many commands contain.
        Part::Field(field) => spans.iter().any(|span| span.rsplit('.').next() == Some(field)),
    };
    let has_owner = || current.iter().any(|other| Interface::of(other).owner == owner);
    names_part || (names(owner) && !has_owner())
}

/// Whether `code` has this name, and not only a longer one.
fn contains_name(code: &str, name: &str) -> bool {
    let continues_name = |c: char| c.is_alphanumeric() || "_-./".contains(c);
    code.match_indices(name).any(|(at, _)| {
        !code[..at].ends_with(continues_name)
            && !code[at + name.len()..].starts_with(continues_name)
    })
}

/// The names by which a user knows an entry.
struct Interface<'a> {
    /// The key, variable, command, route or metric.
    owner: &'a str,
    part: Part<'a>,
}

/// What can vanish while its owner remains.
enum Part<'a> {
    Whole,
    /// A flag, or the owner itself if it loses a value, a place, an argument or a method.
    Name(&'a str),
    /// A field, a parameter or a label.
    Field(&'a str),
}

impl<'a> Interface<'a> {
    fn of(entry: &'a str) -> Self {
        let (kind, rest) = entry.split_once(' ').unwrap();
        let (head, last) = rest.rsplit_once(' ').unwrap_or((rest, ""));
        let command = |words: &'a str| words.strip_prefix("chronik ").unwrap_or(words);
        let name = last.split('=').next().unwrap();
        let field = Part::Field(name.rsplit('.').next().unwrap().trim_end_matches("[]"));

        let (owner, part) = match kind {
            "key" | "value" | "variable" => (name, Part::Name(name)),
            "command" => (command(rest), Part::Whole),
            "argument" => (command(head), Part::Name(command(head))),
            "flag" => (command(head), Part::Name(last)),
            "metric" if last.is_empty() => (head, Part::Whole),
            "json" | "metric" => (head, field),
            "route" => {
                let path = rest.split(' ').find(|word| word.starts_with('/')).unwrap();
                (path, if path == last { Part::Name(path) } else { field })
            }
            other => panic!("unknown kind of entry: {other}"),
        };
        Self { owner, part }
    }
}

const SAMPLE: [&str; 9] = [
    "command chronik topic apply",
    "flag chronik topic apply --dry-run",
    "command chronik topic create",
    "flag chronik topic create --wait",
    "json topic create .partitions[].wanting",
    "key node record.validation",
    "value node record.validation=strict",
    "metric chronik_old_total topic",
    "route GET /api/v1/old response .name",
];

/// The entries of [`SAMPLE`] that need a further step, if only `topic create` remains.
fn remaining(changelog: &str) -> Vec<String> {
    let listed = Entries::from(SAMPLE.map(str::to_owned));
    let current = Entries::from([SAMPLE[2].to_owned()]);
    unannounced(&listed, &current, changelog).into_iter().map(str::to_owned).collect()
}

const STEPS: &str = "- `chronik topic apply`, `--wait`, `partitions[].wanting`, `record.validation=strict`, \
                     `chronik_old_total` and `GET /api/v1/old` are gone.";

#[test]
fn a_removal_passes_only_with_a_step_of_the_next_release() {
    let changelog =
        |title, section| format!("# Changelog\n\n## {title}\n\n### {section}\n\n{STEPS}\n");
    assert_eq!(remaining(&changelog("2.0 (unreleased)", "Action needed")), [""; 0]);
    assert_eq!(remaining(&changelog("2.0 (unreleased)", "Changed")).len(), 8);
    assert_eq!(remaining(&changelog("1.0 (2027-01-01)", "Action needed")).len(), 8);
}

#[test]
fn neither_a_remaining_command_nor_a_longer_name_announces_a_removal() {
    let steps =
        "- `chronik topic create`, `--wait-for`, `log.record.validation` and --wait change.";
    let changelog = format!("# Changelog\n\n## 2.0 (unreleased)\n\n### Action needed\n\n{steps}\n");
    assert_eq!(remaining(&changelog).len(), 8);
}
