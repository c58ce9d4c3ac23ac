//! `chronik profile`: named clusters.

use std::path::{Path, PathBuf};

use chronik_admin::service_urls::ServiceUrls;
use chronik_connect::settings as connect;
use chronik_env::{Env, env_var};
use clap::{Args, Subcommand};
use serde::Serialize;

use crate::{
    columns::{Align, Cell, Column},
    exit::Exit,
    failure::{Failure, Result},
    files,
    import::{self, Imported},
    options::Global,
    output::Output,
    profile::{Profile, Profiles, Protection, login_file},
    properties::{self, BOOTSTRAP, Properties},
    registry, security,
    settings::parse_assignment,
};

/// Size limit of an imported file.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Arguments of `profile`.
#[derive(Args, Debug)]
pub struct ProfileArgs {
    #[command(subcommand)]
    command: ProfileCommand,
    /// Show the profiles after the change, but do not save them
    #[arg(long, global = true)]
    dry_run: bool,
}

/// A command for profiles.
#[derive(Debug, Subcommand)]
enum ProfileCommand {
    /// List profiles
    #[command(visible_alias = "ls")]
    List,
    /// Use a profile for all following commands
    Use {
        /// The profile
        name: String,
    },
    /// Create or change a profile; `--bootstrap` sets its cluster, `--registry` its schema registry, `--connect` its Connect cluster
    Set(SetArgs),
    /// Delete a profile
    #[command(visible_alias = "rm")]
    Delete {
        /// The profile
        name: String,
    },
    /// Create a profile from a configuration file of a Java client, librdkafka, kcat or rpk; `-b` and `-X` add to it
    Import {
        /// The file, such as rpk.yaml, kcat.conf or client.properties
        file: PathBuf,
        /// Name of the profile
        #[arg(long, default_value = "default")]
        name: String,
    },
}

/// Arguments of `profile set`.
#[derive(Args, Debug)]
struct SetArgs {
    /// The profile
    name: String,
    /// Restriction of changes: protected asks before every change, read-only rejects them
    #[arg(long, value_name = "LEVEL")]
    protection: Option<Protection>,
    /// Set a Kafka client property; without value, remove it
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = parse_assignment)]
    changes: Vec<(String, String)>,
}

#[derive(Debug, Serialize)]
struct Listed {
    profile: String,
    current: bool,
    bootstrap: String,
    protection: Protection,
}

const COLUMNS: [Column<Listed>; 4] = [
    Column { title: "PROFILE", align: Align::Left, cell: |row| row.profile.as_str().into() },
    Column {
        title: "CURRENT",
        align: Align::Left,
        cell: |row| Cell::known(row.current.then_some("yes")),
    },
    Column { title: "BOOTSTRAP", align: Align::Left, cell: |row| row.bootstrap.as_str().into() },
    Column {
        title: "PROTECTION",
        align: Align::Left,
        cell: |row| match row.protection {
            Protection::None => Cell::known(None::<String>),
            Protection::Protected => "protected".into(),
            Protection::ReadOnly => "read-only".into(),
        },
    },
];

/// Runs without the settings of a profile, which can be wrong.
pub(crate) fn run(global: &Global, args: &ProfileArgs) -> Result<()> {
    let env = Env::real();
    let output = Output::new(global);
    let mut profiles = Profiles::read(&env)?;
    let mut report = None;
    match &args.command {
        ProfileCommand::List => return list(&output, &profiles),
        ProfileCommand::Use { name } => {
            profiles.get(name)?;
            profiles.current = Some(name.clone());
            if !args.dry_run {
                report = Some(format!("Commands now use {name}."));
            }
        }
        ProfileCommand::Set(args) => set(&env, global, &mut profiles, args)?,
        ProfileCommand::Delete { name } => {
            profiles.get(name)?;
            if !args.dry_run {
                remove_login(&env, name)?;
            }
            profiles.profiles.remove(name);
            profiles.current = profiles.current.take().filter(|current| current != name);
        }
        ProfileCommand::Import { file, name } => {
            report = Some(import(&env, global, &mut profiles, file, name)?);
        }
    }
    if profiles.current.is_none() && profiles.profiles.len() == 1 {
        profiles.current = profiles.profiles.keys().next().cloned();
    }
    if !args.dry_run {
        profiles.write(&env)?;
    }
    report.iter().for_each(|report| output.note(report));
    if args.dry_run {
        list(&output, &profiles)?;
        output.note("Nothing was changed.");
    }
    Ok(())
}

/// Deletes the tokens of a profile, which a later profile of that name must not inherit.
fn remove_login(env: &Env, profile: &str) -> Result<()> {
    let path = login_file(env, profile)?.path;
    if !env.disk.exists(&path) {
        return Ok(());
    }

    let removed = env.disk.remove_file(&path);
    removed.map_err(|error| Failure::other(format!("{}: {error}", path.display())))
}

