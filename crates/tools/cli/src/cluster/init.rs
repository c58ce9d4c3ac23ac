//! `chronik cluster init`: the files of a closed cluster.
//!
//! ```text
//! FOLDER/  ca.pem  ca.key  admin.properties
//!          MACHINE/     server.properties  node.pem  setup.yaml  install.sh
//!          prometheus/  chronik.yml  ca.pem  password  targets/MACHINE.yml
//! ```
//!
//! **Invariants**
//! - These files are the only state. A further machine gets the settings that the folder of the first one has now.
//! - Only `--renew` replaces files, and only certificates. All checks precede the first write.

mod authority;
mod folder;
mod machines;
mod texts;

use std::{path::PathBuf, time::Duration};

use chronik_env::Env;
use clap::Args;

use self::{
    authority::Authority,
    folder::{ADMIN, CA, CA_KEY, CERTIFICATE, CONFIGURATION, Folder, NewFiles},
    machines::{Machine, Node, Settings},
};
use crate::{
    exit::Exit,
    failure::{Failure, Result},
    import,
    output::{Output, warn},
    profile::{Profile, Profiles},
    properties::Properties,
    settings::parse_assignment,
    units::{parse_duration, plural},
};

/// Arguments of `cluster init`.
#[derive(Args, Debug)]
pub struct InitArgs {
    /// The folder to write; the profile of the administrator gets its name
    folder: PathBuf,
    /// At least three host names or IP addresses, each as NAME or NAME=RACK
    #[arg(value_name = "MACHINE", required_unless_present = "renew", value_parser = Machine::parse)]
    machines: Vec<Machine>,
    /// Bucket for the backup, such as s3://records/production
    #[arg(long, value_name = "URL", conflicts_with_all = ["add", "renew"])]
    bucket: Option<String>,
    /// A further setting of all nodes, such as remote.log.storage.region=eu-central-1
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = parse_assignment, conflicts_with = "renew")]
    settings: Vec<(String, String)>,
    /// The certificate of your own CA, followed by its issuers [default: a new CA]
    #[arg(long, value_name = "FILE", requires = "ca_key", conflicts_with_all = ["add", "renew"])]
    ca: Option<PathBuf>,
    /// The key of your own CA, in PEM without a password; it is not copied
    #[arg(long, value_name = "FILE")]
    ca_key: Option<PathBuf>,
    /// How long the certificates of the machines are valid
    #[arg(long, value_name = "DURATION", default_value = "730d", value_parser = parse_duration)]
    valid_for: Duration,
    /// Add the machines to the cluster in the folder
    #[arg(long)]
    add: bool,
    /// Replace the certificates of the machines in the folder, by default of all
    #[arg(long, conflicts_with = "add")]
    renew: bool,
}

pub(crate) fn run(env: &Env, output: &Output, args: &InitArgs) -> Result<()> {
    let folder = Folder::new(env, &args.folder)?;
    let report = if args.add {
        add(env, &folder, args)?
    } else if args.renew {
        renew(env, &folder, args)?
    } else {
        create(env, &folder, args)?
    };
    output.message(&report)
}

fn create(env: &Env, folder: &Folder<'_>, args: &InitArgs) -> Result<String> {
    folder.check_empty()?;
    let name = folder.name()?;
    let mut profiles = Profiles::read(env)?;
    if profiles.profiles.contains_key(name) {
        return Err(Failure::new(Exit::Configuration, format!("profile {name} exists"))
            .help(format!("Name another folder, or run `chronik profile delete {name}`.")));
    }

    let mut files = NewFiles::default();
    let authority = match (&args.ca, &args.ca_key) {
        (Some(certificate), Some(key)) => Authority::read(env, certificate, key)?,
        (None, Some(_)) => return Err(Failure::usage("--ca-key needs --ca")),
        (_, None) => {
            let authority = Authority::generate(env, name)?;
            files.add(CA_KEY, authority.key());
            authority
        }
    };
    files.add(CA, authority.certificates());

    let nodes = machines::first_nodes(&args.machines)?;
    let secrets = texts::Secrets::generate(env);
    let mut settings = texts::shared_settings(&nodes, &secrets, args.bucket.as_deref())?;
    machines::apply(&mut settings, &args.settings)?;
    for node in &nodes {
        add_node(&mut files, &authority, node, &settings, args.valid_for)?;
    }

    let admin = texts::admin_properties(&nodes, &secrets);
    files.add(ADMIN, admin.clone());
    files.add("prometheus/chronik.yml", texts::prometheus_job(name));
    files.add("prometheus/password", secrets.prometheus);
    files.add("prometheus/ca.pem", authority.certificates());
    folder.write(&files)?;

    let stores = ["ssl.truststore.location", "schema.registry.ssl.truststore.location"];
    let stores = stores.map(|key| (key.to_owned(), folder.path(CA).display().to_string()));
    let imported = import::convert(env, &folder.path(ADMIN), &admin, Properties::new(), &stores)?;
    let profile = Profile {
        bootstrap: imported.bootstrap,
        properties: imported.properties,
        ..Profile::default()
    };
    profiles.profiles.insert(name.to_owned(), profile);
    profiles.write(env)?;

    if !settings.contains_key(texts::BUCKET) {
        warn(&["without --bucket, the cluster has no backup".to_owned()]);
    }
    Ok(format!(
        "Wrote {folder} for {}, and the profile {name}. Keep the folder secret: it gives full access to the cluster.\n\
         {INSTALL}Then run `sudo systemctl enable --now chronik` there, and `chronik -P {name} doctor` here.\n",
        plural(nodes.len(), "machine")
    ))
}

