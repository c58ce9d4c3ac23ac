//! The move of an application: its users, groups and topics, as an operator names them.
//!
//! The steps are ordered so that an interrupted move locks no client out, and each can be repeated: the last offsets, the
//! entries that the users share with others, the names, and then the cutover of the topics.

use std::collections::BTreeSet;

use chronik_controller::{ApiError, Declaration, MirrorChange, is_of_moved_topic};
use chronik_metadata::record::MirrorState;
use chronik_metadata::{MetadataImage, Mirror};
use chronik_mirror::{
    Application, Cause, CauseKind, EVERY_USER, KeptRights, LocalRights, MovedPrincipals,
};
use chronik_protocol::messages::AlterMirrorResponse;
use chronik_security::acl::{Permission, ROLE_TYPE, USER_TYPE, check_member, check_role_name};
use chronik_types::ErrorCode;

use super::{Command, Cutover, Outcome, names_of, with_findings, with_rights};
use crate::mirror::source::Source;
use crate::mirror::{local_rights, promotion, rights, roles};

/// Limits of the names of one move, which are stored at once.
const NAMES_MAX: usize = 1_000;
const NAME_BYTES_MAX: usize = 100_000;

impl Command<'_> {
    pub(super) async fn move_application(&self) -> Outcome {
        let named = self.named_principals()?;
        let mut topics = match self.request.topics.is_empty() {
            true => Vec::new(),
            false => self.topics(MirrorState::Promoted)?,
        };
        let groups: BTreeSet<_> = self.request.groups.iter().map(ToString::to_string).collect();
        let application = Application { principals: named, groups, topics: names_of(&topics) };

        // A group that has moved earlier must not take the offsets of the source again.
        let mut pending = self.with_own_roles(self.image, self.mirror, &application);
        pending.groups.retain(|group| !self.mirror.moved_groups.contains(group));
        topics.retain(|topic| topic.mirror_state() == Some(MirrorState::Copying));
        let mut findings =
            promotion::prove(self.mirrors, self.mirror, &topics, &pending, self.request).await;
        if let Some(unknown) =
            findings.obstacles.iter().find(|it| it.kind == CauseKind::GroupUnknown)
        {
            let message = format!("{} {}", unknown.text, unknown.kind.remedy());
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }

        // The rights can have changed during the proof.
        let image = self.mirrors.core.image();
        let mirror = image.mirror(&self.request.name).unwrap_or(self.mirror);
        let application = self.with_own_roles(&image, mirror, &application);
        let kept = self.rights_of(&image, mirror, &application);

        // A user that is new in the source becomes known with the next copy.
        if findings.obstacles.iter().all(|obstacle| obstacle.kind != CauseKind::NotCopied) {
            let doubts = self.check_known(&image, mirror, &application.principals)?;
            findings.warnings.extend(doubts.filter(|_| self.request.validate_only));
        }

        let mut response = AlterMirrorResponse::default();
        if findings.obstacles.is_empty() {
            self.declare(&image, application, &kept).await?;
            response = self.stop(&topics, Cutover::Promotion).await?;
        }
        Ok(with_findings(with_rights(response, &kept), findings))
    }

    /// Withdraws the declaration of principals, and of the roles that have moved with them. The warnings describe the changes.
    pub(super) async fn follow_rights(&self) -> Outcome {
        let mut principals = self.named_principals()?;
        if let Some(other) =
            principals.0.iter().find(|one| !self.mirror.moved_principals.contains(*one))
        {
            let message =
                format!("{other} has not moved; `chronik mirror status` names those that have.");
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }
        if !local_rights::follows_rights(self.mirror) {
            let message = "The mirror no longer copies rights.";
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }

        if let Some(blocked) =
            self.decide(self.image, self.mirror, |rights| rights.blocked(&principals))
        {
            let message = format!(
                "{blocked} is blocked here, and the rights of the source would end that block. If it shall end, first \
                 run `chronik user unblock NAME`."
            );
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }

        let mut changes = self.add_moved_roles(&mut principals);
        let removed = self.removed_rights(&principals).await;
        changes.extend(removed.unwrap_or_else(|cause| {
            vec![format!("The removed rights are unknown. {}", cause.text)]
        }));

        let moved_topics = local_rights::declarations(self.image, self.mirror).topics;
        let kept = self.decide(self.image, self.mirror, |rights| {
            rights.before_follow(&principals, &moved_topics)
        });
        self.keep(&kept).await?;

        self.send(MirrorChange::Declare(Declaration {
            principals: Vec::from_iter(principals.0),
            groups: Vec::new(),
            has_moved: false,
        }))
        .await?;
        let warnings = changes.into_iter().map(Into::into).collect();
        Ok(AlterMirrorResponse { warnings, ..Default::default() })
    }

    /// Adds the moved roles of these principals, unless another moved member needs them. Returns a sentence for each role.
    fn add_moved_roles(&self, principals: &mut MovedPrincipals) -> Vec<String> {
        let moved = &self.mirror.moved_principals;
        let mut sentences = Vec::new();
        for role in moved.iter() {
            let Some(name) = role.strip_prefix(ROLE_TYPE) else { continue };
            let (named, others): (Vec<_>, Vec<_>) = (self.image.acls().roles().members(name))
                .into_iter()
                .partition(|member| principals.0.contains(*member));
            if named.is_empty() || principals.0.contains(role) {
                continue;
            }

            match others.iter().find(|member| moved.contains(**member)) {
                Some(other) => sentences.push(format!(
                    "{role} stays local with all its members, because {other} has moved. `--user {role}` lets it follow, too."
                )),
                None => {
                    principals.0.insert(role.clone());
                    sentences.push(format!("{role} follows the source again, too."));
                }
            }
        }
        sentences
    }

    /// A sentence for each entry and membership of these principals that the source lacks.
    async fn removed_rights(&self, principals: &MovedPrincipals) -> Result<Vec<String>, Cause> {
        let source = Source::new(&self.mirrors.core, &self.mirror.definition);
        let client = source.client().await?;
        let their_acls = rights::list_acls(client).await?.unwrap_or_default();
        let their_roles = roles::list(client).await?.unwrap_or_default();

        let own = self.image.acls();
        let acls = own.iter().filter(|acl| principals.has_acl(acl) && !their_acls.contains(acl));
        let acls = acls.filter(|acl| !is_of_moved_topic(self.image, self.mirror, acl));
        let entries = own
            .roles()
            .entries()
            .filter(|entry| principals.has_role_entry(entry) && !their_roles.contains(entry));
        let members = entries
            .filter_map(|entry| Some(format!("{} in {ROLE_TYPE}{}", entry.member?, entry.role)));

        let removed = acls.map(|acl| rights::text_of(&acl)).chain(members);
        Ok(removed.map(|right| format!("Removed, because the source lacks it: {right}.")).collect())
    }

    /// The principals of the request, after a check of all its names.
    fn named_principals(&self) -> Result<MovedPrincipals, ApiError> {
        let invalid = |message: String| ApiError::new(ErrorCode::InvalidRequest, message);
        let names: Vec<_> = self.request.principals.iter().chain(&self.request.groups).collect();
        let bytes: usize = names.iter().map(|name| name.len()).sum();
        if names.len() > NAMES_MAX || bytes > NAME_BYTES_MAX {
            return Err(invalid(format!(
                "One command takes at most {NAMES_MAX} users and groups, with {NAME_BYTES_MAX} bytes together."
            )));
        }
        if self.request.groups.iter().any(|group| group.is_empty()) {
            return Err(invalid("The name of a group is empty.".to_owned()));
        }

        for principal in &self.request.principals {
            let checked = match principal.strip_prefix(ROLE_TYPE) {
                Some(role) => check_role_name(role),
                None => check_member(principal),
            };
            checked.map_err(|error| invalid(format!("{error}.")))?;
        }
        Ok(MovedPrincipals(self.request.principals.iter().map(ToString::to_string).collect()))
    }

    fn decide<T>(
        &self,
        image: &MetadataImage,
        mirror: &Mirror,
        decide: impl FnOnce(&LocalRights<'_>) -> T,
    ) -> T {
        local_rights::with_rights(&self.mirrors.core, image, mirror, decide)
    }

    /// The application with the roles whose last members move with it.
    fn with_own_roles(
        &self,
        image: &MetadataImage,
        mirror: &Mirror,
        application: &Application,
    ) -> Application {
        let moved = local_rights::moved_principals(mirror);
        let roles =
            self.decide(image, mirror, |rights| rights.own_roles(&application.principals, &moved));
        let mut application = application.clone();
        application.principals.0.extend(roles);
        application
    }

    fn rights_of(
        &self,
        image: &MetadataImage,
        mirror: &Mirror,
        application: &Application,
    ) -> KeptRights {
        if !local_rights::follows_rights(mirror) {
            return KeptRights::default();
        }
        let copies = local_rights::copies(image, mirror);
        self.decide(image, mirror, |rights| rights.of_application(application, &copies))
    }

    /// Refuses a misspelled name, because the real user would lose its rights with the cleanup of the source. Returns a
    /// warning for a name that can be right.
    fn check_known(
        &self,
        image: &MetadataImage,
        mirror: &Mirror,
        principals: &MovedPrincipals,
    ) -> Result<Option<String>, ApiError> {
        if mirror.acls.is_empty() || !local_rights::follows_rights(mirror) {
            return Ok(None);
        }

        let mut known: BTreeSet<String> = mirror.moved_principals.iter().cloned().collect();
        known.extend(image.acls().iter().map(|acl| acl.principal.to_string()));
        known
            .extend(image.scram_credentials().map(|(user, _)| format!("{USER_TYPE}{}", user.name)));
        for entry in image.acls().roles().entries() {
            known.insert(
                entry.member.map_or(format!("{ROLE_TYPE}{}", entry.role), |one| one.to_string()),
            );
        }

        // A user with a certificate or a token can have only the rights of all users.
        let grants_to_all = image
            .acls()
            .iter()
            .any(|acl| &*acl.principal == EVERY_USER && acl.permission == Permission::Allow);
        let has_quota = |principal: &String| {
            let one = MovedPrincipals([principal.clone()].into());
            image.quotas().iter().any(|(entity, ..)| one.has_quota(&entity))
        };
        let is_unknown = |principal: &&String| !known.contains(*principal) && !has_quota(principal);
        let Some(unknown) = principals.0.iter().find(is_unknown) else { return Ok(None) };

        let fact = format!("{unknown} has no ACL, role, quota or password here.");
        if grants_to_all {
            return Ok(Some(format!(
                "{fact} It has only the rights of all users, or is misspelled."
            )));
        }
        let remedy = "Correct its name, or leave it out; `chronik mirror plan` lists the users.";
        Err(ApiError::new(ErrorCode::PolicyViolation, format!("{fact} {remedy}")))
    }

    /// Makes the kept rights local, and stores the names. With the names, the controller makes their existing rights local.
    async fn declare(
        &self,
        image: &MetadataImage,
        application: Application,
        kept: &KeptRights,
    ) -> Result<(), ApiError> {
        let mut others = kept.clone();
        others
            .acls
            .retain(|acl| !(application.principals.has_acl(acl) && image.acls().contains(acl)));
        others.members.retain(|member| !application.principals.has_role_entry(member));
        self.keep(&others).await?;

        let principals = Vec::from_iter(application.principals.0);
        let groups = Vec::from_iter(application.groups);
        if principals.is_empty() && groups.is_empty() {
            return Ok(());
        }
        self.send(MirrorChange::Declare(Declaration { principals, groups, has_moved: true })).await
    }
}
