//! View: what one user sees of the cluster. It is sampled only while the console is in use.

use std::{
    collections::HashSet,
    sync::{Arc, atomic::AtomicUsize},
    time::Duration,
};

use axum::{Extension, http::StatusCode};
use chronik_admin::tables::ReaderLogin;
use chronik_client::{Client, Topics};
use chronik_env::Env;
use chronik_registry_client::Decoder;
use chronik_security::{Caller, Credential};
use chronik_types::Monotonic;
use parking_lot::Mutex;
use tokio::sync::{Notify, OnceCell, Semaphore, watch};

use crate::{
    ConnectClusters, Options,
    catch_up::CatchUp,
    event_log::EventLog,
    events::Events,
    failure::{ApiError, Result},
    history::{History, Key},
    mirrors::RecentMirrors,
    own_node::{Access, OwnNode},
    sampler::Sampler,
    schemas::Schemas,
    snapshot::{Snapshot, sum},
    summaries::SummaryReader,
    table::Row,
};

/// The shortest time between two snapshots.
const INTERVAL: Duration = Duration::from_secs(3);
/// The pause after a snapshot is at least this multiple of the time that it took.
const SHARE: u32 = 4;
/// Limit of the pause, for snapshots that were delayed by a failed node.
const INTERVAL_MAX: Duration = Duration::from_secs(6);
/// Sampling ends this long after the last request.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// Limit of the time for which a change waits until lists show it.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(2);
/// Limit of the time for which live values wait for the next snapshot. Their requests show that the console is used.
const NEXT_TIMEOUT: Duration = Duration::from_secs(10);
/// Searches in records that run at the same time.
const SEARCHES_MAX: usize = 2;

/// The cluster in the eyes of one user.
pub(crate) struct View {
    env: Env,
    options: Options,
    /// The name of the user who has logged in.
    user: Option<String>,
    /// Replaced with each new token of the user.
    access: watch::Sender<Access>,
    client: OnceCell<Client>,
    /// The same client with other connections, for reading records.
    reading_client: OnceCell<Client>,
    schemas: Option<Schemas>,
    usage: Mutex<Usage>,
    latest: watch::Sender<Latest>,
    pub history: Mutex<History>,
    summaries: tokio::sync::Mutex<SummaryReader>,
    /// The changes of a cluster without event log.
    pub events: Mutex<Events>,
    pub event_log: tokio::sync::Mutex<EventLog>,
    pub catch_up: tokio::sync::Mutex<CatchUp>,
    pub mirrors: RecentMirrors,
    pub searches: Semaphore,
    samples: watch::Sender<Samples>,
    /// Requests the next snapshot early.
    change: Notify,
}

#[derive(Default)]
struct Usage {
    last: Monotonic,
    is_sampled: bool,
}

/// The numbers of snapshots that were begun and ended.
#[derive(Clone, Copy, Default)]
struct Samples {
    begun: u64,
    ended: u64,
}

/// Part of a response that changes only with the next snapshot.
#[derive(Clone)]
pub(crate) struct NextSnapshot(watch::Receiver<Latest>);

impl NextSnapshot {
    pub async fn wait(mut self) {
        let _ = tokio::time::timeout(NEXT_TIMEOUT, self.0.changed()).await;
    }
}

#[derive(Clone)]
enum Latest {
    Waiting,
    Known(Arc<Snapshot>),
    Failed(ApiError),
}

impl View {
    /// A view, which connects when it is used.
    pub fn new(env: &Env, options: Options, access: Access, series: &Arc<AtomicUsize>) -> Self {
        let principal = &access.caller.principal;
        let user = (!principal.is_anonymous()).then(|| principal.name().to_owned());
        let access = watch::Sender::new(access);
        Self {
            env: env.clone(),
            schemas: Schemas::new(env, &options, access.subscribe()),
            options,
            user,
            access,
            client: OnceCell::new(),
            reading_client: OnceCell::new(),
            usage: Mutex::default(),
            latest: watch::Sender::new(Latest::Waiting),
            history: Mutex::new(History::new(Arc::clone(series))),
            summaries: tokio::sync::Mutex::default(),
            events: Mutex::default(),
            event_log: tokio::sync::Mutex::default(),
            catch_up: tokio::sync::Mutex::default(),
            mirrors: RecentMirrors::default(),
            searches: Semaphore::new(SEARCHES_MAX),
            samples: watch::Sender::default(),
            change: Notify::new(),
        }
    }

    pub fn env(&self) -> &Env {
        &self.env
    }

    /// The name of the user who has logged in.
    pub fn user(&self) -> Option<&str> {
        self.user.as_deref()
    }

    /// The login at the catalog of tables for which the user has the credentials.
    pub fn reader_login(&self) -> ReaderLogin {
        let access = self.access.borrow();
        match access.caller.credential {
            Credential::Token { .. } => ReaderLogin::Token,
            _ => ReaderLogin::of_client(&access.client.connection.security),
        }
    }

