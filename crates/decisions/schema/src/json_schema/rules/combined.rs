//! The rules for `allOf`, `anyOf` and `oneOf`: each member needs a compatible partner of its own.

use std::collections::{HashMap, HashSet, VecDeque};

use crate::Error;
use crate::json_schema::compare::{Comparison, Step};
use crate::json_schema::shape::{Kind, Part};

/// Compares a combination with a schema that is no combination: whether one of its members makes
/// the pair compatible.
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
        Kind::Type(declared) => Kind::Type(declared.family()),
        kind => kind,
    };
    let mut similar = readers.filter(|reader| kind(*reader) == kind(writer));
    match (similar.next(), similar.next()) {
        (Some(reader), None) => Some((writer, reader)),
        _ => None,
    }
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
        let meant =
            written.iter().take(8).find_map(|member| only_similar(*member, read.iter().copied()));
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
        let equal = equal
            .enumerate()
            .filter_map(|(writer_index, reader_index)| Some((writer_index, reader_index?)));
        let mut missing = self.written.len().min(self.read.len());
        for (writer_index, reader_index) in
            equal.chain((0..missing).map(|position| (position, position)))
        {
            let is_free = self.of_writer.get(writer_index) == Some(&None)
                && self.of_reader.get(reader_index) == Some(&None);
            if is_free && self.fits(comparison, writer_index, reader_index)? {
                self.join(writer_index, reader_index);
                missing -= 1;
            }
        }

        for writer_index in 0..self.written.len() {
            if missing > 0
                && self.of_writer.get(writer_index) == Some(&None)
                && self.augment(comparison, writer_index)?
            {
                missing -= 1;
            }
        }
        Ok(missing == 0)
    }

    fn fits(
        &self,
        comparison: &mut Comparison<'g, '_>,
        writer_index: usize,
        reader_index: usize,
    ) -> Result<bool, Error> {
        let pair = self.written.get(writer_index).zip(self.read.get(reader_index));
        pair.map_or(Ok(false), |(writer, reader)| comparison.accepts(*writer, *reader))
    }

    /// Returns the previous partner of the writer's member.
    fn join(&mut self, writer_index: usize, reader_index: usize) -> Option<usize> {
        self.of_reader.get_mut(reader_index)?.replace(writer_index);
        self.of_writer.get_mut(writer_index)?.replace(reader_index)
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
        while free.is_none()
            && let Some(writer_index) = queue.pop_front()
        {
            comparison.budget.spend(self.read.len() / 4)?;
            for (reader_index, partner) in self.of_reader.iter().enumerate() {
                if !reached_from.contains_key(&reader_index)
                    && self.fits(comparison, writer_index, reader_index)?
                {
                    reached_from.insert(reader_index, writer_index);
                    queue.extend(*partner);
                    if free.is_none() && partner.is_none() {
                        free = Some(reader_index);
                    }
                }
            }
        }

        // Back along the path, each member takes the free partner, which frees its previous one.
        let is_found = free.is_some();
        while let Some(reader_index) = free {
            free = reached_from
                .get(&reader_index)
                .and_then(|writer_index| self.join(*writer_index, reader_index));
        }
        Ok(is_found)
    }
}
