//! `chronik apply`, and `setup.file`.

use crate::program::{Directory, Node, SETTINGS, free_port};

const FILE: &str = "
topics: [{name: orders, partitions: 2}]
users: [{name: ann, password_file: ann.txt}]
acls: [{user: ann, operations: [read, write], resource: 'topic:orders*'}]
quotas: [{entity: user/ann, limits: {producer_byte_rate: 1MB}}]
groups: [{name: billing, config: {consumer.session.timeout.ms: 50s}}]
schemas: [{subject: orders-value, file: order.avsc, compatibility: FULL}]
";

fn login(user: &str, password: &str) -> String {
    format!(
        "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-512 -X sasl.username={user} -X sasl.password={password}"
    )
}

fn with_files(name: &str) -> Directory {
    let directory = Directory::new(name);
    for (name, text) in [("setup.yaml", FILE), ("ann.txt", "first\n"), ("order.avsc", "\"string\"")]
    {
        std::fs::write(directory.0.join(name), text).unwrap();
    }
    directory
}

#[track_caller]
pub fn expect(node: &Node, directory: &Directory, command: &str, code: i32, text: &str) -> String {
    let output = node.shell(command, &directory.0);
    assert!(
        output.code == code && output.text.contains(text),
        "{command}: {}\n{}",
        output.code,
        output.text
    );
    output.text
}

#[test]
fn a_file_is_applied_once_and_deletes_only_with_prune() {
    let directory = with_files("apply");
    let registry = format!("schema.registry.listener=127.0.0.1:{}", free_port());
    let settings =
        [&SETTINGS[..], &["listeners=PLAINTEXT://127.0.0.1:0", "admin.listener=", &registry]]
            .concat();
    let node = Node::start_with(&directory.0.join("data"), &settings);
    let run = |command: &str, code, text: &str| expect(&node, &directory, command, code, text);
    let planned = "+ orders partitions=2
~ schema orders-value compatibility default -> FULL
+ schema orders-value order.avsc
~ group billing consumer.session.timeout.ms 45000 -> 50000
~ quota user/ann producer_byte_rate default -> 1000000
+ acl allow User:ann read topic:orders*
+ acl allow User:ann write topic:orders*
+ user ann
";
    run("chronik apply setup.yaml --dry-run", 0, planned);
    run("chronik apply setup.yaml", 0, planned);
    run("chronik apply setup.yaml", 0, "No differences.\n1 password cannot be compared");
    for (file, code, text) in [
        (
            "{topics: [{name: new}], users: [{name: bob, password_env: MISSING}]}",
            3,
            "MISSING is not set",
        ),
        ("{topics: [{name: new}], users: [{name: bob, password: secret}]}", 3, "password_env"),
        (
            "{topics: [{name: new}], acls: [{user: a, operations: [eat], resource: cluster}]}",
            3,
            "use one of",
        ),
        (
            "{topics: [{name: new}], schemas: [{subject: orders-value, file: int.avsc}]}",
            10,
            "cannot be a new version",
        ),
        ("{topics: [{name: new, replicas: 3}]}", 1, "- orders: skipped"),
        ("{}", 3, "it has no topics"),
    ] {
        run(
            &format!(
                "echo '\"int\"' >int.avsc; echo '{file}' >bad.yaml; chronik apply bad.yaml --prune --yes"
            ),
            code,
            text,
        );
    }
    run(
        "echo '{users: [], acls: [], quotas: [], schemas: [], groups: [{name: billing}]}' >less.yaml",
        0,
        "",
    );
    run("chronik apply less.yaml", 0, "No differences.");
    run(
        "chronik apply less.yaml --prune",
        2,
        "4 objects will be deleted, topics with all records. 2 settings will be reset.",
    );
    run("chronik apply less.yaml --prune --yes", 0, "Applied.");
    run("chronik apply less.yaml --prune", 0, "No differences.");
    let topics = run("chronik topic list", 0, "orders");
    assert!(!topics.contains("new"), "{topics}");
}

#[test]
fn a_dry_run_finds_what_the_cluster_refuses_and_prune_resets_last() {
    let directory = with_files("apply-prune");
    let registry = format!("schema.registry.listener=127.0.0.1:{}", free_port());
    let settings = ["listeners=PLAINTEXT://127.0.0.1:0", "admin.listener=", &registry];
    let node = Node::start_with(&directory.0.join("data"), &settings);
    let run = |command: &str, code, text: &str| expect(&node, &directory, command, code, text);
    let apply = |file: &str, flags: &str, code, text: &str| {
        run(&format!("echo '{file}' >f.yaml; chronik apply f.yaml {flags}"), code, text)
    };
    apply("topics: [{name: keep, config: {retention.ms: -1}}]", "", 0, "Applied.");
    apply("topics: [{name: keep, config: {retentio: 1}}]", "--dry-run", 1, "retentio");
    apply("topics: [{name: a/b}]", "--dry-run", 1, "a/b");
    apply("topics: [{name: keep}]", "--prune", 2, "1 setting will be reset.");
    apply("topics: [{name: bad, replicas: 3}]", "--prune -y", 1, "skipped");
    let with_slip = "topics: [{name: keep, partitions: 9}, {name: bad, replicas: 3}]";
    apply(with_slip, "--prune -y", 1, "topic bad");
    apply(with_slip, "--dry-run", 1, "partitions 1 -> 9");
    apply("topics: [{name: keep, config: {retention.ms: 1, segmen: 1}}]", "", 1, "segmen");
    apply("topics: [{name: keep}]", "--prune --dry-run", 0, "retention.ms -1 -> default");
    for (min, max) in [(8, 9), (1, 2)] {
        let config = format!("{{max.compaction.lag.ms: {max}, min.compaction.lag.ms: {min}}}");
        apply(&format!("topics: [{{name: lag, config: {config}}}]"), "", 0, "Applied.");
    }

    std::fs::write(directory.0.join("a.proto"), "syntax = 'proto3'; message A {}").unwrap();
    let importing = "syntax = 'proto3'; import 'a.proto'; message Z { A a = 1; }";
    std::fs::write(directory.0.join("z.proto"), importing).unwrap();
    std::fs::write(directory.0.join("int.avsc"), "\"int\"").unwrap();
    apply(
        "schemas: [{subject: z, file: z.proto}, {subject: s, file: order.avsc}]",
        "",
        0,
        "Applied.",
    );
    apply(
        "schemas: [{subject: s, file: int.avsc, compatibility: FULL}]",
        "",
        10,
        "cannot be a new",
    );
    apply("schemas: [{subject: s, file: int.avsc, compatibility: NONE}]", "", 0, "Applied.");
    apply("schemas: []", "--prune -y", 0, "- schema z\n- schema a.proto\n");
}

