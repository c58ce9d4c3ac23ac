//! StreamsGroupTopologyDescriptionUpdate API (key 93): stores the description of a topology (KIP-1331).

use std::borrow::Cow;

use super::TopologyDescription;
use crate::codec::messages;

messages! {
    api StreamsGroupTopologyDescriptionUpdate: StreamsGroupTopologyDescriptionUpdateRequest<'a>
        => StreamsGroupTopologyDescriptionUpdateResponse<'r>;

    /// The processors and stores of a topology.
    struct StreamsGroupTopologyDescriptionUpdateRequest<'a> {
        group_id: Cow<'a, str>;
        member_id: Cow<'a, str>;
        topology_epoch: i32;
        topology_description: TopologyDescription<'a>;
    }

    /// The result.
    struct StreamsGroupTopologyDescriptionUpdateResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
    }
}
