//! Abstention of a voter that may have forgotten entries or a vote: after `journal skip`, damage in the metadata log,
//! or a restored disk.
//!
//! ```text
//! abstains ─► a leader has a lease without it ─► follows that leader ─► has the committed log ─► votes
//! ```
//!
//! **Invariants**
//! - An abstaining node neither votes nor starts an election. A file keeps this state across restarts.
//! - It acknowledges nothing before a leader has shown a lease of the other voters. It can have forgotten a
//!   higher term, and would otherwise let a replaced leader commit entries.
//! - One of two voters votes, acknowledges and starts elections, because each majority contains the other one. Only
//!   the intact log of that one proves that there is no third voter.
//!
//! **Not here:** the override by an operator (`stored_quorum`).

use std::collections::BTreeSet;
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use chronik_env::Env;
use chronik_types::{BrokerId, Monotonic};
use tokio::sync::watch;

use crate::mutations;
use crate::node::MetadataNode;
use crate::type_config::{LogId, broker_of};

const RETRY_INTERVAL: Duration = Duration::from_millis(300);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
/// A starting cluster must first elect a leader.
const FIRST_LOG_DELAY: Duration = Duration::from_secs(3);
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// The state of a node that abstains.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AbstentionStatus {
    /// The leader that brings the node up to date.
    pub leader: Option<BrokerId>,
    /// The voters that abstain, as far as they respond, and this node.
    pub abstaining: Vec<BrokerId>,
    /// The voters that do not respond, or have a new disk.
    pub silent: Vec<BrokerId>,
    /// Whether the only other voter has confirmed that there is no third one.
    pub is_one_of_two: bool,
    /// Whether the remaining voters cannot elect a leader.
    pub is_blocked: bool,
}

impl AbstentionStatus {
    /// The command that continues without a majority, if there is none.
    #[must_use]
    pub fn command(&self) -> Option<String> {
        if !self.is_blocked {
            return None;
        }

        let mut command = format!("chronik quorum recover --abstaining {}", list(&self.abstaining));
        if !self.silent.is_empty() {
            command += &format!(" --lost {}", list(&self.silent));
        }
        Some(command)
    }
}

impl fmt::Display for AbstentionStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.leader, self.is_blocked, self.silent.as_slice()) {
            (Some(leader), ..) => write!(f, "it catches up with node {leader}"),
            (None, false, _) => write!(f, "it waits for a leader"),
            (None, true, []) => write!(f, "the voters that do not abstain are no majority"),
            (None, true, silent) => write!(f, "it waits for node {}", list(silent)),
        }
    }
}

fn warn_of_abstention(status: &AbstentionStatus) {
    let remedy = match status.command() {
        Some(command) => format!(
            ". Start all voters that still have their data. If no leader is elected, stop all \
             nodes and run `{command}` on the best one (docs/operations.md#a-voter-that-abstains)"
        ),
        None => String::new(),
    };
    tracing::warn!(
        "this node may have lost entries of the metadata log, and does not vote; {status}{remedy}"
    );
}

