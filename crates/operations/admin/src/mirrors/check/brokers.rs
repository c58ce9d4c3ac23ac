//! Comparison of the settings of brokers that clients notice. A mirror does not copy them.

use chronik_config_keys::{DynamicScope, broker_key};

use self::Rule::{AtLeast, AtMost, Equal};
use super::Check;
use crate::{
    command_line::command,
    lookup::Lookup,
    settings::{self, Setting, value},
};

/// The values of this cluster with which the clients of the source work.
#[derive(Clone, Copy)]
enum Rule {
    /// A limit that must not be lower.
    AtLeast,
    /// A minimum that must not be higher.
    AtMost,
    /// A behavior that clients can rely on.
    Equal,
}

const RETENTION: &str = "log.retention.ms";
const TWO_PHASE_COMMIT: &str = "transaction.two.phase.commit.enable";
const MINUTE_MS: i64 = 60_000;

/// Each key, with what goes wrong if it breaks its rule.
const NOTICED: &[(&str, Rule, &str)] = &[
    (
        "transaction.max.timeout.ms",
        AtLeast,
        "producers with a longer transaction.timeout.ms, as in Flink, do not start",
    ),
    ("transactional.id.expiration.ms", AtLeast, "idle transactional producers fail earlier"),
    ("producer.id.expiration.ms", AtLeast, "idle producers are forgotten earlier"),
    ("offsets.retention.minutes", AtLeast, "idle groups lose their offsets earlier"),
    ("offset.metadata.max.bytes", AtLeast, "commits with longer metadata fail"),
    (
        "group.min.session.timeout.ms",
        AtMost,
        "consumers with a shorter session.timeout.ms cannot join",
    ),
    (
        "group.max.session.timeout.ms",
        AtLeast,
        "consumers with a longer session.timeout.ms cannot join",
    ),
    ("group.max.size", AtLeast, "larger groups refuse members"),
    ("group.consumer.max.size", AtLeast, "larger groups refuse members"),
    ("group.consumer.session.timeout.ms", AtLeast, "paused consumers leave their groups earlier"),
    ("group.share.max.size", AtLeast, "larger share groups refuse members"),
    (
        "group.share.delivery.count.limit",
        Equal,
        "share groups deliver a record another number of times",
    ),
    (
        "group.share.record.lock.duration.ms",
        AtLeast,
        "share groups deliver slow records again earlier",
    ),
    ("socket.request.max.bytes", AtLeast, "larger requests fail"),
    ("connections.max.idle.ms", AtLeast, "idle connections are closed earlier"),
    ("max.connections.per.ip", AtLeast, "further connections are refused"),
    ("auto.create.topics.enable", Equal, "it decides whether clients create topics by using them"),
    ("delete.topic.enable", Equal, "it decides whether clients can delete topics"),
    ("num.partitions", Equal, "new topics get another number of partitions"),
    ("message.max.bytes", AtLeast, "new topics refuse larger batches"),
    ("compression.type", Equal, "new topics store another compression"),
    ("log.cleanup.policy", Equal, "new topics get another cleanup.policy"),
    (RETENTION, AtLeast, "new topics delete their records earlier"),
    ("log.retention.bytes", AtLeast, "new topics delete their records earlier"),
    ("log.message.timestamp.type", Equal, "records of new topics get other timestamps"),
    ("log.message.timestamp.before.max.ms", AtLeast, "new topics refuse older records"),
    (
        "log.message.timestamp.after.max.ms",
        AtLeast,
        "new topics refuse records with later timestamps",
    ),
];

pub(super) async fn check(check: &mut Check<'_>) {
    // The check of the logins reports settings that cannot be read.
    let Lookup::Known(theirs) = settings::of_any_broker(check.source, None).await else { return };
    let own = match check.local {
        Some(local) => match settings::of_any_broker(local.client, None).await {
            Lookup::Known(own) => own,
            Lookup::NotPermitted(_) | Lookup::Unavailable(_) => return,
        },
        None => Vec::new(),
    };

    if value(&theirs, TWO_PHASE_COMMIT) == Some("true") {
        check.warning(
            format!(
                "{TWO_PHASE_COMMIT} is true in the source, and Chronik has no two-phase commit"
            ),
            "Producers with transaction.two.phase.commit.enable=true cannot move.",
        );
    }

    let place = if check.local.is_some() { "here" } else { "by default in Chronik" };
    for difference in differences(&theirs, &own) {
        let Difference { key, theirs, own, effect } = &difference;
        let finding = format!("{key} is {theirs} in the source, and {own} {place}: {effect}");
        check.warning(finding, &difference.remedy());
    }
}

