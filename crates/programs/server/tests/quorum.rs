//! Voters that have lost entries, changed addresses, and damaged metadata: the procedures of `docs/quorum.md`.

mod abstention;
mod addresses;
mod clones;
mod damage;
mod foreign_log;
mod past;
mod transfer;

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::process::SpawnGuarded as _;
use crate::program::Cluster;

/// A cluster with the topic `orders`, which has 100 records.
fn start(name: &str, settings: &[&str]) -> Cluster {
    let cluster = Cluster::start(name, settings);
    cluster.run("topic create orders -p 1 -r 3");
    produce(&cluster, "orders", 100, 1);
    cluster
}

/// Produces `count` records of at least `bytes` each.
fn produce(cluster: &Cluster, topic: &str, count: usize, bytes: usize) {
    let lines: String = (0..count).map(|n| format!("{n:0bytes$}\n")).collect();
    let mut command = cluster.command(&format!("produce {topic}"));
    let mut process = command.stdin(Stdio::piped()).spawn_guarded();
    process.stdin.take().unwrap().write_all(lines.as_bytes()).unwrap();
    assert!(process.wait().unwrap().success());
}

fn records(cluster: &Cluster, topic: &str) -> usize {
    cluster.run(&format!("consume {topic} --all")).lines().count()
}

/// The leader of the quorum, its term, and the two other voters.
fn roles(cluster: &Cluster) -> (usize, u64, [usize; 2]) {
    let status = cluster.run("cluster status -f json");
    let status: serde_json::Value = serde_json::from_str(&status).unwrap();
    let leader = status["leader"].as_u64().unwrap() as usize;
    (leader, status["term"].as_u64().unwrap(), [leader % 3 + 1, (leader + 1) % 3 + 1])
}

fn data(cluster: &Cluster, id: usize) -> PathBuf {
    cluster.directory.0.join(id.to_string())
}

fn log(cluster: &Cluster, id: usize) -> String {
    fs::read_to_string(cluster.directory.0.join(format!("{id}.log"))).unwrap()
}

fn copy(from: &Path, to: &Path) {
    let _ = fs::remove_dir_all(to);
    assert!(Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
}

fn kill_all(cluster: &mut Cluster) {
    (1..=cluster.nodes.len()).for_each(|id| cluster.kill(id));
}

/// Changes a byte of the first occurrence of `text` in the files of `dir` with this extension. Returns whether
/// there is one.
fn damage(dir: &Path, extension: &str, text: &str) -> bool {
    let files = fs::read_dir(dir).into_iter().flatten().map(|entry| entry.unwrap().path());
    let mut files: Vec<_> =
        files.filter(|path| path.extension().is_some_and(|it| it == extension)).collect();
    files.sort();
    files.iter().any(|path| {
        let bytes = fs::read(path).unwrap();
        let found = bytes.windows(text.len()).position(|window| window == text.as_bytes());
        let change = |at: usize| {
            let file = fs::File::options().write(true).open(path).unwrap();
            // `journal skip` would restore one wrong byte.
            let wrong = [bytes[at] ^ 1, bytes[at + 1] ^ 1];
            std::os::unix::fs::FileExt::write_all_at(&file, &wrong, at as u64).unwrap();
        };
        found.map(change).is_some()
    })
}

/// The flags that select a stopped node.
fn offline(id: usize) -> String {
    format!("--data-dir {id} --override node.id={id} --override journal.file.bytes=16777216")
}

/// The last command between backticks in `text`, without the name of the program.
fn printed_command(text: &str) -> &str {
    text.rsplit_once("`chronik ").unwrap().1.split_once('`').unwrap().0
}
