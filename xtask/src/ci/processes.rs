//! Child processes on Linux: adoption, reaping, signals and CPU time.

use std::ffi::c_int;
use std::time::Duration;
use std::{fs, io};

pub type Pid = c_int;

#[derive(Clone, Copy)]
pub enum Signal {
    Kill = 9,
    Terminate = 15,
}

// SAFETY: these are the signatures of POSIX, and the only pointer is a valid reference.
unsafe extern "C" {
    safe fn kill(pid: Pid, signal: c_int) -> c_int;
    safe fn waitpid(pid: Pid, status: &mut c_int, options: c_int) -> Pid;
}

/// Makes this process the parent of each descendant whose own parent ends.
#[cfg(target_os = "linux")]
pub fn adopt_orphans() -> io::Result<()> {
    const PR_SET_CHILD_SUBREAPER: c_int = 36;
    const ENABLE: std::ffi::c_ulong = 1;
    unsafe extern "C" {
        fn prctl(option: c_int, ...) -> c_int;
    }

    // SAFETY: this option takes one integer and accesses no memory.
    let result = unsafe { prctl(PR_SET_CHILD_SUBREAPER, ENABLE) };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

#[cfg(not(target_os = "linux"))]
pub fn adopt_orphans() -> io::Result<()> {
    Err(io::Error::other("the stages need Linux"))
}

pub fn send(signal: Signal, child: Pid) {
    kill(child, signal as c_int);
}

pub enum Reaped {
    Child { pid: Pid, has_succeeded: bool },
    AllRunning,
    NoChildren,
}

/// Removes one child that has ended. It does not block.
pub fn reap() -> Reaped {
    const ANY_CHILD: Pid = -1;
    const WNOHANG: c_int = 1;

    let mut status = 0;
    match waitpid(ANY_CHILD, &mut status, WNOHANG) {
        ..0 => Reaped::NoChildren,
        0 => Reaped::AllRunning,
        pid => Reaped::Child { pid, has_succeeded: status == 0 },
    }
}

/// The children of this process. No other process can get the ID of a child before [`reap`] returns it.
pub fn children() -> io::Result<Vec<Pid>> {
    const PARENT: usize = 4;

    let own = u64::from(std::process::id());
    let entries = fs::read_dir("/proc")?.flatten();
    let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<Pid>().ok());
    Ok(pids.filter(|pid| stat_field(&pid.to_string(), PARENT) == Some(own)).collect())
}

pub fn command_line(pid: Pid) -> String {
    let words = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    String::from_utf8_lossy(&words).replace('\0', " ").trim_end().to_owned()
}

/// The user and system time of all reaped descendants.
pub fn cpu_time_of_children() -> Option<Duration> {
    const USER_TICKS: usize = 16;
    const SYSTEM_TICKS: usize = 17;
    const TICK_MS: u64 = 10;

    let ticks = stat_field("self", USER_TICKS)? + stat_field("self", SYSTEM_TICKS)?;
    Some(Duration::from_millis(ticks * TICK_MS))
}

/// A field of `/proc/PID/stat`, by its number in proc(5).
fn stat_field(process: &str, number: usize) -> Option<u64> {
    let bytes = fs::read(format!("/proc/{process}/stat")).ok()?;
    let text = String::from_utf8_lossy(&bytes);

    // The second field is a name in parentheses, which can contain spaces.
    let (_, from_third) = text.rsplit_once(") ")?;
    from_third.split(' ').nth(number - 3)?.parse().ok()
}
