//! Directory tree of the simulated disk: the visible and the durable entries.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Component, Path};

use super::file_content::FileContent;
use crate::{DirEntry, Rng};

/// The root directory.
const ROOT: u64 = 0;

#[derive(Default)]
pub struct Directory {
    visible: BTreeMap<String, u64>,
    durable: BTreeMap<String, u64>,
}

pub enum Node {
    File(FileContent),
    Dir(Directory),
}

impl Node {
    pub fn directory() -> Self {
        Self::Dir(Directory::default())
    }
}

/// Creation or removal of a directory entry.
struct EntryChange {
    directory: u64,
    name: String,
    inode: Option<u64>,
}

/// # Invariants
///
/// - The durable entries plus all `unsynced` operations, in order, are the visible entries.
pub struct DirectoryTree {
    nodes: BTreeMap<u64, Node>,
    next_inode: u64,
    /// Operations not yet durable, in order; each is atomic.
    unsynced: Vec<Vec<EntryChange>>,
}

impl DirectoryTree {
    pub fn new() -> Self {
        let nodes = BTreeMap::from([(ROOT, Node::directory())]);
        Self { nodes, next_inode: 1, unsynced: Vec::new() }
    }

    pub fn node_mut(&mut self, inode: u64) -> Option<&mut Node> {
        self.nodes.get_mut(&inode)
    }

    fn directory(&self, inode: u64) -> io::Result<&Directory> {
        match self.nodes.get(&inode) {
            Some(Node::Dir(directory)) => Ok(directory),
            Some(Node::File(_)) => Err(io::ErrorKind::NotADirectory.into()),
            None => Err(io::ErrorKind::NotFound.into()),
        }
    }

    pub fn lookup(&self, path: &Path) -> io::Result<u64> {
        let mut inode = ROOT;
        for part in path.components() {
            match part {
                Component::RootDir | Component::CurDir => {}
                Component::Normal(name) => {
                    let name = name.to_str().ok_or(io::ErrorKind::InvalidInput)?;
                    let found = self.directory(inode)?.visible.get(name);
                    inode = *found.ok_or(io::ErrorKind::NotFound)?;
                }
                Component::Prefix(_) | Component::ParentDir => {
                    return Err(io::ErrorKind::InvalidInput.into());
                }
            }
        }
        Ok(inode)
    }

    /// The parent directory of `path`, and the name in it.
    fn parent_and_name(&self, path: &Path) -> io::Result<(u64, String)> {
        let name = path.file_name().and_then(|name| name.to_str());
        let name = name.ok_or(io::ErrorKind::InvalidInput)?;
        if name.len() > crate::NAME_BYTES_MAX {
            return Err(io::ErrorKind::InvalidFilename.into());
        }
        let directory = self.lookup(path.parent().unwrap_or(Path::new("")))?;
        self.directory(directory)?;
        Ok((directory, name.to_owned()))
    }

    pub fn create(&mut self, path: &Path, node: Node) -> io::Result<u64> {
        let (directory, name) = self.parent_and_name(path)?;
        let inode = self.next_inode;
        self.next_inode += 1;
        self.nodes.insert(inode, node);
        self.change(vec![EntryChange { directory, name, inode: Some(inode) }]);
        Ok(inode)
    }

    pub fn rename(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let inode = self.lookup(from)?;
        let (from_directory, from_name) = self.parent_and_name(from)?;
        let (to_directory, to_name) = self.parent_and_name(to)?;
        let replaced = self.directory(to_directory)?.visible.get(&to_name).copied();
        if let Some(replaced) = replaced {
            if replaced == inode {
                return Ok(());
            }
            let moves_directory = matches!(self.nodes.get(&inode), Some(Node::Dir(_)));
            match self.nodes.get(&replaced) {
                Some(Node::Dir(_)) if !moves_directory => {
                    return Err(io::ErrorKind::IsADirectory.into());
                }
                Some(Node::Dir(directory)) if !directory.visible.is_empty() => {
                    return Err(io::ErrorKind::DirectoryNotEmpty.into());
                }
                Some(Node::File(_)) if moves_directory => {
                    return Err(io::ErrorKind::NotADirectory.into());
                }
                _ => {}
            }
        }
        self.change(vec![
            EntryChange { directory: from_directory, name: from_name, inode: None },
            EntryChange { directory: to_directory, name: to_name, inode: Some(inode) },
        ]);
        Ok(())
    }

