//! The rights that each request requires: every API, as users with different entries.
//!
//! For each operation on each type of resource, one user has only this right, and another one has all rights except
//! this one. One step has all responses of a user: their errors, and the objects that they contain.

use std::fmt::Debug;

use chronik_protocol::api::{ApiKey, SUPPORTED_APIS};
use chronik_protocol::codec::Request;
use chronik_protocol::messages::*;
use chronik_types::Uuid;

use super::ordinary::{self, Facts, Visitor};
use super::{ordinary_groups, setup, transactions};
use crate::session::{Awaited, Failure, Session};

/// APIs without rights, and one that needs a preparation.
const EXCLUDED: [ApiKey; 4] =
    [ApiKey::SaslHandshake, ApiKey::SaslAuthenticate, ApiKey::ApiVersions, ApiKey::DeleteTopics];
/// The number of users who send several versions of each request.
const ALL_VERSIONS: usize = 2;
const ADMIN: &str = "admin";
const LITERAL: i8 = 3;
const PREFIXED: i8 = 4;
const DENY: i8 = 2;
const ALLOW: i8 = 3;
const ALL: i8 = 2;
/// All resources of a type.
const ANY: (&str, i8) = ("*", LITERAL);

/// A type of resource.
struct Kind {
    name: &'static str,
    code: i8,
    /// The resources that the requests use, and how the entries name them.
    resources: &'static [(&'static str, i8)],
    operations: &'static [(&'static str, i8)],
}

const KINDS: [Kind; 4] = [
    Kind {
        name: "topic",
        code: 2,
        resources: &[
            ("ordinary", LITERAL),
            ("absent", LITERAL),
            ("doomed", LITERAL),
            ("created", PREFIXED),
            (ordinary_groups::TOPIC, LITERAL),
        ],
        operations: &[
            ("read", 3),
            ("write", 4),
            ("create", 5),
            ("delete", 6),
            ("alter", 7),
            ("describe", 8),
            ("describe-configs", 10),
            ("alter-configs", 11),
        ],
    },
    Kind {
        name: "group",
        code: 3,
        resources: &[
            ("ordinary-group", LITERAL),
            ("ordinary-members", LITERAL),
            ("no-such-group", LITERAL),
            (ordinary_groups::LIVE, PREFIXED),
        ],
        operations: &[
            ("read", 3),
            ("delete", 6),
            ("describe", 8),
            ("describe-configs", 10),
            ("alter-configs", 11),
        ],
    },
    Kind {
        name: "cluster",
        code: 4,
        resources: &[("kafka-cluster", LITERAL)],
        operations: &[
            ("create", 5),
            ("alter", 7),
            ("describe", 8),
            ("cluster-action", 9),
            ("describe-configs", 10),
            ("alter-configs", 11),
            ("idempotent-write", 12),
        ],
    },
    Kind {
        name: "transactional-id",
        code: 5,
        resources: &[("ordinary-producer", LITERAL), ("ordinary", LITERAL)],
        operations: &[("write", 4), ("describe", 8), ("two-phase-commit", 15)],
    },
];

/// A user: a description for the step, and the entries.
struct User {
    label: String,
    entries: Vec<AclCreation<'static>>,
}

fn entry(
    kind: i8,
    (name, pattern): (&'static str, i8),
    host: &'static str,
    operation: i8,
    permission: i8,
) -> AclCreation<'static> {
    AclCreation {
        resource_type: kind,
        resource_name: name.into(),
        resource_pattern_type: pattern,
        host: host.into(),
        operation,
        permission_type: permission,
        ..Default::default()
    }
}

/// Entries for all operations on all types of resources with this name. The cluster has its own name.
fn everything(
    resource: (&'static str, i8),
    host: &'static str,
    permission: i8,
) -> Vec<AclCreation<'static>> {
    let entries = KINDS.iter().filter_map(|kind| {
        let resource = match kind.name {
            "cluster" if resource == ANY => ("kafka-cluster", LITERAL),
            "cluster" => return None,
            _ => resource,
        };
        Some(entry(kind.code, resource, host, ALL, permission))
    });
    entries.collect()
}

