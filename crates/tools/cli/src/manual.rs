//! Manual pages, generated from the definition of the commands.

use std::path::Path;

use chronik_env::Env;
use clap::{Command, CommandFactory};
use clap_mangen::{
    Man,
    roff::{Roff, roman},
};

use crate::{
    args::Cli,
    failure::{Failure, Result},
};

/// Writes a page for each command to a directory, such as `chronik-topic-create.1`.
pub(crate) fn write(env: &Env, directory: &Path) -> Result<()> {
    let write = |(name, page): (String, Vec<u8>)| {
        let path = directory.join(name);
        env.disk.write_atomically(&path, &page)?;
        // New files are private, but manual pages are for all users.
        rustix::fs::chmod(&path, rustix::fs::Mode::from_raw_mode(0o644))
            .map_err(std::io::Error::from)
    };
    let written = env.disk.create_dir_all(directory);
    written
        .and_then(|()| pages()?.into_iter().try_for_each(write))
        .map_err(|error| Failure::other(format!("{}: {error}", directory.display())))
}

/// File names and contents.
fn pages() -> std::io::Result<Vec<(String, Vec<u8>)>> {
    let mut program = Cli::command().disable_help_subcommand(true);
    program.build();
    let mut commands = vec![program];
    let mut pages = Vec::new();
    while let Some(command) = commands.pop() {
        commands.extend(command.get_subcommands().filter(|one| !one.is_hide_set()).cloned());
        let notes = notes(&command);
        let source = concat!("chronik ", env!("CARGO_PKG_VERSION"));
        let page = Man::new(command.after_help(None::<&str>)).source(source);
        let mut text = Vec::new();
        page.render(&mut text)?;
        notes.to_writer(&mut text)?;
        pages.push((page.get_filename(), text));
    }
    Ok(pages)
}

/// The end of the help text. Its examples and tables keep their lines.
fn notes(command: &Command) -> Roff {
    let mut notes = Roff::new();
    if let Some(text) = command.get_after_help() {
        notes.control("SH", ["NOTES"]).control("nf", []);
        text.to_string().lines().for_each(|line| {
            notes.text([roman(line)]);
        });
        notes.control("fi", []);
    }
    notes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_command_has_a_page_with_its_examples() {
        let pages = pages().unwrap();
        let text = |name: &str| {
            let (_, page) = pages.iter().find(|(file, _)| file == name).unwrap();
            String::from_utf8(page.clone()).unwrap()
        };
        assert!(text("chronik.1").contains("\n   0  success "));
        assert!(text("chronik-topic-create.1").contains("\\-\\-partitions"));
    }
}
