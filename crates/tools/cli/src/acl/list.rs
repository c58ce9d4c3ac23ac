//! `chronik acl list`.

use chronik_admin::acls::{self, Entry, Resource, parse_stored_principal};
use chronik_security::acl::{AclFilter, Host, PatternFilter, PatternType, intended_principal};
use clap::Args;

use crate::{
    columns::{Align, Cell, Column},
    context::Context,
    failure::Result,
    style,
};

/// Arguments of `acl list`.
#[derive(Args, Debug)]
pub struct ListArgs {
    /// Only ACLs of this user, Group:NAME or Role:NAME
    #[arg(value_parser = parse_stored_principal)]
    user: Option<String>,
    /// Only ACLs that apply to this resource, such as topic:orders
    #[arg(long, value_name = "RESOURCE")]
    on: Option<Resource>,
}

const COLUMNS: [Column<Entry>; 5] = [
    Column { title: "PRINCIPAL", align: Align::Left, cell: |row| row.principal.as_str().into() },
    Column {
        title: "PERMISSION",
        align: Align::Left,
        cell: |row| match row.permission.as_str() {
            "deny" => Cell::new("deny", style::BAD),
            permission => permission.into(),
        },
    },
    Column { title: "OPERATION", align: Align::Left, cell: |row| row.operation.as_str().into() },
    Column { title: "RESOURCE", align: Align::Left, cell: |row| row.resource.as_str().into() },
    Column { title: "HOST", align: Align::Left, cell: |row| row.host.as_str().into() },
];

pub(super) async fn run(context: &Context, args: &ListArgs) -> Result<()> {
    let client = context.client().await?;
    let mut filter = AclFilter { principal: args.user.clone(), ..AclFilter::default() };
    if let Some(resource) = &args.on {
        filter.resource_type = Some(resource.resource_type);
        filter.resource = Some(resource.name.clone());
        filter.pattern = match resource.pattern {
            PatternType::Literal => PatternFilter::Match,
            PatternType::Prefixed => PatternFilter::Exact(PatternType::Prefixed),
        };
    }
    let acls = acls::read(&client).await?;
    let rows: Vec<Entry> = acls.iter().filter(|acl| filter.matches(acl)).map(Entry::from).collect();
    if rows.is_empty() {
        context.output.note("No entry matches.");
    }
    if let Some(user) = &args.user
        && let Some(text) = acls::warnings::of_other_paths(&client, user).await
    {
        context.output.note(&text);
    }

    // Earlier releases have stored the entries for `Group:devs` under `User:Group:devs`.
    let misplaced: Vec<Entry> = acls
        .iter()
        .filter(|acl| {
            args.user.is_some() && intended_principal(&acl.principal) == args.user.as_deref()
        })
        .map(Entry::from)
        .collect();
    for row in rows.iter().chain(&misplaced) {
        if let Some(intended) = intended_principal(&row.principal) {
            context.output.note(&format!(
                "`{}` does not apply to {intended}; `chronik doctor` shows the correction.",
                row.text()
            ));
        }
        if let Err(reason) = Host::parse(&row.host) {
            context.output.note(&format!("`{}` has no effect: {reason}.", row.text()));
        }
    }
    context.output.rows(&COLUMNS, &rows)
}
