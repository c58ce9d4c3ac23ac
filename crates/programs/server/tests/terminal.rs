//! The command line in a pseudo-terminal, which `script` of util-linux provides.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::num::NonZeroU16;
use std::process::Stdio;
use std::sync::mpsc::{Receiver, channel};
use std::time::Instant;

use rustix::process::{Pid, Signal, kill_process_group};

use crate::process::{Process, SpawnGuarded as _};
use crate::program::{Directory, Node};
use crate::wait::{TIMEOUT, wait_until};

const ROWS: NonZeroU16 = NonZeroU16::new(30).unwrap();
const COLUMNS: NonZeroU16 = NonZeroU16::new(120).unwrap();
const CONTROL_C: &str = "\x03";

pub struct Terminal {
    script: Process,
    /// The process group of the shell and its commands, which `script` puts into a new session.
    group: Pid,
    output: Receiver<Vec<u8>>,
    screen: vt100::Parser,
}

impl Terminal {
    /// Runs a command on an empty screen, and then shows its exit code.
    pub fn run(node: &Node, directory: &Directory, command: &str) -> Self {
        let setup = format!("echo $$; stty rows {ROWS} cols {COLUMNS}; trap : INT");
        let line = format!("{setup}; {command}; echo exit code $?");
        let mut script = node.command("script", &directory.0);
        script.env("SHELL", "/bin/bash").env("TERM", "xterm").args(["-qfc", &line, "/dev/null"]);
        let mut script = script.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn_guarded();

        let mut stdout = BufReader::new(script.stdout.take().unwrap());
        let mut shell_id = String::new();
        stdout.read_line(&mut shell_id).unwrap();
        let group = Pid::from_raw(shell_id.trim().parse().unwrap()).unwrap();

        let (sender, output) = channel();
        std::thread::spawn(move || {
            let mut bytes = [0; 4096];
            while let Ok(length @ 1..) = stdout.read(&mut bytes) {
                let _ = sender.send(bytes[..length].to_vec());
            }
        });
        Self { script, group, output, screen: vt100::Parser::new(ROWS, COLUMNS, 0) }
    }

    fn press(&mut self, keys: &str) {
        self.script.stdin.as_mut().unwrap().write_all(keys.as_bytes()).unwrap();
    }

    /// Returns the screen as soon as it contains the text.
    pub fn wait_for(&mut self, text: &str) -> String {
        let begin = Instant::now();
        loop {
            let screen = self.screen.screen().contents();
            if screen.contains(text) {
                return screen;
            }
            let bytes = self.output.recv_timeout(TIMEOUT.saturating_sub(begin.elapsed()));
            self.screen.process(&bytes.unwrap_or_else(|_| panic!("no {text:?} in:\n{screen}")));
        }
    }
}

impl Drop for Terminal {
    /// The end of `script` only sends SIGHUP, which the commands ignore if the tests run under `nohup`.
    fn drop(&mut self) {
        // `script` ends with the shell, whose ID another process can then get.
        if matches!(self.script.try_wait(), Ok(None)) {
            let _ = kill_process_group(self.group, Signal::KILL);
        }
    }
}

#[test]
fn a_person_follows_records_watches_the_cluster_and_confirms_a_deletion() {
    let directory = Directory::new("terminal");
    let node = Node::start(&directory.0.join("data"));
    assert_eq!(node.shell("chronik produce orders first", &directory.0).code, 0);

    let mut terminal = Terminal::run(&node, &directory, "chronik consume orders");
    terminal.wait_for("first");
    // A terminal would clear its screen.
    assert_eq!(
        node.shell(r"chronik produce orders -k $'\e[2J' $'\e[2Jsecond'", &directory.0).code,
        0
    );
    let screen = terminal.wait_for("[2Jsecond");
    assert!(screen.contains("first") && screen.contains("0:1"), "{screen}");
    terminal.press(CONTROL_C);
    terminal.wait_for("exit code 0");

    let mut terminal = Terminal::run(&node, &directory, "chronik top");
    terminal.wait_for("healthy");
    terminal.press("q");
    assert!(!terminal.wait_for("exit code 0").contains("healthy"));

    for (answer, result) in [("yes", "nothing was changed"), ("orders", "Deleted orders.")] {
        let mut terminal = Terminal::run(&node, &directory, "chronik topic delete orders");
        terminal.wait_for("Type orders to continue");
        terminal.press(&format!("{answer}\r"));
        terminal.wait_for(result);
    }
}

#[test]
fn a_command_that_ignores_sighup_ends_with_its_test() {
    let directory = Directory::new("terminal-nohup");
    let node = Node::start(&directory.0.join("data"));
    let mut terminal =
        Terminal::run(&node, &directory, "trap '' HUP; flock lock -c 'echo locked; sleep 100'");
    terminal.wait_for("locked");
    let is_running = || node.shell("flock -n lock true", &directory.0).code != 0;
    assert!(is_running());

    drop(terminal);
    wait_until("the command ends", || !is_running());
}

#[cfg(feature = "console")]
#[test]
fn the_console_opens_a_browser_only_in_a_terminal() {
    let directory = Directory::new("terminal-browser");
    let node = Node::start(&directory.0.join("data"));
    let run = |command: &str| Terminal::run(&node, &directory, command);
    let browser = r"printf '#!/bin/sh\necho opened $1 > /dev/tty\n' > browser; chmod +x browser";
    assert_eq!(node.shell(browser, &directory.0).code, 0);
    run("BROWSER=$HOME/browser chronik console").wait_for("opened http://127.0.0.1:");

    let failure = "missing-browser cannot be started";
    run("BROWSER=missing-browser chronik console").wait_for(failure);
    for rest in ["--no-browser", "| cat"] {
        let mut terminal = run(&format!("BROWSER=missing-browser chronik console {rest}"));
        terminal.wait_for("http://127.0.0.1:");
        terminal.press(CONTROL_C);
        assert!(!terminal.wait_for("exit code").contains(failure), "{rest}");
    }
}
