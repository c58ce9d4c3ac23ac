//! AlterMirror and DescribeMirrors: the commands for mirrors of other clusters.

mod application;

use std::collections::BTreeSet;
use std::sync::Arc;

use chronik_controller::{
    ApiError, Declaration, MirrorChange, Response, check_mirror_name, check_unprotected,
};
use chronik_core::audit;
use chronik_core::controller::client::split_by_weight;
use chronik_core::controller::code_of;
use chronik_core::feature::{Caller, ClusterRight};
use chronik_metadata::record::{self, MirrorState};
use chronik_metadata::{MetadataImage, Mirror, Topic};
use chronik_mirror::{Application, KeptRights, wire};
use chronik_protocol::messages::{
    AlterMirrorRequest, AlterMirrorResponse, DescribeMirrorsRequest, DescribeMirrorsResponse,
};
use chronik_security::acl;
use chronik_types::ErrorCode;
use futures_util::future::BoxFuture;
use futures_util::future::join_all;

use crate::mirror::definition::{self, next_version};
use crate::mirror::promotion::{self, Findings};
use crate::mirror::report::{self, Depth, Reports, wire_causes};
use crate::mirror::{self, Mirrors, detached, local_rights};

pub const ALTER: ClusterRight = ClusterRight {
    operation: acl::Operation::Alter,
    denial: "Changes of mirrors require the right Alter on the cluster.",
};
pub const DESCRIBE: ClusterRight = ClusterRight {
    operation: acl::Operation::Describe,
    denial: "The list of mirrors requires the right Describe on the cluster.",
};

/// The time limit of each request to the controller.
const TIMEOUT_MS: i32 = 15_000;
/// Limit of the characters of a requested name that an error repeats.
const NAME_CHARS_MAX: usize = 255;
/// Limit of the entries that one cutover makes local.
const KEPT_ACLS_MAX: usize = 100_000;

type Outcome = Result<AlterMirrorResponse<'static>, ApiError>;

/// Handles DescribeMirrors.
pub async fn describe(
    mirrors: &Mirrors,
    _: &dyn Caller,
    request: &DescribeMirrorsRequest<'_>,
) -> Result<DescribeMirrorsResponse<'static>, ApiError> {
    let image = mirrors.core.image();
    let is_requested =
        |mirror: &&Mirror| request.name.as_ref().is_none_or(|name| *name == mirror.definition.name);
    let calls: Vec<_> = image
        .mirrors()
        .filter(is_requested)
        .map(|mirror| report::describe(mirrors, &image, mirror))
        .collect();
    Ok(DescribeMirrorsResponse { mirrors: join_all(calls).await, ..Default::default() })
}

/// Handles AlterMirror.
pub fn alter<'a>(
    mirrors: &'a Mirrors,
    caller: &'a dyn Caller,
    request: &'a AlterMirrorRequest<'a>,
) -> BoxFuture<'a, Outcome> {
    Box::pin(async move {
        let image = mirrors.core.image();
        if request.action == AlterMirrorRequest::CREATE {
            return create(mirrors, caller, request, &image).await;
        }
        let Some(mirror) = image.mirror(&request.name) else {
            let message = "There is no mirror with this name; `chronik mirror list` shows all.";
            return Err(ApiError::new(ErrorCode::ResourceNotFound, message));
        };

        let command = Command { mirrors, caller, request, mirror, image: &image };
        match request.action {
            AlterMirrorRequest::ALTER => {
                define(mirrors, caller, request, next_version(&mirror.definition)).await
            }
            AlterMirrorRequest::PROMOTE => command.promote().await,
            AlterMirrorRequest::MOVE => command.move_application().await,
            AlterMirrorRequest::FOLLOW_RIGHTS => command.follow_rights().await,
            AlterMirrorRequest::FAILOVER => command.fail_over().await,
            AlterMirrorRequest::RESYNC => command.resync().await,
            AlterMirrorRequest::FOLLOW => command.follow().await,
            AlterMirrorRequest::DELETE => command.delete().await,
            AlterMirrorRequest::PAUSE => command.set_paused(true).await,
            AlterMirrorRequest::RESUME => command.set_paused(false).await,
            other => Err(ApiError::new(
                ErrorCode::InvalidRequest,
                format!("The action {other} does not exist."),
            )),
        }
    })
}

