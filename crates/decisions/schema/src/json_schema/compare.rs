//! Comparison of two schemas without recursion.
//!
//! A pair of subschemas is compatible until the [rules](super::rules) find a difference. The rules ask for other pairs
//! and get the current assumption. When a pair turns out to be incompatible, the pairs that asked for it are compared
//! again. So cycles of `$ref` end, and nested alternatives take polynomial time.

use std::collections::{HashMap, HashSet, VecDeque};

use super::graph::{Graph, Node};
use super::rules;
use super::shape::{Kind, Part};
use crate::error::excerpt;
use crate::limits::{Budget, DIFFERENCES_MAX};
use crate::{Difference, Error, Policy};

/// Steps for a new pair, which bound the memory.
const PAIR_STEPS: usize = 8;
/// Longer paths lose their start.
const PATH_CHARS_MAX: usize = 500;

/// The way from a value to a part of it.
#[derive(Clone, Copy)]
pub(super) enum Step<'g> {
    Here,
    Property(&'g str),
    Item(usize),
    Items,
}

/// A reason why a pair is incompatible.
struct Finding<'g> {
    step: Step<'g>,
    /// The error type and the reason, unless they are those of `cause`.
    own: Option<(&'static str, String)>,
    /// An incompatible pair that explains it.
    cause: Option<usize>,
}

struct Pair<'g> {
    writer: Part<'g>,
    reader: Part<'g>,
    is_compatible: bool,
    is_queued: bool,
    /// The pairs that rely on its compatibility.
    dependents: Vec<usize>,
}

pub(super) struct Comparison<'g, 'b> {
    pub policy: Policy,
    pub budget: &'b mut Budget,
    pairs: Vec<Pair<'g>>,
    indexes: HashMap<[(*const Node, Kind); 2], usize>,
    queue: VecDeque<usize>,
    /// The pair to which the rules are being applied.
    current: usize,
    /// What the rules have found for that pair so far.
    findings: Vec<Finding<'g>>,
}

pub(super) fn differences(
    writer: &Graph,
    reader: &Graph,
    policy: Policy,
    budget: &mut Budget,
) -> Result<Vec<Difference>, Error> {
    let mut comparison = Comparison {
        policy,
        budget,
        pairs: Vec::new(),
        indexes: HashMap::new(),
        queue: VecDeque::new(),
        current: 0,
        findings: Vec::new(),
    };
    comparison.accepts(Part::new(writer, 0), Part::new(reader, 0))?;
    comparison.settle()?;
    comparison.report()
}

