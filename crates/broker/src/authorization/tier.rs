//! Rights for tiered storage.

use chronik_protocol::messages::*;
use chronik_security::acl::Operation;

use super::{Authorize, CLUSTER_DENIED, unrestricted};
use crate::request::context::RequestContext;

unrestricted! { AlterTierResponse<'_>, DescribeTierResponse<'_> }

impl<'a> Authorize<'a> for AlterTierRequest<'a> {
    type Denied = ();

    fn authorize(&mut self, ctx: &RequestContext) -> Result<(), AlterTierResponse<'static>> {
        if ctx.allows_cluster(Operation::Alter) {
            return Ok(());
        }
        let error_message =
            Some("Restore, claim and verify require the right Alter on the cluster.".into());
        Err(AlterTierResponse { error_code: CLUSTER_DENIED, error_message, ..Default::default() })
    }
}

impl<'a> Authorize<'a> for DescribeTierRequest<'a> {
    type Denied = ();

    fn authorize(&mut self, ctx: &RequestContext) -> Result<(), DescribeTierResponse<'static>> {
        if ctx.allows_cluster(Operation::Describe) {
            return Ok(());
        }
        let error_message =
            Some("The state of tiered storage requires the right Describe on the cluster.".into());
        Err(DescribeTierResponse {
            error_code: CLUSTER_DENIED,
            error_message,
            ..Default::default()
        })
    }
}
