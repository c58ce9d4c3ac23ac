//! `chronik acl`: access control entries of the cluster.

mod change;
mod explain;
mod list;

use clap::Subcommand;

use crate::{context::Context, failure::Result};

/// A command for access control entries.
#[derive(Debug, Subcommand)]
pub enum AclCommand {
    /// List ACLs
    #[command(visible_alias = "ls")]
    List(list::ListArgs),
    /// Allow a user, group or role an operation, or deny it
    Grant(change::GrantArgs),
    /// Remove ACLs of a user, group or role
    #[command(visible_alias = "rm")]
    Revoke(change::RevokeArgs),
    /// Show whether a user may perform an operation, and the ACL that decides
    Explain(explain::ExplainArgs),
}

pub(crate) async fn run(context: &Context, command: &AclCommand) -> Result<()> {
    match command {
        AclCommand::List(args) => list::run(context, args).await,
        AclCommand::Grant(args) => change::grant(context, args).await,
        AclCommand::Revoke(args) => change::revoke(context, args).await,
        AclCommand::Explain(args) => explain::run(context, args).await,
    }
}
