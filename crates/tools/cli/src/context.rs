//! Settings that all commands share: the cluster, the output, confirmations.

use std::{
    io::{self, IsTerminal},
    time::Duration,
};

use chronik_client::{Client, ConnectionOptions, Options};
use chronik_connect::settings as connect;
use chronik_env::Env;
use chronik_registry_client::Registry;
use chronik_types::{CONSOLE_CLIENT_ID, HostPort, Timestamp};

use crate::{
    exit::Exit,
    failure::{Failure, Result},
    options::Global,
    output::{Output, warn, write_error},
    profile::{Profiles, Protection},
    properties::{self, Properties},
    registry::{self, OptionalRegistry},
    security,
};

/// The address of a node with the default configuration.
const DEFAULT_BOOTSTRAP: &str = "127.0.0.1:9092";
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
/// A node of Chronik catches up with the controller before it serves a new connection with this ID.
const CLIENT_ID: &str = "chronik-cli";

/// The cluster that the global options select.
pub struct Cluster {
    /// The environment of the process.
    pub env: Env,
    /// The addresses, and the settings of connections.
    pub options: Options,
    /// The schema registry; `None` if the user has disabled it.
    pub registry: Option<Registry>,
    /// Whether that is only the default port of the brokers, where none may be.
    pub is_registry_guessed: bool,
    /// The Kafka Connect clusters.
    pub connect: Vec<chronik_connect::Cluster>,
    /// Whether the profile rejects changes.
    pub is_read_only: bool,
    /// Standard output.
    pub output: Output,
}

/// The settings of a command.
pub struct Context {
    pub(crate) env: Env,
    /// Standard output.
    pub output: Output,
    options: Options,
    /// Those of the schema registry are checked only by the commands that use it.
    properties: Properties,
    protection: Protection,
    profile: Option<String>,
}

impl Context {
    pub(crate) fn new(global: &Global) -> Result<Self> {
        let needs_profile = global.profile.is_some() || global.bootstrap.is_none();
        let profiles =
            if needs_profile { Profiles::read(&Env::real())? } else { Profiles::default() };
        Self::with_profiles(global, &profiles)
    }

    /// The settings with these profiles instead of the stored ones.
    pub(crate) fn with_profiles(global: &Global, profiles: &Profiles) -> Result<Self> {
        let env = Env::real();
        let output = Output::new(global);
        let name = global.profile.clone().or_else(|| profiles.current.clone());
        let profile = name.as_deref().map(|name| profiles.get(name)).transpose()?;
        let mut properties = profile.map(|profile| profile.properties.clone()).unwrap_or_default();
        properties.keys().try_for_each(|name| properties::check_name(name))?;
        let typed = properties::parse_all(&global.properties)?;
        let typed_url = typed.iter().rfind(|(name, _)| name == registry::URL).map(|(_, url)| url);
        if let Some(url) = typed_url.or(global.registry.as_ref()).filter(|url| !url.is_empty()) {
            registry::set_url(&mut properties, url);
        }
        if let Some(choice) = global.connect.as_deref().filter(|choice| !choice.is_empty()) {
            connect::select(&mut properties, choice)?;
        }
        typed.iter().try_for_each(|(name, value)| properties::set(&mut properties, name, value))?;
        let from_profile = profile.map(|profile| profile.bootstrap.as_str());
        let bootstrap = global
            .bootstrap
            .as_deref()
            .or_else(|| properties.get(properties::BOOTSTRAP).map(String::as_str))
            .or(from_profile)
            .unwrap_or(DEFAULT_BOOTSTRAP)
            .to_owned();
        let bootstrap = properties::parse_bootstrap(&bootstrap, &mut properties)?;
        typed.iter().try_for_each(|(name, _)| security::require_protocol(name, &properties))?;
        typed.iter().try_for_each(|(name, _)| registry::require_url(name, &properties))?;
        let timeout = properties::timeout(&properties);
        let connection = ConnectionOptions {
            decompression: None,
            cluster_id: None,
            route: chronik_client::Route::Advertised,
            client_id: properties.get("client.id").map_or(CLIENT_ID, String::as_str).to_owned(),
            timeout: global.timeout.or(timeout).unwrap_or(DEFAULT_TIMEOUT),
            security: security::resolve(&env, &properties, name.as_deref())?,
        };
        Ok(Self {
            env,
            output,
            options: Options { bootstrap, connection },
            properties,
            protection: profile.map(|profile| profile.protection).unwrap_or_default(),
            profile: name,
        })
    }

