//! ListConfigResources API (key 74): lists resources that can have configuration.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api ListConfigResources: ListConfigResourcesRequest => ListConfigResourcesResponse<'r>;

    /// The resource types; empty for all.
    struct ListConfigResourcesRequest {
        resource_types: Vec<i8>, 1+;
    }

    /// The names and types of the resources.
    struct ListConfigResourcesResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        config_resources: Vec<ConfigResource<'a>>;
    }

    struct ConfigResource<'a> {
        resource_name: Cow<'a, str>;
        resource_type: i8, 1+ ignorable, default 16;
    }
}
