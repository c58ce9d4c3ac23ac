//! Contexts, and the prefixes of lists.

use super::*;

#[test]
fn each_context_has_its_own_ids_and_references() {
    let mut r = Registry::new();
    r.register("base", avro(&["a"]));
    assert_eq!(r.send("POST /contexts/.eu/subjects/base/versions", avro(&["b"]))["id"], 1);
    assert_eq!(r.register(":.eu:s", referring("B", "R", "base", 1)), (1, 2));
    assert_eq!(r.register(":.:t", referring("B", "R", ":.eu:base", 1)), (1, 2));
    assert_eq!(r.ok("GET /subjects/:.eu:base/versions/1/referencedby"), json!([2, 2]));
    assert_eq!(r.ok("GET /contexts/./schemas/ids/1")["subject"], "base");
    for line in
        ["contexts/eu/schemas/ids/1", "schemas/ids/1?subject=:.eu:", "schemas/ids/1?subject=:.eu"]
    {
        assert_eq!(r.ok(&format!("GET /{line}"))["subject"], ":.eu:base");
    }
    let read = r.ok("GET /subjects/:.eu:s/versions/1?referenceFormat=qualified&format=resolved");
    assert_eq!(read["references"][0]["subject"], ":.eu:base");
    assert!(read["schema"].as_str().unwrap().contains(r#""name":"b""#));
    r.send("PUT /contexts/eu/config", json!({"compatibility": "NONE"}));
    assert_eq!(r.ok("GET /config/:.eu:")["compatibilityLevel"], "NONE");
}

#[test]
fn a_subject_without_a_context_is_also_searched_in_the_others() {
    let mut r = Registry::new();
    r.register("other", avro(&["a"]));
    r.register(":.eu:s", avro(&["b"]));
    assert_eq!(r.ok("GET /schemas/ids/1?subject=s")["subject"], ":.eu:s");
    assert_eq!(r.ok("GET /subjects/s/versions/latest")["subject"], ":.eu:s");
    assert_eq!(r.send("POST /subjects/s", avro(&["b"]))["subject"], ":.eu:s");
    r.fails("GET /subjects/:.us:s/versions/latest", 40401);
    r.fails("GET /schemas/ids/1?subject=:.us:s", 40403);
}

#[test]
fn lists_select_by_prefix_and_page() {
    let mut r = Registry::new();
    for subject in ["b", "ab", "a", "1", ":.eu:a", ":.eu:b", ":.e:a"] {
        r.register(subject, avro(&[]));
    }
    for (target, subjects) in [
        ("/subjects", json!(["1", ":.e:a", ":.eu:a", ":.eu:b", "a", "ab", "b"])),
        ("/subjects?offset=4&limit=2", json!(["a", "ab"])),
        ("/subjects?subjectPrefix=&limit=-1", json!(["1", "a", "ab", "b"])),
        ("/subjects?subjectPrefix=a", json!(["a", "ab"])),
        ("/subjects?subjectPrefix=:*:a", json!([":.e:a", ":.eu:a", "a", "ab"])),
        ("/subjects?subjectPrefix=%3A.e%3A", json!([":.e:a"])),
        ("/contexts/eu/subjects/", json!([":.eu:a", ":.eu:b"])),
        ("/contexts", json!([".", ".e", ".eu"])),
        ("/contexts?contextPrefix=.eu", json!([".eu"])),
    ] {
        assert_eq!(r.ok(&format!("GET {target}")), subjects, "{target}");
    }
    assert_eq!(r.ok("GET /schemas").as_array().unwrap().len(), 4);
    assert_eq!(r.ok("GET /schemas?subjectPrefix=:*:&offset=1").as_array().unwrap().len(), 6);
    r.fails("DELETE /contexts/.e", 42211);
    r.purge(":.e:a");
    assert_eq!(r.ok("GET /contexts"), json!([".", ".e", ".eu"]));
    assert_eq!(r.call("DELETE /contexts/:.e:", Value::Null).response.status, 204);
    assert_eq!(r.ok("GET /contexts"), json!([".", ".eu"]));
}
