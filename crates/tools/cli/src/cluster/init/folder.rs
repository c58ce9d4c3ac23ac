//! The folder of a cluster on the administrator's machine.

use std::{
    fmt,
    path::{Path, PathBuf},
};

use chronik_config::properties;
use chronik_env::Env;

use super::machines::{Node, Settings};
use crate::{
    exit::Exit,
    failure::{Failure, Result},
    files,
};

pub(super) const CA: &str = "ca.pem";
pub(super) const CA_KEY: &str = "ca.key";
pub(super) const ADMIN: &str = "admin.properties";
/// The files in the folder of a machine.
pub(super) const CONFIGURATION: &str = "server.properties";
pub(super) const CERTIFICATE: &str = "node.pem";

const FILE_BYTES_MAX: u64 = 1 << 20;

pub(super) struct Folder<'e> {
    env: &'e Env,
    /// It is absolute, because the profile names a file in it.
    path: PathBuf,
}

/// Texts by their paths in the folder.
#[derive(Default)]
pub(super) struct NewFiles(Vec<(String, String)>);

impl NewFiles {
    pub fn add(&mut self, name: &str, text: String) {
        self.0.push((name.to_owned(), text));
    }
}

fn failure_at(path: &Path, error: impl fmt::Display) -> Failure {
    Failure::other(format!("{}: {error}", path.display()))
}

impl<'e> Folder<'e> {
    pub fn new(env: &'e Env, path: &Path) -> Result<Self> {
        let path = std::path::absolute(path).map_err(|error| failure_at(path, error))?;
        Ok(Self { env, path })
    }

    /// The name of the cluster.
    pub fn name(&self) -> Result<&str> {
        let name = self.path.file_name().and_then(|name| name.to_str());
        name.ok_or_else(|| {
            Failure::usage(format!("{self} has no name for the profile; name a new folder"))
        })
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    fn entries(&self) -> Result<Vec<PathBuf>> {
        if !self.env.disk.exists(&self.path) {
            return Ok(Vec::new());
        }
        let entries =
            self.env.disk.read_dir(&self.path).map_err(|error| failure_at(&self.path, error))?;
        Ok(entries.iter().map(|entry| self.path.join(&entry.name)).collect())
    }

    pub fn check_empty(&self) -> Result<()> {
        if self.entries()?.is_empty() {
            return Ok(());
        }
        Err(Failure::usage(format!("{self} is not empty"))
            .help("Name a new folder. For the cluster in this one, use `--add` or `--renew`."))
    }

    pub fn check_missing(&self, files: &NewFiles) -> Result<()> {
        let mut paths = files.0.iter().map(|(name, _)| self.path(name));
        match paths.find(|path| self.env.disk.exists(path)) {
            Some(path) => {
                Err(failure_at(&path, "the file exists")
                    .help("Remove it, if it is no longer needed."))
            }
            None => Ok(()),
        }
    }

    /// The nodes in the order of their IDs, and the settings that the first one shares with the others.
    pub fn read_nodes(&self) -> Result<(Vec<Node>, Settings)> {
        let paths = self.entries()?.into_iter().map(|entry| entry.join(CONFIGURATION));
        let existing = paths.filter(|path| self.env.disk.exists(path));
        let mut found = existing.map(|path| self.read_node(&path)).collect::<Result<Vec<_>>>()?;
        found.sort_by_key(|(node, _)| node.id);

        let (nodes, settings): (Vec<Node>, Vec<Settings>) = found.into_iter().unzip();
        let shared = settings.into_iter().next().ok_or_else(|| {
            Failure::new(Exit::NotFound, format!("{self} has no machines"))
                .help("Name the folder that `chronik cluster init` has written.")
        })?;
        Ok((nodes, shared))
    }

    fn read_node(&self, path: &Path) -> Result<(Node, Settings)> {
        let text = files::read_text(self.env, path, FILE_BYTES_MAX)
            .map_err(|error| failure_at(path, error))?;
        let mut settings = Settings::new();
        for entry in properties::parse(&text) {
            let entry = entry.map_err(|error| {
                failure_at(path, format_args!("line {}: {}", error.line, error.reason))
            })?;
            settings.insert(entry.key, entry.value);
        }

        let name = path.parent().and_then(Path::file_name).unwrap_or_default().to_string_lossy();
        let node =
            Node::take_from(&mut settings, &name).map_err(|reason| failure_at(path, reason))?;
        Ok((node, settings))
    }

    /// Only this user can read the files.
    pub fn write(&self, files: &NewFiles) -> Result<()> {
        rustix::process::umask(rustix::fs::Mode::RWXU.complement());
        for (name, text) in &files.0 {
            let path = self.path(name);
            let disk = &self.env.disk;
            let created = disk.create_dir_all(path.parent().unwrap_or(&self.path));
            let written = created.and_then(|()| disk.write_atomically(&path, text.as_bytes()));
            written.map_err(|error| failure_at(&path, error))?;
        }
        Ok(())
    }
}

impl fmt::Display for Folder<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.path.display().fmt(f)
    }
}
