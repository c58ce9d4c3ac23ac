//! AlterMirror and DescribeMirrors: the commands for mirrors of other clusters.

use std::sync::Arc;

use chronik_controller::{
    ApiError, MirrorChange, Response, check_mirror_name, check_mirrors_level,
};
use chronik_core::controller::client::split_by_weight;
use chronik_core::controller::code_of;
use chronik_core::feature::{Caller, ClusterRight};
use chronik_metadata::record::{self, MirrorState};
use chronik_metadata::{MetadataImage, Mirror, Topic};
use chronik_protocol::messages::{
    AlterMirrorRequest, AlterMirrorResponse, DescribeMirrorsRequest, DescribeMirrorsResponse,
};
use chronik_security::acl;
use chronik_types::ErrorCode;
use futures_util::future::BoxFuture;
use futures_util::future::join_all;

use crate::mirror::definition::{self, next_version};
use crate::mirror::report::{self, wire_causes};
use crate::mirror::{self, Mirrors, detached, promotion};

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
        check_mirrors_level(&image)?;
        let mirror = match (image.mirror(&request.name), request.action) {
            (None, AlterMirrorRequest::CREATE) => {
                // Also with `validate_only`, after which `--replace` deletes topics.
                check_mirror_name(&request.name)?;
                let env = &mirrors.core.env;
                let name = request.name.to_string();
                let id = env.rng.uuid().into();
                let created_ms = env.clock.wall().0;
                return define(
                    mirrors,
                    caller,
                    request,
                    record::Mirror {
                        name,
                        id,
                        created_ms,
                        copies_acls: true,
                        ..Default::default()
                    },
                )
                .await;
            }
            (Some(_), AlterMirrorRequest::CREATE) => {
                let message = format!(
                    "The mirror {} exists already. Change it with `chronik mirror alter`.",
                    request.name
                );
                return Err(ApiError::new(ErrorCode::DuplicateResource, message));
            }
            (None, _) => {
                let message = "There is no mirror with this name; `chronik mirror list` shows all.";
                return Err(ApiError::new(ErrorCode::ResourceNotFound, message));
            }
            (Some(mirror), _) => mirror,
        };
        let command = Command { mirrors, caller, request, mirror, image: &image };
        let next = next_version(&mirror.definition);
        match request.action {
            AlterMirrorRequest::ALTER => return define(mirrors, caller, request, next).await,
            AlterMirrorRequest::PROMOTE => return command.promote().await,
            AlterMirrorRequest::FAILOVER => {
                return command.stop(&command.topics(MirrorState::Stopping)?, true).await;
            }
            AlterMirrorRequest::RESYNC => return command.resync().await,
            AlterMirrorRequest::FOLLOW => return command.follow().await,
            AlterMirrorRequest::DELETE => return command.delete().await,
            AlterMirrorRequest::PAUSE | AlterMirrorRequest::RESUME => {
                let is_paused = request.action == AlterMirrorRequest::PAUSE;
                if is_paused != next.is_paused {
                    command.define(record::Mirror { is_paused, ..next }).await?;
                }
            }
            other => {
                return Err(ApiError::new(
                    ErrorCode::InvalidRequest,
                    format!("The action {other} does not exist."),
                ));
            }
        }
        Ok(AlterMirrorResponse::default())
    })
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
        let warning = "The metadata log has the login of the source without encryption, because cluster.secret is not set.";
        response.warnings.push(warning.into());
    }
    send(mirrors, caller, request, &new, MirrorChange::Define(Box::new(new.clone()))).await?;
    Ok(response)
}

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

    /// The named topics, or else all, as far as they have not passed the state `last`.
    fn topics(&self, last: MirrorState) -> Result<Vec<Arc<Topic>>, ApiError> {
        let name = &self.mirror.definition.name;
        let mut topics: Vec<_> =
            self.image.mirrored_topics(name).map(|(topic, _)| Arc::clone(topic)).collect();
        if !self.request.topics.is_empty() {
            let find = |topic: &str| {
                let found = self.image.topic_named(topic).filter(|found| {
                    found.mirror.as_ref().is_some_and(|of| of.record.mirror == *name)
                });
                let topic: String = topic.chars().take(255).collect();
                let message = format!(
                    "The mirror {name} has no topic {topic}; `chronik mirror status {name}` shows its topics."
                );
                found
                    .cloned()
                    .ok_or_else(|| ApiError::new(ErrorCode::UnknownTopicOrPartition, message))
            };
            topics =
                self.request.topics.iter().map(|topic| find(topic)).collect::<Result<_, _>>()?;
        }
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
        let findings = promotion::prove(self.mirrors, self.mirror, &topics, self.request).await;
        let response = match findings.obstacles.is_empty() {
            true => self.stop(&topics, false).await?,
            false => AlterMirrorResponse {
                obstacles: wire_causes(findings.obstacles),
                ..Default::default()
            },
        };
        Ok(AlterMirrorResponse {
            warnings: findings.warnings.into_iter().map(Into::into).collect(),
            ..response
        })
    }

    async fn stop(&self, topics: &[Arc<Topic>], is_failover: bool) -> Outcome {
        if self.request.topics.is_empty() && !self.mirror.definition.has_ended {
            self.define(record::Mirror {
                has_ended: true,
                ..next_version(&self.mirror.definition)
            })
            .await?;
        }
        for topics in
            split_by_weight(topics.iter().map(|topic| (topic.id, 1 + topic.partitions.len())))
        {
            self.send(MirrorChange::Stop { topics, is_failover }).await?;
        }
        Ok(with_names(topics))
    }

    async fn follow(&self) -> Outcome {
        let AlterMirrorRequest { name, group, validate_only, .. } = self.request;
        let changes = detached::follow(self.mirrors, self.mirror, group, *validate_only).await?;
        if !validate_only && !changes.is_empty() {
            self.caller.audit_change(&format!("let group {group} follow mirror {name}"));
        }
        Ok(AlterMirrorResponse {
            warnings: changes.into_iter().map(Into::into).collect(),
            ..Default::default()
        })
    }

    async fn delete_topics(&self, topics: &[Arc<Topic>]) -> Outcome {
        for part in split_by_weight(topics.iter().map(|topic| (topic.id, 1))) {
            self.send(MirrorChange::DeleteTopics(part)).await?;
        }
        Ok(with_names(topics))
    }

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
        self.delete_topics(&topics).await
    }

    async fn delete(&self) -> Outcome {
        let mut response = AlterMirrorResponse::default();
        if self.request.deletes_topics && !self.request.validate_only {
            // Otherwise it would create the topics again.
            self.define(record::Mirror {
                has_ended: true,
                ..next_version(&self.mirror.definition)
            })
            .await?;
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

fn with_names(topics: &[Arc<Topic>]) -> AlterMirrorResponse<'static> {
    let topics = topics.iter().map(|topic| topic.name.to_string().into()).collect();
    AlterMirrorResponse { topics, ..Default::default() }
}
