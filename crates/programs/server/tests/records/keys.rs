//! Keys and values that are no text: those with a schema or an envelope, and the numbers of Kafka's serializers.

use crate::{inputs::Shell, program::free_port};

/// Creates `t`, whose keys 1 to 8 have two versions of a schema. Key 9 has only the first version.
pub const FILL_WITH_TWO_VERSIONS: &str = r#"
    set -e
    chronik topic create t -p 6 -c cleanup.policy=compact
    echo '{"type":"string"}' > 1.avsc
    echo '{"type":"string","avro.java.string":"String"}' > 2.avsc
    seq 9 | sed 's/.*/k&:old/' | chronik produce t -K : --key-schema 1.avsc --register --partitioner librdkafka
    seq 8 | sed 's/.*/k&:new/' | chronik produce t -K : --key-schema 2.avsc --register --partitioner librdkafka
"#;

/// Prints the number of keys of `t` that compaction would keep. It compares partitions and bytes.
pub const COUNT_LIVE_KEYS: &str = r"chronik consume t --all --key-format hex -f '%p:%k %S\n' |
    awk '{ size[$1] = $2 } END { for (key in size) live += size[key] >= 0; print live + 0, length(size) }'";

fn with_registry(name: &str, settings: &[&str]) -> Shell {
    let registry = format!("schema.registry.listener=127.0.0.1:{}", free_port());
    Shell::start(name, &[&[registry.as_str()], settings].concat())
}

#[test]
fn a_tombstone_has_the_bytes_and_the_partition_of_each_stored_key() {
    let shell = with_registry("schema-keys", &[]);
    shell.run(FILL_WITH_TWO_VERSIONS);
    assert_eq!(shell.run(COUNT_LIVE_KEYS), "17 17\n");

    shell.expect("chronik produce t -k k1 --tombstone --dry-run", 0, "Would produce 2 records");
    shell.expect("chronik produce t -k k1 --tombstone", 0, "Produced 2 records");
    shell.expect("chronik produce t -k k9 --tombstone --key-schema latest", 0, "Produced 1 record");
    assert_eq!(shell.run(COUNT_LIVE_KEYS), "14 17\n");

    for options in ["", "--key-schema latest"] {
        shell.expect(
            &format!("chronik produce t -k eve --tombstone {options}"),
            8,
            "no record of t has the key eve",
        );
    }
    let list = "printf '%s\n' k2 eve k3 joe | chronik produce t --tombstone";
    shell.expect(list, 9, "has the key eve, nor 1 other key");
    assert_eq!(shell.run(COUNT_LIVE_KEYS), "10 17\n");

    shell.expect(
        "chronik produce t -k k4 --tombstone --registry none",
        1,
        "there is no schema registry",
    );
    shell.expect(
        "chronik produce t -k eve --tombstone --key-schema 1",
        0,
        "which is written anyway",
    );
    assert_eq!(shell.run(COUNT_LIVE_KEYS), "10 18\n");
}

#[test]
fn a_user_who_cannot_read_names_the_bytes_of_a_key() {
    let authorizer =
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let shell =
        with_registry("unreadable-keys", &[authorizer, "allow.everyone.if.no.acl.found=true"]);
    shell.run(FILL_WITH_TWO_VERSIONS);
    shell.run("chronik acl grant ANONYMOUS write,describe topic:t --yes");

    for options in ["", "--key-schema latest"] {
        shell.expect(
            &format!("chronik produce t -k k1 --tombstone {options}"),
            7,
            "needs their stored bytes",
        );
    }
    shell.expect(
        "chronik produce t -k k1 --tombstone --key-schema 1 --partitioner librdkafka",
        0,
        "Produced 1 record",
    );
}

