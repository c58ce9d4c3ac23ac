//! The rules for `allOf`, `anyOf` and `oneOf`: each member needs a compatible partner of its own.

use std::collections::{HashMap, HashSet, VecDeque};

use crate::Error;
use crate::json_schema::compare::{Comparison, Step};
use crate::json_schema::shape::{Kind, Part};

/// Whether a member makes a combination compatible with a schema that is none.
pub(super) fn has_matching_member<'g>(
    comparison: &mut Comparison<'g, '_>,
    writer: Part<'g>,
    reader: Part<'g>,
) -> Result<bool, Error> {
    let written = writer.members();
    let read = reader.members();
    comparison.budget.spend(2 * (written.len() + read.len()))?;
    let mut is_found = false;
    // All are asked for at once, so that the pair is compared again only once.
    if read.len() == 1 || reader.criterion() != Some("allOf") {
        for member in read {
            is_found |= comparison.accepts(writer, member)?;
        }
    }
    if written.len() == 1 || writer.criterion() == Some("allOf") {
        for member in written {
            is_found |= comparison.accepts(member, reader)?;
        }
    }
    Ok(is_found)
}

/// The writer with the only alternative of the reader that has its kind.
pub(super) fn similar_member<'g>(
    writer: Part<'g>,
    reader: Part<'g>,
) -> Option<(Part<'g>, Part<'g>)> {
    let alternatives =
        if reader.criterion() == Some("allOf") { Vec::new() } else { reader.members() };
    only_similar(writer, alternatives.into_iter())
}

fn only_similar<'g>(
    writer: Part<'g>,
    readers: impl Iterator<Item = Part<'g>>,
) -> Option<(Part<'g>, Part<'g>)> {
    let kind = |part: Part<'_>| match part.resolved().kind {
        Kind::Type(one) => Kind::Type(one.family()),
        kind => kind,
    };
    let mut similar = readers.filter(|reader| kind(*reader) == kind(writer));
    similar.next().filter(|_| similar.next().is_none()).map(|reader| (writer, reader))
}

fn identity(part: &Part<'_>) -> (u64, Kind) {
    (part.node.fingerprint, part.kind)
}

pub(super) fn compare<'g>(
    comparison: &mut Comparison<'g, '_>,
    writer: Part<'g>,
    reader: Part<'g>,
) -> Result<(), Error> {
    let mut written = writer.members();
    let mut read = reader.members();
    comparison.budget.spend(2 * (written.len() + read.len()))?;
    let [old, new] = [writer, reader].map(|part| part.criterion().unwrap_or_default());
    let both = |problem: &str| {
        let written = writer.describe();
        let read = reader.describe();
        format!("{problem}: the writer allows {written}, and the reader expects {read}")
    };
    let is_extended = new == "anyOf"
        || (written.len() == 1 && (read.len() == 1 || new == "oneOf"))
        || (read.len() == 1 && old == "allOf");
    if old != new && !is_extended {
        let reason = both(&format!("`{new}` cannot replace `{old}`"));
        comparison.add(Step::Here, "COMBINED_TYPE_CHANGED", reason);
        return Ok(());
    }
    for members in [&mut written, &mut read] {
        let mut seen = HashSet::new();
        members.retain(|member| seen.insert(identity(member)));
    }
    if written.len() < read.len() && new == "allOf" {
        comparison.add(Step::Here, "PRODUCT_TYPE_EXTENDED", both("a restriction is new"));
    } else if written.len() > read.len() && old != "allOf" {
        comparison.add(Step::Here, "SUM_TYPE_NARROWED", both("an alternative is missing"));
    }
    let mut matching = Matching {
        of_writer: vec![None; written.len()],
        of_reader: vec![None; read.len()],
        written: &written,
        read: &read,
    };
    if !matching.complete(comparison)? {
        let written = unmatched(&written, &matching.of_writer);
        let read = unmatched(&read, &matching.of_reader);
        let meant = written.iter().take(8).find_map(|one| only_similar(*one, read.iter().copied()));
        let problem =
            if old == "allOf" { "a restriction differs" } else { "an alternative differs" };
        comparison.add_explained("COMBINED_TYPE_SUBSCHEMAS_CHANGED", both(problem), meant)?;
    }
    Ok(())
}

fn unmatched<'g>(members: &[Part<'g>], partners: &[Option<usize>]) -> Vec<Part<'g>> {
    let members = members.iter().zip(partners);
    members.filter(|(_, partner)| partner.is_none()).map(|(member, _)| *member).collect()
}

/// A maximum matching between the members of the writer and those of the reader.
struct Matching<'g, 'm> {
    written: &'m [Part<'g>],
    read: &'m [Part<'g>],
    /// The partner of each member.
    of_writer: Vec<Option<usize>>,
    of_reader: Vec<Option<usize>>,
}

impl<'g> Matching<'g, '_> {
    /// Whether all members of the smaller side find a partner. Equal members and those at the same position are tried
    /// first, so that a long list with few changes needs few comparisons.
    fn complete(&mut self, comparison: &mut Comparison<'g, '_>) -> Result<bool, Error> {
        let positions: HashMap<_, _> = self.read.iter().map(identity).zip(0..).collect();
        let equal = self.written.iter().map(|member| positions.get(&identity(member)).copied());
        let equal = equal.enumerate().filter_map(|(one, other)| Some((one, other?)));
        let mut missing = self.written.len().min(self.read.len());
        for (one, other) in equal.chain((0..missing).map(|position| (position, position))) {
            let is_free =
                self.of_writer.get(one) == Some(&None) && self.of_reader.get(other) == Some(&None);
            if is_free && self.fits(comparison, one, other)? {
                self.join(one, other);
                missing -= 1;
            }
        }
        for one in 0..self.written.len() {
            if missing > 0
                && self.of_writer.get(one) == Some(&None)
                && self.augment(comparison, one)?
            {
                missing -= 1;
            }
        }
        Ok(missing == 0)
    }

    fn fits(
        &self,
        comparison: &mut Comparison<'g, '_>,
        one: usize,
        other: usize,
    ) -> Result<bool, Error> {
        let pair = self.written.get(one).zip(self.read.get(other));
        pair.map_or(Ok(false), |(writer, reader)| comparison.accepts(*writer, *reader))
    }

    /// Returns the previous partner of the writer's member.
    fn join(&mut self, one: usize, other: usize) -> Option<usize> {
        self.of_reader.get_mut(other)?.replace(one);
        self.of_writer.get_mut(one)?.replace(other)
    }

    /// Finds a partner for a member of the writer, if necessary by moving others to other partners.
    fn augment(
        &mut self,
        comparison: &mut Comparison<'g, '_>,
        start: usize,
    ) -> Result<bool, Error> {
        let mut reached_from: HashMap<usize, usize> = HashMap::new();
        let mut queue = VecDeque::from([start]);
        let mut free = None;
        while let Some(one) = queue.pop_front().filter(|_| free.is_none()) {
            comparison.budget.spend(self.read.len() / 4)?;
            for (other, partner) in self.of_reader.iter().enumerate() {
                if !reached_from.contains_key(&other) && self.fits(comparison, one, other)? {
                    reached_from.insert(other, one);
                    queue.extend(*partner);
                    free = free.or(partner.is_none().then_some(other));
                }
            }
        }
        let is_found = free.is_some();
        while let Some(other) = free {
            free = reached_from.get(&other).and_then(|one| self.join(*one, other));
        }
        Ok(is_found)
    }
}
