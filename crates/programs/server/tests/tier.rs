//! Tiered storage and backup in a directory, with `chronik tier`. `tests/tier` has those with S3 and several nodes.

mod erasure;
mod planned;
mod promises;
mod restored;
mod undo;

use std::{
    fs,
    path::{Path, PathBuf},
    time::SystemTime,
};

use serde_json::Value;

use crate::{
    console::Browser,
    mirror::Site,
    program::{Directory, free_port},
    wait::wait_for,
};

const BACKUP: &str = "remote.log.backup.enable=true";
/// A topic `orders` with 6,000 records of 1 kB, of which the disk keeps only the last ones.
const LARGE_TOPIC: &str = "topic create orders -c remote.storage.enable=true -c segment.bytes=1MiB \
    -c local.retention.bytes=1 && seq -f %01000g 6000 | chronik produce orders";

/// An object store in a directory.
pub struct Store(Directory);

impl Store {
    pub fn new(name: &str) -> Self {
        Self(Directory::new(&format!("store-{name}")))
    }

    /// The settings of a node that uses it without delays.
    pub fn settings(&self) -> [String; 5] {
        [
            &*format!("remote.log.storage.url=file://{}", self.0.0.display()),
            "remote.log.upload.interval.ms=200",
            "remote.log.catalog.interval.ms=500",
            "remote.log.local.delete.delay.ms=100",
            "log.retention.check.interval.ms=200",
        ]
        .map(str::to_owned)
    }

    fn start(&self, name: &str, more: &[&str]) -> Site {
        self.start_by(Site::start, name, more)
    }

    fn start_with_short_timers(&self, name: &str, more: &[&str]) -> Site {
        self.start_by(Site::start_with_short_timers, name, more)
    }

    fn start_by(&self, start: fn(&str, &[&str]) -> Site, name: &str, more: &[&str]) -> Site {
        let settings = self.settings();
        let settings = settings.each_ref().map(String::as_str);
        start(&format!("tier-{name}"), &[&settings, more].concat())
    }

    /// The objects with records, the oldest first.
    pub fn objects(&self) -> Vec<PathBuf> {
        fn files(path: &Path) -> Vec<PathBuf> {
            let Ok(entries) = fs::read_dir(path) else { return vec![path.to_owned()] };
            entries.flat_map(|entry| files(&entry.unwrap().path())).collect()
        }
        let mut objects = files(&self.0.0);
        objects.retain(|path| path.iter().rev().nth(3).is_some_and(|part| part == "data"));
        objects.sort_by_key(|path| path.metadata().unwrap().modified().unwrap());
        objects
    }
}

fn json(site: &Site, command: &str) -> Value {
    serde_json::from_str(&site.run(&format!("{command} -q -f json"))).unwrap()
}

#[track_caller]
fn wait_for_status(site: &Site, condition: impl Fn(&Value) -> bool) -> Value {
    wait_for("a status of the tier", || json(site, "tier status"), condition)
}

#[track_caller]
fn wait_for_uploads(site: &Site) -> Value {
    wait_for_status(site, |status| {
        status["topics"].as_array().unwrap().iter().all(|topic| topic["pending_bytes"] == 0)
    })
}

/// Waits until a catalog contains the present state. Returns its time.
#[track_caller]
fn wait_for_backup(site: &Site) -> u64 {
    wait_for_uploads(site);
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis().try_into().unwrap();
    let time = |status: &Value| status["newest_catalog_ms"].as_u64().unwrap_or(0);
    time(&wait_for_status(site, |status| time(status) > now))
}

/// Waits until the disk lacks the first half of [`LARGE_TOPIC`].
#[track_caller]
fn wait_for_local_deletion(site: &Site) -> Value {
    wait_for_status(site, |status| {
        let partition = &status["topics"][0]["partitions"][0];
        // The files are removed one retention check after the local start has passed them.
        partition["tier_end"] == 6000 && partition["local_bytes"].as_i64() < Some(3_100_000)
    })
}

fn cluster_id(site: &Site) -> String {
    site.run("cluster status -f '%{cluster_id}'").trim().to_owned()
}

