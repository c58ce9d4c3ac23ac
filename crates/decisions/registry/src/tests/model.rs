//! Random requests at several nodes with lagging images, restarts and compaction, against a model of
//! what the responses have acknowledged.

use std::collections::{BTreeMap, HashSet};

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use super::records::{old_key, value};
use super::*;
use crate::subject::context_of;

const SEEDS: u64 = 25;
const STEPS: usize = 200;
const SUBJECTS: [&str; 5] = ["a", "b", "c", ":.eu:a", ":.eu:b"];

#[derive(Default)]
struct Node {
    image: SchemaImage,
    /// The offset of the next record.
    position: usize,
}

struct Cluster {
    rng: SmallRng,
    /// It has the whole log and its image.
    registry: Registry,
    /// The offsets that compaction has removed.
    removed: HashSet<usize>,
    /// The offsets at which a batch ends.
    ends: Vec<usize>,
    nodes: [Node; 3],
    /// The ID of each acknowledged version, and whether it is deleted.
    versions: BTreeMap<(String, i64), (i64, bool)>,
    /// The GUID of each ID that was ever acknowledged.
    guids: BTreeMap<(String, i64), Value>,
}

impl Cluster {
    fn new(seed: u64) -> Self {
        let mut registry = Registry::new();
        registry.copy(&old_key("a", 1), &value(1, &[]));
        registry.copy(r#"{"keytype":"CONFIG","subject":null}"#, r#"{"compatibilityLevel":"NONE"}"#);
        let guid = registry.ok("GET /schemas/ids/1")["guid"].take();
        Self {
            rng: SmallRng::seed_from_u64(seed),
            ends: vec![registry.log.len()],
            registry,
            removed: HashSet::new(),
            nodes: Default::default(),
            versions: [(("a".to_owned(), 1), (1, false))].into(),
            guids: [((String::new(), 1), guid)].into(),
        }
    }

    fn read(&mut self, node: usize, end: usize) {
        let node = &mut self.nodes[node];
        for offset in (node.position..end).filter(|offset| !self.removed.contains(offset)) {
            let record = &self.registry.log[offset];
            node.image.replay(NOW, Some(&record.key), record.value.as_deref());
        }
        node.position = node.position.max(end);
    }

    /// Removes replaced records, and the tombstones that all nodes have read.
    fn compact(&mut self) {
        let log = &self.registry.log;
        let read = self.nodes.iter().map(|node| node.position).min().unwrap();
        let mut keys = HashSet::new();
        for (offset, record) in log.iter().enumerate().rev() {
            if !keys.insert(&record.key) || (record.value.is_none() && offset < read) {
                self.removed.insert(offset);
            }
        }
    }

    fn random_request(&mut self, subject: &str) -> (String, Value) {
        let rng = &mut self.rng;
        let version = rng.random_range(1..=4);
        let fields = ["a", "b?", "c?"].into_iter().filter(|_| rng.random()).collect::<Vec<_>>();
        let permanent = rng.random_bool(0.5);
        let mode = *["IMPORT", "READWRITE", "READWRITE", "READWRITE"].choose(rng).unwrap();
        let path = format!("/subjects/{subject}");
        match rng.random_range(0..20) {
            0..6 => (format!("POST {path}/versions"), avro(&fields)),
            6 => (format!("POST {path}/versions"), referring("B", "R", "b", version)),
            7..9 => {
                let place = json!({"id": rng.random_range(1..=12), "version": version});
                (format!("POST {path}/versions"), with(avro(&fields), place))
            }
            9..13 => {
                (format!("DELETE {path}/versions/{version}?permanent={permanent}"), Value::Null)
            }
            13..17 => (format!("DELETE {path}?permanent={permanent}"), Value::Null),
            17 => (format!("PUT /mode/{subject}?force=true"), json!({"mode": mode})),
            18 => ("DELETE /contexts/eu".to_owned(), Value::Null),
            _ if permanent => ("DELETE /config".to_owned(), Value::Null),
            _ => ("PUT /config".to_owned(), json!({"compatibility": "NONE"})),
        }
    }

    /// Decides on the node's image, and again after catching up unless the append succeeds.
    fn write(&mut self, node: usize) {
        let subject = *SUBJECTS.choose(&mut self.rng).unwrap();
        let (line, body) = self.random_request(subject);
        let mut decision = self.registry.decide(&self.nodes[node].image, &line, &body);
        let end = self.registry.log.len();
        if self.nodes[node].position < end {
            self.read(node, end);
            decision = self.registry.decide(&self.nodes[node].image, &line, &body);
        }
        assert!(self.nodes[node].image == self.registry.image, "node {node} has another image");
        decision.records.into_iter().for_each(|record| self.registry.append(record));
        self.ends.push(self.registry.log.len());
        if decision.response.status == 200 && line.contains("/subjects/") {
            let response = serde_json::from_str(&decision.response.body).unwrap();
            self.acknowledge(subject, &line, body.get("id").is_some(), &response);
        }
    }

    fn acknowledge(&mut self, subject: &str, line: &str, has_id: bool, response: &Value) {
        if line.starts_with("DELETE") {
            for number in response.as_array().map_or(std::slice::from_ref(response), |it| it) {
                let place = (subject.to_owned(), number.as_i64().unwrap());
                let (id, is_deleted) = self.versions.remove(&place).unwrap();
                assert_eq!(is_deleted, line.ends_with("true"));
                self.versions.extend((!is_deleted).then_some((place, (id, true))));
            }
            return;
        }
        let number = response["version"].as_i64().unwrap();
        let id = response["id"].as_i64().unwrap();
        let context = context_of(subject);
        let is_used =
            self.versions.iter().any(|(at, it)| context_of(&at.0) == context && it.0 == id);
        let earlier = self.guids.insert((context.to_owned(), id), response["guid"].clone());
        // Only an import may give a removed ID another text.
        let may_differ = has_id && !is_used;
        assert!(
            may_differ || earlier.is_none_or(|it| it == response["guid"]),
            "ID {id} has two texts"
        );
        let earlier = self.versions.insert((subject.to_owned(), number), (id, false));
        assert!(earlier.is_none_or(|it| it.0 == id), "version {number} has two IDs");
        // The new version can replace deleted ones with its ID.
        let image = &self.registry.image;
        self.versions.retain(|(name, number), state| {
            (name.as_str(), *state) != (subject, (id, true))
                || image.version(name, *number as i32).is_some()
        });
    }

    fn check_versions(&mut self) {
        let listed = self.registry.ok("GET /schemas?subjectPrefix=:*:&deleted=true");
        let listed = listed.as_array().unwrap().iter().map(|it| {
            let place =
                (it["subject"].as_str().unwrap().to_owned(), it["version"].as_i64().unwrap());
            (place, (it["id"].as_i64().unwrap(), it["deleted"] == true))
        });
        assert_eq!(listed.collect::<BTreeMap<_, _>>(), self.versions);
        let live = || self.versions.iter().filter(|(_, state)| !state.1);
        let subjects: HashSet<_> = live().map(|(place, _)| &place.0).collect();
        let ids: HashSet<_> =
            self.versions.iter().map(|(at, it)| (context_of(&at.0), it.0)).collect();
        let counts = self.registry.image.counts();
        assert_eq!(
            (counts.subjects, counts.versions, counts.deleted_versions, counts.schemas),
            (subjects.len(), live().count(), self.versions.len() - live().count(), ids.len())
        );
    }

    fn step(&mut self) {
        let node = self.rng.random_range(0..self.nodes.len());
        let end = *self.ends.choose(&mut self.rng).unwrap();
        match self.rng.random_range(0..40) {
            0 => self.nodes[node] = Node::default(),
            1..4 => self.compact(),
            4..8 => self.read(node, end),
            8 => {
                let (prefix, rest) = self.registry.log.split_at(end);
                let image = replayed(compacted(prefix).iter().chain(rest));
                assert!(image == self.registry.image, "compaction up to {end} changes the image");
            }
            9..12 => self.check_versions(),
            // The last node is seldom asked, so that compaction overtakes it.
            12 => self.write(node),
            _ => self.write(node % 2),
        }
    }
}

#[test]
pub(super) fn ids_and_versions_survive_lag_and_compaction() {
    for seed in 0..SEEDS {
        println!("seed {seed}");
        let mut cluster = Cluster::new(seed);
        (0..STEPS).for_each(|_| cluster.step());
        cluster.check_versions();
    }
}
