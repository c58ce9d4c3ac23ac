//! Rights from groups and roles, through the commands, setup files and the API of the console.

use std::{fs, path::Path, sync::Arc, time::Duration};

use serde_json::{Value, json};

use crate::{
    apply::expect,
    console::Browser,
    identity_provider::IdentityProvider,
    program::{Directory, Node, SETTINGS, free_port},
    transcripts,
};

const INVALID_ARGUMENT: i32 = 2;
const INVALID_FILE: i32 = 3;
const NOT_AUTHORIZED: i32 = 7;
const NOT_FOUND: i32 = 8;

/// A node with a listener for tokens. Commands without a profile run as a super user.
struct Company {
    node: Node,
    directory: Directory,
    token_address: String,
    provider: Arc<IdentityProvider>,
}

impl Company {
    fn start() -> Self {
        let directory = Directory::new("teams");
        let provider = IdentityProvider::start();
        provider.change(|behavior| behavior.lifetime = Duration::from_secs(3600));
        let keys = provider.write_keys(&directory.0);

        let address = format!("127.0.0.1:{}", free_port());
        let token_address = format!("127.0.0.1:{}", free_port());
        let own = [
            "admin.listener=",
            &format!("listeners=PLAINTEXT://{address},SASL_PLAINTEXT://{token_address}"),
            "sasl.enabled.mechanisms=OAUTHBEARER",
            &format!("sasl.oauthbearer.jwks.endpoint.url=file:{}", keys.display()),
            "sasl.oauthbearer.groups.claim.name=realm_access.roles",
            "sasl.oauthbearer.allow.unverified.issuer=true",
        ];
        let mut node = Node::start_with(&directory.0.join("data"), &[&SETTINGS[..], &own].concat());
        node.address = address;
        Self { node, directory, token_address, provider }
    }

    /// Stores a new token in a profile.
    fn log_in(&self, profile: &str, user: &str, groups: &[&str]) {
        let token = self.provider.sign_with_roles(user, &json!(groups));

        let command = format!(
            "profile set {profile} -b {} --set security.protocol=SASL_PLAINTEXT \
             --set sasl.mechanism=OAUTHBEARER --set sasl.password={token}",
            self.token_address
        );
        self.run(&command, "");
    }

    fn run(&self, arguments: &str, text: &str) -> String {
        self.expect(arguments, 0, text)
    }

    fn expect(&self, arguments: &str, code: i32, text: &str) -> String {
        expect(&self.node, &self.directory, &format!("chronik {arguments}"), code, text)
    }

    fn write_setup(&self, text: &str) {
        fs::write(self.directory.0.join("setup.yaml"), text).unwrap();
    }
}

#[test]
fn the_page_about_teams_shows_the_current_output() {
    let company = Company::start();
    company.log_in("ann", "ann", &["payments-devs"]);

    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/teams.md");
    let document = fs::read_to_string(&path).unwrap();
    transcripts::compare(&path, &document, |line| company.node.shell(line, &company.directory.0));
}

#[test]
fn the_broker_decides_as_the_explanation_says() {
    let company = Company::start();
    company.run("topic create t", "");
    company.run("role create pay Group:devs bob", "");
    company.run("acl grant Role:pay write topic:t", "");
    company.run("acl grant Group:ext write topic:t --deny", "Added: deny Group:ext");

    let check = |user: &str, groups: &[&str], is_allowed: bool| {
        company.log_in("user", user, groups);
        company.expect("produce t x -P user", if is_allowed { 0 } else { NOT_AUTHORIZED }, "");

        let flags: Vec<String> = groups.iter().map(|group| format!("--group {group}")).collect();
        let question = format!("acl explain User:{user} write topic:t {}", flags.join(" "));
        company.run(&question, if is_allowed { "may write" } else { "may not write" });
    };
    check("ann", &["devs"], true);
    check("ann", &["devs", "ext"], false);
    check("ann", &["pay"], false);
    check("bob", &[], true);
    check("Group:devs", &[], false);
    check("Role:pay", &[], false);
    company.run("acl explain Role:pay write topic:t", "may write");
    company.expect("role add pay eve -P user", NOT_AUTHORIZED, "");

    company.run("role remove pay Group:devs", "");
    check("ann", &["devs"], false);
    company.run("role delete pay --dry-run", "1 member will leave role pay: User:bob.");
    check("bob", &[], true);
    company.run("role delete pay --yes", "");
    check("bob", &[], false);
}

#[test]
fn the_remedy_of_doctor_makes_an_earlier_denial_effective() {
    let company = Company::start();
    company.log_in("ann", "ann", &["data team"]);
    company.run("topic create hr.pay", "");
    company.run("acl grant ann write 'topic:*'", "");
    company.run("acl grant 'User:Group:data team' write 'topic:hr.*' --deny", "for the group");
    company.run("acl list 'Group:data team'", "does not apply to Group:data team");
    company.run("produce hr.pay x -P ann", "");
    company.expect("acl revoke 'Group:data team' --deny", NOT_FOUND, "list 'User:Group:data team'");

    let report = company.run("doctor", "not to Group:data team");
    for arguments in report.split('`').filter_map(|part| part.strip_prefix("chronik acl ")) {
        company.run(&format!("acl {arguments}"), "");
    }

    company.expect("produce hr.pay x -P ann", NOT_AUTHORIZED, "");
    assert!(!company.run("doctor", "").contains("data team"));
}

