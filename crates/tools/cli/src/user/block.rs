//! `chronik user block` and `unblock`.

use chronik_admin::{
    acls::{self, Entry, block, user_named, warnings},
    command_line::command,
    lookup::Unchecked,
};
use chronik_client::Results;
use chronik_security::{
    Principal,
    acl::{Acl, USER_TYPE, WILDCARD, is_group_or_role},
};
use clap::Args;

use crate::{
    config::ChangeArgs,
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::warn,
};

/// Arguments of `user block` and `user unblock`.
#[derive(Args, Debug)]
pub struct BlockArgs {
    /// The name of the user, also of one with a token or certificate
    #[arg(value_parser = parse_user)]
    name: Principal,
    #[command(flatten)]
    options: ChangeArgs,
}

fn parse_user(text: &str) -> Result<Principal, String> {
    let name = text.strip_prefix(USER_TYPE).unwrap_or(text);
    if name == WILDCARD || is_group_or_role(name) {
        return Err("name one user; `chronik acl grant --deny` adds other denials".to_owned());
    }
    user_named(name)
}

pub(super) async fn block(context: &Context, args: &BlockArgs) -> Result<()> {
    let client = context.client().await?;
    let user = &args.name;
    let name = user.name();
    let existing = acls::read(&client).await?;

    let mut unchecked = Unchecked::default();
    let login =
        context.connection_options().security.login.as_ref().map(|login| login.user.as_str());
    if let Some(obstacle) =
        block::find_obstacle(&client, user, login, &existing, &mut unchecked).await?
    {
        let message = format!("user {name} was not blocked: {}", obstacle.cause);
        return Err(Failure::other(message).help(obstacle.help));
    }

    let entries = block::to_add(user.as_str(), &existing);
    if block::is_blocked(user.as_str(), &existing) {
        if !args.options.dry_run {
            context.confirm_change(&format!("Block user {name}."), args.options.yes)?;
            require_all(acls::add(&client, entries).await?)?;
        }
        let effect = if args.options.dry_run { "then could not" } else { "cannot" };
        return context.output.message(&format!(
            "User {name} is blocked already. The source of a mirror {effect} end this block.\n"
        ));
    }

    // It asks for no confirmation, because the name is right for a user whose rights all come from groups.
    warn(&Vec::from_iter(block::of_unknown_user(&client, user, &existing).await));
    let warnings = [warnings::of_spelling(&entries), unchecked.warnings()].concat();
    if args.options.dry_run {
        warn(&warnings);
        return context.output.message(&format!("Would block user {name}.\n"));
    }

    context.confirm_risks(&format!("Block user {name}."), &warnings, args.options.yes)?;
    require_all(acls::add(&client, entries).await?)?;

    let unblock = command(&["user", "unblock", name]);
    context.output.message(&format!("Blocked user {name}. `{unblock}` restores the rights.\n"))
}

pub(super) async fn unblock(context: &Context, args: &BlockArgs) -> Result<()> {
    let client = context.client().await?;
    let principal = args.name.as_str();
    let name = args.name.name();

    // Only all denials together are a block. An operator can have added some of them for another reason.
    let mut remaining = acls::read(&client).await?;
    if !block::is_blocked(principal, &remaining) {
        let list = command(&["acl", "list", name]);
        return Err(Failure::new(Exit::NotFound, format!("user {name} is not blocked"))
            .help(format!("`{list}` shows the entries of the user.")));
    }

    let entries = block::to_remove(principal, &remaining);
    remaining.retain(|acl| !entries.contains(acl));
    let warnings = Vec::from_iter(warnings::of_removal(&client, &entries, &remaining).await);
    if args.options.dry_run {
        warn(&warnings);
        return context.output.message(&format!("Would unblock user {name}.\n"));
    }

    context.confirm_risks(&format!("Unblock user {name}."), &warnings, args.options.yes)?;
    require_all(acls::remove(&client, entries).await?)?;
    context.output.message(&format!("Unblocked user {name}.\n"))
}

/// Fails unless all entries were changed.
fn require_all(results: Results<Acl, ()>) -> Result<()> {
    let total = results.len();
    let mut failures: Vec<Failure> = Vec::new();
    for (acl, result) in results {
        if let Err(rejection) = result {
            failures.push(rejection.about(Entry::from(&acl).text()).into());
        }
    }
    Failure::summary(failures, total)
}
