//! Mirrors from Chronik to Chronik, with the commands of `docs/migrating.md`. `tests/mirror` has those from Kafka.

mod applications;
mod bad_input;
mod cutover;
mod diverged;
mod document;
mod hosted;
mod lost_records;
mod stepwise;

use std::{path::Path, process::Command, time::Duration};

use crate::identity_provider::{CLIENT_ID, CLIENT_SECRET, IdentityProvider};
use crate::program::{Directory, Node, Output, SETTINGS, TIMER_DIVISOR, free_port};
use crate::wait::{wait_for, wait_for_text};

/// Nodes create the partitions of their own topics quickly.
const SMALL: [&str; 5] = [
    "admin.listener=",
    "listeners=PLAINTEXT://127.0.0.1:0",
    "journal.file.bytes=16777216",
    "offsets.topic.num.partitions=2",
    "transaction.state.log.num.partitions=1",
];

/// A node with an authorizer and a schema registry, in a directory of its own. Its log output is in the file `log`.
pub struct Site {
    pub node: Node,
    pub directory: Directory,
}

impl Site {
    pub fn start(name: &str, settings: &[&str]) -> Self {
        Self::start_with_timers(name, 1, settings)
    }

    /// Starts a node whose long timers take a fifth of their time: 2 s for a promotion, and at most 4 s for a deletion.
    pub fn start_with_short_timers(name: &str, settings: &[&str]) -> Self {
        Self::start_with_timers(name, 5, settings)
    }

    fn start_with_timers(name: &str, timer_divisor: u32, settings: &[&str]) -> Self {
        Self::start_in(Directory::new(&format!("mirror-{name}")), timer_divisor, settings)
    }

    /// Stops the node, and starts it on its data with these settings.
    pub fn restart_with_short_timers(self, settings: &[&str]) -> Self {
        self.node.stop();
        Self::start_in(self.directory, 5, settings)
    }

