//! The check whether one Avro schema can read the records of another.
//!
//! Each pair of a reader's and a writer's type has faults of its own, and depends on other pairs. Types can be
//! recursive, so a pair is compatible unless a fault reaches it. No step recurses: a chain of named types can be long.

use std::collections::{BTreeMap, BTreeSet};

use super::AvroSchema;
use super::types::{Enum, Field, Id, Kind, Named, Record, Type, Types};
use crate::error::excerpt;
use crate::limits::{Budget, DIFFERENCES_MAX};
use crate::{Difference, Error};

const MISSING_UNION_BRANCH: &str = "MISSING_UNION_BRANCH";
const TYPE_MISMATCH: &str = "TYPE_MISMATCH";
/// The steps for one pair and for one fault, in proportion to their memory.
const PAIR_STEPS: usize = 8;
/// Bytes of a path, after which it is abbreviated.
const PATH_MAX: usize = 500;

/// The reader's and the writer's type.
type Pair = (Id, Id);

pub(super) fn differences(
    reader: &AvroSchema,
    writer: &AvroSchema,
    budget: &mut Budget,
) -> Result<Vec<Difference>, Error> {
    let mut comparison = Comparison { reader: &reader.types, writer: &writer.types, budget };
    let root = (reader.root, writer.root);
    let failed = comparison.failed_pairs(root)?;
    comparison.explain(root, &failed)
}

struct Comparison<'c> {
    reader: &'c Types,
    writer: &'c Types,
    budget: &'c mut Budget,
}

/// The way from a type to one of its parts.
#[derive(Clone, Copy)]
enum Way<'c> {
    Same,
    Field(&'c str),
    Items,
    Values,
}

/// The result for one pair, without looking into its parts.
#[derive(Default)]
struct Outcome<'c> {
    /// Each with its error type and reason.
    faults: Vec<(Way<'c>, &'static str, String)>,
    parts: Vec<(Way<'c>, Pair)>,
    /// The parts are the types of a union, of which one must be compatible. Otherwise all must.
    is_choice: bool,
}

/// A pair that waits for its explanation.
struct Visit<'c> {
    /// The length of the path of the pair that contains this one.
    parent_length: usize,
    way: Way<'c>,
    pair: Pair,
    is_in_union: bool,
}

impl<'c> Comparison<'c> {
    /// The incompatible pairs among those that `root` depends on.
    fn failed_pairs(&mut self, root: Pair) -> Result<BTreeSet<Pair>, Error> {
        let mut users: BTreeMap<Pair, Vec<Pair>> = BTreeMap::from([(root, Vec::new())]);
        let mut choices: BTreeMap<Pair, usize> = BTreeMap::new();
        let mut open = vec![root];
        let mut failing = Vec::new();
        while let Some(pair) = open.pop() {
            let outcome = self.compare(pair)?;
            self.budget.spend(PAIR_STEPS * (outcome.parts.len() + outcome.faults.len()))?;
            if !outcome.faults.is_empty() {
                failing.push(pair);
            }
            if outcome.is_choice {
                choices.insert(pair, outcome.parts.len());
            }
            for (_, part) in outcome.parts {
                if !users.contains_key(&part) {
                    open.push(part);
                }
                users.entry(part).or_default().push(pair);
            }
        }

        // A failure spreads to the pairs that use it. A choice fails only with its last part.
        let mut failed = BTreeSet::new();
        while let Some(pair) = failing.pop() {
            failed.insert(pair);
            for user in users.remove(&pair).unwrap_or_default() {
                match choices.get_mut(&user) {
                    Some(left) if *left > 1 => *left -= 1,
                    _ => failing.push(user),
                }
            }
        }
        Ok(failed)
    }

