//! Start of the user's web browser.

use std::process::Stdio;

use chronik_env::env_var;
use tokio::process::Command;

use crate::output::Output;

/// Opens an address if the output is a terminal. Does not wait for the browser.
pub fn open_browser(output: &Output, url: &str) {
    let Some(program) = program().filter(|_| output.is_terminal()) else { return };
    let started = Command::new(&program)
        .arg(url)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        // Ctrl-C must not end the browser.
        .process_group(0)
        .spawn();
    if let Err(error) = started {
        output
            .note(&format!("{program} cannot be started: {error}. Open the address in a browser."));
    }
}

fn program() -> Option<String> {
    let variable = |name: &str| env_var(name).filter(|value| !value.is_empty());
    let default = if cfg!(target_os = "macos") {
        Some("open")
    } else {
        // Without a desktop, xdg-open starts a text browser.
        variable("DISPLAY").or_else(|| variable("WAYLAND_DISPLAY")).map(|_| "xdg-open")
    };
    variable("BROWSER").or_else(|| default.map(str::to_owned))
}
