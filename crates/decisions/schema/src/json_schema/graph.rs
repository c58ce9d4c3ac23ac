//! The subschemas of a schema and its references, with resolved `$ref`s.
//!
//! All drafts have one form here. A tuple is `prefixItems` with `additionalItems`, and `dependencies` is
//! `dependentRequired` with `dependentSchemas`.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::assertions::Assertions;
use super::keywords::{Draft, Type};
use super::pattern::Pattern;
use crate::Error;
use crate::json::Json;

/// The index of a node. The root is 0.
pub(super) type NodeId = usize;

pub(super) struct Graph {
    pub nodes: Vec<Node>,
    /// For each resource, the nodes with a `$dynamicAnchor`. A `$recursiveAnchor` has the empty name.
    pub dynamic_anchors: Vec<BTreeMap<String, NodeId>>,
}

/// One subschema.
#[derive(Default)]
pub(super) struct Node {
    /// The value of the schemas `true` and `false`.
    pub boolean: Option<bool>,
    pub is_modern: bool,
    /// The index of the nearest enclosing schema that has an `$id` or is a whole text.
    pub resource: usize,
    /// A hash that equal subschemas share.
    pub fingerprint: u64,
    pub types: Vec<Type>,
    /// Its logical type.
    pub meaning: Option<crate::typed::meaning::Meaning>,
    /// Whether it is Debezium's number without a fixed scale.
    pub is_variable_decimal: bool,
    /// The names in `properties`, in their order.
    pub properties: Vec<String>,
    /// The types that its keywords restrict.
    pub families: Vec<Type>,
    /// The keywords without subschemas. Objects in them have sorted keys.
    pub values: Vec<(&'static str, Json)>,
    pub subschemas: Vec<(&'static str, Subschemas)>,
    /// Absent until the node is known to be reachable, like `pattern`.
    pub assertions: Option<Arc<Assertions>>,
    pub pattern: Option<Arc<Pattern>>,
    /// The first reason why it is invalid. Such a node exists only in stored schemas, or is unreachable.
    pub fault: Option<Error>,
}

/// The subschemas of one keyword.
pub(super) enum Subschemas {
    One(NodeId),
    List(Vec<NodeId>),
    Named(BTreeMap<String, NodeId>),
    Patterns(Vec<(Arc<Pattern>, NodeId)>),
    /// `anchor` is present if an outer resource can replace the target.
    Reference {
        target: NodeId,
        anchor: Option<String>,
    },
}

impl Graph {
    pub(super) fn node(&self, id: NodeId) -> &Node {
        static MISSING: std::sync::LazyLock<Node> = std::sync::LazyLock::new(Node::default);
        self.nodes.get(id).unwrap_or(&MISSING)
    }
}

impl Node {
    pub(super) fn new(draft: Draft, resource: usize) -> Self {
        Self { is_modern: draft.is_modern(), resource, ..Self::default() }
    }

    pub(super) fn value(&self, keyword: &str) -> Option<&Json> {
        self.values.iter().find(|(name, _)| *name == keyword).map(|(_, value)| value)
    }

    pub(super) fn number(&self, keyword: &str) -> Option<f64> {
        self.value(keyword)?.as_number()?.parse().ok()
    }

    pub(super) fn get(&self, keyword: &str) -> Option<&Subschemas> {
        self.subschemas.iter().find(|(name, _)| *name == keyword).map(|(_, subschemas)| subschemas)
    }

    pub(super) fn one(&self, keyword: &str) -> Option<NodeId> {
        if let Some(Subschemas::One(id)) = self.get(keyword) { Some(*id) } else { None }
    }

    pub(super) fn list(&self, keyword: &str) -> &[NodeId] {
        if let Some(Subschemas::List(ids)) = self.get(keyword) { ids } else { &[] }
    }

    pub(super) fn named(&self, keyword: &str) -> &BTreeMap<String, NodeId> {
        static NONE: BTreeMap<String, NodeId> = BTreeMap::new();
        if let Some(Subschemas::Named(ids)) = self.get(keyword) { ids } else { &NONE }
    }

    pub(super) fn patterns(&self) -> &[(Arc<Pattern>, NodeId)] {
        if let Some(Subschemas::Patterns(all)) = self.get("patternProperties") { all } else { &[] }
    }

    /// The target of its first reference.
    pub(super) fn target(&self) -> Option<NodeId> {
        self.subschemas.iter().find_map(|(_, subschemas)| match subschemas {
            Subschemas::Reference { target, .. } => Some(*target),
            _ => None,
        })
    }
}

impl Subschemas {
    pub(super) fn ids(&self) -> Vec<NodeId> {
        match self {
            Self::One(id) | Self::Reference { target: id, .. } => vec![*id],
            Self::List(ids) => ids.clone(),
            Self::Named(ids) => ids.values().copied().collect(),
            Self::Patterns(all) => all.iter().map(|(_, id)| *id).collect(),
        }
    }
}
