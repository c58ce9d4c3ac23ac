//! `chronik connector`: the connectors of Kafka Connect, through its REST API.

mod change;
mod offsets;
mod show;

use std::path::PathBuf;

use chronik_connect::Action;
use clap::Subcommand;

use crate::{config::ChangeArgs, context::Context, failure::Result};

const CREATE_HELP: &str = "\
The file is JSON as Connect's API takes it, JSON with only the keys, or Java's properties:
  name=orders-file
  connector.class=FileStreamSink
  topics=orders
  file=/tmp/orders.txt

Connect validates it first. The command ends with the code 10 if a task fails at once.";

/// A command for connectors.
#[derive(Debug, Subcommand)]
pub enum ConnectorCommand {
    /// List the connectors, each with the worst state of its tasks
    #[command(visible_alias = "ls")]
    List,
    /// Show the tasks, topics, offsets and configuration of a connector, without its passwords
    Describe {
        /// The connector
        name: String,
        /// Also print the stack traces of failed tasks
        #[arg(long)]
        trace: bool,
    },
    /// List the plugins of the workers, or the keys of one
    Plugins {
        /// The class of a plugin
        class: Option<String>,
    },
    /// Create a connector from a file
    #[command(after_help = CREATE_HELP)]
    Create {
        /// The file, or - for standard input
        file: PathBuf,
        /// The name, in place of that in the file
        #[arg(long)]
        name: Option<String>,
        #[command(flatten)]
        options: ChangeArgs,
    },
    /// Change some keys of a connector, which restarts its tasks
    Alter {
        /// The connector
        name: String,
        /// The keys with their new values
        #[arg(value_name = "KEY=VALUE", required_unless_present = "unset")]
        keys: Vec<String>,
        /// Remove this key; can be repeated
        #[arg(long, value_name = "KEY")]
        unset: Vec<String>,
        #[command(flatten)]
        options: ChangeArgs,
    },
    /// Delete a connector; its offsets remain
    #[command(visible_alias = "rm")]
    Delete(Named),
    /// Let the tasks of a connector process no records
    Pause(Named),
    /// Run a paused or stopped connector again
    Resume(Named),
    /// End the tasks of a connector, and keep its configuration
    Stop(Named),
    /// Restart the failed tasks of a connector, and show its state afterwards
    Restart {
        #[command(flatten)]
        connector: Named,
        /// Also restart the connector and the tasks that run
        #[arg(long)]
        all: bool,
    },
    /// Move a connector to other offsets
    Seek(offsets::SeekArgs),
    /// Delete the offsets of a connector, so that it begins as a new one
    Reset(Named),
}

/// Arguments of a change that needs only the connector.
#[derive(Debug, clap::Args)]
pub struct Named {
    /// The connector
    name: String,
    #[command(flatten)]
    options: ChangeArgs,
}

pub(crate) async fn run(context: &Context, command: &ConnectorCommand) -> Result<()> {
    match command {
        ConnectorCommand::List => show::list(context).await,
        ConnectorCommand::Describe { name, trace } => show::describe(context, name, *trace).await,
        ConnectorCommand::Plugins { class } => show::plugins(context, class.as_deref()).await,
        ConnectorCommand::Create { file, name, options } => {
            change::create(context, file, name.as_deref(), options).await
        }
        ConnectorCommand::Alter { name, keys, unset, options } => {
            change::alter(context, name, keys, unset, options).await
        }
        ConnectorCommand::Delete(connector) => change::delete(context, connector).await,
        ConnectorCommand::Pause(connector) => change::act(context, connector, Action::Pause).await,
        ConnectorCommand::Resume(connector) => {
            change::act(context, connector, Action::Resume).await
        }
        ConnectorCommand::Stop(connector) => change::act(context, connector, Action::Stop).await,
        ConnectorCommand::Restart { connector, all: false } => {
            change::act(context, connector, Action::RestartFailed).await
        }
        ConnectorCommand::Restart { connector, all: true } => {
            change::act(context, connector, Action::RestartAll).await
        }
        ConnectorCommand::Seek(args) => offsets::seek(context, args).await,
        ConnectorCommand::Reset(connector) => offsets::reset(context, connector).await,
    }
}
