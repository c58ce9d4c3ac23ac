//! Routes of the admin listener, and the parameters and JSON fields of the console's API.

use regex::Regex;
use serde_json::Value;

use super::{Entries, http};

const DESCRIPTION: &str = "/api/v1/openapi.json";

pub fn entries(port: u16) -> Entries {
    let mut entries = Entries::new();
    // A router cannot list its paths. The node reports the methods of each.
    let route = Regex::new(r#"\.route\(\s*"([^"]+)""#).unwrap();
    for (_, [path]) in
        route.captures_iter(include_str!("../../src/http.rs")).map(|found| found.extract())
    {
        let (head, _) = http(port, &format!("OPTIONS {path}"));
        let methods = head.lines().find_map(|line| line.strip_prefix("allow: ")).unwrap();
        entries.extend(methods.split(',').map(|method| format!("route {method} {path}")));
    }
    let mut get = |path| {
        let (head, body) = http(port, &format!("GET {path}"));
        assert!(head.starts_with("HTTP/1.0 200"), "{path}: {head}");
        entries.insert(format!("route GET {path}"));
        body
    };
    get("/");
    let document: Value = serde_json::from_str(&get(DESCRIPTION)).unwrap();
    let prefix = document["servers"][0]["url"].as_str().unwrap();
    let mut api = Api { document: &document, entries };
    api.add_body(&format!("route {prefix} error "), &document["components"]["responses"]["Error"]);
    for (path, operations) in members(&document["paths"]) {
        for (method, operation) in members(operations) {
            api.add_operation(
                &format!("route {} {prefix}{path}", method.to_uppercase()),
                operation,
            );
        }
    }
    api.entries
}

fn members(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

/// An OpenAPI description, and the entries that were found in it.
struct Api<'d> {
    document: &'d Value,
    entries: Entries,
}

impl Api<'_> {
    fn add_operation(&mut self, route: &str, operation: &Value) {
        self.entries.insert(route.to_owned());
        for parameter in items(&operation["parameters"]).filter(|one| one["in"] == "query") {
            let name = parameter["name"].as_str().unwrap();
            self.add_field(format!("{route} query {name}"), &parameter["schema"]);
        }
        self.add_body(&format!("{route} request "), &operation["requestBody"]);
        for (_, response) in members(&operation["responses"]) {
            self.add_body(&format!("{route} response "), response);
        }
    }

    fn add_body(&mut self, path: &str, body: &Value) {
        for (_, content) in members(&body["content"]) {
            self.add_schema(path, &content["schema"]);
        }
    }

    fn add_field(&mut self, path: String, schema: &Value) {
        self.add_schema(&path, schema);
        self.entries.insert(path);
    }

    /// Adds the fields and fixed values of a schema by their paths, so that the names of schemas can change.
    fn add_schema(&mut self, path: &str, schema: &Value) {
        if let Some(target) = schema["$ref"].as_str() {
            self.add_schema(path, self.document.pointer(target.trim_start_matches('#')).unwrap());
        }
        for part in ["allOf", "anyOf", "oneOf"].iter().flat_map(|kind| items(&schema[kind])) {
            self.add_schema(path, part);
        }
        for (name, field) in members(&schema["properties"]) {
            self.add_field(format!("{path}.{name}"), field);
        }
        for (kind, step) in [("items", "[]"), ("additionalProperties", ".*")] {
            if schema[kind].is_object() {
                self.add_schema(&format!("{path}{step}"), &schema[kind]);
            }
        }
        let values = items(&schema["enum"]).filter_map(Value::as_str);
        self.entries.extend(values.map(|value| format!("{path}={value}")));
    }
}