async fn create(
    mirrors: &Mirrors,
    caller: &dyn Caller,
    request: &AlterMirrorRequest<'_>,
    image: &MetadataImage,
) -> Outcome {
    if image.mirror(&request.name).is_some() {
        let message = format!(
            "The mirror {} exists already. Change it with `chronik mirror alter`.",
            request.name
        );
        return Err(ApiError::new(ErrorCode::DuplicateResource, message));
    }
    // A request that only validates does not reach the controller. It must still refuse a bad name, because
    // `--replace` deletes topics after it.
    check_mirror_name(&request.name)?;

    let env = &mirrors.core.env;
    let new = record::Mirror {
        name: request.name.to_string(),
        id: env.rng.uuid().into(),
        created_ms: env.clock.wall().0,
        copies_acls: true,
        ..Default::default()
    };
    define(mirrors, caller, request, new).await
}

async fn define(
    mirrors: &Mirrors,
    caller: &dyn Caller,
    request: &AlterMirrorRequest<'_>,
    mut new: record::Mirror,
) -> Outcome {
    definition::apply(&mirrors.core, &mut new, request).await?;

    let mut response = AlterMirrorResponse::default();
    let has_secret = request
        .source
        .as_ref()
        .is_some_and(|source| !source.password.is_empty() || !source.keys.is_empty());
    if has_secret && !definition::encrypts(&mirrors.core) {
        let warning = "The metadata log has the login of the source without encryption, \
             because cluster.secret is not set.";
        response.warnings.push(warning.into());
    }

    send(mirrors, caller, request, &new, MirrorChange::Define(Box::new(new.clone()))).await?;
    Ok(response)
}

