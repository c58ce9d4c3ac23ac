//! `chronik cluster can-stop`.

use std::{fmt::Write as _, time::Duration};

use chronik_admin::{
    problems::Problem,
    stop_check::{self, Obstacle, ObstacleKind, StopCheck},
};
use chronik_types::Timestamp;
use clap::Args;
use serde::Serialize;

use super::find;
use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    problems, style,
    units::parse_duration,
};

/// Pause between two checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Arguments of `cluster can-stop`.
#[derive(Args, Debug)]
pub struct CanStopArgs {
    /// The ID of the node
    node: i32,
    /// Wait until the other nodes can take over, at most for this time
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    wait: Option<Duration>,
    /// Accept outages that no waiting avoids, such as that of a topic with one replica
    #[arg(long)]
    allow_unavoidable: bool,
}

#[derive(Debug, Serialize)]
struct Verdict {
    node: i32,
    can_stop: bool,
    /// Includes those that the user accepts.
    obstacles: Vec<Obstacle>,
    /// The problems that keep other nodes from taking over.
    causes: Vec<Problem>,
    #[serde(skip)]
    exit: Exit,
}

pub(super) async fn run(context: &Context, args: &CanStopArgs) -> Result<()> {
    let clock = &context.env.clock;
    let begin = clock.monotonic();
    let verdict = loop {
        let result = check(context, args).await;
        let can_change = match &result {
            Ok(verdict) => verdict.obstacles.iter().any(is_temporary),
            Err(failure) => matches!(failure.exit, Exit::Failed | Exit::Unreachable),
        };
        let has_time = args.wait.is_some_and(|limit| clock.monotonic().since(begin) < limit);
        if !can_change || !has_time {
            break result?;
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    };

    context.output.object(&verdict, || verdict.text(context.now()))?;
    if verdict.can_stop { Ok(()) } else { Err(Failure::new(verdict.exit, "")) }
}

fn is_temporary(obstacle: &Obstacle) -> bool {
    !obstacle.unavoidable && obstacle.kind != ObstacleKind::NotPermitted
}

async fn check(context: &Context, args: &CanStopArgs) -> Result<Verdict> {
    let client = context.client().await?;
    find(&client, args.node).await?;
    let StopCheck { obstacles, causes } = stop_check::check(&client, args.node).await?;

    let prevents_stop = |obstacle: &Obstacle| {
        is_temporary(obstacle) || (obstacle.unavoidable && !args.allow_unavoidable)
    };
    let exit = if obstacles.iter().any(prevents_stop) {
        Exit::ConditionNotMet
    } else if obstacles.iter().any(|obstacle| obstacle.kind == ObstacleKind::NotPermitted) {
        Exit::NotAuthorized
    } else {
        Exit::Done
    };
    Ok(Verdict { node: args.node, can_stop: exit == Exit::Done, obstacles, causes, exit })
}

impl Verdict {
    fn text(&self, now: Timestamp) -> String {
        let (style, answer) = match self.exit {
            Exit::Done if self.obstacles.is_empty() => (style::GOOD, "can stop without an outage"),
            Exit::Done => (style::WARN, "can stop, with these unavoidable outages"),
            Exit::NotAuthorized => (style::WARN, "could not be checked completely"),
            _ => (style::BAD, "cannot stop without an outage"),
        };
        let mut text = format!("{style}Node {} {answer}.{style:#}\n", self.node);

        for obstacle in &self.obstacles {
            let _ = writeln!(text, "\n{}", obstacle.text);
            let topics = obstacle.topics.iter().map(String::as_str);
            if let Some(line) = problems::name_topics(topics, obstacle.topics.len()) {
                let _ = writeln!(text, "  {line}");
            }
            let _ = writeln!(text, "  {}", obstacle.remedy);
            if obstacle.unavoidable && !self.can_stop {
                text += "  Waiting does not help. --allow-unavoidable accepts this outage.\n";
            }
        }
        text + &problems::text(&self.causes, now)
    }
}
