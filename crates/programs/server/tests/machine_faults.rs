//! Nodes with a wrong clock or a full disk, which only their environment can give them.

use std::io::IoSlice;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use chronik_env::{Clock, Disk as _, Env, OpenMode, RealClock, SimDisk};
use chronik_types::{Monotonic, Timestamp};

use crate::program::isolated;
use crate::support::{Cluster, multi_threaded, on_disk};
use crate::wait::{wait_for_text, wait_until};

const ROLES: &str = "broker,controller";

/// Runs a command in bash, where `chronik` uses the cluster. Returns its output, as an error if it fails.
fn shell(cluster: &Cluster, command: &str) -> Result<String, String> {
    let listeners = cluster.nodes().flat_map(|node| node.running.listeners());
    let addresses: Vec<_> =
        listeners.filter(|it| it.name == "PLAINTEXT").map(|it| it.address.to_string()).collect();
    let output = isolated("bash")
        .args(["-c", &format!("{{ {command}; }} 2>&1")])
        .env("CHRONIK_BOOTSTRAP", addresses.join(","))
        .env("CHRONIK_REGISTRY", "none")
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    if output.status.success() { Ok(text) } else { Err(text) }
}

#[track_caller]
fn run(cluster: &Cluster, command: &str) -> String {
    shell(cluster, command).unwrap()
}

fn retry_until(cluster: &Cluster, command: &str, text: &str) {
    wait_for_text(command, text, || shell(cluster, command).unwrap_or_else(|output| output));
}

#[derive(Default)]
struct ShiftedClock {
    real: RealClock,
    ahead_ms: AtomicI64,
}

impl Clock for ShiftedClock {
    fn monotonic(&self) -> Monotonic {
        self.real.monotonic()
    }

    fn wall(&self) -> Timestamp {
        Timestamp(self.real.wall().0 + self.ahead_ms.load(Ordering::Relaxed))
    }
}

#[test]
fn a_follower_whose_clock_is_ahead_deletes_nothing_and_is_a_problem() {
    multi_threaded(async {
        let clock = Arc::<ShiftedClock>::default();
        let envs = vec![
            Env::real(),
            Env { clock: Arc::<ShiftedClock>::clone(&clock), ..Env::real() },
            Env::real(),
        ];
        let mut cluster = Cluster::in_envs(
            envs,
            ROLES,
            &[
                "log.retention.check.interval.ms=20",
                "offsets.retention.check.interval.ms=100",
                "offsets.retention.minutes=60",
                "offsets.topic.num.partitions=3",
            ],
        )
        .await;
        run(&cluster, "chronik topic create orders -p 1 -r 1 -c retention.ms=3600000");
        run(
            &cluster,
            "chronik partition move orders:0 --to 1,2 --yes && chronik partition elect --yes",
        );
        retry_until(&cluster, "chronik partition list orders -f %{leader}", "1");
        run(&cluster, "chronik cluster health --wait 30s && seq 1000 | chronik produce orders");

        // Each node coordinates one of these groups.
        run(
            &cluster,
            "for group in a b c; do chronik consume orders -g $group --from start -n 1; done",
        );

        clock.ahead_ms.store(7_200_000, Ordering::Relaxed);
        retry_until(
            &cluster,
            "chronik cluster health",
            "The clock of node 2 is about 120 minutes ahead",
        );
        retry_until(&cluster, "chronik events", "The clock of node 2");

        // It also keeps the records as the leader, because no other node has confirmed its time.
        cluster.stop_node(1).await;
        run(&cluster, "chronik produce orders last");
        assert_eq!(run(&cluster, "chronik consume orders --all | wc -l"), "1001");
        retry_until(&cluster, "chronik group list -f %{group}, | tr -d '\\n'", "a,b,c,");
        cluster.stop().await;
    });
}

