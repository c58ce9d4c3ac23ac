//! `chronik role create`, `add`, `remove` and `delete`.

use chronik_admin::roles::{Change, parse_member, parse_name};
use clap::Args;

use crate::{config::ChangeArgs, context::Context, failure::Result, output::warn};

/// Arguments of `role create`.
#[derive(Args, Debug)]
pub struct CreateArgs {
    /// The name of the role
    #[arg(value_parser = parse_name)]
    role: String,
    /// Its first members, such as User:ann Group:devs
    #[arg(value_parser = parse_member)]
    members: Vec<String>,
    #[command(flatten)]
    options: ChangeArgs,
}

/// Arguments of `role add` and `role remove`.
#[derive(Args, Debug)]
pub struct MemberArgs {
    /// The name of the role
    #[arg(value_parser = parse_name)]
    role: String,
    /// Users and groups, such as User:ann Group:devs
    #[arg(value_parser = parse_member, required = true)]
    members: Vec<String>,
    #[command(flatten)]
    options: ChangeArgs,
}

/// Arguments of `role delete`.
#[derive(Args, Debug)]
pub struct DeleteArgs {
    /// The name of the role
    #[arg(value_parser = parse_name)]
    role: String,
    #[command(flatten)]
    options: ChangeArgs,
}

pub(super) async fn create(context: &Context, args: &CreateArgs) -> Result<()> {
    let change = Change::create(&args.role, args.members.clone());
    let result = format!("Created role {}.\n", args.role);
    execute(context, &change, &args.options, &result).await
}

pub(super) async fn add(context: &Context, args: &MemberArgs) -> Result<()> {
    let change = Change::update(&args.role, args.members.clone(), Vec::new());
    let result = format!("Added {} to role {}.\n", args.members.join(", "), args.role);
    execute(context, &change, &args.options, &result).await
}

pub(super) async fn remove(context: &Context, args: &MemberArgs) -> Result<()> {
    let change = Change::update(&args.role, Vec::new(), args.members.clone());
    let result = format!("Removed {} from role {}.\n", args.members.join(", "), args.role);
    execute(context, &change, &args.options, &result).await
}

pub(super) async fn delete(context: &Context, args: &DeleteArgs) -> Result<()> {
    let client = context.client().await?;
    let change = Change::delete(&args.role);
    let preview = change.preview(&client).await?;
    warn(&preview.warnings);
    if args.options.dry_run {
        return context.show_dry_run(&preview.effect);
    }

    context.confirm_loss(&preview.effect, &args.role, args.options.yes)?;
    change.apply(&client).await?;
    context.output.message(&format!("Deleted role {}. Its entries remain.\n", args.role))
}

/// Makes a change that another command can undo, and prints `result`.
async fn execute(
    context: &Context,
    change: &Change,
    options: &ChangeArgs,
    result: &str,
) -> Result<()> {
    let client = context.client().await?;
    let preview = change.preview(&client).await?;
    if options.dry_run {
        warn(&preview.warnings);
        return context.show_dry_run(&preview.effect);
    }

    context.confirm_risks(&preview.effect, &preview.warnings, options.yes)?;
    change.apply(&client).await?;
    context.output.message(result)
}
