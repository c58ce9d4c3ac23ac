//! The text of a descriptor without the map entries and groups that it counts in the indexes of later messages.
//!
//! Confluent's registry and earlier releases take both for one version. That is harmless while no record has the type of
//! such a later message, which is assumed if it is the type of a field.

use std::collections::BTreeSet;

use super::syntax::{FieldType, File, GROUP_INDEX, Message};

/// `None` if no index differs from that in the text, or one of a message that can be the type of records.
pub(super) fn of(file: &File) -> Option<File> {
    let (mut used, mut moved, mut loose) = (BTreeSet::new(), Vec::new(), file.clone());
    field_types(&file.root, &mut used);
    loosen(&mut loose.root, false, &mut moved);
    (!moved.is_empty() && moved.iter().all(|name| used.contains(&**name))).then_some(loose)
}

/// Adds the simple names of the types of all fields.
fn field_types<'m>(message: &'m Message, names: &mut BTreeSet<&'m str>) {
    for field in message.declared_fields() {
        match &field.of {
            FieldType::Named(name) | FieldType::Map(_, name) => {
                names.extend(name.rsplit('.').next())
            }
            FieldType::Group(body) => field_types(body, names),
        }
    }
    message.messages.iter().for_each(|nested| field_types(nested, names));
}

/// Puts map entries last, where normalization removes them. Adds the messages whose indexes change to `moved`.
fn loosen(message: &mut Message, mut is_moved: bool, moved: &mut Vec<String>) {
    let groups: BTreeSet<_> =
        message.groups().map(|group| format!("{}{GROUP_INDEX}", group.name)).collect();
    for nested in &mut message.messages {
        if nested.is_map_entry() || groups.contains(&nested.name) {
            is_moved = true;
        } else {
            moved.extend(is_moved.then(|| nested.name.clone()));
            loosen(nested, is_moved, moved);
        }
    }
    message.messages.retain(|nested| !groups.contains(&nested.name));
    message.messages.sort_by_key(Message::is_map_entry);
}
