//! Names that are not keys of this program, but belong to other software: older versions of Kafka, ZooKeeper,
//! vendors, images and clients. In a pattern, `*` stands for any text.

use chronik_config_keys::listener_key;

/// Patterns, separated by blanks, with a reason.
type Table = [(&'static str, &'static str)];

/// Keys that protect records or access to them. They are errors unless they are switched off.
const REFUSED: &Table = &[
    (
        "zookeeper.metadata.migration.enable",
        "metadata cannot be migrated from ZooKeeper; remove the key, and copy the topics with a \
         client",
    ),
    (
        "confluent.authorizer.* confluent.security.* confluent.metadata.server.*",
        "Confluent's roles and audit logs are not supported; remove the key, and use access \
         control entries and audit.enable",
    ),
    (
        "confluent.log.placement.constraints confluent.*.placement.constraints",
        "Confluent's placement of replicas is not supported; remove the key, and set broker.rack",
    ),
    (
        "tls.client.auth tls.*.client.auth",
        "only Bitnami's scripts read it; set ssl.client.auth instead",
    ),
];

/// Keys that are not needed, in files and in variables.
const KEYS: &Table = &[
    (
        "zookeeper.* zk.* authorizer.zookeeper.* password.encoder.* control.plane.listener.name \
         broker.id.generation.enable reserved.broker.max.id controller.message.queue.size",
        "there is no ZooKeeper mode: nodes form a cluster with node.id and \
         controller.quorum.voters; a node without voters is a cluster of its own, and asks \
         ZooKeeper only whether it is the only broker",
    ),
    (
        "host.name port advertised.host.name advertised.port",
        "listeners and advertised.listeners have replaced them",
    ),
    (
        "inter.broker.protocol.version log.message.format.version \
         log.message.downconversion.enable eligible.leader.replicas.enable \
         group.coordinator.new.enable unstable.*.enable",
        "there is one format of records, and the cluster stores its feature levels",
    ),
    (
        "log.message.timestamp.difference.max.ms",
        "log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms have \
         replaced it",
    ),
    ("quota.producer.default quota.consumer.default", "`chronik quota set` sets default quotas"),
    (
        "controlled.shutdown.max.retries controlled.shutdown.retry.backoff.ms \
         delegation.token.master.key offsets.commit.required.acks replica.lag.max.messages \
         log.cleanup.interval.mins log.delete.delay.ms metadata.log.segment.min.bytes \
         group.share.enable group.share.max.groups share.fetch.max.fetch.records",
        "Kafka 4 has removed them, too",
    ),
    (
        "internal.metadata.* controller.performance.* server.max.startup.time.ms \
         log.initial.task.delay.ms unclean.leader.election.interval.ms \
         producer.id.expiration.check.interval.ms group.*.assignor.offload.enable \
         group.consumer.regex.refresh.interval.ms group.share.initialize.retry.interval.ms \
         group.share.*.class.name group.streams.*task.offset.interval.ms \
         group.streams.*.warmup.replicas group.streams.acceptable.recovery.lag \
         share.coordinator.state.topic.prune.interval.ms \
         share.coordinator.cold.partition.snapshot.interval.ms",
        "they are internal settings of Kafka's implementation",
    ),
    (
        "rsm.config.* rlmm.config.* remote.log.metadata.* remote.log.manager.task.retry.* \
         remote.log.index.file.cache.ttl.ms",
        "they configure Kafka's plugins for tiered storage; set remote.log.storage.url instead",
    ),
    (
        "auto.include.jmx.reporter metrics.jmx.* kafka.csv.metrics.* kafka.timeline.metrics.* \
         kafka.ganglia.* kafka.graphite.* kafka.http.metrics.* external.kafka.* cruise.control.* \
         prometheus.metrics.reporter.*",
        "they configure Java reporters of metrics; the admin listener serves /metrics",
    ),
    (
        "confluent.* kafka.rest.* client.quota.callback.static.*",
        "they configure additions of a vendor, which this program does not contain",
    ),
];

/// Variables that are not for a broker, as the keys that they would set.
const VARIABLES: &Table = &[
    (
        "brokers broker broker.list bootstrap.server bootstrap.servers topic topics group.id \
         client.id username password ssl ssl.enable ssl.enabled ssl.ca ssl.ca.* ssl.cert ssl.key \
         ssl.key.location ssl.key.pem ssl.certificate.* sasl sasl.enable sasl.enabled \
         sasl.mechanism sasl.mechanisms sasl.user sasl.username sasl.password \
         sasl.oauthbearer.client.id sasl.oauthbearer.client.secret",
        "they are settings of clients",
    ),
    ("client.users client.passwords", "they define users for SASL, but no listener has it"),
    (
        "inter.broker.user inter.broker.password controller.user controller.password",
        "only Bitnami's scripts read them; nodes authenticate each other with cluster.secret",
    ),
    (
        "certificate.password tls.type tls.truststore.file client.listener.name",
        "only Bitnami's scripts read them; the keys ssl.* configure TLS",
    ),
    (
        "enable.kraft skip.kraft.storage.init kraft.version",
        "a node always uses a metadata quorum, and formats its data directory itself",
    ),
    ("rest.*", "they configure Confluent's REST Proxy"),
    ("create.topics", "only the scripts of another image read it; use `chronik apply`"),
];

/// The reason why this setting is an error.
pub(crate) fn refusal(name: &str, value: &str) -> Option<&'static str> {
    let is_off = ["", "false", "none"].iter().any(|off| value.trim().eq_ignore_ascii_case(off));
    if is_off { None } else { find(REFUSED, name) }
}

/// The reason why a key is not needed.
pub(crate) fn key(name: &str) -> Option<&'static str> {
    find(KEYS, name)
}

/// The reason why the variable for this key is ignored.
pub(crate) fn variable(name: &str) -> Option<&'static str> {
    find(VARIABLES, name)
}

fn find(table: &Table, name: &str) -> Option<&'static str> {
    let matches = |pattern: &str| match pattern.split_once('*') {
        Some((start, end)) => {
            let mut names = listener_key(name).into_iter().chain([name]);
            names.any(|name| name.strip_prefix(start).is_some_and(|rest| rest.ends_with(end)))
        }
        None => pattern == name,
    };
    let entry = table.iter().find(|(patterns, _)| patterns.split(' ').any(matches));
    entry.map(|(_, reason)| *reason)
}

#[cfg(test)]
mod tests {
    use chronik_config_keys::broker_key;

    use super::*;

    #[test]
    fn no_listed_name_is_a_key() {
        for (patterns, _) in [REFUSED, KEYS, VARIABLES].concat() {
            assert_eq!(patterns.split(' ').find(|name| broker_key(name).is_some()), None);
        }
    }
}