#[test]
fn slips_in_commands_have_a_cause() {
    let directory = Directory::new("role-slips");
    let node = Node::start(&directory.0.join("data"));

    for (arguments, code, text) in [
        ("acl grant Role:pay read topic:t --deny", 0, "role pay does not exist"),
        ("doctor", 0, "`chronik role create pay`"),
        ("role add pay ann", NOT_FOUND, "role pay does not exist"),
        ("role create Role:pay ann", 0, "existing entries will apply"),
        ("role create pay", 1, "exists already"),
        ("role create 'a b'", INVALID_ARGUMENT, "a b"),
        ("role add pay Role:other", INVALID_ARGUMENT, "Role:other"),
        ("role add pay '*'", INVALID_ARGUMENT, "*"),
        ("acl grant 'Group:*' read topic:t", INVALID_ARGUMENT, "Group:*"),
        ("role add pay group:devs --dry-run", 0, "write `Group:devs`"),
        ("role add pay Group:devs", 0, "sasl.oauthbearer.groups.claim.name"),
        ("doctor", 0, "Group:devs match no client"),
        ("role remove pay ann devs", NOT_FOUND, "User:devs is no member"),
        ("role remove pay ann", 0, "denials end"),
        ("role delete pay", INVALID_ARGUMENT, "--yes"),
    ] {
        expect(&node, &directory, &format!("chronik {arguments}"), code, text);
    }

    let kafka_tool = "(exec -a kafka-acls chronik --bootstrap-server $CHRONIK_BOOTSTRAP \
                      --add --allow-principal Role:pay --operation Write --topic t)";
    let output = expect(&node, &directory, kafka_tool, 0, "principal=Role:pay");
    assert!(!output.contains("matches no user"), "{output}");
}

#[test]
fn a_setup_file_adds_denials_first_and_removes_them_last() {
    let company = Company::start();
    company.write_setup(
        "
roles: [{name: all, members: [ann]}, {name: limited, members: [ann, 'Group:ext']}]
acls:
- {user: 'Role:all', operations: [read], resource: 'topic:*'}
- {user: 'Role:limited', operations: [read], resource: 'topic:hr', deny: true}
",
    );
    let additions = "\
+ role all
+ role limited
+ role limited member Group:ext
+ role limited member User:ann
+ acl deny Role:limited read topic:hr
+ role all member User:ann
+ acl allow Role:all read topic:*
";
    let output = company.run("apply setup.yaml", additions);
    assert!(!output.contains("does not exist"), "{output}");
    company.run("apply setup.yaml --prune", "No differences.");

    company.write_setup(&format!("roles:\n{}", company.run("role list -f yaml", "limited")));
    company.run("apply setup.yaml --prune", "No differences.");

    company.write_setup("roles: [{name: limited, members: ['Group:ext']}]");
    company.run("apply setup.yaml", "No differences.");
    let removals = "- role all\n- role limited member User:ann\n";
    let output = company.run("apply setup.yaml --prune --yes", removals);
    assert!(output.contains("the denials of role limited end"), "{output}");

    let listed: Value = serde_json::from_str(&company.run("role list -f json", "")).unwrap();
    assert_eq!(listed, json!([{"name": "limited", "members": ["Group:ext"]}]));
}

#[test]
fn slips_in_the_roles_of_a_file_are_named() {
    let company = Company::start();
    company.run("acl grant Role:a read topic:t", "");

    for (file, code, text) in [
        ("roles: [{name: a}, {name: 'Role:a'}]", INVALID_FILE, "occurs twice"),
        ("roles: [{name: a, users: [ann]}]", INVALID_FILE, "unknown field `users`"),
        ("roles: [{name: a, members: ['Role:b']}]", INVALID_FILE, "role a: "),
        ("roles: [{name: a, members: [{Group: devs}]}]", INVALID_FILE, "setup.yaml: "),
        ("roles: [{name: a, members: ['group:devs']}]", 0, "write `Group:devs`"),
        ("{roles: [{name: a, members: [ann]}], acls: []}", 0, "first apply only the removals"),
        ("acls: [{user: 'Role:b', operations: [all], resource: cluster}]", 0, "b does not exist"),
    ] {
        company.write_setup(file);
        company.expect("apply setup.yaml --prune --dry-run", code, text);
    }
    company.run("role list", "The cluster has no roles.");
}

#[test]
fn the_console_changes_roles_and_explains_their_rights() {
    let settings = [&SETTINGS[..], &["schema.registry.listener="]].concat();
    let browser = Browser::start("console-roles", &settings);
    let grant = json!({"user": "Role:pay", "operations": ["read"], "resource": "topic:t"});
    browser.change("POST", "/roles", &json!({"name": "pay", "members": ["bob"]}));
    browser.change("POST", "/acls", &grant);
    browser.change("PATCH", "/roles/pay", &json!({"add": ["Group:CN=a,O=b"], "remove": ["bob"]}));

    let rows = json!([{"name": "pay", "members": ["Group:CN=a,O=b"]}]);
    assert_eq!(browser.get("/roles?search=group:cn")["rows"], rows);
    assert_eq!(browser.get("/roles?search=bob")["matched"], 0);

    let question =
        "/acls/decision?user=ann&operation=read&resource=topic:t&group=x&group=CN%3Da,O%3Db";
    assert_eq!(browser.get(question)["path"], json!(["User:ann", "Group:CN=a,O=b", "Role:pay"]));

    browser.change("DELETE", "/roles/pay", &Value::Null);
    assert_eq!(browser.get(question)["allowed"], false);
    assert_eq!(browser.send("DELETE", "/roles/pay", &Value::Null).status, 404);
}
