//! Tells the nodes of a temporary cluster which topics `chronik dev` is about to create, so that they do not create them
//! automatically for an application that is already retrying.

use std::{
    io,
    path::{Path, PathBuf},
};

use chronik_env::{Env, env_var};

use crate::files;

/// The variable of a node with the path of the list. The list itself could exceed the limit of a variable.
pub(super) const VARIABLE: &str = "CHRONIK_DEV_TOPICS_FILE";
const FILE_BYTES_MAX: u64 = 32 << 20;

/// Writes the list into the directory of the cluster, and returns its path.
pub(super) fn write(env: &Env, directory: &Path, names: &[&str]) -> io::Result<PathBuf> {
    let path = directory.join("initial-topics");
    env.disk.create_dir_all(directory)?;
    env.disk.write_atomically(&path, names.join("\n").as_bytes())?;
    Ok(path)
}

/// The topics that `chronik dev` will create after the start of this node; none if it has not started the node.
#[must_use]
pub fn initial_dev_topics(env: &Env) -> Vec<String> {
    let Some(path) = env_var(VARIABLE) else { return Vec::new() };
    let text = files::read_text(env, Path::new(&path), FILE_BYTES_MAX).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}