fn list(nodes: &[BrokerId]) -> String {
    nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

/// The nodes that the last responses have named.
#[derive(Default)]
struct Named {
    leader: Option<BrokerId>,
    voters: BTreeSet<BrokerId>,
}

/// The abstention of this node and its file. Clones share the state.
#[derive(Clone)]
pub(crate) struct Abstention {
    env: Env,
    dir: PathBuf,
    /// `None` while the node votes.
    status: watch::Sender<Option<AbstentionStatus>>,
    /// Held while the file changes.
    changing: Arc<tokio::sync::Mutex<()>>,
}

impl Abstention {
    pub fn read(env: &Env, journal_dir: &Path) -> Self {
        let exists = env.disk.exists(&journal_dir.join(chronik_journal::ABSTAIN));
        let status = (exists && !mutations::vote_after_loss()).then(AbstentionStatus::default);
        Self {
            env: env.clone(),
            dir: journal_dir.to_owned(),
            status: watch::Sender::new(status),
            changing: Arc::default(),
        }
    }

    pub fn is_active(&self) -> bool {
        self.status.borrow().is_some()
    }

    /// Begins the abstention. It is durable when this returns.
    pub async fn begin(&self) -> io::Result<()> {
        if mutations::vote_after_loss() {
            return Ok(());
        }
        let _guard = self.changing.lock().await;
        self.status.send_modify(|status| _ = status.get_or_insert_default());

        let disk = Arc::clone(&self.env.disk);
        let path = self.dir.join(chronik_journal::ABSTAIN);
        chronik_env::blocking(move || {
            if disk.exists(&path) { Ok(()) } else { disk.write_atomically(&path, b"") }
        })
        .await
    }

    /// Ends the abstention. Returns whether there was one.
    pub async fn end(&self) -> io::Result<bool> {
        let _guard = self.changing.lock().await;
        if !self.is_active() {
            return Ok(false);
        }

        let disk = Arc::clone(&self.env.disk);
        let dir = self.dir.clone();
        chronik_env::blocking(move || {
            let path = dir.join(chronik_journal::ABSTAIN);
            if disk.exists(&path) {
                disk.remove_file(&path)?;
            }
            disk.sync_dir(&dir)
        })
        .await?;

        self.status.send_replace(None);
        Ok(true)
    }
}

impl MetadataNode {
    /// The state of this node while it abstains.
    #[must_use]
    pub fn abstention(&self) -> Option<AbstentionStatus> {
        self.abstention.status.borrow().clone()
    }

    /// Whether this node responds to requests for its vote.
    pub(crate) fn may_vote(&self) -> bool {
        let Some(status) = self.abstention() else { return true };
        // With two voters, each majority contains the intact one. A single voter can elect no other node.
        status.is_one_of_two || self.possible_voters().is_empty()
    }

    /// Whether this node acknowledges the entries of `leader`.
    pub(crate) fn may_follow(&self, leader: BrokerId) -> bool {
        self.may_vote()
            || self.abstention().is_none_or(|status| status.leader == Some(leader))
            || mutations::follow_any_leader_after_loss()
    }

    /// Abstains if the log lacks an entry that this directory has acknowledged to the leader of `term`.
    pub(crate) async fn check_acknowledged(&self, term: u64, entry: LogId) -> io::Result<()> {
        let last = self.store.last_log_id().max(self.committed().borrow().applied);
        // A later leader can have removed the entry.
        if last >= Some(entry) || self.store.term() > term {
            return Ok(());
        }

        if !self.abstention.is_active() {
            tracing::warn!(
                acknowledged = entry.index,
                last = last.map(|last| last.index),
                "the metadata log lacks entries that this node has acknowledged; it abstains until it has caught up"
            );
        }
        self.raft.runtime_config().elect(mutations::vote_after_loss());
        self.abstention.begin().await
    }

    /// Ends the abstention. The log must contain all that the leader has committed, up to an entry of its own term.
    pub(crate) async fn end_abstention(&self) -> io::Result<()> {
        if self.abstention.end().await? {
            tracing::info!("the metadata log has caught up; this node votes again");
        }
        self.raft.runtime_config().elect(true);
        Ok(())
    }

    /// Starts the task that looks for a leader while this node abstains. It ends when openraft has stopped.
    pub(crate) fn spawn_abstention_task(&self) {
        let node = self.clone();
        tokio::spawn(async move {
            let mut status = node.abstention.status.subscribe();
            let search = async {
                while status.wait_for(Option::is_some).await.is_ok() {
                    node.search_leader().await;
                }
            };
            tokio::select! {
                biased;
                () = node.stopped() => {}
                () = search => {}
            }
        });
    }

    /// Asks the other voters for a leader and publishes the result, repeatedly, until the abstention ends.
    async fn search_leader(&self) {
        let began = self.env.clock.monotonic();
        let mut next_log_at = began.after(FIRST_LOG_DELAY);
        let mut named = Named::default();
        while self.abstention.is_active() {
            // An earlier lease can depend on acknowledgements of this node.
            let latest = self.ask_voters(began.after(self.lease_time), &mut named).await;

            // One of two voters must start elections, because the other voter cannot win with a shorter log. That is
            // safe, because the other voter grants no vote if its log is longer. The membership must list both: with
            // a log that has lost the addition of the other voter, this node would elect itself alone.
            if latest.is_one_of_two && self.raft.voter_ids().count() > 1 {
                self.raft.runtime_config().elect(true);
            }
            if self.is_elected()
                && let Err(error) = self.end_abstention().await
            {
                tracing::warn!(%error, "cannot remove the file `abstain` of the journal; retrying");
            }

            self.abstention.status.send_modify(|status| {
                if let Some(status) = status {
                    *status =
                        AbstentionStatus { leader: latest.leader.or(status.leader), ..latest };
                }
            });
            let now = self.env.clock.monotonic();
            if now >= next_log_at
                && let Some(status) = self.abstention()
            {
                next_log_at = now.after(LOG_INTERVAL);
                warn_of_abstention(&status);
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    /// Sends a join request to all voters. Only a leader with a lease accepts it, in every release. Its
    /// response counts if the request is sent after `earliest`.
    async fn ask_voters(&self, earliest: Monotonic, named: &mut Named) -> AbstentionStatus {
        let may_trust_lease = self.env.clock.monotonic() >= earliest;
        let mut voters = self.possible_voters();
        let Named { leader, voters: others } = std::mem::take(named);
        voters.extend(others.into_iter().chain(leader).filter(|voter| *voter != self.node_id));
        let requests = voters.iter().map(|&voter| async move {
            (voter, self.send_join_request(voter, REQUEST_TIMEOUT).await)
        });

        let mut status = AbstentionStatus { abstaining: vec![self.node_id], ..Default::default() };
        let mut intact = 0;
        let mut has_leader = false;
        for (voter, response) in futures_util::future::join_all(requests).await {
            match response {
                Err(_) => status.silent.push(voter),
                Ok(response) if response.abstains => status.abstaining.push(voter),
                Ok(response) => {
                    if response.is_no_voter {
                        status.silent.push(voter);
                    } else {
                        intact += 1;
                    }
                    named.voters.extend(response.voters.into_iter().map(BrokerId));
                    named.leader = response.leader.map(BrokerId).or(named.leader);
                    if response.error.is_empty() {
                        has_leader = true;
                        named.leader = Some(voter);
                        status.leader = may_trust_lease.then_some(voter);
                    }
                }
            }
        }
        status.abstaining.sort();

        voters.extend(named.voters.iter().filter(|voter| **voter != self.node_id));
        // Until a response names the voters, this node can be one of them.
        let is_voter = named.voters.is_empty() || named.voters.contains(&self.node_id);
        let has_only_other = voters.len() == 1 && intact == 1;
        status.is_one_of_two = has_only_other && is_voter;

        // `voters` lacks this node, which counts for the size of the quorum but gives no vote.
        let has_majority = has_only_other || intact > voters.len().div_ceil(2);
        status.is_blocked = !has_leader && !has_majority;
        status
    }

    /// The other voters. The log can lack changes of the membership, so the configured ones count too.
    pub(crate) fn possible_voters(&self) -> BTreeSet<BrokerId> {
        let named = self.voters.lock().clone();
        let voters = self.raft.voter_ids().map(broker_of).chain(named);
        voters.filter(|voter| *voter != self.node_id).collect()
    }
}
