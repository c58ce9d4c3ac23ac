//! `chronik acl grant` and `chronik acl revoke`.

use chronik_admin::acls::{
    self, Entry, Grant, Resource, parse_host, parse_operation, parse_principal,
};
use chronik_client::Results;
use chronik_security::acl::{Acl, Host, Operation, Permission, WILDCARD};
use clap::Args;

use crate::{
    config::ChangeArgs,
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
};

/// Arguments of `acl grant`.
#[derive(Args, Debug)]
pub struct GrantArgs {
    /// The user; * for every user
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
    /// Deny the operation, even if another entry allows it
    #[arg(long)]
    deny: bool,
    #[command(flatten)]
    options: ChangeArgs,
}

/// Arguments of `acl revoke`.
#[derive(Args, Debug)]
pub struct RevokeArgs {
    /// The user, as in the entries
    #[arg(value_parser = parse_principal)]
    user: String,
    /// Only entries for these operations
    #[arg(value_parser = parse_operation, value_delimiter = ',', num_args = 1)]
    operation: Vec<Operation>,
    /// Only entries with exactly this resource, such as topic:orders*
    #[arg(long = "on", value_name = "RESOURCE")]
    resource: Option<Resource>,
    /// Only entries for exactly this IP address or range; * for those without one
    #[arg(long, value_name = "ADDRESS")]
    host: Option<String>,
    /// Remove entries that deny operations, instead of those that allow them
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
    let warning = open_access_warning(context, &grant).await;
    if args.options.dry_run {
        warning.iter().for_each(|warning| context.output.note(warning));
        return context.output.message(&lines("Would add", &acls));
    }

    let effect = lines("Add", &acls);
    match warning {
        Some(warning) => context.confirm_risk(effect.trim_end(), &warning, args.options.yes)?,
        None => context.confirm_change(effect.trim_end(), args.options.yes)?,
    }
    let client = context.client().await?;
    report(context, "Added", acls::add(&client, acls).await?)
}

/// `None` also without a connection: the grant itself reports that, and its dry run needs no cluster.
async fn open_access_warning(context: &Context, grant: &Grant) -> Option<String> {
    let client = context.client().await.ok()?;
    let resource = &grant.resource;

    let finding = match acls::ends_open_access(&client, grant).await {
        Ok(false) => return None,
        Ok(true) => format!("this is the first entry for {resource}"),
        Err(error) => {
            let cause = Failure::from(error).message;
            format!("could not check whether this is the first entry for {resource} ({cause})")
        }
    };
    Some(format!(
        "Warning: {finding}. With allow.everyone.if.no.acl.found=true, the first entry takes all \
         access there from the users that no entry allows."
    ))
}

pub(super) async fn revoke(context: &Context, args: &RevokeArgs) -> Result<()> {
    let client = context.client().await?;
    let mut acls = acls::read(&client).await?;
    acls.retain(|acl| {
        *acl.principal == *args.user
            && acl.permission == permission(args.deny)
            && (args.operation.is_empty() || args.operation.contains(&acl.operation))
            && args.resource.as_ref().is_none_or(|resource| resource.is_of(acl))
            && args.host.as_ref().is_none_or(|host| is_same_host(host, &acl.host))
    });
    if acls.is_empty() {
        return Err(Failure::new(Exit::NotFound, "no entry matches; nothing was changed")
            .help(format!("`chronik acl list {}` shows the entries.", args.user)));
    }
    if args.options.dry_run {
        return context.output.message(&lines("Would remove", &acls));
    }
    context.confirm_change(lines("Remove", &acls).trim_end(), args.options.yes)?;
    report(context, "Removed", acls::remove(&client, acls).await?)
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
