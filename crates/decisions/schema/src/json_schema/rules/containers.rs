//! The rules for objects and arrays. Both have declared parts, and a content model for the other parts.

use std::collections::{BTreeMap, BTreeSet};

use super::{Limit, limits};
use crate::Error;
use crate::error::excerpt;
use crate::json::Json;
use crate::json_schema::compare::{Comparison, Step};
use crate::json_schema::shape::{Kind, Part};

const OBJECT_LIMITS: [Limit; 2] = [
    Limit {
        keyword: "maxProperties",
        added: "MAX_PROPERTIES_ADDED",
        stricter: "MAX_PROPERTIES_DECREASED",
    },
    Limit {
        keyword: "minProperties",
        added: "MIN_PROPERTIES_ADDED",
        stricter: "MIN_PROPERTIES_INCREASED",
    },
];
const ARRAY_LIMITS: [Limit; 4] = [
    Limit { keyword: "maxItems", added: "MAX_ITEMS_ADDED", stricter: "MAX_ITEMS_DECREASED" },
    Limit { keyword: "minItems", added: "MIN_ITEMS_ADDED", stricter: "MIN_ITEMS_INCREASED" },
    Limit {
        keyword: "maxContains",
        added: "MAX_CONTAINS_ADDED",
        stricter: "MAX_CONTAINS_DECREASED",
    },
    Limit {
        keyword: "minContains",
        added: "MIN_CONTAINS_ADDED",
        stricter: "MIN_CONTAINS_INCREASED",
    },
];

/// The parts that a keyword allows beyond the declared ones.
#[derive(Clone, Copy)]
enum Others<'g> {
    Open,
    Closed,
    Partial(Part<'g>),
}

impl<'g> Others<'g> {
    fn additional(schema: Option<Part<'g>>) -> Self {
        match schema.map(|schema| (schema.node.boolean, schema)) {
            None | Some((Some(true), _)) => Self::Open,
            Some((Some(false), _)) => Self::Closed,
            Some((None, schema)) => Self::Partial(schema),
        }
    }

    /// The content model: this, unless it is open and `unevaluated` restricts it.
    fn or(self, unevaluated: Option<Part<'g>>) -> Self {
        match self {
            Self::Open => Self::additional(unevaluated.filter(|schema| schema.kind != Kind::Any)),
            _ => self,
        }
    }
}

/// The keywords and error types for the other parts of objects or arrays.
struct Container {
    noun: &'static str,
    step: Step<'static>,
    unevaluated: &'static str,
    /// For `additional...` and `unevaluated...`: the reader forbids them, or restricts them.
    error_types: [[&'static str; 2]; 2],
    is_lenient: bool,
}

const OBJECT: Container = Container {
    noun: "properties",
    step: Step::Property("*"),
    unevaluated: "unevaluatedProperties",
    error_types: [
        ["ADDITIONAL_PROPERTIES_REMOVED", "ADDITIONAL_PROPERTIES_NARROWED"],
        ["UNEVALUATED_PROPERTIES_REMOVED", "UNEVALUATED_PROPERTIES_NARROWED"],
    ],
    is_lenient: true,
};
const ARRAY: Container = Container {
    noun: "items",
    step: Step::Items,
    unevaluated: "unevaluatedItems",
    error_types: [
        ["ADDITIONAL_ITEMS_REMOVED", "ADDITIONAL_ITEMS_NARROWED"],
        ["UNEVALUATED_ITEMS_REMOVED", "UNEVALUATED_ITEMS_NARROWED"],
    ],
    is_lenient: false,
};

impl Container {
    fn compare_others<'g>(
        &self,
        comparison: &mut Comparison<'g, '_>,
        parts: [Part<'g>; 2],
        additional: [Others<'g>; 2],
    ) -> Result<(), Error> {
        let [written, read] = parts.map(|part| part.one(self.unevaluated));
        // For Confluent, even `true` is narrower than an absent keyword.
        let unevaluated = match (written, read) {
            (None, Some(read)) if read.kind == Kind::Any => [Others::Open, Others::Partial(read)],
            _ => [written, read].map(|schema| Others::Open.or(schema)),
        };

        for (others, [removed, narrowed]) in
            [additional, unevaluated].into_iter().zip(self.error_types)
        {
            let (error_type, verb) = match others {
                [Others::Closed, _] | [_, Others::Open] => continue,
                [_, Others::Closed] => (removed, "forbids"),
                [Others::Open, Others::Partial(_)] => (narrowed, "restricts"),
                [Others::Partial(written), Others::Partial(read)] => {
                    comparison.nested(self.step, written, read)?;
                    continue;
                }
            };

            let reason =
                format!("the writer allows undeclared {}, but the reader {verb} them", self.noun);
            if self.is_lenient {
                comparison.add_if_strict(Step::Here, error_type, &reason);
            } else {
                comparison.add(Step::Here, error_type, reason);
            }
        }
        Ok(())
    }
}

fn names(json: Option<&Json>) -> BTreeSet<&str> {
    json.and_then(Json::as_array).unwrap_or_default().iter().filter_map(Json::as_str).collect()
}

/// The content model of an object for a property that it does not declare.
fn undeclared<'g>(
    comparison: &mut Comparison<'g, '_>,
    object: Part<'g>,
    name: &str,
) -> Result<Others<'g>, Error> {
    let patterns = object.node.patterns();
    for (pattern, id) in patterns {
        if pattern.finds(name, comparison.budget)? {
            return Ok(Others::Partial(object.at(*id)));
        }
    }
    let additional = Others::additional(object.one("additionalProperties"));
    Ok(match additional.or(object.one(OBJECT.unevaluated)) {
        // For Confluent, an object with patterns is never open.
        Others::Open if !patterns.is_empty() => Others::Closed,
        others => others,
    })
}

pub(super) fn objects<'g>(
    comparison: &mut Comparison<'g, '_>,
    writer: Part<'g>,
    reader: Part<'g>,
) -> Result<(), Error> {
    let parts = [writer, reader];
    let [written, read] = parts.map(|part| part.node.named("properties"));
    let [was_required, is_required] = parts.map(|part| names(part.node.value("required")));
    let all_names = written.keys().chain(read.keys()).map(String::as_str);
    let all_names = all_names.chain(was_required.iter().chain(&is_required).copied());
    comparison.budget.spend(all_names.map(|name| 1 + name.len() / 256).sum())?;

    for (name, id) in read {
        let step = Step::Property(name);
        let new = reader.at(*id);
        let is_required = is_required.contains(name.as_str());
        let Some(old) = written.get(name) else {
            added_property(comparison, writer, name, new, is_required)?;
            continue;
        };
        if is_required && !was_required.contains(name.as_str()) && !new.has_default() {
            let reason = "the reader requires the property and has no default for it, but the \
                writer can omit it";
            comparison.add(step, "REQUIRED_ATTRIBUTE_ADDED", reason);
        }
        comparison.nested(step, writer.at(*old), new)?;
    }
    for (name, id) in written.iter().filter(|(name, _)| !read.contains_key(*name)) {
        removed_property(comparison, reader, name, writer.at(*id))?;
    }

    dependencies(comparison, writer, reader)?;
    let additional = parts.map(|part| Others::additional(part.one("additionalProperties")));
    OBJECT.compare_others(comparison, parts, additional)?;
    limits(comparison, writer, reader, &OBJECT_LIMITS);
    Ok(())
}