    pub fn remove(&mut self, path: &Path, recursive: bool) -> io::Result<()> {
        let inode = self.lookup(path)?;
        let is_dir = matches!(self.nodes.get(&inode), Some(Node::Dir(_)));
        if is_dir != recursive {
            let kind =
                if is_dir { io::ErrorKind::IsADirectory } else { io::ErrorKind::NotADirectory };
            return Err(kind.into());
        }
        if is_dir {
            // Removes entry by entry, as a real filesystem does, so that a crash can leave some.
            let names: Vec<String> = self.directory(inode)?.visible.keys().cloned().collect();
            for name in names {
                let child = path.join(name);
                let child_inode = self.lookup(&child)?;
                let is_dir = matches!(self.nodes.get(&child_inode), Some(Node::Dir(_)));
                self.remove(&child, is_dir)?;
            }
        }
        let (directory, name) = self.parent_and_name(path)?;
        self.change(vec![EntryChange { directory, name, inode: None }]);
        Ok(())
    }

    pub fn list(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        let directory = self.directory(self.lookup(path)?)?;
        let entry = |(name, inode): (&String, &u64)| {
            let len = match self.nodes.get(inode) {
                Some(Node::File(content)) => Some(content.len() as u64),
                _ => None,
            };
            DirEntry { name: name.clone(), is_dir: len.is_none(), len: len.unwrap_or(0) }
        };
        Ok(directory.visible.iter().map(entry).collect())
    }

    fn change(&mut self, operation: Vec<EntryChange>) {
        for change in &operation {
            if let Some(Node::Dir(directory)) = self.nodes.get_mut(&change.directory) {
                apply(&mut directory.visible, change);
            }
        }
        self.unsynced.push(operation);
    }

    fn make_durable(nodes: &mut BTreeMap<u64, Node>, operation: &[EntryChange]) {
        for change in operation {
            if let Some(Node::Dir(directory)) = nodes.get_mut(&change.directory) {
                apply(&mut directory.durable, change);
            }
        }
    }

    /// Makes the operations of a directory durable. A rename between two directories is atomic, so
    /// a sync of either makes it durable.
    pub fn sync_dir(&mut self, inode: u64) -> io::Result<()> {
        self.directory(inode)?;
        let mut rest: Vec<Vec<EntryChange>> = Vec::new();
        for operation in std::mem::take(&mut self.unsynced) {
            if operation.iter().any(|change| change.directory == inode) {
                // An older unsynced operation must not overwrite this one when it becomes durable
                // later.
                for change in &operation {
                    for older in &mut rest {
                        older.retain(|old| {
                            old.directory != change.directory || old.name != change.name
                        });
                    }
                }
                Self::make_durable(&mut self.nodes, &operation);
            } else {
                rest.push(operation);
            }
        }
        self.unsynced = rest;
        Ok(())
    }

    pub fn power_cut(&mut self, rng: &Rng) {
        for operation in std::mem::take(&mut self.unsynced) {
            if rng.chance(0.5) {
                Self::make_durable(&mut self.nodes, &operation);
            }
        }
        for node in self.nodes.values_mut() {
            match node {
                Node::File(content) => content.power_cut(rng),
                Node::Dir(directory) => directory.visible.clone_from(&directory.durable),
            }
        }
    }

    /// Removes files and directories that have neither a visible nor a durable name.
    pub fn remove_unreachable(&mut self) {
        let mut found = BTreeSet::new();
        let mut next = vec![ROOT];
        next.extend(self.unsynced.iter().flatten().filter_map(|change| change.inode));
        while let Some(inode) = next.pop() {
            if found.insert(inode)
                && let Some(Node::Dir(directory)) = self.nodes.get(&inode)
            {
                next.extend(directory.visible.values());
                next.extend(directory.durable.values());
            }
        }
        self.nodes.retain(|inode, _| found.contains(inode));
    }

    /// Bytes of all visible files.
    pub fn used_bytes(&self) -> u64 {
        let mut used = 0;
        let mut next = vec![ROOT];
        while let Some(inode) = next.pop() {
            match self.nodes.get(&inode) {
                Some(Node::File(content)) => used += content.len() as u64,
                Some(Node::Dir(directory)) => next.extend(directory.visible.values()),
                None => {}
            }
        }
        used
    }

    pub fn digest(&self) -> u64 {
        self.nodes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, (inode, node)| {
            let hash = (hash ^ inode).wrapping_mul(0x0100_0000_01b3);
            match node {
                Node::File(content) => content.hash(hash),
                Node::Dir(directory) => {
                    let entries = directory.visible.iter().chain(&directory.durable);
                    entries.fold(hash, |hash, (name, inode)| {
                        let mix =
                            |hash: u64, byte: u64| (hash ^ byte).wrapping_mul(0x0100_0000_01b3);
                        mix(name.bytes().fold(hash, |hash, byte| mix(hash, byte.into())), *inode)
                    })
                }
            }
        })
    }
}

fn apply(entries: &mut BTreeMap<String, u64>, change: &EntryChange) {
    match change.inode {
        Some(inode) => entries.insert(change.name.clone(), inode),
        None => entries.remove(&change.name),
    };
}
