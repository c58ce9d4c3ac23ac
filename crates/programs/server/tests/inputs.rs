//! Inputs of the command line that come from other tools and systems, or that are mistaken.

use crate::program::{Directory, Node, SETTINGS};

pub struct Shell {
    pub node: Node,
    pub directory: Directory,
}

impl Shell {
    pub fn start(name: &str, settings: &[&str]) -> Self {
        let directory = Directory::new(&format!("inputs-{name}"));
        let common = ["listeners=PLAINTEXT://127.0.0.1:0", "admin.listener="];
        let node = Node::start_with(&directory.0.join("data"), &[&common, settings].concat());
        Self { node, directory }
    }

    /// Runs a command, whose output must contain the text.
    #[track_caller]
    pub fn expect(&self, command: &str, code: i32, text: &str) -> String {
        let output = self.node.shell(command, &self.directory.0);
        let is_expected = output.code == code && output.text.contains(text);
        assert!(is_expected, "{command}: exit code {}\n{}", output.code, output.text);
        output.text
    }

    #[track_caller]
    pub fn run(&self, command: &str) -> String {
        self.expect(command, 0, "")
    }
}

#[test]
fn changes_refuse_positions_that_do_not_exist() {
    let shell = Shell::start("positions", &[]);
    shell.run(
        "chronik topic create t -p 3 && seq 9 | chronik produce t -p 0 && chronik produce t -p 1 x",
    );
    shell.run("chronik group seek g --topic t --to start --yes");
    for command in ["topic trim t --yes --before", "group seek g --yes --to"] {
        let refused =
            |position, text| shell.expect(&format!("chronik {command} {position}"), 2, text);
        refused("1798200000000", "A time is written as @1798200000000.");
        refused("1798200000", "A time is written as @1798200000.");
        refused("5", "t-1 has no offset 5; it starts at 0 and ends at 1");
        refused("2262-01-31", "in the future");
    }
    shell.expect("chronik group seek g --yes --to +2", 2, "t-1 has no offset 2");
    shell.expect("chronik group seek g --yes --to -1", 2, "t-0 has no offset -1");
    let file = r#"echo '{"partitions":[{"topic":"t","partition":0,"committed":10}]}'"#;
    shell.expect(&format!("{file} | chronik group seek g --yes --to -"), 2, "t-0 has no offset 10");
    shell.expect("chronik consume t --from 1798200000000 --to end", 2, "@1798200000000");
    shell.expect("chronik group describe g", 0, "10 records behind");
    // The empty partition prevents nothing.
    shell.expect(
        "chronik topic trim t --yes --before 1",
        0,
        "Deleted 2 records from 2 partitions.",
    );
    shell.expect(
        "chronik topic trim t --yes --before now -f json",
        0,
        r#""message": "Deleted 8 records"#,
    );
}

#[test]
fn deleted_and_unreadable_records_do_not_distort_lists() {
    let shell = Shell::start("lag", &[SETTINGS[0], "allow.everyone.if.no.acl.found=true"]);
    shell.run(
        "chronik topic create t secret && seq 1000 | chronik produce t && chronik produce secret x",
    );
    shell.run("chronik group seek g --topic t --to start -y && chronik group seek h --topic secret --to start -y");
    shell.run("chronik topic trim t --before 990 --yes");
    shell.expect("chronik group describe g", 0, "10 records behind; the oldest unread record is");
    shell.expect("chronik group describe g", 0, "990 records");
    shell.expect("chronik group seek g --to end --dry-run", 0, " 10 skipped");
    shell.expect("chronik group seek g --to +4 --dry-run", 0, "994  4 skipped");
    shell.run(
        "chronik acl grant ANONYMOUS describe topic:secret && chronik acl grant ann alter cluster",
    );
    shell.expect("chronik consume secret --all", 7, "not authorized");
    shell.expect("chronik group list", 0, "Could not check the age of unread records");
    let groups = shell.run(r"chronik group list -q -f '%{group} %{lag} %{behind_ms}\n'");
    assert!(groups.starts_with("g 10 ") && groups.ends_with("\nh 1 -\n"), "{groups}");
    assert_eq!(groups.matches('-').count(), 1, "{groups}");
    assert_eq!(
        shell.run(r"chronik topic list -q -f '%t %{lag} %{size_bytes}\n'"),
        "secret 1 -\nt 10 -\n"
    );
    shell.expect("chronik topic describe secret", 0, "1 replica, 1 record\n");
    shell.run("chronik config set topic/t cleanup.policy=compact");
    shell.expect("chronik topic delete t --dry-run", 0, "contains up to 10 records.");
}