#[test]
fn commits_keep_their_age_if_the_only_other_clock_is_behind() {
    multi_threaded(async {
        let clock = Arc::<ShiftedClock>::default();
        let envs =
            vec![Env::real(), Env { clock: Arc::<ShiftedClock>::clone(&clock), ..Env::real() }];
        let settings = [
            "offsets.retention.check.interval.ms=10",
            "offsets.retention.minutes=60",
            "offsets.topic.num.partitions=1",
        ];
        let mut cluster = Cluster::in_envs(envs, ROLES, &settings).await;
        run(&cluster, "chronik topic create orders -p 1 -r 1 && chronik produce orders first");
        run(&cluster, "chronik consume orders -g before --from start -n 1");
        run(&cluster, "chronik partition move __consumer_offsets:0 --to 1 --yes");

        clock.ahead_ms.store(-7_200_000, Ordering::Relaxed);
        retry_until(&cluster, "chronik events", "The clock of node");
        run(&cluster, "chronik consume orders -g during --from start -n 1");
        clock.ahead_ms.store(0, Ordering::Relaxed);

        // The load of the coordinator checks all groups.
        cluster.stop_node(1).await;
        cluster.start_node(1).await;
        run(&cluster, "chronik consume orders -g after --from start -n 1");
        assert!(run(&cluster, "chronik group list").contains("during"));
        cluster.stop().await;
    });
}

#[test]
fn a_full_volume_stops_only_its_partitions() {
    for (full, free) in [("/b", "/a"), ("/a", "/b")] {
        multi_threaded(async {
            let disks = [1, 2, 3].map(SimDisk::new);
            let settings = ["log.dirs=/a,/b", "min.insync.replicas=2"];
            let cluster =
                Cluster::in_envs(disks.iter().map(on_disk).collect(), ROLES, &settings).await;
            for (topic, dir) in [("large", full), ("other", free)] {
                run(
                    &cluster,
                    &format!(
                        "chronik topic create {topic} -p 1 -r 3 && chronik produce {topic} first"
                    ),
                );
                for node in 1..=3 {
                    run(
                        &cluster,
                        &format!(
                            "chronik partition move-dir {topic} --node {node} --to {dir} --wait --yes"
                        ),
                    );
                }
            }

            disks.iter().for_each(|disk| disk.set_full_directory(Some(Path::new(full))));
            retry_until(&cluster, "chronik cluster health", "too few in-sync replicas");
            retry_until(&cluster, "chronik partition list --under-replicated", "large");
            run(
                &cluster,
                "chronik produce other second && chronik consume other -g billing --from start -n 2",
            );
            run(&cluster, "chronik topic create new -p 1 -r 3 && chronik produce new first");
            assert_eq!(run(&cluster, "chronik consume large --all"), "first");
            assert!(!run(&cluster, "chronik partition list --under-replicated").contains("other"));

            disks.iter().for_each(|disk| disk.set_full_directory(None));
            run(&cluster, "chronik cluster health --wait 30s && chronik produce large second");
            cluster.stop().await;
        });
    }
}

#[test]
fn a_node_starts_without_a_free_byte_and_deletes_a_topic() {
    multi_threaded(async {
        let disk = SimDisk::new(1);
        disk.set_capacity(64 << 20);
        let settings =
            ["log.dirs=/data", "journal.free.bytes.floor=4194304", "journal.flush.interval.ms=100"];
        let mut cluster = Cluster::in_envs(vec![on_disk(&disk)], ROLES, &settings).await;
        run(
            &cluster,
            "chronik topic create large -p 1 && seq -f %01000.0f 3000 | chronik produce large",
        );
        let log = Path::new("/data/large-0");
        wait_until("the records are in a segment", || disk.exists(log));
        cluster.stop_node(1).await;

        let filler = vec![0; usize::try_from(disk.free_bytes(log).unwrap()).unwrap()];
        let file = disk.open(Path::new("/filler"), OpenMode::CREATE).unwrap();
        file.write_all_at(&[IoSlice::new(&filler)], 0).unwrap();
        cluster.start_node(1).await;
        run(&cluster, "chronik topic delete large --yes");
        wait_until("the segments are deleted", || !disk.exists(log));
        cluster.stop().await;
    });
}