    /// Uses another token from now on.
    pub fn replace_access(&self, access: Access) {
        let options = access.client.connection.clone();
        self.access.send_replace(access);
        for client in [self.client.get(), self.reading_client.get()].into_iter().flatten() {
            client.replace_options(options.clone());
        }
    }

    /// Findings about the configuration.
    pub fn warnings(&self) -> &[String] {
        &self.options.warnings
    }

    pub fn caller(&self) -> Caller {
        self.access.borrow().caller.clone()
    }

    pub fn connect(&self) -> &ConnectClusters {
        &self.options.connect
    }

    /// The node that serves the console, if there is one.
    pub fn own_node(&self) -> Option<&dyn OwnNode> {
        self.options.own_node.as_deref()
    }

    /// The client of the user, which connects with the first request.
    pub async fn client(&self) -> Result<&Client> {
        if let Some(client) = self.client.get() {
            return Ok(client);
        }

        let mut access = self.access.subscribe();
        let options = access.borrow().client.clone();
        let client = self.client.get_or_try_init(|| Client::connect(&self.env, options)).await?;
        // A token that has arrived meanwhile has found no client to change.
        let present = access.borrow_and_update();
        if present.has_changed() {
            client.replace_options(present.client.connection.clone());
        }
        Ok(client)
    }

    /// A client whose connections are used only to read records.
    pub async fn reading_client(&self) -> Result<&Client> {
        let client = self.client().await?;
        Ok(self.reading_client.get_or_init(async || client.with_own_connections()).await)
    }

    /// The schema registry, as long as the cluster accepts the client of the user.
    pub async fn schemas(&self) -> Result<&Schemas> {
        self.client().await?.metadata(Topics::None).await?;
        self.schemas.as_ref().ok_or_else(|| {
            ApiError::invalid("this console has no schema registry")
                .hint("Start it with `chronik console --registry URL`.")
        })
    }

    /// The decoder for records that the user has read.
    pub fn decoder(&self) -> Option<&Decoder> {
        self.schemas.as_ref().map(|schemas| &schemas.decoder)
    }

    /// The ID of the cluster; empty if it does not respond.
    pub async fn cluster_id(&self) -> String {
        let Ok(client) = self.client().await else { return String::new() };
        let metadata = client.metadata(Topics::None).await;
        metadata.ok().and_then(|metadata| metadata.cluster_id).unwrap_or_default()
    }

    /// Samples the cluster again, because the user has changed it. Waits briefly, so that the next lists show the
    /// change.
    pub async fn changed(&self) {
        let mut samples = self.samples.subscribe();
        let Samples { begun, .. } = *samples.borrow_and_update();
        if self.usage.lock().is_sampled {
            self.change.notify_one();
            let is_newer = |samples: &Samples| samples.ended > begun;
            let _ = tokio::time::timeout(CHANGE_TIMEOUT, samples.wait_for(is_newer)).await;
        }
    }

    /// The last snapshot. Waits for the first one, in which groups and sizes can be unknown.
    pub async fn snapshot(self: &Arc<Self>) -> Result<Arc<Snapshot>> {
        self.snapshot_with(|_| true).await
    }

    /// The last snapshot. Waits until the groups are known, or cannot be read.
    pub async fn snapshot_with_groups(self: &Arc<Self>) -> Result<Arc<Snapshot>> {
        self.snapshot_with(|snapshot| snapshot.has_groups || !snapshot.missing.is_empty()).await
    }

    /// The snapshot after the one that is read next.
    pub fn next_snapshot(&self) -> Extension<NextSnapshot> {
        Extension(NextSnapshot(self.latest.subscribe()))
    }

