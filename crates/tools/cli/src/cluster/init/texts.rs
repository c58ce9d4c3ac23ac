//! The settings and the files that are the same for each machine.

use chronik_env::Env;

use super::machines::{CLIENT_PORT, CONTROLLER_PORT, Machine, Node, Settings};
use crate::failure::{Failure, Result};

pub(super) const BUCKET: &str = "remote.log.storage.url";
pub(super) const INSTALL_SCRIPT: &str = include_str!("install.sh");
pub(super) const SETUP: &str = "\
# The nodes apply this file once. Prometheus needs the entry for the series with names.
acls:
  - { user: prometheus, operations: [describe], resource: cluster }
";

const ADMIN_PORT: u16 = 9644;
const REGISTRY_PORT: u16 = 8081;

/// Random texts that need no escaping in any file.
pub(super) struct Secrets {
    cluster: String,
    /// The passwords of the two users.
    admin: String,
    pub prometheus: String,
}

impl Secrets {
    pub fn generate(env: &Env) -> Self {
        let secret = || hex::encode(env.rng.bytes::<24>());
        Self { cluster: secret(), admin: secret(), prometheus: secret() }
    }
}

/// The settings of all nodes of a new cluster.
pub(super) fn shared_settings(
    nodes: &[Node],
    secrets: &Secrets,
    bucket: Option<&str>,
) -> Result<Settings> {
    let controllers = nodes.iter().filter(|node| node.is_controller);
    let voters =
        controllers.map(|node| format!("{}@{}", node.id, node.machine.address(CONTROLLER_PORT)));
    let voters = Vec::from_iter(voters).join(",");
    let users = format!(
        "SCRAM-SHA-512=[name=admin,password={}],SCRAM-SHA-512=[name=prometheus,password={}]",
        secrets.admin, secrets.prometheus
    );
    let admin_listener = format!("https://:{ADMIN_PORT}");
    let registry_listener = format!("https://:{REGISTRY_PORT}");

    let mut settings = vec![
        ("admin.listener", admin_listener.as_str()),
        ("audit.enable", "true"),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("auto.create.topics.enable", "false"),
        ("bootstrap.scram.credentials", &users),
        ("cluster.secret", &secrets.cluster),
        ("controller.listener.names", "CONTROLLER"),
        ("controller.quorum.voters", &voters),
        ("deletion.protection", "true"),
        // The secret authenticates and encrypts the connections between nodes.
        ("listener.security.protocol.map", "SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT"),
        ("log.dirs", "/var/lib/chronik/data"),
        ("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
        ("schema.registry.listener", &registry_listener),
        ("setup.file", "/etc/chronik/setup.yaml"),
        ("ssl.keystore.location", "/etc/chronik/node.pem"),
        ("super.users", "User:admin"),
    ];
    if nodes.iter().any(|node| node.machine.rack.is_some()) {
        settings.push((
            "replica.selector.class",
            "org.apache.kafka.common.replica.RackAwareReplicaSelector",
        ));
    }
    if let Some(url) = bucket {
        if url.starts_with("file:") || !url.contains("://") {
            return Err(Failure::usage("--bucket needs the URL of a bucket, such as s3://records/production").help(
                "The service cannot write to another directory until you allow it: docs/installing.md#debian-package",
            ));
        }
        settings.extend([(BUCKET, url), ("remote.log.backup.enable", "true")]);
    }
    Ok(settings.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect())
}

/// The login of the administrator, for `chronik profile import` and for Kafka's tools.
pub(super) fn admin_properties(nodes: &[Node], secrets: &Secrets) -> String {
    let machines = nodes.iter().filter(|node| node.is_controller).map(|node| &node.machine);
    let brokers =
        Vec::from_iter(machines.clone().map(|machine| machine.address(CLIENT_PORT).to_string()));
    let registries = Vec::from_iter(
        machines.map(|machine| format!("https://{}", machine.address(REGISTRY_PORT))),
    );

    format!(
        r#"# For `chronik profile import`, and for Kafka's tools in this folder.
bootstrap.servers={}
security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location=ca.pem
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="{}";
schema.registry.url={}
schema.registry.ssl.truststore.type=PEM
schema.registry.ssl.truststore.location=ca.pem
basic.auth.credentials.source=SASL_INHERIT
"#,
        brokers.join(","),
        secrets.admin,
        registries.join(",")
    )
}

/// A file for `scrape_config_files`. Its paths are relative to it.
pub(super) fn prometheus_job(cluster: &str) -> String {
    let job = serde_json::Value::from(format!("chronik-{cluster}"));
    format!(
        "\
# Copy this folder to Prometheus, and list this file in scrape_config_files of prometheus.yml.
scrape_configs:
  - job_name: {job}
    scheme: https
    tls_config: {{ ca_file: ca.pem }}
    basic_auth: {{ username: prometheus, password_file: password }}
    file_sd_configs:
      - files: [\"targets/*.yml\"]
"
    )
}

pub(super) fn prometheus_target(machine: &Machine) -> String {
    format!("- targets: [\"{}\"]\n", machine.address(ADMIN_PORT))
}
