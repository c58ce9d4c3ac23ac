//! The request that describes one group, which is the same for all types apart from the members.

/// Defines a request with the group ID. `$fields` returns the fields that only this type has.
macro_rules! describe_request {
    ($(#[$doc:meta])* $name:ident, $kind:ty, $response:ident, |$group:ident, $call:ident, $id:pat_param| $fields:expr) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug)]
        pub struct $name<'r>(pub &'r str);

        impl $crate::Response for $response<'static> {}

        impl $crate::Request<$crate::group::GroupShard> for $name<'_> {
            type Response = $response<'static>;

            fn handle(
                &self,
                shard: &mut $crate::group::GroupShard,
                ctx: $crate::CallContext<'_>,
                id: $crate::RequestId<Self::Response>,
                _: &$crate::ClientInfo<'_>,
            ) -> $crate::group::Effects {
                use $crate::group::group_type::Membership as _;
                use $crate::group::{modern::find, owned};
                let failed = |error: $crate::group::GroupError| $response {
                    error_message: error.message,
                    ..self.error_response(error.code, 0)
                };
                shard.try_call(ctx, id, |$call, groups| {
                    let $group = find::<$kind>(groups, self.0)?;
                    let $id = self.0;
                    Ok($response {
                        group_id: owned(self.0),
                        group_state: $group.state_name().into(),
                        group_epoch: $group.group_epoch(),
                        assignment_epoch: $group.target_epoch(),
                        ..$fields
                    })
                }, failed)
            }

            fn error_response(&self, code: chronik_types::ErrorCode, _: i16) -> Self::Response {
                let group_id = $crate::group::owned(self.0);
                let error_code = code.code();
                $response { group_id, error_code, error_message: None, ..Default::default() }
            }
        }
    };
}

pub(in crate::group) use describe_request;
