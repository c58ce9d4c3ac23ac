//! Rights for quotas.

use chronik_protocol::messages::*;
use chronik_security::acl::Operation;

use super::{Authorize, CLUSTER_DENIED, unrestricted};
use crate::request::context::RequestContext;

unrestricted! { DescribeClientQuotasResponse<'_>, AlterClientQuotasResponse<'_> }

impl<'a> Authorize<'a> for DescribeClientQuotasRequest<'a> {
    type Denied = ();

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<(), DescribeClientQuotasResponse<'static>> {
        if ctx.allows_cluster(Operation::DescribeConfigs) {
            return Ok(());
        }
        let (error_code, entries) = (CLUSTER_DENIED, None);
        Err(DescribeClientQuotasResponse { error_code, entries, ..Default::default() })
    }
}

impl<'a> Authorize<'a> for AlterClientQuotasRequest<'a> {
    type Denied = ();

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<(), AlterClientQuotasResponse<'static>> {
        if ctx.allows_cluster(Operation::AlterConfigs) {
            return Ok(());
        }
        let part = |part: &QuotaEntityPart<'_>| QuotaEntityPart {
            entity_type: part.entity_type.to_string().into(),
            entity_name: part.entity_name.as_ref().map(|name| name.to_string().into()),
        };
        let denied = self.entries.iter().map(|changes| AlterQuotaResult {
            error_code: CLUSTER_DENIED,
            error_message: None,
            entity: changes.entity.iter().map(part).collect(),
        });
        Err(AlterClientQuotasResponse { entries: denied.collect(), ..Default::default() })
    }
}
