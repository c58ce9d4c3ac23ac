//! Check of the access control entries.

use chronik_admin::{acls::review, lookup::Unchecked, quotas, rights::Right};
use chronik_client::Client;
use chronik_security::acl::Operation;

use super::Report;
use crate::{failure::Result, output::plain};

pub(super) async fn check(
    client: &Client,
    report: &mut Report<'_>,
    unchecked: &mut Unchecked,
) -> Result<()> {
    let notices = Right::DESCRIBE_CLUSTER.look_up(client, review::read(client)).await;
    for notice in notices.or_note("the access control entries", unchecked).iter().flatten() {
        report.warning(plain(&notice.finding), plain(&notice.help))?;
    }

    let stored =
        Right::cluster(Operation::DescribeConfigs).look_up(client, quotas::read(client)).await;
    let stored = stored.or_note("the quotas", unchecked).unwrap_or_default();
    for quota in stored.iter().filter(|quota| quota.is_of_group_or_role()) {
        let finding = format!(
            "{} of {} has no effect, because roles and groups have no quotas",
            quota.key, quota.entity
        );
        report.warning(
            plain(&finding),
            "Set it for each user, and remove it with `chronik quota unset`.",
        )?;
    }
    Ok(())
}
