//! Final check of the schema registry: each log, also after a complete compaction, has the content
//! that the nodes have served.

use chronik_registry::api::SchemaBody;
use chronik_registry::{
    ALL_RIGHTS, Environment, Limits, Request, Response, SchemaCache, SchemaImage, decide,
};

use crate::checkers::Checked;
use crate::simulation::history::{History, SchemaHistory};
use crate::simulation::replicas::{LogRecord, compact};
use crate::simulation::samples::{self, CHANGING, STRICT};
use crate::simulation::trace;

/// Checks the logs that the comparison of the replicas has read.
pub fn check_schema_logs(history: &History) {
    let schemas = &mut *history.schemas.borrow_mut();
    for (node, log) in std::mem::take(&mut schemas.logs) {
        for (which, log) in [("log", log.clone()), ("compacted log", compact(log))] {
            let result = check_log(schemas, &log);
            trace::check(result.map_err(|what| format!("in the {which} of node {node}, {what}")));
        }
    }
    trace::check(strict_versions_are_compatible(schemas));
}

fn check_log(schemas: &mut SchemaHistory, log: &[LogRecord]) -> Checked {
    let mut image = SchemaImage::default();
    for record in log {
        image.replay(record.timestamp, Some(&record.key), record.value.as_deref());
    }
    for (request, served) in schemas.content.iter().flatten() {
        let stored = respond(&image, request);
        if stored != *served {
            let difference = samples::difference(&stored.body, &served.body);
            return Err(format!("the content is not that of the nodes: {difference}"));
        }
    }
    let subject = CHANGING[0];
    let token = schemas.next_token();
    let path = format!("/subjects/{}/versions", subject.name);
    let body = serde_json::to_vec(&subject.schema(token)).expect("is valid JSON");
    let response = respond(&image, &Request::parse("POST", &path, "", &body).expect("is valid"));
    let registered = serde_json::from_str::<SchemaBody>(&response.body).ok();
    let id = registered.and_then(|body| body.id);
    let id = id.ok_or_else(|| format!("a registration gets {response:?}"))?;
    match schemas.registry.versions().iter().find(|version| version.id >= id) {
        Some(version) => Err(format!("the next ID is {id}, although {version:?} has existed")),
        None => Ok(()),
    }
}

fn respond(image: &SchemaImage, request: &Request) -> Response {
    let environment = Environment {
        rights: ALL_RIGHTS,
        cache: &SchemaCache::default(),
        read_only: None,
        is_current: true,
        limits: Limits::default(),
        cluster_id: "",
    };
    decide(image, request, &environment).response
}

fn strict_versions_are_compatible(schemas: &SchemaHistory) -> Checked {
    let mut versions = schemas.registry.versions();
    versions.retain(|version| version.subject == STRICT.name);
    for version in &versions {
        let field = samples::disputed_field(version.token);
        let conflicts = |(number, kind): (u64, &str)| number == field.0 && kind != field.1;
        if let Some(other) = versions.iter().find(|it| conflicts(samples::disputed_field(it.token)))
        {
            return Err(format!("{version:?} and {other:?} are incompatible"));
        }
    }
    Ok(())
}