/// Sends a change to the controller, unless the request only validates.
async fn send(
    mirrors: &Mirrors,
    caller: &dyn Caller,
    request: &AlterMirrorRequest<'_>,
    mirror: &record::Mirror,
    change: MirrorChange,
) -> Result<(), ApiError> {
    if request.validate_only {
        return Ok(());
    }
    match caller.change(mirror::request(mirror, change), mirrors.core.deadline(TIMEOUT_MS)).await {
        Ok(Response::AlterMirror(result)) => result.map(drop),
        other => Err(ApiError::new(
            code_of(&other),
            "The controller has not confirmed the change. Repeat the command.",
        )),
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Cutover {
    /// The copy was proven to have all records of the source.
    Promotion,
    /// The source is not asked, so records can be lost.
    Failover,
}

/// A request for an existing mirror.
struct Command<'c> {
    mirrors: &'c Mirrors,
    caller: &'c dyn Caller,
    request: &'c AlterMirrorRequest<'c>,
    mirror: &'c Mirror,
    image: &'c MetadataImage,
}

impl Command<'_> {
    async fn send(&self, change: MirrorChange) -> Result<(), ApiError> {
        send(self.mirrors, self.caller, self.request, &self.mirror.definition, change).await
    }

    async fn define(&self, new: record::Mirror) -> Result<(), ApiError> {
        self.send(MirrorChange::Define(Box::new(new))).await
    }

    async fn set_paused(&self, is_paused: bool) -> Outcome {
        let definition = &self.mirror.definition;
        if is_paused != definition.is_paused {
            self.define(record::Mirror { is_paused, ..next_version(definition) }).await?;
        }
        Ok(AlterMirrorResponse::default())
    }

    /// Ends the copy of new topics and of rights.
    async fn end(&self) -> Result<(), ApiError> {
        let ended = record::Mirror { has_ended: true, ..next_version(&self.mirror.definition) };
        self.define(ended).await
    }

    /// The topic with this name, which must belong to the mirror.
    fn topic(&self, topic: &str) -> Result<Arc<Topic>, ApiError> {
        let name = &self.mirror.definition.name;
        if let Some(local) = self.image.topic_named(topic)
            && local.mirror.as_ref().is_some_and(|mirror| mirror.record.mirror == *name)
        {
            return Ok(Arc::clone(local));
        }

        let topic: String = topic.chars().take(NAME_CHARS_MAX).collect();
        let message = format!(
            "The mirror {name} has no topic {topic}; `chronik mirror status {name}` shows its \
             topics."
        );
        Err(ApiError::new(ErrorCode::UnknownTopicOrPartition, message))
    }

    /// The named topics, or else all, as far as they have not passed the state `last`.
    fn topics(&self, last: MirrorState) -> Result<Vec<Arc<Topic>>, ApiError> {
        let mut topics: Vec<Arc<Topic>> = if self.request.topics.is_empty() {
            let all = self.image.mirrored_topics(&self.mirror.definition.name);
            all.map(|(topic, _)| Arc::clone(topic)).collect()
        } else {
            self.request.topics.iter().map(|name| self.topic(name)).collect::<Result<_, _>>()?
        };

        topics.retain(|topic| topic.mirror_state() <= Some(last));
        topics.sort_by(|a, b| a.name.cmp(&b.name));
        topics.dedup_by_key(|topic| topic.id);
        Ok(topics)
    }

    async fn promote(&self) -> Outcome {
        let topics = self.topics(MirrorState::Copying)?;
        let is_whole = self.request.topics.is_empty();
        if topics.is_empty() && (!is_whole || self.mirror.definition.has_ended) {
            return Ok(AlterMirrorResponse::default());
        }

        let no_users = Application::default();
        let findings =
            promotion::prove(self.mirrors, self.mirror, &topics, &no_users, self.request).await;
        let kept = self.rights_of_topics(&topics);
        let mut response = AlterMirrorResponse::default();
        if findings.obstacles.is_empty() {
            self.keep(&kept).await?;
            response = self.stop(&topics, Cutover::Promotion).await?;
        }
        Ok(with_findings(with_rights(response, &kept), findings))
    }

    /// Includes the stopping topics, whose promotion can wait for a source that is lost.
    async fn fail_over(&self) -> Outcome {
        let topics = self.topics(MirrorState::Stopping)?;
        let kept = self.rights_of_topics(&topics);
        self.keep(&kept).await?;
        Ok(with_rights(self.stop(&topics, Cutover::Failover).await?, &kept))
    }

    /// What the users of the topics need for them. After a cutover of the whole mirror, all rights stay anyway.
    fn rights_of_topics(&self, topics: &[Arc<Topic>]) -> KeptRights {
        let image = self.mirrors.core.image();
        let mirror = image.mirror(&self.request.name).filter(|_| !self.request.topics.is_empty());
        let Some(mirror) = mirror else { return KeptRights::default() };
        local_rights::of_topics(&self.mirrors.core, &image, mirror, &names_of(topics))
    }

    /// Makes rights local, unless the request only validates.
    async fn keep(&self, kept: &KeptRights) -> Result<(), ApiError> {
        if kept.acls.len() > KEPT_ACLS_MAX {
            let message = format!(
                "The users of these topics would need more than {KEPT_ACLS_MAX} ACLs. Name the users with \
                 `chronik mirror move`, or promote the whole mirror."
            );
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }
        if self.request.validate_only {
            return Ok(());
        }

        for request in local_rights::requests(kept) {
            let deadline = self.mirrors.core.deadline(TIMEOUT_MS);
            local_rights::result_of(self.caller.change(request, deadline).await)?;
        }
        Ok(())
    }

    /// Step 1 of the cutover, which cannot be undone: the topics no longer follow the source.
    async fn stop(&self, topics: &[Arc<Topic>], cutover: Cutover) -> Outcome {
        let is_whole =
            self.request.topics.is_empty() && self.request.action != AlterMirrorRequest::MOVE;
        if is_whole && !self.mirror.definition.has_ended {
            self.end().await?;
        }

        let is_failover = cutover == Cutover::Failover;
        for topics in
            split_by_weight(topics.iter().map(|topic| (topic.id, 1 + topic.partitions.len())))
        {
            self.send(MirrorChange::Stop { topics, is_failover }).await?;
        }
        Ok(with_names(topics))
    }

    async fn follow(&self) -> Outcome {
        let AlterMirrorRequest { name, group, validate_only, .. } = self.request;
        let mut changes =
            detached::follow(self.mirrors, self.mirror, group, *validate_only).await?;
        if self.mirror.moved_groups.contains(&**group) {
            let groups = vec![group.to_string()];
            self.send(MirrorChange::Declare(Declaration {
                principals: Vec::new(),
                groups,
                has_moved: false,
            }))
            .await?;
            changes.push(format!("{group}: moved -> not moved"));
        }
        if !validate_only && !changes.is_empty() {
            let change = audit::Change::new(&format!("let group {group} follow mirror"), [name]);
            self.caller.audit_change(&change.about("group", group), audit::Outcome::Done);
        }
        Ok(AlterMirrorResponse {
            warnings: changes.into_iter().map(Into::into).collect(),
            ..Default::default()
        })
    }

    /// Deletes copies at the request of an operator. No record of a local producer is lost: the controller
    /// deletes a topic only while this mirror writes it, so a topic that was promoted meanwhile stays.
    async fn delete_topics(&self, topics: &[Arc<Topic>]) -> Outcome {
        // A separate controller does not know the default in the file of this broker.
        let core = &self.mirrors.core;
        let options = core.options.controller();
        topics.iter().try_for_each(|topic| check_unprotected(&options, &core.image(), topic))?;

        for part in split_by_weight(topics.iter().map(|topic| (topic.id, 1))) {
            self.send(MirrorChange::DeleteTopics(part)).await?;
        }
        Ok(with_names(topics))
    }

    /// Deletes the named copies, which the mirror then creates and copies again.
    async fn resync(&self) -> Outcome {
        let topics = self.topics(MirrorState::Promoted)?;
        let reject = |message: String| Err(ApiError::new(ErrorCode::InvalidRequest, message));
        if self.request.topics.is_empty() {
            return reject("Name the topics to copy again.".to_owned());
        }
        if let Some(topic) =
            topics.iter().find(|topic| topic.mirror_state() != Some(MirrorState::Copying))
        {
            return reject(format!(
                "The topic {} was cut over. To copy it again, create a new mirror with --replace.",
                topic.name
            ));
        }
        if self.mirror.definition.has_ended {
            return reject(
                "The mirror was cut over and creates no topics. Create a new one with --replace."
                    .to_owned(),
            );
        }

        let name = &self.mirror.definition.name;
        let reports = Reports::collect(self.mirrors, self.image, name, Depth::GroupNames).await;
        let groups = reports.groups_with_own_offsets.into_iter().map(Into::into).collect();
        Ok(AlterMirrorResponse { groups, ..self.delete_topics(&topics).await? })
    }

    async fn delete(&self) -> Outcome {
        let mut response = AlterMirrorResponse::default();
        if self.request.deletes_topics && !self.request.validate_only {
            // The mirror ends first, because it would otherwise create the topics again.
            self.end().await?;
            let image = self.mirrors.core.image();
            let topics =
                image.mirrored_topics(&self.request.name).map(|(topic, _)| Arc::clone(topic));
            let topics: Vec<_> = topics.filter(|topic| topic.written_by().is_some()).collect();
            response = self.delete_topics(&topics).await?;
        }

        self.send(MirrorChange::Delete).await?;
        Ok(response)
    }
}

fn names_of(topics: &[Arc<Topic>]) -> BTreeSet<String> {
    topics.iter().map(|topic| topic.name.to_string()).collect()
}

fn with_rights(
    response: AlterMirrorResponse<'static>,
    kept: &KeptRights,
) -> AlterMirrorResponse<'static> {
    AlterMirrorResponse {
        kept_acls: kept.acls.iter().map(wire::encode_acl).collect(),
        kept_members: kept.members.iter().filter_map(wire::encode_member).collect(),
        following_acls: kept.following.iter().map(wire::encode_acl).collect(),
        ..response
    }
}

fn with_findings(
    response: AlterMirrorResponse<'static>,
    findings: Findings,
) -> AlterMirrorResponse<'static> {
    AlterMirrorResponse {
        obstacles: wire_causes(findings.obstacles),
        warnings: findings.warnings.into_iter().map(Into::into).collect(),
        ..response
    }
}

fn with_names(topics: &[Arc<Topic>]) -> AlterMirrorResponse<'static> {
    let topics = topics.iter().map(|topic| topic.name.to_string().into()).collect();
    AlterMirrorResponse { topics, ..Default::default() }
}
