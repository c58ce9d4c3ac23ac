//! The password of a user: from a file, the environment or a prompt, but never from an argument, which other
//! processes can read.

use std::{
    io::{self, IsTerminal},
    path::Path,
};

use chronik_env::{Env, env_var};
use chronik_types::Secret;
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};

use crate::{
    failure::{Failure, Result},
    files,
    output::write_error,
};

/// The variable with the password.
const VARIABLE: &str = "CHRONIK_USER_PASSWORD";
const FILE_BYTES_MAX: u64 = 4096;

pub(super) fn read(env: &Env, user: &str, file: Option<&Path>) -> Result<Secret> {
    let password = match (file, env_var(VARIABLE)) {
        (Some(path), _) => {
            let text = files::read_text(env, path, FILE_BYTES_MAX);
            let text =
                text.map_err(|error| Failure::usage(format!("{}: {error}", path.display())))?;
            text.trim_end_matches(['\r', '\n']).to_owned()
        }
        (None, Some(password)) => password,
        (None, None) if io::stdin().is_terminal() => {
            let password = prompt(&format!("Password of {user}: "))?;
            if prompt("Repeat the password: ")? != password {
                return Err(Failure::other("the passwords differ; nothing was changed"));
            }
            password
        }
        (None, None) => {
            return Err(Failure::usage("the password is missing, and there is no terminal")
                .help(format!("Use --password-file FILE, or set {VARIABLE}.")));
        }
    };
    match password.is_empty() {
        true => Err(Failure::usage("the password is empty")),
        false => Ok(Secret::new(password)),
    }
}

/// Reads a line from the terminal without showing it.
fn prompt(text: &str) -> Result<String> {
    let terminal = io::stdin();
    let shown = tcgetattr(&terminal).map_err(io::Error::from)?;
    let mut hidden = shown.clone();
    hidden.local_modes.remove(LocalModes::ECHO);
    write_error(text);
    tcsetattr(&terminal, OptionalActions::Flush, &hidden).map_err(io::Error::from)?;
    let mut line = String::new();
    let read = terminal.read_line(&mut line);
    let _ = tcsetattr(&terminal, OptionalActions::Flush, &shown);
    write_error("\n");
    read?;
    Ok(line.trim_end_matches(['\r', '\n']).to_owned())
}
