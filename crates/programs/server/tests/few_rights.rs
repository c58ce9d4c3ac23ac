//! The tools in the hands of a team member and of an auditor.

mod answers;
mod apply;
mod block;
mod cases;
mod pages;

use serde_json::Value;

use crate::{
    console::Browser,
    program::{Output, free_port},
    wait::wait_for_text,
};

const PASSWORD: &str = "secret";
const NOT_AUTHORIZED: i32 = 7;

/// `admin` is a super user. Each user has a profile with its name.
const USERS: [&str; 3] = ["admin", "member", "auditor"];

/// Two teams. The names of the one without a user contain `other`.
const SETUP: &str = "
topics:
  - {name: team.orders, partitions: 1, config: {retention.ms: 30d}}
  - {name: team.table, partitions: 1, config: {table.enable: true, table.value.format: json}}
  - {name: other.table, partitions: 1, config: {table.enable: true, table.value.format: json}}
roles: [{name: team, members: [member]}]
acls:
  - {user: 'Role:team', operations: [all], resource: 'topic:team.*'}
  - {user: 'Role:team', operations: [all], resource: 'group:team.*'}
  - {user: auditor, operations: [describe], resource: 'topic:*'}
  - {user: auditor, operations: [describe], resource: 'group:*'}
  - {user: auditor, operations: [describe], resource: 'transactional-id:*'}
  - {user: auditor, operations: [describe], resource: cluster}
";

/// A node with logins, a console and an audit log.
struct SharedNode(Browser);

impl SharedNode {
    fn start(more_settings: &[&str]) -> Self {
        let users = USERS.map(|name| format!("SCRAM-SHA-512=[name={name},password={PASSWORD}]"));
        let users = format!("bootstrap.scram.credentials={}", users.join(","));
        let registry = format!("127.0.0.1:{}", free_port());
        let settings = [
            "listeners=SASL_PLAINTEXT://127.0.0.1:0",
            "sasl.enabled.mechanisms=SCRAM-SHA-512",
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users=User:admin",
            "audit.enable=true",
            "offsets.topic.num.partitions=1",
            &users,
            &format!("schema.registry.listener={registry}"),
        ];
        let node = Self(Browser::start("few-rights", &[&settings, more_settings].concat()));

        for user in USERS {
            let command = format!(
                "profile set {user} -b {} --set security.protocol=SASL_PLAINTEXT \
                 --set sasl.mechanism=SCRAM-SHA-512 --set sasl.username={user} --set sasl.password={PASSWORD} \
                 --set schema.registry.url=http://{registry} --set basic.auth.user.info={user}:{PASSWORD}",
                node.0.node.address
            );
            let output = node.0.node.shell(&format!("chronik {command}"), &node.0.directory.0);
            assert_eq!(output.code, 0, "{}", output.text);
        }
        node
    }

    /// The same with two teams. Each has a table with a problem, and a group that is behind in `team.orders`.
    fn with_teams(more_settings: &[&str]) -> Self {
        let node = Self::start(more_settings);
        node.write("teams.yaml", SETUP);
        node.write("values", &"not JSON\n".repeat(200));

        for command in [
            "apply teams.yaml",
            "produce team.table --file values",
            "produce other.table --file values",
            "produce team.orders --file values",
            "group seek team.billing --topic team.orders --to start --yes",
            "group seek other.reports --topic team.orders --to start --yes",
            "table sync team.table",
            "table sync other.table",
        ] {
            node.expect("admin", command, 0, "");
        }
        for table in ["team.table", "other.table"] {
            wait_for_text("the problems", table, || node.run("admin", "cluster health").text);
        }
        node
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.0.directory.0.join(name), text).unwrap();
    }

    /// The program with the profile of a user.
    fn command(&self, user: &str, arguments: &str) -> std::process::Command {
        let mut command = self.0.node.command(env!("CARGO_BIN_EXE_chronik"), &self.0.directory.0);
        command.env_remove("CHRONIK_BOOTSTRAP").env_remove("CHRONIK_REGISTRY");
        command.env("CHRONIK_PROFILE", user).env("CHRONIK_USER_PASSWORD", PASSWORD);
        command.args(arguments.split(' '));
        command
    }

    fn run(&self, user: &str, arguments: &str) -> Output {
        let output = self.command(user, arguments).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        Output { text, code: output.status.code().unwrap() }
    }

    #[track_caller]
    fn expect(&self, user: &str, arguments: &str, code: i32, text: &str) -> String {
        let output = self.run(user, arguments);
        assert!(
            output.code == code && output.text.contains(text),
            "{arguments}: {}\n{}",
            output.code,
            output.text
        );
        output.text
    }

    /// The denials in the audit log so far. The node writes them in their order, so one of its own marks the end.
    fn denials(&self) -> Vec<String> {
        let marker = format!("marker-{}", free_port());
        self.expect("member", &format!("topic describe {marker}"), NOT_AUTHORIZED, "");
        let read = || self.run("admin", r"consume __chronik_audit --all -q -f %s\n").text;
        let log = wait_for_text("the audit log", &marker, read);

        let records = log.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        let denials = records.filter(|record| record["event"] == "denied");
        let lines = denials.map(|record| {
            format!("{} {} x{}", record["principal"], record["action"], record["count"])
        });
        lines.filter(|line| !line.contains("marker-")).collect()
    }
}

