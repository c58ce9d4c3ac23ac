//! `chronik mirror promote` and `chronik mirror failover`.

use std::time::Duration;

use chronik_admin::{
    lookup::{Lookup, Unchecked},
    mirrors::{self, Action, Cause, Mirror, MirroredTopic, State, Totals},
};
use chronik_client::Client;
use clap::Args;
use clap_complete::ArgValueCandidates;

use super::{
    Target, line, require_topics,
    status::{CAUSES_MAX, causes},
    warn,
};
use crate::{
    columns::{Align, Cell, Column, table},
    completion,
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::write_error,
    units::{count, parse_duration, plural},
};

/// The pause before the next attempt, each of which reads the source.
const RETRY: Duration = Duration::from_secs(1);
const POLL: Duration = Duration::from_millis(200);
/// The time for a cutover that has begun, even if `--wait` has passed.
const STOPPING_TIME: Duration = Duration::from_secs(60);

/// Arguments of `mirror promote`.
#[derive(Args, Debug)]
pub struct PromoteArgs {
    #[command(flatten)]
    cutover: FailoverArgs,
    /// Only show what the promotion would wait for
    #[arg(long, conflicts_with = "wait")]
    dry_run: bool,
    /// Promote although groups have committed lower offsets here than in the source; they read records again
    #[arg(long)]
    keep_offsets: bool,
    /// The time to wait for the conditions
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, default_value = "2m")]
    wait: Duration,
}

/// Arguments of `mirror failover`.
#[derive(Args, Debug)]
pub struct FailoverArgs {
    #[command(flatten)]
    target: Target,
    /// Only these topics; the mirror continues with the others
    #[arg(value_name = "TOPIC", add = ArgValueCandidates::new(completion::topics))]
    topics: Vec<String>,
}

const LOSSES: [Column<MirroredTopic>; 4] = [
    Column { title: "TOPIC", align: Align::Left, cell: |topic| line(&topic.topic).into() },
    Column {
        title: "LOST RECORDS",
        align: Align::Right,
        cell: |topic| Cell::known(topic.totals.exact_lag().map(count)),
    },
    Column {
        title: "ABORTED TRANSACTIONS",
        align: Align::Right,
        cell: |topic| count(topic.totals.aborted_transactions).into(),
    },
    Column {
        title: "LOWERED OFFSETS",
        align: Align::Right,
        cell: |topic| count(topic.lowered_offsets.into()).into(),
    },
];

impl FailoverArgs {
    fn topics<'m>(&self, mirror: &'m Mirror) -> impl Iterator<Item = &'m MirroredTopic> {
        mirror
            .topics
            .iter()
            .filter(|topic| self.topics.is_empty() || self.topics.contains(&topic.topic))
    }

    fn open<'m>(&self, mirror: &'m Mirror) -> impl Iterator<Item = &'m MirroredTopic> {
        self.topics(mirror).filter(|topic| topic.state != State::Promoted)
    }

    /// The state of the topic that is least advanced. The whole mirror must also have ended.
    fn state(&self, mirror: &Mirror) -> State {
        match self.topics.is_empty() && !mirror.has_ended {
            true => State::Copying,
            false => self.topics(mirror).map(|topic| topic.state).min().unwrap_or(State::Promoted),
        }
    }

    /// Shows what the copy of these topics leaves out, as far as it is not among the `obstacles`.
    fn show_notices(&self, mirror: &Mirror, obstacles: &[Cause]) {
        let is_selected = |topic: &String| self.topics.is_empty() || self.topics.contains(topic);
        let mut notices = mirror.notices.clone();
        notices.retain(|notice| {
            notice.topic.as_ref().is_none_or(is_selected) && !obstacles.contains(notice)
        });
        if !notices.is_empty() {
            // Also with --quiet, because a group can skip records.
            write_error(&format!("Warning: {}", causes(&notices, usize::MAX)));
        }
    }

    async fn describe(&self, client: &Client) -> Result<Mirror> {
        let mirror = mirrors::describe(client, &self.target.name).await?;
        require_topics(&mirror, &self.topics)?;
        Ok(mirror)
    }
}

