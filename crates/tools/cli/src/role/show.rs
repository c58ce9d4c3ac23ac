//! `chronik role list`, `describe` and `mine`.

use chronik_admin::{
    acls::{self, Entry},
    roles::{self, Role, role_of},
};
use serde::Serialize;

use crate::{
    columns::{Align, Column},
    context::Context,
    failure::Result,
    output::plain,
};

const COLUMNS: [Column<Role>; 2] = [
    Column { title: "ROLE", align: Align::Left, cell: |row| row.name.as_str().into() },
    Column { title: "MEMBERS", align: Align::Left, cell: |row| row.members.join(", ").into() },
];

#[derive(Serialize)]
struct Description {
    #[serde(flatten)]
    role: Role,
    entries: Vec<Entry>,
}

pub(super) async fn list(context: &Context) -> Result<()> {
    let memberships = roles::read(&context.client().await?).await?;
    memberships.support.require()?;

    let rows = memberships.list();
    if rows.is_empty() {
        context.output.note("The cluster has no roles.");
    }
    context.output.rows(&COLUMNS, &rows)
}

pub(super) async fn describe(context: &Context, name: &str) -> Result<()> {
    let client = context.client().await?;
    let role = roles::read(&client).await?.find(name)?;
    let acls = acls::read(&client).await?;
    let entries = acls.iter().filter(|acl| role_of(acl) == Some(name)).map(Entry::from).collect();

    let description = Description { role, entries };
    context.output.object(&description, || {
        let rights: Vec<String> = description.entries.iter().map(Entry::text).collect();
        [section("Members", &description.role.members), section("Rights", &rights)].concat()
    })
}

pub(super) async fn mine(context: &Context) -> Result<()> {
    let client = context.client().await?;
    let identity = roles::own(&client).await?.ok_or_else(roles::unsupported)?;

    context.output.object(&identity, || {
        let groups = section("Groups", &identity.groups);
        let roles = section("Roles", &identity.roles);
        format!("{}\n{groups}{roles}", plain(&identity.principal))
    })
}

/// A title, and one line for each item, because names can contain commas.
fn section(title: &str, items: &[String]) -> String {
    match items {
        [] => format!("{title}: none\n"),
        _ => format!("{title}:\n  {}\n", plain(&items.join("\n  "))),
    }
}