#[derive(Debug, PartialEq, Eq)]
struct Difference {
    key: &'static str,
    theirs: String,
    own: String,
    effect: &'static str,
}

impl Difference {
    fn remedy(&self) -> String {
        let pair = format!("{}={}", self.key, self.theirs);
        match broker_key(self.key).map(|key| key.scope) {
            Some(DynamicScope::ClusterWide) => command(&["config", "set", "cluster", &pair]),
            _ => format!("Set {pair} in the configuration of each node, and restart the nodes."),
        }
    }
}

/// The keys that break their rule. A key that `own` lacks has its default.
fn differences(theirs: &[Setting], own: &[Setting]) -> Vec<Difference> {
    let default = |key: &str| broker_key(key)?.default;
    let mut differences = Vec::new();
    for (key, rule, effect) in NOTICED.iter().copied() {
        let theirs = effective(key, |key| value(theirs, key));
        let own = effective(key, |key| value(own, key).or_else(|| default(key)));
        if let Some((theirs, own)) = theirs.zip(own)
            && !rule.holds(&theirs, &own)
        {
            differences.push(Difference { key, theirs, own, effect });
        }
    }
    differences
}

/// The value of a key. The retention has three keys, of which the finest counts.
fn effective<'v>(key: &str, value_of: impl Fn(&str) -> Option<&'v str>) -> Option<String> {
    let own = value_of(key).map(|text| text.trim().to_owned());
    if key != RETENTION || own.is_some() {
        return own;
    }

    let millis =
        |key, unit: i64| Some(value_of(key)?.trim().parse::<i64>().ok()?.saturating_mul(unit));
    let coarse = millis("log.retention.minutes", MINUTE_MS)
        .or_else(|| millis("log.retention.hours", 60 * MINUTE_MS));
    coarse.map(|millis| millis.max(-1).to_string())
}

impl Rule {
    fn holds(self, theirs: &str, own: &str) -> bool {
        // A negative limit means none.
        let limit = |text: &str| text.parse::<i64>().ok().map(|n| if n < 0 { i64::MAX } else { n });
        match self {
            AtLeast => limit(own) >= limit(theirs),
            AtMost => limit(own) <= limit(theirs),
            Equal => own.eq_ignore_ascii_case(theirs),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(pairs: &[(&str, &str)]) -> Vec<Setting> {
        let setting = |(key, value): &(&str, &str)| Setting {
            key: (*key).to_owned(),
            value: Some((*value).to_owned()),
            default: None,
            source: "server.properties",
            read_only: true,
            documentation: None,
        };
        pairs.iter().map(setting).collect()
    }

    #[test]
    fn each_compared_key_has_an_effect_here() {
        for (key, ..) in NOTICED {
            assert!(broker_key(key).is_some_and(|key| key.has_effect()), "{key}");
        }
    }

    #[test]
    fn only_a_value_that_can_break_a_client_is_reported() {
        let theirs = settings(&[
            ("transaction.max.timeout.ms", "3600000"),
            ("message.max.bytes", "1000"),
            ("group.min.session.timeout.ms", "10000"),
            ("auto.create.topics.enable", "TRUE"),
            ("log.retention.hours", "-1"),
        ]);

        let remedies: Vec<_> = differences(&theirs, &[]).iter().map(Difference::remedy).collect();

        let expected = [
            "Set transaction.max.timeout.ms=3600000 in the configuration of each node, and restart the nodes.",
            "chronik config set cluster log.retention.ms=-1",
        ];
        assert_eq!(remedies, expected);
        assert_eq!(differences(&theirs, &theirs), []);
    }
}
