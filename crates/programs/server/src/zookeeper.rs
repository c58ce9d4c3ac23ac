//! The check that only one broker runs with a configuration for ZooKeeper.
//!
//! Each such node is a cluster of its own, so a client with the addresses of two would read only a part of its records.
//! A configuration does not show whether there are other brokers, but their ZooKeeper does: the first node holds an
//! ephemeral znode there, and the others are refused.
//!
//! **Invariant:** at most one broker starts while their ZooKeeper does not run: the one with the ID 1. It asks again later.

mod session;

use std::{io, path::PathBuf, time::Duration};

use chronik_config::{NodeConfig, Origin, ZooKeeper};
use chronik_env::{Env, net::lookup_host};
use tokio::{
    sync::oneshot,
    task::JoinHandle,
    time::{sleep, timeout},
};

use self::session::Session;

/// The time for which the start waits for a ZooKeeper on another host: Kafka's default. The containers of a Compose
/// file start together, and ZooKeeper needs longer than this program.
const STARTING_WAIT: Duration = Duration::from_secs(18);
/// The same for a ZooKeeper that was probably removed: its name is unknown, or it would run in this container.
const REMOVED_WAIT: Duration = Duration::from_secs(2);
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);
/// The pause between attempts during the start.
const START_PAUSE: Duration = Duration::from_millis(250);
/// The pause between attempts of a running node.
const RUNNING_PAUSE: Duration = Duration::from_secs(1);
/// The time that other brokers leave to the one with the ID 1 after ZooKeeper has responded. That broker can have
/// started without ZooKeeper, and so have the records.
const HEAD_START: Duration = Duration::from_secs(4);

/// This file marks the data directory of a refused node. Otherwise that node would take the znode during a restart of
/// the first one, and its clients would find other records.
const REFUSED_FILE: &str = "refused-second-broker";
/// The file that a running node locks in each data directory, as in Kafka.
const LOCK_FILE: &str = ".lock";

/// The refusal of a node.
#[derive(Debug, thiserror::Error)]
#[error(
    "{origin}: `zookeeper.connect`: {evidence}. Brokers do not form a cluster through ZooKeeper, so \
     each would have only a part of the records. Keep one broker, and remove this setting from it. \
     If several have run, first copy the records of the others to it. \
     For a cluster, set controller.quorum.voters on all brokers instead \
     (docs/containers.md#a-compose-file-for-zookeeper)"
)]
pub(crate) struct SeveralBrokers {
    origin: Origin,
    evidence: String,
}

/// The hold of this node on its ZooKeeper; empty for a node without one.
pub(crate) struct Registration(Option<Holding>);

struct Holding {
    task: JoinHandle<Result<(), SeveralBrokers>>,
    release: oneshot::Sender<()>,
}

impl Registration {
    /// Waits until this node is the only broker of its ZooKeeper, or until that has not responded for a time.
    pub(crate) async fn acquire(env: &Env, config: &NodeConfig) -> Result<Self, SeveralBrokers> {
        let directory = config.log_dirs.first().cloned().unwrap_or_default();
        let refused_file = directory.join(REFUSED_FILE);
        let Some(zookeeper) = config.zookeeper.clone() else {
            // The file is usually missing, and has no effect on this configuration.
            let _ = env.disk.remove_file(&refused_file);
            return Ok(Self(None));
        };

        let candidate = Candidate {
            env: env.clone(),
            znode: format!("/chronik-broker{}", zookeeper.chroot.replace('/', ":")),
            name: format!("broker {} (process {:016x})", config.node_id, env.rng.u64()),
            directory,
            zookeeper,
        };
        if env.disk.exists(&refused_file) {
            let evidence = "another broker had the same ZooKeeper at an earlier start of this one";
            return Err(candidate.refusal(evidence.to_owned()));
        }

        let session = candidate.register_at_start().await?;
        let (release, released) = oneshot::channel();
        let task = tokio::spawn(candidate.hold(session, released));
        Ok(Self(Some(Holding { task, release })))
    }

    /// Completes if a ZooKeeper that did not respond earlier has another broker.
    pub(crate) async fn lost(&mut self) -> SeveralBrokers {
        if let Some(holding) = &mut self.0
            && let Ok(Err(error)) = (&mut holding.task).await
        {
            return error;
        }
        std::future::pending().await
    }

    /// Removes the znode, so that the next start does not wait for the end of the session.
    pub(crate) async fn release(self) {
        if let Some(Holding { task, release }) = self.0
            && release.send(()).is_ok()
        {
            let _ = task.await;
        }
    }
}

/// A node that wants to be the only broker of a ZooKeeper.
struct Candidate {
    env: Env,
    zookeeper: ZooKeeper,
    /// A child of the root, because the path of the cluster need not exist.
    znode: String,
    /// The data of the znode. It is unique, because brokers can have the same ID and addresses.
    name: String,
    /// The first data directory.
    directory: PathBuf,
}

/// What an attempt does with its session.
#[derive(Clone, Copy)]
enum Goal {
    Probe,
    Register,
}

/// The result of an attempt to create the znode.
enum Attempt {
    Registered(Session),
    /// ZooKeeper responds, and the node has not asked for the znode.
    Available,
    /// The znode has the name of another broker.
    Taken(String),
    Unavailable {
        error: io::Error,
        wait: Duration,
        /// Whether a server accepts connections. It then needs TLS or a login, and can have other brokers.
        is_running: bool,
    },
}