    async fn snapshot_with(
        self: &Arc<Self>,
        is_sufficient: impl Fn(&Snapshot) -> bool,
    ) -> Result<Arc<Snapshot>> {
        let mut latest = self.latest.subscribe();
        self.use_now();
        let closed = |_| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "the console is stopping");
        let is_ready = |latest: &Latest| match latest {
            Latest::Waiting => false,
            Latest::Known(snapshot) => is_sufficient(snapshot),
            Latest::Failed(_) => true,
        };
        let latest = latest.wait_for(is_ready).await.map_err(closed)?;
        match &*latest {
            Latest::Known(snapshot) => Ok(Arc::clone(snapshot)),
            Latest::Failed(error) => Err(error.clone()),
            Latest::Waiting => Err(ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "no data yet")),
        }
    }

    /// The size of a topic in the last snapshot, if there is one.
    pub fn size_bytes(&self, topic: &str) -> Option<i64> {
        match &*self.latest.borrow() {
            Latest::Known(snapshot) => snapshot.topic(topic)?.totals.total_bytes,
            _ => None,
        }
    }

    /// Starts to sample the cluster if this is not the case.
    fn use_now(self: &Arc<Self>) {
        let mut usage = self.usage.lock();
        usage.last = self.env.clock.monotonic();
        if !usage.is_sampled {
            usage.is_sampled = true;
            self.latest.send_replace(Latest::Waiting);
            tokio::spawn(Arc::clone(self).sample());
        }
    }

    async fn sample(self: Arc<Self>) {
        let mut sampler = None;
        let mut is_changed = false;
        loop {
            let begin = self.env.clock.monotonic();
            self.samples.send_modify(|samples| samples.begun += 1);
            if let Err(error) = self.sample_once(&mut sampler, is_changed).await {
                self.report(error);
            }
            self.samples.send_modify(|samples| samples.ended = samples.begun);
            // An event log without a leader must not delay the snapshots.
            tokio::spawn(Arc::clone(&self).read_summaries());
            let pause = self.env.clock.monotonic().since(begin) * SHARE;
            let pause = pause.clamp(INTERVAL, INTERVAL_MAX);
            is_changed = tokio::time::timeout(pause, self.change.notified()).await.is_ok();
            let mut usage = self.usage.lock();
            if self.env.clock.monotonic().since(usage.last) > IDLE_TIMEOUT {
                usage.is_sampled = false;
                return;
            }
        }
    }

    async fn sample_once(&self, sampler: &mut Option<Sampler>, is_changed: bool) -> Result<()> {
        let sampler = match sampler {
            Some(sampler) => sampler,
            None => {
                let client = self.client().await?.clone();
                sampler.insert(Sampler::new(client, self.options.own_node.clone()))
            }
        };
        let publish = |snapshot: &Snapshot| {
            let snapshot = Arc::new(snapshot.clone());
            if !snapshot.has_event_log() {
                self.events.lock().observe(&snapshot);
            }
            self.latest.send_replace(Latest::Known(snapshot));
        };
        sampler.sample(is_changed, publish).await?;
        if let Latest::Known(now) = &*self.latest.borrow() {
            record(&mut self.history.lock(), now);
        }
        Ok(())
    }

    async fn read_summaries(self: Arc<Self>) {
        let has_log = matches!(&*self.latest.borrow(), Latest::Known(now) if now.has_event_log());
        if has_log
            && let Ok(mut summaries) = self.summaries.try_lock()
            && let Ok(client) = self.reading_client().await
            && summaries.update(client, &self.history).await
        {
            // Live pages show the new values at once.
            self.latest.send_modify(|_| {});
        }
    }

    /// Keeps the last snapshot, which becomes incomplete.
    fn report(&self, error: ApiError) {
        self.latest.send_modify(|latest| match latest {
            Latest::Known(snapshot) => {
                let text = format!(
                    "The values are not current, because the cluster does not respond: {}.",
                    error.text()
                );
                Arc::make_mut(snapshot).missing = vec![text];
            }
            _ => *latest = Latest::Failed(error),
        });
    }
}

/// Adds the values of a snapshot to the history.
fn record(history: &mut History, now: &Snapshot) {
    history.begin(now.time);
    // An idle object has a series only if it was busy before.
    let topics = now.topics.busy().map(|topic| Key::RecordsIn(topic.name().clone()));
    let groups = now.groups.busy().map(|group| Key::Lag(group.id.clone()));
    let keys: HashSet<Key> = history.keys().cloned().chain(topics).chain(groups).collect();
    for key in keys {
        let value = match &key {
            Key::RecordsIn(name) => now.topic(name).and_then(|topic| topic.totals.records_in),
            Key::Lag(id) => now.group(id).and_then(|group| Some(group.total.exact()? as f64)),
            _ => None,
        };
        if let Some(value) = value {
            history.add(key, value);
        }
    }
    // The traffic of a part of the nodes would look like a decrease.
    let traffic = now.traffic.as_ref().filter(|traffic| traffic.missing.is_empty());
    for (key, value) in [
        (Key::AllRecordsIn, now.records_in()),
        (Key::AllRecordsOut, now.groups.total_rate(|group| group.rate)),
        (Key::BytesIn, traffic.and_then(|traffic| traffic.bytes_in)),
        (Key::BytesOut, traffic.and_then(|traffic| traffic.bytes_out)),
        (Key::ProduceP99, traffic.and_then(|traffic| traffic.produce_p99_ms)),
        (Key::Size, sum(now.disks.values().map(|disk| Some(disk.used as f64)))),
        (Key::DiskUsed, now.disk_used_percent()),
    ] {
        if let Some(value) = value {
            history.add(key, value);
        }
    }
    for (node, disk) in &now.disks {
        if let Some(free) = disk.free {
            history.add(Key::Free(*node), free as f64);
        }
    }
}

#[cfg(test)]
mod tests {
    use chronik_admin::lag::Total;
    use chronik_types::Timestamp;

    use super::*;
    use crate::snapshot::GroupState;

    #[test]
    fn series_of_a_group_continues_after_it_has_caught_up() {
        let mut history = History::new(Arc::default());
        let lags = [(0, 0), (10_000, 7), (20_000, 0)].map(|(time, lag)| {
            let total = Total { lag: Some(lag), ..Total::default() };
            let group = GroupState { id: "g".into(), total, ..GroupState::default() };
            let groups = [group].into_iter().collect();
            record(
                &mut history,
                &Snapshot { time: Timestamp(time), groups, ..Snapshot::default() },
            );
            history.last(&Key::Lag("g".into()))
        });
        assert_eq!(lags, [None, Some(7.0), Some(0.0)]);
    }
}
