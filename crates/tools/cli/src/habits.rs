//! Pointers for the commands and options of rpk, kcat and Kafka's scripts.
//!
//! Options with the same meaning are aliases. The others get a pointer, because their defaults differ.

use clap::{
    Error,
    builder::StyledStr,
    error::{ContextKind, ContextValue, ErrorKind},
};

const PRODUCE: &str = "`chronik produce TOPIC` writes records";
const CONSUME: &str = "`chronik consume TOPIC` prints the newest records and follows; \
                       `--from start` begins at the first";
const TOPICS: &str =
    "use `chronik topic list`, `create NAME`, `describe NAME`, `alter NAME` or `delete NAME`";
const GROUPS: &str =
    "use `chronik group list`, `describe GROUP`, `delete GROUP` or `seek GROUP --to start`";
const SETTINGS: &str =
    "use `chronik config set topic/NAME KEY=VALUE`, or `config show`, `get` or `unset`";
const STATUS: &str =
    "use `chronik cluster status`, `chronik topic list` or `chronik partition list`";

/// A word that the command line must contain or none, the rejected words, and the pointer. The first match applies.
const POINTERS: &[(&str, &str, &str)] = &[
    ("", "consume consumer console-consumer -C", CONSUME),
    ("", "share-consumer console-share-consumer", "use `chronik consume TOPIC --share GROUP`"),
    ("consume", "--release --reject", "use `--share GROUP` with `--ack release` or `--ack reject`"),
    ("", "produce producer console-producer -P --profile", PRODUCE),
    ("", "-L metadata info brokers broker", STATUS),
    ("", "-Q", "`chronik topic describe TOPIC --partitions` shows offsets"),
    ("", "-G", "use `chronik consume TOPIC --group GROUP`"),
    (
        "",
        "-F --command-config --consumer.config --producer.config --consumer-config \
         --producer-config",
        "`chronik profile import FILE` reads the file; afterwards `-P default` selects its \
         cluster",
    ),
    ("", "--command-property --consumer-property --producer-property", "use `-X KEY=VALUE`"),
    (
        "",
        "--user --password --sasl-mechanism --tls-enabled",
        "use `-X security.protocol=…`, `-X sasl.mechanism=…`, `-X sasl.username=…` and \
         `-X sasl.password=…`",
    ),
    (
        "",
        "registry sr subject subjects",
        "use `chronik schema list`, `show SUBJECT` or `register SUBJECT FILE`",
    ),
    (
        "consume",
        "-r -s --use-schema-registry",
        "records are decoded with the registry of `--registry URL`",
    ),
    ("produce", "--schema-id --schema-key-id", "use `--schema ID` or `--key-schema ID`"),
    ("", "--zookeeper", "use `-b HOST:PORT` with the address of a broker"),
    ("", "--execute --no-confirm --force", "`--yes` confirms a change, and `--dry-run` shows it"),
    ("consume", "--from-beginning", "use `--from start`, or `--all` to exit at the end"),
    ("consume", "-o --offset", "use `--from` and `--to` with an offset, start, end or a time"),
    ("consume", "-e --timeout-ms", "`--all` or `--to end` exits at the end"),
    (
        "consume",
        "-c --num --max-messages",
        "`-n N` prints the newest N records, or the first after `--from`",
    ),
    ("consume", "--isolation-level --read-committed", "use `--committed`"),
    ("consume", "-K -D --formatter --formatter-property", "use a template, as in `-f '%k %s\\n'`"),
    ("produce", "-l", "use `--file FILE`"),
    ("produce", "-Z", "use `--tombstone`"),
    ("produce", "--reader-property", "`-K SEPARATOR` reads a key in each line"),
    ("produce", "--compression-codec", "use `--compression TYPE`"),
    ("", "alter-config configs --add-config --delete-config --entity-type --entity-name", SETTINGS),
    (
        "cluster",
        "config",
        "use `chronik config show cluster` or `chronik config set cluster KEY=VALUE`",
    ),
    ("cluster", "quotas", "use `chronik quota`"),
    ("cluster", "partitions logdirs", "use `chronik partition`"),
    ("", "add-partitions", "`chronik topic alter NAME -p N` sets the total number of partitions"),
    ("", "trim-prefix delete-records", "use `chronik topic trim NAME --before POSITION`"),
    ("", "offset-delete --delete-offsets", "use `chronik group forget GROUP --topic TOPIC`"),
    (
        "",
        "consumer-groups share-groups streams-groups --reset-offsets --to-earliest --to-latest \
         --to-offset --to-datetime --shift-by",
        GROUPS,
    ),
    ("group", "--list --describe --delete --group --all-groups", GROUPS),
    ("groups", "--list --describe --delete --group --all-groups", GROUPS),
    ("config", "--alter --describe", SETTINGS),
    ("acl", "create delete --add --remove --list", "use `chronik acl grant`, `revoke` or `list`"),
    ("", "security", "use `chronik user` or `chronik acl`"),
    ("", "--list --create --describe --alter --delete", TOPICS),
    (
        "",
        "-t --topic",
        "the topic is an argument, as in `chronik consume TOPIC`, `chronik produce TOPIC` or \
         `chronik topic create TOPIC`",
    ),
    ("", "--json -J -o --output", "use `-f json`"),
];

/// Replaces the suggestions of an error, if the rejected word is one of another tool.
pub(crate) fn add_pointer(mut error: Error, words: &[String]) -> Error {
    let rejected =
        [ContextKind::InvalidSubcommand, ContextKind::InvalidArg].into_iter().find_map(|kind| {
            let ContextValue::String(text) = error.get(kind)? else { return None };
            text.split([' ', '=']).next()
        });

    let has = |wanted: &str| wanted.is_empty() || words.iter().any(|word| word == wanted);
    let is_rejected = |word| Some(word) == rejected;
    let matching = POINTERS
        .iter()
        .find(|(command, known, _)| has(command) && known.split(' ').any(is_rejected));

    let is_unknown =
        matches!(error.kind(), ErrorKind::UnknownArgument | ErrorKind::InvalidSubcommand);
    // kcat's `-P` has no value.
    let is_of_kcat = rejected == Some("--profile") && has("-P") && has("-t");
    if (is_unknown || is_of_kcat)
        && let Some((.., pointer)) = matching
    {
        error.remove(ContextKind::SuggestedArg);
        error.remove(ContextKind::SuggestedSubcommand);
        error.insert(
            ContextKind::Suggested,
            ContextValue::StyledStrs(vec![StyledStr::from(*pointer)]),
        );
    }
    error
}
