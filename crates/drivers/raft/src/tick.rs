//! The heartbeat timer of openraft runs only if there are other members. It would be most of the CPU time of an idle
//! single node.

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::{Raft, ServerState};

use crate::state_machine::MetadataStateMachine;
use crate::type_config::TypeConfig;

/// Pauses the timer while this node is the leader and the only member. Ends when openraft has stopped.
pub(crate) async fn pause_while_alone(raft: Raft<TypeConfig, MetadataStateMachine>) {
    let mut server = raft.server_metrics();
    loop {
        let is_alone = {
            let metrics = server.borrow_and_update();
            let members = metrics.membership_config.membership().nodes();
            metrics.state == ServerState::Leader && members.map(|(id, _)| *id).eq([metrics.id])
        };
        raft.runtime_config().tick(!is_alone);
        if server.changed().await.is_err() {
            return;
        }
    }
}
