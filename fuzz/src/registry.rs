//! Targets of the schema registry. An input has one record or request on each line, with a tab
//! before its value or body.

use std::collections::HashSet;

use chronik_registry::{
    ALL_RIGHTS, Decision, Environment, Error, Limits, Record, Request, SchemaCache, SchemaImage,
    decide,
};

const RECORDS: &str = r#"{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}|{"id":1,"schema":"\"int\"","deleted":true}
{"keytype":"SCHEMA","seq":1,"subject":":.c:b","version":2}|{"id":2,"references":[{"name":"n","subject":":.:a","version":1}],"metadata":{"properties":{"k":"v"}},"schema":"\"int\""}
{"keytype":"SCHEMA","subject":"b","version":1}|{"id":1,"md5":"AAECAwQFBgcICQoLDA0ODw==","schema":"\"long\""}
{"keytype":"DELETE_SUBJECT","subject":"b"}|{"version":1}
{"keytype":"CLEAR_SUBJECT","subject":"a"}|{}
{"keytype":"CONFIG","subject":"__highest_id"}|{"highestId":3}
{"keytype":"CONFIG","subject":null}|{"compatibilityLevel":"FULL","alias":"a"}
{"keytype":"MODE","subject":"b"}|{"mode":"IMPORT"}
{"keytype":"CONTEXT","context":".c"}|{}
{"keytype":"ASSOC","resourceName":"r","subject":"b"}|{"guid":"g"}
{"keytype":"SCHEMA","subject":"b","version":1}"#;

const REQUESTS: [&str; 3] = [
    r#"POST /subjects/a/versions?normalize=true|{"schema":"{\"type\":\"fixed\",\"name\":\"F\",\"size\":1}"}
POST /contexts/c/subjects/b%2F/versions|{"schema":"[\"F\"]","references":[{"name":"F","subject":":.:a","version":-1}]}
GET /schemas/ids/1?subject=:.c:&format=resolved
DELETE /subjects/:.c:b%2F
DELETE /subjects/:.c:b%2F/versions/1?permanent=true
DELETE /contexts/c"#,
    r#"PUT /config/a|{"compatibility":"FULL","compatibilityGroup":"g","defaultRuleSet":{"domainRules":[{"name":"r","type":"T"}]}}
POST /subjects/a/versions|{"schema":"\"int\"","version":-1,"metadata":{"properties":{"g":1}}}
POST /compatibility/subjects/a/versions/latest?verbose=true|{"schema":"\"long\""}
GET /schemas?subjectPrefix=:*:&aliases=true&latestOnly=true&limit=2"#,
    r#"PUT /mode?force=true|{"mode":"IMPORT"}
POST /subjects/a/versions|{"schema":"{}","schemaType":"JSON","id":7,"version":2}
POST /subjects/a?deleted=true|{"schema":"{ }","schemaType":"JSON"}
DELETE /mode?recursive=true"#,
];

pub(crate) fn samples(name: &str) -> Vec<Vec<u8>> {
    let texts = if name == "registry_records" { &[RECORDS][..] } else { &REQUESTS };
    texts.iter().map(|text| text.replace('|', "\t").into_bytes()).collect()
}

fn lines(data: &[u8]) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> {
    data.split(|byte| *byte == b'\n').map(|line| {
        let mut parts = line.splitn(2, |byte| *byte == b'\t');
        (parts.next().unwrap_or_default(), parts.next())
    })
}

fn call(image: &SchemaImage, cache: &SchemaCache, line: &str, body: &[u8]) -> Option<Decision> {
    let (method, target) = line.split_once(' ')?;
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let check = |error: &Error| assert!((400..500).contains(&error.status()), "{error}");
    let request = Request::parse(method, path, query, body).inspect_err(check).ok()?;
    let environment = Environment {
        rights: ALL_RIGHTS,
        cache,
        read_only: None,
        is_current: true,
        limits: Limits::default(),
        cluster_id: "",
    };
    let decision = decide(image, &request, &environment);
    let status = decision.response.status;
    assert!(status < 500 && (decision.records.is_empty() || (status < 300 && request.is_write())));
    Some(decision)
}

/// Records of `_schemas`. Their image serves requests, and tombstones of their keys leave nothing.
pub fn registry_records(data: &[u8]) {
    let mut image = SchemaImage::default();
    let cache = SchemaCache::default();
    lines(data).for_each(|(key, value)| image.replay(0, Some(key), value));
    drop(image.check_adoption());
    for line in [
        "GET /schemas?subjectPrefix=:*:&deleted=true&aliases=true",
        "GET /schemas/ids/2?subject=b&format=resolved",
        "POST /subjects/b/versions",
        "DELETE /subjects/b",
    ] {
        call(&image, &cache, line, br#"{"schema":"\"null\""}"#);
    }
    lines(data).for_each(|(key, _)| image.replay(0, Some(key), None));
    assert_eq!(image.counts(), chronik_registry::Counts::default());
}

/// Requests of the REST API. Their records can be read, and give the same image after compaction.
pub fn registry_requests(data: &[u8]) {
    let mut image = SchemaImage::default();
    let cache = SchemaCache::default();
    let mut log: Vec<Record> = Vec::new();
    for (line, body) in lines(data) {
        let decision =
            call(&image, &cache, &String::from_utf8_lossy(line), body.unwrap_or_default());
        for record in decision.into_iter().flat_map(|decision| decision.records) {
            image.replay(0, Some(&record.key), record.value.as_deref());
            log.push(record);
        }
    }
    assert_eq!((image.counts().malformed_records, image.counts().second_texts), (0, 0));
    let mut keys = HashSet::new();
    let last: Vec<_> = log.iter().rev().filter(|record| keys.insert(&record.key)).collect();
    let mut compacted = SchemaImage::default();
    for record in last.into_iter().rev().filter(|record| record.value.is_some()) {
        compacted.replay(0, Some(&record.key), record.value.as_deref());
    }
    assert_eq!(compacted, image);
}