#[test]
fn old_records_leave_the_disk_and_are_read_from_the_store() {
    let store = Store::new("read");
    let site = store.start("read", &[]);
    site.expect("tier status", 0, "No topic is tiered");
    site.run(&format!("topic create plain && chronik {LARGE_TOPIC}"));
    let status = wait_for_local_deletion(&site);
    let [topic] = status["topics"].as_array().unwrap().as_slice() else { panic!("{status}") };
    assert!(topic["mode"] == "tiered" && topic["partitions"][0]["log_start"] == 0, "{topic}");
    assert!(topic["remote_bytes"].as_i64() > Some(6_000_000), "{topic}");
    assert!(topic["partitions"][0]["local_start"].as_i64() > Some(2900), "{topic}");

    site.run("consume orders --all | cmp - <(seq -f %01000g 6000)");
    site.expect("consume orders --from 1h -n 1 -f 'at %o.'", 0, "at 0.");
    site.expect("consume orders -g billing --from start -n 1 -f 'at %o.'", 0, "at 0.");
    assert!(json(&site, "group list")[0]["behind_ms"].is_i64());
    site.expect("topic describe orders", 0, "6,000 records\nMode tiered: ");
    assert_eq!(json(&site, "topic describe orders")["tier"]["remote_bytes"], topic["remote_bytes"]);
    assert_eq!(json(&site, "topic describe plain")["tier"], Value::Null);
    let listed = json(&site, "topic list orders");
    assert!(listed[0]["total_bytes"].as_i64() > Some(6_000_000), "{listed}");
    assert!(listed[0]["size_bytes"].as_i64() < Some(4_000_000), "{listed}");
    site.expect("topic delete orders --dry-run", 0, "6,000 records (6.");
    site.expect("tier status orders -f wide", 0, "orders-0");
    site.expect("tier status plain", 8, "remote.storage.enable=true");
    site.expect("tier verify order", 8, "Did you mean orders?");
}

#[test]
fn a_consumer_reports_a_missing_object_and_skips_nothing() {
    let store = Store::new("missing");
    let site = store.start("missing", &[]);
    site.run(LARGE_TOPIC);
    wait_for_local_deletion(&site);
    fs::remove_file(&store.objects()[0]).unwrap();
    let output = site.expect("consume orders --all --timeout 2s", 1, "the object store has failed");
    assert!(output.starts_with("error: orders-0: KAFKA_STORAGE_ERROR"), "{output}");
    site.retry_until("tier status -f json", "damaged_object");
    site.expect("consume orders -n 1", 0, "6000");
}

#[test]
fn the_console_shows_the_sizes_and_searches_the_store() {
    let store = Store::new("console");
    let settings = store.settings();
    let browser = Browser::start("tier-console", &settings.each_ref().map(String::as_str));
    let output = browser.node.shell(&format!("chronik {LARGE_TOPIC}"), &browser.directory.0);
    assert_eq!(output.code, 0, "{}", output.text);
    assert_eq!(browser.get("/topics/other/tier")["tier"], Value::Null);
    let found = browser.wait("/topics/orders/tier", |found| {
        let size = |name| found["tier"][name].as_i64();
        size("remote_bytes") > Some(6_000_000) && size("local_bytes") < Some(3_000_000)
    });
    assert!(found["tier"]["mode"] == "tiered" && found["tier"]["pending_bytes"].is_i64());
    browser.wait("/topics", |page| page["rows"][0]["total_bytes"].as_i64() > Some(6_000_000));
    assert_eq!(browser.get("/topics/orders/records?order=oldest&limit=1")["rows"][0]["offset"], 0);
    assert_eq!(browser.get("/topics/orders/records/0/2000")["offset"], 2000);
}

