//! Loading of the subschemas in a text: their keywords, identifiers and anchors.

use std::collections::{BTreeMap, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};

use super::graph::{Graph, Node, NodeId, Subschemas};
use super::keywords::{Draft, Form, Keyword, Type};
use crate::Error;
use crate::json::{Json, Value};
use crate::limits::Budget;
use crate::typed::meaning::{Meaning, VARIABLE_DECIMAL};

/// Steps for one subschema, which bound the memory of the nodes.
const NODE_STEPS: usize = 16;

/// A schema that has a URI: a whole text, or a subschema with an `$id`.
pub(super) struct Resource<'d> {
    pub json: &'d Json,
    pub uri: String,
    pub draft: Draft,
    /// The resource that is the whole text.
    pub document: usize,
    /// The name of the reference that contains it.
    pub reference: Option<&'d str>,
    pub anchors: BTreeMap<&'d str, NodeId>,
}

pub(super) struct Loader<'d, 'b> {
    pub graph: Graph,
    /// The JSON of each node.
    pub sources: Vec<&'d Json>,
    pub resources: Vec<Resource<'d>>,
    /// Resources by URI and by the name of their reference. The first one keeps a URI.
    pub uris: HashMap<String, usize>,
    /// Nodes by the address of their JSON.
    loaded: HashMap<*const Json, NodeId>,
    pub budget: &'b mut Budget,
}

/// Resolves a URI without fragment. Names of references are often no valid URIs, and then stay as they are.
pub(super) fn join(base: &str, relative: &str) -> String {
    let base = jsonschema::uri::from_str(base);
    let joined = base.and_then(|base| jsonschema::uri::resolve_against(&base.borrow(), relative));
    joined.map_or_else(|_| relative.to_owned(), |uri| uri.as_str().to_owned())
}

fn is_schema(json: &Json) -> bool {
    matches!(json.value, Value::Object(_) | Value::Bool(_))
}

fn is_names(json: &Json) -> bool {
    json.as_array().is_some_and(|names| names.iter().all(|name| name.as_str().is_some()))
}

fn types(json: &Json) -> Option<Vec<Type>> {
    let names = json.as_array().unwrap_or(std::slice::from_ref(json));
    let mut types = Vec::new();
    for name in names {
        let named = Type::from_name(name.as_str()?)?;
        if !types.contains(&named) {
            types.push(named);
        }
    }
    (!types.is_empty()).then_some(types)
}

/// The value, or the part of it, that does not have the form.
fn misfit(form: Form, json: &Json) -> Option<&Json> {
    let number = || json.as_number().and_then(|text| text.parse::<f64>().ok());
    let fits = match (form, &json.value) {
        (Form::Schemas | Form::SchemaOrSchemas, Value::Array(items)) => {
            return items.iter().find(|item| !is_schema(item));
        }
        (
            Form::SchemasByName | Form::SchemasByPattern | Form::Dependencies,
            Value::Object(members),
        ) => {
            let fits = |member: &Json| {
                is_schema(member) || (form == Form::Dependencies && is_names(member))
            };
            return members.iter().map(|(_, member)| member).find(|member| !fits(member));
        }
        (Form::Any, _)
        | (Form::Array, Value::Array(_))
        | (Form::Flag, Value::Bool(_))
        | (Form::Number, Value::Number(_))
        | (Form::Text | Form::Pattern | Form::Reference, Value::String(_)) => true,
        (Form::Count, _) => number().is_some_and(|count| count >= 0.0 && count.fract() == 0.0),
        (Form::Factor, _) => number().is_some_and(|factor| factor > 0.0),
        (Form::Names, _) => is_names(json),
        (Form::Types, _) => types(json).is_some(),
        (Form::Schema | Form::SchemaOrSchemas, _) => is_schema(json),
        _ => false,
    };
    (!fits).then_some(json)
}

impl<'d, 'b> Loader<'d, 'b> {
    pub(super) fn new(budget: &'b mut Budget) -> Self {
        Self {
            graph: Graph { nodes: Vec::new(), dynamic_anchors: Vec::new() },
            sources: Vec::new(),
            resources: Vec::new(),
            uris: HashMap::new(),
            loaded: HashMap::new(),
            budget,
        }
    }

