//! Damage in journal files, and the list of damage that an operator accepts.
//!
//! The file `skip` in the journal's directory lists the accepted damage, one item per line, as long
//! as the damaged file is live. The file `lossy` beside it means that acknowledged records may be
//! missing, until the replicas in this directory have copied them from other brokers.

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::path::Path;
use std::str::FromStr;

use chronik_env::Disk;

use crate::{LogId, RebuiltFlush};

/// Name of the file that exists while acknowledged records may be missing.
pub const LOSSY: &str = "lossy";
/// Name of the file that exists while the vote or entries of the metadata log may be missing. The metadata
/// quorum removes it.
pub const ABSTAIN: &str = "abstain";
const SKIP: &str = "skip";
const SKIP_BYTES_MAX: u64 = 64 << 20;

/// A part of the journal that cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Damage {
    /// A group.
    Group {
        /// Sequence of the file.
        file: u64,
        /// Position in the file, in bytes.
        position: u32,
    },
    /// A whole live file.
    Missing {
        /// Sequence of the file.
        file: u64,
    },
    /// The header of a file.
    Header {
        /// The number in the file's name.
        slot: u64,
    },
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Group { file, position } => write!(f, "group {file} {position}"),
            Self::Missing { file } => write!(f, "file {file}"),
            Self::Header { slot } => write!(f, "header {slot}"),
        }
    }
}

/// A line that does not describe damage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid line: expected `group FILE POSITION`, `file FILE`, `header SLOT`, `salvage` and one of these, `keep LOG FILE`, or `flushed FILE ENTRIES`"
)]
pub struct ParseDamageError;

impl FromStr for Damage {
    type Err = ParseDamageError;

    fn from_str(line: &str) -> Result<Self, ParseDamageError> {
        let words: Vec<&str> = line.split_whitespace().collect();
        let number = |word: &str| word.parse::<u64>().map_err(|_| ParseDamageError);
        match words.as_slice() {
            ["group", file, position] => Ok(Self::Group {
                file: number(file)?,
                position: position.parse().map_err(|_| ParseDamageError)?,
            }),
            ["file", file] => Ok(Self::Missing { file: number(file)? }),
            ["header", slot] => Ok(Self::Header { slot: number(slot)? }),
            _ => Err(ParseDamageError),
        }
    }
}

/// Damage that recovery may skip, and what it keeps around it. Each recovery must come to the same logs, because later
/// runs have continued them.
#[derive(Clone, Debug, Default)]
pub struct AcceptedDamage {
    /// Accepted with a release before 0.12.0, which uses nothing of a damaged group.
    whole: Vec<Damage>,
    /// Damage whose intact entries are used.
    salvaged: Vec<Damage>,
    /// The logs that keep their records behind a gap, each with the last file in which they do.
    kept: BTreeMap<LogId, u64>,
    pub(crate) rebuilt: Vec<RebuiltFlush>,
    /// For the plan of a skip: all damaged groups are accepted, and all logs are kept.
    is_trial: bool,
}

impl AcceptedDamage {
    /// Reads the file `skip`; a missing file is an empty list.
    ///
    /// # Errors
    /// When the file cannot be read.
    pub fn load(disk: &dyn Disk, dir: &Path) -> io::Result<Self> {
        let path = dir.join(SKIP);
        let mut accepted = Self::default();
        if !disk.exists(&path) {
            return Ok(accepted);
        }
        let bytes = disk.read(&path, SKIP_BYTES_MAX)?;
        let text = String::from_utf8(bytes).map_err(|_| io::ErrorKind::InvalidData)?;
        for line in text.lines().filter(|line| !line.trim().is_empty()) {
            accepted
                .add_line(line)
                .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
        }
        Ok(accepted)
    }

