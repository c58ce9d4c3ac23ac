//! The values in a setup file, in the spellings of people and of template engines.

use std::collections::BTreeMap;

use chronik_admin::{settings::Setting, throttle, units::plain_setting};
use serde::{Deserialize, Deserializer, de::Error as _};
use serde_json::Value;

use super::Mode;

/// Keys with their values. Numbers and booleans need no quotation marks.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Config(BTreeMap<String, Value>);

/// A key with its value in the cluster and its value in the file; `None` is the default.
pub(super) struct Difference {
    pub key: String,
    pub old: Option<String>,
    pub new: Option<String>,
}

impl Config {
    pub fn pairs(&self) -> Vec<(String, String)> {
        self.0.iter().map(|(key, value)| (key.clone(), text(value))).collect()
    }

    /// Converts values such as `7d` to the numbers that the cluster reports.
    pub fn remove_units(&mut self) -> Result<(), String> {
        for (key, value) in &mut self.0 {
            if value.is_null() {
                return Err(format!("{key} has no value"));
            }

            *value = plain_setting(key, &text(value))?.into();
        }
        Ok(())
    }

    /// The differences from the settings of a topic or group.
    pub fn differences(&self, current: &[Setting], mode: Mode) -> Vec<Difference> {
        let mut differences = Vec::new();
        for (key, new) in self.pairs() {
            let setting = current.iter().find(|setting| setting.key == key);
            let old = match setting.and_then(|setting| setting.value.as_ref()) {
                Some(old) if !is_same_value(old, &new) => Some(old.clone()),
                Some(_) if setting.is_some_and(Setting::is_own) => continue,
                // An equal default is not enough: it can be lowered later, and a retention would then delete records.
                Some(_) | None => None,
            };
            differences.push(Difference { key, old, new: Some(new) });
        }

        if mode == Mode::Prune {
            // A move sets the throttle of its topics, and removes it at its end.
            let is_kept =
                |key: &str| self.0.contains_key(key) || throttle::REPLICA_KEYS.contains(&key);
            for setting in current.iter().filter(|one| one.is_own() && !is_kept(&one.key)) {
                differences.push(Difference {
                    key: setting.key.clone(),
                    old: setting.value.clone(),
                    new: None,
                });
            }
        }
        differences
    }
}

/// Clusters report values in their own spelling: `1.0` for `1`, `true` for `True`, and lists without spaces.
fn is_same_value(reported: &str, wanted: &str) -> bool {
    let wanted = wanted.trim();
    if let Ok(number) = reported.parse::<i64>() {
        return wanted.parse() == Ok(number);
    }
    if let Some(number) = reported.parse::<f64>().ok().filter(|number| number.is_finite()) {
        return wanted.parse() == Ok(number);
    }
    if reported.parse::<bool>().is_ok() {
        return reported.eq_ignore_ascii_case(wanted);
    }
    reported.split(',').map(str::trim).eq(wanted.split(',').map(str::trim))
}

fn text(value: &Value) -> String {
    match value {
        Value::String(text) if text.contains("e+") => {
            text.parse().ok().and_then(whole_number).unwrap_or_else(|| text.clone())
        }
        Value::String(text) => text.clone(),
        Value::Number(number) if number.is_f64() => {
            number.as_f64().and_then(whole_number).unwrap_or_else(|| number.to_string())
        }
        Value::Array(values) => values.iter().map(text).collect::<Vec<_>>().join(","),
        value => value.to_string(),
    }
}

/// Helm writes 604800000 as `6.048e+08`. It rounds the largest long up by one, which the cast takes back.
/// It does so from a million on. Below that, `500.000` is more likely to have a separator of thousands.
fn whole_number(number: f64) -> Option<String> {
    let is_long = number.fract() == 0.0 && (1e6..=i64::MAX as f64).contains(&number);
    is_long.then(|| (number as i64).to_string())
}

/// Reads a number of partitions or replicas, also from text. As in Kafka, -1 selects the default.
pub(super) fn count<'de, D: Deserializer<'de>, Count: TryFrom<u64>>(
    deserializer: D,
) -> Result<Option<Count>, D::Error> {
    let value = Value::deserialize(deserializer)?;
    let text = text(&value);
    if value.is_null() || text == "-1" {
        return Ok(None);
    }

    match text.parse::<u64>().ok().and_then(|number| number.try_into().ok()) {
        Some(count) => Ok(Some(count)),
        None => Err(D::Error::custom(format!(
            "expected a count, or -1 for the default, but found {value}"
        ))),
    }
}

/// Reads a map or list that can be left empty, as in `config:`.
pub(super) fn or_empty<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    deserializer: D,
) -> Result<T, D::Error> {
    Ok(Option::deserialize(deserializer)?.unwrap_or_default())
}