    /// Loads a whole text, and returns its resource. Its `$schema` replaces `draft`.
    pub(super) fn document(
        &mut self,
        json: &'d Json,
        uri: String,
        reference: Option<&'d str>,
        draft: Draft,
    ) -> Result<usize, Error> {
        let document = self.resources.len();
        let anchors = BTreeMap::new();
        self.add_resource(Resource { json, uri, draft, document, reference, anchors });
        let id = self.load(json, document)?;
        Ok(self.graph.node(id).resource)
    }

    fn add_resource(&mut self, mut resource: Resource<'d>) -> usize {
        let declared = resource.json.get("$schema").and_then(Json::as_str);
        resource.draft = declared.and_then(Draft::from_uri).unwrap_or(resource.draft);
        let index = self.resources.len();
        self.uris.entry(resource.uri.clone()).or_insert(index);
        self.resources.push(resource);
        self.graph.dynamic_anchors.push(BTreeMap::new());
        index
    }

    /// Registers the `$id` and the anchors of a node, and returns its resource and draft.
    fn identify(
        &mut self,
        json: &'d Json,
        id: NodeId,
        outer: usize,
    ) -> Result<(usize, Draft), Error> {
        let Some(parent) = self.resources.get(outer) else { return Ok((outer, Draft::V7)) };
        let text = |keyword| json.get(keyword).and_then(Json::as_str);
        let identifier = text(if parent.draft == Draft::V4 { "id" } else { "$id" }).unwrap_or("");
        let (uri, fragment) = identifier.split_once('#').unwrap_or((identifier, ""));
        let mut index = outer;
        if !uri.is_empty() {
            self.budget.spend(NODE_STEPS + (parent.uri.len() + uri.len()) / 8)?;
            let uri = join(&parent.uri, uri);
            let anchors = BTreeMap::new();
            index = self.add_resource(Resource { json, uri, anchors, ..*parent });
        }

        let Some(resource) = self.resources.get_mut(index) else { return Ok((index, Draft::V7)) };
        let dynamic = text("$dynamicAnchor");
        for anchor in [Some(fragment), text("$anchor"), dynamic].into_iter().flatten() {
            resource.anchors.entry(anchor).or_insert(id);
        }

        let is_recursive = json.get("$recursiveAnchor").and_then(Json::as_bool) == Some(true);
        if let Some(name) = dynamic.or(is_recursive.then_some(""))
            && let Some(anchors) = self.graph.dynamic_anchors.get_mut(index)
        {
            anchors.entry(name.to_owned()).or_insert(id);
        }
        Ok((index, resource.draft))
    }

    /// Loads a subschema and those in it, unless it is loaded. Invalid keywords become the fault of their node.
    pub(super) fn load(&mut self, json: &'d Json, outer: usize) -> Result<NodeId, Error> {
        let id = self.graph.nodes.len();
        let known = *self.loaded.entry(json).or_insert(id);
        if known != id {
            return Ok(known);
        }

        let members = json.as_object().unwrap_or_default();
        self.budget.spend(NODE_STEPS + members.len())?;
        let (resource, draft) = self.identify(json, id, outer)?;
        // The placeholder reserves the ID while the subschemas are loaded.
        self.graph.nodes.push(Node::default());
        self.sources.push(json);

        let mut node = Box::new(Node { boolean: json.as_bool(), ..Node::new(draft, resource) });
        if !is_schema(json) {
            let cause = format!("a schema is an object, true or false, not {}", json.describe());
            node.fault = Some(Error::invalid(cause).at_line(json.line));
        }

        node.meaning = Meaning::of_json_schema(json);
        node.is_variable_decimal =
            json.get("title").and_then(Json::as_str) == Some(VARIABLE_DECIMAL);
        let properties = json.get("properties").and_then(Json::as_object).unwrap_or_default();
        node.properties = properties.iter().map(|(name, _)| name.clone()).collect();

        let is_only_reference = !draft.is_modern() && json.get("$ref").is_some();
        for (name, value) in members {
            if name == "definitions" || name == "$defs" {
                for (_, definition) in value.as_object().unwrap_or_default() {
                    self.load(definition, resource)?;
                }
            } else if let Some(keyword) = Keyword::find(name, draft)
                && (!is_only_reference || name == "$ref" || name == "default")
            {
                self.keyword(&mut node, keyword, value)?;
            }
        }

        self.finish(id, node, json);
        Ok(id)
    }

