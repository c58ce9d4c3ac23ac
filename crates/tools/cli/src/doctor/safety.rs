//! Checks of replicas and of settings that put records at risk.

use std::collections::BTreeSet;

use chronik_admin::{
    lookup::Unchecked,
    problems::{self, Problem},
    rights,
};
use chronik_client::{Client, Partition, Topic, Topics};

use super::Report;
use crate::{
    cluster::HIDDEN_PARTITIONS,
    failure::Result,
    settings::{self, Setting, Target},
    units::plural,
};

/// From this number of brokers on, records should survive the loss of one.
const REDUNDANT_BROKERS: usize = 3;
const RACK_SELECTOR: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

pub(super) async fn check(
    client: &Client,
    problems: &[Problem],
    report: &mut Report<'_>,
    unchecked: &mut Unchecked,
) -> Result<()> {
    let down = problems::down_nodes(problems);
    let metadata = client.metadata(Topics::All).await?;
    rights::sees_all_topics(client, HIDDEN_PARTITIONS, unchecked).await;
    let partitions = || metadata.topics.iter().flat_map(|topic| &topic.partitions);
    // The others are in the list of problems.
    let is_in_sync = |one: &Partition| one.leader.is_some() && !one.is_under_replicated();
    if down.is_empty() && partitions().all(is_in_sync) {
        report.ok(format!("{} in sync", plural(partitions().count(), "partition")))?;
    }
    let is_redundant = metadata.brokers.len() >= REDUNDANT_BROKERS;
    let has_one_copy = |topic: &&Topic| {
        let one = |partition: &Partition| partition.replicas.len() == 1;
        !topic.is_internal && topic.partitions.iter().any(one)
    };
    let single = metadata.topics.iter().filter(has_one_copy).count();
    // The nodes of Chronik report this themselves, and those of Apache Kafka do not.
    let is_reported = problems.iter().any(|problem| problem.kind == "single_replica");
    if is_redundant && single > 0 && !is_reported {
        let finding = format!(
            "{} with one replica: the loss of a disk loses records",
            plural(single, "topic")
        );
        report.warning(finding, "`chronik topic alter TOPIC -r 3` adds replicas.")?;
    }
    let Some(broker) = metadata.brokers.iter().find(|broker| !down.contains(&broker.id)) else {
        return Ok(());
    };
    let settings = settings::look_up(client, &Target::Broker(broker.id)).await;
    let Some(settings) = settings.or_note("the settings of the brokers", unchecked) else {
        return Ok(());
    };

    let risks = risks(&settings, is_redundant);
    if risks.is_empty() {
        report.ok("no risky broker settings")?;
    }
    for (finding, help) in risks {
        report.warning(finding, help)?;
    }
    let racks: BTreeSet<_> = metadata.brokers.iter().filter_map(|it| it.rack.as_deref()).collect();
    if racks.len() > 1 && reads_only_from_leaders(&settings) {
        let finding = format!(
            "the brokers are in {} racks, but consumers read across racks even with client.rack",
            racks.len()
        );
        let help = format!(
            "Set replica.selector.class={RACK_SELECTOR} in the configuration file of each broker."
        );
        report.warning(finding, help)?;
    }
    for finding in open_listeners(&settings) {
        report.warning(finding, "docs/security.md shows how to require a login.")?;
    }
    if let Some(finding) = super_users_of_provider(&settings) {
        let help = "Give super users a name that the provider cannot issue, such as local/admin.";
        report.warning(finding, help)?;
    }
    Ok(())
}

/// Whether the broker has no selector. One that names Kafka's `LeaderSelector` has decided so.
fn reads_only_from_leaders(settings: &[Setting]) -> bool {
    let selector = settings.iter().find(|setting| setting.key == "replica.selector.class");
    selector.is_some_and(|setting| setting.value.as_deref().unwrap_or_default().is_empty())
}

/// The finding if a user of the identity provider can have the name of a super user.
fn super_users_of_provider(settings: &[Setting]) -> Option<String> {
    // A listener can have its own value, under a prefix.
    let values = |suffix: &'static str| {
        let matching = settings.iter().filter(move |setting| setting.key.ends_with(suffix));
        matching.filter_map(|setting| setting.value.as_deref())
    };
    values("sasl.enabled.mechanisms").find(|mechanisms| mechanisms.contains("OAUTHBEARER"))?;

    // The provider generates the values of `sub`. Those of other claims are chosen by people.
    let claim = values("sasl.oauthbearer.sub.claim.name").find(|claim| *claim != "sub")?;

    // Providers refuse these characters in the names of users, and no login can be ANONYMOUS.
    let principals = values("super.users").flat_map(|list| list.split(';'));
    let names = principals.filter_map(|principal| principal.trim().strip_prefix("User:"));
    let plain: Vec<&str> =
        names.filter(|name| !name.contains([':', '=', '/']) && *name != "ANONYMOUS").collect();
    (!plain.is_empty()).then(|| {
        format!(
            "a user of the identity provider is a super user if the claim {claim} is {}",
            plain.join(" or ")
        )
    })
}

pub(super) fn is_loopback(host: &str) -> bool {
    let address = host.trim_matches(['[', ']']).parse::<std::net::IpAddr>();
    host == "localhost" || address.is_ok_and(|ip| ip.is_loopback())
}

