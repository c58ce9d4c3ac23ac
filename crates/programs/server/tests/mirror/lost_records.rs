//! A copy that lacks records which its source has is not promoted, and no command gives those records up.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;

use super::{Site, add_source};
use crate::tier::Store;
use crate::wait::wait_for;

const REMEDY: &str = "chronik mirror resync old orders";

fn copy_first_record(name: &str, settings: &[&str]) -> (Site, Site) {
    let (source, local) = add_source(name, Site::start_with_short_timers(name, settings));
    source.run("topic create orders && chronik produce orders first");
    local.run("mirror create old --from source");
    local.retry_until("consume orders --all", "first");
    (source, local)
}

fn resync_and_promote(local: &Site) {
    local.run("mirror resync old orders --yes");
    local.retry_until("consume orders --all -q -f '%s,'", "first,second,");
    local.run("mirror promote old orders --yes");
}

#[test]
fn a_copy_keeps_the_records_of_its_tier() {
    let store = Store::new("lost-object-of-copy");
    let settings = store.settings();
    let mut settings = Vec::from_iter(settings.iter().map(String::as_str));
    settings.push("remote.log.backup.enable=true");
    let (source, local) = copy_first_record("lost-object", &settings);
    local.run("topic alter orders -c local.retention.ms=1 --yes");
    local.retry_until("tier status orders -f json", "\"local_start\": 1");

    let end_tier = "-c remote.storage.enable=false -c remote.log.delete.on.disable=true";
    local.expect(&format!("topic alter orders {end_tier} --yes"), 1, "the copy would lose");

    fs::remove_file(store.objects().remove(0)).unwrap();
    local.run("topic alter orders -c local.retention.ms=1d --yes");
    source.run("produce orders second");
    local.retry_until("tier verify orders", "offsets 0 to 0");

    local.expect("mirror promote old orders --dry-run", 10, "missing or damaged");

    // A new leader does not know the damage, and its first regular check is far away.
    settings.push("remote.log.catalog.interval.ms=3600000");
    let local = local.restart_with_short_timers(&settings);
    local.retry_until("mirror status old", "no lag");
    local.expect("mirror promote old orders --wait 10s --yes", 10, "missing or damaged");
    local.expect("tier give-up orders --yes", 1, REMEDY);
    resync_and_promote(&local);
}

#[test]
fn damaged_records_of_a_copy_are_not_skipped() {
    let (source, local) = copy_first_record(
        "damaged-copy",
        &["journal.flush.interval.ms=100", "memory.cached.bytes=0"],
    );
    source.run("produce orders second");
    let segment = local.directory.0.join(format!("data/orders-0/{:020}.log", 0));
    let read = || fs::read(&segment).unwrap_or_default();
    let find = |bytes: &[u8], text: &[u8]| bytes.windows(text.len()).position(|part| part == text);
    let bytes =
        wait_for("both records in the segment", read, |bytes| find(bytes, b"second").is_some());
    let position = find(&bytes, b"first").unwrap();
    File::options()
        .write(true)
        .open(&segment)
        .unwrap()
        .write_all_at(b"x", position as u64)
        .unwrap();
    local.retry_until("partition verify orders", "still damaged");

    local.retry_until("cluster health", REMEDY);
    local.expect("mirror promote old orders --wait 5s --yes", 10, "damaged records");
    local.expect("partition repair orders:0 --skip --yes", 10, REMEDY);
    resync_and_promote(&local);
}
