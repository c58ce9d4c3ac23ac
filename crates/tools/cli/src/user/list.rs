//! `chronik user list`.

use chronik_admin::users::{self, User};

use crate::{
    columns::{Align, Column},
    context::Context,
    failure::Result,
};

const COLUMNS: [Column<User>; 2] = [
    Column { title: "USER", align: Align::Left, cell: |row| row.user.as_str().into() },
    Column {
        title: "MECHANISMS",
        align: Align::Left,
        cell: |row| row.mechanisms.join(", ").into(),
    },
];

pub(super) async fn run(context: &Context) -> Result<()> {
    let users = User::list(users::read(&context.client().await?).await?);
    if users.is_empty() {
        context.output.note("The cluster has no users with SCRAM passwords.");
    }
    context.output.rows(&COLUMNS, &users)
}
