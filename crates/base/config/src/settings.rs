//! Settings: the value and origin of each key, from all sources.

use std::collections::BTreeMap;

use chronik_config_keys::{ConfigKey, broker_key};
use chronik_types::Secret;

use crate::{
    ConfigError, ConfigFile, Origin, Sources,
    bitnami::{self, ClientUsers},
    environment, foreign_keys, image, properties, providers, similar_keys,
};

/// Shown instead of a secret.
const HIDDEN: &str = "[hidden]";
const CLIENT_AUTH: &str = "ssl.client.auth";

/// A value and its origin.
#[derive(Clone)]
pub(crate) struct Setting {
    /// The value; `[hidden]` for a secret.
    pub(crate) value: String,
    /// The value of a key of type Password.
    pub(crate) secret: Option<Secret>,
    pub(crate) origin: Origin,
}

/// The content of all sources.
#[derive(Default)]
pub(crate) struct Settings {
    /// The value of each key that is set.
    pub(crate) values: BTreeMap<String, Setting>,
    pub(crate) errors: Vec<ConfigError>,
    pub(crate) notices: Vec<String>,
    pub(crate) client_users: ClientUsers,
    /// `zookeeper.connect`, which is not a key of this program.
    pub(crate) zookeeper_connect: Option<Setting>,
    /// The keys and variables of other software, by the reason why they are ignored.
    foreign: BTreeMap<&'static str, Vec<String>>,
    declarations: BTreeMap<String, String>,
    /// Values with placeholders. They are resolved last, because a later source can replace the value or declare its
    /// provider.
    unresolved: BTreeMap<String, (&'static ConfigKey, String, Origin)>,
}

impl Settings {
    pub(crate) fn read(sources: &Sources) -> Self {
        let mut settings = Self::default();
        if let Some(file) = &sources.file {
            settings.add_file(file);
        }

        // Bitnami's users wait until the listeners are known, because they apply only with SASL.
        let (user_variables, variables): (Vec<_>, Vec<_>) =
            environment::settings(&sources.environment).into_iter().partition(|(variable, ..)| {
                [bitnami::USERS, bitnami::PASSWORDS].contains(variable)
            });
        for (variable, key, value) in variables {
            settings.add(key, value.to_owned(), Origin::Environment { variable: variable.into() });
        }
        for text in &sources.overrides {
            settings.add_override(text);
        }
        if let Some(dir) = &sources.data_dir {
            settings.add("log.dirs".to_owned(), dir.clone(), Origin::DataDir);
        }

        settings.resolve_placeholders(sources);
        if image::is_image(&sources.environment) {
            settings.add_image_defaults(sources);
        }

        settings.check_client_certificates(sources);
        if settings.protocols().values().any(|protocol| protocol.starts_with("SASL_")) {
            settings.add_client_users(sources);
        } else {
            for (variable, key, value) in user_variables {
                settings.add_unknown(key, value, Origin::Environment { variable: variable.into() });
            }
        }

        for (reason, names) in std::mem::take(&mut settings.foreign) {
            settings.notices.push(format!("ignored: {}: {reason}", names.join(", ")));
        }
        settings
    }

    fn add_file(&mut self, file: &ConfigFile) {
        let origin = |line| Origin::File { path: file.path.clone(), line };
        for entry in properties::parse(&file.text) {
            match entry {
                Ok(entry) => self.add(entry.key, entry.value, origin(entry.line)),
                Err(error) => self.syntax_error(origin(error.line), error.reason),
            }
        }
    }

    fn add_override(&mut self, text: &str) {
        if let Some((key, value)) = text.split_once('=') {
            self.add(key.trim().to_owned(), value.trim().to_owned(), Origin::Override);
        } else {
            let reason = format!("`{text}` is not of the form key=value");
            self.syntax_error(Origin::Override, reason);
        }
    }

    fn resolve_placeholders(&mut self, sources: &Sources) {
        for (key, (known, value, origin)) in std::mem::take(&mut self.unresolved) {
            match providers::resolve(&value, &self.declarations, sources) {
                Ok(value) => self.set(key, known, value, origin),
                Err(reason) => self.errors.push(ConfigError::Rule { origin, key, reason }),
            }
        }
    }

    fn add_image_defaults(&mut self, sources: &Sources) {
        if !["log.dirs", "log.dir"].iter().any(|key| self.values.contains_key(*key)) {
            self.notices.extend(sources.image_data.notice());
        }
        for (key, value) in image::defaults(&self.values, sources.image_data) {
            self.add(key.to_owned(), value.to_owned(), Origin::Image);
        }
    }

