//! Retention and compaction of partitions that no client uses.

use std::{fs, path::Path};

use crate::program::{Directory, Node};
use crate::wait::{wait_for, wait_for_text};

const SETTINGS: [&str; 3] =
    ["listeners=PLAINTEXT://127.0.0.1:0", "admin.listener=", "memory.unflushed.bytes=1048576"];
const OFTEN: [&str; 2] = ["log.retention.check.interval.ms=100", "log.cleaner.backoff.ms=100"];

fn segment_bytes(dir: &Path) -> u64 {
    let files = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let segments = files.filter(|path| path.extension().is_some_and(|suffix| suffix == "log"));
    segments.filter_map(|path| path.metadata().ok()).map(|file| file.len()).sum()
}

#[test]
fn old_records_are_removed_after_a_restart_and_a_failure_is_a_problem() {
    let directory = Directory::new("idle-retention");
    let data = directory.0.join("data");
    let never = ["log.retention.check.interval.ms=3600000", "log.cleaner.enable=false"];
    let node = Node::start_with(&data, &[&SETTINGS[..], &never].concat());
    let topics = ["expired", "compacted", "stuck"];
    for topic in topics {
        let policy = if topic == "compacted" { "compact" } else { "delete" };
        let fill = format!(
            "chronik topic create {topic} -p 1 -c segment.bytes=1MiB -c cleanup.policy={policy} && \
             seq -f %01000.0f 6000 | chronik produce {topic} -k key"
        );
        let output = node.shell(&fill, &directory.0);
        assert_eq!(output.code, 0, "{}", output.text);
    }
    drop(node);
    let bytes = |topic: &str| segment_bytes(&data.join(format!("{topic}-0")));
    assert!(topics.iter().all(|topic| bytes(topic) > 4_000_000));
    // A directory cannot be removed like a file, not even by root.
    let obstacle = data.join(format!("stuck-0/{:020}.timeindex", 0));
    fs::remove_file(&obstacle).unwrap();
    fs::create_dir_all(obstacle.join("file")).unwrap();

    let node =
        Node::start_with(&data, &[&SETTINGS[..], &OFTEN, &["log.retention.bytes=1"]].concat());
    wait_for("retention", || bytes("expired"), |bytes| *bytes < 2_200_000);
    wait_for("compaction", || bytes("compacted"), |bytes| *bytes < 2_200_000);
    let health = || node.shell("chronik cluster health", &directory.0);
    let text = wait_for_text("cluster health", "cannot remove old records", || health().text);
    assert!(text.contains("stuck") && text.contains(".timeindex"), "{text}");
    fs::remove_dir_all(obstacle).unwrap();
    wait_for("the remedy", health, |health| health.code == 0 && bytes("stuck") < 2_200_000);
}
