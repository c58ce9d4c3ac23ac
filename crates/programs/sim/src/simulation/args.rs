//! Command line of the simulator.

use super::mutations;
use super::plan::{GroupKind, Mix, Part, Scenario};

const USAGE: &str =
    "usage: chronik-sim --seed N [--trace] [--debug] [--quiet] [--with PARTS|none] [--nodes N]
                   [--groups consumer,converting,share,streams|none] [--scenario NAME] [--mutation NAME]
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
    /// The parts of the run, which follow from the seed unless `--with` names them.
    pub mix: Mix,
    /// The only scenario with half failures, instead of those that follow from the seed.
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
    let (mut seed, mut parts) = (None, None);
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
            "--with" => parts = Some(words.next().unwrap_or_default()),
            "--scenario" => args.scenario = Some(scenario(&words.next().unwrap_or_default())?),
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
    if args.scenario.is_some() {
        parts = Some(parts.unwrap_or_else(|| "none".to_owned()) + ",half-failures");
    }
    args.mix = match parts {
        Some(list) => Mix::parse(&list, args.nodes)?,
        None => Mix::drawn(args.seed, args.nodes),
    };
    if args.scenario == Some(Scenario::NewAddresses) && args.mix.has(Part::Mirror) {
        return Err("the source of a mirror keeps its addresses".to_owned());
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
