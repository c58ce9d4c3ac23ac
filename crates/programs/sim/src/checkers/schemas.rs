//! Checker of the schema registry: an ID has one text, and a version exists until it is deleted.
//!
//! A node can execute a change whose response is an error, and execute it again after it has lost
//! the response of the leader. So every deletion can have an effect until its request has ended.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use super::Checked;

/// A version of a subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version {
    pub subject: &'static str,
    pub number: i32,
    pub id: i32,
    /// The token in its text.
    pub token: u64,
}

/// What a deletion removes.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    pub subject: &'static str,
    /// `None` for all versions.
    pub number: Option<i32>,
    pub is_permanent: bool,
}

/// The times between which requests can take effect.
#[derive(Clone, Copy)]
struct Span {
    from: u64,
    until: u64,
}

struct Deletion {
    target: Target,
    span: Span,
    is_acknowledged: bool,
}

impl Deletion {
    fn names(&self, version: Version) -> bool {
        self.target.number.is_none_or(|number| number == version.number)
    }
}

/// The history of a registry.
#[derive(Default)]
pub struct Registry {
    /// All registrations of each token in each subject, and the number of those without an end.
    registrations: BTreeMap<(&'static str, u64), (Span, u32)>,
    deletions: Vec<Deletion>,
    texts: BTreeMap<i32, u64>,
    /// The time at which a client has first seen each version.
    versions: BTreeMap<Version, u64>,
}

impl Registry {
    /// Registers a registration before it is sent.
    pub fn begin_registration(&mut self, subject: &'static str, token: u64, now: u64) {
        let new = (Span { from: now, until: now }, 0);
        self.registrations.entry((subject, token)).or_insert(new).1 += 1;
    }

    /// Registers that a registration has no effect after `until`.
    pub fn end_registration(&mut self, subject: &'static str, token: u64, until: u64) {
        let (span, open) = self.registrations.get_mut(&(subject, token)).expect("it was sent");
        span.until = until.max(span.until);
        *open -= 1;
    }

    /// Registers a deletion before it is sent, and returns its index.
    pub fn begin_deletion(&mut self, target: Target, now: u64) -> usize {
        let span = Span { from: now, until: u64::MAX };
        self.deletions.push(Deletion { target, span, is_acknowledged: false });
        self.deletions.len() - 1
    }

    /// Registers that a deletion has no effect after `until`.
    pub fn end_deletion(&mut self, index: usize, until: u64, is_acknowledged: bool) {
        let deletion = &mut self.deletions[index];
        deletion.span.until = until;
        deletion.is_acknowledged = is_acknowledged;
    }

    /// Checks the text that a response has for an ID.
    pub fn see_id(&mut self, id: i32, token: u64) -> Checked {
        match *self.texts.entry(id).or_insert(token) {
            known if known == token => Ok(()),
            known => Err(format!("schema ID {id} has the texts {known} and {token}")),
        }
    }

    /// Checks a version in a response.
    pub fn see(&mut self, version: Version, now: u64) -> Checked {
        if !self.registrations.contains_key(&(version.subject, version.token)) {
            return Err(format!("{version:?} exists, but was not registered"));
        }
        self.see_id(version.id, version.token)?;
        self.versions.entry(version).or_insert(now);
        let lowest = Version { id: i32::MIN, token: 0, ..version };
        let highest = Version { id: i32::MAX, token: u64::MAX, ..version };
        let mut others = self.versions.range(lowest..=highest).map(|(other, _)| *other);
        match others.find(|other| *other != version && !self.can_be_purged(*other)) {
            Some(other) if !self.can_be_purged(version) => {
                Err(format!("{version:?} has the number of {other:?}"))
            }
            _ => Ok(()),
        }
    }

    /// The versions that clients have seen.
    pub fn versions(&self) -> Vec<Version> {
        self.versions.keys().copied().collect()
    }

    /// Checks that a read has not found a version that a client had seen before.
    pub fn miss(&self, version: Version) -> Checked {
        match self.deletions_since(version).any(|deletion| deletion.names(version)) {
            true => Ok(()),
            false => Err(format!("{version:?} is missing, but was not deleted")),
        }
    }

    /// The same for a read of its ID, which a soft deletion does not affect.
    pub fn miss_id(&self, version: Version) -> Checked {
        match self.can_be_purged(version) {
            true => Ok(()),
            false => Err(format!("the ID of {version:?} is missing, but was not deleted")),
        }
    }

    /// Checks the final content, after [`Self::see`]. `all` includes soft-deleted versions.
    pub fn check_end(&self, live: &BTreeSet<Version>, all: &BTreeSet<Version>) -> Checked {
        for (version, seen) in &self.versions {
            let version = *version;
            if !live.contains(&version) {
                self.miss(version)?;
            }
            if !all.iter().any(|other| other.id == version.id) {
                self.miss_id(version)?;
            }
            let after = self.span(version).until.max(*seen);
            for deletion in self.deletions_since(version) {
                let remaining = if deletion.target.is_permanent { all } else { live };
                let has_removed = deletion.is_acknowledged && deletion.span.from > after;
                if has_removed && deletion.names(version) && remaining.contains(&version) {
                    let sent = deletion.span.from;
                    return Err(format!("{version:?} exists after its deletion at {sent}"));
                }
            }
        }
        Ok(())
    }

    fn span(&self, version: Version) -> Span {
        match self.registrations[&(version.subject, version.token)] {
            (span, 0) => span,
            (span, _) => Span { until: u64::MAX, ..span },
        }
    }

    /// The deletions in the subject of a version that can have followed its registration.
    fn deletions_since(&self, version: Version) -> impl Iterator<Item = &Deletion> {
        let from = self.span(version).from;
        let deletions = self.deletions.iter();
        deletions.filter(move |it| it.target.subject == version.subject && it.span.until >= from)
    }

    /// Whether a permanent deletion can have removed a version. One that is registered again after
    /// a soft deletion continues with another number.
    fn can_be_purged(&self, version: Version) -> bool {
        let until = self.span(version).until;
        let precedes_registration = |it: &Deletion| it.names(version) && it.span.from <= until;
        let has_moved = self.deletions_since(version).any(precedes_registration);
        let mut deletions = self.deletions_since(version);
        deletions.any(|it| it.target.is_permanent && (has_moved || it.names(version)))
    }
}
