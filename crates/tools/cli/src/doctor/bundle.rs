//! `chronik doctor --bundle`: the state of a cluster in one archive, for a bug report.
//!
//! **Invariant:** it reads no topic except the event log, and neither the settings of this client nor the users of the
//! cluster.

use std::{
    collections::{BTreeMap, VecDeque},
    path::{Path, PathBuf},
};

use chronik_admin::{
    events::{self, Event, EventReader},
    lookup::Unchecked,
    problems,
    settings::{self, Setting, Target},
    status, versions,
};
use chronik_client::{Client, Partition, Position, Topic, Topics};
use chronik_env::stream;
use chronik_types::Timestamp;
use serde::Serialize;
use serde_json::{Value, json};

use super::{Finding, archive};
use crate::{
    cluster::show,
    context::Context,
    failure::{Failure, Result},
};

const EVENTS_MS: i64 = 24 * 60 * 60_000;
const EVENTS_MAX: usize = 10_000;

/// Brokers hide the secrets that they know. These parts of keys also cover those of plugins.
const SECRET_WORDS: [&str; 7] =
    ["password", "secret", "jaas", "credential", "token", "key", "users"];
const HIDDEN: &str = "(hidden)";

/// The file for the archive. It must not exist yet, unless it is a pipe.
pub(super) fn path(context: &Context, chosen: Option<&Path>) -> Result<PathBuf> {
    let default = || format!("chronik-bundle-{}.tar.gz", context.now().0 / 1_000).into();
    let path = Path::new(".").join(chosen.map_or_else(default, Path::to_path_buf));
    match context.env.disk.exists(&path) && !stream::is_stream(&path) {
        true => Err(Failure::usage(format!("{} exists", path.display())).help("Name a new file.")),
        false => Ok(path),
    }
}

/// The files so far, and the reasons for the missing ones.
#[derive(Default)]
struct Files {
    files: Vec<(String, Vec<u8>)>,
    missing: BTreeMap<String, String>,
}

impl Files {
    fn add(&mut self, name: &str, content: Result<impl Serialize, chronik_client::Error>) {
        let content = content.map_err(|error| error.to_string());
        let json = |content| serde_json::to_vec_pretty(&content).map_err(|error| error.to_string());
        match content.and_then(json) {
            Ok(bytes) => self.files.push((format!("chronik-bundle/{name}.json"), bytes)),
            Err(reason) => drop(self.missing.insert(name.to_owned(), reason)),
        }
    }
}

/// Writes what can be read. During an outage, that is not everything.
pub(super) async fn write(
    context: &Context,
    client: Option<&Client>,
    findings: &[Finding],
    path: &Path,
) -> Result<()> {
    let mut files = Files::default();
    let mut unchecked = Unchecked::default();

    let now = context.now();
    files.add("doctor", Ok(findings));
    if let Some(client) = client {
        files.add("problems", problems::read(client, &mut unchecked).await);
        files.add("versions", versions::read(client).await);
        let status = status::read(client).await.map(|(status, _)| status);
        let nodes = status.iter().flat_map(|status| &status.nodes);
        for node in nodes.filter(|node| node.broker && node.is_active()) {
            let described = settings::describe_one(client, &Target::Broker(node.id)).await;
            files.add(&format!("settings-{}", node.id), described.map(|all| without_secrets(&all)));
        }
        files.add("status", status.map(|status| show::json(&status)));
        files.add("topics", topics(client, &mut unchecked).await);
        files.add("events", last_events(client, now).await);
    }

    let missing = files.missing.clone();
    let about = json!({ "version": env!("CARGO_PKG_VERSION"), "time_ms": now.0, "missing": missing, "unchecked": unchecked });
    files.add("bundle", Ok(about));
    let bytes = archive::tar_gz(&files.files, now.0 / 1_000)?;
    let written = stream::write(path, &bytes);
    written.map_err(|error| Failure::other(format!("cannot write {}: {error}", path.display())))?;

    for (name, reason) in &missing {
        context.output.note(&format!("The archive lacks {name}.json: {reason}"));
    }
    context.output.unchecked(&unchecked);
    context.output.note(&format!(
        "Wrote {}. It contains names of hosts, topics, groups and users, but no secrets or \
         records.",
        path.display()
    ));
    Ok(())
}

/// The settings that do not have their default.
fn without_secrets(settings: &[Setting]) -> BTreeMap<String, String> {
    let shown = |setting: &Setting| {
        let is_secret = SECRET_WORDS.iter().any(|word| setting.key.contains(word));
        // A URL can contain a password or a token.
        let has_login = |value: &&str| value.contains("://") && value.contains(['@', '?']);
        let value = setting.value.as_deref().filter(|value| !is_secret && !has_login(value));
        (setting.key.clone(), value.unwrap_or(HIDDEN).to_owned())
    };
    settings.iter().filter(|setting| setting.source != "default").map(shown).collect()
}

async fn topics(
    client: &Client,
    unchecked: &mut Unchecked,
) -> Result<Vec<Value>, chronik_client::Error> {
    let partition = |partition: &Partition| {
        json!({
            "partition": partition.index,
            "leader": partition.leader,
            "replicas": partition.replicas,
            "isr": partition.in_sync,
        })
    };

    let topics = client.metadata(Topics::All).await?.topics;
    let names: Vec<&str> = topics.iter().map(|topic| &*topic.name).collect();
    let mut settings =
        settings::of_topics(client, &names, None, "the settings of topics", unchecked).await?;

    let describe = |topic: &Topic| {
        let own = settings.remove(&*topic.name).map(|mut all| {
            all.retain(Setting::is_own);
            without_secrets(&all)
        });
        let partitions: Vec<_> = topic.partitions.iter().map(partition).collect();
        json!({ "topic": &*topic.name, "settings": own, "partitions": partitions })
    };
    Ok(topics.iter().map(describe).collect())
}

async fn last_events(
    client: &Client,
    now: Timestamp,
) -> Result<VecDeque<Event>, chronik_client::Error> {
    let mut last = VecDeque::new();
    let since = Position::Time(Timestamp(now.0.saturating_sub(EVENTS_MS)));
    let Some(range) = events::find(client, since).await? else { return Ok(last) };
    let mut reader = EventReader::new(&client.with_own_connections(), range);
    while let Some(events) = reader.next().await? {
        last.extend(events);
        last.drain(..last.len().saturating_sub(EVENTS_MAX));
    }
    Ok(last)
}
