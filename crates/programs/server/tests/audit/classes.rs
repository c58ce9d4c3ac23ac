//! Comparison of `requests.txt` with the tables of APIs and routes.

use std::collections::BTreeSet;

use chronik_protocol::api::ApiKey;
use regex::Regex;

use crate::console::Browser;

const CLASSES: &str = include_str!("requests.txt");

/// The routes in the source of a router, which cannot list them itself.
fn routes(router: &str, source: &str) -> Vec<String> {
    let method = Regex::new(r"\b(any|delete|on|patch|post|put)(?:_service)?\(").unwrap();
    let mut routes = Vec::new();
    for call in source.split(".route(").skip(1) {
        let call = call.split(';').next().unwrap();
        let path = call.split('"').nth(1).unwrap();
        for found in method.captures_iter(call) {
            routes.push(format!("{router} {} {path}", found[1].to_uppercase()));
        }
    }
    routes
}

fn served_requests() -> BTreeSet<String> {
    let mut served: BTreeSet<_> =
        ApiKey::ALL.iter().map(|api| format!("api {}", api.name())).collect();
    served.extend(routes("admin", include_str!("../../src/http.rs")));
    served.extend(routes("tables", include_str!("../../src/iceberg.rs")));
    served.extend(routes("console", include_str!("../../../../tools/console/src/api.rs")));

    let route = Regex::new(r"\bRoute::(\w+)").unwrap();
    let registry =
        route.captures_iter(include_str!("../../../../decisions/registry/src/request/route.rs"));
    served.extend(registry.map(|found| format!("registry {}", &found[1])));

    let description =
        Browser::start("audit-routes", &["schema.registry.listener="]).get("/openapi.json");
    for (path, operations) in description["paths"].as_object().unwrap() {
        let methods = operations.as_object().unwrap().keys().filter(|method| *method != "get");
        served.extend(methods.map(|method| format!("console {} {path}", method.to_uppercase())));
    }
    served
}

#[test]
fn each_api_and_route_has_one_class() {
    let mut unclassified = served_requests();
    for line in CLASSES.lines().filter(|line| line.starts_with(char::is_alphabetic)) {
        let request = line.split(" -> ").next().unwrap();
        assert!(unclassified.remove(request), "{request} does not exist, or is listed twice");
    }
    assert!(
        unclassified.is_empty(),
        "add these to crates/programs/server/tests/audit/requests.txt, and record their changes: {unclassified:#?}"
    );
}

#[test]
fn each_change_of_the_console_sends_a_recorded_request() {
    let recorded = CLASSES.split("\n\n").find(|class| class.starts_with("[recorded]")).unwrap();
    for route in recorded.lines().filter(|line| line.starts_with("console ")) {
        let sent = route.split(" -> ").nth(1);
        assert!(recorded.lines().any(|line| Some(line) == sent), "{route}");
    }
}
