//! Data of the own node in the types of the console.

use std::{collections::BTreeMap, net::IpAddr};

use axum::http::StatusCode;
use chronik_broker::{ClientReport, Node, QueueReport, TrafficReport};
use chronik_console::{
    Access, ApiError, MetadataEntry, NodeResponse, NodeTraffic, OwnNode, QueueCounts,
    QueuePartition,
    measurements::{ApiLatency, ClientUsage, DiskTimes, Latency, SlowRequest},
};
use chronik_registry::{Request, Response};
use chronik_security::{Caller, Principal, acl::Operation};

use super::clients::ConsoleClients;
use crate::node_client::{NodeHandle, NotRunning};

pub(super) struct NodeData {
    pub node: NodeHandle,
    pub clients: ConsoleClients,
}

impl NodeData {
    async fn read<F>(&self, read: impl FnOnce(&Node) -> F) -> Result<F::Output, ApiError>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        Ok(self.node.run(read).await?)
    }
}

impl From<NotRunning> for ApiError {
    fn from(error: NotRunning) -> Self {
        unavailable(&error.to_string())
    }
}

pub(super) fn unavailable(reason: &str) -> ApiError {
    ApiError::new(StatusCode::SERVICE_UNAVAILABLE, reason)
}

impl OwnNode for NodeData {
    fn access(&self, caller: Caller) -> Access {
        self.clients.with_caller(caller)
    }

    fn latency(&self) -> NodeResponse<'_, Latency> {
        Box::pin(async move { self.read(Node::latency).await.map(latency) })
    }

    fn clients(&self) -> NodeResponse<'_, Vec<ClientUsage>> {
        Box::pin(
            async move { Ok(self.read(Node::clients).await?.into_iter().map(client).collect()) },
        )
    }

    fn traffic(&self) -> NodeResponse<'_, Vec<NodeTraffic>> {
        Box::pin(
            async move { Ok(self.read(Node::traffic).await?.into_iter().map(traffic).collect()) },
        )
    }

    fn queue(&self, group: String) -> NodeResponse<'_, (Vec<QueuePartition>, bool)> {
        Box::pin(async move {
            let (reports, is_complete) = self.read(|node| node.queue(group)).await?;
            Ok((reports.into_iter().map(queue).collect(), is_complete))
        })
    }

    fn call_registry(
        &self,
        principal: Principal,
        address: IpAddr,
        request: Request,
    ) -> NodeResponse<'_, Response> {
        Box::pin(self.read(move |node| {
            let registry = node.schema_registry();
            async move { registry.call(&principal, address, request).await }
        }))
    }

    fn audit_connector(
        &self,
        caller: Caller,
        verb: &'static str,
        object: String,
        is_done: Option<bool>,
    ) -> NodeResponse<'_, ()> {
        let audit = move |node: &Node| {
            node.audit_connector(&caller.principal, caller.address, verb, &object, is_done)
        };
        Box::pin(async move { Ok(self.node.read(audit).await?) })
    }

    fn audit_connect_denial(&self, caller: Caller, operation: Operation) -> NodeResponse<'_, ()> {
        let audit = move |node: &Node| {
            node.audit_connect_denial(&caller.principal, caller.address, operation)
        };
        Box::pin(async move { Ok(self.node.read(audit).await?) })
    }

    fn metadata_entries(&self, end: i64) -> NodeResponse<'_, Vec<MetadataEntry>> {
        Box::pin(async move {
            let entries = self.read(|node| node.metadata_entries(end)).await?;
            let entries = entries.map_err(|error| {
                unavailable(&format!("the metadata log cannot be read: {error}"))
            })?;
            let entry = |chronik_broker::MetadataEntry { offset, time, changes, authors }| {
                MetadataEntry { offset, time, changes, authors }
            };
            Ok(entries.into_iter().map(entry).collect())
        })
    }
}

fn latency((latency, missing): (chronik_broker::Latency, Vec<i32>)) -> Latency {
    let apis = latency.apis.into_iter().map(|api| ApiLatency {
        phases: mean(api.phases, api.requests),
        api: api.api,
        requests: api.requests,
    });
    let slowest = latency.slowest.into_iter().map(|request| SlowRequest {
        time: request.time,
        node: request.node,
        api: request.api,
        client_id: request.client_id,
        topic: request.topic,
        phases: request.phases.into_iter().collect(),
    });
    let disks = latency.disks.into_iter().map(|disk| DiskTimes {
        node: disk.node,
        sync: disk.sync_ms,
        sync_p99: disk.sync_p99_ms,
        write_p99: disk.write_p99_ms,
        needs_journal_volume: disk.needs_journal_volume,
    });
    Latency {
        apis: apis.collect(),
        slowest: slowest.collect(),
        disks: disks.collect(),
        missing,
        store_replication_nodes: latency.store_replication_nodes,
    }
}

fn traffic(report: TrafficReport) -> NodeTraffic {
    let TrafficReport { node, seconds, produced_bytes, fetched_bytes, produce_micros } = report;
    NodeTraffic { node, seconds, produced_bytes, fetched_bytes, produce_micros }
}

fn queue(report: QueueReport) -> QueuePartition {
    let QueueReport { topic, partition, waiting, is_window_full, dead_letter_error, .. } = report;
    let [in_flight, retried, dead] =
        [report.in_flight, report.retried, report.dead].map(|count| i64::try_from(count).ok());
    let records = QueueCounts { waiting, in_flight, retried, dead };
    QueuePartition { topic, partition, records, is_window_full, dead_letter_error }
}

fn mean(phases: Vec<(String, f64)>, requests: u64) -> BTreeMap<String, f64> {
    phases.into_iter().map(|(phase, total)| (phase, total / requests as f64)).collect()
}

fn client(ClientReport { node, name, connections, seconds, usage }: ClientReport) -> ClientUsage {
    // The first requests of a client are not a rate yet.
    let rate = |total: u64| total as f64 / seconds.max(1.0);
    let per_fetch =
        |total: f64| (usage.late_fetches > 0).then(|| total / usage.late_fetches as f64);
    ClientUsage {
        node,
        client_id: name.as_ref().map(|name| name.client_id.clone()),
        principal: name.as_ref().map(|name| name.principal.clone()),
        host: name.as_ref().map(|name| name.host.clone()),
        software: name.and_then(|name| name.software),
        connections,
        request_rate: rate(usage.requests),
        received_rate: rate(usage.received_bytes),
        sent_rate: rate(usage.sent_bytes),
        segment_rate: rate(usage.segment_bytes),
        errors: usage.errors,
        throttled: (rate(usage.throttled_ms) / 1_000.0).min(1.0),
        fetch_pause_ms: per_fetch(usage.pause_ms),
        fetch_response_ms: per_fetch(usage.response_ms),
    }
}
