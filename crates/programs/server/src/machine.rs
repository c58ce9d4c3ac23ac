//! Properties of this machine: memory, cores, host name, limit of open files.

use std::path::PathBuf;

use chronik_config::{Machine, NodeConfig};
use chronik_env::Disk;
use rustix::{
    process::{Resource, Rlimit, getrlimit, setrlimit},
    system::uname,
};

/// The properties that configuration defaults depend on.
pub(crate) fn detect(disk: &dyn Disk) -> Machine {
    let total = chronik_env::memory_bytes().unwrap_or(Machine::default().memory_bytes);
    let memory_bytes = crate::cgroup::memory_limit(disk).map_or(total, |limit| limit.min(total));
    let host_name = uname().nodename().to_str().ok().map(str::to_owned);
    let host_name = host_name.filter(|name| !name.is_empty());
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    Machine { memory_bytes, cores, disk_bytes: None, host_name }
}

/// The size of the smallest disk of a node. A directory that does not exist will be on the disk of its parent.
pub(crate) fn smallest_disk(disk: &dyn Disk, config: &NodeConfig) -> Option<u64> {
    let size = |dir: &PathBuf| {
        let dir = std::path::absolute(dir).ok()?;
        dir.ancestors().find_map(|path| disk.total_bytes(path).ok()).filter(|bytes| *bytes > 0)
    };
    config.log_dirs.iter().chain(&config.journal.dir).filter_map(size).min()
}

/// Raises the limit of open files of this process to its maximum. Returns the new limit.
pub(crate) fn raise_open_files() -> usize {
    let limits = getrlimit(Resource::Nofile);
    // macOS reports no maximum, but has one: `OPEN_MAX`.
    let highest = limits.maximum.or(limits.current.map(|current| current.max(10_240)));
    let raised = Rlimit { current: highest, maximum: limits.maximum };
    let current = match setrlimit(Resource::Nofile, raised) {
        Ok(()) => highest,
        Err(_) => limits.current,
    };
    current.map_or(usize::MAX, |files| usize::try_from(files).unwrap_or(usize::MAX))
}

#[cfg(test)]
mod tests {
    use chronik_env::RealDisk;

    use super::*;

    #[test]
    fn memory_and_open_file_limit_are_detected() {
        let machine = detect(&RealDisk);
        assert!(machine.memory_bytes > 16 << 20);
        assert!(raise_open_files() > 16);
    }
}
