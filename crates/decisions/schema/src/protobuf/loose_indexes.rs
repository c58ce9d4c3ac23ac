//! The text of a descriptor without the map entries and groups that it counts in the indexes of later messages.
//!
//! Confluent's registry and earlier releases take both for one version, and serializers that do not register rely on that.
//!
//! **Invariant:** no index of the descriptor names another message in that text.

use std::collections::BTreeSet;

use super::syntax::{File, GROUP_INDEX, Message};

/// `None` if no index differs from that in the text, or a record could get another type there.
pub(super) fn of(file: &File) -> Option<File> {
    let mut loose = file.clone();
    loosen(&mut loose.root)?.then_some(loose)
}

/// Puts map entries last, where normalization removes them. Returns whether an index has changed.
fn loosen(message: &mut Message) -> Option<bool> {
    let groups: BTreeSet<_> =
        message.groups().map(|group| format!("{}{GROUP_INDEX}", group.name)).collect();
    let is_declared = |nested: &Message| !nested.is_map_entry() && !groups.contains(&nested.name);
    let count = message.messages.iter().filter(|nested| is_declared(nested)).count();
    let declared =
        message.messages.iter_mut().enumerate().filter(|(_, nested)| is_declared(nested));
    let mut has_changed = false;
    for (in_text, (in_descriptor, nested)) in declared.enumerate() {
        if in_descriptor != in_text && in_descriptor < count {
            return None;
        }
        has_changed |= loosen(nested)? || in_descriptor != in_text;
    }

    message.messages.retain(|nested| !groups.contains(&nested.name));
    message.messages.sort_by_key(Message::is_map_entry);
    Some(has_changed)
}
