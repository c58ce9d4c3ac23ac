//! The points of the production checklist that the settings of the brokers show.

use std::collections::BTreeMap;

use chronik_admin::{lookup::Unchecked, settings::value};
use chronik_client::{Client, Topics};
use futures_util::future::join_all;

use super::{Report, safety::is_loopback};
use crate::{
    failure::Result,
    settings::{self, Setting, Target},
};

/// What is wrong, and the remedy.
type Gap = (String, String);

/// Keys with the value that production needs, and the consequence of the other one.
const FLAGS: [(&str, &str, &str); 5] = [
    ("auto.create.topics.enable", "false", "a typo in the name of a topic creates one"),
    ("deletion.protection", "true", "one mistaken command deletes a topic"),
    ("remote.log.backup.enable", "true", "the cluster has no backup"),
    ("audit.enable", "true", "no audit log records what users do"),
    ("write.caching", "false", "a power failure can lose acknowledged records"),
];
const HTTP_LISTENERS: [&str; 3] =
    ["admin.listener", "schema.registry.listener", "http.proxy.listener"];

pub(super) async fn check(
    client: &Client,
    down: &[i32],
    report: &mut Report<'_>,
    unchecked: &mut Unchecked,
) -> Result<()> {
    let brokers = client.metadata(Topics::None).await?.brokers;
    let ids =
        Vec::from_iter(brokers.iter().map(|broker| broker.id).filter(|id| !down.contains(id)));
    let look_up = async |id: &i32| settings::look_up(client, &Target::Broker(*id)).await;
    let all_settings = join_all(ids.iter().map(look_up)).await;

    // A single broker, or a cluster on one machine, is for development.
    let is_production =
        brokers.len() > 1 && !brokers.iter().all(|broker| is_loopback(&broker.address.host));
    let mut found: BTreeMap<Gap, Vec<String>> = BTreeMap::new();
    let mut checked = 0;
    for (id, settings) in ids.iter().zip(all_settings) {
        let Some(settings) = settings.or_note("the settings of the brokers", unchecked) else {
            continue;
        };
        // Apache Kafka does not have this key.
        if !settings.iter().any(|setting| setting.key == "admin.listener") {
            continue;
        }

        checked += 1;
        let mut gaps = of_http(&settings);
        if is_production {
            gaps.extend(of_production(&settings));
        }
        gaps.into_iter().for_each(|gap| found.entry(gap).or_default().push(id.to_string()));
    }

    let with_rack = brokers.iter().filter(|broker| broker.rack.is_some()).count();
    if with_rack > 0 && with_rack < brokers.len() {
        let finding = "only some brokers have a rack, so all replicas of a partition can be in one";
        report.warning(finding, "Set broker.rack on all nodes.")?;
    } else if is_production && found.is_empty() && checked == brokers.len() {
        report.ok("the settings of all brokers follow the production checklist")?;
    }
    for ((finding, help), ids) in found {
        let place = if ids.len() < checked {
            format!(" (broker {})", ids.join(", "))
        } else {
            String::new()
        };
        report.warning(finding + &place, help)?;
    }
    Ok(())
}

fn text<'s>(settings: &'s [Setting], key: &str) -> &'s str {
    value(settings, key).unwrap_or_default().trim()
}

fn of_production(settings: &[Setting]) -> Vec<Gap> {
    let mut gaps = Vec::new();
    for (key, needed, consequence) in FLAGS {
        if !text(settings, key).eq_ignore_ascii_case(needed) {
            gaps.push((
                consequence.to_owned(),
                format!("Set {key}={needed} on all nodes; see docs/production.md."),
            ));
        }
    }

    if text(settings, "authorizer.class.name").is_empty() {
        let help = "Turn on the ACLs: docs/security.md#authorization-with-acls";
        gaps.push(("each client may do everything".to_owned(), help.to_owned()));
    }
    for name in clear_text_listeners(settings) {
        let finding = format!("listener {name} sends records without encryption");
        gaps.push((finding, "Give it the protocol SASL_SSL: docs/security.md#tls".to_owned()));
    }

    let voters = text(settings, "controller.quorum.voters")
        .split(',')
        .filter(|voter| voter.contains('@'))
        .count();
    if (1..3).contains(&voters) {
        let help = "Make three nodes controllers: docs/cluster.md#metadata-quorum-membership";
        gaps.push((
            "the metadata quorum does not survive the loss of a controller".to_owned(),
            help.to_owned(),
        ));
    }
    gaps
}

/// The names of the listeners at which other machines are clients without TLS.
fn clear_text_listeners(settings: &[Setting]) -> Vec<String> {
    let listeners = super::safety::public_listeners(settings).into_iter();
    listeners
        .filter(|(_, protocol)| !protocol.ends_with("SSL"))
        .map(|(name, _)| name.to_owned())
        .collect()
}

/// The HTTP listeners that give other machines more than the listeners for clients do.
fn of_http(settings: &[Setting]) -> Vec<Gap> {
    let has_logins = !text(settings, "sasl.enabled.mechanisms").is_empty();
    let has_certificates = |setting: &Setting| {
        setting.key.ends_with("ssl.client.auth") && setting.value.as_deref() == Some("required")
    };
    let is_public = |key| {
        let address = text(settings, key).rsplit("://").next().unwrap_or_default();
        address.rsplit_once(':').is_some_and(|(host, _)| !is_loopback(host))
    };

    let mut gaps = Vec::new();
    for key in HTTP_LISTENERS {
        if has_logins && is_public(key) && !text(settings, key).starts_with("https://") {
            let help = "Use https://, unless a proxy before it has the TLS.";
            gaps.push((format!("{key} receives passwords without encryption"), help.to_owned()));
        }
    }

    if (has_logins || settings.iter().any(has_certificates))
        && is_public("admin.listener")
        && text(settings, "admin.metrics.enable").eq_ignore_ascii_case("true")
        && text(settings, "admin.metrics.login.enable").eq_ignore_ascii_case("false")
    {
        let finding = "/metrics names topics and groups to any host without a login";
        let help = "Remove admin.metrics.login.enable=false, and give Prometheus a user.";
        gaps.push((finding.to_owned(), help.to_owned()));
    }
    gaps
}