#[test]
fn the_key_of_an_envelope_is_its_payload() {
    let shell = with_registry("envelope-keys", &[]);
    let key = r#"{"schema":{"type":"struct"},"payload":{"id":7}}"#;
    shell.run(&format!("chronik topic create t -p 6 && chronik produce t -p 4 -k '{key}' v"));

    assert_eq!(shell.run(r#"chronik consume t --all -k '{"id": 7}'"#), "v\n");
    shell.run(r#"chronik produce t -k '{"id": 7}' --tombstone"#);
    assert_eq!(shell.run(COUNT_LIVE_KEYS), "0 1\n");
}

#[test]
fn the_numbers_of_serializers_are_read_and_written() {
    let shell = with_registry("formats", &[]);
    let formats = "--key-format long --value-format long";
    shell.run(&format!("chronik topic create t u -p 3 && printf '42:7\\n-1:300\\n' | chronik produce t -K : {formats}"));

    let hex = shell
        .run(r"chronik consume t --all --key-format hex --value-format hex -f '%k %s\n' | sort");
    assert_eq!(hex, "000000000000002a 0000000000000007\nffffffffffffffff 000000000000012c\n");
    assert_eq!(shell.run(&format!("chronik consume t --all -k 42 {formats}")), "7\n");
    assert_eq!(
        shell.run(&format!("chronik consume t --all --filter '.value > 7 and .key < 0' {formats}")),
        "300\n"
    );
    shell.expect(&format!("chronik consume t --all -k 42 -f csv {formats}"), 0, "Z,42,7\r\n");

    let unnamed = shell.expect("chronik consume t --all -f csv", 0, "add `--value-format long`");
    assert!(!unnamed.contains('\0') && unnamed.contains("base64:AAAAAAAAACo="), "{unnamed}");
    shell.expect("chronik consume t --all -k 42", 0, "add `--key-format long`");
    shell.expect(
        "chronik consume t --all --value-format int",
        0,
        "the format int has 4 bytes, but it has 8",
    );
    shell.expect(
        "chronik produce t x --value-format long",
        1,
        "expected an integer of 64 bits, found `x`",
    );

    shell.run("chronik consume t --all --json --key-format long | chronik produce u --json --key-format long");
    let stored = |topic: &str| {
        shell.run(&format!("chronik consume {topic} --all --json | cut -d, -f2- | sort"))
    };
    assert_eq!(stored("u"), stored("t"));
    shell.expect("chronik topic copy t u -k 42 --key-format long", 0, "Copied 1 record");

    shell.expect("chronik produce t -k 42 --tombstone", 8, "add `--key-format long`");
    shell.run("chronik produce t -k 42 --tombstone --key-format long");
    assert_eq!(shell.run(COUNT_LIVE_KEYS), "1 2\n");
}

#[test]
fn plain_json_for_a_topic_with_a_schema_gets_a_warning() {
    let shell = with_registry("plain-json", &[]);
    let schema = r#"{"type":"record","name":"C","fields":[{"name":"id","type":"long"}]}"#;
    shell.run(&format!("echo '{schema}' > c.avsc && chronik schema register empty-value c.avsc"));
    shell.run(r#"chronik produce t '{"id":1}' --schema latest --subject empty-value"#);
    shell.run("chronik produce counts 5000000000 --value-format long && chronik produce json '{}'");

    let warns = |arguments: &str| {
        shell
            .run(&format!(r#"chronik produce {arguments} '{{"id":2}}'"#))
            .contains("`--schema latest`")
    };
    assert!(warns("t") && warns("empty") && warns("t --dry-run"));
    assert!(
        !warns("t --value-format string") && !warns("json") && !warns("counts") && !warns("new")
    );
    assert!(
        !shell
            .run("chronik consume t --to 1 --json | chronik produce t --json")
            .contains("Warning")
    );
}

#[test]
fn a_tombstone_that_is_unlike_the_stored_keys_gets_a_warning() {
    let shell = with_registry("unlike-keys", &[]);
    shell.run(FILL_WITH_TWO_VERSIONS);
    shell.expect(
        "chronik produce t -k k1 --tombstone --key-format string",
        0,
        "may delete nothing",
    );

    shell.run("seq 5 | sed 's/$/:v/' | chronik produce longs -K : --key-format long");
    shell.expect(
        "chronik produce longs -k 1 --tombstone --key-format int",
        0,
        "may delete nothing",
    );
    let fitting = shell.expect("chronik produce longs -k 1 --tombstone --key-format long", 0, "");
    assert!(!fitting.contains("may delete nothing"), "{fitting}");
}

#[test]
fn a_stray_binary_key_does_not_end_the_deletion_of_text_keys() {
    let shell = with_registry("stray-key", &[]);
    shell.run(
        "seq -f k%g:v 9 | chronik produce t -K : && chronik produce t -k ff00 --key-format hex v",
    );
    shell.expect("chronik produce t -k gone --tombstone", 0, "which is written anyway");
}

#[test]
fn a_tombstone_finds_a_key_that_has_got_a_default() {
    let shell = with_registry("key-default", &[]);
    shell.run(
        r#"set -e
        chronik topic create t -p 6
        for more in '' ',{"name":"tenant","type":"string","default":"a"}' ',{"name":"zone","type":"int","default":0}'; do
            echo '{"type":"record","name":"K","fields":[{"name":"id","type":"int"}'$more']}' > k.avsc
            chronik produce t -k '{"id":1}' --key-schema k.avsc --register v
        done"#,
    );
    shell.expect(r#"chronik produce t -k '{"id":1,"zone":0}' --tombstone"#, 0, "their keys stay");
    shell.run(r#"chronik produce t -k '{"id":1}' --tombstone"#);
    assert_eq!(shell.run(COUNT_LIVE_KEYS), "0 3\n");
}

#[test]
fn numbers_keep_their_bytes_in_a_pipe_and_in_an_export() {
    let shell = with_registry("format-copies", &[]);
    let bytes = |topic: &str| {
        shell.run(&format!(
            "chronik consume {topic} --all --key-format hex --value-format hex -f '%k %s\n'"
        ))
    };
    shell.run("chronik produce t -k 42 7 --key-format long --value-format long && chronik produce t -k a b");
    shell.run("chronik consume t --all --key-format long --value-format long --json | chronik produce copy --json");
    assert_eq!(bytes("copy"), bytes("t"));

    let load = "chronik produce loaded --input csv --key-from ._kafka_key";
    shell.expect(&format!("chronik consume t --all -f csv | {load}"), 1, "`--key-format hex`");
    shell
        .run(&format!("chronik consume t --all -f csv --key-format hex | {load} --key-format hex"));
    assert_eq!(
        shell.run("chronik consume loaded --all --key-format hex -f '%k '"),
        "000000000000002a 61 "
    );
}
