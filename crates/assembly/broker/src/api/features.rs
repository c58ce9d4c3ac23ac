//! The APIs that features add to those of Kafka. Each requires a right on the cluster, or checks those on topics.

use chronik_controller::{ApiError, Request, Response};
use chronik_core::audit::{Change, Outcome};
use chronik_core::controller::client::ControllerError;
use chronik_core::feature::Caller;
use chronik_features::{mirror, tables, tier};
use chronik_protocol::messages::{
    AlterMirrorRequest, AlterMirrorResponse, AlterTableRequest, AlterTableResponse,
    AlterTierRequest, AlterTierResponse, DescribeDeletedTopicsRequest,
    DescribeDeletedTopicsResponse, DescribeMirrorsRequest, DescribeMirrorsResponse,
    DescribeTablesRequest, DescribeTablesResponse, DescribeTierRequest, DescribeTierResponse,
    EraseRowsRequest, EraseRowsResponse, RestoreTopicRequest, RestoreTopicResponse,
};
use chronik_security::acl::Operation;
use chronik_types::{ErrorCode, Monotonic};
use futures_util::future::BoxFuture;

use crate::authorization::{Authorize, unrestricted};
use crate::request::context::RequestContext;

macro_rules! feature_apis {
    ($($handler:ident: $request:ident, $response:ident => $feature:ident, $serve:path $(, $right:path)?;)+) => {$(
        unrestricted! { $response<'_> }

        impl<'a> Authorize<'a> for $request<'a> {
            type Denied = ();

            fn authorize(&mut self, _ctx: &RequestContext) -> Result<(), $response<'static>> {
                $(if !_ctx.allows_cluster($right.operation) {
                    let error_code = ErrorCode::ClusterAuthorizationFailed.code();
                    return Err($response { error_code, error_message: Some($right.denial.into()), ..Default::default() });
                })?
                Ok(())
            }
        }

        pub(crate) async fn $handler(ctx: &RequestContext, request: $request<'_>) -> $response<'static> {
            let served = $serve(&ctx.broker.features.$feature, ctx, &request).await;
            // Rights on topics are checked by the feature, so the router does not see their denials.
            if served.as_ref().is_err_and(|error| error.code == ErrorCode::TopicAuthorizationFailed) {
                ctx.audit_denial();
            }
            served.unwrap_or_else(|ApiError { code, message }| $response {
                error_code: code.code(),
                error_message: message.map(Into::into),
                ..Default::default()
            })
        }
    )+};
}

feature_apis! {
    alter_mirror: AlterMirrorRequest, AlterMirrorResponse => mirrors, mirror::api::alter, mirror::api::ALTER;
    describe_mirrors: DescribeMirrorsRequest, DescribeMirrorsResponse => mirrors, mirror::api::describe, mirror::api::DESCRIBE;
    alter_tier: AlterTierRequest, AlterTierResponse => tier, tier::api::alter, tier::api::ALTER;
    describe_tier: DescribeTierRequest, DescribeTierResponse => tier, tier::api::describe, tier::api::DESCRIBE;
    describe_deleted_topics: DescribeDeletedTopicsRequest, DescribeDeletedTopicsResponse => tier, tier::deleted_topics::describe;
    restore_topic: RestoreTopicRequest, RestoreTopicResponse => tier, tier::deleted_topics::restore;
    alter_table: AlterTableRequest, AlterTableResponse => tables, tables::api::alter;
    erase_rows: EraseRowsRequest, EraseRowsResponse => tables, tables::erasure::erase;
    describe_tables: DescribeTablesRequest, DescribeTablesResponse => tables, tables::api::describe;
}

impl Caller for RequestContext {
    fn may(&self, operation: Operation, topic: &str) -> bool {
        self.allows_topic(operation, topic)
    }

    fn may_create(&self, topic: &str) -> bool {
        self.allows_cluster(Operation::Create) || self.allows_topic(Operation::Create, topic)
    }

    fn may_describe_group(&self, group: &str) -> bool {
        self.allows_group(Operation::Describe, group)
    }

    fn audit_change(&self, change: &Change, outcome: Outcome) {
        self.record_change(change, outcome);
    }

    fn change(
        &self,
        request: Request,
        deadline: Monotonic,
    ) -> BoxFuture<'_, Result<Response, ControllerError>> {
        Box::pin(self.send_change(request, deadline))
    }
}
