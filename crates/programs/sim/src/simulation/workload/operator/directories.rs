//! Scenarios with the second data directory: a start without it, a full one, and moves of replicas between the two.

use std::path::Path;
use std::time::Duration;

use chronik_env::Disk as _;
use chronik_log::VOLUME_JOURNAL;
use chronik_protocol::messages::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest,
};
use chronik_types::TopicPartition;

use super::{NAME, Operator};
use crate::simulation::history::NodeId;
use crate::simulation::node::{FIRST_DIR, SECOND_DIR};
use crate::simulation::workload::{note, settle};

const UNMOUNTED_DIR: &str = "/unmounted";

impl Operator {
    /// Whether the second directory of a node has a journal of its own.
    pub(super) fn has_volume(&self, node: NodeId) -> bool {
        self.machine(node).disk.borrow().exists(&Path::new(SECOND_DIR).join(VOLUME_JOURNAL))
    }

    /// A node starts without its second disk, often as the last one in sync. Later that disk returns, or is replaced.
    pub(super) async fn start_without_directory(&mut self) {
        let nodes @ [behind, complete, node] = self.nodes();
        if !self.has_volume(node) {
            return self.fail_directory().await;
        }
        let is_last = self.rng.chance(0.7);
        if is_last {
            self.stop_in_turn(nodes).await
        } else {
            self.stop_or_crash(node).await
        }
        let dir = Path::new(SECOND_DIR);
        let unmounted = Path::new(UNMOUNTED_DIR);
        let id = self.machine(node).id_in(dir, "directory.id").expect("the directory is in use");
        let disk = self.machine(node).disk.borrow().clone();
        let rename = |from, to| {
            disk.rename(from, to)
                .and_then(|()| disk.sync_dir(Path::new("/")))
                .expect("the disk works")
        };
        note(NAME, format_args!("unmounts the second directory of node {node}"));
        rename(dir, unmounted);
        if is_last {
            // These two can elect, but must wait for the third.
            self.start(&[node, behind]).await;
            self.wait(5_000, 10_000).await;
            self.start(&[complete]).await;
            self.wait(5_000, 10_000).await;
        } else {
            self.start(&[node]).await;
            self.probe().await;
        }
        self.stop_or_crash(node).await;
        if self.rng.chance(0.5) {
            note(NAME, format_args!("mounts the second directory of node {node}"));
            rename(unmounted, dir);
        } else {
            disk.remove_dir_all(unmounted)
                .and_then(|()| disk.sync_dir(Path::new("/")))
                .expect("the disk works");
            self.configure(node, |layout| layout.lost = Some(id));
        }
        self.start(&[node]).await;
    }

    /// The same directory is full on one node, or on all. Each partition with space for a majority accepts writes.
    pub(super) async fn fill_volumes(&mut self) {
        let nodes = self.nodes();
        if !nodes.iter().all(|node| self.has_volume(*node)) {
            return self.fail_directory().await;
        }
        let (full, free) =
            if self.rng.chance(0.7) { (SECOND_DIR, FIRST_DIR) } else { (FIRST_DIR, SECOND_DIR) };
        let is_everywhere = self.rng.chance(0.7);

        let mut writable = Vec::from_iter(settle::all_partitions(&self.cluster));
        if is_everywhere {
            writable.retain(|tp| tp.partition == 0);
            for node in nodes {
                self.request_moves(node, &writable, free).await;
            }
            self.wait(10_000, 10_000).await;
        }

        let filled = if is_everywhere { &nodes[..] } else { &nodes[..1] };
        let set_full = |dir: Option<&str>| {
            note(NAME, format_args!("the full directory of the nodes {filled:?} is {dir:?}"));
            for node in filled {
                self.machine(*node).disk.borrow().set_full_directory(dir.map(Path::new));
            }
        };
        set_full(Some(full));
        self.probe_partitions(writable).await;
        set_full(None);
    }

    /// Requests moves of replicas to the directory `path`.
    async fn request_moves(
        &mut self,
        node: NodeId,
        partitions: &[TopicPartition],
        path: &'static str,
    ) {
        let topics = partitions.iter().map(|tp| AlterReplicaLogDirTopic {
            name: self.cluster.topics[&tp.topic_id.0].name.clone().into(),
            partitions: vec![tp.partition],
        });
        let request = AlterReplicaLogDirsRequest {
            dirs: vec![AlterReplicaLogDir { path: path.into(), topics: topics.collect() }],
        };
        note(NAME, format_args!("moves replicas of node {node} to {path}"));
        // The first call can find a connection from before a restart.
        for _ in 0..2 {
            if self.cluster.call(node, 2, &request, Duration::from_secs(3)).await.is_ok() {
                break;
            }
        }
    }

    /// Replicas move back and forth, and their nodes crash meanwhile.
    pub(super) async fn move_between_directories(&mut self) {
        for _ in 0..6 {
            let [node, ..] = self.nodes();
            let path = if self.rng.chance(0.5) { FIRST_DIR } else { SECOND_DIR };
            let partitions = Vec::from_iter(settle::all_partitions(&self.cluster));
            self.request_moves(node, &partitions, path).await;
            self.wait(1, 1_500).await;
            if self.rng.chance(0.5) {
                self.crash(&[node]).await;
                self.start(&[node]).await;
                self.wait_until_healthy("a crash during moves").await;
            }
        }
    }
}
