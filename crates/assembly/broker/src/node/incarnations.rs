//! Incarnation file: the recent incarnations of this broker, in `incarnations` in the primary directory.
//!
//! The controller considers the data of a broker intact only if its disk contains the registered incarnation.
//! A disk that was replaced, or restored from a backup, does not contain it.
//!
//! **Invariants**
//! - An incarnation is on disk before it is registered. Otherwise, after a crash in between, the disk would
//!   look replaced.
//! - Earlier incarnations are removed only after the current one is registered, or if a volume is an earlier copy.
//!   So a disk that has the registered incarnation lacks synced records only by the command of an operator.

use std::io;
use std::path::{Path, PathBuf};

use chronik_core::node::versioned_text;
use chronik_env::Env;
use chronik_types::Uuid;

pub(super) const FILE: &str = "incarnations";
const KEY: &str = "incarnation";
/// Exists from the beginning of an orderly stop until the next registration.
const STOP_FILE: &str = "stop-begun";
/// Maximum number of incarnations after repeated starts without a confirmed registration. The file keeps the
/// oldest and the newest ones.
const INCARNATIONS_MAX: usize = 256;

/// The incarnations of this broker that can be registered at the controller.
#[derive(Debug)]
pub(crate) struct Incarnations {
    path: PathBuf,
    earlier: Vec<Uuid>,
    current: Uuid,
    /// Whether the start has found [`STOP_FILE`].
    has_begun_stop: bool,
}

impl Incarnations {
    /// Generates the incarnation of this start and appends it to the file.
    ///
    /// # Errors
    /// When the file cannot be read or written.
    pub fn begin(env: &Env, dir: &Path) -> io::Result<Self> {
        let path = dir.join(FILE);
        let mut earlier = read(env, &path)?;
        if earlier.len() >= INCARNATIONS_MAX {
            earlier.remove(1);
        }
        let has_begun_stop = env.disk.exists(&dir.join(STOP_FILE));
        let begun = Self { path, earlier, current: env.rng.uuid(), has_begun_stop };
        let all: Vec<_> = begun.earlier.iter().copied().chain([begun.current]).collect();
        env.disk.write_atomically(&begun.path, &format(&all))?;
        Ok(begun)
    }

    /// The incarnation of this start.
    pub fn current(&self) -> Uuid {
        self.current
    }

    /// The incarnations of earlier starts. One of them can be registered.
    pub fn earlier(&self) -> &[Uuid] {
        &self.earlier
    }

    /// Whether runs without a confirmed registration followed the registered run. The journal records only
    /// whether the last run shut down cleanly.
    pub fn has_unregistered_runs(&self) -> bool {
        self.earlier.len() > 1
    }

    /// Whether the registered run had begun an orderly stop, according to this disk.
    pub fn has_begun_stop(&self) -> bool {
        self.has_begun_stop
    }

    /// Removes the earlier incarnations: the controller has registered the current one, or the volumes do not have all
    /// that the earlier ones have written.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn forget_earlier(&mut self, env: &Env) -> io::Result<()> {
        self.earlier.clear();
        env.disk.write_atomically(&self.path, &format(&[self.current]))?;
        if std::mem::take(&mut self.has_begun_stop) {
            env.disk.remove_file(&self.path.with_file_name(STOP_FILE))?;
        }
        Ok(())
    }
}

/// Notes an orderly stop in `dir`, before the controller learns of it. A disk that lacks the note of a stop which the
/// controller has seen is a snapshot of the running broker.
///
/// # Errors
/// When the file cannot be written.
pub(crate) fn note_stop(env: &Env, dir: &Path) -> io::Result<()> {
    env.disk.write_atomically(&dir.join(STOP_FILE), &[])
}

fn format(incarnations: &[Uuid]) -> Vec<u8> {
    versioned_text::format(incarnations.iter().map(|incarnation| (KEY, incarnation)))
}

/// A corrupt file counts as empty. The controller then assumes that data is missing, which is safe.
fn read(env: &Env, path: &Path) -> io::Result<Vec<Uuid>> {
    versioned_text::read(&*env.disk, path, |key, value| value.parse().ok().filter(|_| key == KEY))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use chronik_env::{ManualClock, Rng, SimDisk};

    use super::*;

    fn env() -> Env {
        let env = Env {
            disk: Arc::new(SimDisk::new(1)),
            clock: Arc::new(ManualClock::default()),
            rng: Rng::from_seed(1),
        };
        env.disk.create_dir_all(Path::new("/a")).expect("dir");
        env
    }

    fn begin(env: &Env) -> Incarnations {
        Incarnations::begin(env, Path::new("/a")).expect("readable")
    }

    #[test]
    fn incarnations_are_kept_until_one_is_registered() {
        let env = env();
        let first = begin(&env);
        assert!(first.earlier().is_empty());
        let mut second = begin(&env);
        assert_eq!(second.earlier(), [first.current()]);
        let third = begin(&env);
        assert_eq!(third.earlier(), [first.current(), second.current()]);
        second.forget_earlier(&env).expect("written");
        assert_eq!(begin(&env).earlier(), [second.current()]);
    }

    #[test]
    fn number_of_unregistered_incarnations_is_bounded() {
        let env = env();
        let first = begin(&env);
        let last = (0..2 * INCARNATIONS_MAX).fold(begin(&env), |_, _| begin(&env));
        assert_eq!(last.earlier().len(), INCARNATIONS_MAX - 1);
        assert_eq!(last.earlier().first(), Some(&first.current()));
    }

    #[test]
    fn corrupt_file_counts_as_empty() {
        let env = env();
        begin(&env);
        for corrupt in ["", "version=x\n", "version=1\nincarnation=x\n"] {
            let path = Path::new("/a").join(FILE);
            env.disk.write_atomically(&path, corrupt.as_bytes()).expect("written");
            assert!(begin(&env).earlier().is_empty(), "{corrupt}");
        }
    }

    #[test]
    fn a_file_of_a_newer_version_is_refused_and_not_changed() {
        let (env, path) = (env(), Path::new("/a").join(FILE));
        env.disk.write_atomically(&path, b"version=2\n").expect("written");
        let error = Incarnations::begin(&env, Path::new("/a")).expect_err("newer").to_string();
        assert!(error.contains("written by a newer version"), "{error}");
        assert_eq!(env.disk.read(&path, 100).expect("readable"), b"version=2\n");
    }

    #[test]
    fn the_file_matches_its_golden_file() {
        let file = format(&[Uuid([1; 16]), Uuid([2; 16])]);
        chronik_golden::check("node/incarnations-1", "file", &file);
    }
}