impl<'g> Comparison<'g, '_> {
    /// The index of the pair if it is known to be incompatible.
    fn conflict(&mut self, writer: Part<'g>, reader: Part<'g>) -> Result<Option<usize>, Error> {
        let writer = writer.resolved();
        let reader = reader.resolved();
        let key = [writer, reader].map(|part| (std::ptr::from_ref(part.node), part.kind));
        let index = *self.indexes.entry(key).or_insert(self.pairs.len());
        self.budget.spend(1)?;
        if index == self.pairs.len() {
            self.budget.spend(PAIR_STEPS)?;
            self.pairs.push(Pair {
                writer,
                reader,
                is_compatible: true,
                is_queued: true,
                dependents: Vec::new(),
            });
            self.queue.push_back(index);
        }

        let Some(pair) = self.pairs.get_mut(index).filter(|pair| pair.is_compatible) else {
            return Ok(Some(index));
        };
        if pair.dependents.last() != Some(&self.current) {
            pair.dependents.push(self.current);
        }
        Ok(None)
    }

    /// Whether the reader accepts all values of the writer, as far as is known.
    pub(super) fn accepts(&mut self, writer: Part<'g>, reader: Part<'g>) -> Result<bool, Error> {
        Ok(self.conflict(writer, reader)?.is_none())
    }

    /// Adds the differences of a pair of subschemas, and returns whether it has none.
    pub(super) fn nested(
        &mut self,
        step: Step<'g>,
        writer: Part<'g>,
        reader: Part<'g>,
    ) -> Result<bool, Error> {
        let cause = self.conflict(writer, reader)?;
        if cause.is_some() {
            self.findings.push(Finding { step, own: None, cause });
        }
        Ok(cause.is_none())
    }

    pub(super) fn add(
        &mut self,
        step: Step<'g>,
        error_type: &'static str,
        reason: impl Into<String>,
    ) {
        self.findings.push(Finding { step, own: Some((error_type, reason.into())), cause: None });
    }

    /// Adds a difference that the policy LENIENT permits.
    pub(super) fn add_if_strict(&mut self, step: Step<'g>, error_type: &'static str, reason: &str) {
        if self.policy == Policy::Strict {
            self.add(step, error_type, reason);
        }
    }

    /// Adds a difference between alternatives. If the two that were meant to match are known, the report has the
    /// paths and reasons of their differences.
    pub(super) fn add_explained(
        &mut self,
        error_type: &'static str,
        reason: String,
        meant: Option<(Part<'g>, Part<'g>)>,
    ) -> Result<(), Error> {
        let cause = match meant {
            Some((writer, reader)) => self.conflict(writer, reader)?,
            None => None,
        };
        self.findings.push(Finding { step: Step::Here, own: Some((error_type, reason)), cause });
        Ok(())
    }

    /// Applies the rules to one pair, and returns the reasons why it is incompatible.
    fn examine(&mut self, index: usize) -> Result<Vec<Finding<'g>>, Error> {
        self.current = index;
        self.budget.spend(1)?;
        if let Some(&Pair { writer, reader, .. }) = self.pairs.get(index) {
            rules::compare(self, writer, reader)?;
        }
        self.budget.spend(self.findings.len())?;
        Ok(std::mem::take(&mut self.findings))
    }

    /// Examines the queued pairs until no verdict changes any more.
    fn settle(&mut self) -> Result<(), Error> {
        while let Some(index) = self.queue.pop_front() {
            let is_compatible = self.examine(index)?.is_empty();
            let Some(pair) = self.pairs.get_mut(index) else { continue };
            pair.is_compatible = is_compatible;
            pair.is_queued = false;
            if is_compatible {
                continue;
            }

            let dependents = std::mem::take(&mut pair.dependents);
            for dependent in dependents {
                let pair = self.pairs.get_mut(dependent);
                if let Some(pair) = pair.filter(|pair| pair.is_compatible && !pair.is_queued) {
                    pair.is_queued = true;
                    self.queue.push_back(dependent);
                }
            }
        }
        Ok(())
    }

    /// The differences of the root pair. Those of a subschema that is used several times have its shortest path.
    fn report(&mut self) -> Result<Vec<Difference>, Error> {
        let mut differences = Vec::new();
        let mut unexplained = None;
        let mut queue = VecDeque::from([(0, String::new(), None)]);
        let mut reported = HashSet::from([(0, None)]);
        while let Some((index, path, outer_type)) = queue.pop_front() {
            // An incompatible pair was not compared again, so it can ask for new pairs.
            self.examine(index)?;
            self.settle()?;

            for Finding { step, own, cause } in self.examine(index)? {
                let path = extended(&path, step);
                let error_type = outer_type.or(own.as_ref().map(|(error_type, _)| *error_type));
                let difference = error_type.zip(own).map(|(error_type, (_, reason))| Difference {
                    error_type,
                    path: path.clone(),
                    reason,
                });
                let Some(cause) = cause else {
                    differences.extend(difference);
                    continue;
                };
                unexplained = unexplained.or(difference);
                if reported.insert((cause, error_type)) {
                    queue.push_back((cause, path, error_type));
                }
            }
            if differences.len() >= DIFFERENCES_MAX {
                break;
            }
        }

        // Explanations can lead in a circle, but an incompatible pair needs a difference.
        if differences.is_empty() {
            differences.extend(unexplained);
        }
        Ok(differences)
    }
}

fn extended(path: &str, step: Step<'_>) -> String {
    let path = match step {
        Step::Here => path.to_owned(),
        Step::Property(name) if path.is_empty() => excerpt(name),
        Step::Property(name) => format!("{path}.{}", excerpt(name)),
        Step::Item(index) => format!("{path}[{index}]"),
        Step::Items => format!("{path}[]"),
    };
    match path.chars().count().checked_sub(PATH_CHARS_MAX + 1) {
        Some(surplus) => "...".chars().chain(path.chars().skip(surplus + 4)).collect(),
        None => path,
    }
}
