//! Settings that all commands share: the cluster, the output, confirmations.

use std::{
    collections::BTreeMap,
    io::{self, IsTerminal, Write},
    time::Duration,
};

use chronik_client::{Client, ConnectionOptions, Options};
use chronik_env::Env;
use chronik_types::{CONSOLE_CLIENT_ID, HostPort, Timestamp};

use crate::{
    Cluster,
    args::Global,
    exit::Exit,
    failure::{Failure, Result},
    output::Output,
    profile::{Profiles, Protection},
    security,
    similarity::nearest,
    units::parse_duration,
};

/// The address of a node with the default configuration.
const DEFAULT_BOOTSTRAP: &str = "127.0.0.1:9092";
const DEFAULT_PORT: u16 = 9092;
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
const CLIENT_ID: &str = "chronik-cli";

/// The properties that `-X` and profiles can contain, besides those of `security`.
const PROPERTIES: &[&str] = &["bootstrap.servers", "client.id", "request.timeout.ms"];

/// The settings of a command.
pub struct Context {
    pub(crate) env: Env,
    /// Standard output.
    pub output: Output,
    options: Options,
    protection: Protection,
    profile: Option<String>,
}

impl Context {
    pub(crate) fn new(global: &Global) -> Result<Self> {
        let env = Env::real();
        let output = Output::new(global);
        let needs_profile = global.profile.is_some() || global.bootstrap.is_none();
        let profiles = if needs_profile { Profiles::read(&env)? } else { Profiles::default() };
        let name = global.profile.clone().or_else(|| profiles.current.clone());
        let profile = name.as_deref().map(|name| profiles.get(name)).transpose()?;
        let mut properties = profile.map(|profile| profile.properties.clone()).unwrap_or_default();
        for property in &global.properties {
            let (key, value) = property.split_once('=').ok_or_else(|| {
                Failure::usage(format!("`-X {property}` is not of the form KEY=VALUE"))
            })?;
            properties.insert(key.trim().to_owned(), value.trim().to_owned());
        }
        check_properties(&properties)?;
        let from_profile = profile.map(|profile| profile.bootstrap.as_str());
        let bootstrap = global
            .bootstrap
            .as_deref()
            .or_else(|| properties.get("bootstrap.servers").map(String::as_str))
            .or(from_profile)
            .unwrap_or(DEFAULT_BOOTSTRAP);
        let timeout = properties.get("request.timeout.ms");
        let timeout = timeout.and_then(|text| parse_duration(&format!("{text}ms")).ok());
        let connection = ConnectionOptions {
            decompression: None,
            client_id: properties.get("client.id").map_or(CLIENT_ID, String::as_str).to_owned(),
            timeout: global.timeout.or(timeout).unwrap_or(DEFAULT_TIMEOUT),
            security: security::resolve(&env, &properties)?,
        };
        Ok(Self {
            env,
            output,
            options: Options { bootstrap: parse_bootstrap(bootstrap)?, connection },
            protection: profile.map(|profile| profile.protection).unwrap_or_default(),
            profile: name,
        })
    }

    /// Connects to the cluster.
    pub(crate) async fn client(&self) -> Result<Client> {
        Ok(Client::connect(&self.env, self.options.clone()).await?)
    }

    pub(crate) fn into_cluster(mut self) -> Cluster {
        if self.options.connection.client_id == CLIENT_ID {
            self.options.connection.client_id = CONSOLE_CLIENT_ID.to_owned();
        }
        let is_read_only = self.protection == Protection::ReadOnly;
        Cluster { env: self.env, options: self.options, is_read_only, output: self.output }
    }

    /// The addresses of the cluster.
    pub(crate) fn bootstrap(&self) -> &[HostPort] {
        &self.options.bootstrap
    }

    pub(crate) fn connection_options(&self) -> &ConnectionOptions {
        &self.options.connection
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.env.clock.wall()
    }

    /// Checks that the profile allows a change that can be undone. Protected clusters ask for confirmation.
    pub(crate) fn confirm_change(&self, effect: &str, is_confirmed: bool) -> Result<()> {
        self.check_writable()?;
        match self.protection {
            Protection::Protected => self.ask(effect, "yes", is_confirmed),
            Protection::None | Protection::ReadOnly => Ok(()),
        }
    }

    /// Asks for confirmation of a change that cannot be undone. The user types `word`.
    pub(crate) fn confirm_loss(&self, effect: &str, word: &str, is_confirmed: bool) -> Result<()> {
        self.check_writable()?;
        self.ask(effect, word, is_confirmed)
    }

    /// Whether the profile allows changes.
    pub(crate) fn is_writable(&self) -> bool {
        self.protection != Protection::ReadOnly
    }

    fn check_writable(&self) -> Result<()> {
        let name = self.profile.as_deref().unwrap_or_default();
        match self.protection {
            Protection::ReadOnly => {
                Err(Failure::new(Exit::Configuration, format!("profile {name} is read-only")))
            }
            Protection::None | Protection::Protected => Ok(()),
        }
    }

    fn ask(&self, effect: &str, word: &str, is_confirmed: bool) -> Result<()> {
        if is_confirmed {
            return Ok(());
        }
        if !io::stdin().is_terminal() || !io::stderr().is_terminal() {
            return Err(Failure::usage("confirmation required, but there is no terminal")
                .help(format!("{effect}\nAdd `--yes` to confirm.")));
        }
        anstream::eprint!("{effect}\nType {word} to continue: ");
        let _ = io::stderr().flush();
        let mut line = String::new();
        io::stdin().read_line(&mut line)?;
        match line.trim() == word {
            true => Ok(()),
            false => Err(Failure::other("not confirmed; nothing was changed")),
        }
    }
}

fn check_properties(properties: &BTreeMap<String, String>) -> Result<()> {
    let known: Vec<&str> = PROPERTIES.iter().chain(security::PROPERTIES).copied().collect();
    let unknown = properties.keys().find(|key| !known.contains(&key.as_str()));
    unknown.map_or(Ok(()), |key| {
        let help = match nearest(key, known.iter().copied()) {
            Some(similar) => format!("Did you mean {similar}?"),
            None => format!("The properties are {}.", known.join(", ")),
        };
        Err(Failure::new(Exit::Configuration, format!("unknown client property {key}")).help(help))
    })
}

/// Parses addresses separated by commas. The default port is 9092.
fn parse_bootstrap(text: &str) -> Result<Vec<HostPort>> {
    let parts = text.split(',').map(str::trim).filter(|part| !part.is_empty());
    let addresses: Option<Vec<_>> = parts
        .map(|part| {
            let with_port = || HostPort::parse(&format!("{part}:{DEFAULT_PORT}"));
            HostPort::parse(part).or_else(|| (!part.contains(':')).then(with_port)?)
        })
        .collect();
    addresses.filter(|addresses| !addresses.is_empty()).ok_or_else(|| {
        Failure::usage(format!("`{text}` is not a list of addresses"))
            .help("Use HOST:PORT, and separate several addresses by commas.")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_port_is_optional() {
        let shown = |text| {
            parse_bootstrap(text)
                .map(|parsed| parsed.iter().map(ToString::to_string).collect::<Vec<_>>().join(" "))
        };
        assert_eq!(shown("a, b:1,[::1]:2").unwrap(), "a:9092 b:1 [::1]:2");
        for text in ["", ",", "a:b", "a b"] {
            assert_eq!(shown(text).unwrap_err().exit, Exit::Usage, "{text}");
        }
    }
}