impl Candidate {
    /// `None` if ZooKeeper does not respond.
    async fn register_at_start(&self) -> Result<Option<Session>, SeveralBrokers> {
        tracing::info!("asking ZooKeeper whether this node is the only broker");
        let started = self.env.clock.monotonic();
        let mut goal = if self.zookeeper.is_first_broker { Goal::Register } else { Goal::Probe };
        let (error, is_running) = loop {
            match self.attempt(goal).await {
                Attempt::Registered(session) => return Ok(Some(session)),
                Attempt::Available => {
                    sleep(HEAD_START).await;
                    goal = Goal::Register;
                }
                // The other broker is this one, which a user has started a second time.
                Attempt::Taken(other) if self.is_directory_in_use() => {
                    return Err(self.refusal_for(&other));
                }
                Attempt::Taken(other) => return Err(self.yield_to(&other)),
                Attempt::Unavailable { error, wait, is_running } => {
                    if self.env.clock.monotonic().since(started) >= wait {
                        break (error, is_running);
                    }
                }
            }
            sleep(START_PAUSE).await;
        };

        if is_running {
            let evidence =
                format!("ZooKeeper runs, but cannot be asked for other brokers ({error})");
            return Err(self.refusal(evidence));
        }
        if !self.zookeeper.is_first_broker {
            return Err(self.refusal(format!(
                "ZooKeeper cannot be asked for other brokers ({error}), and only the broker with \
                 broker.id=1 starts without it"
            )));
        }
        tracing::warn!(
            %error,
            "ZooKeeper cannot be asked, so this node starts as the only broker; remove \
             zookeeper.connect to start without this wait"
        );
        Ok(None)
    }

    /// Keeps the znode until `released`, and creates it again after each failure.
    async fn hold(
        self,
        mut session: Option<Session>,
        released: oneshot::Receiver<()>,
    ) -> Result<(), SeveralBrokers> {
        let find_other_broker = async {
            loop {
                if let Some(open) = &mut session {
                    let error = open.keep_alive().await;
                    tracing::debug!(%error, "the session with ZooKeeper has ended");
                    session = None;
                }
                sleep(RUNNING_PAUSE).await;

                match self.attempt(Goal::Register).await {
                    Attempt::Registered(new) => session = Some(new),
                    Attempt::Taken(other) => return other,
                    Attempt::Available | Attempt::Unavailable { .. } => {}
                }
            }
        };
        tokio::select! {
            other = find_other_broker => return Err(self.yield_to(&other)),
            _ = released => {}
        }

        if let Some(session) = session {
            session.close().await;
        }
        Ok(())
    }

    /// Tries each server once.
    async fn attempt(&self, goal: Goal) -> Attempt {
        let mut error = io::Error::other("the setting has no valid address");
        let mut wait = REMOVED_WAIT;
        let mut is_running = false;
        for server in &self.zookeeper.servers {
            let of_server = |error: io::Error| io::Error::other(format!("{server}: {error}"));
            let found = timeout(LOOKUP_TIMEOUT, lookup_host(&server.host, server.port)).await;
            let addresses = found.unwrap_or_else(|elapsed| Err(elapsed.into()));
            let addresses = addresses.unwrap_or_else(|cause| {
                error = of_server(cause);
                Vec::new()
            });

            for address in addresses {
                if !address.ip().is_loopback() {
                    wait = STARTING_WAIT;
                }
                let attempt = async {
                    let stream = Session::connect(address).await?;
                    is_running = true;
                    wait = STARTING_WAIT;

                    let session = Session::open(stream).await?;
                    match goal {
                        Goal::Register => self.create_znode(session).await,
                        Goal::Probe => {
                            session.close().await;
                            Ok(Attempt::Available)
                        }
                    }
                };
                match attempt.await {
                    Ok(attempt) => return attempt,
                    Err(cause) => error = of_server(cause),
                }
            }
        }
        Attempt::Unavailable { error, wait, is_running }
    }

    /// The znode of a broker that was killed stays until its session ends. ZooKeeper rounds that time up to its next
    /// tick, so only a znode that outlasts two session timeouts shows a running broker.
    async fn create_znode(&self, mut session: Session) -> io::Result<Attempt> {
        let mut holder = None;
        let mut held_since = self.env.clock.monotonic();
        while !session.create_ephemeral(&self.znode, &self.name).await? {
            let now = self.env.clock.monotonic();
            // An earlier session of this process is no other broker, however long it lasts.
            let other = session.read(&self.znode).await?.filter(|name| *name != self.name);
            if other != holder {
                holder = other;
                held_since = now;
            }
            if let Some(other) = holder.take_if(|_| now.since(held_since) >= session.timeout * 2) {
                session.close().await;
                return Ok(Attempt::Taken(other));
            }
            sleep(session.timeout / 8).await;
        }
        Ok(Attempt::Registered(session))
    }

    /// Whether a running node holds the lock of the data directory.
    fn is_directory_in_use(&self) -> bool {
        let locked = self.env.disk.lock_exclusive(&self.directory.join(LOCK_FILE));
        locked.is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
    }

    /// Refuses this node, now and at its later starts.
    fn yield_to(&self, other: &str) -> SeveralBrokers {
        let disk = &self.env.disk;
        let path = self.directory.join(REFUSED_FILE);
        let written = disk
            .create_dir_all_durably(&self.directory)
            .and_then(|()| disk.write_atomically(&path, &[]));
        if let Err(error) = written {
            tracing::warn!(%error, "cannot write {}", path.display());
        }
        self.refusal_for(other)
    }

    fn refusal_for(&self, other: &str) -> SeveralBrokers {
        self.refusal(format!("{} runs with the same ZooKeeper", other.escape_debug()))
    }

    fn refusal(&self, evidence: String) -> SeveralBrokers {
        SeveralBrokers { origin: self.zookeeper.origin.clone(), evidence }
    }
}