const INSTALL: &str = "Copy its folder to each machine, and run `sudo sh MACHINE/install.sh`.\n";

fn add(env: &Env, folder: &Folder<'_>, args: &InitArgs) -> Result<String> {
    let (known, mut settings) = folder.read_nodes()?;
    let authority = existing_authority(env, folder, args)?;
    machines::apply(&mut settings, &args.settings)?;

    let nodes = machines::further_nodes(&known, &args.machines)?;
    let mut files = NewFiles::default();
    for node in &nodes {
        add_node(&mut files, &authority, node, &settings, args.valid_for)?;
    }
    folder.check_missing(&files)?;
    folder.write(&files)?;

    let added =
        nodes.iter().map(|node| format!("Added {} as broker {}.\n", node.machine.name, node.id));
    Ok(format!(
        "{}{INSTALL}Start the service there, run `chronik cluster rebalance`, and give Prometheus the new files in {}.\n",
        added.collect::<String>(),
        folder.path("prometheus/targets").display()
    ))
}

fn renew(env: &Env, folder: &Folder<'_>, args: &InitArgs) -> Result<String> {
    let (known, _) = folder.read_nodes()?;
    let authority = existing_authority(env, folder, args)?;

    let mut names = Vec::from_iter(known.iter().map(|node| &node.machine.name));
    if let Some(unknown) = args.machines.iter().find(|machine| !names.contains(&&machine.name)) {
        return Err(Failure::new(
            Exit::NotFound,
            format!("{folder} has no machine {}", unknown.name),
        )
        .help("`--add` adds a machine."));
    }
    names.retain(|name| {
        args.machines.is_empty() || args.machines.iter().any(|named| named.name == **name)
    });

    let mut files = NewFiles::default();
    let mut report = String::new();
    for name in names {
        let issued = authority.issue(name, args.valid_for)?;
        files.add(&format!("{name}/{CERTIFICATE}"), issued.store);
        report += &format!("Renewed the certificate of {name} until {}.\n", issued.last_day);
    }
    folder.write(&files)?;
    Ok(format!("{report}{INSTALL}The nodes need no restart.\n"))
}

fn existing_authority(env: &Env, folder: &Folder<'_>, args: &InitArgs) -> Result<Authority> {
    let key = args.ca_key.clone().unwrap_or_else(|| folder.path(CA_KEY));
    if args.ca_key.is_none() && !env.disk.exists(&key) {
        return Err(Failure::usage(format!("{folder} has no {CA_KEY}"))
            .help("Name the key of your CA with `--ca-key FILE`."));
    }
    Authority::read(env, &folder.path(CA), &key)
}

/// Adds the folder of a machine, and its target for Prometheus.
fn add_node(
    files: &mut NewFiles,
    authority: &Authority,
    node: &Node,
    shared: &Settings,
    valid_for: Duration,
) -> Result<()> {
    let name = &node.machine.name;
    files.add(&format!("{name}/{CONFIGURATION}"), node.configuration(shared)?);
    files.add(&format!("{name}/{CERTIFICATE}"), authority.issue(name, valid_for)?.store);
    files.add(&format!("{name}/setup.yaml"), texts::SETUP.to_owned());
    files.add(&format!("{name}/install.sh"), texts::INSTALL_SCRIPT.to_owned());
    files.add(&format!("prometheus/targets/{name}.yml"), texts::prometheus_target(&node.machine));
    Ok(())
}
