//! Mirrors, which copy another cluster (the *source*): their state and their changes.

mod batches;
pub mod check;
mod description;
pub mod own_offsets;
pub mod plan;
pub mod verify;

pub use chronik_mirror::Selection;
pub use description::{Cause, Mirror, MirroredPartition, MirroredTopic, State, Totals};

use std::time::Duration;

use chronik_client::{Client, Connection, Options, Rejection};
use chronik_mirror::wire;
use chronik_protocol::messages::{
    AlterMirrorRequest, AlterMirrorResponse, DescribeMirrorsRequest, MirrorAcl,
};
use chronik_types::ErrorCode;
use serde::Serialize;

use crate::{Result, acls::Entry, lookup::Lookup, rights::Right, versions};

/// The time that a broker can take for a change: it connects to the source, and watches it before a promotion.
const WAIT: Duration = Duration::from_secs(60);

/// The settings of a mirror. `None` keeps a value, or is its default in a new mirror.
#[derive(Clone, Copy, Debug, Default)]
pub struct Definition<'d> {
    /// The addresses, stores and login of the source.
    pub source: Option<&'d Options>,
    /// Regular expressions for the topics to copy; all topics if there is none.
    pub include: Option<&'d [String]>,
    /// Regular expressions for the topics to leave out.
    pub exclude: Option<&'d [String]>,
    /// The limit of the copy; 0 for none.
    pub max_bytes_per_second: Option<i64>,
    /// Whether ACLs and quotas are copied.
    pub copies_acls: Option<bool>,
}

/// The names that move together.
#[derive(Clone, Copy, Debug, Default)]
pub struct Application<'a> {
    /// Users, groups of users and roles, each with its type.
    pub principals: &'a [String],
    /// Consumer groups and share groups.
    pub groups: &'a [String],
    /// The topics to promote.
    pub topics: &'a [String],
}

