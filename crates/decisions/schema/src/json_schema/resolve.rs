//! Resolution of `$ref` within a schema, its references and the meta-schemas. No URI is ever opened.
//!
//! Only subschemas that the root can reach are resolved and checked, as in Confluent's registry.

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::LazyLock;

use percent_encoding::percent_decode_str;

use super::assertions::Compiler;
use super::graph::{Graph, NodeId, Subschemas};
use super::keywords::{Draft, standard_path};
use super::load::{Loader, join};
use crate::error::excerpt;
use crate::json::{self, Comments, Json};
use crate::limits::Budget;
use crate::{Checks, Error, ErrorKind};

/// The URI of a schema without `$id`.
const DEFAULT_URI: &str = "schema://registry/";
const REFERENCE_KEYWORDS: [&str; 3] = ["$ref", "$dynamicRef", "$recursiveRef"];

/// The meta-schemas that the library contains, by URI.
static META_SCHEMAS: LazyLock<Vec<(String, Json)>> = LazyLock::new(|| {
    let old =
        ["04", "06", "07"].map(|draft| format!("http://json-schema.org/draft-{draft}/schema"));
    let parts = "schema meta/core meta/applicator meta/unevaluated meta/validation meta/meta-data \
                 meta/format meta/format-annotation meta/format-assertion meta/content";
    let new = ["2019-09", "2020-12"].into_iter().flat_map(|draft| {
        parts.split(' ').map(move |part| format!("https://json-schema.org/draft/{draft}/{part}"))
    });
    // A registry without a retriever resolves only what is built in.
    let read = |uri: String| {
        let user = serde_json::json!({ "$ref": uri });
        let registry = jsonschema::Registry::new().add(DEFAULT_URI, &user).ok()?.prepare().ok()?;
        let resolver = registry.resolver(jsonschema::uri::from_str(DEFAULT_URI).ok()?);
        let text = resolver.lookup(&uri).ok()?.contents().to_string();
        Some((uri, json::parse(&text, Comments::Rejected).ok()?))
    };
    old.into_iter().chain(new).filter_map(read).collect()
});

/// The graph of a schema with the named texts of its references.
pub(super) fn graph(
    root: &Json,
    references: &[(&str, Json)],
    checks: Checks,
    budget: &mut Budget,
) -> Result<Graph, Error> {
    let mut loader = Loader::new(budget);
    let own = loader.document(root, DEFAULT_URI.to_owned(), None, Draft::V7)?;
    let own = loader.resources.get(own).map(|own| (own.uri.clone(), own.draft));
    let (base, draft) = own.unwrap_or((String::new(), Draft::V7));

    for (name, json) in references {
        loader.budget.spend(base.len() / 8)?;
        let plain = name.trim_end_matches('#');
        let resource = loader.document(json, join(&base, plain), Some(*name), draft)?;
        loader.uris.entry(plain.to_owned()).or_insert(resource);
    }

    let mut resolver = Resolver { loader, compiler: Compiler::new(), members: HashMap::new() };
    let mut queue = VecDeque::from([0]);
    let mut reached = HashSet::from([0]);
    let mut entered = HashSet::new();
    while let Some(id) = queue.pop_front() {
        resolver.complete(id)?;
        let graph = &resolver.loader.graph;
        let node = graph.node(id);
        if let Some(fault) = &node.fault
            && (checks == Checks::New || (id == 0 && root.as_object().is_none()))
        {
            return Err(fault.clone());
        }

        let mut next: Vec<_> = node.subschemas.iter().flat_map(|(_, all)| all.ids()).collect();
        // A dynamic reference can lead to any dynamic anchor of a resource that is reached.
        if entered.insert(node.resource)
            && let Some(anchors) = graph.dynamic_anchors.get(node.resource)
        {
            next.extend(anchors.values());
        }
        queue.extend(next.into_iter().filter(|id| reached.insert(*id)));
    }
    Ok(resolver.loader.graph)
}

struct Resolver<'d, 'b> {
    loader: Loader<'d, 'b>,
    compiler: Compiler,
    /// The members of the objects that pointers have passed.
    members: HashMap<*const Json, HashMap<&'d str, &'d Json>>,
}