fn removed_property<'g>(
    comparison: &mut Comparison<'g, '_>,
    reader: Part<'g>,
    name: &'g str,
    old: Part<'g>,
) -> Result<(), Error> {
    let step = Step::Property(name);
    match undeclared(comparison, reader, name)? {
        Others::Partial(schema) if !comparison.nested(step, old, schema)? => {
            let reason = "the reader lacks the property, and its schema for undeclared \
                properties does not fit";
            let error_type = "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL";
            comparison.add_if_strict(step, error_type, reason);
        }
        Others::Closed if old.kind != Kind::Never => {
            let reason = "the writer has the property, but the reader lacks it and allows no \
                undeclared ones";
            comparison.add_if_strict(step, "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", reason);
        }
        _ => {}
    }
    Ok(())
}

fn added_property<'g>(
    comparison: &mut Comparison<'g, '_>,
    writer: Part<'g>,
    name: &'g str,
    new: Part<'g>,
    is_required: bool,
) -> Result<(), Error> {
    const REQUIRED: &str =
        "the reader requires the property and has no default for it, but the writer lacks it";
    const OPEN: &str = "the reader declares the property, but the writer allows any value for \
        it, because its object is open. Use `\"additionalProperties\": false` from the first \
        version on, or the compatibility policy LENIENT";

    let step = Step::Property(name);
    let needs_value = is_required && !new.has_default();
    match undeclared(comparison, writer, name)? {
        Others::Open if new.kind == Kind::Any => {}
        Others::Open if needs_value => {
            comparison.add(step, "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", REQUIRED);
        }
        Others::Open if is_required => {
            let error_type = "REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL";
            comparison.add_if_strict(step, error_type, OPEN);
        }
        Others::Open => {
            comparison.add_if_strict(step, "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", OPEN);
        }
        others => {
            if let Others::Partial(schema) = others
                && !comparison.nested(step, schema, new)?
            {
                let reason = "the writer lacks the property, and its schema for undeclared \
                    properties allows more";
                let error_type = "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL";
                comparison.add_if_strict(step, error_type, reason);
            }
            if needs_value {
                comparison.add(step, "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL", REQUIRED);
            }
        }
    }
    Ok(())
}