fn users() -> Vec<User> {
    let user = |label: &str, entries| User { label: label.to_owned(), entries };
    let mut users = vec![
        user("no entries", Vec::new()),
        user("all", everything(ANY, "*", ALLOW)),
        user("all by prefix", everything(("ordinary", PREFIXED), "*", ALLOW)),
        user("all by the prefix *", everything(("*", PREFIXED), "*", ALLOW)),
        user("all from another host", everything(ANY, "10.0.0.1", ALLOW)),
        user(
            "all, but none from this host",
            [everything(ANY, "*", ALLOW), everything(ANY, "127.0.0.1", DENY)].concat(),
        ),
        user(
            "all, but none by prefix",
            [everything(ANY, "*", ALLOW), everything(("ordinary", PREFIXED), "*", DENY)].concat(),
        ),
    ];
    for kind in &KINDS {
        for (name, operation) in kind.operations {
            let entries = |permission| {
                let resources = kind.resources.iter();
                resources.map(move |&of| entry(kind.code, of, "*", *operation, permission))
            };
            users.push(user(&format!("only {name} {}", kind.name), entries(ALLOW).collect()));
            let denied = everything(ANY, "*", ALLOW).into_iter().chain(entries(DENY));
            users.push(user(&format!("all except {name} {}", kind.name), denied.collect()));
        }
    }
    users
}

/// The name of a user as the broker knows it.
fn login(number: usize) -> String {
    format!("u{number}")
}

/// Replaces the entries of earlier scenarios by these, and waits until the broker uses them.
fn grant(s: &mut Session, users: &[User]) -> Result<(), Failure> {
    let all = DeleteAclsFilter {
        resource_type_filter: 1,
        resource_name_filter: None,
        pattern_type_filter: 1,
        principal_filter: None,
        host_filter: None,
        operation: 1,
        permission_type: 1,
    };
    s.prepare(3, &DeleteAclsRequest { filters: vec![all] })?;
    let creations: Vec<_> = users
        .iter()
        .enumerate()
        .flat_map(|(number, user)| {
            let principal = format!("User:{}", login(number));
            user.entries.iter().map(move |entry| {
                let principal = principal.clone().into();
                AclCreation { principal, ..entry.clone() }
            })
        })
        .collect();
    let count = creations.len();
    let reply = s.prepare(3, &CreateAclsRequest { creations })?;
    let response = reply.read::<CreateAclsRequest<'_>>()?;
    if let Some(failed) = response.results.iter().find(|result| result.error_code != 0) {
        return Err(Failure::Preparation(format!("an entry was rejected: {failed:?}")));
    }
    let all = DescribeAclsRequest {
        resource_type_filter: 1,
        resource_name_filter: None,
        pattern_type_filter: 1,
        principal_filter: None,
        host_filter: None,
        operation: 1,
        permission_type: 1,
    };
    setup::until(s, "all entries are known", |s| {
        let reply = s.prepare(3, &all)?;
        let response = reply.read::<DescribeAclsRequest<'_>>()?;
        Ok(response.resources.iter().map(|resource| resource.acls.len()).sum::<usize>() == count)
    })
}

/// Sends requests as one user and collects the fields of the responses.
struct Responses<'s> {
    session: &'s mut Session,
    case: &'static str,
    /// Requests are sent without waiting for the previous response.
    awaited: Vec<(String, Awaited)>,
    fields: Vec<(String, String)>,
}

/// Fields that depend on the rights of the client. A response without them is compared with the other scenarios.
const COMPARED: &[&str] = &[
    "error_code",
    "outcome",
    "authorized_operations",
    ".name",
    ".topic",
    ".topic_name",
    ".topic_id",
    ".group_id",
    ".transactional_id",
];

impl Responses<'_> {
    fn receive(&mut self) -> Result<(), Failure> {
        for (label, awaited) in std::mem::take(&mut self.awaited) {
            let fields = self.session.fields_of(&awaited)?;
            self.add(&label, fields);
        }
        Ok(())
    }

    fn add(&mut self, label: &str, fields: Vec<(String, String)>) {
        let compared = |path: &str| COMPARED.iter().any(|field| path.ends_with(field));
        let fields = fields.into_iter().filter(|(path, _)| compared(path));
        self.fields.extend(fields.map(|(path, value)| (format!("{label}: {path}"), value)));
    }
}

