//! Temporary source tree with stand-ins for Cargo, `unshare` and the suites.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};

const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// A shell function that waits for a file.
const AWAIT: &str = "await() { timeout 60 sh -c \"until [ -e $1 ]; do sleep 0.05; done\"; }";

pub struct Project {
    pub root: PathBuf,
}

pub struct Run {
    pub has_passed: bool,
    pub output: String,
}

impl Project {
    pub fn new() -> Self {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let number = COUNT.fetch_add(1, Ordering::Relaxed);
        let name = format!("chronik-xtask-{}-{number}", std::process::id());
        let project = Self { root: std::env::temp_dir().join(name) };

        for path in ["bin/cargo", "bin/ip", "tests/install", "tests/groups/run"] {
            project.script(path, "");
        }
        project
            .script("bin/unshare", "while [ \"${1#--}\" != \"$1\" ]; do shift; done; exec \"$@\"");
        project
    }

    pub fn write(&self, path: &str, text: &str) {
        let file = self.root.join(path);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    }

    /// Another process writes the script. Here, a `fork` of a parallel test could keep it busy.
    pub fn script(&self, path: &str, body: &str) {
        self.write("target/script", &format!("#!/bin/sh -e\n{AWAIT}\n{body}\n"));
        assert!(self.shell(&format!("install -D target/script {path}")).has_passed);
    }

    pub fn xtask(&self, arguments: &str) -> Run {
        self.shell(&format!("\"$XTASK\" {arguments}"))
    }

    /// Returns when all processes have closed the output.
    pub fn shell(&self, script: &str) -> Run {
        let path = format!("{}/bin:{}", self.root.display(), std::env::var("PATH").unwrap());
        let mut shell = Command::new("sh");
        shell.arg("-c").arg(format!("exec 2>&1\n{AWAIT}\n{script}")).current_dir(&self.root);
        shell.env_clear().env("PATH", path).env("XTASK", env!("CARGO_BIN_EXE_xtask"));
        shell.env("CARGO_MANIFEST_DIR", self.root.join("xtask")).env("REPOSITORY", REPOSITORY);

        let result = shell.output().unwrap();
        let output = String::from_utf8(result.stdout).unwrap();
        print!("$ {script}\n{output}");
        Run { has_passed: result.status.success(), output }
    }

    /// Whether the process exists whose ID is in `target/pid`.
    pub fn is_process_running(&self) -> bool {
        let pid = fs::read_to_string(self.root.join("target/pid")).unwrap();
        Path::new("/proc").join(pid.trim()).exists()
    }
}

impl Drop for Project {
    fn drop(&mut self) {
        _ = fs::remove_dir_all(&self.root);
    }
}

impl Run {
    /// The stages that have started, without `install`.
    pub fn started(&self) -> Vec<&str> {
        let lines = self.output.lines().filter_map(|line| line.strip_prefix("=== "));
        let names = lines.filter_map(|line| Some(line.split_once(": started")?.0));
        names.filter(|name| *name != "install").collect()
    }

    /// The largest number of these stages that ran at once.
    pub fn most_parallel(&self, is_counted: impl Fn(&str) -> bool) -> i32 {
        let events =
            self.output.lines().filter_map(|line| line.strip_prefix("=== ")?.split_once(": "));

        let mut running = 0;
        let mut most = 0;
        for (_, event) in events.filter(|(name, _)| is_counted(name)) {
            running += if event.starts_with("started") { 1 } else { -1 };
            most = most.max(running);
        }
        most
    }
}
