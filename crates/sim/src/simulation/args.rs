//! Command line of the simulator.

use super::mutations;
use super::plan::{GroupKind, Scenario};

const USAGE: &str =
    "usage: chronik-sim --seed N [--trace] [--debug] [--quiet] [--calm] [--damage] [--nodes N] [--mutation NAME]
                   [--groups consumer,converting,share,streams|none] [--cut-links] [--schemas] [--mirror] [--tier]
                   [--half-failures] [--scenario NAME]
       chronik-sim --list-mutations";

pub enum Command {
    Run(Args),
    ListMutations,
}

/// Options of a run.
#[derive(Clone, Debug, Default)]
pub struct Args {
    pub seed: u64,
    /// Print every event.
    pub trace: bool,
    /// Include debug events in the trace. This changes its hash.
    pub debug: bool,
    /// Print only the result.
    pub quiet: bool,
    /// Run without faults.
    pub calm: bool,
    /// Also damage files and fill disks.
    pub damage: bool,
    /// Also interrupt single links between nodes, for a long time.
    pub cut_links: bool,
    /// Run the clients of the schema registry, and by default no group with members.
    pub schemas: bool,
    /// Run two clusters, one of which has a mirror of the other.
    pub mirror: bool,
    /// Upload records to an object store, and restore the cluster from it.
    pub tier: bool,
    /// Instead of the usual faults: faults that remain, and actions of an operator.
    pub half_failures: bool,
    /// The only scenario of these, instead of those that follow from the seed.
    pub scenario: Option<Scenario>,
    /// Number of nodes, instead of the one that follows from the seed.
    pub nodes: Option<u64>,
    /// The groups with members, instead of those that follow from the seed.
    pub groups: Option<Vec<GroupKind>>,
    /// The mutation that is switched on.
    pub mutation: Option<&'static str>,
}

pub fn parse(mut words: impl Iterator<Item = String>) -> Result<Command, String> {
    let mut args = Args::default();
    let mut seed = None;
    while let Some(word) = words.next() {
        let mut number = || {
            let value = words.next().and_then(|value| value.parse().ok());
            value.ok_or_else(|| format!("{word} needs a number\n{USAGE}"))
        };
        match word.as_str() {
            "--list-mutations" => return Ok(Command::ListMutations),
            "--seed" => seed = Some(number()?),
            "--nodes" => args.nodes = Some(number()?),
            "--trace" => args.trace = true,
            "--debug" => args.debug = true,
            "--quiet" => args.quiet = true,
            "--damage" => args.damage = true,
            "--cut-links" => args.cut_links = true,
            "--schemas" => args.schemas = true,
            "--mirror" => args.mirror = true,
            "--tier" => args.tier = true,
            "--half-failures" => args.half_failures = true,
            "--scenario" => {
                args.half_failures = true;
                args.scenario = Some(scenario(&words.next().unwrap_or_default())?);
            }
            "--calm" => args.calm = true,
            "--groups" => args.groups = Some(groups(&words.next().unwrap_or_default())?),
            "--mutation" => {
                let name = words.next().unwrap_or_default();
                let mutation = mutations::TABLE.iter().find(|mutation| mutation.name == name);
                let mutation =
                    mutation.ok_or_else(|| format!("there is no mutation {name:?}\n{USAGE}"))?;
                args.mutation = Some(mutation.name);
            }
            _ => return Err(USAGE.to_owned()),
        }
    }
    args.seed = seed.ok_or(USAGE)?;
    if args.damage && args.nodes.is_some_and(|nodes| nodes != 3) {
        return Err("--damage needs three nodes".to_owned());
    }
    if args.damage && args.schemas {
        return Err("--damage and --schemas exclude each other".to_owned());
    }
    if args.cut_links && args.nodes.is_some_and(|nodes| nodes < 3) {
        return Err("--cut-links needs at least three nodes".to_owned());
    }
    if args.mirror && (args.damage || args.schemas || args.cut_links || args.groups.is_some()) {
        return Err("--mirror excludes --damage, --schemas, --cut-links and --groups".to_owned());
    }
    if args.tier && (args.damage || args.schemas || args.mirror) {
        return Err("--tier excludes --damage, --schemas and --mirror".to_owned());
    }
    let has_other_plan = args.damage || args.schemas || args.mirror || args.tier;
    if args.half_failures && (has_other_plan || args.cut_links || args.calm || args.nodes.is_some())
    {
        return Err("--half-failures has three nodes and no other faults or clusters".to_owned());
    }
    Ok(Command::Run(args))
}

fn scenario(name: &str) -> Result<Scenario, String> {
    let found = Scenario::ALL.iter().find(|(known, _)| *known == name);
    let names = Scenario::ALL.map(|(name, _)| name).join(", ");
    found.map(|(_, one)| *one).ok_or(format!("there is no scenario {name:?}; there are {names}"))
}

fn groups(list: &str) -> Result<Vec<GroupKind>, String> {
    let is_known = |name| name == "none" || GroupKind::ALL.iter().any(|kind| kind.name() == name);
    if let Some(name) = list.split(',').find(|name| !is_known(*name)) {
        return Err(format!("there is no group {name:?}\n{USAGE}"));
    }
    let is_listed = |kind: &GroupKind| list.split(',').any(|name| name == kind.name());
    Ok(GroupKind::ALL.into_iter().filter(is_listed).collect())
}
