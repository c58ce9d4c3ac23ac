//! The machines of a cluster: their IDs, their roles and their configuration files.

use std::collections::{BTreeMap, BTreeSet};

use chronik_config::{ConfigFile, Sources};
use chronik_types::HostPort;
use rustls::pki_types::ServerName;

use crate::{
    exit::Exit,
    failure::{Failure, Result},
};

pub(super) const CLIENT_PORT: u16 = 9092;
pub(super) const CONTROLLER_PORT: u16 = 9093;
/// They survive the loss of one. Further machines are only brokers, so the files of the others need no change.
const CONTROLLERS: usize = 3;

const ID: &str = "node.id";
const ROLES: &str = "process.roles";
const LISTENERS: &str = "listeners";
const ADVERTISED: &str = "advertised.listeners";
const RACK: &str = "broker.rack";
/// The keys that differ between machines.
const OWN_KEYS: [&str; 5] = [ID, ROLES, LISTENERS, ADVERTISED, RACK];

/// The keys on which the profile, the job of Prometheus and `install.sh` depend.
const FIXED_KEYS: [&str; 6] = [
    "admin.listener",
    "bootstrap.scram.credentials",
    "controller.quorum.voters",
    "schema.registry.listener",
    "setup.file",
    "ssl.keystore.location",
];

/// Values by key.
pub(super) type Settings = BTreeMap<String, String>;

/// A machine as the user names it.
#[derive(Clone, Debug)]
pub(super) struct Machine {
    /// A host name or an IP address, and so also a safe name of a folder.
    pub name: String,
    pub rack: Option<String>,
}

/// A machine with its place in the cluster.
pub(super) struct Node {
    pub id: u32,
    pub machine: Machine,
    pub is_controller: bool,
}

impl Machine {
    pub fn parse(text: &str) -> Result<Self, String> {
        let (name, rack) =
            text.split_once('=').map_or((text, None), |(name, rack)| (name, Some(rack)));
        if ServerName::try_from(name).is_err() || name.ends_with('.') {
            return Err("write a host name or an IP address without a port, and separate machines by spaces".to_owned());
        }
        if name.eq_ignore_ascii_case("prometheus") {
            return Err(
                "the folder for Prometheus has this name; add the domain of the machine".to_owned()
            );
        }
        if rack.is_some_and(|rack| rack.trim().is_empty()) {
            return Err("the rack is empty; write NAME or NAME=RACK".to_owned());
        }
        Ok(Self { name: name.to_ascii_lowercase(), rack: rack.map(str::to_owned) })
    }

    pub fn address(&self, port: u16) -> HostPort {
        HostPort { host: self.name.clone(), port }
    }
}

/// The nodes of a new cluster. Its controllers are in different racks, as far as possible.
pub(super) fn first_nodes(machines: &[Machine]) -> Result<Vec<Node>> {
    if machines.len() < CONTROLLERS {
        return Err(Failure::usage("a cluster needs three machines to survive the loss of one")
            .help("Write `chronik cluster init FOLDER MACHINE MACHINE MACHINE`."));
    }
    check(machines.iter())?;

    let node = |(id, machine): (u32, &Machine)| Node {
        id,
        machine: machine.clone(),
        is_controller: false,
    };
    let mut nodes = Vec::from_iter((1..).zip(machines).map(node));

    let mut racks = BTreeSet::new();
    let mut candidates = Vec::from_iter(
        nodes.iter_mut().map(|node| (!racks.insert(node.machine.rack.clone()), node)),
    );
    candidates.sort_by_key(|(repeats_rack, _)| *repeats_rack);
    for (_, node) in candidates.into_iter().take(CONTROLLERS) {
        node.is_controller = true;
    }
    Ok(nodes)
}

/// The nodes that join the `known` ones.
pub(super) fn further_nodes(known: &[Node], machines: &[Machine]) -> Result<Vec<Node>> {
    check(known.iter().map(|node| &node.machine).chain(machines))?;

    let first_id = known.iter().map(|node| node.id).max().unwrap_or(0).saturating_add(1);
    let node = |(machine, id): (&Machine, u32)| Node {
        id,
        machine: machine.clone(),
        is_controller: false,
    };
    Ok(machines.iter().zip(first_id..=u32::MAX).map(node).collect())
}

fn check<'m>(machines: impl Iterator<Item = &'m Machine> + Clone) -> Result<()> {
    let mut names = BTreeSet::new();
    if let Some(repeated) = machines.clone().find(|machine| !names.insert(&machine.name)) {
        return Err(Failure::usage(format!(
            "the cluster has the machine {} already",
            repeated.name
        )));
    }

    let without_rack = machines.clone().find(|machine| machine.rack.is_none());
    match without_rack.zip(machines.into_iter().find(|machine| machine.rack.is_some())) {
        Some((without, with)) => {
            Err(Failure::usage(format!("{} has a rack, but {} has none", with.name, without.name))
                .help("Write all machines as NAME=RACK, or none."))
        }
        None => Ok(()),
    }
}