impl Visitor for Responses<'_> {
    fn visit<'q, M>(&mut self, version: i16, request: M) -> Result<(), Failure>
    where
        M: Request<'q>,
        for<'r> M::Response<'r>: Debug,
    {
        let awaited = self.session.submit(version, &request)?;
        self.awaited.push((format!("{} v{version}{}", M::KEY.name(), self.case), awaited));
        Ok(())
    }
}

/// Entries that are not valid.
pub fn entries(s: &mut Session) -> Result<(), Failure> {
    s.log_in(ADMIN);
    let (topic, cluster) = (2, 4);
    let valid = || AclCreation {
        principal: "User:unused".into(),
        ..entry(topic, ("entries", LITERAL), "*", ALL, ALLOW)
    };
    for (label, creation) in [
        ("valid", valid()),
        (
            "the cluster *",
            AclCreation { resource_type: cluster, resource_name: "*".into(), ..valid() },
        ),
        ("another cluster", AclCreation { resource_type: cluster, ..valid() }),
        ("an empty name", AclCreation { resource_name: "".into(), ..valid() }),
        ("a principal without type", AclCreation { principal: "unused".into(), ..valid() }),
        ("an empty principal", AclCreation { principal: "".into(), ..valid() }),
        ("a group as principal", AclCreation { principal: "Group:a".into(), ..valid() }),
        ("a host name", AclCreation { host: "localhost".into(), ..valid() }),
        ("an empty host", AclCreation { host: "".into(), ..valid() }),
        ("any operation", AclCreation { operation: 1, ..valid() }),
        ("an unknown operation", AclCreation { operation: 99, ..valid() }),
        ("an operation of another type", AclCreation { operation: 12, ..valid() }),
        ("any permission", AclCreation { permission_type: 1, ..valid() }),
        ("any resource type", AclCreation { resource_type: 1, ..valid() }),
        ("the pattern MATCH", AclCreation { resource_pattern_type: 2, ..valid() }),
    ] {
        s.call(label, 3, &CreateAclsRequest { creations: vec![creation] })?;
    }
    let filter = |pattern| DeleteAclsFilter {
        resource_type_filter: 1,
        resource_name_filter: Some("entries".into()),
        pattern_type_filter: pattern,
        principal_filter: Some("Group:a".into()),
        host_filter: None,
        operation: 1,
        permission_type: 1,
    };
    // By MATCH, by any pattern, and by an unknown one.
    let filters = vec![filter(2), filter(1), filter(99)];
    s.call("deletion", 3, &DeleteAclsRequest { filters })?;
    Ok(())
}

pub fn rights(s: &mut Session) -> Result<(), Failure> {
    s.log_in(ADMIN);
    let facts = ordinary::prepare(s)?;
    let live_topic = ordinary_groups::create_groups(s)?;
    let users = users();
    grant(s, &users)?;
    let mut doomed = None;
    for (number, user) in users.iter().enumerate() {
        s.log_in(&login(number));
        let mut responses =
            Responses { session: s, case: "", awaited: Vec::new(), fields: Vec::new() };
        // The form of the errors depends on the version, but not on the reason.
        let all_versions = number < ALL_VERSIONS;
        for (key, _) in SUPPORTED_APIS.iter().filter(|(key, _)| !EXCLUDED.contains(key)) {
            let versions = setup::ends(*key);
            let skipped = if all_versions { 0 } else { versions.len() - 1 };
            for version in versions.into_iter().skip(skipped) {
                responses.case = "";
                ordinary::visit(*key, version, &facts, &mut responses)?;
                // Metadata would create the topic.
                if *key != ApiKey::Metadata && (all_versions || user.label.ends_with(" topic")) {
                    responses.case = " (absent)";
                    let absent = Facts { name: "absent", topic: Uuid([7; 16]) };
                    ordinary::visit(*key, version, &absent, &mut responses)?;
                }
            }
        }
        special(number, &facts, &mut responses)?;
        responses.case = " (with members)";
        ordinary_groups::visit_groups(&mut responses)?;
        // A share session has one request in flight.
        for epoch in [0, 1, -1] {
            ordinary_groups::visit_session(live_topic, epoch, &mut responses)?;
            responses.receive()?;
        }
        // Whether Kafka lists a partition without records and without an error depends on time.
        responses.fields.retain(|(path, value)| {
            !path.starts_with("ShareFetch v1 (with members): responses")
                || value.contains("AUTHORIZATION")
        });
        deletions(&login(number), &mut doomed, &mut responses)?;
        let fields = responses.fields;
        s.record_fields(&user.label, fields);
    }
    Ok(())
}

