//! Effects of mirrors on the requests of clients: protection of copied topics, and marks.
//!
//! **Not here:** the changes of mirrors themselves (`handlers::alter_mirror`).

use chronik_config_keys::{ConfigMap, SCHEMA_REGISTRY_MANAGED};
use chronik_metadata::record::{Change, ClientQuota, Marked, MirrorMark, MirrorState};
use chronik_metadata::{ConfigResource, MetadataImage, Mirror, Topic};
use chronik_mirror::COPIED_KEYS;
use chronik_security::acl::{Acl, RoleEntry};
use chronik_security::quota::{Quota, QuotaEntity};
use chronik_types::ErrorCode;

use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;

const NAME_BYTES_MAX: usize = 64;

/// Checks the name of a new mirror, which appears in commands, metrics and URLs.
///
/// # Errors
/// The rule.
pub fn check_mirror_name(name: &str) -> Result<(), ApiError> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    if (1..=NAME_BYTES_MAX).contains(&name.len())
        && name.bytes().all(is_allowed)
        && !name.starts_with(['.', '-'])
    {
        return Ok(());
    }

    let message = format!(
        "The name of a mirror has 1 to {NAME_BYTES_MAX} letters, digits, '.', '_' and '-', and \
         begins with neither '.' nor '-'."
    );
    Err(ApiError::new(ErrorCode::InvalidRequest, message))
}

/// The message for a client that would change a copied topic. `part` is what the mirror owns.
#[must_use]
pub fn read_only_message(mirror: &str, topic: &str, part: &str) -> String {
    format!(
        "The mirror {mirror} copies the topic {topic} and {part} from another cluster. Make the \
         change there, or run `chronik mirror promote {mirror} {topic}` first."
    )
}

/// Rejects giving up the lost records of a copy. Its promotion would not notice that the source still has them.
///
/// # Errors
/// The remedy.
pub fn check_may_lose_records(topic: &Topic) -> Result<(), String> {
    let Some(mirror) = topic.written_by() else { return Ok(()) };
    let name = &topic.name;
    Err(format!(
        "The mirror {mirror} copies this topic. Run `chronik mirror resync {mirror} {name}` to copy the lost records \
         again. If the source does not have them, run `chronik mirror failover {mirror} {name}` first, and then give them up."
    ))
}

/// Rejects a change of a topic that is not promoted.
pub(crate) fn check_writable(topic: &Topic, part: &str) -> Result<(), ApiError> {
    let Some(mirror) = topic.written_by() else { return Ok(()) };
    Err(ApiError::new(ErrorCode::PolicyViolation, read_only_message(mirror, &topic.name, part)))
}

/// Rejects new values for the keys that a mirror owns.
pub(crate) fn check_configs(
    image: &MetadataImage,
    resource: &ConfigResource,
    configs: &ConfigMap,
) -> Result<(), ApiError> {
    let ConfigResource::Topic(name) = resource else { return Ok(()) };
    let Some(topic) = image.topic_named(name) else { return Ok(()) };
    let mut owned = COPIED_KEYS.iter().chain(&[SCHEMA_REGISTRY_MANAGED]);
    let changed = owned.find(|key| configs.get(**key) != topic.configs.get(**key));
    changed.map_or(Ok(()), |key| check_writable(topic, &format!("its {key}")))
}

/// The record that sets or removes a mark.
pub(crate) fn mark(mirror: &str, marked: Marked, is_set: bool) -> Change {
    Change::MirrorMark(Box::new(MirrorMark {
        mirror: mirror.to_owned(),
        is_set,
        marked: Some(marked),
    }))
}

/// Keeps the mirror from copying a topic again that is deleted after its cutover. Applications delete and create their
/// topics, and could not write to a new copy.
pub(crate) fn remember_deletion(update: &mut MetadataUpdate, topic: &Topic) {
    let Some(mirror) = &topic.mirror else { return };
    if mirror.record.state() != MirrorState::Copying {
        let deleted = Marked::DeletedTopic(topic.name.to_string());
        update.push(mark(&mirror.record.mirror, deleted, true));
    }
}

/// Makes an entry local, because an administrator has created it.
pub(crate) fn release_acl(update: &mut MetadataUpdate, acl: &Acl) {
    release(update, |mirror| mirror.acls.contains(acl).then(|| Marked::Acl(acl.into())));
}

/// Makes a role or a member local, because an administrator has created it.
pub(crate) fn release_role(update: &mut MetadataUpdate, entry: &RoleEntry) {
    release(update, |mirror| mirror.roles.contains(entry).then(|| Marked::Role(entry.into())));
}

/// Makes a quota local, because an administrator has changed it.
pub(crate) fn release_quota(update: &mut MetadataUpdate, entity: &QuotaEntity, quota: Quota) {
    release(update, |mirror| {
        let is_marked = mirror.quotas.contains(&(entity.clone(), quota));
        is_marked.then(|| Marked::Quota(ClientQuota::new(entity, quota, None)))
    });
}

fn release(update: &mut MetadataUpdate, marked: impl Fn(&Mirror) -> Option<Marked>) {
    let unmark = |mirror: &Mirror| Some(mark(&mirror.definition.name, marked(mirror)?, false));
    let changes: Vec<_> = update.image().mirrors().filter_map(unmark).collect();
    update.push_all(changes);
}
