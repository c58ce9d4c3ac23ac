//! `chronik mirror verify`.

use chronik_admin::mirrors::{
    self, Mirror,
    check::listed,
    verify::{self, Verification},
};
use chronik_client::Topics;
use clap::Args;
use clap_complete::ArgValueCandidates;

use super::{line, require_topics, source};
use crate::{
    completion,
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    profile,
    progress::ProgressLine,
    units::plural,
};

/// Arguments of `mirror verify`.
#[derive(Args, Debug)]
pub struct VerifyArgs {
    /// The mirror
    #[arg(add = ArgValueCandidates::new(completion::mirrors))]
    name: String,
    /// Only these topics, without ACLs and quotas
    #[arg(value_name = "TOPIC", add = ArgValueCandidates::new(completion::topics))]
    topics: Vec<String>,
    /// Addresses or a profile of the source; required if it needs TLS or credentials, which the cluster does not reveal
    #[arg(long, value_name = "HOST:PORT,…|PROFILE", add = ArgValueCandidates::new(profile::candidates))]
    from: Option<String>,
}

pub(super) async fn run(context: &Context, args: &VerifyArgs) -> Result<()> {
    let client = context.client().await?;
    let mirror = mirrors::describe(&client, &args.name).await?;
    require_topics(&mirror, &args.topics)?;
    if args.from.is_none() && (mirror.uses_tls || mirror.mechanism.is_some()) {
        return Err(Failure::usage(
            "the source has TLS or a login, which the cluster does not reveal",
        )
        .help("Add `--from PROFILE`."));
    }

    let from = args.from.clone().unwrap_or_else(|| mirror.bootstrap.join(","));
    let source = source::connect(context, &source::options(context, &from)?).await?;
    let cluster_id = source.metadata(Topics::None).await?.cluster_id.unwrap_or_default();
    if cluster_id != mirror.source_cluster_id {
        let message = format!(
            "{from} is cluster {cluster_id}, but the source of the mirror is {}",
            mirror.source_cluster_id
        );
        return Err(Failure::other(message)
            .help("Pass the addresses or the profile of the source with --from."));
    }

    let result = {
        let progress = ProgressLine::counting(context, "Comparing", "partitions");
        verify::run(&source, &client, &mirror, &args.topics, |done, total| {
            progress.set(done as u64, total as u64)
        })
        .await?
    };

    context.output.object(&result, || text(&mirror, &result))?;
    let Some(difference) = &result.difference else { return Ok(()) };
    let message = format!("the clusters differ: {}", line(difference));
    Err(Failure::new(Exit::ConditionNotMet, message).help(format!(
        "`chronik mirror status {}` shows whether the copy has stopped. `mirror resync` copies \
         a topic again.\n\
         Offsets and quotas that were set in this cluster are not overwritten; `mirror follow` \
         does that for a group.\n\
         `mirror move` declares users and groups as moved, so that they are not compared.",
        args.name
    )))
}

fn text(mirror: &Mirror, result: &Verification) -> String {
    if result.difference.is_some() {
        return String::new();
    }
    let offsets = |number| plural(usize::try_from(number).unwrap_or(usize::MAX), "offset");
    let state = [
        (result.settings, "setting"),
        (result.group_offsets, "group offset"),
        (result.acls, "ACL"),
        (result.quotas, "quota"),
    ];
    let state: String = state
        .iter()
        .filter(|(number, _)| *number > 0)
        .map(|(number, noun)| format!(", {}", plural(*number, noun)))
        .collect();

    let mut text = format!(
        "No difference in {} with {}{state}.\n",
        plural(result.topics, "topic"),
        offsets(result.compared_offsets)
    );

    if result.remaining_offsets > 0 {
        let remaining = offsets(result.remaining_offsets);
        text += &format!(
            "Not compared: {remaining} of the source that are not copied, or follow an open \
             transaction.\n"
        );
    }
    if !result.moved_groups.is_empty() {
        text += &format!(
            "Not compared: the groups that have moved, {}.\n",
            line(&listed(&result.moved_groups))
        );
    }
    if !result.only_here.is_empty() {
        text += &format!("Only in this cluster: {}.\n", line(&listed(&result.only_here)));
    }
    if mirror.causes.iter().any(|cause| cause.is_fault()) {
        text += &format!(
            "The mirror has a fault; `chronik mirror status {}` shows it.\n",
            mirror.mirror
        );
    }
    text
}
