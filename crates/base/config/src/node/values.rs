//! Typed access to settings, with the defaults of the key table.
//!
//! **Invariant:** `Settings::read` has already reported invalid values. This module uses the default
//! for such a key, so that each error is reported once.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use chronik_config_keys::{ConfigKey, Value, broker_key};
use chronik_security::sasl::Mechanism;
use chronik_types::Secret;

use crate::{ConfigError, Origin, settings::Setting};

pub(super) struct Values<'s> {
    settings: &'s BTreeMap<String, Setting>,
    errors: Vec<ConfigError>,
    pub(super) notices: Vec<String>,
    pub(super) derived: BTreeMap<&'static str, String>,
}

impl<'s> Values<'s> {
    pub(super) fn new(settings: &'s BTreeMap<String, Setting>) -> Self {
        Self { settings, errors: Vec::new(), notices: Vec::new(), derived: BTreeMap::new() }
    }

    /// Reports that the value of `key` is rejected.
    pub(super) fn reject(&mut self, key: &'static str, reason: String) {
        self.reject_name(key, reason);
    }

    /// The same for a name that can have the prefix of a listener.
    pub(super) fn reject_name(&mut self, name: &str, reason: String) {
        let origin = self.origin(name);
        self.errors.push(ConfigError::Rule { origin, key: name.to_owned(), reason });
    }

    pub(super) fn origin(&self, name: &str) -> Origin {
        self.settings.get(name).map_or(Origin::Default, |set| set.origin.clone())
    }

    /// The names and texts that set `key`, for all listeners, for one, or for one of its mechanisms.
    pub(super) fn all_of(&self, key: &str) -> Vec<(String, String)> {
        let sets = |name: &str| broker_key(name).is_some_and(|known| known.name == key);
        let found = self.settings.iter().filter(|(name, _)| sets(name));
        found.map(|(name, set)| (name.clone(), set.value.trim().to_owned())).collect()
    }

    pub(super) fn into_errors(self) -> Vec<ConfigError> {
        self.errors
    }

    /// The keys that are set.
    pub(super) fn set_keys(&self) -> impl Iterator<Item = &'s str> + use<'s> {
        self.settings.keys().map(String::as_str)
    }

    /// The keys that are set, with their texts.
    pub(super) fn set_values(&self) -> impl Iterator<Item = (&'s str, &'s str)> + use<'s> {
        self.settings.iter().map(|(key, set)| (key.as_str(), set.value.as_str()))
    }

    pub(super) fn is_set(&self, key: &str) -> bool {
        self.settings.contains_key(key)
    }

    fn configured(&self, key: &'static str) -> Option<Value> {
        let set = self.settings.get(key)?;
        table(key).parse(&set.value).ok()
    }

    /// The value of a key that has a default.
    fn value(&self, key: &'static str) -> Value {
        let default = || table(key).parse(table(key).default.unwrap_or_default()).ok();
        let value = self.configured(key).or_else(default);
        assert!(value.is_some(), "{key} has no default");
        value.unwrap_or(Value::Text(String::new()))
    }

    /// A secret that is set and not empty.
    pub(super) fn secret(&self, key: &str) -> Option<Secret> {
        self.settings.get(key)?.secret.clone().filter(|secret| !secret.expose().is_empty())
    }

    /// The value of a text key if it is set and not empty.
    pub(super) fn set_text(&self, key: &'static str) -> Option<String> {
        match self.configured(key)? {
            Value::Text(text) => Some(text).filter(|text| !text.is_empty()),
            other => wrong_type(key, &other),
        }
    }

    /// The value of a boolean key if it is set.
    pub(super) fn set_flag(&self, key: &'static str) -> Option<bool> {
        match self.configured(key)? {
            Value::Bool(flag) => Some(flag),
            other => wrong_type(key, &other),
        }
    }

    /// The value of a numeric key if it is set and not negative.
    pub(super) fn set_number(&self, key: &'static str) -> Option<u64> {
        match self.configured(key)? {
            Value::Number(number) => u64::try_from(number).ok(),
            other => wrong_type(key, &other),
        }
    }

    pub(super) fn text(&self, key: &'static str) -> String {
        match self.value(key) {
            Value::Text(text) => text,
            other => wrong_type(key, &other),
        }
    }

    pub(super) fn list(&self, key: &'static str) -> Vec<String> {
        match self.value(key) {
            Value::List(list) => list,
            other => wrong_type(key, &other),
        }
    }

    pub(super) fn flag(&self, key: &'static str) -> bool {
        match self.value(key) {
            Value::Bool(flag) => flag,
            other => wrong_type(key, &other),
        }
    }

    pub(super) fn number(&self, key: &'static str) -> i64 {
        match self.value(key) {
            Value::Number(number) => number,
            other => wrong_type(key, &other),
        }
    }

    /// A number that is not negative; zero if the key allows negative values.
    pub(super) fn count(&self, key: &'static str) -> u64 {
        u64::try_from(self.number(key)).unwrap_or(0)
    }

    pub(super) fn size(&self, key: &'static str) -> usize {
        usize::try_from(self.count(key)).unwrap_or(usize::MAX)
    }

    pub(super) fn int(&self, key: &'static str) -> i32 {
        i32::try_from(self.number(key)).unwrap_or(i32::MAX)
    }

    pub(super) fn millis(&self, key: &'static str) -> Duration {
        Duration::from_millis(self.count(key))
    }
}