impl<'d> Resolver<'d, '_> {
    /// Resolves the references of a node and compiles its assertions. A failure becomes its fault.
    fn complete(&mut self, id: NodeId) -> Result<(), Error> {
        let mut faults = Vec::new();
        for keyword in REFERENCE_KEYWORDS {
            let node = self.loader.graph.node(id);
            let Some(json) = node.value(keyword).cloned() else { continue };
            match self.reference(node.resource, keyword, json.as_str().unwrap_or_default()) {
                Ok(reference) => {
                    if let Some(node) = self.loader.graph.nodes.get_mut(id) {
                        node.subschemas.push((keyword, reference));
                    }
                }
                Err(error) if error.kind() == ErrorKind::Limit => return Err(error),
                Err(error) => faults.push(error.at_line(json.line)),
            }
        }

        let Loader { graph, sources, resources, .. } = &mut self.loader;
        let (Some(node), Some(source)) = (graph.nodes.get_mut(id), sources.get(id)) else {
            return Ok(());
        };

        let mut pattern = |text: &str, json: Option<&Json>| {
            let at_line = |error: Error| error.at_line(json.map_or(0, |json| json.line));
            self.compiler.pattern(text).map_err(|error| faults.push(at_line(error))).ok()
        };
        node.pattern = node.value("pattern").and_then(|json| pattern(json.as_str()?, Some(json)));
        for (name, subschemas) in &mut node.subschemas {
            if let ("patternProperties", Subschemas::Named(ids)) = (*name, &*subschemas) {
                let compiled = ids.iter().filter_map(|(text, id)| {
                    Some((pattern(text, sources.get(*id).copied())?, *id))
                });
                *subschemas = Subschemas::Patterns(compiled.collect());
            }
        }

        match self.compiler.assertions(node) {
            Ok(assertions) => node.assertions = assertions,
            Err(error) => faults.push(error.at_line(source.line)),
        }

        let reference = resources.get(node.resource).and_then(|resource| resource.reference);
        node.fault = node.fault.take().or(faults.into_iter().next()).map(|fault| match reference {
            Some(name) => fault.in_reference(name),
            None => fault,
        });
        Ok(())
    }

    fn reference(&mut self, from: usize, keyword: &str, text: &str) -> Result<Subschemas, Error> {
        let (uri, fragment) = text.split_once('#').unwrap_or((text, ""));
        let fragment = percent_decode_str(fragment).decode_utf8_lossy().into_owned();
        let resource = if uri.is_empty() { Some(from) } else { self.resource(from, uri)? };
        let Some(resource) = resource else {
            return Err(Error::invalid(format!(
                "`{keyword}` names `{0}`, which is not among the references. URLs and files are \
                 never read: register that schema, and add a reference with the name `{0}`",
                excerpt(uri)
            )));
        };

        // Generators give an `$id` to every subschema, and still count pointers from the root.
        let document = self.loader.resources.get(resource).map_or(resource, |own| own.document);
        let target = match self.locate(resource, &fragment)? {
            None => self.locate(document, &fragment)?,
            found => found,
        };
        let target = target.ok_or_else(|| {
            Error::invalid(format!("`{keyword}` names `{}`, which does not exist", excerpt(text)))
        })?;

        let graph = &self.loader.graph;
        let anchors = graph.dynamic_anchors.get(graph.node(target).resource);
        let is_dynamic =
            keyword != "$ref" && anchors.is_some_and(|all| all.contains_key(&fragment));
        Ok(Subschemas::Reference { target, anchor: is_dynamic.then_some(fragment) })
    }

    fn resource(&mut self, from: usize, uri: &str) -> Result<Option<usize>, Error> {
        let base = self.loader.resources.get(from).map_or("", |resource| &resource.uri);
        self.loader.budget.spend(8 + (base.len() + uri.len()) / 8)?;
        let absolute = join(base, uri);
        let find = |uri: &str| self.loader.uris.get(uri).copied();
        if let Some(resource) = find(&absolute).or_else(|| find(uri.trim_start_matches("./"))) {
            return Ok(Some(resource));
        }

        let Some(path) = standard_path(&absolute) else { return Ok(None) };
        let known = META_SCHEMAS.iter().find(|(uri, _)| standard_path(uri) == Some(path));
        known.map(|(_, json)| self.loader.document(json, absolute, None, Draft::V7)).transpose()
    }

    /// The node with this anchor or JSON pointer.
    fn locate(&mut self, resource: usize, fragment: &str) -> Result<Option<NodeId>, Error> {
        let Some(own) = self.loader.resources.get(resource) else { return Ok(None) };
        if !fragment.is_empty() && !fragment.starts_with('/') {
            return Ok(own.anchors.get(fragment).copied());
        }

        let mut json = own.json;
        for token in fragment.split('/').skip(1) {
            let key = token.replace("~1", "/").replace("~0", "~");
            let next = match self.member(json, &key) {
                None if key == "$defs" => self.member(json, "definitions"),
                found => found,
            };
            let Some(next) = next else { return Ok(None) };
            json = next;
        }
        self.loader.load(json, resource).map(Some)
    }

    fn member(&mut self, json: &'d Json, key: &str) -> Option<&'d Json> {
        if let Some(items) = json.as_array() {
            return items.get(key.parse::<usize>().ok()?);
        }
        let members = json.as_object()?;
        let index = || members.iter().map(|(name, member)| (name.as_str(), member)).collect();
        self.members.entry(json).or_insert_with(index).get(key).copied()
    }
}
