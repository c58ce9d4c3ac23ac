//! `chronik user`: users with SCRAM passwords, which the cluster stores, and blocks of any user.

mod block;
mod change;
mod list;
mod password;

use clap::Subcommand;

use crate::{context::Context, failure::Result};

/// A command for users.
#[derive(Debug, Subcommand)]
pub enum UserCommand {
    /// List users with their mechanisms
    #[command(visible_alias = "ls")]
    List,
    /// Create a user
    Create(change::PasswordArgs),
    /// Delete a user and close its connections
    #[command(visible_alias = "rm")]
    Delete(change::DeleteArgs),
    /// Change the password of a user
    Password(change::PasswordArgs),
    /// End all access of a user at once
    Block(block::BlockArgs),
    /// Give a blocked user its permissions back
    Unblock(block::BlockArgs),
}

pub(crate) async fn run(context: &Context, command: &UserCommand) -> Result<()> {
    match command {
        UserCommand::List => list::run(context).await,
        UserCommand::Create(args) => change::create(context, args).await,
        UserCommand::Delete(args) => change::delete(context, args).await,
        UserCommand::Password(args) => change::change_password(context, args).await,
        UserCommand::Block(args) => block::block(context, args).await,
        UserCommand::Unblock(args) => block::unblock(context, args).await,
    }
}
