//! Checker of member epochs and generations: they never decrease.

use std::collections::BTreeMap;

use super::Checked;

/// The epochs that the members of one group have received.
#[derive(Default)]
pub struct Epochs {
    highest: i32,
    members: BTreeMap<String, Member>,
}

#[derive(Default)]
struct Member {
    /// The highest epoch of the group before the member existed. Only a coordinator with all
    /// replicated records can add a member.
    floor: i32,
    /// The last epoch from each node.
    received: BTreeMap<u64, i32>,
}

impl Epochs {
    /// Registers a new process of a member. A static member can continue in an older epoch.
    pub fn start(&mut self, member: &str, is_static: bool) {
        let floor = if is_static { 0 } else { self.highest };
        self.members.insert(member.to_owned(), Member { floor, ..Member::default() });
    }

    /// Registers the response of a node to a request with the epoch `sent`.
    pub fn receive(&mut self, member: &str, node: u64, sent: i32, epoch: i32) -> Checked {
        self.highest = self.highest.max(epoch);
        let known = self.members.entry(member.to_owned()).or_default();
        let before = known.received.insert(node, epoch).unwrap_or(0);
        let least = before.max(sent).max(known.floor);
        if epoch < least {
            return Err(format!("{member} received epoch {epoch} from {node} after epoch {least}"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::Epochs;
    use crate::checkers::assert_violation;

    #[test]
    fn a_member_never_receives_a_lower_epoch() {
        let mut epochs = Epochs::default();
        epochs.receive("a", 1, 0, 5).unwrap();
        assert_violation(epochs.receive("a", 2, 5, 4), "epoch 4 from 2 after epoch 5");
        assert_violation(epochs.receive("a", 1, 0, 4), "epoch 4 from 1 after epoch 5");
    }

    #[test]
    fn a_former_coordinator_can_return_an_old_epoch() {
        let mut epochs = Epochs::default();
        epochs.receive("a", 1, 0, 5).unwrap();
        epochs.receive("a", 2, 5, 7).unwrap();
        epochs.receive("a", 1, 0, 5).unwrap();
    }

    #[test]
    fn a_new_member_reveals_an_epoch_that_a_failover_has_lost() {
        let mut epochs = Epochs::default();
        epochs.receive("a", 1, 0, 5).unwrap();
        epochs.start("static", true);
        epochs.receive("static", 2, 0, 4).unwrap();
        epochs.start("b", false);
        assert_violation(epochs.receive("b", 2, 0, 4), "after epoch 5");
    }
}