#[test]
fn options_work_in_every_mode() {
    let shell = Shell::start("modes", &[]);
    shell.run("chronik produce orders first");
    crate::transactions::begin(&shell.node, "payments", 0);
    shell.run("chronik transaction abort payments --yes && chronik produce orders last");
    assert_eq!(shell.run("chronik consume orders -q -g g --from start -n 0"), "");
    assert_eq!(
        shell.run("chronik consume orders -q -g g --from start -n 2 --committed"),
        "first\nlast\n"
    );
    assert_eq!(shell.run("chronik consume orders -q --to 2 -n 1"), "uncommitted\n");
    shell.expect("chronik consume orders --all -p 0,7", 8, "partition 7 does not exist");
    shell.expect("chronik consume orders --all --json -f yaml", 2, "different formats");
    shell.expect("chronik bench consume --rate 5", 2, "no --rate");
    shell.expect("chronik -X client.id=a topic list -X client.id=b", 2, "same side");
    shell.expect("chronik topic list -X sasl.username=ann", 3, "without security.protocol");
    shell.expect("chronik config show -b 127.0.0.1:1", 2, "on this machine");
    // The variable names the running node.
    shell.run("chronik profile set other -b 127.0.0.1:1 && chronik profile set other --protection protected");
    shell.expect("chronik topic list -P other", 6, "127.0.0.1:1:");
    shell.expect("chronik topic list -X metadata.broker.list=127.0.0.1:1", 6, "127.0.0.1:1:");

    shell.run("chronik topic create copy -p 9");
    let lines = r#"printf '%s\n' '{"partition":7,"value":"a"}' '' '{"id":1}'"#;
    let output = shell.expect(
        &format!("{lines} | chronik produce copy --json"),
        9,
        "line 3: unknown field `id`",
    );
    assert!(output.contains("copy-7 offset 0"), "{output}");
    let copy =
        "chronik consume copy --all --json | chronik produce --json --keep-partition -f json";
    shell.expect(copy, 0, r#""partition": 7"#);
}

#[test]
fn files_can_be_pipes_and_come_from_windows() {
    let shell = Shell::start("files", &[]);
    let windows = |text: &str| format!(r"<(printf '{text}\r\n' | iconv -f UTF-8 -t UTF-16)");
    let topics =
        windows(r"topics:\r\n- name: t\r\n  config: {retention.ms: 7d, segment.bytes: 10MiB}");
    shell.expect(
        &format!("chronik apply {topics}"),
        0,
        "retention.ms=604800000 segment.bytes=10485760",
    );
    shell.expect(&format!("chronik apply - < {topics}"), 0, "No differences.");
    shell.expect("chronik config set topic/t retention.ms=1h30m", 0, "604800000 -> 5400000");
    shell.run(&format!("chronik produce t -K : --file {}", windows("a:é")));
    shell.run(r"printf '\xef\xbb\xbfb:2\r\n' > f && chronik produce t -K : < f && chronik produce t -K : --raw --file f");
    assert_eq!(shell.run("chronik consume t --all -f '%k=%s;'"), "a=é;b=2;\u{feff}b=2\r;");
    shell.run("chronik group seek g --topic t --to 1 --yes");
    shell.run(
        "chronik group seek h --yes --to <(chronik group describe g -f json | iconv -f UTF-8 -t UTF-16)",
    );
    shell.expect("chronik group describe h", 0, "2 records behind");
    shell.expect(
        "chronik bench produce t --rate 20 --for 200ms --warm-up 0s --hdr >(cat)",
        0,
        "Percentile",
    );
    shell.expect("chronik doctor --bundle /dev/fd/3 3>&1 > /dev/null | tar tz", 0, "bundle.json");
}

#[test]
fn imported_profiles_connect_with_certificates_and_passwords() {
    let stores = concat!(env!("CARGO_MANIFEST_DIR"), "/../../drivers/net/src/tls/tests/stores");
    let directory = Directory::new("inputs-import");
    let settings = [
        "listeners=SASL_SSL://127.0.0.1:0",
        "admin.listener=",
        &format!("ssl.keystore.location={stores}/server.pem"),
        &format!("ssl.truststore.location={stores}/ca.pem"),
        "ssl.keystore.type=PEM",
        "ssl.truststore.type=PEM",
        "listener.name.sasl_ssl.ssl.client.auth=required",
        "sasl.enabled.mechanisms=PLAIN",
        "listener.name.sasl_ssl.plain.sasl.jaas.config=\
         org.apache.kafka.common.security.plain.PlainLoginModule required user_ann=\"se#cret\";",
    ];
    let shell = Shell { node: Node::start_with(&directory.0.join("data"), &settings), directory };
    shell.run(&format!(
        "mkdir cas && cp {stores}/{{ca.pem,trust.jks}} cas && cp {stores}/alice.pem . && \
         sed -n '/BEGIN.*KEY/,/END/p' alice.pem > key && sed -n '/BEGIN CERT/,/END/p' alice.pem | iconv -f UTF-8 -t UTF-16 > crt"
    ));
    let java = "security.protocol=SASL_SSL\r\nssl.truststore.location=cas/trust.jks\r\nssl.truststore.password=secret\r\n\
        ssl.keystore.location=alice.pem\r\nsasl.mechanism=PLAIN\r\nacks=all\r\n\
        sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\\r\n\
        \tusername=\"ann\" \\\r\n\tpassword=\"se#cret\";\r\n";
    let kcat = "security.protocol=sasl_ssl\nssl.ca.location=cas\nssl.key.location=key\nssl.certificate.location=crt\n\
        sasl.mechanisms=PLAIN\nsasl.username=ann\nsasl.password=se#cret\n";
    let rpk = "kafka_api:\n  tls: {ca_file: cas/ca.pem, cert_file: crt, key_file: key}\n\
        \x20 sasl: {user: ann, password: 'se#cret', mechanism: plain}\n";
    for (name, text) in [("java", java), ("kcat", kcat), ("rpk", rpk)] {
        std::fs::write(shell.directory.0.join(name), text).unwrap();
        let import =
            format!("chronik profile import <(cat {name}) --name {name} -b $CHRONIK_BOOTSTRAP");
        shell.expect(&import, 0, "127.0.0.1:9092 with ");
        shell.run(&format!("cd / && chronik topic create {name} -P {name}"));
    }
    shell.expect("chronik topic list -P java -X sasl.password=wrong", 7, "login failed");
    shell.expect("rm key; chronik profile import kcat --name broken", 3, "ssl.key.location: key");
    assert_eq!(shell.run("chronik profile list -f '%{profile} '"), "java kcat rpk ");
}

#[test]
fn closed_outputs_neither_abort_nor_interrupt_a_command() {
    let shell = Shell::start("closed", &[]);
    // Descriptor 3 is a pipe whose reader has ended.
    let closed = |command: &str| format!("exec 3> >(true); wait $!; {command} >&3 2>&3");
    shell.run(&closed("chronik -v produce t x"));
    shell.run(&closed("echo 'topics: [{name: applied}]' | chronik apply -"));
    shell.run(&closed("chronik group list --watch 1s"));
    shell.expect(&closed("chronik topic create t other"), 9, "");
    assert_eq!(shell.run("chronik consume t applied --all"), "x\n");
}

#[test]
fn habits_of_other_tools_work_or_get_a_pointer() {
    let shell = Shell::start("habits", &[]);
    shell.run("chronik topic create t --replication-factor 1 --if-not-exists --bootstrap-server $CHRONIK_BOOTSTRAP");
    shell.expect("chronik topic list --brokers $CHRONIK_BOOTSTRAP", 0, "t ");
    for (words, pointer) in [
        ("topic consume t", "`chronik consume TOPIC`"),
        ("topic produce t", "`chronik produce TOPIC`"),
        ("-b a -P -t t", "`chronik produce TOPIC`"),
        ("-b a -L", "`chronik cluster status`"),
        ("consume t --from-beginning", "`--from start`"),
        ("consume --topic=t", "the topic is an argument"),
        ("group --describe --group g", "`describe GROUP`"),
        ("topic --list", "`chronik topic list`"),
        ("topic list --command-config f", "`chronik profile import FILE`"),
    ] {
        shell.expect(&format!("chronik {words}"), 2, pointer);
    }
    shell.expect("chronik consume t -X isolation.level=read_committed", 3, "--committed");
}
