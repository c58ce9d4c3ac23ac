//! Commands with their flags, variables and client properties.

use chronik_cli::Cli;
use clap::{Arg, Command, CommandFactory};

use super::Entries;
use crate::program::Cluster;

/// Every command with its words, such as `chronik topic create`.
pub fn all() -> Vec<(String, Command)> {
    let mut all = vec![("chronik".to_owned(), Cli::command())];
    let mut next = 0;
    while let Some((words, command)) = all.get(next).cloned() {
        let children = command.get_subcommands().cloned();
        all.extend(children.map(|child| (format!("{words} {}", child.get_name()), child)));
        next += 1;
    }
    all
}

pub fn entries(cluster: &Cluster) -> Entries {
    let mut entries = Entries::new();
    for (words, command) in all() {
        entries.insert(format!("command {words}"));
        entries.extend(command.get_version().map(|_| format!("flag {words} --version")));
        for child in command.get_subcommands() {
            entries.extend(child.get_all_aliases().map(|alias| format!("command {words} {alias}")));
        }
        for (number, argument) in (1..).zip(command.get_positionals()) {
            let name = format!("argument {words} {number}");
            entries.extend(with_values(name, argument));
        }
        for argument in command.get_arguments() {
            let long = argument
                .get_long()
                .into_iter()
                .chain(argument.get_all_aliases().into_iter().flatten());
            entries.extend(
                long.flat_map(|long| with_values(format!("flag {words} --{long}"), argument)),
            );
            let short = argument
                .get_short()
                .into_iter()
                .chain(argument.get_all_short_aliases().into_iter().flatten());
            entries.extend(short.map(|short| format!("flag {words} -{short}")));
            entries.extend(
                argument.get_env().map(|name| format!("variable {words} {}", name.display())),
            );
        }
    }
    let error = cluster.try_run("topic list -X ?=?").unwrap_err();
    let properties = error.split_once("The properties are ").unwrap().1.trim_end();
    let properties = properties.trim_end_matches('.').split(", ");
    entries.extend(properties.map(|name| format!("key client {name}")));
    entries
}

/// The entry of an argument, and one for each of its fixed values.
fn with_values(entry: String, argument: &Arg) -> Vec<String> {
    let values = argument.get_possible_values();
    let values = values.iter().filter(|_| argument.get_action().takes_values());
    let names = values.flat_map(|value| value.get_name_and_aliases());
    names.map(|name| format!("{entry}={name}")).chain([entry.clone()]).collect()
}