    /// Lists the faults that reach `root`. For those in a union, Confluent reports only a missing branch; they keep
    /// that error type, but have their own path and reason.
    fn explain(&mut self, root: Pair, failed: &BTreeSet<Pair>) -> Result<Vec<Difference>, Error> {
        let mut differences = Vec::new();
        let mut seen = BTreeSet::new();
        let mut path = String::new();
        let mut open =
            vec![Visit { parent_length: 0, way: Way::Same, pair: root, is_in_union: false }];
        while let Some(Visit { parent_length, way, pair, is_in_union }) = open.pop() {
            if differences.len() >= DIFFERENCES_MAX {
                break;
            }
            let is_explained = seen.contains(&(pair, false)) || !seen.insert((pair, is_in_union));
            if is_explained || !failed.contains(&pair) {
                continue;
            }

            path.truncate(parent_length);
            extend(&mut path, way);
            let Outcome { faults, parts, is_choice } = self.compare(pair)?;
            for (way, error_type, reason) in faults.into_iter().take(DIFFERENCES_MAX) {
                let mut path = path.clone();
                extend(&mut path, way);
                let error_type = if is_in_union { MISSING_UNION_BRANCH } else { error_type };
                differences.push(Difference { error_type, path, reason });
            }

            // All parts of a failed choice have failed, and the first one explains it.
            let shown = if is_choice { 1 } else { parts.len() };
            let is_in_union = is_in_union || is_choice;
            for (way, pair) in parts.into_iter().take(shown).rev() {
                open.push(Visit { parent_length: path.len(), way, pair, is_in_union });
            }
        }
        Ok(differences)
    }

