//! The only controller starts once without its disk.

use std::fs;

use crate::program::{Cluster, free_port};

const CLUSTER_ID: &str = "cluster.id=MkU3OEVBNTcwNTJENDM2Qk";

fn start(cluster: &mut Cluster, id: usize) {
    let voters = format!("controller.quorum.voters=1@127.0.0.1:{}", cluster.ports[0].1);
    let listeners = format!("listeners=PLAINTEXT://127.0.0.1:{}", cluster.ports[id - 1].0);
    let mut settings = vec![CLUSTER_ID, "min.insync.replicas=1", &voters];
    if id > 1 {
        settings.extend(["process.roles=broker", &listeners]);
    }
    cluster.start_node(id, &settings);
}

#[test]
fn brokers_keep_their_metadata_log_until_the_right_disk_is_back() {
    let mut cluster = Cluster::start_single("foreign-log", &[CLUSTER_ID]);
    for id in [2, 3] {
        cluster.ports.push((free_port(), 0));
        cluster.nodes.push(None);
        start(&mut cluster, id);
    }
    cluster.wait_until_healthy();
    cluster.run("topic create orders -p 1 -r 3");
    cluster.run("produce orders first");

    // Node 2 keeps running, and node 3 starts meanwhile.
    let [mount, disk] = ["1", "disk"].map(|name| cluster.directory.0.join(name));
    [1, 3].into_iter().for_each(|id| cluster.kill(id));
    fs::rename(&mount, &disk).unwrap();
    [1, 3].into_iter().for_each(|id| start(&mut cluster, id));
    cluster.wait_until_ready(1);
    let controller = format!("--bootstrap 127.0.0.1:{}", cluster.ports[0].0);
    for topic in 0..30 {
        cluster.run(&format!("{controller} topic create foreign-{topic} -r 1"));
    }
    [2, 3].into_iter().for_each(|id| cluster.wait_for_log(id, "#two-metadata-logs"));
    cluster.wait_for_log(1, "has another metadata log than node");

    cluster.kill(1);
    fs::remove_dir_all(&mount).unwrap();
    fs::rename(&disk, &mount).unwrap();
    start(&mut cluster, 1);
    cluster.wait_until_healthy();
    cluster.kill(2);
    start(&mut cluster, 2);
    cluster.wait_until_healthy();
    assert!(!cluster.run("topic list").contains("foreign"));
    assert_eq!(cluster.run("consume orders --all"), "first\n");
}
