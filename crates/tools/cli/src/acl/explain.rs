//! `chronik acl explain`.

use std::net::IpAddr;

use chronik_admin::acls::{
    self, Question, Resource, operation_name, parse_operation, parse_principal,
};
use chronik_security::acl::Operation;
use clap::Args;

use crate::{
    context::Context,
    failure::{Failure, Result},
    style,
};

/// Arguments of `acl explain`.
#[derive(Args, Debug)]
pub struct ExplainArgs {
    /// The user; Group:NAME or Role:NAME for a member without other permissions
    #[arg(value_parser = parse_principal)]
    user: String,
    /// The operation, such as read
    #[arg(value_parser = parse_operation)]
    operation: Operation,
    /// The resource, such as topic:orders
    resource: Resource,
    /// The IP address of the client; without it, ACLs for certain addresses do not apply
    #[arg(long, value_name = "ADDRESS")]
    host: Option<IpAddr>,
    /// A group in the token of the user; can be repeated
    #[arg(long, value_name = "NAME")]
    group: Vec<String>,
}

pub(super) async fn run(context: &Context, args: &ExplainArgs) -> Result<()> {
    let question = Question::new(&args.user, args.operation, args.resource.clone(), args.host);
    let question = question.map_err(Failure::usage)?;
    let question = question.with_groups(&args.group).map_err(Failure::usage)?;
    crate::output::warn(&acls::warnings::of_groups(&args.group));

    let found = acls::explain(&context.client().await?, &question).await?;
    crate::output::warn(&found.unchecked.warnings());

    context.output.object(&found, || {
        let (verb, style) =
            if found.allowed { ("may", style::GOOD) } else { ("may not", style::BAD) };
        let (user, operation, resource) =
            (&args.user, operation_name(args.operation), &args.resource);
        format!("{user} {style}{verb}{style:#} {operation} {resource}: {}\n", found.reason)
    })
}