#[test]
fn a_secured_node_applies_its_file_before_it_is_ready() {
    let directory = with_files("setup-file");
    let file = format!("setup.file={}", directory.0.join("setup.yaml").display());
    let port = free_port();
    let admin = format!("admin.listener=127.0.0.1:{port}");
    let settings = [
        "listeners=SASL_PLAINTEXT://127.0.0.1:0",
        "sasl.enabled.mechanisms=SCRAM-SHA-512",
        "bootstrap.scram.credentials=SCRAM-SHA-512=[name=admin,password=root]",
        SETTINGS[0],
        "super.users=User:admin",
        "admin.metrics.login.enable=true",
        &admin,
        &file,
    ];
    let node = Node::start_with(&directory.0.join("data"), &settings);
    let root = login("admin", "root");
    let produce = |password| format!("chronik produce orders x {}", login("ann", password));
    expect(&node, &directory, &produce("first"), 0, "Produced");
    expect(&node, &directory, &format!("chronik topic alter orders -p 3 -y {root}"), 0, "");
    // In Base64: admin:root, admin:none and ann:first.
    for (credentials, status) in
        [("YWRtaW46cm9vdA==", 200), ("YWRtaW46bm9uZQ==", 401), ("YW5uOmZpcnN0", 403), ("", 401)]
    {
        let request =
            format!("GET /metrics HTTP/1.0\\r\\nAuthorization: Basic {credentials}\\r\\n\\r\\n");
        let send =
            format!("exec 3<>/dev/tcp/127.0.0.1/{port}; printf '{request}' >&3; head -1 <&3");
        expect(&node, &directory, &send, 0, &format!("HTTP/1.0 {status}"));
    }
    let revoke = format!("echo 'quotas: []' >none.yaml; chronik apply none.yaml --prune -y {root}");
    expect(&node, &directory, &revoke, 0, "Applied.");
    drop(node);

    // A restart keeps the password that the cluster has, and does not bring back the quota. The node starts,
    // although the first password is no longer among its settings.
    std::fs::write(directory.0.join("ann.txt"), "second").unwrap();
    let later = Vec::from_iter(settings.into_iter().filter(|line| !line.starts_with("bootstrap.")));
    let node = Node::start_with(&directory.0.join("data"), &later);
    let run = |command: &str, code, text: &str| expect(&node, &directory, command, code, text);
    run(&produce("first"), 0, "Produced");
    run(&revoke, 0, "No differences.");
    run("echo '{users: [{name: ann, password_env: P}]}' >users.yaml", 0, "");
    assert_eq!(
        run(&format!("P=first chronik apply users.yaml --prune {root}"), 0, ""),
        "No differences.\nWarning: user admin stays, because this command has logged in with it.\n"
    );
    run(&format!("P=third chronik apply users.yaml {root}"), 0, "~ user ann password\n");
    let without_super_user = "chronik config --override setup.file=f";
    run(
        &format!("{without_super_user} --override {}", SETTINGS[0]),
        3,
        "applies the file as a super user",
    );

    // An entry that denies exists for as long as the one that allows.
    let acls = "{user: bob, operations: [read], resource: \"topic:*\"}, {user: bob, operations: [read], resource: topic:x, deny: true}";
    let allow = "acl allow User:bob read topic:*";
    let deny = "acl deny User:bob read topic:x";
    run(
        &format!("echo 'acls: [{acls}]' >a.yaml; chronik apply a.yaml {root}"),
        0,
        &format!("+ {deny}\n+ {allow}"),
    );
    run(
        &format!("echo 'acls: []' >a.yaml; chronik apply a.yaml --prune -y {root}"),
        0,
        &format!("orders*\n- {deny}\nApplied."),
    );
    drop(node);

    // During a rollout, a node with the earlier file starts after one with the new file.
    let path = directory.0.join("setup.yaml");
    for content in [b"quotas: []".to_vec(), std::fs::read(&path).unwrap()] {
        std::fs::write(&path, content).unwrap();
        let node = Node::start_with(&directory.0.join("data"), &settings);
        expect(&node, &directory, &revoke, 0, "No differences.");
    }
}