/// The settings of one listener, or of one mechanism of a listener. A name with the most specific prefix has
/// precedence, for each key separately: `listener.name.<name>.<mechanism>.<key>`, `listener.name.<name>.<key>`,
/// `<key>`. Listeners and mechanisms are in lower case.
pub(super) struct ListenerValues<'v, 's> {
    values: &'v mut Values<'s>,
    /// The prefixes, the most specific one first; the last one is empty.
    prefixes: Vec<String>,
}

impl<'s> Values<'s> {
    pub(super) fn for_listener<'v>(&'v mut self, name: &str) -> ListenerValues<'v, 's> {
        let prefixes = vec![format!("listener.name.{}.", name.to_lowercase()), String::new()];
        ListenerValues { values: self, prefixes }
    }
}

impl<'s> ListenerValues<'_, 's> {
    /// The settings of one mechanism of this listener.
    pub(super) fn for_mechanism(&mut self, mechanism: Mechanism) -> ListenerValues<'_, 's> {
        let listener = self.prefixes.first().map_or("", String::as_str);
        let own = format!("{listener}{}.", mechanism.name().to_lowercase());
        let prefixes = std::iter::once(own).chain(self.prefixes.iter().cloned()).collect();
        ListenerValues { values: self.values, prefixes }
    }

    fn setting(&self, key: &'static str) -> Option<(String, &'s Setting)> {
        let names = self.prefixes.iter().map(|prefix| format!("{prefix}{key}"));
        let settings = self.values.settings;
        names.into_iter().find_map(|name| settings.get(&name).map(|setting| (name, setting)))
    }

    /// Reports that the value of `key` is rejected, or that it is missing.
    pub(super) fn reject(&mut self, key: &'static str, reason: String) {
        let (key, origin) = match self.setting(key) {
            Some((name, setting)) => (name, setting.origin.clone()),
            None => (key.to_owned(), Origin::Default),
        };
        self.values.errors.push(ConfigError::Rule { origin, key, reason });
    }

    pub(super) fn notice(&mut self, notice: String) {
        self.values.notices.push(notice);
    }

    fn value(&self, key: &'static str) -> Value {
        let set = self.setting(key).and_then(|(_, setting)| table(key).parse(&setting.value).ok());
        set.unwrap_or_else(|| self.values.value(key))
    }

    /// A text, or the default of the key.
    pub(super) fn text(&self, key: &'static str) -> String {
        match self.value(key) {
            Value::Text(text) => text,
            other => wrong_type(key, &other),
        }
    }

    /// The elements of a list, or of the default of the key.
    pub(super) fn list(&self, key: &'static str) -> Vec<String> {
        match self.value(key) {
            Value::List(list) => list,
            other => wrong_type(key, &other),
        }
    }

    /// A number, or the default of the key.
    pub(super) fn number(&self, key: &'static str) -> i64 {
        match self.value(key) {
            Value::Number(number) => number,
            other => wrong_type(key, &other),
        }
    }

    /// A text that is set and not empty.
    pub(super) fn set_text(&self, key: &'static str) -> Option<String> {
        Some(self.setting(key)?.1.value.trim().to_owned()).filter(|text| !text.is_empty())
    }

    /// A secret that is set and not empty.
    pub(super) fn secret(&self, key: &'static str) -> Option<Secret> {
        self.setting(key)?.1.secret.clone().filter(|secret| !secret.expose().is_empty())
    }

    /// The elements of a list that has no default.
    pub(super) fn set_list(&self, key: &'static str) -> BTreeSet<String> {
        let text = self.set_text(key).unwrap_or_default();
        let elements = text.split(',').map(str::trim).filter(|element| !element.is_empty());
        elements.map(str::to_owned).collect()
    }

    /// A secret that is set with the most specific prefix.
    pub(super) fn own_secret(&self, key: &'static str) -> Option<Secret> {
        let name = format!("{}{key}", self.prefixes.first()?);
        self.values.settings.get(&name)?.secret.clone()
    }

    /// Whether the key is set with the prefix of the listener.
    pub(super) fn is_own(&self, key: &'static str) -> bool {
        let own = self.prefixes.first().map(|prefix| format!("{prefix}{key}"));
        own.is_some_and(|name| self.values.settings.contains_key(&name))
    }
}

fn table(key: &'static str) -> &'static ConfigKey {
    match broker_key(key) {
        Some(key) => key,
        None => unreachable!("{key} is not in the key table"),
    }
}

fn wrong_type<T>(key: &str, value: &Value) -> T {
    unreachable!("{key} does not have the requested type: {value}")
}