    fn compare(&mut self, pair: Pair) -> Result<Outcome<'c>, Error> {
        let reader = self.reader.get(pair.0);
        let writer = self.writer.get(pair.1);
        let mut outcome = Outcome::default();
        let mut fault = |error_type, reason| outcome.faults.push((Way::Same, error_type, reason));
        match (&reader.kind, &writer.kind) {
            (_, Kind::Union(branches)) => {
                outcome.parts.extend(branches.iter().map(|branch| (Way::Same, (pair.0, *branch))));
            }
            (Kind::Union(branches), _) => {
                for &branch in branches {
                    let candidate = self.reader.get(branch);
                    if self.names_match(candidate, writer)?
                        && is_readable(&candidate.kind, &writer.kind)
                    {
                        outcome.parts.push((Way::Same, (branch, pair.1)));
                    }
                }
                outcome.is_choice = true;
                if outcome.parts.is_empty() {
                    fault(MISSING_UNION_BRANCH, self.mismatch(pair));
                }
            }
            (read, written) if !is_readable(read, written) => {
                fault(TYPE_MISMATCH, self.mismatch(pair))
            }
            kinds => {
                if !self.names_match(reader, writer)? {
                    let alias = excerpt(writer.full_name());
                    let reason = format!("{}; it needs the alias {alias}", self.mismatch(pair));
                    fault("NAME_MISMATCH", reason);
                }
                match kinds {
                    (Kind::Array(read), Kind::Array(written)) => {
                        outcome.parts.push((Way::Items, (*read, *written)))
                    }
                    (Kind::Map(read), Kind::Map(written)) => {
                        outcome.parts.push((Way::Values, (*read, *written)))
                    }
                    (Kind::Fixed(read), Kind::Fixed(written)) if read != written => fault(
                        "FIXED_SIZE_MISMATCH",
                        format!("the reader has a size of {read} bytes, the writer of {written}"),
                    ),
                    (Kind::Enum(read), Kind::Enum(written)) => {
                        if let Some(reason) = self.missing_symbols(read, written)? {
                            fault("MISSING_ENUM_SYMBOLS", reason);
                        }
                    }
                    (Kind::Record(read), Kind::Record(written)) => {
                        for field in &read.fields {
                            self.compare_field(field, written, &mut outcome)?;
                        }
                    }
                    _ => {}
                }
            }
        }
        Ok(outcome)
    }

    fn compare_field(
        &mut self,
        field: &'c Field,
        writer: &Record,
        outcome: &mut Outcome<'c>,
    ) -> Result<(), Error> {
        let names = || std::iter::once(&field.name).chain(&field.aliases);
        self.budget.spend(names().map(|name| steps(name)).sum())?;
        let mut matching = names().filter_map(|name| writer.field(name));
        let way = Way::Field(&field.name);
        match (matching.next(), matching.next()) {
            (Some(written), None) => outcome.parts.push((way, (field.of, written.of))),
            // Java fails here, also if an alias repeats the name, and Confluent has no error type for it.
            (Some(first), Some(second)) => {
                let first = excerpt(&first.name);
                let second = excerpt(&second.name);
                let reason = format!(
                    "with its aliases in the reader, the field matches both {first} and {second} \
                     of the writer"
                );
                outcome.faults.push((way, "AMBIGUOUS_FIELD_ALIAS", reason));
            }
            (None, _) if field.default.is_some() => {}
            (None, _) => {
                let error_type = match &self.reader.get(field.of).kind {
                    Kind::Enum(values) if values.default.is_some() => TYPE_MISMATCH,
                    _ => "READER_FIELD_MISSING_DEFAULT_VALUE",
                };
                let reason = "the field has no default in the reader, and is missing in the writer";
                outcome.faults.push((way, error_type, reason.to_owned()));
            }
        }
        Ok(())
    }

    fn missing_symbols(&mut self, reader: &Enum, writer: &Enum) -> Result<Option<String>, Error> {
        if reader.default.is_some() {
            return Ok(None);
        }

        self.budget.spend(writer.symbols.iter().map(|symbol| steps(symbol)).sum())?;
        let mut missing =
            writer.symbols.iter().filter(|symbol| !reader.indexes.contains_key(*symbol));
        let first: Vec<_> = missing.by_ref().take(10).map(|symbol| excerpt(symbol)).collect();
        let more = if missing.next().is_some() { ", ..." } else { "" };
        if first.is_empty() {
            return Ok(None);
        }

        let symbols = first.join(", ");
        Ok(Some(format!(
            "the enum of the reader has no default, and lacks {symbols}{more} of the writer"
        )))
    }

    /// Namespaces count only for aliases.
    fn names_match(&mut self, reader: &Type, writer: &Type) -> Result<bool, Error> {
        let (Some(reader), Some(writer)) = (&reader.named, &writer.named) else {
            return self.budget.spend(1).map(|()| true);
        };
        let Named { name, aliases, .. } = &**reader;
        self.budget
            .spend(steps(name.full()).max(steps(writer.name.full())) * (1 + aliases.len()))?;
        Ok(name.simple() == writer.name.simple() || aliases.contains(&writer.name))
    }

    fn mismatch(&self, (reader, writer): Pair) -> String {
        let reader = self.reader.describe(reader);
        let writer = self.writer.describe(writer);
        format!(
            "the reader has the type {reader}, which cannot read the type {writer} of the writer"
        )
    }
}

/// The steps for comparing a name.
fn steps(name: &str) -> usize {
    1 + name.len() / 128
}

fn is_readable(reader: &Kind, writer: &Kind) -> bool {
    std::mem::discriminant(reader) == std::mem::discriminant(writer)
        || matches!(
            (reader, writer),
            (Kind::Long, Kind::Int)
                | (Kind::Float, Kind::Int | Kind::Long)
                | (Kind::Double, Kind::Int | Kind::Long | Kind::Float)
                | (Kind::Bytes, Kind::String)
                | (Kind::String, Kind::Bytes)
        )
}

fn extend(path: &mut String, way: Way<'_>) {
    let dot = if path.is_empty() { "" } else { "." };
    match way {
        Way::Same => {}
        _ if path.len() > PATH_MAX => path.push_str(if path.ends_with("...") { "" } else { "..." }),
        Way::Field(name) => path.extend([dot, excerpt(name).as_str()]),
        Way::Items => path.push_str("[]"),
        Way::Values => path.extend([dot, "*"]),
    }
}
