//! The properties of a JSON Schema for objects.

use std::collections::{BTreeMap, BTreeSet};

use super::graph::{Graph, Node, NodeId};
use super::keywords::Type;
use super::validate;
use crate::fields::{Field, FieldKind, TimeForm};
use crate::json::{Json, Value};
use crate::typed::json::Layout;
use crate::typed::meaning::Meaning;

/// `layout` is that of the graph.
pub(super) fn of(graph: &Graph, layout: &Layout) -> Vec<Field> {
    let Layout::Object(properties) = layout else { return Vec::new() };

    // A property can have a subschema in each of the schemas that the root extends.
    let mut required = BTreeSet::new();
    let mut subschemas: BTreeMap<&str, Vec<NodeId>> = BTreeMap::new();
    for node in reachable(graph, &[0], &["allOf"]) {
        let names = node.value("required").and_then(Json::as_array).unwrap_or_default();
        required.extend(names.iter().filter_map(Json::as_str));
        for (name, id) in node.named("properties") {
            subschemas.entry(name).or_default().push(*id);
        }
    }

    let null = Json::from(Value::Null);
    let fields = properties.iter().map(|(name, (_, layout))| {
        let ids = subschemas.get(name.as_str()).map_or(&[][..], Vec::as_slice);
        Field {
            name: name.clone(),
            kind: kind_of(layout, &reachable(graph, ids, &["allOf", "anyOf", "oneOf"])),
            is_nullable: ids.iter().all(|id| validate::check_at(graph, *id, &null).is_ok()),
            is_optional: !required.contains(name.as_str()),
            has_default: ids
                .iter()
                .any(|id| graph.node(*id).value("default").is_some_and(|json| !json.is_null())),
        }
    });
    fields.collect()
}

/// These nodes, and those that they reach through references and the lists of `keywords`.
fn reachable<'g>(graph: &'g Graph, start: &[NodeId], keywords: &[&str]) -> Vec<&'g Node> {
    /// Limit of the work for each property.
    const NODES_MAX: usize = 256;

    let mut seen = BTreeSet::new();
    let mut waiting = start.to_vec();
    while seen.len() < NODES_MAX
        && let Some(id) = waiting.pop()
    {
        if seen.insert(id) {
            let node = graph.node(id);
            let listed = keywords.iter().flat_map(|keyword| node.list(keyword));
            waiting.extend(listed.take(NODES_MAX).copied().chain(node.target()));
        }
    }
    seen.into_iter().map(|id| graph.node(id)).collect()
}

/// `nodes` are the subschemas of the property.
fn kind_of(layout: &Layout, nodes: &[&Node]) -> FieldKind {
    let types = Vec::from_iter(nodes.iter().flat_map(|node| &node.types).copied());
    let has_text = types.contains(&Type::String);
    let has_only_containers = types.iter().any(|kind| *kind != Type::Null)
        && types.iter().all(|kind| matches!(kind, Type::Null | Type::Object | Type::Array));

    match layout {
        Layout::Boolean => FieldKind::Boolean,
        Layout::Int | Layout::Long => FieldKind::Integer,
        Layout::Double => FieldKind::Number,
        Layout::String | Layout::Base64 => FieldKind::Text,
        Layout::Logical(meaning) if has_text => {
            FieldKind::of_time(Some(*meaning), TimeForm::AnyText).unwrap_or(FieldKind::Text)
        }
        Layout::Logical(Meaning::Decimal { .. }) => FieldKind::Number,
        Layout::Logical(meaning) if types.contains(&Type::Integer) => {
            FieldKind::of_time(Some(*meaning), TimeForm::Number).unwrap_or(FieldKind::Integer)
        }
        Layout::Unknown | Layout::Text | Layout::Logical(_) if !has_only_containers => {
            FieldKind::Any
        }
        _ => FieldKind::Nested,
    }
}
