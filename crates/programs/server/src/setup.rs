//! `setup.file`: the node applies it before it reports to be ready. It serves clients meanwhile, and so does not block the
//! start of the other nodes. It does not create the topics of the file automatically.
//!
//! **Invariant:** a cluster applies each content once, so a restart or a new node does not bring back a revoked right.
//! This includes earlier contents, which nodes still have during a rollout.

use std::{net::Ipv4Addr, time::Duration};

use aws_lc_rs::digest::{Context, SHA256};
use chronik_admin::{
    failure::Failure,
    settings::{self, Target},
};
use chronik_apply::{Services, Setup, StartReport};
use chronik_broker::MetaProperties;
use chronik_client::{Client, ConnectionOptions};
use chronik_config::{NodeConfig, SetupFile};
use chronik_env::Env;
use chronik_registry_client::Registry;
use chronik_security::{Caller, Credential};

use crate::{
    Running,
    node_client::{ClientListener, NodeHandle},
};

const CLIENT_ID: &str = "chronik-setup";
const DIGEST_KEY: &str = "setup.file.digest";
const DIGESTS_MAX: usize = 100;
const FILE_BYTES_MAX: u64 = 16 << 20;
const REMEDY: &str = "correct it, and run `chronik apply`";
/// Pause between two checks whether an operator has completed a failed setup.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// A node with data, or of a cluster that had a setup, is ready after this time in any case. Otherwise a file that no longer fits the cluster would keep
/// all nodes out of service after a power failure.
const RESTART_TIMEOUT: Duration = Duration::from_secs(30);

/// A file that has been read.
pub(crate) struct PendingSetup<'c> {
    config: &'c NodeConfig,
    file: &'c SetupFile,
    setup: Setup,
    digest: String,
    is_restart: bool,
}

impl<'c> PendingSetup<'c> {
    /// Called before the node has changed its directories.
    pub fn read(env: &Env, config: &'c NodeConfig) -> Result<Option<Self>, Failure> {
        let Some(file) = &config.setup_file else { return Ok(None) };
        let is_restart =
            config.log_dirs.iter().any(|dir| env.disk.exists(&MetaProperties::path(dir)));
        let setup = Setup::read(env, &file.path)?;

        let mut digest = Context::new(&SHA256);
        for path in setup.paths() {
            // The setup reports a schema that cannot be read.
            digest.update(&env.disk.read(&path, FILE_BYTES_MAX).unwrap_or_default());
        }
        let digest = hex::encode(digest.finish());
        Ok(Some(Self { config, file, setup, digest, is_restart }))
    }

    /// The topics that the file names.
    pub fn topics(&self) -> impl Iterator<Item = String> {
        self.setup.topics().map(str::to_owned)
    }

    /// Repeats after a failure: other nodes can be missing, or apply the same file at the same time.
    /// Returns whether the file is applied.
    pub async fn apply(&self, env: &Env, running: &Running) -> bool {
        let path = self.file.path.display();
        let begin = env.clock.monotonic();
        let timeout = RESTART_TIMEOUT / crate::options::timer_divisor().get();
        let mut reported = String::new();

        loop {
            let applied =
                running.node.read().await.as_ref().and_then(|node| node.cluster_config(DIGEST_KEY));
            let earlier: Vec<&str> = applied.iter().flat_map(|list| list.split(',')).collect();
            if earlier.contains(&&*self.digest) {
                // A topic of the file that is missing now has been deleted on purpose.
                release_topics(running).await;
                tracing::info!("{path} has been applied before");
                return true;
            }

            let failure = match self.try_once(env, running, &earlier).await {
                Ok(report) => {
                    report.changes.iter().for_each(|change| tracing::info!("{path}: {change}"));
                    report.warnings.iter().for_each(|warning| tracing::warn!("{path}: {warning}"));
                    return true;
                }
                Err(failure) => failure.to_string(),
            };

            // The missing topics stay reserved: with the defaults, they could delete records that the file keeps.
            if (self.is_restart || applied.is_some())
                && env.clock.monotonic().since(begin) >= timeout
            {
                tracing::error!("{path} is not applied; {REMEDY}: {failure}");
                return false;
            }
            if failure != reported {
                tracing::warn!(
                    "the node is not ready until {path} is applied; retrying: {failure}"
                );
                reported = failure;
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    /// Keeps a problem open until the cluster has all that the file names. It changes nothing: by now, an operator can have
    /// deleted objects on purpose.
    pub async fn report_failure(&self, env: &Env, running: &Running) {
        let check = || async {
            let checked = self.check_complete(env, running).await;
            checked.map_err(|failure| format!("{REMEDY} ({failure})"))
        };
        let reporting = match &*running.node.read().await {
            Some(node) => node.report_until("apply setup.file", CHECK_INTERVAL, check),
            None => return,
        };
        reporting.await;
        release_topics(running).await;
    }

    /// Reads the file again, because the remedy is to correct it.
    async fn check_complete(&self, env: &Env, running: &Running) -> Result<(), Failure> {
        let setup = Setup::read(env, &self.file.path)?;
        let access = self.connect(env, running).await?;
        match setup.first_missing(access.services()).await? {
            Some(change) => Err(Failure::other(format!("this change is missing: {change}"))),
            None => Ok(()),
        }
    }

    async fn connect(&self, env: &Env, running: &Running) -> Result<Access, Failure> {
        let SetupFile { listener, principal, .. } = self.file;
        let found = self.config.listeners.iter().zip(running.listeners()).nth(*listener);
        let (settings, bound) = found.ok_or_else(|| Failure::other("the listener is not bound"))?;
        let listener = ClientListener::new(settings, bound);

        let node = NodeHandle::new(&running.node);
        let address = listener.local_address();
        let caller =
            Caller { principal: principal.clone(), address, credential: Credential::Static };
        let options = listener.with_caller(&node, CLIENT_ID, caller);

        let client = Client::connect(env, options.clone()).await?;
        let registry = node.schema_registry(principal.clone(), Ipv4Addr::LOCALHOST.into());

        Ok(Access { client, connection: options.connection, registry })
    }

    async fn try_once(
        &self,
        env: &Env,
        running: &Running,
        earlier: &[&str],
    ) -> Result<StartReport, Failure> {
        let access = self.connect(env, running).await?;
        let report = self.setup.apply_at_start(access.services()).await?;

        let digests: Vec<_> =
            [&*self.digest].iter().chain(earlier).take(DIGESTS_MAX).copied().collect();
        let digest = [(DIGEST_KEY.to_owned(), Some(digests.join(",")))];
        if let Err(error) = settings::alter(&access.client, &Target::Cluster, &digest, false).await
        {
            tracing::warn!(%error, "{DIGEST_KEY} cannot be set; the next start applies the file again");
        }
        Ok(report)
    }
}

async fn release_topics(running: &Running) {
    if let Some(node) = &*running.node.read().await {
        node.release_topics();
    }
}

/// The node's own cluster, with the rights of a super user.
struct Access {
    client: Client,
    connection: ConnectionOptions,
    registry: Registry,
}

impl Access {
    /// A start leaves out connectors.
    fn services(&self) -> Services<'_> {
        let Self { client, connection, registry } = self;
        Services { client, connection, registry: Some(registry), connect: &[] }
    }
}
