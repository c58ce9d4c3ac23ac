//! `chronik acl grant` and `chronik acl revoke`.

use chronik_admin::{
    acls::{
        self, Entry, Grant, Resource, block, parse_host, parse_operation, parse_principal,
        parse_stored_principal, warnings,
    },
    command_line::command,
};
use chronik_client::Results;
use chronik_security::acl::{
    Acl, Host, Operation, Permission, USER_TYPE, WILDCARD, intended_principal, is_group_or_role,
};
use clap::Args;

use crate::{
    config::ChangeArgs,
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::warn,
};

/// Arguments of `acl grant`.
#[derive(Args, Debug)]
pub struct GrantArgs {
    /// The user, Group:NAME or Role:NAME; * for every user
    #[arg(value_parser = parse_principal)]
    user: String,
    /// One or more operations, such as read or write,describe
    #[arg(value_parser = parse_operation, value_delimiter = ',', num_args = 1, required = true)]
    operation: Vec<Operation>,
    /// A resource, such as topic:orders, or several, such as topic:orders*
    resource: Resource,
    /// Only for clients with this IP address, or in this range, such as 10.0.0.0/8
    #[arg(long, value_name = "ADDRESS", value_parser = parse_host)]
    #[arg(default_value = WILDCARD, hide_default_value = true)]
    host: String,
    /// Deny the operation, even if another ACL allows it
    #[arg(long)]
    deny: bool,
    #[command(flatten)]
    options: ChangeArgs,
}

/// Arguments of `acl revoke`.
#[derive(Args, Debug)]
pub struct RevokeArgs {
    /// The user, Group:NAME or Role:NAME, as in the ACLs
    #[arg(value_parser = parse_stored_principal)]
    user: String,
    /// Only ACLs for these operations
    #[arg(value_parser = parse_operation, value_delimiter = ',', num_args = 1)]
    operation: Vec<Operation>,
    /// Only ACLs with exactly this resource, such as topic:orders*
    #[arg(long = "on", value_name = "RESOURCE")]
    resource: Option<Resource>,
    /// Only ACLs for exactly this IP address or range; * for those without one
    #[arg(long, value_name = "ADDRESS")]
    host: Option<String>,
    /// Remove ACLs that deny operations, instead of those that allow them
    #[arg(long)]
    deny: bool,
    #[command(flatten)]
    options: ChangeArgs,
}

fn permission(deny: bool) -> Permission {
    if deny { Permission::Deny } else { Permission::Allow }
}

/// Whether two texts are equal, or spellings of one address or range.
fn is_same_host(left: &str, right: &str) -> bool {
    left == right || Host::parse(left).is_ok_and(|host| Host::parse(right) == Ok(host))
}

/// The entries as lines that follow a verb.
fn lines(verb: &str, acls: &[Acl]) -> String {
    acls.iter().map(|acl| format!("{verb}: {}\n", Entry::from(acl).text())).collect()
}

pub(super) async fn grant(context: &Context, args: &GrantArgs) -> Result<()> {
    let grant = Grant {
        principal: args.user.clone(),
        operations: args.operation.clone(),
        resource: args.resource.clone(),
        host: args.host.clone(),
        permission: permission(args.deny),
    };
    let acls = grant.entries();
    // The grant itself reports a failed connection, and its dry run needs no cluster.
    let warnings = match context.client().await {
        Ok(client) => warnings::of_grant(&client, &acls).await,
        Err(_) => warnings::of_spelling(&acls),
    };
    if args.options.dry_run {
        warn(&warnings);
        return context.output.message(&lines("Would add", &acls));
    }

    context.confirm_risks(lines("Add", &acls).trim_end(), &warnings, args.options.yes)?;
    let client = context.client().await?;
    report(context, "Added", acls::add(&client, acls).await?)
}

pub(super) async fn revoke(context: &Context, args: &RevokeArgs) -> Result<()> {
    let client = context.client().await?;
    let existing = acls::read(&client).await?;
    let principal = stored_principal(&args.user, &existing);
    let (acls, remaining): (Vec<_>, Vec<_>) = existing.iter().cloned().partition(|acl| {
        &*acl.principal == principal
            && acl.permission == permission(args.deny)
            && (args.operation.is_empty() || args.operation.contains(&acl.operation))
            && args.resource.as_ref().is_none_or(|resource| resource.is_of(acl))
            && args.host.as_ref().is_none_or(|host| is_same_host(host, &acl.host))
    });
    warn(warnings::of_other_paths(&client, &args.user).await.as_slice());
    if acls.is_empty() {
        // Earlier releases have stored a grant for `Group:devs` under `User:Group:devs`.
        let mut stored = remaining.iter().map(|acl| &*acl.principal);
        let as_user = stored.find(|stored| intended_principal(stored) == Some(args.user.as_str()));
        let list = command(&["acl", "list", as_user.unwrap_or(&args.user)]);
        return Err(Failure::new(Exit::NotFound, "no entry matches; nothing was changed")
            .help(format!("`{list}` shows the entries.")));
    }

    if let Some(obstacle) = block::obstacle_to_removal(&acls, &existing) {
        return Err(Failure::other(obstacle.cause).help(obstacle.help));
    }

    let warnings = Vec::from_iter(warnings::of_removal(&client, &acls, &remaining).await);
    if args.options.dry_run {
        warn(&warnings);
        return context.output.message(&lines("Would remove", &acls));
    }
    context.confirm_risks(lines("Remove", &acls).trim_end(), &warnings, args.options.yes)?;
    report(context, "Removed", acls::remove(&client, acls).await?)
}

/// `group:devs` is parsed as a user, but Kafka's tools can have stored it as a principal of another type.
fn stored_principal<'a>(parsed: &'a str, existing: &[Acl]) -> &'a str {
    let is_stored = |name: &str| existing.iter().any(|acl| &*acl.principal == name);
    match parsed.strip_prefix(USER_TYPE) {
        Some(typed)
            if !is_group_or_role(typed) && !typed.starts_with(USER_TYPE) && !is_stored(parsed) =>
        {
            typed
        }
        _ => parsed,
    }
}

/// Prints the changed entries, and fails if others could not be changed.
fn report(context: &Context, verb: &str, results: Results<Acl, ()>) -> Result<()> {
    let total = results.len();
    let (mut changed, mut failures) = (Vec::new(), Vec::new());
    for (acl, result) in results {
        match result {
            Ok(()) => changed.push(acl),
            Err(rejection) => failures.push(rejection.about(Entry::from(&acl).text()).into()),
        }
    }
    context.output.message(&lines(verb, &changed))?;
    Failure::summary(failures, total)
}
