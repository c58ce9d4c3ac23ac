//! Memory limit of the control group of this process, for versions 1 and 2 of control groups.

use std::path::{Path, PathBuf};

use chronik_env::Disk;

/// A host with many containers has a long list of mounts.
const FILE_BYTES_MAX: u64 = 64 << 20;

/// The lowest limit of the group and of its visible parents; `None` without one.
pub(crate) fn memory_limit(disk: &dyn Disk) -> Option<u64> {
    let read = |path: &Path| {
        let bytes = disk.read(path, FILE_BYTES_MAX).ok()?;
        Some(String::from_utf8_lossy(&bytes).into_owned())
    };
    let groups = read(Path::new("/proc/self/cgroup"))?;
    let mounts = read(Path::new("/proc/self/mountinfo"))?;
    let files = mounts.lines().filter_map(|mount| limit_files(mount, &groups)).flatten();
    // The text `max` means unlimited.
    files.filter_map(|file| read(&file)?.trim().parse().ok()).min()
}

/// The files with limits in a line of `mountinfo`, if it mounts a hierarchy that can limit memory.
fn limit_files(mount: &str, groups: &str) -> Option<Vec<PathBuf>> {
    let has = |list: &str, name: &str| list.split(',').any(|item| item == name);
    let (paths, filesystem) = mount.split_once(" - ")?;
    let (controller, names) = match filesystem.split(' ').collect::<Vec<_>>()[..] {
        // Above `memory.high` the kernel slows the process down.
        ["cgroup2", ..] => ("", &["memory.max", "memory.high"][..]),
        ["cgroup", _, options] if has(options, "memory") => {
            ("memory", &["memory.limit_in_bytes"][..])
        }
        _ => return None,
    };

    let group = groups.lines().find_map(|line| {
        let (controllers, group) = line.split_once(':')?.1.split_once(':')?;
        has(controllers, controller).then_some(group)
    })?;

    let unescape = |path: &str| PathBuf::from(path.replace("\\040", " ").replace("\\134", "\\"));
    let mut paths = paths.split(' ').skip(3).map(unescape);
    let root = paths.next()?;
    let mount_point = paths.next()?;
    // A container can have only its own part of the hierarchy.
    let levels = Path::new(group).strip_prefix(root).ok()?.ancestors();
    let directories = levels.map(|level| mount_point.join(level));
    Some(directories.flat_map(|dir| names.iter().map(move |name| dir.join(name))).collect())
}

#[cfg(test)]
mod tests {
    use chronik_env::SimDisk;

    use super::*;

    fn limit(groups: &str, mounts: &str, files: &[(&str, &str)]) -> Option<u64> {
        let disk = SimDisk::new(1);
        let process = [("/proc/self/cgroup", groups), ("/proc/self/mountinfo", mounts)];
        for (path, text) in process.iter().chain(files) {
            disk.create_dir_all(Path::new(path).parent().unwrap()).unwrap();
            disk.write_atomically(Path::new(path), format!("{text}\n").as_bytes()).unwrap();
        }
        memory_limit(&disk)
    }

    #[test]
    fn the_lowest_limit_of_nested_groups_applies() {
        let mounts =
            "1 0 8:1 / / rw - ext4 /dev/a rw\n2 1 0:2 / /cg rw shared:4 - cgroup2 cgroup2 rw";
        let files = [
            ("/cg/a/memory.max", "500"),
            ("/cg/a/b/memory.max", "max"),
            ("/cg/a/b/c/memory.max", "700"),
            ("/cg/a/d/memory.high", "300"),
        ];
        assert_eq!(limit("0::/a/b/c", mounts, &files), Some(500));
        assert_eq!(limit("0::/a/d", mounts, &files), Some(300));
        assert_eq!(limit("0::/other", mounts, &files), None);
        assert_eq!(limit("0::/", mounts, &[("/cg/memory.max", "900")]), Some(900));
    }

    #[test]
    fn version_1_is_read_on_a_host_and_in_a_container() {
        let groups = "5:cpu,cpuacct:/x\n4:memory:/docker/a:b\n0::/";
        let mount = |root| format!("2 1 0:2 {root} /cg rw - cgroup cgroup rw,memory");
        let files = [
            ("/cg/memory.limit_in_bytes", "900"),
            ("/cg/x/memory.limit_in_bytes", "1"),
            ("/cg/docker/a:b/memory.limit_in_bytes", "400"),
        ];
        assert_eq!(limit(groups, &mount("/"), &files), Some(400));
        assert_eq!(limit(groups, &mount("/docker/a:b"), &files), Some(900));
    }
}
