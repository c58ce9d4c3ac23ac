//! Rights for mirrors.

use chronik_protocol::messages::*;
use chronik_security::acl::Operation;

use super::{Authorize, CLUSTER_DENIED, unrestricted};
use crate::request::context::RequestContext;

unrestricted! { AlterMirrorResponse<'_>, DescribeMirrorsResponse<'_> }

impl<'a> Authorize<'a> for AlterMirrorRequest<'a> {
    type Denied = ();

    fn authorize(&mut self, ctx: &RequestContext) -> Result<(), AlterMirrorResponse<'static>> {
        if ctx.allows_cluster(Operation::Alter) {
            return Ok(());
        }
        let error_message =
            Some("Changes of mirrors require the right Alter on the cluster.".into());
        Err(AlterMirrorResponse { error_code: CLUSTER_DENIED, error_message, ..Default::default() })
    }
}

impl<'a> Authorize<'a> for DescribeMirrorsRequest<'a> {
    type Denied = ();

    fn authorize(&mut self, ctx: &RequestContext) -> Result<(), DescribeMirrorsResponse<'static>> {
        if ctx.allows_cluster(Operation::Describe) {
            return Ok(());
        }
        let error_message =
            Some("The list of mirrors requires the right Describe on the cluster.".into());
        Err(DescribeMirrorsResponse {
            error_code: CLUSTER_DENIED,
            error_message,
            ..Default::default()
        })
    }
}
