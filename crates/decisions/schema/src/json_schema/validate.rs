//! Validation of a value: applies the subschemas to its parts, within the budget and a bounded depth.

use std::collections::HashMap;

use serde_json::{Map, Value};

use super::assertions::{describe, to_value};
use super::graph::{Graph, Node, NodeId, Subschemas};
use super::keywords::Type;
use crate::Error;
use crate::error::excerpt;
use crate::json::Json;
use crate::limits::{Budget, DEPTH_MAX};

/// Subschemas that are applied within each other. A `$ref` that returns to itself without a property or item in
/// between ends here. A debug build needs up to 5 KiB of stack for each.
const NESTING_MAX: usize = 3 * DEPTH_MAX + 20;

/// A value that breaks a keyword. Most failures only rule out an alternative, so the message is built at the end.
#[derive(Clone, Copy)]
struct Failure {
    node: NodeId,
    keyword: &'static str,
    /// Only compared, to find the path.
    value: *const Value,
    /// The number of arrays and objects around the value.
    level: usize,
}

enum Stop {
    Invalid(Failure),
    /// The result is unknown.
    Error(Error),
}

impl From<Error> for Stop {
    fn from(error: Error) -> Self {
        Self::Error(error)
    }
}

type Outcome = Result<(), Stop>;

pub(super) fn check(graph: &Graph, json: &Json) -> Result<(), Error> {
    check_at(graph, 0, json)
}

/// Checks a value against one subschema.
pub(super) fn check_at(graph: &Graph, id: NodeId, json: &Json) -> Result<(), Error> {
    let value = to_value(json);
    let is_dynamic = graph.dynamic_anchors.iter().any(|anchors| !anchors.is_empty());
    let mut validation = Validation {
        graph,
        budget: Budget::new(),
        scope: Vec::new(),
        level: 0,
        alternatives: (!is_dynamic).then(HashMap::new),
    };
    match validation.test(id, &value, &mut [])? {
        None => Ok(()),
        Some(failure) => Err(explain(graph, &failure, &value)
            .unwrap_or_else(|| Error::invalid("the value is not allowed"))),
    }
}

struct Validation<'g> {
    graph: &'g Graph,
    budget: Budget,
    /// The resources of the subschemas that are being applied, the outermost first.
    scope: Vec<usize>,
    level: usize,
    /// The results of alternatives for arrays and objects. Without them, a recursive `oneOf` takes exponential time.
    /// `None` if results depend on the scope.
    alternatives: Option<HashMap<(NodeId, *const Value), Option<Failure>>>,
}

