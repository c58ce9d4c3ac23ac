//! `chronik mirror promote` and `chronik mirror failover`.

use std::time::Duration;

use chronik_admin::{
    lookup::{Lookup, Unchecked},
    mirrors::{self, Action, Application, KeptRights, MirroredTopic, State, Totals},
};
use clap::Args;
use clap_complete::ArgValueCandidates;

use super::{
    Target,
    attempts::{STOPPING_TIME, complete},
    line,
    scope::{Cutover, Scope, rights_text, show_dry_run},
};
use crate::{
    columns::{Align, Cell, Column, table},
    completion,
    context::Context,
    failure::Result,
    units::{count, parse_duration, plural},
};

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
    fn scope(&self) -> Scope<'_> {
        let named = Application { topics: &self.topics, ..Application::default() };
        Scope { name: &self.target.name, named }
    }
}

pub(super) async fn promote(context: &Context, args: &PromoteArgs) -> Result<()> {
    let scope = args.cutover.scope();
    let Target { name, yes } = &args.cutover.target;
    let client = context.client().await?;
    let mirror = scope.describe(&client).await?;
    let action = match args.keep_offsets {
        true => Action::PromoteKeepingOffsets(&args.cutover.topics),
        false => Action::Promote(&args.cutover.topics),
    };

    if args.dry_run {
        let outcome = mirrors::validate(&client.any().await?, name, action).await?;
        scope.show_notices(&scope.describe(&client).await?, &outcome.obstacles);
        let text =
            "No obstacle now. The promotion also requires 10 s without writes to the source.\n";
        return show_dry_run(context, &outcome, text);
    }

    let mut done = Cutover { mirror, rights: KeptRights::default() };
    if scope.state(&done.mirror) != State::Promoted {
        // This check renews the notices. The attempts below show its obstacles and errors.
        let mut unchecked = Unchecked::default();
        let checked = Lookup::from(mirrors::validate(&client.any().await?, name, action).await);
        let checked =
            checked.or_note("whether the notices are current", &mut unchecked).unwrap_or_default();
        scope.show_notices(&scope.describe(&client).await?, &checked.obstacles);
        crate::output::warn(&unchecked.warnings());

        let topics = plural(scope.open(&done.mirror).count(), "topic");
        let effect = format!(
            "{}End the copy of {topics}, and accept writes here. This cannot be undone.",
            rights_text(&checked.rights)
        );
        context.confirm_loss(&effect, name, *yes)?;
        context.output.note(
            "Checking that the copy is complete, and that the source gets no record for 10 s.",
        );
        done = complete(context, &client, &scope, action, args.wait).await?;
    }

    let topics = plural(scope.topics(&done.mirror).count(), "topic");
    context.output.object(&done, || {
        let rights = rights_text(&done.rights);
        format!("{rights}Promoted {topics}. Start the clients with the address of this cluster.\n")
    })
}

pub(super) async fn failover(
    context: &Context,
    args: &FailoverArgs,
    is_dry_run: bool,
) -> Result<()> {
    let Target { name, yes } = &args.target;
    let client = context.client().await?;
    let scope = args.scope();
    let mut done =
        Cutover { mirror: scope.describe(&client).await?, rights: KeptRights::default() };
    let mirror = &done.mirror;
    if scope.state(mirror) != State::Promoted {
        scope.show_notices(mirror, &[]);
        let topics = plural(scope.open(mirror).count(), "topic");
        let lag = last_lag(Totals::of(scope.open(mirror).flat_map(|topic| &topic.partitions)));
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
        done = complete(context, &client, &scope, Action::Failover(&args.topics), STOPPING_TIME)
            .await?;
    }

    let topics = scope.topics(&done.mirror).filter(|topic| topic.is_failover).cloned().collect();
    context
        .output
        .object(&done, || rights_text(&done.rights) + &losses(topics, context.output.width()))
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
