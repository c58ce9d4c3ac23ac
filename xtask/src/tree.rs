//! File lists of the source tree, for a clone and for a source archive.

use std::path::Path;
use std::process::Command;

/// The outputs of builds and tests, for a tree in which git cannot apply `.gitignore`.
const GENERATED_NAMES: &[&str] =
    &[".cache", ".git", ".venv", "__pycache__", "node_modules", "target"];
const GENERATED_PATHS: &[&str] = &["data", "fuzz/corpus", "fuzz/failures"];

/// The files under version control, relative to `root`. In a source archive, these are all files.
pub fn tracked(root: &Path) -> Vec<String> {
    listed_by_git(root, &[]).unwrap_or_else(|| below(root, ""))
}

/// The tracked files, and the untracked files that are not ignored.
pub fn not_ignored(root: &Path) -> Vec<String> {
    listed_by_git(root, &["--others", "--exclude-standard"]).unwrap_or_else(|| below(root, ""))
}

/// The files in `folder` of `root` and in its subfolders, without generated ones.
pub fn below(root: &Path, folder: &str) -> Vec<String> {
    let Ok(entries) = std::fs::read_dir(root.join(folder)) else { return Vec::new() };

    let mut paths = Vec::new();
    for entry in entries.flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        let path = Path::new(folder).join(&name).to_string_lossy().into_owned();
        if GENERATED_NAMES.contains(&name.as_str()) || GENERATED_PATHS.contains(&path.as_str()) {
            continue;
        }
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            paths.extend(below(root, &path));
        } else {
            paths.push(path);
        }
    }
    paths.sort();
    paths
}

fn listed_by_git(root: &Path, options: &[&str]) -> Option<Vec<String>> {
    // An archive can be unpacked inside another repository, which git would find without `--git-dir`.
    let mut git = Command::new("git");
    git.args(["--git-dir", ".git", "ls-files", "-z", "--cached"]).args(options).current_dir(root);
    let output = git.output().ok().filter(|output| output.status.success())?;

    let listed = String::from_utf8_lossy(&output.stdout);
    let mut paths: Vec<_> = listed.split_terminator('\0').map(String::from).collect();
    paths.sort();
    Some(paths)
}