pub(super) async fn promote(context: &Context, args: &PromoteArgs) -> Result<()> {
    let cutover = &args.cutover;
    let Target { name, yes } = &args.cutover.target;
    let client = context.client().await?;
    let mut mirror = cutover.describe(&client).await?;
    let action = match args.keep_offsets {
        true => Action::PromoteKeepingOffsets(&cutover.topics),
        false => Action::Promote(&cutover.topics),
    };

    if args.dry_run {
        let obstacles = mirrors::validate(&client.any().await?, name, action).await?.obstacles;
        cutover.show_notices(&cutover.describe(&client).await?, &obstacles);
        return show_obstacles(context, &obstacles);
    }

    if cutover.state(&mirror) != State::Promoted {
        // This check renews the notices. The attempts below show its obstacles and errors.
        let mut unchecked = Unchecked::default();
        let checked = Lookup::from(mirrors::validate(&client.any().await?, name, action).await);
        let checked =
            checked.or_note("whether the notices are current", &mut unchecked).unwrap_or_default();
        cutover.show_notices(&cutover.describe(&client).await?, &checked.obstacles);
        crate::output::warn(&unchecked.warnings());

        let topics = plural(cutover.open(&mirror).count(), "topic");
        let effect =
            format!("End the copy of {topics}, and accept writes here. This cannot be undone.");
        context.confirm_loss(&effect, name, *yes)?;
        context.output.note(
            "Checking that the copy is complete, and that the source gets no record for 10 s.",
        );
        mirror = complete(context, &client, cutover, action, args.wait).await?;
    }

    let topics = plural(cutover.topics(&mirror).count(), "topic");
    context.output.object(&mirror, || {
        format!("Promoted {topics}. Start the clients with the address of this cluster.\n")
    })
}

/// Ends the dry run of a promotion, with a failure if the promotion would wait.
fn show_obstacles(context: &Context, obstacles: &[Cause]) -> Result<()> {
    let object = serde_json::json!({ "obstacles": obstacles });
    if obstacles.is_empty() {
        let text =
            "No obstacle now. The promotion also requires 10 s without writes to the source.\n";
        return context.output.object(&object, || text.to_owned());
    }

    context.output.object(&object, || causes(obstacles, CAUSES_MAX))?;
    Err(Failure::new(Exit::ConditionNotMet, "the promotion would wait"))
}

pub(super) async fn failover(
    context: &Context,
    args: &FailoverArgs,
    is_dry_run: bool,
) -> Result<()> {
    let Target { name, yes } = &args.target;
    let client = context.client().await?;
    let mut mirror = args.describe(&client).await?;
    if args.state(&mirror) != State::Promoted {
        args.show_notices(&mirror, &[]);
        let topics = plural(args.open(&mirror).count(), "topic");
        let lag = last_lag(Totals::of(args.open(&mirror).flat_map(|topic| &topic.partitions)));
        let mut effect = format!(
            "End the copy of {topics} without the source, and abort open transactions. This \
             cannot be undone.\n\
             Records that are not copied are lost; {lag}. If the source runs, `mirror promote` \
             loses nothing."
        );
        if mirror.state == State::Paused || !mirror.causes.is_empty() {
            effect += "\nThe copy is paused or impaired, so the real lag can be higher.";
        }
        if is_dry_run {
            return context.show_dry_run(&effect);
        }

        context.confirm_loss(&effect, name, *yes)?;
        mirror =
            complete(context, &client, args, Action::Failover(&args.topics), STOPPING_TIME).await?;
    }

    let topics: Vec<_> = args.topics(&mirror).filter(|topic| topic.is_failover).cloned().collect();
    context.output.object(&mirror, || losses(topics, context.output.width()))
}

fn last_lag(totals: Totals) -> String {
    let records = |lag| plural(usize::try_from(lag).unwrap_or(usize::MAX), "record");
    match (totals.lag, totals.unknown_partitions) {
        (lag, 0) => format!("the last known lag is {}", records(lag.unwrap_or(0))),
        (Some(lag), unknown) => format!(
            "the last known lag is {}, and unknown in {}",
            records(lag),
            plural(unknown, "partition")
        ),
        (None, _) => "the lag is unknown".to_owned(),
    }
}

fn losses(mut topics: Vec<MirroredTopic>, width: Option<usize>) -> String {
    let totals = Totals::of(topics.iter().flat_map(|topic| &topic.partitions));
    let mut text =
        format!("Failed over {}; {}.\n", plural(topics.len(), "topic"), last_lag(totals));

    topics.retain(|MirroredTopic { totals, lowered_offsets, .. }| {
        totals.lag > Some(0)
            || totals.unknown_partitions > 0
            || totals.aborted_transactions > 0
            || *lowered_offsets > 0
    });
    if !topics.is_empty() {
        text += &format!("\n{}\n", table(&LOSSES, &topics, width));
    }
    text + "Records that the source received after its last response are lost too. A \
            transaction can be committed\n\
            in only some of its partitions, and a compacted topic that was behind can lack \
            keys.\n"
}

