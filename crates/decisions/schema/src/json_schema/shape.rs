//! The view in which Confluent's registry compares schemas: each has one kind, and a subschema with keywords of
//! several kinds is the `allOf` of them. So `{"type":"string","enum":["a"]}` is no string, but a combination.

use super::graph::{Graph, Node, NodeId};
use super::keywords::Type;
use crate::json::Json;

/// The kind of a [`Part`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Kind {
    /// No restriction.
    Any,
    /// The schema `false`.
    Never,
    Reference,
    Enum,
    Const,
    Not,
    Conditional,
    Type(Type),
    /// A list in `type`, which counts as `anyOf`.
    Types,
    /// The subschemas of `allOf`, `anyOf` or `oneOf`.
    Combined(&'static str),
    /// Several of the other kinds, which count as `allOf`.
    Mixed,
}

/// The keywords of one kind in a subschema.
#[derive(Clone, Copy)]
pub(super) struct Part<'g> {
    graph: &'g Graph,
    pub node: &'g Node,
    pub kind: Kind,
}

fn kinds(node: &Node) -> Vec<Kind> {
    let has_value = |keyword| node.value(keyword).is_some();
    let has = |keyword| node.get(keyword).is_some();
    let is_list = node.value("type").is_some_and(|json| json.as_array().is_some());
    let mut kinds: Vec<_> = [
        (["$ref", "$dynamicRef", "$recursiveRef"].into_iter().any(has_value), Kind::Reference),
        (has_value("enum"), Kind::Enum),
        (has("allOf"), Kind::Combined("allOf")),
        (has("anyOf"), Kind::Combined("anyOf")),
        (has("oneOf"), Kind::Combined("oneOf")),
        (has("not"), Kind::Not),
        (has_value("const"), Kind::Const),
        (is_list, Kind::Types),
        (has("if") || has("then") || has("else"), Kind::Conditional),
    ]
    .into_iter()
    .filter_map(|(is_present, kind)| is_present.then_some(kind))
    .collect();

    let is_declared =
        |family: &Type| node.types.iter().any(|declared| declared.family() == *family);
    let implied = node.families.iter().filter(|family| !is_declared(family));
    if !is_list {
        kinds.extend(node.types.iter().copied().map(Kind::Type));
    }
    kinds.extend(implied.copied().map(Kind::Type));
    kinds
}

impl<'g> Part<'g> {
    /// A whole subschema.
    pub(super) fn new(graph: &'g Graph, id: NodeId) -> Self {
        let node = graph.node(id);
        let kind = match kinds(node).as_slice() {
            [] if node.boolean == Some(false) => Kind::Never,
            [] => Kind::Any,
            [kind] => *kind,
            _ => Kind::Mixed,
        };
        Self { graph, node, kind }
    }

    /// Another subschema of the same graph.
    pub(super) fn at(self, id: NodeId) -> Self {
        Self::new(self.graph, id)
    }

    pub(super) fn one(self, keyword: &str) -> Option<Self> {
        self.node.one(keyword).map(|id| self.at(id))
    }

    /// The target if this is a reference. Confluent follows only one reference of a chain.
    pub(super) fn resolved(self) -> Self {
        match self.node.target() {
            Some(id) if self.kind == Kind::Reference => self.at(id),
            _ => self,
        }
    }

    /// The keyword as which its members are combined.
    pub(super) fn criterion(self) -> Option<&'static str> {
        match self.kind {
            Kind::Combined(keyword) => Some(keyword),
            Kind::Types => Some("anyOf"),
            Kind::Mixed => Some("allOf"),
            _ => None,
        }
    }

    pub(super) fn members(self) -> Vec<Self> {
        let with_kind = |kind| Self { kind, ..self };
        match self.kind {
            Kind::Types => self.node.types.iter().copied().map(Kind::Type).map(with_kind).collect(),
            Kind::Mixed => kinds(self.node).into_iter().map(with_kind).collect(),
            Kind::Combined(keyword) => {
                let mut members = Vec::new();
                for member in self.node.list(keyword).iter().map(|id| self.at(*id)) {
                    // Since draft 2019-09, Confluent counts each kind of a mixed member as a member.
                    if self.node.is_modern && member.kind == Kind::Mixed {
                        members.extend(member.members());
                    } else {
                        members.push(member);
                    }
                }
                members
            }
            _ => Vec::new(),
        }
    }

    pub(super) fn has_default(self) -> bool {
        self.node.value("default").is_some_and(|json| !(self.node.is_modern && json.is_null()))
    }

    /// Whether Kafka Connect has generated it for bytes or decimals.
    pub(super) fn is_connect_bytes(self) -> bool {
        self.node.value("connect.type").and_then(Json::as_str) == Some("bytes")
    }

    /// The values that it accepts, in words.
    pub(super) fn describe(self) -> String {
        let mut members = self.members();
        members.sort_by_key(|member| !matches!(member.kind, Kind::Type(_)));
        let mut words: Vec<_> =
            members.iter().take(8).map(|member| member.resolved().word()).collect();
        words.dedup();

        let separator = if self.criterion() == Some("allOf") { " that is also " } else { " or " };
        if words.is_empty() { self.word().to_owned() } else { words.join(separator) }
    }

    fn word(self) -> &'static str {
        match self.kind {
            Kind::Any => "any value",
            Kind::Never => "no value",
            Kind::Reference => "a reference to a reference",
            Kind::Enum => "a value of an `enum`",
            Kind::Const => "a constant",
            Kind::Not => "a value restricted by `not`",
            Kind::Conditional => "a value restricted by `if`",
            Kind::Type(declared) => declared.describe(),
            Kind::Types => "one of several types",
            Kind::Combined(_) | Kind::Mixed => "a combination of schemas",
        }
    }
}