/// A change of a mirror. An empty list of topics means the whole mirror.
#[derive(Clone, Copy, Debug)]
pub enum Action<'a> {
    /// Creates the mirror.
    Create(Definition<'a>),
    /// Changes settings.
    Alter(Definition<'a>),
    /// Stops all requests to the source.
    Pause,
    /// Ends a pause.
    Resume,
    /// Deletes these local topics, so that they are copied again.
    Resync(&'a [String]),
    /// Begins the cutover of these topics, unless there are obstacles.
    Promote(&'a [String]),
    /// The same, although groups have committed lower offsets here than in the source.
    PromoteKeepingOffsets(&'a [String]),
    /// Declares an application as moved, and begins the cutover of its topics, unless there are obstacles.
    Move {
        /// Its names. An empty list means none.
        application: Application<'a>,
        /// Whether its groups keep the offsets that they have committed here.
        keeps_offsets: bool,
    },
    /// Lets the rights of these moved principals follow the source again.
    FollowRights(&'a [String]),
    /// Gives this group the offsets of the source again. The warnings of the outcome describe the changes.
    Follow(&'a str),
    /// Begins the cutover of these topics without the source.
    Failover(&'a [String]),
    /// Deletes the mirror.
    Delete {
        /// Also deletes its topics that are not promoted.
        with_topics: bool,
    },
}

/// The response to a change.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// The affected topics.
    pub topics: Vec<String>,
    /// What prevents a promotion. If there is any, nothing has changed.
    pub obstacles: Vec<Cause>,
    /// Sentences for the operator.
    pub warnings: Vec<String>,
    /// The effect of a cutover on the rights.
    pub rights: KeptRights,
    /// For a resync, the groups that have committed offsets in the copies.
    pub groups: Vec<String>,
}

/// The rights that a cutover of some topics makes local.
#[derive(Clone, Debug, Default, Serialize)]
pub struct KeptRights {
    /// The entries that stay when the source removes them.
    pub kept_acls: Vec<Entry>,
    /// The members of roles that stay.
    pub kept_members: Vec<KeptMember>,
    /// The grants of the same users or topics that still follow the source.
    pub following_acls: Vec<Entry>,
}

/// A member of a role.
#[derive(Clone, Debug, Default, Serialize)]
pub struct KeptMember {
    /// The name of the role.
    pub role: String,
    /// The member, with its type.
    pub member: String,
}

impl KeptRights {
    fn of(response: &AlterMirrorResponse<'_>) -> Self {
        let entries = |acls: &[MirrorAcl<'_>]| {
            let mut acls: Vec<_> = acls.iter().filter_map(wire::decode_acl).collect();
            acls.sort_by(|a, b| a.principal.cmp(&b.principal));
            acls.iter().map(Entry::from).collect()
        };
        let members = response.kept_members.iter().map(|kept| KeptMember {
            role: kept.role.to_string(),
            member: kept.member.to_string(),
        });
        Self {
            kept_acls: entries(&response.kept_acls),
            kept_members: members.collect(),
            following_acls: entries(&response.following_acls),
        }
    }
}

/// All mirrors, ordered by name.
///
/// # Errors
/// [`ErrorCode::UnsupportedVersion`] if the broker has no mirrors; see also [`chronik_client::Error`].
pub async fn list(client: &Client) -> Result<Vec<Mirror>> {
    read(client, None).await
}

/// The same as a lookup. A cluster without support has no mirrors.
pub async fn look_up(client: &Client) -> Lookup<Vec<Mirror>> {
    let support = async { require_support(&client.any().await?).await };
    match support.await {
        Ok(()) => Right::DESCRIBE_CLUSTER.look_up(client, list(client)).await,
        Err(error) if error.code() == Some(ErrorCode::UnsupportedVersion) => {
            Lookup::Known(Vec::new())
        }
        Err(error) => Err(error).into(),
    }
}

/// One mirror.
///
/// # Errors
/// [`ErrorCode::ResourceNotFound`], and as [`list`].
pub async fn describe(client: &Client, name: &str) -> Result<Mirror> {
    let missing = || Rejection::from(ErrorCode::ResourceNotFound).about(format!("mirror {name}"));
    read(client, Some(name)).await?.pop().ok_or_else(missing)
}

async fn read(client: &Client, name: Option<&str>) -> Result<Vec<Mirror>> {
    let broker = client.any().await?;
    require_support(&broker).await?;
    let reply = broker.call(&DescribeMirrorsRequest { name: name.map(Into::into) }).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejection.about("mirrors"))?;
    Ok(response.mirrors.iter().map(Mirror::new).collect())
}

/// What prevents the promotion of these topics now. Changes nothing, but requires the right to alter the cluster.
///
/// # Errors
/// As [`describe`].
pub async fn obstacles(client: &Client, name: &str, topics: &[String]) -> Result<Vec<Cause>> {
    Ok(validate(&client.any().await?, name, Action::Promote(topics)).await?.obstacles)
}

/// Lets one broker check a change, without making it. For a new source, that broker connects to all its brokers.
///
/// # Errors
/// As [`describe`].
pub async fn validate(broker: &Connection, name: &str, action: Action<'_>) -> Result<Outcome> {
    send(broker, AlterMirrorRequest { validate_only: true, ..request(name, action) }).await
}

/// Makes a change.
///
/// # Errors
/// As [`describe`].
pub async fn alter(client: &Client, name: &str, action: Action<'_>) -> Result<Outcome> {
    let broker = match action {
        Action::Follow(group) => client.coordinator(group).await?,
        _ => client.any().await?,
    };
    send(&broker, request(name, action)).await
}

fn request<'r>(name: &'r str, action: Action<'r>) -> AlterMirrorRequest<'r> {
    let texts = |texts: &'r [String]| texts.iter().map(Into::into).collect::<Vec<_>>();
    let new = |action, topics| AlterMirrorRequest {
        name: name.into(),
        action,
        topics: texts(topics),
        ..Default::default()
    };
    let define = |action, definition: Definition<'r>| AlterMirrorRequest {
        source: definition.source.map(Options::to_source),
        include: definition.include.map(texts),
        exclude: definition.exclude.map(texts),
        max_bytes_per_second: definition.max_bytes_per_second.unwrap_or(-1),
        copies_acls: definition.copies_acls.map_or(-1, i8::from),
        ..new(action, &[])
    };

    match action {
        Action::Create(definition) => define(AlterMirrorRequest::CREATE, definition),
        Action::Alter(definition) => define(AlterMirrorRequest::ALTER, definition),
        Action::Pause => new(AlterMirrorRequest::PAUSE, &[]),
        Action::Resume => new(AlterMirrorRequest::RESUME, &[]),
        Action::Resync(topics) => new(AlterMirrorRequest::RESYNC, topics),
        Action::Promote(topics) => new(AlterMirrorRequest::PROMOTE, topics),
        Action::PromoteKeepingOffsets(topics) => {
            AlterMirrorRequest { keeps_offsets: true, ..new(AlterMirrorRequest::PROMOTE, topics) }
        }
        Action::Move { application, keeps_offsets } => AlterMirrorRequest {
            principals: texts(application.principals),
            groups: texts(application.groups),
            keeps_offsets,
            ..new(AlterMirrorRequest::MOVE, application.topics)
        },
        Action::FollowRights(principals) => AlterMirrorRequest {
            principals: texts(principals),
            ..new(AlterMirrorRequest::FOLLOW_RIGHTS, &[])
        },
        Action::Follow(group) => {
            AlterMirrorRequest { group: group.into(), ..new(AlterMirrorRequest::FOLLOW, &[]) }
        }
        Action::Failover(topics) => new(AlterMirrorRequest::FAILOVER, topics),
        Action::Delete { with_topics: deletes_topics } => {
            AlterMirrorRequest { deletes_topics, ..new(AlterMirrorRequest::DELETE, &[]) }
        }
    }
}

async fn send(broker: &Connection, request: AlterMirrorRequest<'_>) -> Result<Outcome> {
    require_support(broker).await?;

    let reply = broker.call_up_to(i16::MAX, &request, WAIT).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejection.about(format!("mirror {}", request.name)))?;
    Ok(Outcome {
        topics: response.topics.iter().map(ToString::to_string).collect(),
        obstacles: response.obstacles.iter().map(Cause::new).collect(),
        warnings: response.warnings.iter().map(ToString::to_string).collect(),
        rights: KeptRights::of(&response),
        groups: response.groups.iter().map(ToString::to_string).collect(),
    })
}

/// Other brokers close the connection when they receive a request for mirrors.
///
/// # Errors
/// [`ErrorCode::UnsupportedVersion`] if the broker has no mirrors.
pub async fn require_support(broker: &Connection) -> Result<()> {
    if versions::is_chronik(broker).await? {
        return Ok(());
    }

    let message = "this is not a Chronik cluster of this or the previous release; a mirror runs in the cluster that \
                   receives the copy";
    let rejection =
        Rejection { code: ErrorCode::UnsupportedVersion, message: Some(message.to_owned()) };
    Err(rejection.about(format!("mirrors of {}", broker.address())))
}