    /// Bitnami's scripts require client certificates by default, and Kafka does not. Either guess could be wrong: one
    /// opens the cluster, and the other locks its clients out.
    fn check_client_certificates(&mut self, sources: &Sources) {
        let mut variables = sources.environment.iter().map(|(variable, _)| variable);
        let Some(variable) = variables.find(|variable| variable.starts_with("KAFKA_CFG_")) else {
            return;
        };

        for (name, _) in self.protocols().into_iter().filter(|(_, protocol)| protocol == "SSL") {
            let own_key = format!("listener.name.{}.{CLIENT_AUTH}", name.to_lowercase());
            let has_key = [CLIENT_AUTH, &own_key].iter().any(|key| self.values.contains_key(*key));
            if has_key {
                continue;
            }

            let reason = format!(
                "Bitnami's image requires client certificates on listener {name}, and Kafka's does not; set \
                 KAFKA_CFG_SSL_CLIENT_AUTH to required or none"
            );
            let origin = Origin::Environment { variable: variable.clone() };
            self.errors.push(ConfigError::Rule { origin, key: CLIENT_AUTH.to_owned(), reason });
        }
    }

    /// The security protocol of each listener, by its name. Both are in upper case.
    fn protocols(&self) -> BTreeMap<String, String> {
        let value = |key: &str| self.values.get(key).map(|set| set.value.to_uppercase());
        let protocols = value("listener.security.protocol.map").unwrap_or_default();
        let protocols: BTreeMap<_, _> =
            protocols.split(',').filter_map(|pair| pair.trim().split_once(':')).collect();

        let listeners = value("listeners").or_else(|| value("advertised.listeners"));
        let listeners = listeners.unwrap_or_default();
        let names = listeners.split(',').filter_map(|listener| listener.trim().split(':').next());
        names
            .map(|name| (name.to_owned(), protocols.get(name).unwrap_or(&name).trim().to_owned()))
            .collect()
    }

    fn add_client_users(&mut self, sources: &Sources) {
        match ClientUsers::read(&sources.environment) {
            Ok(users) if users.is_empty() => {}
            Ok(users) => {
                for (key, value) in users.defaults() {
                    if !self.values.contains_key(key)
                        && let Some(known) = broker_key(key)
                    {
                        self.set(key.to_owned(), known, value, bitnami::origin());
                    }
                }
                self.client_users = users;
            }
            Err(error) => self.errors.push(error),
        }
    }

    fn syntax_error(&mut self, origin: Origin, reason: String) {
        self.errors.push(ConfigError::Syntax { origin, reason });
    }

    fn add(&mut self, key: String, value: String, origin: Origin) {
        if let Some(name) = providers::declaration(&key) {
            self.declarations.insert(name.to_owned(), value);
            return;
        }
        match broker_key(&key) {
            None => self.add_unknown(key, &value, origin),
            Some(known) if value.contains("${") => {
                self.unresolved.insert(key, (known, value, origin));
            }
            Some(known) => {
                self.unresolved.remove(&key);
                self.set(key, known, value, origin);
            }
        }
    }

    fn set(&mut self, key: String, known: &ConfigKey, value: String, origin: Origin) {
        if let Err(error) = known.parse(&value) {
            self.errors.push(ConfigError::Value { origin: origin.clone(), error });
        }
        let secret = known.is_sensitive().then(|| Secret::new(value.trim()));
        let value = if secret.is_some() { HIDDEN.to_owned() } else { value };
        self.values.insert(key, Setting { value, secret, origin });
    }

    /// A file is written for this node, so an unknown key in it is an error. The environment is shared with other
    /// programs, so an unknown variable is an error only if it is nearly a security key.
    fn add_unknown(&mut self, key: String, value: &str, origin: Origin) {
        if let Some(reason) = foreign_keys::refusal(&key, value) {
            return self.errors.push(ConfigError::Rule { origin, key, reason: reason.to_owned() });
        }

        if key == "zookeeper.connect" {
            let setting = Setting { value: value.to_owned(), secret: None, origin: origin.clone() };
            self.zookeeper_connect = Some(setting);
        }

        let variable = match &origin {
            Origin::Environment { variable } => Some(variable.clone()),
            _ => None,
        };
        let of_variable = variable.as_ref().and_then(|variable| {
            environment::service_link(variable, value).or_else(|| foreign_keys::variable(&key))
        });
        if let Some(reason) = of_variable.or_else(|| foreign_keys::key(&key)) {
            return self.foreign.entry(reason).or_default().push(variable.unwrap_or(key));
        }

        let security_key =
            if variable.is_some() { similar_keys::security_key(&key, value) } else { None };
        let is_error = variable.is_none() || security_key.is_some();
        let nearest = security_key.or_else(|| similar_keys::nearest(&key));
        let error = ConfigError::Unknown { origin, key, nearest };
        if is_error {
            self.errors.push(error);
        } else {
            self.notices.push(format!("ignored: {error}"));
        }
    }
}