fn dependencies<'g>(
    comparison: &mut Comparison<'g, '_>,
    writer: Part<'g>,
    reader: Part<'g>,
) -> Result<(), Error> {
    let [written, read] = [writer, reader].map(|part| {
        let lists = part.node.value("dependentRequired").and_then(Json::as_object);
        let lists = lists.unwrap_or_default().iter();
        lists.map(|(name, list)| (name.as_str(), names(Some(list)))).collect::<BTreeMap<_, _>>()
    });
    let all_names = written.values().chain(read.values()).flatten();
    comparison.budget.spend(all_names.map(|name| 1 + name.len() / 256).sum())?;

    for (name, needed) in read {
        let known = written.get(name);
        let is_new = |other: &&&str| known.is_none_or(|known| !known.contains(**other));
        let Some(other) = needed.iter().find(is_new) else { continue };
        let error_type = match known {
            None => "DEPENDENCY_ARRAY_ADDED",
            Some(known) if known.is_subset(&needed) => "DEPENDENCY_ARRAY_EXTENDED",
            Some(_) => "DEPENDENCY_ARRAY_CHANGED",
        };
        let other = excerpt(other);
        let reason =
            format!("with this property, the reader requires `{other}`, but the writer does not");
        comparison.add(Step::Property(name), error_type, reason);
    }

    for (name, new) in reader.node.named("dependentSchemas") {
        if let Some(old) = writer.node.named("dependentSchemas").get(name) {
            comparison.nested(Step::Here, writer.at(*old), reader.at(*new))?;
        } else {
            let reason =
                "with this property, the reader applies a further schema, but the writer does not";
            comparison.add(Step::Property(name), "DEPENDENCY_SCHEMA_ADDED", reason);
        }
    }
    Ok(())
}

pub(super) fn arrays<'g>(
    comparison: &mut Comparison<'g, '_>,
    writer: Part<'g>,
    reader: Part<'g>,
) -> Result<(), Error> {
    let parts = [writer, reader];
    // Since draft 2019-09, `true` and `false` in `items` count as `additionalItems`.
    let is_flag = |items: &Part<'_>| items.node.is_modern && items.node.boolean.is_some();
    let additional = parts.map(|part| {
        Others::additional(part.one("items").filter(is_flag).or(part.one("additionalItems")))
    });
    match parts.map(|part| part.one("items").filter(|items| !is_flag(items))) {
        [Some(old), Some(new)] => drop(comparison.nested(Step::Items, old, new)?),
        [None, Some(_)] => {
            let reason = "the reader has one schema for all items, but the writer has none";
            comparison.add(Step::Items, "SCHEMA_ADDED", reason);
        }
        [_, None] => {}
    }

    tuples(comparison, parts, additional)?;
    ARRAY.compare_others(comparison, parts, additional)?;
    limits(comparison, writer, reader, &ARRAY_LIMITS);

    let [was_unique, is_unique] =
        parts.map(|part| part.node.value("uniqueItems").and_then(Json::as_bool) == Some(true));
    if is_unique && !was_unique {
        let reason = "the reader requires unique items, but the writer does not";
        comparison.add(Step::Here, "UNIQUE_ITEMS_ADDED", reason);
    }
    Ok(())
}

fn tuples<'g>(
    comparison: &mut Comparison<'g, '_>,
    [writer, reader]: [Part<'g>; 2],
    [old_others, new_others]: [Others<'g>; 2],
) -> Result<(), Error> {
    let [written, read] = [writer, reader].map(|part| part.node.list("prefixItems"));
    let old_others = old_others.or(writer.one(ARRAY.unevaluated));
    let new_others = new_others.or(reader.one(ARRAY.unevaluated));
    comparison.budget.spend(written.len() + read.len())?;

    for index in 0..written.len().max(read.len()) {
        let step = Step::Item(index);
        // `Ok` is a declared item, and `Err` the content model beyond the end of the tuple.
        let old = written.get(index).map(|id| writer.at(*id)).ok_or(old_others);
        let new = read.get(index).map(|id| reader.at(*id)).ok_or(new_others);
        let (error_type, reason) = match (old, new) {
            (Ok(old), Ok(new)) => {
                comparison.nested(step, old, new)?;
                continue;
            }
            (Ok(old), Err(Others::Partial(schema))) if !comparison.nested(step, old, schema)? => (
                "ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
                "the reader lacks the item, and its schema for further items does not fit",
            ),
            (Ok(old), Err(Others::Closed)) if old.kind != Kind::Never => (
                "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL",
                "the writer has the item, but the reader lacks it and allows no further ones",
            ),
            (Err(Others::Partial(schema)), Ok(new)) if !comparison.nested(step, schema, new)? => (
                "ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
                "the writer lacks the item, and its schema for further items allows more",
            ),
            (Err(Others::Open), Ok(new)) if new.kind != Kind::Any => (
                "ITEM_ADDED_TO_OPEN_CONTENT_MODEL",
                "the reader declares the item, but the writer allows any value for it, because \
                 its tuple is open",
            ),
            _ => continue,
        };
        comparison.add(step, error_type, reason);
    }
    Ok(())
}
