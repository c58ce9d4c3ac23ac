//! Access control entries of both clusters. Those of the target stay while the source does not list its own.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_protocol::messages::{
    AclCreation, CreateAclsRequest, DeleteAclsFilter, DeleteAclsRequest, DescribeAclsRequest,
};
use tokio::time::sleep;

use super::{Mirror, REQUEST_TIMEOUT, RETRY};
use crate::simulation::cluster::Cluster;
use crate::simulation::history::NodeId;
use crate::simulation::trace;
use crate::simulation::workload::{note, pause, setup};

const CALL: (i16, Duration) = (3, REQUEST_TIMEOUT);
/// Longer than the time between two listings of the mirror.
const DENIAL: Duration = Duration::from_secs(11);

/// Codes of the protocol.
const ANY: i8 = 1;
const CLUSTER: i8 = 4;
const LITERAL: i8 = 3;
const ALL: i8 = 2;
const DESCRIBE: i8 = 8;
const DENY: i8 = 2;
const ALLOW: i8 = 3;

/// Creates an entry in each cluster.
pub async fn create(mirror: &Mirror, rng: &Rng) {
    for (stage, principal) in [(&mirror.source, "User:*"), (&mirror.target, "User:local")] {
        let mut cluster = stage.client(rng, principal);
        while !add(&mut cluster, principal, ALL, ALLOW).await {
            setup::wait("the ACLs").await;
        }
    }
}

/// Creates an entry for the cluster resource. Returns whether this has succeeded.
async fn add(cluster: &mut Cluster, principal: &str, operation: i8, permission_type: i8) -> bool {
    let creation = AclCreation {
        resource_type: CLUSTER,
        resource_name: "kafka-cluster".into(),
        resource_pattern_type: LITERAL,
        principal: principal.into(),
        host: "*".into(),
        operation,
        permission_type,
    };
    let node = cluster.any_node();
    let request = CreateAclsRequest { creations: vec![creation] };
    cluster.ask(node, CALL, &request, |it| it.results[0].error_code).await == Some(0)
}

/// Takes the right to list entries from all clients of the source, for a while.
pub async fn deny_listing(mirror: Rc<Mirror>, rng: Rng) {
    let Some(at) = mirror.plan.denial_at else { return };
    let mut cluster = mirror.source.client(&rng, "denial");
    sleep(at).await;
    while !add(&mut cluster, "User:*", DESCRIBE, DENY).await {
        sleep(RETRY).await;
    }
    note("denial", "begins");
    sleep(DENIAL).await;
    let filter = DeleteAclsFilter {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: DENY,
    };
    let request = DeleteAclsRequest { filters: vec![filter] };
    loop {
        let node = cluster.any_node();
        if cluster.ask(node, CALL, &request, |it| it.filter_results[0].error_code).await == Some(0)
        {
            return note("denial", "ends");
        }
        sleep(RETRY).await;
    }
}

/// Checks that no entry that allows something disappears from a node of the target while its connection lasts.
pub async fn watch(mirror: Rc<Mirror>, rng: Rng) {
    let mut cluster = mirror.target.client(&rng, "acls");
    let mut listed: BTreeMap<NodeId, BTreeSet<String>> = BTreeMap::new();
    let request = DescribeAclsRequest {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ALLOW,
    };
    loop {
        pause(&rng, Duration::from_millis(500)).await;
        let node = cluster.any_node();
        let before = listed.remove(&node).unwrap_or_default();
        let principals = cluster.ask(node, CALL, &request, |it| {
            let entries = it.resources.iter().flat_map(|resource| &resource.acls);
            let principals: BTreeSet<_> =
                entries.map(|entry| entry.principal.to_string()).collect();
            (it.error_code == 0).then_some(principals)
        });
        let Some(principals) = principals.await.flatten() else { continue };
        if let Some(missing) = before.difference(&principals).next() {
            trace::violation(format_args!("node {node} has lost the ACL of {missing}"));
        }
        if principals.len() > before.len().max(1) {
            trace::count("acls_copied");
        }
        listed.insert(node, principals);
    }
}