/// Requests whose rights depend on their content.
fn special(number: usize, facts: &Facts, to: &mut Responses<'_>) -> Result<(), Failure> {
    to.case = " (creates)";
    let name = format!("created-by-u{number}");
    to.visit(12, setup::metadata_of(&name, true))?;
    to.case = " (by ID)";
    for topic_id in [facts.topic, Uuid([7; 16])] {
        let topic = MetadataRequestTopic { topic_id, name: None };
        to.visit(12, MetadataRequest { topics: Some(vec![topic]), ..Default::default() })?;
    }
    to.case = " (operations)";
    to.visit(
        10,
        MetadataRequest {
            include_cluster_authorized_operations: true,
            include_topic_authorized_operations: true,
            ..setup::metadata_of(facts.name, false)
        },
    )?;
    to.visit(
        5,
        DescribeGroupsRequest {
            groups: vec!["ordinary-group".into()],
            include_authorized_operations: true,
        },
    )?;
    to.visit(
        1,
        DescribeClusterRequest {
            include_cluster_authorized_operations: true,
            ..Default::default()
        },
    )?;
    to.case = " (transactional)";
    for version in setup::ends(ApiKey::InitProducerId) {
        to.visit(version, transactions::init("ordinary-producer", 60_000))?;
    }
    let keys = vec!["ordinary-producer".into()];
    to.visit(
        4,
        FindCoordinatorRequest { key_type: 1, coordinator_keys: keys, ..Default::default() },
    )?;
    to.case = " (as replica)";
    let partition = FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() };
    let topics = vec![FetchTopic {
        topic: facts.name.into(),
        partitions: vec![partition],
        ..Default::default()
    }];
    to.visit(
        11,
        FetchRequest {
            replica_id: 1,
            max_wait_ms: 100,
            session_epoch: -1,
            topics,
            ..Default::default()
        },
    )?;
    configurations(to)
}

/// The configurations of a broker and of a group.
fn configurations(to: &mut Responses<'_>) -> Result<(), Failure> {
    for (case, resource_type, resource_name, key) in [
        (" (broker)", 4, "1", "log.cleaner.threads"),
        (" (group)", 32, "ordinary-group", "consumer.session.timeout.ms"),
    ] {
        to.case = case;
        let resource = DescribeConfigsResource {
            resource_type,
            resource_name: resource_name.into(),
            // The rights do not depend on the keys, which differ.
            configuration_keys: Some(vec!["unknown".into()]),
        };
        to.visit(4, DescribeConfigsRequest { resources: vec![resource], ..Default::default() })?;
        let config = IncrementalAlterConfigsAlterableConfig {
            name: key.into(),
            config_operation: 1,
            value: None,
        };
        let resource = IncrementalAlterConfigsResource {
            resource_type,
            resource_name: resource_name.into(),
            configs: vec![config],
        };
        to.visit(
            1,
            IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: true },
        )?;
    }
    Ok(())
}

/// Deletes a topic by name and by ID. It is created again when a user was allowed to delete it.
fn deletions(user: &str, doomed: &mut Option<Uuid>, to: &mut Responses<'_>) -> Result<(), Failure> {
    for by_id in [false, true] {
        let id = match *doomed {
            Some(id) => id,
            None => {
                to.session.log_in(ADMIN);
                setup::await_no_topic(to.session, "doomed")?;
                let id = setup::topic(to.session, "doomed", 1, &[])?;
                to.session.log_in(user);
                *doomed.insert(id)
            }
        };
        let topic = match by_id {
            true => DeleteTopicState { name: None, topic_id: id },
            false => DeleteTopicState { name: Some("doomed".into()), topic_id: Uuid::ZERO },
        };
        let request =
            DeleteTopicsRequest { topics: vec![topic], timeout_ms: 5000, ..Default::default() };
        let awaited = to.session.submit(6, &request)?;
        let fields = to.session.fields_of(&awaited)?;
        if fields.iter().any(|(path, code)| path.ends_with("error_code") && code == "0 NONE") {
            *doomed = None;
        }
        to.add(if by_id { "DeleteTopics v6 (by ID)" } else { "DeleteTopics v6" }, fields);
    }
    Ok(())
}
