//! `chronik role`: roles, which give the same rights to several users and groups.

mod change;
mod show;

use chronik_admin::roles::parse_name;
use clap::Subcommand;

use crate::{context::Context, failure::Result};

/// A command for roles.
#[derive(Debug, Subcommand)]
pub enum RoleCommand {
    /// List roles with their members
    #[command(visible_alias = "ls")]
    List,
    /// Show the members and the permissions of a role
    Describe {
        /// The name of the role
        #[arg(value_parser = parse_name)]
        role: String,
    },
    /// Show your own user name, groups and roles
    Mine,
    /// Create a role; `chronik acl grant Role:NAME …` gives it permissions
    Create(change::CreateArgs),
    /// Add users and groups to a role
    Add(change::MemberArgs),
    /// Remove users and groups from a role
    Remove(change::MemberArgs),
    /// Delete a role; its ACLs remain
    Delete(change::DeleteArgs),
}

pub(crate) async fn run(context: &Context, command: &RoleCommand) -> Result<()> {
    match command {
        RoleCommand::List => show::list(context).await,
        RoleCommand::Describe { role } => show::describe(context, role).await,
        RoleCommand::Mine => show::mine(context).await,
        RoleCommand::Create(args) => change::create(context, args).await,
        RoleCommand::Add(args) => change::add(context, args).await,
        RoleCommand::Remove(args) => change::remove(context, args).await,
        RoleCommand::Delete(args) => change::delete(context, args).await,
    }
}