    fn add_line(&mut self, line: &str) -> Result<(), ParseDamageError> {
        match line.trim().split_once(' ') {
            Some(("salvage", damage)) => self.add(damage.parse()?),
            Some(("keep", numbers)) => {
                let number = |word: &str| word.parse::<u64>().map_err(|_| ParseDamageError);
                let (log, file) = numbers.split_once(' ').ok_or(ParseDamageError)?;
                self.keep(LogId(number(log)?), number(file)?);
            }
            Some(("flushed", text)) => {
                self.rebuilt.push(RebuiltFlush::parse(text).ok_or(ParseDamageError)?)
            }
            _ => self.whole.push(line.parse()?),
        }
        Ok(())
    }

    /// Writes the file `skip`.
    pub(crate) fn save(&self, disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        let whole = self.whole.iter().map(|damage| format!("{damage}\n"));
        let salvaged = self.salvaged.iter().map(|damage| format!("salvage {damage}\n"));
        let kept = self.kept.iter().map(|(log, file)| format!("keep {log} {file}\n"));
        let rebuilt = self.rebuilt.iter().map(|flush| format!("flushed {flush}\n"));
        let text: String = whole.chain(salvaged).chain(kept).chain(rebuilt).collect();
        disk.write_atomically(&dir.join(SKIP), text.as_bytes())
    }

    /// Removes the items of files that are no longer live, damage in headers, because recovery has
    /// removed those files, and the `restored` groups. Returns whether it removed any.
    pub(crate) fn prune(&mut self, oldest_live: u64, restored: &[Damage]) -> bool {
        let count = |this: &Self| {
            this.whole.len() + this.salvaged.len() + this.kept.len() + this.rebuilt.len()
        };
        let before = count(self);
        let is_live = |damage: &Damage| match damage {
            Damage::Group { file, .. } | Damage::Missing { file } => *file >= oldest_live,
            Damage::Header { .. } => false,
        };
        for list in [&mut self.whole, &mut self.salvaged] {
            list.retain(|damage| is_live(damage) && !restored.contains(damage));
        }
        self.kept.retain(|_, file| *file >= oldest_live);
        self.rebuilt.retain(|flush| flush.file >= oldest_live);
        count(self) < before
    }

    pub(crate) fn add(&mut self, damage: Damage) {
        self.salvaged.push(damage);
    }

    pub(crate) fn keep(&mut self, log: LogId, last_file: u64) {
        self.kept.insert(log, last_file);
    }

    /// The list with which a recovery shows what a skip can save.
    pub(crate) fn for_trial(&self) -> Self {
        Self { is_trial: true, ..self.clone() }
    }

    /// Whether an operator has accepted this damage.
    pub(crate) fn contains(&self, damage: Damage) -> bool {
        self.whole.contains(&damage) || self.salvaged.contains(&damage)
    }

    /// Whether recovery continues after this damaged group, with its intact entries.
    pub(crate) fn salvages(&self, damage: Damage) -> bool {
        self.salvaged.contains(&damage) || (self.is_trial && !self.whole.contains(&damage))
    }

    /// Whether recovery uses the records of a log whose mapping it finds only after them. Earlier releases do not.
    pub(crate) fn uses_later_mappings(&self) -> bool {
        self.whole.is_empty()
    }

    /// Whether any log can have gaps that a recovery has filled.
    pub(crate) fn keeps_logs(&self) -> bool {
        !self.kept.is_empty()
    }

    /// The last file in which a log keeps its records behind a gap; 0 for none.
    pub(crate) fn kept_through(&self, log: LogId) -> u64 {
        if self.is_trial { u64::MAX } else { self.kept.get(&log).copied().unwrap_or(0) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damage_round_trips_and_invalid_lines_are_rejected() {
        for damage in [
            Damage::Group { file: 3, position: 4096 },
            Damage::Missing { file: 9 },
            Damage::Header { slot: 0 },
        ] {
            assert_eq!(damage.to_string().parse(), Ok(damage));
        }
        for line in ["", "group 1", "file x", "group 1 -1", "all"] {
            assert_eq!(line.parse::<Damage>(), Err(ParseDamageError));
        }
    }
}
