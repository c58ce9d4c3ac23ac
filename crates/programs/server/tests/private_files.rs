//! Other accounts of the machine read neither the data directory nor a backup.

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path, process::Command};

use crate::program::{Directory, Node};
use crate::wait::wait_for;

/// The paths with a permission for the group or for others.
fn open_paths(path: &Path) -> Vec<String> {
    // The node can have removed a temporary file.
    let Ok(metadata) = path.metadata() else { return Vec::new() };
    let own = (metadata.permissions().mode() & 0o077 != 0).then(|| path.display().to_string());
    let entries = fs::read_dir(path).into_iter().flatten().flatten();
    own.into_iter().chain(entries.flat_map(|entry| open_paths(&entry.path()))).collect()
}

#[test]
fn new_and_existing_files_of_a_backup_are_private() {
    let directory = Directory::new("private-files");
    let [data, store] = ["data", "store"].map(|name| directory.0.join(name));
    let url = format!("remote.log.storage.url=file://{}", store.display());
    let settings = [
        "listeners=PLAINTEXT://127.0.0.1:0",
        "admin.listener=",
        "remote.log.backup.enable=true",
        &url,
    ];

    let node = Node::start_with(&data, &settings);
    let output = node.shell("chronik produce orders one && chronik tier sync", &directory.0);
    assert_eq!(output.code, 0, "{}", output.text);
    drop(node);
    assert_eq!([open_paths(&data), open_paths(&store)].concat(), [""; 0]);

    // The modes of 0.14.0, beside a file of another program.
    let cluster = fs::read_dir(&store).unwrap().next().unwrap().unwrap().path();
    let foreign = store.join("notes.txt");
    fs::write(&foreign, "").unwrap();
    assert!(Command::new("chmod").args(["-R", "go+rX"]).arg(&store).status().unwrap().success());
    fs::set_permissions(&data, fs::Permissions::from_mode(0o755)).unwrap();
    assert!(open_paths(&cluster).len() > 3);

    let _node = Node::start_with(&data, &settings);
    wait_for("private files", || [open_paths(&data), open_paths(&cluster)].concat(), Vec::is_empty);
    assert_eq!(open_paths(&foreign).len(), 1);
}