    fn start_in(directory: Directory, timer_divisor: u32, settings: &[&str]) -> Self {
        let registry = format!("schema.registry.listener=127.0.0.1:{}", free_port());
        let settings = [&SMALL[..], &SETTINGS, &[&registry], settings].concat();
        let mut command = Command::new("/bin/sh");
        command.env_clear().env(TIMER_DIVISOR, timer_divisor.to_string()).current_dir(&directory.0);
        command.args(["-c", r#"exec "$0" "$@" 2> log"#, env!("CARGO_BIN_EXE_chronik")]);
        Self { node: Node::start_command(&mut command, Path::new("data"), &settings), directory }
    }

    pub fn shell(&self, command: &str) -> Output {
        self.node.shell(command, &self.directory.0)
    }

    /// Runs a command once. It must have this exit code, and print this text.
    #[track_caller]
    pub fn expect(&self, command: &str, code: i32, text: &str) -> String {
        let output = self.shell(&format!("chronik {command}"));
        assert!(
            output.code == code && output.text.contains(text),
            "{command}: {}\n{}",
            output.code,
            output.text
        );
        output.text
    }

    #[track_caller]
    pub fn run(&self, command: &str) -> String {
        self.expect(command, 0, "")
    }

    /// Repeats a command, also after failures, until it prints a text.
    #[track_caller]
    pub fn retry_until(&self, command: &str, text: &str) -> String {
        wait_for_text(command, text, || self.shell(&format!("chronik {command}")).text)
    }

    /// The answer to a question such as `ann read topic:orders`.
    pub fn allows(&self, question: &str) -> bool {
        !self.run(&format!("acl explain {question}")).contains("may not")
    }

    /// Partition, offset, timestamp, key and value of each record.
    pub fn records(&self, topic: &str) -> String {
        self.run(&format!("consume {topic} --all -f '%p %o %T %k %s\\n' | sort"))
    }
}

/// A source, and a cluster in which it has the profile `source`.
fn start_pair(name: &str) -> (Site, Site) {
    add_source(name, Site::start_with_short_timers(name, &[]))
}

/// The same for a test that must act within one interval of the mirror, or within the quiet time of a promotion.
fn start_pair_with_default_timers(name: &str) -> (Site, Site) {
    add_source(name, Site::start(name, &[]))
}

fn add_source(name: &str, local: Site) -> (Site, Site) {
    let source = Site::start(&format!("{name}-source"), &[]);
    local.run(&format!("profile set source -b {}", source.node.address));
    (source, local)
}

#[test]
fn a_source_with_acls_is_not_copied_into_an_open_cluster_by_default() {
    let local = Site::start("open-copy", &["authorizer.class.name="]);
    let (source, local) = add_source("open-copy", local);
    source.run("topic create salaries && chronik acl grant ann read topic:salaries");

    for options in ["", "--no-check"] {
        let refused =
            local.shell(&format!("chronik mirror create old --from source --yes {options}"));
        assert!(refused.code != 0 && refused.text.contains("no authorizer"), "{}", refused.text);
    }
    assert!(!local.run("mirror list").contains("old"));
    local.run("mirror create old --from source --no-acls --yes");
}

#[test]
fn a_mirror_into_an_open_cluster_stops_when_the_source_gets_acls() {
    let local = Site::start_with_short_timers("later-acls", &["authorizer.class.name="]);
    let (source, local) = add_source("later-acls", local);
    source.run("topic create salaries && chronik produce salaries public");
    local.run("mirror create old --from source --yes");
    let copied = || local.shell("chronik consume salaries --all").text;
    wait_for_text("the first record", "public", copied);

    source.run("acl grant ann read topic:salaries");
    wait_for_text("the stop", "no authorizer", || local.shell("chronik mirror status old").text);
    local.expect("mirror status old", 0, "old: stopped");
    local.run("mirror alter old --no-acls --yes");
    source.run("produce salaries accepted");
    wait_for_text("the second record", "accepted", copied);
}

#[test]
fn roles_follow_the_source_and_local_members_stay() {
    let (source, local) = start_pair("roles");
    source.run("topic create orders");
    source.run("role create pay && chronik role add pay Group:devs --yes");
    source.run("acl grant Role:pay read topic:orders");
    local.run("role create pay && chronik role add pay Group:devs --yes");
    local.expect(
        "mirror check --from source",
        0,
        "when the source removes them: Group:devs of pay",
    );
    local.run("role remove pay Group:devs --yes");
    local.run("mirror create old --from source");
    let of_group = "acl explain ann read topic:orders --group devs";
    local.retry_until(of_group, "allow Role:pay");

    local.expect("role remove pay Group:devs --dry-run", 0, "mirror old adds these members again");
    local.run("role add pay User:bob --yes");
    local.run("mirror verify old");
    local.run("mirror pause old");
    source.run("role remove pay Group:devs --yes");
    local.retry_until("mirror verify old", "rights that the source has deleted");
    local.run("mirror resume old");
    local.retry_until(of_group, "may not");
    local.expect("acl explain bob read topic:orders", 0, "allow Role:pay");
}

#[test]
fn verify_finds_no_difference_in_a_copy_and_names_each_one_that_is_made() {
    let (source, local) = start_pair("verify");
    source.run("topic create orders -p 2 && chronik topic create prices -c cleanup.policy=compact");
    source.run("produce orders -p 0 < <(printf '%s\\n' a b c) && chronik produce orders d -p 0");
    source.run("produce prices -K : < <(printf '%s\\n' tea:1 milk:2) && chronik produce prices -K : <<< tea:3");
    source.run("consume orders -g billing -n 2 --from start");
    source.run(
        "acl grant ann read topic:orders && chronik quota set user/ann producer_byte_rate=1MB",
    );
    local.run("mirror create old --from source");
    local.retry_until("mirror status old", "no lag");
    local.expect("mirror verify old", 0, "No difference in 2 topics with 7 offsets");

    // While paused, the source is ahead, and has deleted other records.
    local.run("mirror pause old");
    local.expect("mirror status old", 0, "old: paused");
    local.expect("mirror promote old --dry-run", 10, "chronik mirror resume");
    source.run("produce orders e -p 0 && chronik produce prices -K : <<< milk:4");
    source.run("topic trim orders --before 1 -p 0 --yes");
    local.expect("mirror verify old", 0, "Not compared: 2 offsets");
    // Each comes before the previous one in the order of the comparison.
    for (change, difference) in [
        ("quota set user/ann producer_byte_rate=2MB", "producer_byte_rate of user/ann is 2000000"),
        ("acl grant bob read topic:orders", "`allow User:bob read topic:orders` is present"),
        (
            "group seek billing --to end --yes",
            "group billing in orders-0 is 5 in the source, and 2",
        ),
        ("config set topic/orders retention.ms=1h", "retention.ms of topic orders is 3600000"),
        ("topic create new", "topic new is 1 in the source, and missing here"),
    ] {
        source.run(change);
        local.expect("mirror verify old", 10, difference);
    }
    local.run("mirror resume old");
    local.retry_until("consume prices --all", "4");
    local.expect("mirror verify old", 0, "No difference");

    // What the source deletes leaves the copy.
    local.run("mirror pause old");
    source.run("acl revoke bob read --on topic:orders --yes && chronik group delete billing --yes");
    local.expect("mirror verify old", 10, "only it has the ACL `allow User:bob");
    local.expect(
        "mirror verify old orders",
        0,
        "Only in this cluster: the offset of group billing",
    );
    local.run("mirror resume old");
    local.retry_until("mirror verify old -f json", "\"only_here\": []");

    // The same offsets with other records.
    local.run("mirror pause old");
    source.run("topic delete orders prices --yes");
    source.run("topic create orders -p 2 && chronik topic create prices -c cleanup.policy=compact");
    source.run(
        "produce orders x -p 0 && chronik produce orders -p 0 < <(printf '%s\\n' 1 2 3 4 5 6)",
    );
    source.run("produce prices -K : < <(printf '%s\\n' tea:1 milk:2 tea:9 milk:4)");
    local.expect("mirror verify old orders", 10, "the clusters differ: orders-0: ");
    local.expect("mirror verify old prices", 10, "prices-0: the records at offset 2 differ");
    local.expect("mirror verify old absent", 8, "mirror old has no topic absent");
}

#[test]
fn a_mirror_is_changed_copies_a_topic_again_and_is_deleted() {
    let (source, local) = start_pair("changes");
    source.run("topic create orders later && chronik produce orders old");
    local.expect("mirror list", 0, "No mirrors");
    local.run("mirror create old --from source --exclude later --max-rate 5MB/s --no-acls");
    local.retry_until("consume orders --all", "old");
    local.expect(
        "mirror status old",
        0,
        "Without ACLs and quotas, --exclude 'later', at most 5.0 MB/s",
    );
    local.expect("mirror alter old", 2, "required");
    local.run("mirror alter old --exclude '' --max-rate 0 --acls");
    local.retry_until("mirror status old", "2 topics");
    local.expect("mirror status old", 0, "0 ACLs and 0 quotas copied\n");
    local.expect("mirror list -f '%{mirror} %{state}'", 0, "old copying");

    source.run(
        "topic delete orders --yes && chronik topic create orders && chronik produce orders new",
    );
    local.retry_until("mirror status old -f json", "source_topic_deleted");
    local.expect("mirror status old", 0, "`chronik mirror resync MIRROR TOPIC`");
    local.expect("consume orders --all", 0, "old");
    local.expect("mirror resync old orders", 2, "confirmation required");
    local.run("mirror resync old orders --yes");
    local.retry_until("consume orders --all", "new");

    local.run("profile set safe -b $CHRONIK_BOOTSTRAP --protection read-only");
    for command in [
        "pause old",
        "alter old --acls",
        "promote old -y",
        "failover old -y",
        "delete old --delete-topics -y",
    ] {
        local.expect(&format!("-P safe mirror {command}"), 3, "read-only");
    }
    local.expect("mirror delete old", 10, "has not promoted 2 topics: later, orders");
    local.expect("mirror delete old --delete-topics", 2, "confirmation required");
    local.expect("mirror delete old --delete-topics --yes", 0, "Deleted mirror old and 2 topics.");
    local.expect("mirror status old", 8, "`chronik mirror list`");
    local.expect("topic describe orders", 8, "does not exist");
    source.expect("consume orders --all", 0, "new");
}

#[test]
fn a_mirror_and_the_command_line_request_and_renew_their_tokens() {
    let provider = IdentityProvider::start();
    let address = format!("127.0.0.1:{}", free_port());
    provider.change(|behavior| behavior.lifetime = Duration::from_secs(3));
    let issuer = &provider.issuer;
    let source = Site::start(
        "tokens-source",
        &[
            &format!("listeners=SASL_PLAINTEXT://{address},PLAINTEXT://127.0.0.1:0"),
            "sasl.enabled.mechanisms=OAUTHBEARER",
            &format!("sasl.oauthbearer.jwks.endpoint.url={issuer}/keys"),
            &format!("sasl.oauthbearer.expected.issuer={issuer}"),
            "sasl.oauthbearer.expected.audience=kafka",
            "sasl.oauthbearer.clock.skew.seconds=0",
            "super.users=User:ANONYMOUS;User:alice",
        ],
    );
    let local = Site::start("tokens", &[]);
    local.run(&format!(
        "profile set source -b {address} --set security.protocol=SASL_PLAINTEXT --set sasl.mechanism=OAUTHBEARER \
         --set sasl.oauthbearer.token.endpoint.url={issuer}/token --set sasl.oauthbearer.scope=kafka \
         --set sasl.oauthbearer.client.id={CLIENT_ID} --set 'sasl.oauthbearer.client.secret={CLIENT_SECRET}' \
         --set sasl.oauthbearer.extensions=pool=a"
    ));
    // The source reads the keys of the provider after its start.
    local.retry_until("-P source cluster status", "active");
    local.expect("-P source produce orders first", 0, "offset 0");
    local.expect(
        "-P source -X sasl.oauthbearer.client.secret=wrong topic list",
        7,
        "invalid_client",
    );
    assert!(!local.run("mirror create old --from source").contains("cannot renew"));
    let issued = provider.issued();
    // By then the first token has expired.
    wait_for("three new tokens", || provider.issued() - issued, |new| *new >= 3);
    source.run("produce orders second");
    local.retry_until("consume orders --all", "first\nsecond");
}