impl Validation<'_> {
    /// Applies a subschema. `evaluated` has a flag for each item or property if an enclosing subschema needs them, and
    /// is empty otherwise. It changes only after a success.
    fn apply(&mut self, id: NodeId, value: &Value, evaluated: &mut [bool]) -> Outcome {
        let node = self.graph.node(id);
        self.budget.spend(1)?;
        if self.scope.len() >= NESTING_MAX {
            return Err(too_deep());
        }
        self.assert(id, node, value)?;
        if node.subschemas.is_empty() {
            return Ok(());
        }

        let (rest, length) = match value {
            Value::Array(items) => (node.one("unevaluatedItems"), items.len()),
            Value::Object(members) => (node.one("unevaluatedProperties"), members.len()),
            _ => (None, 0),
        };
        let mut own = vec![false; if rest.is_some() { length } else { evaluated.len() }];
        self.budget.spend(own.len() / 16)?;

        self.scope.push(node.resource);
        let outcome = self.apply_subschemas(id, value, rest, &mut own);
        self.scope.pop();
        if outcome.is_ok() {
            evaluated.iter_mut().zip(own).for_each(|(flag, own)| *flag |= own);
        }
        outcome
    }

    fn test(
        &mut self,
        id: NodeId,
        value: &Value,
        evaluated: &mut [bool],
    ) -> Result<Option<Failure>, Error> {
        match self.apply(id, value, evaluated) {
            Ok(()) => Ok(None),
            Err(Stop::Invalid(failure)) => Ok(Some(failure)),
            Err(Stop::Error(error)) => Err(error),
        }
    }

    /// Applies a subschema to an item or property.
    fn descend(&mut self, id: NodeId, value: &Value) -> Outcome {
        self.level += 1;
        let outcome = self.apply(id, value, &mut []);
        self.level -= 1;
        outcome
    }

    fn require(&self, holds: bool, node: NodeId, keyword: &'static str, value: &Value) -> Outcome {
        let failure = Failure { node, keyword, value, level: self.level };
        if holds { Ok(()) } else { Err(Stop::Invalid(failure)) }
    }

    fn assert(&mut self, id: NodeId, node: &Node, value: &Value) -> Outcome {
        if let Some(fault) = &node.fault {
            return Err(Error::invalid(format!("the schema cannot check values: {fault}")).into());
        }
        self.require(node.boolean != Some(false), id, "false", value)?;
        let fits =
            node.types.is_empty() || node.types.iter().any(|allowed| has_type(value, *allowed));
        self.require(fits, id, "type", value)?;

        if let Some(assertions) = &node.assertions {
            let holds = assertions.accept(value, &mut self.budget)?;
            self.require(holds, id, "assertions", value)?;
        }
        if let (Some(pattern), Value::String(text)) = (&node.pattern, value) {
            let holds = pattern.finds(text, &mut self.budget)?;
            self.require(holds, id, "pattern", value)?;
        }
        Ok(())
    }

    /// `rest` applies to the items or properties that nothing else has evaluated.
    fn apply_subschemas(
        &mut self,
        id: NodeId,
        value: &Value,
        rest: Option<NodeId>,
        evaluated: &mut [bool],
    ) -> Outcome {
        match value {
            Value::Array(items) => self.array(id, value, items, evaluated)?,
            Value::Object(members) => self.object(id, members, evaluated)?,
            _ => {}
        }
        for (keyword, subschemas) in &self.graph.node(id).subschemas {
            self.in_place(id, keyword, subschemas, value, evaluated)?;
        }

        let Some(rest) = rest else { return Ok(()) };
        let items = value.as_array().into_iter().flatten();
        let parts = items.chain(value.as_object().into_iter().flat_map(Map::values));
        for (part, flag) in parts.zip(evaluated) {
            if !std::mem::replace(flag, true) {
                self.descend(rest, part)?;
            }
        }
        Ok(())
    }

    /// Applies a keyword whose subschemas apply to the value itself.
    fn in_place(
        &mut self,
        id: NodeId,
        keyword: &'static str,
        subschemas: &Subschemas,
        value: &Value,
        evaluated: &mut [bool],
    ) -> Outcome {
        match (keyword, subschemas) {
            (_, Subschemas::Reference { target, anchor }) => {
                let target =
                    anchor.as_ref().and_then(|name| self.outermost(name)).unwrap_or(*target);
                self.apply(target, value, evaluated)
            }
            ("allOf", Subschemas::List(schemas)) => {
                schemas.iter().try_for_each(|schema| self.apply(*schema, value, evaluated))
            }
            ("anyOf" | "oneOf", Subschemas::List(schemas)) => {
                self.choose(id, keyword, schemas, value, evaluated)
            }
            ("not", Subschemas::One(schema)) => {
                let holds = self.test(*schema, value, &mut [])?.is_some();
                self.require(holds, id, "not", value)
            }
            ("if", Subschemas::One(schema)) => {
                let is_met = self.test(*schema, value, evaluated)?.is_none();
                let branch = self.graph.node(id).one(if is_met { "then" } else { "else" });
                branch.map_or(Ok(()), |branch| self.apply(branch, value, evaluated))
            }
            ("dependentSchemas", Subschemas::Named(schemas)) => {
                self.budget.spend(schemas.len())?;
                let mut present = schemas.iter().filter(|(name, _)| value.get(name).is_some());
                present.try_for_each(|(_, schema)| self.apply(*schema, value, evaluated))
            }
            _ => Ok(()),
        }
    }

    fn outermost(&self, anchor: &str) -> Option<NodeId> {
        let anchors = &self.graph.dynamic_anchors;
        self.scope.iter().find_map(|resource| anchors.get(*resource)?.get(anchor).copied())
    }

    fn choose(
        &mut self,
        id: NodeId,
        keyword: &'static str,
        schemas: &[NodeId],
        value: &Value,
        evaluated: &mut [bool],
    ) -> Outcome {
        let is_cached = evaluated.is_empty() && (value.is_array() || value.is_object());
        let mut matches = 0_usize;
        let mut failures = Vec::new();
        for schema in schemas {
            let key = (*schema, std::ptr::from_ref(value));
            self.budget.spend(if is_cached { 4 } else { 0 })?;
            let known = if is_cached { self.alternatives.as_ref() } else { None };
            let result = match known.and_then(|known| known.get(&key)) {
                Some(result) => *result,
                None => self.test(*schema, value, evaluated)?,
            };
            if is_cached && let Some(known) = &mut self.alternatives {
                known.insert(key, result);
            }

            match result {
                None => matches += 1,
                Some(failure) => failures.push(failure),
            }
            if keyword == "anyOf" && matches > 0 && evaluated.is_empty() {
                break;
            }
        }

        if matches > 0 {
            return self.require(keyword == "anyOf" || matches == 1, id, "several", value);
        }
        match self.intended(&failures) {
            Some(failure) => Err(Stop::Invalid(failure)),
            None => self.require(false, id, keyword, value),
        }
    }

    /// The failure of the one alternative that the value resembles: it has its type and its constants.
    fn intended(&self, failures: &[Failure]) -> Option<Failure> {
        let resemblance = |failure: &Failure| {
            let node = self.graph.node(failure.node);
            let is_constant = node.value("const").or(node.value("enum")).is_some();
            match (failure.keyword, failure.level.saturating_sub(self.level)) {
                ("type" | "false", 0) => 0,
                ("assertions", 0 | 1) if is_constant => 1,
                _ => 2,
            }
        };
        let most = failures.iter().map(resemblance).max()?;
        let mut best = failures.iter().filter(|failure| resemblance(failure) == most);
        match (best.next(), best.next()) {
            (Some(only), None) => Some(*only),
            _ => None,
        }
    }

    fn object(
        &mut self,
        id: NodeId,
        members: &Map<String, Value>,
        evaluated: &mut [bool],
    ) -> Outcome {
        let node = self.graph.node(id);
        let properties = node.named("properties");
        let patterns = node.patterns();
        let additional = node.one("additionalProperties");
        let names = node.one("propertyNames");
        if properties.is_empty() && patterns.is_empty() && additional.or(names).is_none() {
            return Ok(());
        }

        for (index, (name, member)) in members.iter().enumerate() {
            self.budget.spend(1 + name.len() / 256)?;
            if let Some(names) = names {
                let holds = self.test(names, &Value::from(name.as_str()), &mut [])?.is_none();
                self.require(holds, id, "propertyNames", member)?;
            }

            let declared = properties.get(name);
            let mut is_evaluated = declared.is_some();
            if let Some(declared) = declared {
                self.descend(*declared, member)?;
            }
            for (pattern, schema) in patterns {
                if pattern.finds(name, &mut self.budget)? {
                    is_evaluated = true;
                    self.descend(*schema, member)?;
                }
            }
            if !is_evaluated && let Some(additional) = additional {
                is_evaluated = true;
                self.descend(additional, member)?;
            }
            if is_evaluated {
                mark_evaluated(evaluated, index);
            }
        }
        Ok(())
    }

    fn array(
        &mut self,
        id: NodeId,
        value: &Value,
        items: &[Value],
        evaluated: &mut [bool],
    ) -> Outcome {
        let node = self.graph.node(id);
        let is_tuple = node.get("prefixItems").is_some();
        let others = node.one(if is_tuple { "additionalItems" } else { "items" });
        let schemas = node.list("prefixItems").iter().chain(others.iter().cycle());
        for (index, (item, schema)) in items.iter().zip(schemas).enumerate() {
            self.descend(*schema, item)?;
            mark_evaluated(evaluated, index);
        }

        let Some(contained) = node.one("contains") else { return Ok(()) };
        let mut count = 0.0;
        for (index, item) in items.iter().enumerate() {
            if self.test(contained, item, &mut [])?.is_none() {
                count += 1.0;
                mark_evaluated(evaluated, index);
            }
        }
        self.require(count >= node.number("minContains").unwrap_or(1.0), id, "contains", value)?;
        let most = node.number("maxContains").unwrap_or(f64::MAX);
        self.require(count <= most, id, "maxContains", value)
    }
}

