//! `kafka-configs`.

mod clients;
mod resources;

use std::path::PathBuf;

use chronik_admin::settings::Changes;
use chronik_cli::Failure;
use clap::{ArgGroup, Parser};

use self::resources::Resource;
pub(crate) use self::resources::warn_without_effect;
use crate::{
    Result,
    connection::ClusterArgs,
    properties::{Properties, parse_pair},
};

const ENTITY_TYPES: [&str; 8] =
    ["topics", "brokers", "broker-loggers", "groups", "client-metrics", "users", "clients", "ips"];

/// Show and change the settings of topics, brokers and groups, and quotas and passwords.
///
/// Also --entity-default, and the short forms --topic, --broker, --broker-logger, --group, --client-metrics, --user, --client,
/// --ip, --broker-defaults, --user-defaults, --client-defaults and --ip-defaults.
#[derive(Parser)]
#[command(group(ArgGroup::new("action").required(true)), group(ArgGroup::new("change").multiple(true)))]
pub(crate) struct Args {
    #[command(flatten)]
    cluster: ClusterArgs,
    #[arg(long, group = "action", conflicts_with = "change")]
    describe: bool,
    #[arg(long, group = "action", requires_all = ["change", "entity_name"])]
    alter: bool,
    /// Also show the keys that are not changed
    #[arg(long, conflicts_with = "alter")]
    all: bool,
    #[arg(long, required = true, value_parser = ENTITY_TYPES)]
    entity_type: Vec<String>,
    #[arg(long)]
    entity_name: Vec<String>,
    /// KEY=VALUE,KEY=[VALUE,VALUE]
    #[arg(long, group = "change")]
    add_config: Option<String>,
    /// File with the properties to add
    #[arg(long, group = "change", value_name = "FILE", conflicts_with = "add_config")]
    add_config_file: Option<PathBuf>,
    #[arg(long, group = "change", value_delimiter = ',')]
    delete_config: Vec<String>,
}

/// Writes each entity as a type and a name, which is empty for the default. Their order pairs them.
pub(crate) fn expand_entities(words: Vec<String>) -> Vec<String> {
    let expand = |word: String| {
        let (flag, value) = word.split_at(word.find('=').unwrap_or(word.len()));
        let name = flag.strip_prefix("--").unwrap_or_default();
        let kind = name.trim_end_matches("-defaults");

        match kind {
            "entity-default" => vec!["--entity-name=".to_owned()],
            "topic" | "broker" | "broker-logger" | "group" | "client-metrics" | "user"
            | "client" | "ip" => {
                let value = if kind == name { value } else { "=" };
                let singular = kind.trim_end_matches('s');
                vec![format!("--entity-type={singular}s"), format!("--entity-name{value}")]
            }
            _ => vec![word],
        }
    };
    words.into_iter().flat_map(expand).collect()
}

impl Args {
    /// The keys with their new values; `None` for a deleted one.
    fn changes(&self) -> Result<Changes> {
        let mut changes =
            Vec::from_iter(self.delete_config.iter().map(|key| (key.trim().to_owned(), None)));

        let of_file = Properties::read(self.add_config_file.as_deref(), &[])?;
        changes.extend(of_file.into_pairs().map(|(key, value)| (key, Some(value))));

        let mut is_in_list = false;
        let is_separator = |c| {
            is_in_list = c == '[' || (is_in_list && c != ']');
            c == ',' && !is_in_list
        };
        for text in self.add_config.as_deref().unwrap_or_default().split_terminator(is_separator) {
            let (key, value) = parse_pair(text)
                .map_err(|reason| Failure::other(format!("--add-config: {reason}")))?;
            let list = value.trim().strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
            changes.push((key, Some(list.unwrap_or(&value).trim().to_owned())));
        }
        Ok(changes)
    }
}

pub(crate) async fn run(args: Args) -> Result {
    let changes = args.changes()?;
    let types = Vec::from_iter(args.entity_type.iter().map(String::as_str));
    let names = &args.entity_name;
    if names.len() > types.len() {
        return Err(Failure::other("each --entity-type takes one name; run one command for each"));
    }

    let client = args.cluster.connect().await?;
    let entity_type = match types[..] {
        ["users" | "clients" | "ips"] | ["users", "clients"] | ["clients", "users"] => {
            return match args.alter {
                true => clients::alter(&client, &types, names, &changes).await,
                false => clients::describe(&client, &types, names).await,
            };
        }
        [entity_type] => entity_type,
        _ => return Err(Failure::other("name one entity, or a user with a client")),
    };

    // Only --describe can be without a name.
    let Some(name) = names.first() else {
        for name in resources::names(&client, entity_type).await? {
            Resource::new(entity_type, name)?.describe(&client, args.all).await?;
        }
        return Ok(());
    };

    let resource = Resource::new(entity_type, name.clone())?;
    resource.require_broker(&client).await?;
    if args.alter {
        resource.alter(&client, &changes).await
    } else if !args.all && resource.is_unlisted(&client).await {
        resource.print_missing()
    } else {
        resource.describe(&client, args.all).await
    }
}