    /// Connects to the cluster.
    pub(crate) async fn client(&self) -> Result<Client> {
        Ok(Client::connect(&self.env, self.options.clone()).await?)
    }

    /// The schema registry, for a command that needs one.
    pub(crate) fn registry(&self) -> Result<Registry> {
        let found = self.locate_registry(true)?.map(|found| found.registry);
        found.ok_or_else(|| Failure::usage("the schema registry is disabled").help(registry::HELP))
    }

    /// The schema registry, for a command that also works without one.
    pub(crate) fn optional_registry(&self) -> Result<Option<OptionalRegistry>> {
        self.locate_registry(false)
    }

    fn locate_registry(&self, is_required: bool) -> Result<Option<OptionalRegistry>> {
        let timeout = self.options.connection.timeout;
        let tokens = self.options.connection.security.tokens.clone();
        registry::locate(
            &self.env,
            &self.properties,
            self.bootstrap(),
            tokens,
            timeout,
            is_required,
        )
    }

    /// The Kafka Connect clusters of the profile, or the one of `--connect`.
    pub(crate) fn connect_clusters(&self) -> Result<Vec<chronik_connect::Cluster>> {
        Ok(connect::clusters(&self.env, &self.properties, self.options.connection.timeout)?)
    }

    pub(crate) fn into_cluster(mut self) -> Result<Cluster> {
        let connect = self.connect_clusters()?;
        let registry = self.optional_registry()?;
        let is_registry_guessed = registry.as_ref().is_some_and(|found| found.is_guessed);
        if self.options.connection.client_id == CLIENT_ID {
            self.options.connection.client_id = CONSOLE_CLIENT_ID.to_owned();
        }
        let is_read_only = self.protection == Protection::ReadOnly;
        Ok(Cluster {
            env: self.env,
            options: self.options,
            registry: registry.map(|found| found.registry),
            is_registry_guessed,
            connect,
            is_read_only,
            output: self.output,
        })
    }

    /// The addresses, stores and login of the cluster.
    pub(crate) fn options(&self) -> &Options {
        &self.options
    }

    /// Whether commands use the node on this machine, as they do without an option or a profile.
    pub(crate) fn is_default_cluster(&self) -> bool {
        self.profile.is_none() && self.bootstrap() == HostPort::parse(DEFAULT_BOOTSTRAP).as_slice()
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

    /// Warns of the side effects of a change, if it has any, and then asks for confirmation at a terminal. Scripts continue.
    pub(crate) fn confirm_risks(
        &self,
        effect: &str,
        warnings: &[String],
        is_confirmed: bool,
    ) -> Result<()> {
        self.check_writable()?;
        warn(warnings);
        match has_terminal() && !warnings.is_empty() {
            true => self.ask(effect, "yes", is_confirmed),
            false => self.confirm_change(effect, is_confirmed),
        }
    }

    /// Asks for confirmation of a change that cannot be undone. The user types `word`.
    pub(crate) fn confirm_loss(&self, effect: &str, word: &str, is_confirmed: bool) -> Result<()> {
        self.check_writable()?;
        self.ask(effect, word, is_confirmed)
    }

    /// Ends a dry run with the effect that the user would have to confirm.
    pub(crate) fn show_dry_run(&self, effect: &str) -> Result<()> {
        self.output.message(&format!("{effect}\nNothing was changed.\n"))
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
        if !has_terminal() {
            return Err(Failure::usage("confirmation required, but there is no terminal")
                .help(format!("{effect}\nAdd `--yes` to confirm.")));
        }
        write_error(&format!("{effect}\nType {word} to continue: "));
        let mut line = String::new();
        io::stdin().read_line(&mut line)?;
        match line.trim() == word {
            true => Ok(()),
            false => Err(Failure::other("not confirmed; nothing was changed")),
        }
    }
}

fn has_terminal() -> bool {
    io::stdin().is_terminal() && io::stderr().is_terminal()
}