#[test]
fn verify_names_a_damaged_and_a_missing_object() {
    let store = Store::new("verify");
    let site = store.start("verify", &[]);
    site.run("topic create orders -c remote.storage.enable=true -c local.retention.ms=1");
    for value in ["first", "second", "third"] {
        site.run(&format!("produce orders {value}"));
        wait_for_uploads(&site);
    }
    wait_for_status(&site, |status| status["topics"][0]["partitions"][0]["local_start"] == 3);
    assert!(site.expect("tier verify --deep", 0, "No fault").contains("of 3 objects"));
    let objects = store.objects();
    let name = |index: usize| objects[index].file_name().unwrap().to_str().unwrap();

    let mut bytes = fs::read(&objects[1]).unwrap();
    let position = bytes.windows(6).position(|part| part == b"second").unwrap();
    bytes[position] ^= 1;
    fs::write(&objects[1], bytes).unwrap();
    site.expect("tier verify orders", 0, "No fault");
    assert!(site.expect("tier verify --deep", 1, name(1)).contains("has 1 fault"));

    fs::remove_file(&objects[0]).unwrap();
    assert!(site.expect("tier verify", 1, name(0)).contains("has 1 fault"));
    site.expect("tier verify --deep -f json 2> /dev/null | grep -c damaged_object", 0, "2");
    site.expect("tier give-up orders --dry-run", 0, "orders-0: offsets 0 to 1\n");
    site.expect("tier give-up orders", 2, "cannot be put back");
    site.expect("tier give-up orders --yes", 0, "Gave up");
    assert_eq!(site.run("consume orders --all -q -f '%o %s\\n'"), "2 third\n");
    site.expect("tier verify --deep", 0, "No fault");
    site.expect("tier give-up orders --yes", 0, "No lost offsets");
    wait_for_status(&site, |status| status["causes"] == Value::Array(Vec::new()));
}

#[test]
fn a_damaged_object_whose_records_are_on_disk_is_uploaded_again() {
    let store = Store::new("again");
    let site = store.start("again", &[]);
    site.run("topic create orders -c remote.storage.enable=true && chronik produce orders first");
    wait_for_uploads(&site);
    let mut bytes = fs::read(&store.objects()[0]).unwrap();
    bytes[70] ^= 1;
    fs::write(&store.objects()[0], bytes).unwrap();
    site.expect("tier verify --deep", 1, "are uploaded again");
    site.run("topic alter orders -c local.retention.ms=1");
    wait_for_status(&site, |status| status["topics"][0]["partitions"][0]["local_start"] == 1);
    site.expect("consume orders --all", 0, "first");
    site.expect("tier verify --deep", 0, "No fault");
}

