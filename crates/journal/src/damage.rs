//! Damage in journal files, and the list of damage that an operator accepts.
//!
//! The file `skip` in the journal's directory lists the accepted damage, one item per line, as long
//! as the damaged file is live. The file `lossy` beside it means that acknowledged records may be
//! missing, until the replicas in this directory have copied them from other brokers.

use std::fmt;
use std::io;
use std::path::Path;
use std::str::FromStr;

use chronik_env::Disk;

/// Name of the file that exists while acknowledged records may be missing.
pub const LOSSY: &str = "lossy";
/// Name of the file that exists while the vote or entries of the metadata log may be missing. The metadata
/// quorum removes it.
pub const ABSTAIN: &str = "abstain";
const SKIP: &str = "skip";
const SKIP_BYTES_MAX: u64 = 1 << 20;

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
#[error("invalid line: expected `group FILE POSITION`, `file FILE` or `header SLOT`")]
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

/// Damage that recovery may skip.
#[derive(Clone, Debug, Default)]
pub struct AcceptedDamage(Vec<Damage>);

impl AcceptedDamage {
    /// Reads the file `skip`; a missing file is an empty list.
    pub fn load(disk: &dyn Disk, dir: &Path) -> io::Result<Self> {
        let path = dir.join(SKIP);
        if !disk.exists(&path) {
            return Ok(Self::default());
        }
        let bytes = disk.read(&path, SKIP_BYTES_MAX)?;
        let text = String::from_utf8(bytes).map_err(|_| io::ErrorKind::InvalidData)?;
        let lines = text.lines().filter(|line| !line.trim().is_empty());
        let parsed: Result<_, _> = lines.map(str::parse).collect();
        parsed.map(Self).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
    }

    /// Writes the file `skip`.
    pub fn save(&self, disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        let text: String = self.0.iter().map(|damage| format!("{damage}\n")).collect();
        disk.write_atomically(&dir.join(SKIP), text.as_bytes())
    }

    /// Removes damage in files that are no longer live, and in headers, because recovery has
    /// removed those files, and the `restored` groups. Returns whether it removed any.
    pub fn prune(&mut self, oldest_live: u64, restored: &[Damage]) -> bool {
        let before = self.0.len();
        self.0.retain(|damage| !restored.contains(damage));
        self.0.retain(|damage| match damage {
            Damage::Group { file, .. } | Damage::Missing { file } => *file >= oldest_live,
            Damage::Header { .. } => false,
        });
        self.0.len() < before
    }

    pub fn add(&mut self, damage: Damage) {
        self.0.push(damage);
    }

    pub fn contains(&self, damage: Damage) -> bool {
        self.0.contains(&damage)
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
