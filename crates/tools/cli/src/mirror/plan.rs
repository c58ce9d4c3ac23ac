//! `chronik mirror plan`.

use std::fmt::Write as _;

use chronik_admin::mirrors::{
    self,
    check::listed,
    plan::{self, MovePlan},
};
use clap::Args;
use clap_complete::ArgValueCandidates;

use super::{line, status::moved_names};
use crate::{completion, context::Context, failure::Result, output::warn, units::plural};

/// Arguments of `mirror plan`.
#[derive(Args, Debug)]
pub struct PlanArgs {
    /// The mirror
    #[arg(add = ArgValueCandidates::new(completion::mirrors))]
    name: String,
}

pub(super) async fn run(context: &Context, args: &PlanArgs) -> Result<()> {
    let client = context.client().await?;
    let mirror = mirrors::describe(&client, &args.name).await?;
    let plan = plan::read(&client, &mirror).await?;
    warn(&plan.unchecked.warnings());
    context.output.object(&plan, || moved_names(&mirror) + &text(&args.name, &plan))
}

fn text(name: &str, plan: &MovePlan) -> String {
    let mut text = format!(
        "Left: {}, {} and {}.\n",
        plural(plan.users.len(), "user"),
        plural(plan.groups.len(), "group"),
        plural(plan.topics.len(), "topic")
    );

    if plan.steps.is_empty() {
        let _ = writeln!(
            text,
            "When all clients have moved, `chronik mirror promote {name}` ends the copy."
        );
    } else {
        text += "\nThis order follows from ACLs and committed offsets. Check each command, and add share groups:\n";
    }
    for (step, number) in plan.steps.iter().zip(1..) {
        let _ = writeln!(text, "{number:>3}. {}", line(&step.command));
        if !step.after.is_empty() {
            let _ = writeln!(text, "     Its topics have readers in {}.", listed(&step.after));
        }
    }

    if !plan.other_users.is_empty() {
        let users = Vec::from_iter(plan.other_users.iter().map(String::as_str)).join(", ");
        let _ = writeln!(
            text,
            "\nNo ACL of these users names a remaining group or topic: {}",
            line(&users)
        );
    }
    text
}
