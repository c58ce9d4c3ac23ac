//! The features, faults and settings that take part in a run. A run leaves the others out entirely.

use chronik_env::Rng;

/// A feature, fault or setting that a run either includes or leaves out entirely.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// Crashes, stops, clock jumps, and faults of the network that end.
    Faults,
    /// Long interruptions of single links.
    CutLinks,
    /// Damaged files and full disks.
    Damage,
    /// Faults that remain, and actions of an operator.
    HalfFailures,
    /// The scenarios of [`Self::HalfFailures`] are those with slow disks.
    SlowDisks,
    Schemas,
    Tier,
    /// Iceberg tables, in the store of [`Self::Tier`].
    Tables,
    /// Nodes in racks, which replicate through the store of [`Self::Tier`].
    CrossRack,
    Mirror,
    /// The default time limits and sizes, instead of small ones.
    Defaults,
    /// Topics with `write.caching=all`. Only one node crashes, so they must lose nothing.
    WriteCaching,
    /// Changes of the replication factor during the faults.
    Reassignments,
    /// The cluster began with one node, which the others found as their bootstrap server.
    Grown,
    /// A dead voter was removed, and replaced by a node with the same configuration.
    NewNode,
    /// A voter got an empty disk.
    NewDisk,
    /// A fourth voter was drained and removed.
    Shrunk,
    /// Topics were changed while a node was stopped.
    Restarted,
}

/// All parts, with their names on the command line and the share of the seeds that draw them.
const PARTS: [(Part, &str, f64); 18] = [
    (Part::Faults, "faults", 0.9),
    (Part::CutLinks, "cut-links", 0.2),
    (Part::Damage, "damage", 0.25),
    (Part::HalfFailures, "half-failures", 0.15),
    // Of the seeds that have half failures.
    (Part::SlowDisks, "slow-disks", 0.2),
    (Part::Schemas, "schemas", 0.25),
    (Part::Tier, "tier", 0.3),
    // Of the seeds that have a store.
    (Part::Tables, "tables", 0.5),
    (Part::CrossRack, "cross-rack", 0.5),
    (Part::Mirror, "mirror", 0.2),
    (Part::Defaults, "defaults", 0.15),
    (Part::WriteCaching, "write-caching", 0.2),
    (Part::Reassignments, "reassignments", 0.25),
    (Part::Grown, "grown", 0.15),
    (Part::NewNode, "new-node", 0.08),
    (Part::NewDisk, "new-disk", 0.08),
    (Part::Shrunk, "shrunk", 0.1),
    (Part::Restarted, "restarted", 0.08),
];

/// The parts that happen before the usual workload, in their order.
const PAST: [Part; 5] = [Part::Grown, Part::NewNode, Part::NewDisk, Part::Shrunk, Part::Restarted];

/// The parts that can destroy the copy on which a scenario relies.
const TIMED_FAULTS: [Part; 4] = [Part::Faults, Part::CutLinks, Part::Damage, Part::Reassignments];

/// The parts that crash nodes of their own choice.
const OWN_CRASHES: [Part; 2] = [Part::HalfFailures, Part::Mirror];

/// The parts of a run.
#[derive(Clone, Debug, Default)]
pub struct Mix(Vec<Part>);

impl Mix {
    /// `nodes` is the number of nodes, unless it follows from the seed.
    pub fn drawn(seed: u64, nodes: Option<u64>) -> Self {
        let rng = Rng::from_seed(seed).fork("mix");
        let drawn = PARTS.iter().filter(|(_, name, share)| rng.fork(name).chance(*share));
        let fits = |part: &Part| nodes.is_none_or(|nodes| part.allows(nodes));
        let mut parts: Vec<Part> = drawn.map(|(part, ..)| *part).filter(fits).collect();
        if parts.contains(&Part::HalfFailures) {
            parts.retain(|part| !TIMED_FAULTS.contains(part));
        } else {
            parts.retain(|part| *part != Part::SlowDisks);
        }
        if OWN_CRASHES.iter().any(|part| parts.contains(part)) {
            parts.retain(|part| *part != Part::WriteCaching);
        }
        if !parts.contains(&Part::Tier) {
            parts.retain(|part| ![Part::Tables, Part::CrossRack].contains(part));
        }

        // These parts do not change the size of the cluster, or few seeds would have one node or four.
        let needs_cluster = |part: &mut Part| {
            PAST.contains(part) || [Part::Reassignments, Part::CrossRack].contains(part)
        };
        let of_cluster: Vec<Part> = parts.extract_if(.., needs_cluster).collect();
        let mut mix = Self(parts);
        let nodes = nodes.unwrap_or_else(|| mix.nodes(seed));
        mix.0.extend(of_cluster.into_iter().filter(|part| part.allows(nodes)));
        mix
    }

    /// Parses names with commas between them.
    pub fn parse(list: &str, nodes: Option<u64>) -> Result<Self, String> {
        let part = |name: &str| match PARTS.iter().find(|(_, known, _)| *known == name) {
            Some((part, ..)) if nodes.is_none_or(|nodes| part.allows(nodes)) => Ok(*part),
            Some(_) => Err(format!("{name} needs three nodes")),
            None => {
                let names = PARTS.map(|(_, name, _)| name).join(", ");
                Err(format!("there is no part {name:?}; there are {names} and none"))
            }
        };
        let names = list.split(',').filter(|name| *name != "none");
        let mut mix = Self(names.map(part).collect::<Result<_, _>>()?);
        if mix.has(Part::Tables) || mix.has(Part::CrossRack) {
            mix.0.push(Part::Tier);
        }
        if mix.has(Part::SlowDisks) {
            mix.0.push(Part::HalfFailures);
        }
        if mix.has(Part::HalfFailures) && TIMED_FAULTS.iter().any(|part| mix.has(*part)) {
            return Err(
                "half-failures excludes faults, cut-links, damage and reassignments".to_owned()
            );
        }
        if mix.has(Part::WriteCaching) && OWN_CRASHES.iter().any(|part| mix.has(*part)) {
            return Err("write-caching excludes half-failures and mirror".to_owned());
        }
        Ok(mix)
    }

    pub fn has(&self, part: Part) -> bool {
        self.0.contains(&part)
    }

    /// Whether a feature has clients of its own.
    pub fn has_own_clients(&self) -> bool {
        [Part::Schemas, Part::Tier, Part::Mirror].iter().any(|part| self.has(*part))
    }

    /// The number of nodes that follows from the seed. One of four nodes is an observer.
    pub fn nodes(&self, seed: u64) -> u64 {
        let rng = Rng::from_seed(seed).fork("plan").fork("nodes");
        let drawn = [1, 1, 4, 3, 3, 3, 3, 3][rng.below(8) as usize];
        if self.0.iter().all(|part| part.allows(drawn)) { drawn } else { 3 }
    }

    /// The changes that the cluster has behind it, in their order.
    pub fn past(&self) -> impl Iterator<Item = Part> {
        PAST.into_iter().filter(|part| self.has(*part))
    }

    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        PARTS.iter().filter(|(part, ..)| self.has(*part)).map(|(_, name, _)| *name)
    }
}

impl Part {
    fn allows(self, nodes: u64) -> bool {
        match self {
            Self::Damage | Self::HalfFailures | Self::SlowDisks => nodes == 3,
            Self::CutLinks | Self::WriteCaching | Self::Reassignments | Self::CrossRack => {
                nodes >= 3
            }
            _ if PAST.contains(&self) => nodes == 3,
            _ => true,
        }
    }
}
