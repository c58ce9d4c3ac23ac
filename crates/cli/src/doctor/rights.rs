//! Check of the access control entries.

use chronik_admin::{acls::review, lookup::Unchecked, rights::Right};
use chronik_client::Client;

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
    Ok(())
}
