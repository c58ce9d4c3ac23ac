//! The command line in a pseudo-terminal, which `script` of util-linux provides.

use std::io::{Read as _, Write as _};
use std::num::NonZeroU16;
use std::process::{Child, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

use crate::program::{Directory, Node};

const TIMEOUT: Duration = Duration::from_secs(40);

const ROWS: NonZeroU16 = NonZeroU16::new(30).unwrap();
const COLUMNS: NonZeroU16 = NonZeroU16::new(120).unwrap();
const CONTROL_C: &str = "\x03";

struct Terminal {
    script: Child,
    output: Receiver<Vec<u8>>,
    screen: vt100::Parser,
}

impl Terminal {
    /// Runs a command on an empty screen, and then shows its exit code.
    fn run(node: &Node, directory: &Directory, command: &str) -> Self {
        let line =
            format!("stty rows {ROWS} cols {COLUMNS}; trap : INT; {command}; echo exit code $?");
        let mut script = node.command("script", &directory.0);
        script.env("SHELL", "/bin/bash").env("TERM", "xterm").args(["-qfc", &line, "/dev/null"]);
        let mut script = script.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let (mut stdout, (sender, output)) = (script.stdout.take().unwrap(), channel());
        std::thread::spawn(move || {
            let mut bytes = [0; 4096];
            while let Ok(length @ 1..) = stdout.read(&mut bytes) {
                let _ = sender.send(bytes[..length].to_vec());
            }
        });
        Self { script, output, screen: vt100::Parser::new(ROWS, COLUMNS, 0) }
    }

    fn press(&mut self, keys: &str) {
        self.script.stdin.as_mut().unwrap().write_all(keys.as_bytes()).unwrap();
    }

    /// Returns the screen as soon as it contains the text.
    fn wait_for(&mut self, text: &str) -> String {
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
    /// The command ends with its terminal.
    fn drop(&mut self) {
        let _ = self.script.kill();
        let _ = self.script.wait();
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
