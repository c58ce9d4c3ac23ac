//! JSON fields of the commands, from their output in a cluster where no list is empty.

use std::process::Stdio;

use chronik_admin::{
    elections::Loss,
    groups::{Description, Queue, QueuePartition},
    history::{History, MinuteSummary},
    measurements::ApiLatency,
    tier::{Cause, LostOffsets, Restore, RestorePlan, Status, Verification},
    transactions::{Transaction, hanging::HangingTransaction},
};
use chronik_client::{Group, GroupMember, PartitionName, StreamsMember, Subtopology, Topology};
use chronik_registry_client::import::Summary;
use serde_json::{Value, json};

use super::{Entries, commands};
use crate::{
    process::SpawnGuarded as _,
    program::{Cluster, Node},
    tier::Store,
    wait::wait_for,
};

/// Arguments of a command, and a text in its output when the cluster has the state that shows the fields.
type Sample = (&'static str, &'static str);

const FILES: [(&str, &str); 8] = [
    // Values with the schema IDs 1 and 99, of which the registry has the first.
    (
        "framed.json",
        "{\"value\": {\"base64\": \"AAAAAAFB\"}}\n{\"value\": {\"base64\": \"AAAAAGNB\"}}",
    ),
    ("line.avsc", r#"{"type": "fixed", "name": "Line", "size": 1}"#),
    ("order.avsc", r#"["Line", "int"]"#),
    ("other.avsc", r#"["string"]"#),
    ("password", "secret"),
    (
        "setup.yaml",
        "{topics: [{name: new}], quotas: [{entity: user, limits: {request_percentage: 1}}]}",
    ),
    (
        "record.json",
        r#"{"key": {"base64": "/w=="}, "value": {"base64": "/w=="}, "headers": [{"key": {"base64": "/w=="}, "value": {"base64": "/w=="}}]}"#,
    ),
    (
        "topics.yaml",
        "topics: [{name: orders, partitions: 2, config: {retention.ms: 1}}, {name: new}]",
    ),
];

const PREPARATION: [&str; 13] = [
    "topic create orders -c retention.ms=86400000",
    "produce orders --json --file record.json",
    "consume orders -g reports -n 1 --from start",
    "consume orders --share workers -n 1 --from start --ack release",
    "user create ann --password-file password",
    "acl grant ann read topic:orders",
    "role create shop ann",
    "acl grant Role:shop write topic:orders",
    "quota set user/ann producer_byte_rate=1MB",
    "profile set other -b other.example",
    "schema register orders-value order.avsc",
    "produce orders --json --file framed.json",
    "consume orders --all",
];

const HEALTHY: &[Sample] = &[
    ("acl explain ann read topic:orders", "\"entry\": {"),
    ("acl list", "ann"),
    ("apply setup.yaml --dry-run", "request_percentage"),
    ("bench produce orders --rate 100 --for 300ms --warm-up 0s", "p50"),
    ("cluster health", ""),
    ("cluster rebalance --dry-run", "after"),
    ("cluster status", ""),
    ("cluster versions", "supported"),
    ("cluster voters", ""),
    ("config", ""),
    ("config diff topic/orders broker/1", "left"),
    ("config get topic/orders retention.ms", ""),
    ("config show", ""),
    ("config show topic/orders", ""),
    ("consume orders --all", "base64"),
    ("consume orders --share workers -n 1 --ack release", "delivery_count"),
    ("doctor", ""),
    ("group describe billing", "client_id"),
    ("group describe billing", "\"partition\""),
    ("group list", "billing"),
    ("group seek reports --to start --dry-run", "orders"),
    ("partition dirs orders", "directory"),
    ("partition list orders", ""),
    ("partition repair orders", ""),
    ("partition verify orders", ""),
    ("produce orders x", "first_offset"),
    ("profile list", "other"),
    ("quota list", "ann"),
    ("role describe shop", "orders"),
    ("role list", "ann"),
    ("role mine", "principal"),
    ("schema adopt --dry-run", "managed"),
    ("schema check orders-value order.avsc", "line.avsc"),
    ("schema compatibility", "inherited"),
    ("schema diff orders-value other.avsc", "reason"),
    ("schema list", "orders-value"),
    ("schema mode", "inherited"),
    ("schema register orders-value order.avsc", "line.avsc"),
    ("schema show orders-value", "Line"),
    ("schema versions orders-value", "deleted"),
    ("table connect duckdb", "settings"),
    ("apply topics.yaml --dry-run", ""),
    ("topic copy orders orders --to 1", "first_offset"),
    ("topic create payments --dry-run", ""),
    ("topic delete orders --dry-run", "message"),
    ("topic describe orders", "reports"),
    ("topic list", "orders"),
    ("user list", "ann"),
];

/// The topic `orders` of the source is a conflict, and thus a cause.
const WITH_MIRROR: &[Sample] = &[
    ("mirror check --from source --exclude orders", "finding"),
    ("mirror create old --from source --no-check", "message"),
    ("mirror status old", "conflict"),
    ("mirror status old", "\"copied_percent\": 100"),
    ("mirror list", "conflict"),
    ("mirror alter old --exclude orders", "message"),
    ("mirror promote old copied --dry-run", "obstacles"),
    ("mirror plan old", "command"),
    ("mirror move old --user ann --yes", "moved_users"),
    ("mirror verify old copied", "difference"),
    ("mirror failover old lost --yes", "final_offset"),
    ("mirror pause old", "message"),
];

const WITH_STORE: &[Sample] = &[
    ("cluster can-stop 1 --allow-unavoidable -P tiered", "remedy"),
    ("table sync events -P tiered", "message"),
    ("table status events -P tiered", "_kafka_offset"),
    ("table verify events -P tiered", "faults"),
    ("table erase events --where value=1 --dry-run -P tiered", "snapshots_end_ms"),
    ("tier status -P tiered", "tier_end"),
    ("tier catalogs -P tiered", "number"),
    ("tier verify -P tiered", "faults"),
    ("config set cluster remote.log.backup.enable=true -P tiered", "message"),
    ("tier sync -P tiered", "catalog"),
    ("tier claim -P tiered --yes", "message"),
    ("topic describe orders -P tiered", "remote_bytes"),
    ("topic delete events --yes -P tiered", "message"),
    ("topic list --deleted -P tiered", "restorable_until_ms"),
    ("topic restore events --dry-run -P tiered", "has_final_positions"),
];

const WITH_CONNECT: &[Sample] = &[
    ("connector list -P connect", "failed_tasks"),
    ("connector describe a -P connect", "trace"),
    ("connector plugins -P connect", "class"),
    ("connector plugins Sink -P connect", "required"),
    ("connector pause a -P connect", "running_tasks"),
];

const AFTER_FAILURE: &[Sample] = &[
    ("cluster status", "\"isr\""),
    ("events", "severity"),
    ("why partition orders-0 --for 0s", "evidence"),
    ("why partition orders-0 --for 0s", "remedy"),
    ("why partition orders-0 --for 0s --since 1h", "severity"),
];

/// Samples that are repeated, also after failures: their state follows a background task or a failover.
const AWAITED: [&str; 9] = [
    // On a busy machine, the short run can end before its first response.
    "bench",
    "cluster health",
    "cluster status",
    "events",
    "group describe",
    "mirror promote old copied --dry-run",
    "mirror status",
    "tier catalogs",
    "why",
];

/// Commands whose subcommands have the same fields.
const WITH_COMMON_FIELDS: [&str; 2] = ["bench", "why"];

/// Commands that are not run: they print no JSON or only the fields of `topic delete` or `connector pause`, except `dev`, `partition accept-loss`, `table give-up`, `tier give-up`, `tier restore` and `transaction describe`.
const NOT_RUN: &str = "\
    acl grant, acl revoke, cluster drain, cluster finish-upgrade, cluster remove, \
    cluster voters add, cluster voters remove, completion, config set, config unset, console, \
    connector alter, connector create, connector delete, connector reset, connector restart, \
    connector resume, connector seek, connector stop, \
    dev, group delete, group forget, healthcheck, journal inspect, journal skip, login, logout, manual, \
    mirror delete, mirror follow, mirror resume, mirror resync, partition elect, \
    partition accept-loss, partition drain-dir, partition move-dir, quorum inspect, quorum recover, \
    cluster init, partition move, profile delete, profile import, profile set, profile use, \
    role add, role create, role delete, role remove, \
    quota set, quota unset, schema delete, schema import, start, table drop, table give-up, table rebuild, tier give-up, tier restore, top, topic alter, topic trim, user create, \
    transaction abort, transaction describe, user block, user delete, user password, user unblock, version";

/// Objects whose keys are data.
const MAPS: [&str; 4] =
    [".summaries", ".phases", "connector describe .config", "topic restore .configs"];

pub fn of_healthy_cluster(cluster: &Cluster) -> Entries {
    for (name, text) in FILES {
        std::fs::write(cluster.directory.0.join(name), text).unwrap();
    }
    for command in PREPARATION {
        cluster.run(command);
    }
    let mut member = cluster.command("consume orders -g billing --from start");
    let _member = member.stdout(Stdio::null()).stderr(Stdio::null()).spawn_guarded();
    let mut entries = run(cluster, HEALTHY);
    for command in without_sample() {
        let output = cluster.try_run(&format!("{command} -f json")).unwrap_or_else(|error| {
            panic!("`{command}` fails without arguments; add it to a list in {}: {error}", file!())
        });
        add_output(&command, &output, &mut entries);
    }
    entries.extend(of_mirror(cluster));
    entries.extend(of_tier(cluster));
    cluster.run(&format!(
        "profile set connect -b unused.example --connect {}",
        crate::connect_worker::Worker::start().url
    ));
    entries.extend(run(cluster, WITH_CONNECT));
    // `dev` would take the default ports, and the first summary of a cluster exists only after minutes.
    add_fields("json dev ", &json!([chronik_cli::DevNode::default()]), &mut entries);
    // No command begins a transaction.
    let transactions = json!([Transaction::default(), HangingTransaction::default()]);
    add_fields("json transaction list ", &transactions, &mut entries);
    add_fields("json transaction describe ", &transactions[0], &mut entries);
    add_fields("json group describe ", &streams_group(), &mut entries);
    add_fields("json schema import ", &json!(Summary::default()), &mut entries);
    add_fields("json partition accept-loss ", &json!([Loss::default()]), &mut entries);
    add_fields("json why ", &json!({"history": history()}), &mut entries);
    entries
}

fn of_mirror(cluster: &Cluster) -> Entries {
    let source = Node::start(&cluster.directory.0.join("source"));
    cluster.run(&format!("profile set source -b {}", source.address));
    cluster.run("topic create orders copied lost -P source");
    let mut entries = run(cluster, WITH_MIRROR);
    // A promotion would take 10 s, and prints the same fields as a failover.
    add_output("mirror promote", &cluster.run("mirror promote old lost -f json"), &mut entries);
    entries
}

fn of_tier(cluster: &Cluster) -> Entries {
    let store = Store::new("interfaces");
    let settings = store.settings();
    let mut settings = settings.each_ref().map(String::as_str).to_vec();
    settings.extend(["listeners=PLAINTEXT://127.0.0.1:0", "admin.listener="]);
    let node = Node::start_with(&cluster.directory.0.join("tiered"), &settings);
    cluster.run(&format!("profile set tiered -b {}", node.address));
    cluster.run("topic create orders -c remote.storage.enable=true -P tiered");
    cluster.run("topic create events -c table.enable=true -P tiered");
    cluster.run("produce events 1 -P tiered");
    let mut entries = run(cluster, WITH_STORE);
    // A restore and faults would need further nodes.
    let restore = Some(Restore::default());
    let faults = vec![Cause::default()];
    let status = Status { restore, causes: faults.clone(), ..Status::default() };
    add_fields("json tier status ", &json!(status), &mut entries);
    let plan = RestorePlan { faults: faults.clone(), ..RestorePlan::default() };
    let verification = Verification { faults, ..Verification::default() };
    add_fields("json tier verify ", &json!(verification), &mut entries);
    add_fields("json tier restore ", &json!(plan), &mut entries);
    add_fields("json tier give-up ", &json!([LostOffsets::default()]), &mut entries);
    entries
}

pub fn after_failure(cluster: &mut Cluster) -> Entries {
    cluster.kill(3);
    run(cluster, AFTER_FAILURE)
}

fn run(cluster: &Cluster, samples: &[Sample]) -> Entries {
    let mut entries = Entries::new();
    for (arguments, text) in samples {
        let output = run_sample(cluster, arguments, text);
        add_output(&command_of(arguments), &output, &mut entries);
    }
    entries
}

fn run_sample(cluster: &Cluster, arguments: &str, text: &str) -> String {
    let command = format!("{arguments} -f json");
    if AWAITED.iter().any(|awaited| arguments.starts_with(awaited)) {
        let attempt = || cluster.try_run(&command);
        let has_text =
            |result: &Result<String, _>| result.as_ref().is_ok_and(|json| json.contains(text));
        return wait_for(&format!("{text:?} from {command}"), attempt, has_text).unwrap();
    }

    let output = cluster.run(&command);
    assert!(output.contains(text), "{command} lacks {text:?}: {output}");
    output
}

/// The words of the command at the beginning of these arguments.
fn command_of(arguments: &str) -> String {
    let line = format!("chronik {arguments} ");
    let mut commands = commands::all().into_iter().map(|(words, _)| words);
    let longest = commands.rfind(|words| line.starts_with(&format!("{words} "))).unwrap();
    let common =
        WITH_COMMON_FIELDS.into_iter().find(|name| line.starts_with(&format!("chronik {name} ")));
    common.unwrap_or(longest.trim_start_matches("chronik ")).to_owned()
}

/// The commands that are in no list of this module.
fn without_sample() -> Vec<String> {
    let samples =
        [HEALTHY, WITH_MIRROR, WITH_STORE, WITH_CONNECT, AFTER_FAILURE].into_iter().flatten();
    let samples = samples.map(|(arguments, _)| *arguments);
    let known: Vec<_> = samples.chain(NOT_RUN.split(", ")).map(command_of).collect();
    let leaves = commands::all().into_iter().filter(|(_, command)| !command.has_subcommands());
    let names = leaves.map(|(words, _)| command_of(words.trim_start_matches("chronik ")));
    names.filter(|name| !known.contains(name)).collect()
}

fn add_output(command: &str, output: &str, entries: &mut Entries) {
    for value in serde_json::Deserializer::from_str(output).into_iter() {
        let value = value.unwrap_or_else(|_| {
            panic!("`{command}` prints no JSON; add it to NOT_RUN in {}: {output}", file!())
        });
        add_fields(&format!("json {command} "), &value, entries);
    }
}

/// Adds the path of each field, such as `.nodes[].id`.
fn add_fields(path: &str, value: &Value, entries: &mut Entries) {
    for item in value.as_array().into_iter().flatten() {
        add_fields(&format!("{path}[]"), item, entries);
    }
    let is_map = MAPS.iter().any(|name| path.ends_with(name));
    for (name, field) in value.as_object().into_iter().flatten() {
        let path = format!("{path}.{}", if is_map { "*" } else { name });
        add_fields(&path, field, entries);
        entries.insert(path);
    }
}

/// No command joins a streams group, and these nodes have no console.
fn streams_group() -> Value {
    let partitions = vec![PartitionName::new("orders", 0)];
    let streams = Some(StreamsMember::default());
    let member = GroupMember {
        target: Some(partitions.clone()),
        partitions,
        streams,
        ..GroupMember::default()
    };
    let topology = Some(Topology { epoch: 0, subtopologies: vec![Subtopology::default()] });
    let group = Group { members: vec![member], topology, ..Group::default() };
    let mut described = json!(Description::new("counter", group, Vec::new()));
    described["queue"] =
        json!(Queue { partitions: vec![QueuePartition::default()], ..Queue::default() });
    described
}

fn history() -> History {
    let phases = [("read".to_owned(), 0.0)].into();
    let summary = MinuteSummary {
        time_ms: 0,
        node: 1,
        produced_bytes: 0,
        consumed_bytes: 0,
        replicated_bytes: 0,
        sync_ms: None,
        sync_p99_ms: None,
        apis: vec![ApiLatency { api: String::new(), requests: 0, phases }],
    };
    let mut history = History::default();
    history.summaries.insert(1, [summary].into());
    history
}