/// Adds the values of `--set`.
pub(super) fn apply(settings: &mut Settings, changes: &[(String, String)]) -> Result<()> {
    let is_fixed = |key: &str| OWN_KEYS.contains(&key) || FIXED_KEYS.contains(&key);
    if let Some((key, _)) = changes.iter().find(|(key, _)| is_fixed(key)) {
        return Err(Failure::usage(format!(
            "--set cannot change {key}, because the other files depend on it"
        ))
        .help("Edit the written files instead."));
    }
    settings.extend(changes.iter().cloned());
    Ok(())
}

impl Node {
    /// The node of a file in the folder `name`. Only the shared settings remain.
    pub fn take_from(settings: &mut Settings, name: &str) -> Result<Self, String> {
        let id = settings.get(ID).and_then(|id| id.trim().parse().ok());
        let node = Self {
            id: id.ok_or_else(|| format!("{ID} is missing, or is not a number"))?,
            machine: Machine { rack: settings.get(RACK).cloned(), ..Machine::parse(name)? },
            is_controller: settings.get(ROLES).is_none_or(|roles| roles.contains("controller")),
        };
        let own_address = format!("://{}", node.machine.address(CLIENT_PORT));
        if !settings.get(ADVERTISED).is_some_and(|addresses| addresses.contains(&own_address)) {
            return Err(format!(
                "{ADVERTISED} lacks {name}:{CLIENT_PORT}; give the folder the name of its machine, or move it away"
            ));
        }

        settings.retain(|key, _| !OWN_KEYS.contains(&key.as_str()));
        Ok(node)
    }

    /// The content of `server.properties`, which a node accepts.
    pub fn configuration(&self, shared: &Settings) -> Result<String> {
        // The variables and files of placeholders exist only on the machine.
        let resolvable = shared.iter().map(|(key, value)| {
            let is_secret =
                chronik_config_keys::broker_key(key).is_some_and(|key| key.is_sensitive());
            let stand_in = (is_secret && value.contains("${")).then(|| "x".repeat(32));
            (key.clone(), stand_in.unwrap_or_else(|| value.clone()))
        });
        let file = ConfigFile {
            path: super::CONFIGURATION.into(),
            text: self.text(&resolvable.collect()),
        };

        match chronik_config::parse(&Sources { file: Some(file), ..Sources::default() }) {
            Ok(_) => Ok(self.text(shared)),
            Err(errors) => {
                let errors = Vec::from_iter(errors.iter().map(ToString::to_string)).join("\n");
                Err(Failure::new(
                    Exit::Configuration,
                    format!("the nodes would not start: {errors}"),
                )
                .help("Correct --bucket or --set. Nothing was written."))
            }
        }
    }

    fn text(&self, shared: &Settings) -> String {
        let mut roles = "broker".to_owned();
        let mut listeners = format!("SASL_SSL://:{CLIENT_PORT}");
        let mut advertised = format!("SASL_SSL://{}", self.machine.address(CLIENT_PORT));
        if self.is_controller {
            roles += ",controller";
            listeners += &format!(",CONTROLLER://:{CONTROLLER_PORT}");
            advertised += &format!(",CONTROLLER://{}", self.machine.address(CONTROLLER_PORT));
        }

        // `install.sh` recognizes its files by the first line.
        let mut text = String::from("# Written by `chronik cluster init`.\n\n# This machine.\n");
        for (key, value) in [
            (ID, self.id.to_string()),
            (ROLES, roles),
            (LISTENERS, listeners),
            (ADVERTISED, advertised),
        ] {
            text += &line(key, &value);
        }
        text.extend(self.machine.rack.iter().map(|rack| line(RACK, rack)));

        text += "\n# All machines. `chronik config` explains each key.\n";
        text.extend(shared.iter().map(|(key, value)| line(key, value)));
        text
    }
}

/// A line in Java's format of properties.
fn line(key: &str, value: &str) -> String {
    let escaped = |text: &str| text.replace('\\', "\\\\").replace('\n', "\\n").replace('\r', "\\r");
    format!("{}={}\n", escaped(key), escaped(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn controllers(machines: &str) -> Vec<String> {
        let machines =
            Vec::from_iter(machines.split(' ').map(|text| Machine::parse(text).unwrap()));
        let nodes = first_nodes(&machines).unwrap().into_iter();
        nodes.filter(|node| node.is_controller).map(|node| node.machine.name).collect()
    }

    #[test]
    fn controllers_are_in_different_racks() {
        assert_eq!(controllers("a b c d"), ["a", "b", "c"]);
        assert_eq!(controllers("a=1 b=1 c=2 d=2 e=3 f=3"), ["a", "c", "e"]);
        assert_eq!(controllers("a=1 b=1 c=1 d=2"), ["a", "b", "d"]);
    }

    #[test]
    fn a_machine_is_a_host_name_or_an_address() {
        for text in ["kafka-1", "Kafka.example=zone a", "10.0.0.1", "2001:db8::1=a"] {
            assert!(Machine::parse(text).is_ok(), "{text}");
        }
        for text in ["", "a,b", "a:9092", "../a", "..", "a b", "*.example", "a=", "prometheus"] {
            assert!(Machine::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_value_is_read_as_it_was_given() {
        let value = "a\\b\nnode.id=7 \u{e4}";
        let entries = chronik_config::properties::parse(&line("key", value));
        assert_eq!(Vec::from_iter(entries.into_iter().map(|entry| entry.unwrap().value)), [value]);
    }
}