    fn keyword(&mut self, node: &mut Node, keyword: &Keyword, json: &'d Json) -> Result<(), Error> {
        let name = keyword.name;
        let resource = node.resource;
        if let Some(wrong) = misfit(keyword.form, json) {
            let form = keyword.form.describe();
            let found = wrong.describe();
            let cause = format!("`{name}` must be {form}; found {found}");
            node.fault.get_or_insert_with(|| Error::invalid(cause).at_line(wrong.line));
            return Ok(());
        }
        if let Some(family) = keyword.family
            && !node.families.contains(&family)
        {
            node.families.push(family);
        }

        let (name, subschemas) = match (keyword.form, &json.value) {
            (Form::Schemas | Form::SchemaOrSchemas, Value::Array(items)) => {
                let mut ids = Vec::new();
                for item in items {
                    ids.push(self.load(item, resource)?);
                }
                (if name == "items" { "prefixItems" } else { name }, Subschemas::List(ids))
            }
            (Form::Schema | Form::SchemaOrSchemas, _) => {
                (name, Subschemas::One(self.load(json, resource)?))
            }
            (
                Form::SchemasByName | Form::SchemasByPattern | Form::Dependencies,
                Value::Object(members),
            ) => {
                let mut ids = BTreeMap::new();
                for (key, member) in members.iter().filter(|(_, member)| is_schema(member)) {
                    ids.insert(key.clone(), self.load(member, resource)?);
                }
                if keyword.form == Form::Dependencies {
                    return self.dependencies(node, members, ids);
                }
                (name, Subschemas::Named(ids))
            }
            _ => return self.value(node, name, json.clone()),
        };
        node.subschemas.push((name, subschemas));
        Ok(())
    }

    fn dependencies(
        &mut self,
        node: &mut Node,
        members: &[(String, Json)],
        schemas: BTreeMap<String, NodeId>,
    ) -> Result<(), Error> {
        if !schemas.is_empty() {
            node.subschemas.push(("dependentSchemas", Subschemas::Named(schemas)));
        }
        let has_names = |json: &Json| json.as_array().is_some_and(|names| !names.is_empty());
        let lists: Vec<_> =
            members.iter().filter(|(_, member)| has_names(member)).cloned().collect();
        if lists.is_empty() {
            return Ok(());
        }
        self.value(node, "dependentRequired", Value::Object(lists).into())
    }

    fn value(&mut self, node: &mut Node, name: &'static str, mut json: Json) -> Result<(), Error> {
        self.budget.spend(json.to_string().len() / 8)?;
        json.sort_keys();
        if name == "type" {
            node.types = types(&json).unwrap_or_default();
        }
        node.values.push((name, json));
        Ok(())
    }

    fn finish(&mut self, id: NodeId, mut node: Box<Node>, json: &Json) {
        if json.get("prefixItems").is_some() && node.is_modern {
            for (name, _) in node.subschemas.iter_mut().filter(|(name, _)| *name == "items") {
                *name = "additionalItems";
            }
        }

        node.values.sort_by_key(|(name, _)| *name);
        node.subschemas.sort_by_key(|(name, _)| *name);
        node.fingerprint = self.fingerprint(&node, json);
        node.values.retain(|(name, _)| !matches!(*name, "title" | "description"));
        if let Some(place) = self.graph.nodes.get_mut(id) {
            *place = *node;
        }
    }

    fn fingerprint(&self, node: &Node, json: &Json) -> u64 {
        let mut hasher = DefaultHasher::new();
        // Unknown keywords distinguish alternatives too, such as the `connect.index` of Kafka Connect.
        let members = json.as_object().unwrap_or_default().iter();
        let scalars = members
            .filter_map(|(name, member)| Some((name, member.as_str().or(member.as_number())?)));
        (node.boolean, scalars.collect::<BTreeMap<_, _>>()).hash(&mut hasher);

        for (name, value) in &node.values {
            (name, value.to_string()).hash(&mut hasher);
        }
        for (name, subschemas) in &node.subschemas {
            name.hash(&mut hasher);
            if let Subschemas::Named(ids) = subschemas {
                ids.keys().for_each(|key| key.hash(&mut hasher));
            }
            for id in subschemas.ids() {
                self.graph.node(id).fingerprint.hash(&mut hasher);
            }
        }
        hasher.finish()
    }
}
