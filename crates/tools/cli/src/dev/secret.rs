//! The `cluster.secret` of a temporary cluster. It keeps the other accounts of the machine from joining as a node.

use std::{io, path::Path};

use chronik_env::Env;
use chronik_types::Secret;

use crate::files;

/// The variable of a node with the secret. Other accounts could read an argument.
pub(super) const VARIABLE: &str = "KAFKA_CLUSTER_SECRET";
/// The secret stays with the data, because it encrypts the stored credentials of mirrors.
const FILE: &str = "cluster-secret";
const FILE_BYTES_MAX: u64 = 1 << 10;

/// The secret in the directory of the cluster. The first start creates it.
pub(super) fn read_or_create(env: &Env, directory: &Path) -> io::Result<Secret> {
    let path = directory.join(FILE);
    if env.disk.exists(&path) {
        let text = files::read_text(env, &path, FILE_BYTES_MAX)?;
        return Ok(Secret::new(text.trim()));
    }

    let text = hex::encode(env.rng.bytes::<32>());
    env.disk.create_dir_all(directory)?;
    env.disk.write_atomically(&path, text.as_bytes())?;
    Ok(Secret::new(text))
}