#[test]
fn the_authorizer_explains_a_decision_to_a_user_who_may_not_read_settings() {
    let node = SharedNode::start(&["allow.everyone.if.no.acl.found=true"]);
    node.expect("admin", "acl grant auditor describe,alter cluster", 0, "");
    node.expect("auditor", "config show broker/1", NOT_AUTHORIZED, "");

    for (arguments, text) in [
        (
            "acl explain admin read topic:orders",
            "may read topic:orders: super.users contains the user",
        ),
        (
            "acl explain member read topic:orders",
            "may read topic:orders: no entry of any user covers",
        ),
        ("acl explain member alter cluster", "may not alter cluster: no entry allows it"),
        ("acl grant admin read topic:orders --deny --dry-run", "super.users has this user"),
    ] {
        let answer = node.expect("auditor", arguments, 0, text);
        assert_eq!(answer, node.run("admin", arguments).text);
    }
}

#[test]
fn a_quota_for_a_role_is_refused() {
    let node = SharedNode::start(&[]);
    for entity in ["user/Role:team", "user/Group:devs,client/app"] {
        let command = format!("quota set {entity} producer_byte_rate=1MB");
        node.expect("admin", &command, 1, "roles and groups have no quotas");
    }
}

#[test]
fn a_team_member_learns_before_a_loss_what_could_not_be_checked() {
    let node = SharedNode::with_teams(&["log.retention.ms=3600000"]);
    let hidden_groups = "Could not check the groups that this user may not describe";

    for (arguments, for_admin, for_member) in [
        ("topic delete team.orders --dry-run", "other.reports", hidden_groups),
        ("topic trim team.orders --before 5 --dry-run", "other.reports", hidden_groups),
        (
            "config unset topic/team.orders retention.ms --dry-run",
            "can lose the records that are older than 1 h",
            "could not check whether the defaults of the brokers delete records",
        ),
    ] {
        let answer = node.expect("admin", arguments, 0, for_admin);
        assert!(!answer.contains("ould not check"), "{answer}");
        node.expect("member", arguments, 0, for_member);
    }

    // A node is not empty only because its topics are hidden.
    node.expect("admin", "acl grant member alter cluster", 0, "");
    node.expect(
        "member",
        "cluster drain 1 --dry-run",
        NOT_AUTHORIZED,
        "of topics that this user may not describe",
    );
}

#[test]
fn a_restore_changes_the_settings_of_a_live_topic_only_with_the_right_to_do_so() {
    let store = crate::tier::Store::new("restore-rights");
    let settings = store.settings();
    let settings = settings.each_ref().map(String::as_str);
    let node = SharedNode::start(&[&settings[..], &["remote.log.backup.enable=true"]].concat());
    for command in [
        "acl grant member read,create,delete topic:orders",
        "produce orders first",
        "topic delete orders --yes",
        "topic create orders -c deletion.protection=true",
    ] {
        node.expect("admin", command, 0, "");
    }

    let restore = "topic restore orders --keep-newer -c deletion.protection=false --yes";
    node.expect("member", restore, NOT_AUTHORIZED, "requires the right AlterConfigs");
}
