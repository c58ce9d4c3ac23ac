//! A schema as it is stored under an ID, and its GUID.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::atomic::{AtomicU64, Ordering};

use chronik_schema::Format;
use chronik_schema::framing::Guid;
use md5::{Digest as _, Md5};

use crate::api::{Metadata, Reference, RuleSet, SchemaBody};
use crate::response::to_json;
use crate::subject;

/// The text of a schema with its references, metadata and rules.
#[derive(Debug, PartialEq, Eq)]
pub struct StoredSchema {
    guid: Guid,
    /// A copied topic can have other types than those of [`Format`].
    schema_type: Cow<'static, str>,
    text: Box<str>,
    /// Most schemas have none.
    extras: Option<Box<Extras>>,
    pub(crate) fingerprint: Fingerprint,
}

/// The hash of the identity of a schema, known after its first comparison. With it, a search need
/// not parse each version. It is derived from the schema, so it does not count for equality.
#[derive(Debug, Default)]
pub(crate) struct Fingerprint(AtomicU64);

impl Fingerprint {
    /// The hash of an identity. 0 stands for an unknown one.
    pub(crate) fn of(identity: &str) -> u64 {
        BuildHasherDefault::<DefaultHasher>::default().hash_one(identity).max(1)
    }

    pub(crate) fn get(&self) -> Option<u64> {
        Some(self.0.load(Ordering::Relaxed)).filter(|hash| *hash != 0)
    }

    pub(crate) fn set(&self, identity: &str) {
        self.0.store(Self::of(identity), Ordering::Relaxed);
    }
}

impl PartialEq for Fingerprint {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Fingerprint {}

#[derive(Debug, PartialEq, Eq)]
struct Extras {
    /// The context of the references that name none.
    context: Box<str>,
    references: Vec<Reference>,
    metadata: Option<Metadata>,
    rule_set: Option<RuleSet>,
}

impl StoredSchema {
    /// The schema in `body`, for this context.
    pub(crate) fn new(context: &str, body: SchemaBody) -> Self {
        let SchemaBody { schema_type, references, metadata, rule_set, schema, .. } = body;
        let schema_type = match schema_type.filter(|name| !name.is_empty()) {
            None => Format::Avro.name().into(),
            Some(name) => Format::from_name(&name).map_or(name.into(), |known| known.name().into()),
        };

        let extras = (!references.is_empty() || metadata.is_some() || rule_set.is_some())
            .then(|| Box::new(Extras { context: context.into(), references, metadata, rule_set }));
        let guid = digest(&schema, extras.as_deref());
        Self { guid, schema_type, text: schema.into(), extras, fingerprint: Fingerprint::default() }
    }

    /// The schema with the GUID of its record. Confluent stores one if it encrypts the metadata.
    pub(crate) fn with_guid(self, guid: Option<Guid>) -> Self {
        Self { guid: guid.unwrap_or(self.guid), ..self }
    }

    /// The GUID, if it does not follow from the content.
    pub(crate) fn explicit_guid(&self) -> Option<Guid> {
        (self.guid != digest(&self.text, self.extras.as_deref())).then_some(self.guid)
    }

    /// The GUID.
    #[must_use]
    pub fn guid(&self) -> Guid {
        self.guid
    }

    /// The text.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    pub(crate) fn schema_type(&self) -> &str {
        &self.schema_type
    }

    pub(crate) fn references(&self) -> &[Reference] {
        self.extras.as_ref().map_or(&[], |extras| &extras.references)
    }

    /// The subject of one of the references, with its context.
    pub(crate) fn target<'a>(&self, reference: &'a Reference) -> Cow<'a, str> {
        let context = self.extras.as_ref().map_or("", |extras| &extras.context);
        subject::qualify(context, &reference.subject)
    }

    pub(crate) fn metadata(&self) -> Option<&Metadata> {
        self.extras.as_ref()?.metadata.as_ref()
    }

    pub(crate) fn property(&self, name: &str) -> Option<&str> {
        self.metadata()?.properties.get(name).map(String::as_str)
    }

    pub(crate) fn rule_set(&self) -> Option<&RuleSet> {
        self.extras.as_ref()?.rule_set.as_ref()
    }

    /// Whether both can have one ID. The GUID alone does not tell: it omits the type, and MD5
    /// collisions can be constructed.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        self.guid == other.guid && self.has_same_text(other)
    }

    pub(crate) fn has_same_text(&self, other: &Self) -> bool {
        std::ptr::eq(self, other)
            || (self.schema_type == other.schema_type && self.text == other.text)
    }

    /// The size that counts for the limit of the registry.
    pub(crate) fn bytes(&self) -> usize {
        let Some(extras) = &self.extras else { return self.text.len() };
        self.text.len() + to_json(&(&extras.references, &extras.metadata, &extras.rule_set)).len()
    }

    /// The fields of a response that depend only on the schema.
    pub(crate) fn to_body(&self) -> SchemaBody {
        SchemaBody {
            guid: Some(self.guid.to_string()),
            schema_type: Some(self.schema_type.to_string()),
            references: self.references().to_vec(),
            metadata: self.metadata().cloned(),
            rule_set: self.rule_set().cloned(),
            schema: self.text.to_string(),
            ..SchemaBody::default()
        }
    }
}

/// The GUID. Record headers contain it, so it must be the one that other registries compute.
fn digest(text: &str, extras: Option<&Extras>) -> Guid {
    let mut md5 = Md5::new_with_prefix(text);
    for reference in extras.iter().flat_map(|extras| &extras.references) {
        add(&mut md5, [&reference.name, &reference.subject]);
        md5.update(reference.version.to_be_bytes());
    }

    if let Some(metadata) = extras.and_then(|extras| extras.metadata.as_ref()) {
        md5.update([1]);
        for (path, tags) in &metadata.tags {
            add(&mut md5, std::iter::once(path).chain(tags));
        }
        add(&mut md5, entries(&metadata.properties).chain(&metadata.sensitive));
    }

    if let Some(rule_set) = extras.and_then(|extras| extras.rule_set.as_ref()) {
        md5.update([1]);
        for rule in rule_set.rules() {
            add(&mut md5, [&rule.name, &rule.doc, &rule.kind, &rule.mode, &rule.executor]);
            add(&mut md5, rule.tags.iter().chain(entries(&rule.params)));
            add(&mut md5, [&rule.expr, &rule.on_success, &rule.on_failure]);
            if rule.disabled {
                md5.update([1]);
            }
        }
        add(&mut md5, &rule_set.enable_at);
    }

    Guid(md5.finalize().into())
}

fn add<'a>(md5: &mut Md5, texts: impl IntoIterator<Item = &'a String>) {
    texts.into_iter().for_each(|text| md5.update(text));
}

fn entries(map: &BTreeMap<String, String>) -> impl Iterator<Item = &String> {
    map.iter().flat_map(|(key, value)| [key, value])
}
