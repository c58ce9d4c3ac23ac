//! Copy of quotas. Only those that the mirror has copied are changed or removed.

use std::collections::BTreeMap;

use chronik_client::{Client, Rejection};
use chronik_controller::{CopiedQuota, MirrorChange, Refusals};
use chronik_metadata::{MetadataImage, Mirror};
use chronik_mirror::Cause;
use chronik_protocol::messages::DescribeClientQuotasRequest;
use chronik_security::quota::{Quota, QuotaEntity};

use super::source::{cause, rejected};
use super::{Context, local_rights};

type Quotas = BTreeMap<(QuotaEntity, Quota), f64>;

/// A quota that differs from that of the source.
pub(super) struct QuotaChange {
    pub entity: QuotaEntity,
    quota: Quota,
    /// `None` if the source no longer has it.
    value: Option<f64>,
}

pub(super) async fn copy(ctx: &Context, client: &Client) -> Result<Refusals, Cause> {
    let Some(listed) = list(client).await? else { return Ok(Refusals::new()) };
    let image = ctx.image();
    let Some(mirror) = image.mirror(ctx.name()) else { return Ok(Refusals::new()) };

    let copied = |QuotaChange { entity, quota, value }| CopiedQuota {
        entity: entity.to_parts(),
        key: quota.key().to_owned(),
        value,
    };
    let changes: Vec<_> = changes(&listed, &image, mirror).into_iter().map(copied).collect();
    ctx.send_all(&changes, MirrorChange::CopyQuotas).await
}

/// The quotas of the source that this cluster knows; `None` if it has no API for them.
pub(super) async fn list(client: &Client) -> Result<Option<Quotas>, Cause> {
    let reply = match client.call(&DescribeClientQuotasRequest::default()).await {
        Err(chronik_client::Error::Unsupported { .. }) => return Ok(None),
        reply => reply.map_err(cause)?,
    };
    let response = reply.decode().map_err(cause)?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejected("list the quotas", rejection))?;

    let mut listed = Quotas::new();
    for entry in response.entries.iter().flatten() {
        let parts =
            entry.entity.iter().map(|part| (&*part.entity_type, part.entity_name.as_deref()));
        let Ok(entity) = QuotaEntity::from_parts(parts) else { continue };
        for limit in &entry.values {
            if let Some(quota) = Quota::from_key(&limit.key) {
                listed.insert((entity.clone(), quota), limit.value);
            }
        }
    }
    Ok(Some(listed))
}

pub(super) fn changes(listed: &Quotas, image: &MetadataImage, mirror: &Mirror) -> Vec<QuotaChange> {
    let removed =
        mirror.quotas.iter().filter(|key| !listed.contains_key(*key)).map(|key| (key, None));
    let changed = listed.iter().filter(|(key, value)| match image.quotas().get(&key.0, key.1) {
        Some(local) => local != **value && mirror.quotas.contains(*key),
        None => true,
    });

    let moved = local_rights::moved_principals(mirror);
    let all = removed.chain(changed.map(|(key, value)| (key, Some(*value))));
    all.filter(|((entity, _), _)| !moved.has_quota(entity))
        .map(|((entity, quota), value)| QuotaChange {
            entity: entity.clone(),
            quota: *quota,
            value,
        })
        .collect()
}
