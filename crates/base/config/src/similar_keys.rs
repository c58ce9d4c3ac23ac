//! Search for the key that an unknown name was meant to be.

use std::collections::BTreeSet;

use chronik_config_keys::{broker_keys, topic_key};

/// A longer name is not compared, so that the search is fast in a file that is not a configuration.
const NAME_BYTES_MAX: usize = 200;

/// The beginnings of the keys that protect a node.
const SECURITY: &str = "ssl. sasl. security. authorizer. super. allow.everyone. principal. \
    listener.security. connections.max.reauth. cluster.secret bootstrap.scram. admin.listener \
    console. audit. create.topic.policy. alter.config.policy.";

/// Beginnings that identify one of these keys, whatever follows.
const STEMS: &str = "authorizer super.user allow.everyone ssl.client.auth ssl.principal \
    ssl.cipher ssl.enabled.prot sasl.enabled.mech sasl.oauthbearer.expected listener.security \
    principal.builder cluster.secret";

/// A suggestion for an unknown key: the broker key for a topic key, or a key with a similar name.
pub(crate) fn nearest(key: &str) -> Option<String> {
    if let Some(synonym) = topic_key(key).and_then(|topic| topic.synonyms.first()) {
        return Some(synonym.name.to_owned());
    }

    let lowered = normalized(key)?;
    let distance_max = (key.len() / 4).max(2);
    let (distance, name) = broker_keys()
        .map(|known| known.name)
        // The distance is at least the difference in length.
        .filter(|name| name.len().abs_diff(lowered.len()) <= distance_max)
        .map(|name| (strsim::osa_distance(&lowered, name), name))
        .min()?;
    (distance <= distance_max).then(|| name.to_owned())
}

/// The security setting that an unknown key nearly is. Without it, a node could run with less protection than its
/// operator expects.
pub(crate) fn security_key(key: &str, value: &str) -> Option<String> {
    let name = normalized(key)?.replace("authoris", "authoriz");
    if let Some(known) = misspelled(&name) {
        return Some(known.to_owned());
    }
    if value.contains("SSL://") || value.contains("SASL_") {
        return nearest(key).filter(|known| known.ends_with("listeners"));
    }

    // The prefix of a listener can be wrong, too: the name of a variable needs `__` for each `_`.
    let (first, _) = name.split_once('.')?;
    if strsim::osa_distance(first, "listener") > 2 {
        return None;
    }
    let mut suffixes = name.match_indices('.').filter_map(|(dot, _)| name.get(dot + 1..));
    let known = suffixes.find_map(misspelled)?;
    Some(format!("listener.name.NAME.{known}"))
}

fn normalized(key: &str) -> Option<String> {
    (key.len() <= NAME_BYTES_MAX).then(|| key.to_lowercase().replace(['_', '-'], "."))
}

/// The security key that differs from `name` in a few letters, in the order of its words, in one missing word, or
/// only after its stem.
fn misspelled(name: &str) -> Option<&'static str> {
    let letters = name.replace('.', "");
    let words = name.split('.').collect::<BTreeSet<_>>();
    let stem = STEMS.split(' ').find(|stem| name.starts_with(stem));
    let distance_max = if letters.len() >= 20 { 3 } else { 2 };
    let missing_words_max = usize::from(words.len() > 2);

    let distance = |known: &'static str| {
        let distance = strsim::osa_distance(&letters, &known.replace('.', ""));
        let known_words: BTreeSet<_> = known.split('.').collect();
        let has_same_words =
            words.is_subset(&known_words) && known_words.len() <= words.len() + missing_words_max;
        let has_same_stem = stem.is_some_and(|stem| known.starts_with(stem));
        (distance <= distance_max || has_same_words || has_same_stem).then_some((distance, known))
    };
    let protects = |known: &&str| SECURITY.split(' ').any(|start| known.starts_with(start));
    let keys = broker_keys().map(|known| known.name).filter(protects);
    keys.filter_map(distance).min().map(|(_, known)| known)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_names_are_not_compared() {
        let name = "listener.".repeat(1 << 19);
        assert_eq!((nearest(&name), security_key(&name, "")), (None, None));
    }

    #[test]
    fn unknown_keys_have_a_suggestion() {
        for (key, suggestion) in [
            ("log.dir", Some("log.dir")),
            ("listner", Some("listeners")),
            ("LOG_DIRS", Some("log.dirs")),
            ("retention.ms", Some("log.retention.ms")),
            ("num.partition", Some("num.partitions")),
            ("zookeeper.connect", None),
        ] {
            assert_eq!(nearest(key).as_deref(), suggestion, "{key}");
        }
    }
}
