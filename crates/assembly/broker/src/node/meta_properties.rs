//! `meta.properties`: the identity of one data directory, in Kafka's format.

use std::path::{Path, PathBuf};

use chronik_env::Disk;
use chronik_types::{BrokerId, DirectoryId, NewerFormat, Uuid};

use crate::node::identity::IdentityError;

const FILE: &str = "meta.properties";
/// Read limit; a valid file is much smaller.
const FILE_BYTES_MAX: u64 = 64 << 10;

/// The content of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetaProperties {
    /// `None` until the node has joined its cluster for the first time.
    pub cluster_id: Option<Uuid>,
    /// The node that owns the directory.
    pub node_id: BrokerId,
    /// The ID of the directory.
    pub directory_id: DirectoryId,
}

impl MetaProperties {
    /// The path of the file in data directory `dir`.
    #[must_use]
    pub fn path(dir: &Path) -> PathBuf {
        dir.join(FILE)
    }

    /// Reads the file of data directory `dir`. `None` if the directory has none.
    ///
    /// # Errors
    /// When the file cannot be read or is malformed.
    pub fn read(disk: &dyn Disk, dir: &Path) -> Result<Option<Self>, IdentityError> {
        let path = Self::path(dir);
        if !disk.exists(&path) {
            return Ok(None);
        }
        let text = match disk.read(&path, FILE_BYTES_MAX) {
            Ok(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
            Err(source) => return Err(IdentityError::Io { path, source }),
        };
        let version = text.lines().find_map(|line| line.strip_prefix("version=")?.parse().ok());
        if let Some(found @ 2..) = version {
            let format = NewerFormat { format: "the file", found, supported: 1 };
            return Err(IdentityError::Newer { path, format });
        }
        parse(&text).map(Some).map_err(|reason| IdentityError::Malformed { path, reason })
    }

    /// Replaces the file of data directory `dir`.
    pub(crate) fn write(&self, disk: &dyn Disk, dir: &Path) -> Result<(), IdentityError> {
        let path = Self::path(dir);
        let written = disk.write_atomically(&path, self.format().as_bytes());
        written.map_err(|source| IdentityError::Io { path, source })
    }

    fn format(&self) -> String {
        let cluster = self.cluster_id.map(|id| format!("cluster.id={id}\n")).unwrap_or_default();
        let (directory, node) = (self.directory_id.0, self.node_id);
        format!("{cluster}directory.id={directory}\nnode.id={node}\nversion=1\n")
    }
}

fn parse(text: &str) -> Result<MetaProperties, String> {
    let (mut cluster, mut node, mut directory, mut version) = (None, None, None, None);
    for line in text.lines().map(str::trim).filter(|l| !l.is_empty() && !l.starts_with('#')) {
        let (key, value) = line.split_once('=').ok_or_else(|| format!("no '=' in '{line}'"))?;
        match key.trim() {
            "cluster.id" => cluster = Some(value.trim()),
            "node.id" => node = Some(value.trim()),
            "directory.id" => directory = Some(value.trim()),
            "version" => version = Some(value.trim()),
            _ => {}
        }
    }
    if version != Some("1") {
        return Err(format!("unsupported version {}", version.unwrap_or("(none)")));
    }
    let uuid = |key, value: &str| value.parse::<Uuid>().map_err(|error| format!("{key}: {error}"));
    let node = node.ok_or("no node.id")?.parse();
    Ok(MetaProperties {
        cluster_id: cluster.map(|value| uuid("cluster.id", value)).transpose()?,
        directory_id: DirectoryId(uuid("directory.id", directory.ok_or("no directory.id")?)?),
        node_id: BrokerId(node.map_err(|_| "node.id is not a number".to_owned())?),
    })
}

#[cfg(test)]
mod tests {
    use chronik_env::SimDisk;

    use super::*;

    #[test]
    fn file_has_kafkas_format() {
        let mut properties = MetaProperties {
            cluster_id: None,
            node_id: BrokerId(3),
            directory_id: DirectoryId(Uuid([1; 16])),
        };
        assert_eq!(parse(&properties.format()), Ok(properties.clone()));
        properties.cluster_id = Some(Uuid([7; 16]));
        let text = properties.format();
        assert_eq!(
            text,
            "cluster.id=BwcHBwcHBwcHBwcHBwcHBw\ndirectory.id=AQEBAQEBAQEBAQEBAQEBAQ\nnode.id=3\nversion=1\n"
        );
        chronik_golden::check("node/meta-properties-1", "file", text.as_bytes());
        assert_eq!(parse(&format!("# comment\n\n{text}other=1\n")), Ok(properties));
    }

    #[test]
    fn malformed_file_is_rejected_with_its_path() {
        let disk = SimDisk::new(1);
        let dir = Path::new("/a");
        disk.create_dir_all(dir).expect("dir");
        assert_eq!(MetaProperties::read(&disk, dir).expect("no file"), None);
        disk.write_atomically(&MetaProperties::path(dir), b"version=0\n").expect("file");
        let error = MetaProperties::read(&disk, dir).expect_err("malformed").to_string();
        assert!(error.contains("/a/meta.properties: unsupported version 0"), "{error}");
        disk.write_atomically(&MetaProperties::path(dir), b"version=7\n").expect("file");
        let error = MetaProperties::read(&disk, dir).expect_err("newer").to_string();
        assert!(
            error.contains("written by a newer version") && !error.contains("remove"),
            "{error}"
        );
    }
}
