//! `access.recovery.enable`: the way back into a cluster for the owner of one node.
//!
//! The node asks the controller with its own credentials, so the other nodes need no change.
//!
//! **Invariant:** a forgotten key does not bring back a replaced password, because a mark lets it apply only once.

use std::sync::Arc;
use std::time::Duration;

use chronik_config::ConnectionLimits;
use chronik_config_keys::broker_key;
use chronik_controller::{
    AlterScramCredentials, ConfigChange, IncrementalAlterConfigs, Request, ResourceName, Response,
};
use chronik_core::audit::Outcome;
use chronik_core::controller::scram_changes;
use chronik_metadata::{ConfigResource, MetadataImage};
use chronik_types::Backoff;

use crate::node::start::primary_dir;
use crate::request::audit;
use crate::{Broker, Node};

const TIMEOUT: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_secs(1);
/// Kafka's number of the operation that deletes a value.
const DELETE: i8 = 1;
/// Also the user in the audit log.
const KEY: &str = "access.recovery.enable";
/// The mark in the primary directory. A start without the key removes it.
const MARK: &str = "access-recovered";

impl Node {
    /// If it `is_enabled`, sets the passwords of `bootstrap.scram.credentials`, and removes the stored limits of
    /// connections. It repeats until the controller has stored both.
    pub fn recover_access(&self, is_enabled: bool) -> impl Future<Output = ()> + Send + use<> {
        let broker = Arc::clone(&self.broker);
        let mark = primary_dir(&broker.options).join(MARK);
        let disk = Arc::clone(&broker.env.disk);

        async move {
            let changed = match (is_enabled, disk.exists(&mark)) {
                (false, false) => Ok(()),
                (false, true) => chronik_env::blocking(move || disk.remove_file(&mark)).await,
                (true, true) => {
                    let mark = mark.display();
                    tracing::warn!(
                        "{KEY} has applied before; to repeat it, remove {mark}, and restart the node"
                    );
                    Ok(())
                }
                (true, false) => {
                    let mut retry =
                        broker.core.retry("recover the access", Backoff::new(PAUSE, PAUSE));
                    while let Err(reason) = recover(&broker).await {
                        retry.failed(reason).await;
                    }

                    let marked =
                        chronik_env::blocking(move || disk.write_atomically(&mark, &[])).await;
                    tracing::warn!(
                        "the passwords of bootstrap.scram.credentials are set, and the stored limits of connections \
                         are removed; remove {KEY}"
                    );
                    marked
                }
            };
            if let Err(error) = changed {
                tracing::error!(%error, "cannot change the file {MARK} in the primary directory");
            }
        }
    }
}

async fn recover(broker: &Broker) -> Result<(), String> {
    // One request cannot change two passwords of a user.
    for change in scram_changes(&broker.env, &broker.options.bootstrap_users) {
        let unknown_user_key = broker.env.rng.bytes::<32>().to_vec();
        let request = AlterScramCredentials { changes: vec![change], unknown_user_key };
        send(broker, Request::AlterScramCredentials(request)).await?;
    }

    let resources = removals_of_limits(&broker.image());
    if resources.is_empty() {
        return Ok(());
    }
    let request = IncrementalAlterConfigs { resources, validate_only: false };
    send(broker, Request::IncrementalAlterConfigs(request)).await
}

fn removals_of_limits(image: &MetadataImage) -> Vec<(ResourceName, Vec<ConfigChange>)> {
    let is_limit = |name: &&String| {
        broker_key(name).is_some_and(|key| ConnectionLimits::KEYS.contains(&key.name))
    };
    let removal =
        |name: &String| ConfigChange { name: name.clone(), operation: DELETE, value: None };

    let mut resources = Vec::new();
    for (resource, values) in image.configured_resources() {
        let is_of_brokers =
            matches!(resource, ConfigResource::Broker(_) | ConfigResource::DefaultBroker);
        let removals = Vec::from_iter(values.keys().filter(is_limit).map(removal));
        if is_of_brokers && !removals.is_empty() {
            let name =
                ResourceName { resource_type: resource.wire_type(), name: resource.wire_name() };
            resources.push((name, removals));
        }
    }
    resources
}

async fn send(broker: &Broker, request: Request) -> Result<(), String> {
    let change = audit::describe(&request, &broker.image());
    let response = broker.controller.send(request, broker.after(TIMEOUT)).await;

    let refusal = match response.map_err(|error| error.to_string())? {
        Response::AlterScramCredentials(results) => {
            results.into_iter().find_map(|(_, result)| result.err())
        }
        Response::IncrementalAlterConfigs(results) => {
            results.into_iter().find_map(|one| one.result.err())
        }
        _ => return Err("unexpected response".to_owned()),
    };
    if let Some(refusal) = refusal {
        return Err(refusal.to_string());
    }

    if let Some(change) = change {
        broker.audit_change(KEY, std::net::Ipv4Addr::LOCALHOST.into(), &change, Outcome::Done);
    }
    Ok(())
}