#[test]
fn a_new_node_restores_records_groups_rights_and_schemas() {
    let store = Store::new("restore");
    let old = store.start("lost", &[BACKUP]);
    old.run("topic create orders -p 2 -c retention.ms=30d");
    old.run("topic create prices -c cleanup.policy=compact");
    old.run("topic create scratch -c remote.storage.enable=false && chronik produce scratch x");
    old.run("produce orders -p 0 < <(seq 5) && chronik produce orders -p 1 six");
    old.run("produce prices -K : < <(printf '%s\\n' tea:1 milk:2 tea:3)");
    old.run(
        "consume orders -g billing -n 2 --from start && chronik acl grant ann read topic:orders",
    );
    fs::write(old.directory.0.join("order.avsc"), r#"["null", "long"]"#).unwrap();
    old.run("schema register orders-value order.avsc");
    let state = |site: &Site| {
        let commands = [
            "group describe billing -f json | grep -E '\"(partition|committed)\"'",
            "config get topic/orders retention.ms",
            "acl list",
            "schema show orders-value",
        ];
        let texts = commands.map(|command| site.run(command)).concat();
        site.records("orders") + &site.records("prices") + &texts
    };
    let expected = state(&old);
    let id = cluster_id(&old);
    wait_for_backup(&old);
    drop(old);

    let new = store.start("restored", &[BACKUP]);
    new.expect("tier catalogs", 0, &id);
    new.expect(&format!("tier restore {id} --dry-run"), 0, "and thus empty: scratch.");
    new.expect(&format!("tier restore {id} --take-over"), 2, "deletes the old catalogs");
    assert_eq!(new.run("topic list -q"), "");
    let output = new.expect(&format!("tier restore {id} --yes"), 0, "Start the clients");
    assert!(output.contains("A transaction at the cut can be incomplete"), "{output}");
    assert_eq!(state(&new), expected);
    assert_eq!(new.records("scratch"), "");
    new.expect("produce orders -p 0 seven", 0, "offset 5");
    new.expect("tier status", 0, "Restored from catalog");
    new.expect(&format!("tier restore {id} --yes"), 0, "Start the clients");
    wait_for_uploads(&new);
    new.expect("tier verify --deep", 0, "No fault");
}

#[test]
fn a_restore_to_an_earlier_time_has_a_deleted_topic_and_needs_an_empty_cluster() {
    let store = Store::new("earlier");
    let old = store.start("deleting", &[BACKUP]);
    old.run("produce orders kept");
    let time = wait_for_backup(&old);
    let id = cluster_id(&old);
    old.run("topic delete orders --yes");
    wait_for_backup(&old);
    old.expect(&format!("tier restore {id} --yes"), 1, "needs a new ID");
    assert!(json(&old, &format!("tier catalogs {id}"))[1]["is_this_cluster"] == true);

    let new = store.start("earlier", &[BACKUP]);
    new.run("topic create own");
    new.expect(&format!("tier restore {id} --yes"), 1, "own");
    new.run("topic delete own --yes");
    new.expect("tier restore AAAAAAAAAAAAAAAAAAAAAg --yes", 8, "catalog");
    new.expect(&format!("tier restore {id} --at 1h --yes"), 8, "catalog");
    new.run(&format!("tier restore {id} --at @{time} --take-over --yes"));
    new.expect("consume orders --all", 0, "kept");
    old.retry_until("tier status -f json", "foreign_catalog");
}

#[test]
fn a_cluster_with_the_id_of_another_one_uploads_only_after_a_claim() {
    let store = Store::new("claim");
    let settings = [BACKUP, "cluster.id=MkU3OEVBNTcwNTJENDM2Qg"];
    let first = store.start("first", &settings);
    first.run("produce orders a");
    wait_for_backup(&first);
    drop(first);

    let second = store.start("second", &settings);
    second.run("produce payments b");
    second.retry_until("tier status", "chronik tier claim");
    second.expect("tier claim", 2, "this deletes the backup");
    second.run("profile set safe -b $CHRONIK_BOOTSTRAP --protection read-only");
    second.expect("-P safe tier claim --yes", 3, "read-only");
    assert_eq!(json(&second, "tier status")["topics"][0]["remote_bytes"], 0);
    second.expect("tier claim --yes", 0, "will delete those that it does not know");
    wait_for_uploads(&second);
    wait_for_status(&second, |status| status["causes"] == Value::Array(Vec::new()));
}

#[test]
fn doctor_probes_the_store() {
    let store = Store::new("doctor");
    let site = store.start("doctor", &[]);
    site.expect("doctor", 0, "broker 1 can write, read, list and delete in file://");
    // Permissions would not stop root.
    let probes = store.0.0.join(cluster_id(&site)).join("probes");
    let _ = fs::remove_dir_all(&probes);
    fs::create_dir_all(probes.parent().unwrap()).unwrap();
    fs::write(probes, "").unwrap();
    site.expect("doctor", 10, "broker 1 cannot put");
}

#[test]
fn other_commands_work_without_a_store_and_without_the_right() {
    let plain = Site::start("tier-none", &[]);
    plain.expect("tier status", 0, "No object store");
    for command in ["catalogs", "verify", "claim --yes", "restore AAAAAAAAAAAAAAAAAAAAAg --yes"] {
        plain.expect(&format!("tier {command}"), 1, "remote.log.storage.url");
    }

    let store = Store::new("rights");
    let address = format!("127.0.0.1:{}", free_port());
    let listeners = format!("listeners=SASL_PLAINTEXT://{address},PLAINTEXT://127.0.0.1:0");
    let site =
        store.start("rights", &[BACKUP, &listeners, "sasl.enabled.mechanisms=SCRAM-SHA-512"]);
    site.run("user create ann --password-file <(echo secret) && chronik produce orders a");
    site.run(&format!(
        "profile set ann -b {address} --set security.protocol=SASL_PLAINTEXT --set sasl.mechanism=SCRAM-SHA-512 \
         --set sasl.username=ann --set sasl.password=secret"
    ));
    site.run("acl grant ann read,describe-configs topic:orders");
    assert_eq!(json(&site, "-P ann topic describe orders")["tier"], Value::Null);
    site.expect("-P ann tier status", 7, "not authorized");
    site.run("acl grant ann describe-configs cluster");
    assert!(!site.shell("chronik -P ann doctor").text.contains("tiered storage"));
    site.run("acl grant ann describe cluster");
    site.expect("-P ann topic describe orders", 0, "Mode tiered");
    site.expect("-P ann tier claim --yes", 7, "not authorized");
}
