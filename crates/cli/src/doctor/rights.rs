//! Check of the access control entries for groups and roles.

use chronik_admin::acls::review;
use chronik_client::Client;
use chronik_types::ErrorCode;

use super::Report;
use crate::{failure::Result, output::plain};

pub(super) async fn check(client: &Client, report: &mut Report<'_>) -> Result<()> {
    let notices = match review::read(client).await {
        Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
            let help = "This check needs the right to describe the cluster.";
            return report.warning("the access control entries were not checked", help);
        }
        notices => notices?,
    };

    for notice in notices {
        report.warning(plain(&notice.finding), plain(&notice.help))?;
    }
    Ok(())
}
