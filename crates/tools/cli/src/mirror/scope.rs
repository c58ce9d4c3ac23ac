//! The part of a mirror that a cutover concerns, and the description of its result.

use std::fmt::Write as _;

use chronik_admin::mirrors::{self, Application, Cause, KeptRights, Mirror, MirroredTopic, State};
use chronik_client::Client;
use serde::Serialize;

use super::{
    line, require_topics,
    status::{CAUSES_MAX, causes},
};
use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::write_error,
};

/// The names of a cutover. Without any, it is the whole mirror.
pub(super) struct Scope<'s> {
    /// The mirror.
    pub name: &'s str,
    pub named: Application<'s>,
}

/// The result of a cutover.
#[derive(Serialize)]
pub(super) struct Cutover {
    #[serde(flatten)]
    pub mirror: Mirror,
    #[serde(flatten)]
    pub rights: KeptRights,
}

impl Scope<'_> {
    fn is_whole(&self) -> bool {
        let Application { principals, groups, topics } = self.named;
        principals.is_empty() && groups.is_empty() && topics.is_empty()
    }

    fn has_topic(&self, topic: &String) -> bool {
        self.is_whole() || self.named.topics.contains(topic)
    }

    pub fn topics<'m>(&self, mirror: &'m Mirror) -> impl Iterator<Item = &'m MirroredTopic> {
        mirror.topics.iter().filter(|topic| self.has_topic(&topic.topic))
    }

    /// The topics that are not promoted yet.
    pub fn open<'m>(&self, mirror: &'m Mirror) -> impl Iterator<Item = &'m MirroredTopic> {
        self.topics(mirror).filter(|topic| topic.state != State::Promoted)
    }

    /// The state of the topic that is least advanced. The whole mirror must also have ended, and each name have moved.
    pub fn state(&self, mirror: &Mirror) -> State {
        let Application { principals, groups, .. } = self.named;
        let has_moved = principals.iter().all(|principal| mirror.moved_users.contains(principal))
            && groups.iter().all(|group| mirror.moved_groups.contains(group));
        if !has_moved || (self.is_whole() && !mirror.has_ended) {
            return State::Copying;
        }
        self.topics(mirror).map(|topic| topic.state).min().unwrap_or(State::Promoted)
    }

    /// Shows what the copy of these topics leaves out, as far as it is not among the `obstacles`.
    pub fn show_notices(&self, mirror: &Mirror, obstacles: &[Cause]) {
        let mut notices = mirror.notices.clone();
        notices.retain(|notice| {
            notice.topic.as_ref().is_none_or(|topic| self.has_topic(topic))
                && !obstacles.contains(notice)
        });
        if !notices.is_empty() {
            // Also with --quiet, because a group can skip records.
            write_error(&format!("Warning: {}", causes(&notices, usize::MAX)));
        }
    }

    pub async fn describe(&self, client: &Client) -> Result<Mirror> {
        let mirror = mirrors::describe(client, self.name).await?;
        require_topics(&mirror, self.named.topics)?;
        Ok(mirror)
    }
}

/// The lists of the rights that become local, and of those that do not. Each list ends with a line break.
pub(super) fn rights_text(rights: &KeptRights) -> String {
    let mut text = String::new();
    if !rights.kept_acls.is_empty() || !rights.kept_members.is_empty() {
        text += "These rights stay when the source removes them:\n";
    }
    for entry in &rights.kept_acls {
        let _ = writeln!(text, "  {}", line(&entry.text()));
    }
    for kept in &rights.kept_members {
        let _ = writeln!(text, "  {} in Role:{}", line(&kept.member), line(&kept.role));
    }

    if !rights.following_acls.is_empty() {
        text += "These rights still follow the source:\n";
    }
    for entry in &rights.following_acls {
        let _ = writeln!(text, "  {}", line(&entry.text()));
    }
    text
}

/// Ends a dry run, with a failure if the cutover would wait. `text` is the result without obstacles.
pub(super) fn show_dry_run(
    context: &Context,
    outcome: &mirrors::Outcome,
    text: &str,
) -> Result<()> {
    #[derive(Serialize)]
    struct DryRun<'d> {
        obstacles: &'d [Cause],
        #[serde(flatten)]
        rights: &'d KeptRights,
    }

    let mirrors::Outcome { obstacles, rights, .. } = outcome;
    let object = DryRun { obstacles, rights };
    if obstacles.is_empty() {
        return context.output.object(&object, || rights_text(rights) + text);
    }

    context.output.object(&object, || rights_text(rights) + &causes(obstacles, CAUSES_MAX))?;
    Err(Failure::new(Exit::ConditionNotMet, "the cutover would wait"))
}
