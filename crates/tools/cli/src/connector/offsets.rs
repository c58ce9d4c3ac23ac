//! `chronik connector seek` and `reset`.

use chronik_connect::{Cluster, ConnectorSummary, MASK, OffsetChange, SinkSeek};
use clap::Args;
use serde_json::{Map, Value};

use super::{Named, change::report, show::line};
use crate::{
    columns::table,
    connect,
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    group::seek::{COLUMNS, destination},
    partition::{TopicPart, find},
    position::Place,
};

const AFTER_HELP: &str = "\
A sink takes `--to`: start, end, an offset, a time such as 15m or 2026-01-31T08:00Z, or +N or -N records from the
committed offset. A source takes `--partition` and `--offset`, as `chronik connector describe` prints them.

The connector is stopped for the change, and then gets its state again.";

/// Arguments of `connector seek`.
#[derive(Args, Debug)]
#[command(after_help = AFTER_HELP)]
pub struct SeekArgs {
    #[command(flatten)]
    connector: Named,
    /// New position of a sink
    #[arg(
        long,
        value_name = "POSITION",
        allow_hyphen_values = true,
        required_unless_present = "offset",
        conflicts_with = "offset"
    )]
    to: Option<Place>,
    /// Only this topic of a sink, or one partition of it
    #[arg(long = "topic", value_name = "TOPIC[:PARTITION]", conflicts_with = "offset")]
    topics: Vec<TopicPart>,
    /// The partition of a source
    #[arg(long, value_name = "JSON", value_parser = parse_object, requires = "offset")]
    partition: Option<Value>,
    /// Its new offset
    #[arg(long, value_name = "JSON", value_parser = parse_object, requires = "partition")]
    offset: Option<Value>,
}

fn parse_object(text: &str) -> Result<Value, String> {
    if text.contains(MASK) {
        return Err(format!("{MASK} only stands for a secret; enter the whole value"));
    }
    serde_json::from_str::<Map<String, Value>>(text)
        .map(Value::Object)
        .map_err(|error| format!("expected a JSON object: {error}"))
}

pub(super) async fn seek(context: &Context, args: &SeekArgs) -> Result<()> {
    let name = &args.connector.name;
    let cluster = connect::of_connector(context, name).await?;
    let connector = cluster.summary(name).await?;

    let (mut effect, change) =
        match (&args.to, args.partition.clone().zip(args.offset.clone()), connector.is_sink()?) {
            (Some(place), _, true) => {
                plan_for_sink(context, &cluster, &connector, place, &args.topics).await?
            }
            (_, Some((partition, offset)), false) => {
                plan_for_source(&cluster, name, partition, offset).await?
            }
            (.., true) => {
                return Err(Failure::usage(format!(
                    "connector {name} is a sink, which takes `--to`"
                )));
            }
            (.., false) => {
                return Err(Failure::usage(format!(
                    "connector {name} is a source, which takes `--partition` and `--offset`"
                )));
            }
        };
    if connector.has_live_tasks() {
        effect += "\nThese are its last committed offsets. It commits later ones when it stops, and the change begins at those.";
    }
    carry_out(context, &cluster, &args.connector, &effect, &change).await
}

async fn plan_for_sink(
    context: &Context,
    cluster: &Cluster,
    sink: &ConnectorSummary,
    place: &Place,
    topics: &[TopicPart],
) -> Result<(String, OffsetChange)> {
    let client = context.client().await?;
    let of_sink = cluster.sink_partitions(&client, sink).await?;
    if topics.is_empty() && !of_sink.unknown_topics.is_empty() {
        let names = Vec::from_iter(of_sink.unknown_topics).join(", ");
        let text = format!(
            "these topics of connector {} do not exist, or this user may not see them: {names}",
            sink.name
        );
        return Err(
            Failure::new(Exit::NotFound, line(&text)).help("Select the others with `--topic`.")
        );
    }

    let mut partitions = of_sink.known;
    if !topics.is_empty() {
        let selected =
            Vec::from_iter(find(&client, topics).await?.into_iter().map(|(name, _)| name));
        if let Some(other) = selected.iter().find(|name| !partitions.contains(name)) {
            return Err(Failure::new(
                Exit::NotFound,
                format!("connector {} does not read {other}", sink.name),
            ));
        }
        partitions = selected;
    }
    if partitions.is_empty() {
        return Err(Failure::new(
            Exit::NotFound,
            format!("no topic of connector {} is known", sink.name),
        ));
    }

    let seek = SinkSeek { client, to: destination(place, context.now()), partitions };
    let with_help = |error| {
        let failure = Failure::from(error);
        let is_relative = matches!(place, Place::Back(_) | Place::Forward(_));
        if is_relative && sink.has_live_tasks() {
            return failure.help("It can have read beyond its last commit; `chronik connector stop` makes it commit.");
        }
        failure
    };
    let moves = cluster.sink_moves(&sink.name, &seek).await.map_err(with_help)?;
    let effect = table(&COLUMNS, &moves, context.output.width()).trim_end().to_owned();
    Ok((effect, OffsetChange::OfSink(seek)))
}

async fn plan_for_source(
    cluster: &Cluster,
    name: &str,
    partition: Value,
    offset: Value,
) -> Result<(String, OffsetChange)> {
    let shown = partition.to_string();
    let known = cluster.offsets(name).await?;
    let effect = match (known.iter().find(|old| old.partition == shown), known.first()) {
        (Some(old), _) => format!(
            "The offset of {shown} changes from {} to {offset}. Data between them is skipped or repeated.",
            old.offset
        ),
        (None, Some(other)) => format!(
            "{shown} gets the offset {offset}. Connector {name} has none for it so far, but one for {}; check the spelling.",
            other.partition
        ),
        (None, None) => {
            format!("{shown} gets the offset {offset}. Connector {name} has no offsets so far.")
        }
    };
    Ok((line(&effect), OffsetChange::OfSource { partition, offset }))
}

pub(super) async fn reset(context: &Context, connector: &Named) -> Result<()> {
    let cluster = connect::of_connector(context, &connector.name).await?;
    // Without a broker, the effect says that the number of records is unknown.
    let client = context.client().await.ok();
    let effect = line(&cluster.effect_of_reset(&connector.name, client.as_ref()).await?);
    carry_out(context, &cluster, connector, &effect, &OffsetChange::Reset).await
}

async fn carry_out(
    context: &Context,
    cluster: &Cluster,
    Named { name, options }: &Named,
    effect: &str,
    change: &OffsetChange,
) -> Result<()> {
    if options.dry_run {
        return context.show_dry_run(effect);
    }
    context.confirm_loss(effect, "yes", options.yes)?;
    if options.yes && !matches!(change, OffsetChange::OfSink(_)) {
        context.output.note(effect);
    }

    // Ctrl-C must not leave the connector stopped.
    let changed = cluster.change_offsets(name, change, crate::interrupted()).await?;
    if !changed.moves.is_empty() {
        context.output.note(table(&COLUMNS, &changed.moves, context.output.width()).trim_end());
    }
    let state = changed.state;
    report(
        context,
        &format!("Changed the offsets of connector {name}."),
        cluster.settled(name, state).await,
        Some(state),
    )
}