/// The names and protocols of the listeners for clients that other hosts can reach.
pub(super) fn public_listeners(settings: &[Setting]) -> Vec<(&str, String)> {
    let value = |key: &str| chronik_admin::settings::value(settings, key).unwrap_or_default();
    let protocol = |name: &str| {
        let mut pairs = value("listener.security.protocol.map").split(',');
        let found = pairs.find_map(|pair| {
            let (listener, protocol) = pair.split_once(':')?;
            listener.trim().eq_ignore_ascii_case(name).then(|| protocol.trim().to_uppercase())
        });
        found.unwrap_or_else(|| name.to_uppercase())
    };
    let is_controller = |name: &str| {
        let mut names = value("controller.listener.names").split(',');
        names.any(|controller| controller.trim().eq_ignore_ascii_case(name))
    };

    let listeners = value("listeners").split(',').filter_map(|listener| {
        let (name, address) = listener.trim().split_once("://")?;
        let (host, _) = address.rsplit_once(':')?;
        (!is_loopback(host) && !is_controller(name)).then(|| (name, protocol(name)))
    });
    listeners.collect()
}

/// Listeners for clients that accept other hosts without authentication, or receive passwords without encryption.
fn open_listeners(settings: &[Setting]) -> Vec<String> {
    let value = |key: &str| chronik_admin::settings::value(settings, key);
    let has_client_certificates = |name: &str| {
        let own = format!("listener.name.{}.ssl.client.auth", name.to_lowercase());
        value(&own).or_else(|| value("ssl.client.auth")) == Some("required")
    };
    let receives_passwords = value("sasl.enabled.mechanisms").unwrap_or_default().contains("PLAIN");

    let finding = |(name, protocol): (&str, String)| match protocol.as_str() {
        "PLAINTEXT" => Some(format!("listener {name} accepts any host without a login")),
        "SSL" if !has_client_certificates(name) => {
            Some(format!("listener {name} accepts any host without a login or certificate"))
        }
        "SASL_PLAINTEXT" if receives_passwords => {
            Some(format!("listener {name} receives passwords without encryption"))
        }
        _ => None,
    };
    public_listeners(settings).into_iter().filter_map(finding).collect()
}

/// Settings of a broker that can lose records, with the command that changes them.
fn risks(settings: &[Setting], is_redundant: bool) -> Vec<(String, String)> {
    let value = |key: &str| settings.iter().find(|setting| setting.key == key)?.value.as_deref();
    let below =
        |key: &str, limit: i32| value(key)?.parse::<i32>().ok().filter(|value| *value < limit);
    let mut risks = Vec::new();
    if value("unclean.leader.election.enable") == Some("true") {
        risks.push((
            "unclean.leader.election.enable=true: an election can delete acknowledged records"
                .to_owned(),
            "`chronik config set cluster unclean.leader.election.enable=false` changes it."
                .to_owned(),
        ));
    }
    let is_static = "Change it in the configuration file of each broker.";
    for (key, recommended) in [
        ("default.replication.factor", 3),
        ("offsets.topic.replication.factor", 3),
        ("min.insync.replicas", 2),
    ] {
        if is_redundant && let Some(value) = below(key, recommended) {
            let finding =
                format!("{key}={value}: records can have only one copy; use {recommended}");
            risks.push((finding, is_static.to_owned()));
        }
    }
    risks
}

#[cfg(test)]
mod tests {
    use super::*;

    fn setting(key: &str, value: &str) -> Setting {
        Setting {
            key: key.to_owned(),
            value: Some(value.to_owned()),
            default: None,
            source: "default",
            read_only: false,
            documentation: None,
        }
    }

    #[test]
    fn listeners_without_protection_are_reported() {
        let settings = [
            setting(
                "listeners",
                "LOCAL://127.0.0.1:1,OPEN://:2,SSL://[::]:3,SAFE://a:4,SASL_PLAINTEXT://a:5,C://:6",
            ),
            setting("listener.security.protocol.map", "LOCAL:PLAINTEXT,OPEN:PLAINTEXT,SAFE:SSL"),
            setting("listener.name.safe.ssl.client.auth", "required"),
            setting("sasl.enabled.mechanisms", "PLAIN"),
            setting("controller.listener.names", "C"),
        ];
        let found = open_listeners(&settings);
        let names: Vec<_> = found.iter().filter_map(|text| text.split(' ').nth(1)).collect();
        assert_eq!(names, ["OPEN", "SSL", "SASL_PLAINTEXT"]);
    }

    #[test]
    fn only_a_missing_selector_is_reported() {
        let selector = |value| [setting("replica.selector.class", value)];
        let unset = [Setting { value: None, ..setting("replica.selector.class", "") }];
        assert!(reads_only_from_leaders(&unset) && reads_only_from_leaders(&selector("")));
        assert!(!reads_only_from_leaders(&selector(RACK_SELECTOR)));
        assert!(!reads_only_from_leaders(&selector(
            "org.apache.kafka.common.replica.LeaderSelector"
        )));
    }

    #[test]
    fn only_redundant_clusters_need_copies() {
        let settings =
            [setting("min.insync.replicas", "1"), setting("default.replication.factor", "3")];
        assert_eq!(risks(&settings, false), []);
        let found = risks(&settings, true);
        assert_eq!(found.len(), 1);
        assert!(found[0].0.starts_with("min.insync.replicas=1"), "{found:?}");
        assert_eq!(risks(&[setting("unclean.leader.election.enable", "true")], false).len(), 1);
    }
}
