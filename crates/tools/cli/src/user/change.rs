//! `chronik user create`, `password` and `delete`.

use std::path::PathBuf;

use chronik_admin::users;
use chronik_client::Client;
use chronik_security::sasl::ScramMechanism;
use clap::Args;

use super::password;
use crate::{config::ChangeArgs, context::Context, failure::Result};

/// Arguments of `user create` and `user password`.
#[derive(Args, Debug)]
pub struct PasswordArgs {
    /// The name of the user
    name: String,
    /// File with the password; without it, CHRONIK_USER_PASSWORD or a prompt
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Mechanism; can be repeated [default: SCRAM-SHA-512, or those of the user]
    #[arg(long, value_name = "MECHANISM", value_parser = parse_mechanism)]
    mechanism: Vec<ScramMechanism>,
    #[command(flatten)]
    options: ChangeArgs,
}

/// Arguments of `user delete`.
#[derive(Args, Debug)]
pub struct DeleteArgs {
    /// The name of the user
    name: String,
    #[command(flatten)]
    options: ChangeArgs,
}

fn parse_mechanism(text: &str) -> Result<ScramMechanism, String> {
    let mut all = [ScramMechanism::Sha256, ScramMechanism::Sha512].into_iter();
    let found = all.find(|mechanism| mechanism.name().eq_ignore_ascii_case(text));
    found.ok_or_else(|| "use SCRAM-SHA-256 or SCRAM-SHA-512".to_owned())
}

pub(super) async fn create(context: &Context, args: &PasswordArgs) -> Result<()> {
    let client = context.client().await?;
    users::check_new(&client, &args.name).await?;
    let mechanisms = match args.mechanism.as_slice() {
        [] => &[users::DEFAULT_MECHANISM],
        mechanisms => mechanisms,
    };
    if args.options.dry_run {
        return context.output.message(&format!("Would create user {}.\n", args.name));
    }
    context.confirm_change(&format!("Create user {}.", args.name), args.options.yes)?;
    set_password(context, &client, args, mechanisms).await?;
    context.output.message(&format!("Created user {}.\n", args.name))
}

pub(super) async fn change_password(context: &Context, args: &PasswordArgs) -> Result<()> {
    let client = context.client().await?;
    let known = users::mechanisms(&client, &args.name).await?;
    let mechanisms = if args.mechanism.is_empty() { &known } else { &args.mechanism };
    if args.options.dry_run {
        return context.output.message(&format!("Would change the password of {}.\n", args.name));
    }
    context.confirm_change(&format!("Change the password of {}.", args.name), args.options.yes)?;
    set_password(context, &client, args, mechanisms).await?;
    let text = format!("Changed the password of {}. Existing connections remain.\n", args.name);
    context.output.message(&text)
}

pub(super) async fn delete(context: &Context, args: &DeleteArgs) -> Result<()> {
    let client = context.client().await?;
    let mechanisms = users::mechanisms(&client, &args.name).await?;
    let effect = format!(
        "The connections of {} will be closed, and it leaves its roles. Its password cannot be restored.",
        args.name
    );
    if args.options.dry_run {
        return context.output.message(&format!("Would delete user {}.\n", args.name));
    }
    context.confirm_loss(&effect, &args.name, args.options.yes)?;
    users::delete(&client, &args.name, &mechanisms).await?;
    context.output.message(&format!("Deleted user {}.\n", args.name))
}

async fn set_password(
    context: &Context,
    client: &Client,
    args: &PasswordArgs,
    mechanisms: &[ScramMechanism],
) -> Result<()> {
    let password = password::read(&context.env, &args.name, args.password_file.as_deref())?;
    Ok(users::set_password(client, &args.name, &password, mechanisms).await?)
}