fn list(output: &Output, profiles: &Profiles) -> Result<()> {
    let row = |(name, profile): (&String, &Profile)| Listed {
        profile: name.clone(),
        current: profiles.current.as_ref() == Some(name),
        bootstrap: profile.bootstrap.clone(),
        protection: profile.protection,
    };
    let listed: Vec<Listed> = profiles.profiles.iter().map(row).collect();
    if listed.is_empty() {
        output.note("No profiles. `chronik profile set NAME --bootstrap HOST:PORT` creates one.");
    }
    output.rows(&COLUMNS, &listed)
}

/// The properties of `-X`, the addresses of `-b`, and the URLs of `--registry` and `--connect`.
fn typed_properties(global: &Global) -> Result<Vec<(String, String)>> {
    let mut typed = properties::parse_all(&global.properties)?;
    typed.extend(global.bootstrap.clone().map(|addresses| (BOOTSTRAP.to_owned(), addresses)));
    typed.extend(global.registry.clone().map(|url| (registry::URL.to_owned(), url)));
    typed.extend(global.connect.clone().map(|urls| (connect::DEFAULT_URLS.to_owned(), urls)));
    Ok(typed)
}

/// The addresses of a new profile for which no others are given.
fn default_properties() -> Properties {
    let addresses = env_var("CHRONIK_BOOTSTRAP").filter(|addresses| !addresses.is_empty());
    addresses.map(|addresses| (BOOTSTRAP.to_owned(), addresses)).into_iter().collect()
}

fn set(env: &Env, global: &Global, profiles: &mut Profiles, args: &SetArgs) -> Result<()> {
    let new = || Profile { properties: default_properties(), ..Profile::default() };
    let mut profile = profiles.profiles.get(&args.name).cloned().unwrap_or_else(new);
    profile.protection = args.protection.unwrap_or(profile.protection);
    for (name, mut value) in args.changes.iter().cloned().chain(typed_properties(global)?) {
        if value.is_empty() {
            profile
                .properties
                .retain(|known, _| *known != name && known != properties::stored_name(&name));
        } else {
            import::make_absolute(env, &name, &mut value, None);
            properties::set(&mut profile.properties, &name, &value)?;
        }
    }
    profile.bootstrap = profile.properties.remove(BOOTSTRAP).unwrap_or(profile.bootstrap);
    if profile.bootstrap.is_empty() {
        return Err(Failure::usage("a new profile needs `--bootstrap HOST:PORT`"));
    }
    properties::parse_bootstrap(&profile.bootstrap, &mut Properties::new())?;
    profile.properties.get(registry::URL).map(|url| registry::parse_urls(url)).transpose()?;
    connect::check_urls(&profile.properties)?;
    profiles.profiles.insert(args.name.clone(), profile);
    Ok(())
}

/// Creates or replaces a profile. Returns the report.
fn import(
    env: &Env,
    global: &Global,
    profiles: &mut Profiles,
    file: &Path,
    name: &str,
) -> Result<String> {
    let text = files::read_text(env, file, FILE_BYTES_MAX)
        .map_err(|error| Failure::new(Exit::NotFound, format!("{}: {error}", file.display())))?;
    let imported =
        import::convert(env, file, &text, default_properties(), &typed_properties(global)?);
    let Imported { bootstrap, properties, unused, registry_fault } =
        imported.map_err(|failure| Failure {
            message: format!("{}: {}", file.display(), failure.message),
            ..failure
        })?;
    let protocol = properties.get(security::PROTOCOL).map_or("PLAINTEXT", String::as_str);
    let mut report = format!("Profile {name}: {bootstrap} with {protocol}");
    if let Some(Ok(ServiceUrls { urls, .. })) =
        properties.get(registry::URL).map(|url| registry::parse_urls(url))
    {
        report.push_str(&format!("\nSchema registry: {}", urls.join(",")));
    }
    if let Some(fault) = registry_fault {
        report.push_str(&format!("\nThe schema registry is left out: {fault}"));
    }
    if !unused.is_empty() {
        report.push_str(&format!("\nNot needed by the command line: {}", unused.join(", ")));
    }
    let old = profiles.profiles.get(name).map(|old| old.protection);
    if old.is_some() {
        report.push_str("\nIt replaces the profile of that name, and keeps its protection.");
    }
    report.push_str(&format!("\n`chronik doctor -P {name}` checks the connection."));
    let protection = old.unwrap_or_default();
    profiles.profiles.insert(name.to_owned(), Profile { bootstrap, protection, properties });
    Ok(report)
}
