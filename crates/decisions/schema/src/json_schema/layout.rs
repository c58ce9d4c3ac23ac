//! The types that a schema gives to the values of its payloads.

use super::graph::{Graph, Node, NodeId};
use super::keywords::Type;
use crate::json::Json;
use crate::typed::json::Layout;
use crate::typed::{Allowance, LEVELS_MAX};

pub(super) fn of(graph: &Graph) -> Layout {
    Walk { graph, path: Vec::new(), allowance: Allowance::of_sample() }.layout(0, 0)
}

struct Walk<'g> {
    graph: &'g Graph,
    path: Vec<NodeId>,
    allowance: Allowance,
}

impl Walk<'_> {
    fn layout(&mut self, id: NodeId, levels: usize) -> Layout {
        // References add no level.
        if self.path.contains(&id)
            || self.path.len() >= 4 * LEVELS_MAX
            || self.allowance.add_value().is_err()
        {
            return Layout::Text;
        }
        self.path.push(id);
        let layout = self.of_node(self.graph.node(id), levels);
        self.path.pop();
        layout
    }

    fn of_node(&mut self, node: &Node, levels: usize) -> Layout {
        if let Some(meaning) = node.meaning {
            return Layout::Logical(meaning);
        }

        let types: Vec<_> = node.types.iter().filter(|kind| **kind != Type::Null).collect();
        let graph = self.graph;
        let has_properties = !node.properties.is_empty();
        let choices =
            ["oneOf", "anyOf", "allOf"].into_iter().flat_map(|keyword| node.list(keyword));
        let choices = choices
            .copied()
            .chain(node.target())
            .filter(|id| graph.node(*id).types != [Type::Null]);
        let connect_type = node.value("connect.type").and_then(Json::as_str);
        let constants = node
            .value("enum")
            .and_then(Json::as_array)
            .or(node.value("const").map(std::slice::from_ref));
        let is_text = |values: &[Json]| {
            values.iter().all(|value| value.as_str().is_some() || value.is_null())
        };

        match (&types[..], &choices.collect::<Vec<_>>()[..]) {
            ([] | [Type::Object], [only]) if !has_properties => self.layout(*only, levels),
            ([Type::Boolean], _) => Layout::Boolean,
            ([Type::Integer], _) if matches!(connect_type, Some("int8" | "int16" | "int32")) => {
                Layout::Int
            }
            ([Type::Integer], _) => Layout::Long,
            ([Type::Number] | [Type::Integer, Type::Number] | [Type::Number, Type::Integer], _) => {
                Layout::Double
            }
            ([Type::String], _) if connect_type == Some("bytes") => Layout::Base64,
            ([Type::String], _) => Layout::String,
            ([], []) if constants.is_some_and(is_text) => Layout::String,
            _ if levels >= LEVELS_MAX => Layout::Text,
            ([Type::Object], _) if node.is_variable_decimal => {
                Layout::DecimalObject(Box::new(self.with_bases(node, levels)))
            }
            ([] | [Type::Object], _) if has_properties || !node.list("allOf").is_empty() => {
                self.with_bases(node, levels)
            }
            ([Type::Object], []) if node.patterns().is_empty() => {
                let values =
                    node.one("additionalProperties").filter(|id| graph.node(*id).boolean.is_none());
                values.map_or(Layout::Text, |id| Layout::Map(Box::new(self.layout(id, levels + 1))))
            }
            ([Type::Array], []) if node.list("prefixItems").is_empty() => node
                .one("items")
                .map_or(Layout::Text, |id| Layout::Array(Box::new(self.layout(id, levels + 1)))),
            _ => Layout::Text,
        }
    }

    /// The schemas that the node extends, with its own properties.
    fn with_bases(&mut self, node: &Node, levels: usize) -> Layout {
        let bases = node.list("allOf").iter().copied().chain(node.target());
        let base = bases.fold(Layout::Text, |all, id| merged(all, self.layout(id, levels)));
        if node.properties.is_empty() {
            return base;
        }

        let named =
            node.properties.iter().filter_map(|name| node.named("properties").get_key_value(name));
        let own = named.map(|(name, id)| (name.clone(), self.layout(*id, levels + 1)));
        merged(base, Layout::object(own))
    }
}

/// The layout of a value that matches two schemas: the first that has a type, with the properties of both.
fn merged(first: Layout, second: Layout) -> Layout {
    match (first, second) {
        (Layout::Text, second) => second,
        (Layout::Object(mut properties), Layout::Object(further)) => {
            let end = properties.values().map(|(place, _)| place + 1).max().unwrap_or(0);
            for (name, (place, layout)) in further {
                let (place, earlier) =
                    properties.remove(&name).unwrap_or((end + place, Layout::Text));
                properties.insert(name, (place, merged(earlier, layout)));
            }
            Layout::Object(properties)
        }
        (first, _) => first,
    }
}