/// Sets the flag of an item or property, unless no enclosing subschema needs the flags.
fn mark_evaluated(evaluated: &mut [bool], index: usize) {
    if let Some(flag) = evaluated.get_mut(index) {
        *flag = true;
    }
}

#[cold]
fn too_deep() -> Stop {
    Stop::Error(Error::limit(format!(
        "more than {NESTING_MAX} subschemas apply within each other; a `$ref` may lead back to \
         itself"
    )))
}

fn has_type(value: &Value, expected: Type) -> bool {
    match expected {
        Type::Array => value.is_array(),
        Type::Boolean => value.is_boolean(),
        Type::Integer => value.as_f64().is_some_and(|number| number.fract() == 0.0),
        Type::Null => value.is_null(),
        Type::Number => value.is_number(),
        Type::Object => value.is_object(),
        Type::String => value.is_string(),
    }
}

/// The error with its path, if the failure is within this value.
fn explain(graph: &Graph, failure: &Failure, value: &Value) -> Option<Error> {
    if std::ptr::eq(value, failure.value) {
        return Some(cause(graph.node(failure.node), failure.keyword, value));
    }
    match value {
        Value::Array(items) => (items.iter().enumerate())
            .find_map(|(index, item)| Some(explain(graph, failure, item)?.in_item(index))),
        Value::Object(members) => (members.iter())
            .find_map(|(name, member)| Some(explain(graph, failure, member)?.in_field(name))),
        _ => None,
    }
}

fn cause(node: &Node, keyword: &str, value: &Value) -> Error {
    let found = describe(value);
    if let ("assertions", Some(assertions)) = (keyword, &node.assertions) {
        return assertions.explain(value);
    }
    Error::invalid(match (keyword, &node.pattern) {
        ("type", _) => {
            let types: Vec<_> = node.types.iter().map(|allowed| allowed.describe()).collect();
            format!("expected {}, found {found}", types.join(" or "))
        }
        ("pattern", Some(pattern)) => {
            format!("{found} does not match the pattern `{}`", excerpt(&pattern.text))
        }
        ("anyOf" | "oneOf", _) => format!("{found} matches no alternative of `{keyword}`"),
        ("several", _) => format!("{found} matches more than one alternative of `oneOf`"),
        ("not", _) => format!("{found} matches the schema in `not`"),
        ("contains", _) => "too few items match the schema in `contains`".to_owned(),
        ("maxContains", _) => "too many items match the schema in `contains`".to_owned(),
        ("propertyNames", _) => "the name does not match the schema in `propertyNames`".to_owned(),
        _ => "the schema allows no value here".to_owned(),
    })
}
