//! The command line in a terminal, through tmux.

use std::{
    thread::sleep,
    time::{Duration, Instant},
};

use crate::program::{Directory, Node};

const TIMEOUT: Duration = Duration::from_secs(40);
const TMUX: &str = "SHELL=/bin/bash tmux -u -S tmux.socket";

struct Terminal {
    node: Node,
    directory: Directory,
}

impl Terminal {
    fn shell(&self, command: &str) -> String {
        let output = self.node.shell(command, &self.directory.0);
        assert_eq!(output.code, 0, "{command}: {}", output.text);
        output.text
    }

    /// Runs a command on an empty screen, and then shows its exit code.
    fn run(&self, command: &str) {
        self.shell(&format!("{TMUX} new-window 'trap : INT; {command}; echo exit code $?; cat'"));
    }

    fn press(&self, keys: &str) {
        self.shell(&format!("{TMUX} send-keys {keys}"));
    }

    /// Returns the screen as soon as it contains the text.
    fn wait_for(&self, text: &str) -> String {
        let begin = Instant::now();
        loop {
            let screen = self.shell(&format!("{TMUX} capture-pane -p"));
            if screen.contains(text) {
                return screen;
            }
            assert!(begin.elapsed() < TIMEOUT, "no {text:?} in:\n{screen}");
            sleep(Duration::from_millis(50));
        }
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        self.node.shell(&format!("{TMUX} kill-server"), &self.directory.0);
    }
}

#[test]
fn a_person_follows_records_watches_the_cluster_and_confirms_a_deletion() {
    let directory = Directory::new("terminal");
    let terminal = Terminal { node: Node::start(&directory.0.join("data")), directory };
    terminal.shell(&format!("{TMUX} new-session -d -x 120 -y 30 cat"));
    terminal.shell("chronik produce orders first");

    terminal.run("chronik consume orders");
    terminal.wait_for("first");
    // A terminal would clear its screen.
    terminal.shell(r"chronik produce orders -k $'\e[2J' $'\e[2Jsecond'");
    let screen = terminal.wait_for("[2Jsecond");
    assert!(screen.contains("first") && screen.contains("0:1"), "{screen}");
    terminal.press("C-c");
    terminal.wait_for("exit code 0");

    terminal.run("chronik top");
    terminal.wait_for("healthy");
    terminal.press("q");
    assert!(!terminal.wait_for("exit code 0").contains("healthy"));

    for (answer, result) in [("yes", "nothing was changed"), ("orders", "Deleted orders.")] {
        terminal.run("chronik topic delete orders");
        terminal.wait_for("Type orders to continue");
        terminal.press(&format!("{answer} Enter"));
        terminal.wait_for(result);
    }
}

#[cfg(feature = "console")]
#[test]
fn the_console_opens_a_browser_only_in_a_terminal() {
    let directory = Directory::new("terminal-browser");
    let terminal = Terminal { node: Node::start(&directory.0.join("data")), directory };
    terminal.shell(&format!("{TMUX} new-session -d -x 120 -y 30 cat"));
    terminal.shell(r"printf '#!/bin/sh\necho opened $1 > /dev/tty\n' > browser; chmod +x browser");
    terminal.run("BROWSER=$HOME/browser chronik console");
    terminal.wait_for("opened http://127.0.0.1:");

    let failure = "missing-browser cannot be started";
    terminal.run("BROWSER=missing-browser chronik console");
    terminal.wait_for(failure);
    for rest in ["--no-browser", "| cat"] {
        terminal.run(&format!("BROWSER=missing-browser chronik console {rest}"));
        terminal.wait_for("http://127.0.0.1:");
        terminal.press("C-c");
        assert!(!terminal.wait_for("exit code").contains(failure), "{rest}");
    }
}