/// Repeats a cutover until its topics are promoted, for at most `wait` or until Ctrl-C.
async fn complete(
    context: &Context,
    client: &Client,
    args: &FailoverArgs,
    action: Action<'_>,
    wait: Duration,
) -> Result<Mirror> {
    let name = &args.target.name;
    let help = format!(
        "The cutover can have begun. `chronik mirror status {name}` shows this; the same \
         command continues."
    );
    tokio::select! {
        result = attempts(context, client, args, action, wait) => result,
        () = crate::signals::interrupted() => Err(Failure::new(Exit::Partial, "interrupted").help(help)),
    }
}

async fn attempts(
    context: &Context,
    client: &Client,
    args: &FailoverArgs,
    action: Action<'_>,
    wait: Duration,
) -> Result<Mirror> {
    let clock = &context.env.clock;
    let begin = clock.monotonic();
    // The time at which the cluster accepted the cutover.
    let mut accepted_at = None;
    let mut shown = Vec::new();
    loop {
        let attempt = attempt_once(client, args, action, accepted_at.is_some()).await;

        let now = clock.monotonic();
        let is_late = |accepted_at: Option<_>| {
            now.since(begin) >= wait && accepted_at.is_none_or(|at| now.since(at) >= STOPPING_TIME)
        };
        let (mirror, outcome) = match attempt {
            Ok((mirror, _)) if args.state(&mirror) == State::Promoted => return Ok(mirror),
            Ok(attempt) => attempt,
            // A cutover outlasts the failure of a node.
            Err(error) if error.is_retriable() && !is_late(accepted_at) => {
                tokio::time::sleep(RETRY).await;
                continue;
            }
            Err(error) => return Err(Failure::from(error).after_changes(accepted_at.is_some())),
        };

        let obstacles = outcome.obstacles;
        if obstacles.is_empty() {
            warn(context, &outcome.warnings);
            accepted_at = accepted_at.or(Some(now));
        }
        if is_late(accepted_at) {
            return Err(unfinished(&mirror, &obstacles).after_changes(accepted_at.is_some()));
        }

        // The texts contain offsets that change with each attempt, so they are not compared.
        let mut subjects: Vec<_> =
            obstacles.iter().map(|cause| (cause.kind.clone(), cause.topic.clone())).collect();
        subjects.dedup();
        if !obstacles.is_empty() && subjects != shown {
            context.output.note(&format!(
                "Waiting:\n  {}",
                causes(&obstacles, CAUSES_MAX).trim_end().replace('\n', "\n  ")
            ));
            shown = subjects;
        }
        tokio::time::sleep(if obstacles.is_empty() { POLL } else { RETRY }).await;
    }
}

/// Reads the mirror, and requests the cutover if that is still necessary. Returns the mirror as it
/// was before the request.
async fn attempt_once(
    client: &Client,
    args: &FailoverArgs,
    action: Action<'_>,
    is_accepted: bool,
) -> chronik_admin::Result<(Mirror, mirrors::Outcome)> {
    let name = &args.target.name;
    let mirror = mirrors::describe(client, name).await?;
    let needs_request = match args.state(&mirror) {
        State::Promoted => false,
        // A failover also completes a promotion that waits for the source.
        State::Stopping => !is_accepted,
        State::Copying | State::Paused => true,
    };
    if !needs_request {
        return Ok((mirror, mirrors::Outcome::default()));
    }

    let outcome = mirrors::alter(client, name, action).await?;
    Ok((mirror, outcome))
}

fn unfinished(mirror: &Mirror, obstacles: &[Cause]) -> Failure {
    let (message, reasons, next) = match obstacles {
        [] => (
            "the cutover has begun, but is not complete",
            &*mirror.causes,
            "It continues in the cluster. If the source is lost, `chronik mirror failover` \
             completes it.",
        ),
        _ => (
            "the conditions for the promotion are not met",
            obstacles,
            "The copy continues. `--wait DURATION` waits longer.",
        ),
    };
    Failure::new(Exit::ConditionNotMet, message).help(causes(reasons, CAUSES_MAX) + next)
}
